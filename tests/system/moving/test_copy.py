"""`kvferry copy` without --follow: what it copies, and what it refuses, as docs/moving.md says."""

import itertools
import sys
from pathlib import Path

import pytest

from support import certificates
from support.copy_sides import Relay, Sides
from support.copying import (ALL_TYPES, FAR, FOLLOWS, LIBRARY, Copying, assert_same, connect, contents, copy, every_type, send,
                             strings, url)
from support.kvferry import pool as pool_config, run, store
from support.pooled_ring import DurableStore, EmbeddedStore
from support.ports import free_port
from support.process import wait_for
from support.redis import RedisServer
from support.redis_cluster import RedisCluster, slot_of
from support.ring import Ring

ROOT = Path(__file__).resolve().parents[3]
sys.path.insert(0, str(ROOT / "tools"))
from check_docs import document_block  # noqa: E402

SERVERS = ["reference", "redis8", "valkey9"]
SCAN = b"\r\nSCAN\r\n"
LATE_SCAN = 21  # With 12,000 keys, this one comes after the sample and near the end of the first pass.


def slow(*values):
    return pytest.param(*values, marks=pytest.mark.slow)


@pytest.fixture(name="sides")
def sides_fixture(tmp_path, io):
    with Sides(tmp_path, io) as sides:
        yield sides


def wait_for_one_key(replica):
    signs = (b"master_link_status:up", b"db0:keys=1,")
    wait_for(lambda: all(sign in send(replica, ("INFO",))[0] for sign in signs), 60, "the replica has its primary's key")


def changes_of(server) -> bytes:
    return next(line for line in send(server, ("INFO",))[0].split() if line.startswith(b"rdb_changes_since_last_save"))


@pytest.mark.parametrize("old, new", [pair if pair in zip(SERVERS, SERVERS[1:] + SERVERS[:1]) else slow(*pair)
                                      for pair in itertools.product(SERVERS, SERVERS)])
def test_all_types_databases_and_libraries_move_between_server_versions(sides, old, new):
    source, target = sides.server(kind=old), sides.server(kind=new)
    send(source, *ALL_TYPES, ("FUNCTION", "LOAD", LIBRARY), ("SELECT", 9), *strings(5))
    expected, changes = contents(source, databases=(0, 9)), changes_of(source)
    output = copy(source, target)
    assert output.endswith("copy: copied %d keys and 1 function library\n" % len(expected)) and "%, " in output
    assert_same(expected, contents(target, databases=(0, 9)))
    assert changes_of(source) == changes
    delivery_times = [send(side, ("XINFO", "STREAM", "stream:3", "FULL"))[0][-1][2] for side in (source, target)]
    assert len({str(group[group.index(b"pending") + 1]) for group in delivery_times}) == 1
    # The servers encode these values differently, and a second run must still find nothing to write.
    changes = changes_of(target)
    copy(source, target, "--replace")
    assert changes_of(target) == changes and send(target, ("FCALL", "answer", 0)) == [42]


@pytest.mark.parametrize("kind", ["redis-ring", "pool", slow("wide-ring")])
def test_all_types_move_into_kvferry_and_out_again(sides, kind):
    source, middle, target = sides.server(), sides.start(kind), sides.server()
    send(source, *ALL_TYPES, ("FUNCTION", "LOAD", LIBRARY), ("SELECT", 14), *strings(5))
    copy(source, middle)
    assert "1 function library" in copy(middle, target)
    for side in (middle, target):
        assert_same(contents(source, databases=(0, 14)), contents(side, databases=(0, 14)))


