"""What a pool does with commands: those of modules and unknown ones, several keys over several servers, limits, versions, cursors.
Real Redis servers throughout; one renames a command to play a module, one is seen through a window that adds to what it tells."""

import re
import time
from urllib.request import urlopen

import pytest

from support.kvferry import one_worker, pool
from support.ports import free_port
from support.process import wait_for
from support.redis import ReplyError, RedisWire, bulk, request

ANSWER_SECONDS = 30.0
# What differs stands in front: fnv1a_64 spreads keys badly that differ at their ends alone.
NAMES = ["%d:key" % (number * 7919 % 100_000) for number in range(100)]


def config(servers, **keys) -> str:
    return pool("main", [getattr(server, "port", server) for server in servers], protocol="redis", **keys)


def pairs(names, value="x"):
    return [word for name in names for word in (name, value)]


def keys_on(server):
    with server.client() as direct:
        return {name.decode() for name in direct.value("KEYS", "*")}


@pytest.fixture
def two(redis_server):
    return [redis_server(), redis_server()]


# Commands that are not in the table.

def test_unknown_commands(kvferry, redis_server, redis_wire):
    two = [redis_server(kind="reference") for _ in range(2)]
    passing = redis_wire(kvferry(config(two)).port())
    refusing = redis_wire(kvferry(config(two, unknown_commands="refuse")).port())
    direct = two[0].client()
    for words in (["nothing"], ["Nothing", "a"], ["nothing", "a\r\nb", "c" * 200, "d"], ["GET2", "x" * 100, "y" * 100]):
        for client in (passing, refusing):
            assert client.command(*words) == direct.command(*words), words
            client.expect_in_step()
    assert refusing.command("XGROUP", "NOTHING", "a") == direct.command("XGROUP", "NOTHING", "a")


def test_commands_of_the_configuration(kvferry, redis_server, redis_wire):
    """LPUSH, MGET and DBSIZE under other names play the commands of a module."""
    renamed = [word for pair in (("LPUSH", "M.PUSH"), ("MGET", "M.MGET"), ("DBSIZE", "M.SIZE"), ("RENAME", "M.MOVE")) for word in
               ("--rename-command", *pair)]
    servers = [redis_server(*renamed) for _ in range(2)]
    commands = ("{m.push: {arity: -3}, m.mget: {last: -1, class: multi-key-split, merge: keyed-array, readonly: true},"
                " M.SIZE: {class: broadcast, merge: sum}, m.move: {last: 2, arity: 3}}")
    client = redis_wire(kvferry(config(servers, commands=commands)).port())
    for name in NAMES:
        assert client.value("M.PUSH", name, "x") == 1 and client.value("SET", "s" + name, name) == b"OK"
    assert client.value("m.Size") == 200
    assert client.value("M.MGET", *("s" + name for name in NAMES)) == [name.encode() for name in NAMES]
    assert client.command("M.PUSH", "k") == b"-ERR wrong number of arguments for 'm.push' command\r\n"
    first, other = (sorted(keys_on(server))[:2] for server in servers)
    assert client.command("M.MOVE", first[0], other[0]).startswith(b"-CROSSSLOT ")
    assert client.value("M.MOVE", *first) == b"OK"
    client.send(request("MULTI") + request("M.PUSH", "t", "a", "b") + request("M.MOVE", "t", "t") + request("EXEC"))
    client.expect(b"+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:2\r\n+OK\r\n")


def entry(name: bytes, flag: bytes, first: int, last: int, *tips: bytes) -> bytes:
    """What COMMAND tells of a command, from Redis 7.0 on."""
    return (b"*10\r\n" + bulk(name) + b":-1\r\n*1\r\n+%s\r\n:%d\r\n:%d\r\n:%d\r\n*0\r\n" % (flag, first, last, first and 1) +
            b"*%d\r\n" % len(tips) + b"".join(map(bulk, tips)) + b"*0\r\n*0\r\n")


MODULE = {b"M.GET": (b"GET", entry(b"m.get", b"readonly", 1, 1)), b"M.BOTH": (b"SUNION", entry(b"m.both", b"readonly", 1, -1)),
          b"M.SIZE": (b"DBSIZE", entry(b"m.size", b"readonly", 0, 0, b"request_policy:all_shards", b"response_policy:agg_sum"))}


def window_on(server):
    """Serves connections by asking `server`, and adds the commands of MODULE."""
    def serve(connection):
        with server.client(seconds=ANSWER_SECONDS) as real:
            while True:
                words = [connection.read_line() for _ in range(2 * int(connection.read_line()[1:]))][1::2]
                words = [word[:-2] for word in words]
                name = words[0].upper()
                if name == b"COMMAND":
                    connection.seen.append(name)
                    connection.send(b"*%d\r\n" % len(MODULE) + b"".join(told for _, told in MODULE.values()))
                else:
                    connection.send(real.command(*[MODULE.get(name, (name,))[0], *words[1:]]))
    return serve


