"""`kvferry copy` spares its source, keeps other clients' keys, and succeeds only if it is safe to switch."""

import itertools
import re
import socket
import socketserver
import threading

import pytest

from support.copy_sides import Sides
from support.copying import (FAR, FOLLOWS, LIBRARY, Copying, Writer, assert_same, connect, contents, copy, every_type, send,
                             strings, url)
from support.kvferry import pool
from support.ports import free_port
from support.process import wait_for
from support.redis_cluster import RedisCluster
from support.wire import Wire

MIB = 1 << 20
PUSH = "for n = 1, ARGV[1] do redis.call('RPUSH', KEYS[1], string.rep('j', ARGV[2])) end"
ADD = "for n = 1, 400 do redis.call(ARGV[1], KEYS[1], n, n .. string.rep('j', 100000), unpack(ARGV, 2)) end"
SHAPES = {
    "jobs": [("EVAL", PUSH, 1, "jobs", 400, 100_000)],
    "burst": [("EVAL", PUSH, 1, "jobs", *shape) for shape in ((20_000, 5), (300, 100_000), (20_000, 5))],
    "many lists": [("EVAL", PUSH, 1, "jobs%d" % number, 20, 10_000) for number in range(200)],
    "strings": [("SETRANGE", number, 200_000, "x") for number in range(200)] + [("SETRANGE", "long", 20 * MIB, "x")],
    "hash": [("EVAL", ADD, 1, "hash", "HSET")],
    "sorted set": [("EVAL", ADD, 1, "zset", "ZADD")],
    "stream": [("EVAL", ADD, 1, "stream", "XADD", "value")]}


@pytest.fixture(name="sides")
def sides_fixture(tmp_path, io):
    with Sides(tmp_path, io) as sides:
        yield sides


@pytest.fixture(name="follow")
def follow_fixture(tmp_path, sides):
    def follow(source, target, *flags, **options) -> Copying:
        return sides.enter_context(Copying(tmp_path, source, target, "--follow", *flags, **options)).wait_output(FOLLOWS)
    return follow


def figure(server, name: str) -> int:
    return int(re.search(rb"\n%s:(\d+)" % name.encode(), send(server, ("INFO",))[0])[1])


def leave_free(server, size: int):
    send(server, ("CONFIG", "SET", "maxmemory-policy", "allkeys-lru"),
         ("CONFIG", "SET", "maxmemory", figure(server, "used_memory") + size))


def filled(sides, commands):
    """Returns a server that has just been started with that data, so that its peak of memory is its present use."""
    server = sides.server()
    send(server, *strings(2000), *commands, ("SAVE",))
    server.restart()
    wait_for(lambda: figure(server, "loading") == 0, 60, "the server has loaded its keys")
    return server


@pytest.mark.parametrize("shape", SHAPES)
def test_a_copy_takes_at_most_8_mib_of_the_source(sides, follow, shape):
    source, target = filled(sides, SHAPES[shape]), sides.server()
    before, keys = figure(source, "used_memory"), send(source, ("DBSIZE",))
    follow(source, target).finish()
    assert figure(source, "used_memory_peak") - before < 8 * MIB and send(target, ("DBSIZE",)) == keys