@pytest.mark.parametrize("kind", ["cache", "durable", slow("durable-redis-ring"), slow("embedded-redis-ring")])
def test_strings_move_into_a_store_and_out_again_and_all_else_is_named(sides, kind):
    source, middle, target = sides.server("--databases", 17), sides.start(kind), sides.server()
    send(source, *strings(2500), ("SET", "long", "v" * 300_000))
    copy(source, middle)
    copy(middle, target)
    for side in (middle, target):
        assert_same(contents(source), contents(side))
    huge = "v" * (34_000_000 if "durable" in kind else 2_000_000)
    for commands, words in [([("SADD", "odd\x1b", "private")], [r"'odd\x1b'", "only strings"]),
                            ([("SET", "big", huge)], ["'big'"]), ([("SET", "k" * 4097, 1)], ["'kkkk"]),
                            ([("SELECT", 16), ("SET", "a", 1)], ["no database 16"]),
                            ([("FUNCTION", "LOAD", LIBRARY)], ["library 'shop'"])]:
        send(source, ("FLUSHALL",), ("SET", "fine", 1), *commands)
        error = copy(source, middle, "--replace", status=1)
        assert all(word in error for word in words) and "private" not in error, error


@pytest.mark.parametrize("old, new", [("redis8", "valkey9"), slow("valkey9", "redis8")])
def test_expiring_fields_move_and_need_a_target_that_has_them(sides, old, new):
    source, target = sides.server(kind=old), sides.server(kind=new)
    send(source, *every_type(3), *every_type(1100), ("HPEXPIREAT", "hash:3", FAR, "FIELDS", 1, "f1"),
         ("HPEXPIREAT", "hash:1100", FAR + 1, "FIELDS", 2, "f7", "f999"))
    copy(source, target)
    assert contents(target)[0, b"hash:1100"][2][b"f999"] == (b"999", FAR + 1)
    send(target, ("HPERSIST", "hash:3", "FIELDS", 1, "f1"))
    copy(source, target, "--replace")
    assert_same(contents(source), contents(target))
    assert "has fields that expire, which need Redis 7.4" in copy(source, sides.server(), status=1)


def test_the_newest_types_move_only_to_a_server_that_knows_them(tmp_path, sides):
    source, target, earlier = sides.server(kind="redis8"), sides.server(kind="redis8"), sides.server()
    send(source, *every_type(3), ("XNACK", "stream:3", "workers", "FAIL", "IDS", 1, "5-1"))
    copy(source, target)
    assert_same(contents(source), contents(target))
    assert "'XNACK'" in copy(source, earlier, status=1)
    send(source, ("FLUSHALL",), ("ARSET", "array", 9, "x"), *(("VADD", "vectors", "VALUES", 2, n, 1, n) for n in range(50)))
    with Copying(tmp_path, source, target, "--follow", "--replace") as copying:
        copying.wait_output(FOLLOWS).finish()
    assert send(target, ("ARGET", "array", 9), ("VCARD", "vectors")) == [b"x", 50]
    error = copy(source, earlier, "--replace", status=1)
    assert "'array'" in error or "'vectors'" in error


def test_large_elements_and_strings_move_in_pieces(sides):
    source, target, ring = sides.server(), sides.server(), sides.ring(racks={"dc/a": 1})
    send(source, ("SET", "string", bytes(range(251)) * 36_000), ("SET", "exact", b"x" * (4 << 20)),
         ("RPUSH", "list", *(b"%07d" % number * 20_000 for number in range(40)), b"y" * 5_000_000), *every_type(1100),
         *(("SET", "medium%d" % number, b"%05d" % number * 12_000) for number in range(200)))
    copy(source, target)
    copy(source, ring)
    expected = contents(source)
    for side in (target, ring):
        assert_same(expected, contents(side))
    send(target, ("SETRANGE", "string", 9_000_000, "!"), ("LSET", "list", 39, ""))
    copy(source, target, "--replace")
    assert_same(expected, contents(target))