def test_commands_that_servers_tell_of(kvferry, two, fake_backend, redis_wire):
    windows = [fake_backend(window_on(server)) for server in two]
    proxy = kvferry(config(windows))
    proxy.wait_log("learned the commands of a server")
    client = redis_wire(proxy.port())
    client.value("MSET", *pairs(NAMES, "v"))
    wait_for(lambda: client.command("M.SIZE") == b":100\r\n", 5, "the commands are known to the workers")
    assert [client.value("M.Get", name) for name in NAMES] == [b"v"] * len(NAMES)
    first, other = (sorted(keys_on(server))[0] for server in two)
    assert client.command("M.BOTH", first, other).startswith(b"-CROSSSLOT ")
    asked = [name for window in windows for connection in window.connections for name in connection.seen]
    assert asked == [b"COMMAND"], "two servers of one version: one is asked"
    assert not any(window.failures for window in windows)


# Commands of several keys.

def test_a_server_that_is_down(kvferry, two, redis_wire):
    """DEL, MGET and MSET of keys on two servers, one of them gone."""
    clients = {rule: redis_wire(kvferry(config(two, cache=True, on_partial=rule, restart_wait="0s")).port())
               for rule in ("error", "element", "null")}
    clients["error"].value("MSET", *pairs(NAMES, "v"))
    left = [name for name in NAMES if name in keys_on(two[0])]
    two[1].kill()
    wanted = re.compile(r"PARTIAL kvferry: (\w+) finished on 1 of 2 shards \((\d+) counted\); first failure: UNAVAIL kvferry: .+")
    for rule, client in clients.items():
        values = client.value("MGET", *NAMES)
        if rule == "error":
            assert isinstance(values, ReplyError) and str(values).startswith("UNAVAIL kvferry: "), values
        else:
            lost = [value for name, value in zip(NAMES, values) if name not in left]
            assert [value for name, value in zip(NAMES, values) if name in left] == [b"v"] * len(left)
            assert all(value is None if rule == "null" else str(value).startswith("UNAVAIL ") for value in lost), lost[:3]
        for words, name, count in ((("EXISTS", *NAMES), "EXISTS", len(left)), (("TOUCH", *NAMES), "TOUCH", len(left)),
                                   (("MSET", *pairs(NAMES, "v")), "MSET", len(left)), (("DEL", *NAMES), "DEL", len(left))):
            reply = client.value(*words)
            if rule == "null" and name != "MSET":
                assert reply == count, words[0]
            else:
                assert wanted.fullmatch(str(reply)).groups() == (name, str(count)), reply
        assert wanted.fullmatch(str(client.value("DBSIZE"))).groups() == ("DBSIZE", "0")
        with two[0].client() as direct:
            direct.value("MSET", *pairs(left, "v"))
        client.expect_in_step()


def test_parts_of_a_few_keys(kvferry, two, redis_wire):
    for count in (1, 2):
        client = redis_wire(kvferry(config(two[:count], split_batch=7)).port())
        before = commands_run(two, "mget")
        client.value("MSET", *pairs(NAMES, "v"))
        assert client.value("MGET", *NAMES, "none") == [b"v"] * 100 + [None]
        assert commands_run(two, "mget") - before >= 101 / 7
        assert client.value("DEL", *NAMES) == 100
        client.expect_in_step()


def commands_run(servers, name: str) -> int:
    """How often the servers have run a command."""
    told = [re.search(rb"cmdstat_%s:calls=(\d+)" % name.encode(), server.client().value("INFO", "commandstats")) for server in servers]
    return sum(int(found.group(1)) for found in told if found)


def test_msetnx(kvferry, two, redis_wire):
    usual = redis_wire(kvferry(config(two)).port())
    assert usual.command("MSETNX", *pairs(NAMES)).startswith(b"-CROSSSLOT ")
    assert usual.value("DBSIZE") == 0
    client = redis_wire(kvferry(config(two, split_msetnx="nonatomic")).port())
    assert client.value("MSETNX", *pairs(NAMES)) == 1
    assert client.value("DBSIZE") == 100
    free = [name + "2" for name in NAMES]
    assert client.value("MSETNX", NAMES[0], "y", *pairs(free)) == 0
    assert client.value("GET", NAMES[0]) == b"x"
    assert client.command("MSETNX", "a") == two[0].client().command("MSETNX", "a")


def test_same_slot_strict(kvferry, two, redis_wire):
    client = redis_wire(kvferry(config(two, same_slot="strict", hash_tag='"{}"')).port())
    client.value("MSET", *pairs(NAMES))
    names = sorted(keys_on(two[0]))[:2]
    assert client.command("RENAME", *names).startswith(b"-CROSSSLOT "), "on one server, but not for ever"
    assert client.value("SET", "{a}1", "x") == b"OK" and client.value("RENAME", "{a}1", "{a}2") == b"OK"


