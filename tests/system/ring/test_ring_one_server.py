"""A ring looks like one server to RESP3 clients, to monitoring, to subscribers of notifications and to client-side caches."""

import contextlib

import pytest

from support import namespaces
from support.faulty_ring import FaultyRing, cut_off
from support.redis import RedisServer, ReplyError, request, value_of

pytestmark = pytest.mark.xdist_group("one_server")
LIBRARY = "#!lua name=types\nredis.register_function('scores', function(keys) %s end)"
SCRIPTS = ["return true", "return false", "return {map = {a = 1}}", "return {set = {a = true}}", "return {double = 1.5}",
           "return {big_number = '1234567890123456789012'}", "return {verbatim_string = {format = 'txt', string = 'a'}}",
           "redis.setresp(3); redis.call('HSET', KEYS[1], 'a', 1); return redis.call('HGETALL', KEYS[1])",
           "redis.setresp(3); return {redis.call('ZINCRBY', KEYS[1], 1.5, 'a'), redis.call('ZSCORE', KEYS[1], 'b'), true}",
           "redis.call('SET', KEYS[1], 1); return {redis.call('GET', 'missing'), 1}"]


@pytest.fixture(name="shared_ring", scope="module")
def fixture_shared_ring(io, tmp_path_factory):
    with FaultyRing(tmp_path_factory.mktemp("one_server"), io) as ring:
        yield ring.start_all().wait_preferred_leaders()


@pytest.fixture(name="ring")
def fixture_ring(shared_ring):
    with shared_ring.client(shared_ring.nodes[0]) as client:
        assert client.value("FLUSHDB") == b"OK"
    return shared_ring


def info_of(client, section: str) -> dict:
    return dict(line.split(":", 1) for line in client.value("INFO", section).decode().splitlines() if ":" in line)


@pytest.mark.parametrize("version", [2, 3])
def test_scripts_and_functions_reply_with_the_types_of_a_server(ring, tmp_path, cleanup, version):
    server = RedisServer(tmp_path)
    cleanup.add(server.stop)
    requests = []
    for script in SCRIPTS:
        requests += [["EVAL", script, 1, "k"], ["MULTI"], ["EVAL", script, 1, "k"], ["TYPE", "k"], ["EXEC"],
                     ["FUNCTION", "LOAD", "REPLACE", LIBRARY % script.replace("KEYS", "keys")], ["FCALL", "scores", 1, "k"],
                     ["DEL", "k"]]
    with server.client(version=version) as client:
        expected = [client.command(*words) for words in requests]
    for node in ring.nodes:
        with ring.client(node, version=version) as client:
            assert list(zip(requests, (client.command(*words) for words in requests))) == list(zip(requests, expected))


def test_info_describes_the_clients_and_their_keys(ring):
    node = ring.others(ring.leader())[0]
    ring.wait_stored(ring.fill(node, 20))
    with contextlib.ExitStack() as ends:
        client, *_ = [ends.enter_context(ring.client(node)) for _ in range(30)]
        ring.wait(lambda: info_of(client, "clients")["connected_clients"] == "30", "INFO counts the clients")
        keyspace = info_of(client, "keyspace")
        assert list(keyspace) == ["db0"] and keyspace["db0"].startswith("keys=20,")
        before = info_of(client, "stats")
        assert [client.value("GET", key) for key in ("key:1", "key:2", "missing")] == [b"1", b"2", None]

        def growth():
            return [int(info_of(client, "stats")[name]) - int(before[name]) for name in ("keyspace_hits", "keyspace_misses")]
        ring.wait(lambda: growth() == [2, 1], "INFO counts the client's reads")


@pytest.mark.parametrize("pattern", ["*", "__key*__:*"])
def test_notifications_name_only_the_keys_of_clients(ring, pattern):
    for node in ring.nodes:
        with node.store.client() as store:
            assert store.value("CONFIG", "SET", "notify-keyspace-events", "KA") == b"OK"
    for node in ring.nodes:
        with ring.client(node) as subscriber, ring.client(ring.others(node)[0]) as client:
            assert subscriber.value("PSUBSCRIBE", pattern)[2] == 1
            for words in (["SET", "a", 1], ["EVAL", "return redis.call('INCR', KEYS[1])", 1, "a"], ["DEL", "a"],
                          ["SET", "end", node.rack]):
                assert not isinstance(client.value(*words), ReplyError)
            channels = []
            while b"__keyspace@0__:end" not in channels:
                channels.append(value_of(subscriber.receive_reply())[2])
            assert channels == [b"__keyspace@0__:a"] * 3 + [b"__keyspace@0__:end"]
            ring.wait_stored({"end": node.rack.encode()})


@pytest.mark.parametrize("script", ["redis = 1", "_G={}"])
def test_a_script_cannot_replace_a_global(ring, script):
    with ring.client(ring.nodes[0]) as client:
        assert "Attempt to modify a readonly table" in str(client.value("EVAL", script, 0))
        assert client.value("EVAL", "local %s return 7" % script, 0) == 7


def test_a_script_cannot_ask_for_subscribers(ring):
    with ring.client(ring.nodes[0]) as client:
        assert "PUBSUB" in str(client.value("EVAL", "return redis.call('PUBSUB', 'NUMSUB', 'a')", 0)).upper()


def test_a_write_through_any_node_invalidates_a_cached_key(ring):
    for node in ring.nodes:
        with ring.client(node, version=3) as cache:
            assert cache.value("CLIENT", "TRACKING", "ON") == b"OK"
            for number, writer in enumerate(ring.nodes):
                key = "%s%d" % (node.rack, number)
                assert cache.value("GET", key) is None
                assert [info_of(cache, "stats")["tracking_total_" + name] for name in ("keys", "items", "prefixes")] == ["1", "1",
                                                                                                                         "0"]
                with ring.client(writer) as client:
                    assert client.value("SET", key, "new") == b"OK"
                assert value_of(cache.receive_reply()) == [b"invalidate", [key.encode()]]


def test_broadcast_tracking_names_only_the_keys_of_clients(ring):
    with ring.client(ring.nodes[0], version=3) as cache, ring.client(ring.nodes[1]) as client:
        assert cache.value("CLIENT", "TRACKING", "ON", "BCAST") == b"OK"
        for key in (b"a", b"b"):
            assert client.value("SET", key, 1) == b"OK"
            assert value_of(cache.receive_reply()) == [b"invalidate", [key]]


def test_a_node_that_is_cut_off_invalidates_its_clients_caches(tmp_path, io):
    if refusal := namespaces.refusal():
        pytest.skip("no namespaces can be made here (%s)" % refusal)
    with FaultyRing(tmp_path, io, has_network=True) as ring:
        node, other = ring.others(ring.start_all().wait_preferred_leaders().leader())
        with ring.client(node, version=3) as cache, ring.client(other) as client:
            assert [cache.value("CLIENT", "TRACKING", "ON"), cache.value("GET", "k")] == [b"OK", None]
            with cut_off(ring, node):
                assert client.value("SET", "k", "new") == b"OK"
                assert value_of(cache.receive_reply()) == [b"invalidate", None]


@pytest.mark.parametrize("options", [{"racks": {"dc/a": 2}}, {"kind": "embedded-redis"}], ids=str)
def test_tracking_is_refused_where_no_redis_server_sees_all_writes(tmp_path, io, options):
    with FaultyRing(tmp_path, io, **options) as ring, ring.start_all().client(ring.nodes[0], version=3) as client:
        client.send(request("CLIENT", "TRACKING", "ON"))
        assert client.receive_reply().startswith(b"-ERR kvferry: CLIENT TRACKING")