def test_a_cluster_is_copied_through_any_node_while_a_slot_migrates(tmp_path, sides):
    source, target = sides.server(), sides.server()
    send(source, *every_type(3), *every_type(300), *strings(300), *strings(20, "{moving}"), ("FUNCTION", "LOAD", LIBRARY))
    expected = contents(source)
    cluster = sides.enter_context(RedisCluster(tmp_path, empty=1))
    migration = cluster.begin_migration(slot_of("{moving}"), cluster.empty_primaries[0])
    copy(source, cluster.nodes[1])
    assert [node.value("FCALL", "answer", 0) for node in cluster.primaries] == [42] * 3
    assert migration.target.value("DBSIZE") == 20
    assert "same data" in copy(cluster.nodes[0], cluster.nodes[2], "--replace", status=1)
    with Copying(tmp_path, cluster.nodes[2], target, "--follow") as copying:
        copying.wait_output(FOLLOWS)
        assert_same(expected, contents(target))
        migration.finish()
        for key in ("{moving}1", "key:1", "key:2"):
            cluster.owner_of(key).run("SET", key, "new")
            copying.wait(lambda name=key: send(target, ("GET", name)) == [b"new"], "the change has arrived")
        copying.finish()
    assert_same(contents(*cluster.nodes), contents(target))


def test_a_target_with_keys_needs_replace_which_deletes_what_only_it_has(sides):
    source, target = sides.server(), sides.server()
    send(source, *every_type(3))
    send(target, ("FUNCTION", "LOAD", LIBRARY))
    assert "library 'shop'" in copy(source, target, status=1)
    send(target, *every_type(3), ("SET", "list:3", "other type"), ("PERSIST", "set:3"), ("XACK", "stream:3", "audit", "1-1"),
         ("XGROUP", "DELCONSUMER", "stream:3", "workers", "idle"), ("SET", "extra", 1), ("SELECT", 5), ("SET", "far", 1))
    before = contents(target, databases=(0, 5))
    assert "has 10 keys; add --replace" in copy(source, target, status=1)
    assert "the source is empty" in copy(sides.server(), target, "--replace", status=1)
    assert contents(target, databases=(0, 5)) == before
    assert "deleted 2 keys" in copy(source, target, "--replace")
    assert_same(contents(source), contents(target, databases=(0, 5)))
    assert send(target, ("FUNCTION", "LIST")) == [[]]


def test_replace_empties_a_database_that_the_source_does_not_have(sides):
    source, target = sides.start("cache"), sides.server()
    send(source, *strings(3))
    send(target, ("SELECT", 5), *strings(3))
    copy(source, target, "--replace")
    assert_same(contents(source), contents(target, databases=(0, 5)))


def test_a_url_with_a_database_limits_the_copy_to_it(sides):
    source, target = sides.server(), sides.server()
    send(source, ("SET", "zero", 0), ("SELECT", 2), ("SET", "two", 2))
    send(target, ("SET", "own", 1), ("FUNCTION", "LOAD", LIBRARY))
    copy(url(source, database="/2"), target)
    copy(url(source, database="/2"), url(target, database="/7"), "--replace")
    assert set(contents(target, databases=(0, 2, 7))) == {(0, b"own"), (2, b"two"), (7, b"two")}
    assert send(target, ("FCALL", "answer", 0)) == [42]
    cache, small = sides.start("cache"), sides.pool(sides.server("--databases", 3), sides.server())
    assert "copied 1 key\n" in copy(url(source, database="/2"), url(cache, database="/0"))
    assert "copied 2 keys\n" in copy(source, small)


def test_the_same_data_is_recognised_under_two_addresses(sides):
    primary, other, ring = sides.server("--repl-diskless-sync-delay", 0), sides.server(), sides.ring("durable-redis")
    replica = sides.server("--replicaof", "127.0.0.1", primary.port, "--replica-read-only", "no")
    pool, redis_ring = sides.pool(primary, other), sides.ring(racks={"dc/a": 1, "dc/b": 1})
    for side in (primary, ring, redis_ring):
        send(side, ("SET", "key", 1))
    wait_for_one_key(replica)
    changes = changes_of(primary)
    for one, two in [(primary, url(primary).replace("127.0.0.1", "localhost")), (primary, replica), (primary, pool),
                     (url(primary, database="/0"), url(primary, database="/1")), (pool, sides.pool(primary)), (other, pool),
                     (ring, ring.nodes[1].client_port), (redis_ring, redis_ring.nodes[1].client_port),
                     (redis_ring, redis_ring.nodes[1].store)]:
        for source, target in ((one, two), (two, one)):
            assert "same data" in copy(source, target, "--replace", status=1)
    assert "is a replica" in copy(ring, replica, "--replace", status=1)
    assert changes_of(primary) == changes
    assert "warning: the source is a replica" in copy(replica, sides.server())