def test_a_source_with_little_free_memory_keeps_its_keys(sides, follow):
    source = filled(sides, SHAPES["jobs"])
    leave_free(source, 3 * MIB)
    follow(source, sides.server()).finish()
    leave_free(source, MIB // 2)
    assert "raise its maxmemory by 8 MiB. Nothing was copied" in copy(source, sides.server(), status=1)
    assert figure(source, "evicted_keys") == 0


def test_an_eviction_ends_the_copy_and_the_target_keeps_those_keys(sides, follow):
    source, target = filled(sides, []), sides.server()
    leave_free(source, 16 * MIB)
    copying = follow(source, target)
    leave_free(source, -100_000)
    output = copying.end(1)
    assert "it has evicted" in output and "again with --replace" not in output
    assert send(target, ("DBSIZE",)) == [2000]


def test_a_cache_that_evicts_by_itself_is_copied_with_a_warning(sides, follow):
    source, target, numbers = filled(sides, []), sides.server(), itertools.count()
    leave_free(source, 2 * MIB)

    def overfill():
        send(source, *(("SET", next(numbers), "v" * 10_000) for _ in range(400)))

    overfill()
    copying = follow(source, target)
    overfill()
    send(source, ("CONFIG", "SET", "maxmemory", 0))  # Otherwise the comparison's own reads would evict more keys.
    assert "warning: the source is full and evicts keys" in copying.finish()
    assert_same(contents(source), contents(target))


def test_a_large_busy_key_is_not_read_again_for_each_page(sides, follow):
    source, target = sides.server(), sides.server()
    send(source, *strings(20_000), ("EVAL", PUSH, 1, "large", 4000, 1000))
    relay = sides.relay(source, b"\r\nSCAN\r\n", lambda: send(source, ("RPUSH", "large", "job")), times=1000)
    copying = follow(relay, target)
    assert relay.calls > 20 and figure(source, "total_net_output_bytes") < 4 * 4_000_000
    assert send(target, ("LLEN", "large")) == send(source, ("LLEN", "large"))
    copying.kill()


@pytest.mark.parametrize("write", [("SET", "order", 1), ("SET", "key:1", "newer"),
                                   ("EVAL", "redis.call('SELECT', 3) redis.call('SET', 'x', 1)", 0)])
def test_a_write_of_another_client_stays_on_the_target(sides, follow, write):
    source, target = sides.server(), sides.server()
    send(source, *strings(100))
    copying = follow(source, target)
    send(target, write)
    written = contents(target, databases=(0, 3))
    copying.interrupt()
    assert "another client has written the key" in copying.end(4)
    assert contents(target, databases=(0, 3)) == written
    follow(source, target, "--replace").finish()
    assert_same(contents(source), contents(target, databases=(0, 3)))


def test_a_copy_that_does_not_follow_keeps_such_a_write_too(sides):
    source, target = sides.server(), sides.server()
    send(source, *strings(100))
    relay = sides.relay(target, b"\r\nSET\r\n", lambda: send(target, ("SET", "order", 1)))
    assert "the target has changed during the copy: the key 'order'" in copy(source, relay, status=4)
    assert send(target, ("GET", "order")) == [b"1"]


@pytest.mark.parametrize("kind", ["reference", "pool", "redis-ring"])
def test_the_sources_own_deletes_never_look_like_writes_of_another_client(sides, follow, kind):
    source, target = sides.start(kind), sides.server()
    send(source, *strings(3000))
    with Writer(source, keys=50) as writer:
        copying = follow(source, target)
        for database in range(1, 5):  # Each new database starts a pass.
            send(source, ("SELECT", database), ("SET", "first", 1))
            copying.wait(lambda at=database: send(target, ("SELECT", at), ("GET", "first"))[1], "the pass has found the database")
            writer.wait_rounds(10)
    copying.finish()
    assert_same(contents(source), contents(target))


@pytest.mark.parametrize("follows", [True, False])
def test_a_writer_that_pauses_for_a_second_prevents_success(tmp_path, sides, follows):
    source, target, has_ended = sides.server(), sides.server(), threading.Event()
    send(source, *strings(3))

    def write():
        while not has_ended.wait(1):
            send(source, ("INCR", "orders"))

    writer = threading.Thread(target=write)
    writer.start()
    sides.callback(writer.join)
    sides.callback(has_ended.set)
    with Copying(tmp_path, source, target, *["--follow"] * follows, is_hurried=False) as copying:
        if follows:
            copying.wait_output(FOLLOWS).interrupt()
            copying.wait_output("corrected")
            has_ended.set()
        copying.end(0 if follows else 4)
    assert not follows or send(target, ("GET", "orders")) == send(source, ("GET", "orders"))


def test_a_replica_without_its_link_is_an_outage(sides, follow):
    primary, target = sides.server("--repl-diskless-sync-delay", 0), sides.server()
    replica = sides.server("--replicaof", "127.0.0.1", primary.port)
    send(primary, *strings(100))
    wait_for(lambda: b"master_link_status:up" in send(replica, ("INFO",))[0], 60, "the replica has its primary's keys")
    copying = follow(replica, target)
    send(primary, ("ACL", "SETUSER", "default", "-psync", "-sync"), ("CLIENT", "KILL", "TYPE", "replica"), ("SET", "late", 1))
    copying.wait_output("without a link to its primary").interrupt()
    assert "without a link" in copy(replica, sides.server(), status=1)
    send(primary, ("ACL", "SETUSER", "default", "+@all"))
    copying.end(0)
    assert_same(contents(primary), contents(target))


def test_planned_failovers_of_a_cluster_are_outages_that_end(tmp_path, sides, follow):
    cluster, source, target = sides.enter_context(RedisCluster(tmp_path, replicas=1)), sides.server(), sides.server()
    send(source, *strings(900))
    copy(source, cluster.nodes[0])
    copying = follow(cluster.nodes[0], target)
    for count, primary in enumerate(cluster.primaries, 2):
        cluster.promote(cluster.replicas_of(primary)[0])
        copying.wait_output(FOLLOWS, count)
    copying.finish()
    assert_same(contents(source), contents(target))


@pytest.mark.parametrize("kind", ["reference", "cache"])
def test_a_missing_database_is_an_error_and_those_left_out_are_named(sides, kind):
    source = sides.start(kind)
    send(source, ("SET", "zero", 0), ("SELECT", 2), *strings(2))
    assert "it has no database 16" in copy(url(source, database="/16"), url(sides.server(), database="/0"), status=1)
    output = copy(url(source, database="/0"), sides.server())
    assert "warning: the source's URL leaves out database 2 with 2 keys\n" in output
    assert "warning" not in copy(source, sides.server())


@pytest.mark.parametrize("kind", ["cache", "durable"])
@pytest.mark.parametrize("store", [b"set cart 17 0 2\r\nhi\r\n", b"ms Y2FydCAx 2 b F17\r\nhi\r\n"], ids=["plain", "base64"])
def test_items_with_memcached_flags_are_refused(sides, kind, store):
    source, target = sides.start(kind), sides.start("durable")
    send(source, *strings(50), ("SET", "k" * 300, 1), ("SET", " " * 240, 1))
    with Wire(source) as client:
        client.ask(b"set plain 0 0 2\r\nhi\r\n", b"STORED\r\n")
        copy(source, sides.server())
        assert client.ask_line(store) in (b"STORED\r\n", b"HD\r\n")
    assert re.search("the key 'cart.*has a memcached client's flags.*Nothing was", copy(source, target, status=1))


@pytest.mark.parametrize("way", ["redis-listener", "pool"])
def test_items_with_memcached_flags_are_refused_through_a_port_for_redis_clients(sides, way):
    both, source = free_port(), free_port()
    config = "cache: {protocol: store, listen: ['127.0.0.1:%d'%s]}\n"
    if way == "pool":
        sides.kvferry(config % (both, ""))
        source = sides.kvferry(pool("pool", [both], protocol="redis", timeout=20000))
    else:
        sides.kvferry(config % (both, ", {address: '127.0.0.1:%d', protocol: redis}" % source))
    with Wire(both) as client:
        client.ask(b"set plain 0 0 2\r\nhi\r\n", b"STORED\r\n")
        copy(source, sides.server())
        client.ask(b"set cart 17 0 2\r\nhi\r\n", b"STORED\r\n")
    assert re.search("the key 'cart.*has a memcached client's flags.*Nothing was", copy(source, sides.server(), status=1))


@pytest.mark.parametrize("kind", ["durable", "durable-redis-ring"])
def test_a_type_that_the_target_lacks_is_refused_before_the_first_write(sides, kind):
    source, target = sides.server(), sides.start(kind)
    send(source, *strings(8000), ("HSET", "session", "user", 1))
    for flags in ([], ["--check"]):
        assert re.search("only strings.*'session'.*Nothing was copied", copy(source, target, *flags, status=1))
    assert send(target, ("DBSIZE",)) == [0]


def test_a_check_reports_what_would_be_copied_and_writes_nothing(sides):
    source, target = sides.server(), sides.server()
    send(source, *strings(5), ("HSET", "session", "user", 1), ("FUNCTION", "LOAD", LIBRARY))
    assert copy(source, target, "--check", "--follow") == (
        "copy: the target accepts the source's 6 keys and 1 function library; "
        "a sample has 1 of type hash, 5 of type string. Nothing was written.\n")
    assert figure(target, "rdb_changes_since_last_save") == 0
    send(target, ("SET", "own", 1))
    assert "add --replace" in copy(source, target, "--check", status=1)
    copy(source, target, "--check", "--replace")
    assert figure(target, "rdb_changes_since_last_save") == 1


def test_streams_and_expiry_times_move_through_redis_6_2(sides, follow):
    source, first, second, target = sides.server(), sides.server(kind="redis6"), sides.server(kind="redis6"), sides.server()
    send(source, *strings(5), *every_type(3), *every_type(1100), ("XADD", "emptied", "MAXLEN", 0, "7-7", "a", "b"))
    for giver, taker in itertools.pairwise((source, first, second, target)):
        follow(giver, taker).finish()
    wanted, arrived = contents(source), contents(target)
    assert wanted.keys() == arrived.keys()
    for name, (kind, time, value) in wanted.items():
        assert abs(arrived[name][1] - time) < 1000
        if kind == b"stream":  # Redis 6.2 has no counters of entries.
            value, got = ((last, entries, {key: (group[0], *group[2:]) for key, group in groups.items()})
                          for last, _, _, entries, groups in (value, arrived[name][2]))
        assert value == (got if kind == b"stream" else arrived[name][2])


def rewriting(sides, side, request: tuple, reply: tuple) -> int:
    """Returns the port of a relay that replaces one text in requests, and one in replies."""
    def forward(giver, taker, change):
        while data := giver.recv(1 << 20):
            taker.sendall(re.sub(*change, data))
        taker.shutdown(socket.SHUT_WR)

    class Handler(socketserver.BaseRequestHandler):
        def handle(self):
            with socket.create_connection(("127.0.0.1", side.port)) as server:
                requests = threading.Thread(target=forward, args=(self.request, server, request))
                requests.start()
                forward(server, self.request, reply)
                requests.join()

    relay = sides.enter_context(socketserver.ThreadingTCPServer(("127.0.0.1", 0), Handler))
    threading.Thread(target=relay.serve_forever).start()
    sides.callback(relay.shutdown)
    return relay.server_address[1]


def test_a_server_that_is_too_old_for_streams_is_refused_before_the_first_write(sides):
    old, new = sides.server(kind="redis6"), sides.server()
    older = rewriting(sides, old, (b"^$", b""), (rb"redis_version:6\.2", b"redis_version:5.0"))
    for source, target in ((older, new), (new, older)):
        send(target, ("FLUSHALL",))
        send(source, ("EVAL", "for n = 1, 40000 do redis.call('SET', n, 1) end", 0), ("XADD", "events", "1-1", "a", "b"))
        assert re.search("'events' is a stream.*Nothing was copied", copy(source, target, status=1))
        assert send(target, ("DBSIZE",)) == [0]


def test_one_word_before_the_host_is_the_user_if_a_variable_has_the_password(sides, monkeypatch):
    source = sides.server()
    send(source, ("SET", "key", 1, "PXAT", FAR), ("ACL", "SETUSER", "reader", "on", ">own", "~*", "&*", "+@all"))
    with connect(source) as client:
        client.value("CONFIG", "SET", "requirepass", "general")
    copy(url(source, "general"), sides.server())
    monkeypatch.setenv("KVFERRY_SOURCE_PASSWORD", "own")
    copy(url(source, "reader"), sides.server())