def test_sort_with_patterns(kvferry, two, redis_wire):
    both, one = (redis_wire(kvferry(config(servers)).port()) for servers in (two, two[:1]))
    one.value("MSET", "w_1", 5, "w_2", 9, "w_3", 1)
    for client in (both, one):
        client.value("DEL", "l")
        client.value("RPUSH", "l", 3, 1, 2)
        assert client.value("SORT", "l") == client.value("SORT_RO", "l") == [b"1", b"2", b"3"]
        assert client.value("SORT", "l", "LIMIT", 1, 1, "DESC", "ALPHA") == [b"2"]
    for name in ("SORT", "SORT_RO"):
        assert both.command(name, "l", "BY", "w_*") == b"-ERR BY option of SORT denied in Cluster mode.\r\n"
        assert both.command(name, "l", "GET", "w_*") == b"-ERR GET option of SORT denied in Cluster mode.\r\n"
        assert one.value(name, "l", "BY", "w_*", "GET", "#") == [b"3", b"1", b"2"]


# Large requests.

def test_large_values_of_several_keys(kvferry, two, redis_wire):
    client = redis_wire(kvferry(config(two)).port(), seconds=ANSWER_SECONDS)
    for size, names in ((70_000, NAMES[:40]), (4_000_000, NAMES[:10])):
        values = [("%d" % number).encode() * (size // len("%d" % number)) for number in range(len(names))]
        assert client.value("MSET", *(word for pair in zip(names, values) for word in pair)) == b"OK"
        assert all(keys_on(server) for server in two)
        assert client.value("MGET", *names) == values
        assert client.value("DEL", *names) == len(names)
    client.expect_in_step()


def test_a_large_request_stops_nobody(kvferry, two, redis_wire):
    """Others that share the worker and its connections get their answers while 50 MB are on their way."""
    # The large request stops again and again and nothing times out, so a request that waited for it would hang.
    port = kvferry(one_worker(config(two, connect_timeout="30s", timeout="1h", body_timeout="1h"))).port()
    client, other = redis_wire(port, seconds=ANSWER_SECONDS), redis_wire(port, seconds=ANSWER_SECONDS)
    large, piece_bytes = request("MSET", *pairs(NAMES[:50], b"v" * 1_000_000)), 1 << 21
    for start in range(0, len(large), piece_bytes):
        client.send(large[start:start + piece_bytes])
        for name in NAMES[:4]:
            assert other.command("GET", "none" + name) == b"$-1\r\n"
    client.expect(b"+OK\r\n")
    assert client.value("STRLEN", NAMES[49]) == 1_000_000


def test_limits_of_requests(kvferry, two, redis_wire):
    port = kvferry(config(two, max_args=20, max_bulk="100kb", max_request_bytes="200kb")).port()
    client = redis_wire(port)
    assert client.value("MSET", *pairs(NAMES[:9])) == b"OK"
    assert client.value("SET", "k", "v" * 100_000) == b"OK"
    reply = client.value("MSET", *pairs(NAMES[:4], "v" * 90_000))
    assert isinstance(reply, ReplyError) and "kvferry" in str(reply), reply
    client.expect_in_step()
    for head, error in ((b"*21\r\n", b"-ERR Protocol error: invalid multibulk length\r\n"),
                        (b"*2\r\n$3\r\nGET\r\n$102401\r\n", b"-ERR Protocol error: invalid bulk length\r\n")):
        with RedisWire(port) as other:
            other.ask(head, error)
            assert other.socket.recv(1) == b"", "the connection is closed"


# What clients are told of the servers.

def test_name_and_version(kvferry, two, redis_wire):
    # Valkey reports the version of Redis with which it is compatible.
    real = re.search(rb"redis_version:(\S+)", two[0].client().value("INFO", "server"))[1]

    def told(port):
        with RedisWire(port) as client:
            reply = client.value("HELLO", 3)
            return reply[b"server"], reply[b"version"]
    port = kvferry(config(two)).port()
    wait_for(lambda: told(port) == (b"redis", real), 5, "the version is that of the servers")
    assert told(kvferry(config(two, emulate="{server: valkey, version: 7.2.4}")).port()) == (b"valkey", b"7.2.4")


def test_the_lowest_version_counts(kvferry, two, fake_backend):
    def serve_old(connection):
        while True:
            words = [connection.read_line() for _ in range(2 * int(connection.read_line()[1:]))][1::2]
            connection.send(bulk(b"# Server\r\nredis_version:6.2.14\r\nrun_id:x\r\n") if words[0].upper() == b"INFO\r\n" else b"-ERR no\r\n")
    port = kvferry(config([*two, fake_backend(serve_old)])).port()

    def told():
        with RedisWire(port) as client:
            return client.value("HELLO", 3)[b"version"]
    wait_for(lambda: told() == b"6.2.14", 5, "the oldest server is known")


# Keyless commands and cursors.

def test_randomkey_finds_the_server_that_has_one(kvferry, two, redis_wire):
    client = redis_wire(kvferry(config(two)).port())
    assert [client.value("RANDOMKEY") for _ in range(4)] == [None] * 4
    client.value("SET", "only", "x")
    assert [client.value("RANDOMKEY") for _ in range(10)] == [b"only"] * 10


def scan(client, cursor=b"0", *words):
    cursor, names = client.value("SCAN", cursor, *words)
    return cursor, {name.decode() for name in names}


@pytest.mark.parametrize("is_strict", [False, True])
def test_a_scan_over_a_reload(kvferry, two, redis_server, redis_wire, is_strict):
    """Servers that stay keep their cursors; a cursor of one that has left is refused, or goes on as well as it can."""
    keys = {"port": free_port(), "cache": True, **({} if is_strict else {"scan_strict": False})}
    # One list in 31 has the fingerprint of another. Names keep that from depending on the ports.
    named = ["%s:1 %s" % (server.address, name) for server, name in zip([*two, redis_server()], "abc")]
    proxy = kvferry(config(named[:2], **keys), ports=[keys["port"]])
    client = redis_wire(keys["port"])
    client.value("MSET", *pairs(NAMES))
    cursor, found = scan(client, b"0", "COUNT", 10)
    assert cursor != b"0" and found <= keys_on(two[0])
    proxy.reload(config([named[2], *named[:2]], **keys))
    wait_for(lambda: proxy.log().count("configuration applied") == 2, 5, "the new list is in use")
    reply = client.value("SCAN", cursor, "COUNT", 10)
    if is_strict:
        assert str(reply).startswith("ERR invalid cursor") and "start again at 0" in str(reply)
        return
    cursor = reply[0]
    while cursor != b"0":
        cursor, _ = scan(client, cursor, "COUNT", 10)
    client.expect_in_step()


def test_wrong_cursors(kvferry, two, redis_wire):
    client, direct = redis_wire(kvferry(config(two)).port()), two[0].client()
    for cursor in ("x", "18446744073709551616", "1.5"):
        assert client.command("SCAN", cursor) == direct.command("SCAN", cursor) == b"-ERR invalid cursor\r\n", cursor
    for words in (("SCAN",), ("SCAN", 0, "COUNT"), ("SCAN", 0, "COUNT", 0), ("SCAN", 0, "NOTHING")):
        assert client.command(*words) == direct.command(*words), words


# Replicas.

def test_wait(kvferry, two, redis_server, redis_wire):
    refusing = redis_wire(kvferry(config(two)).port())
    assert refusing.command("WAIT", 1, 0) == b"-ERR kvferry: 'wait' is refused by the proxy (pool main)\r\n"
    replicas = [redis_server("--replicaof", "127.0.0.1 %d" % server.port) for server in two]
    client = redis_wire(kvferry(config(two, wait="lanes", wait_max="3s")).port())
    for server in two:
        wait_for(lambda direct=server.client(): b"state=online" in direct.value("INFO", "replication"), 20, "a replica is there")
    client.send(b"".join(request("SET", name, "x") for name in NAMES) + request("WAIT", 1, 2500) + request("GET", NAMES[0]))
    client.expect(b"+OK\r\n" * len(NAMES) + b":1\r\n" + bulk(b"x"))
    begin = time.monotonic()
    assert client.value("WAIT", 2, 200) == 1 and time.monotonic() - begin > 0.15
    assert client.command("WAIT", "x", 0) == two[0].client().command("WAIT", "x", 0)
    replicas[0].freeze()
    client.send(b"".join(request("SET", name, "y") for name in NAMES) + request("WAIT", 1, 50))
    client.expect(b"+OK\r\n" * len(NAMES) + b":0\r\n")
    client.expect_in_step()


def test_events_are_counted(kvferry, two, redis_wire):
    proxy = kvferry("kvferry:\n  admin: { listen: 127.0.0.1:0 }\n" + config(two, cache=True, on_partial="null"))
    admin = re.search(r"admin: listening address=127\.0\.0\.1:(\d+)", proxy.log()).group(1)

    def event(name: str) -> int:
        with urlopen("http://127.0.0.1:%s/metrics" % admin, timeout=5) as reply:
            return int(re.search(r'kvferry_redis_events_total\{pool="main",event="%s"\} (\d+)' % name, reply.read().decode()).group(1))
    assert event("partial_null") == 0
    two[1].kill()
    client = redis_wire(proxy.port("main"))
    client.value("EXISTS", *NAMES)
    client.value("MGET", *NAMES)
    assert event("partial_null") == 2