def test_a_replica_is_not_copied_over_its_primary_even_if_no_message_reaches_it(sides):
    primary, ring = sides.server("--repl-diskless-sync-delay", 0), sides.ring(racks={"dc/a": 1})
    replica, unrelated = sides.server("--replicaof", "127.0.0.1", primary.port), sides.pool(sides.server())
    rules = document_block(ROOT / "docs/moving.md", "moving-user").split()
    send(replica, ("ACL", "SETUSER", "reader", "on", ">pw", *rules))
    for side in (primary, ring, unrelated):
        send(side, ("SET", "key", 1))
    wait_for_one_key(replica)
    reader, pool = url(replica, "reader:pw"), sides.pool(primary)
    assert "share a server, a ring or a primary" in copy(reader, pool, "--replace", status=1)
    # The outer pool and the ring do not show which servers hold their keys.
    for target in (sides.kvferry(pool_config("outer", [pool], redis=True, timeout=20000)), ring):
        assert "cannot tell" in copy(reader, target, "--replace", status=1)
    assert "copied 1 key" in copy(reader, unrelated, "--replace")


def test_a_ring_nodes_own_server_and_a_sentinel_are_refused_with_the_right_port(sides):
    source, ring = sides.server(), sides.ring(racks={"dc/a": 1})
    send(source, *strings(3))
    send(ring, ("SET", "own", 1))
    for database in ("", "/0"):
        refusal = copy(url(source, database=database), url(ring.nodes[0].store, database=database), "--replace", status=1)
        assert "of a ring's node" in refusal and "client port" in refusal
    assert send(ring, ("KEYS", "*")) == [[b"own"]]
    sentinel_port = free_port()
    sides.ring(racks={"dc/a": 1}, sentinel_listen="127.0.0.1:%d" % sentinel_port)
    # The port turns clients away until the ring has a leader.
    wait_for(lambda: "Sentinel's port" in copy(source, sentinel_port, status=1), 60, "the copy names the port's kind")


@pytest.mark.parametrize("denied", ["SELECT", "EXISTS"])
def test_a_ring_nodes_own_server_is_refused_if_the_user_cannot_look_for_the_nodes_state(sides, denied):
    source, ring = sides.server(), sides.ring(racks={"dc/a": 1})
    store = ring.nodes[0].store
    send(source, *strings(3))
    send(ring, ("SET", "own", 1))
    send(store, ("ACL", "SETUSER", "writer", "on", ">pw", "~*", "&*", "+@all", "-" + denied))
    refusal = copy(url(source, database="/0"), url(store, "writer:pw", database="/0"), "--replace", status=1)
    assert denied in refusal and "Nothing was copied" in refusal
    assert send(store, ("KEYS", "*")) == [[b"own"]]


def test_a_ring_nodes_own_server_is_refused_if_the_connection_breaks_during_the_check(sides):
    source, ring = sides.server(), sides.ring(racks={"dc/a": 1})
    store = ring.nodes[0].store
    send(source, *strings(3))
    send(ring, ("SET", "own", 1))
    relay = sides.relay(store, b"kvf:state", lambda: Relay.CUT, times=100)
    assert "Nothing was copied" in copy(source, relay, "--replace", status=1)
    assert send(store, ("KEYS", "*")) == [[b"own"]]


class PoolWithListener(EmbeddedStore):
    """A node's store that is a pool of one Redis server, with a listener of its own."""

    def __init__(self, folder):
        super().__init__(folder)
        self._server = RedisServer(folder)
        self.pool = "{protocol: redis, listen: '%s', servers: ['%s:1']}" % (self.address, self._server.address)

    def stop(self):
        self._server.stop()


@pytest.mark.parametrize("own_store", [DurableStore, EmbeddedStore, PoolWithListener])
def test_the_listener_of_a_ring_nodes_store_is_refused_as_a_target_but_not_as_a_source(sides, own_store):
    source, ring = sides.server(), sides.ring(racks={"dc/a": 1}, store=own_store)
    listener = ring.nodes[0].store
    send(source, *strings(3))
    send(ring, ("SET", "own", 1))
    for database in ("", "/0"):
        refusal = copy(url(source, database=database), url(listener, database=database), "--replace", status=1)
        assert "store of a ring's node" in refusal and "client port" in refusal
    assert send(listener, ("KEYS", "*")) == [[b"own"]]
    assert "copied 1 key" in copy(url(listener, database="/0"), sides.server())
    assert "copied 3 keys" in copy(source, ring, "--replace")


@pytest.mark.parametrize("own_store, is_shared", [(DurableStore, False), (EmbeddedStore, True)])
def test_a_cache_beside_a_ring_node_is_refused_only_if_the_node_keeps_its_keys_there(sides, own_store, is_shared):
    port = free_port()

    def with_cache(folder):
        own = own_store(folder)
        own.pool += "\nsessions: {protocol: store, listen: '127.0.0.1:%d'}" % port
        return own

    source = sides.server()
    sides.ring(racks={"dc/a": 1}, store=with_cache)
    send(source, *strings(3))
    assert ("store of a ring's node" if is_shared else "copied 3 keys") in copy(source, port, status=int(is_shared))


@pytest.mark.parametrize("route", ["{warmup: {ttl: 0, cold: new, warm: old}}", "{levels: {l1: new, l2: old, ttl: 30}}"],
                         ids=["warmup", "levels"])
def test_a_listener_with_a_warm_up_route_is_refused_because_it_lists_only_one_childs_keys(sides, route):
    warm, cold, other = sides.server(), sides.server(), sides.server()
    pools = "".join("%s: {protocol: redis, cache: true, servers: [%s]}\n" % pair
                    for pair in [("old", warm.address), ("new", cold.address)])
    listener = sides.kvferry("kvferry:\n  routes:\n    - listen: 127.0.0.1:0\n      protocol: redis\n"
                             "      default: %s\n" % route + pools)
    send(warm, *strings(3))
    for source, target in ((listener, other), (other, listener)):
        assert "warmup or levels route" in copy(source, target, status=1)


@pytest.mark.parametrize("kind", ["redis8", slow("valkey9")])
def test_a_hash_whose_fields_have_all_expired_is_absent(sides, kind):
    source, target = (sides.server("--enable-debug-command", "yes", kind=kind) for _ in range(2))
    for side, name in ((source, "source"), (target, "target")):
        send(side, ("DEBUG", "SET-ACTIVE-EXPIRE", 0), ("SET", "stays", 1))
        for size in (1, 3000):
            key, fields = "%s:%d" % (name, size), range(size)
            send(side, ("MULTI",), ("HSET", key, *(word for field in fields for word in (field, "v"))),
                 ("HPEXPIRE", key, 200, "FIELDS", size, *fields), ("EXEC",))
        wait_for(lambda at=side, last=key: send(at, ("HGETALL", last)) == [[]], 60, "the fields have expired")
    copy(source, target, "--replace")
    assert send(target, ("EXISTS", "source:1", "source:3000")) == [0]


@pytest.mark.parametrize("has_tracking", [True, False])
def test_writes_to_a_type_that_has_only_a_dump_are_reported(sides, has_tracking):
    source, target, numbers = sides.server(kind="redis8"), sides.server(kind="redis8"), itertools.count(1)
    send(source, ("ARSET", "array", 0, "x"), *([] if has_tracking else [("ACL", "SETUSER", "default", "-client|tracking")]))
    relay = sides.relay(target, b"\r\nRESTORE\r\n", lambda: send(source, ("ARSET", "array", next(numbers), "x")), times=100)
    assert "the source has changed meanwhile: the key 'array' differed" in copy(source, relay, status=4)
    copy(source, target, "--replace")


@pytest.mark.parametrize("kind, change", [("reference", ("SET", "key:0", "late")), ("cache", ("DEL", "key:0")),
                                          ("reference", ("XACK", "stream:3", "audit", "1-1"))])
def test_a_source_that_changes_meanwhile_is_reported(sides, kind, change):
    source, target = sides.start(kind), sides.server()
    send(source, *strings(5), *(every_type(3) if kind == "reference" else ()))
    # The copy reads these few keys together, before its first write.
    relay = sides.relay(target, b"\r\nSET\r\n", lambda: send(source, change))
    assert "the source has changed meanwhile: the key '%s' differed" % change[1] in copy(source, relay, status=4)
    copy(source, target, "--replace")
    assert_same(contents(source), contents(target))


def test_a_ring_without_convergence_is_refused_because_it_lists_only_one_nodes_keys(tmp_path, io, sides):
    ring = sides.enter_context(Ring(tmp_path, io, {"dc/a": 2}))
    ring.wait_connected()
    assert "without convergence" in copy(ring.nodes[0].client_port, sides.server(), status=1)


@pytest.mark.parametrize("is_pooled", [False, True])
def test_a_target_that_evicts_never_ends_in_success(sides, is_pooled):
    source, server = sides.server(), sides.server("--maxmemory", "4mb", "--maxmemory-policy", "allkeys-random")
    send(source, *(("SET", number, "v" * 10_000) for number in range(600)))
    if is_pooled:
        assert "the target has changed" in copy(source, sides.pool(server), status=4)
    else:
        assert "has evicted" in copy(source, server, status=1)


def test_a_value_above_the_targets_protocol_limit_is_named(sides):
    source, target = sides.server(), sides.server("--proto-max-bulk-len", "1mb")
    send(source, ("SET", "big", "v" * 3_000_000))
    assert "for the key 'big'" in copy(source, target, status=1)


def test_a_target_that_restarts_empty_during_the_copy_is_filled_again(sides):
    source, target = sides.server(), sides.server()
    send(source, *strings(12_000))
    scans = itertools.count(1)
    relay = sides.relay(source, SCAN, lambda: next(scans) == LATE_SCAN and target.restart(), LATE_SCAN)
    assert "trying again" in copy(relay, target)
    assert_same(contents(source), contents(target))


def test_a_side_that_keeps_failing_ends_the_copy(sides):
    source = sides.server()
    send(source, *strings(3))
    scans = itertools.count()
    relay = sides.relay(source, SCAN, lambda: next(scans) and Relay.CUT, 12)  # The first is that of the sample.
    assert "closed the connection. The target is incomplete" in copy(relay, sides.server(), status=1)


@pytest.mark.slow
def test_a_side_that_stays_away_ends_the_copy(sides):
    source, target = sides.server(), sides.server()
    send(source, *strings(3))
    scans = itertools.count()
    relay = sides.relay(source, SCAN, lambda: next(scans) and target.kill(), 2)
    assert "cannot write to the target" in copy(relay, target, status=1)


def test_an_interrupted_copy_fails_and_continues_with_replace(tmp_path, sides):
    source, target = sides.server(), sides.server()
    send(source, *strings(12_000))
    scans, started = itertools.count(1), []

    def interrupt():
        if next(scans) == LATE_SCAN:
            wait_for(lambda: started, 60, "the test knows the process")[0].interrupt()
            started[0].end(1)

    with Copying(tmp_path, sides.relay(source, SCAN, interrupt, LATE_SCAN), target) as copying:
        started.append(copying)
        assert "aborted" in copying.end(1)
    assert 0 < send(target, ("DBSIZE",))[0] < 12_000
    copy(source, target, "--replace")
    assert_same(contents(source), contents(target))


def test_passwords_come_from_the_url_or_a_variable_and_are_never_shown(tmp_path, sides, monkeypatch):
    source, target = sides.server(), sides.server()
    rules = document_block(ROOT / "docs/moving.md", "moving-user").split()
    send(source, *every_type(3), *every_type(300), ("ACL", "SETUSER", "reader", "on", ">s3cr@t", *rules))
    with connect(source) as old, connect(target) as new:
        assert old.value("CONFIG", "SET", "requirepass", "s3cr-old") == new.value("CONFIG", "SET", "requirepass", "s3cr-new")
        reader = url(source, "reader:s3cr%40t")
        outputs = [copy(source, target, status=1), copy(reader, url(target, ":s3cr-bad"), status=1),
                   copy(reader, url(free_port(), ":s3cr"), status=1), copy(reader, "redis://:s3cr%@a", status=2),
                   copy(reader, "redis://me:s3cr", status=2), copy(reader, target, "--to=" + reader, status=2)]
        assert "KVFERRY_SOURCE_PASSWORD" in outputs[0] and "login was refused" in outputs[1]
        monkeypatch.setenv("KVFERRY_TARGET_PASSWORD", "s3cr-new")
        with Copying(tmp_path, reader, target, "--follow") as copying:
            outputs.append(copying.wait_output(FOLLOWS).finish())
        assert "does not report" not in outputs[-1] and "s3cr" not in "".join(outputs) and new.value("DBSIZE") == 16
    monkeypatch.delenv("KVFERRY_TARGET_PASSWORD")
    pool = sides.start("pool")
    copy(reader, pool)
    copy(reader, pool, "--replace")


def test_tls_verifies_the_certificate_and_can_present_one(tmp_path, sides):
    authority, stranger = certificates.Authority(tmp_path / "ca"), certificates.Authority(tmp_path / "stranger")
    own, client = authority.issue("server", names="DNS:localhost"), authority.issue("client")
    port, store_port, target = free_port(), free_port(), sides.server()
    source = sides.server("--tls-port", port, "--tls-cert-file", own.cert, "--tls-key-file", own.key,
                          "--tls-ca-cert-file", authority.cert)
    send(source, *strings(2000), ("SET", "long", "v" * 900_000))
    sides.kvferry(certificates.listener(own, store(), store_port))
    secure, middle = "rediss://localhost:%d" % port, "rediss://localhost:%d" % store_port
    identity = ("--source-cert", client.cert, "--source-key", client.key)
    for plain in (secure, middle):
        assert "write rediss://" in copy(plain.replace("rediss:", "redis:"), target, status=1)
    assert "not trusted" in copy(secure, target, *identity, status=1)
    assert "not trusted" in copy(secure, target, *identity, "--source-cacert", stranger.cert, status=1)
    assert "mismatch" in copy("rediss://127.0.0.1:%d" % port, target, *identity, "--source-cacert", authority.cert, status=1)
    assert "cannot read the source" in copy(secure, target, "--source-cacert", authority.cert, status=1)
    copy(secure, middle, *identity, "--source-cacert", authority.cert, "--target-cacert", authority.cert)
    copy(middle, target, "--source-cacert", authority.cert)
    assert_same(contents(source), contents(target))


def test_mistakes_in_the_command_line_are_explained(tmp_path):
    nobody = url(free_port())
    for arguments, words in [([nobody], "URL of the source"), (["127.0.0.1:1", nobody], "the source must begin with redis://"),
                             ([nobody, nobody + "/1"], "only the target names a database"),
                             ([nobody, nobody, "--target-cacert", "ca.crt"], "no effect"),
                             ([nobody, nobody, "--source-key", "a.key"], "needs --source-cert"),
                             (["rediss://127.0.0.1:1", nobody, "--source-cacert", tmp_path / "none"], "TLS files of the source")]:
        done = run("copy", *arguments)
        assert done.returncode == 2 and words in done.stderr.splitlines()[0], done.stderr
    assert "--follow" in run("help", "copy").stdout and "copy SOURCE TARGET" in run("--help").stdout
