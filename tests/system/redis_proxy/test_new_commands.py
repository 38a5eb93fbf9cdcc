"""Commands that kvferry's table lacks. A module stands in for those of later servers."""

import subprocess
from pathlib import Path

import pytest

from support.converging_ring import PATIENCE_SECONDS
from support.kvferry import pool, run
from support.process import wait_for
from support.redis import RedisServer, ReplyError
from support.redis_cluster import RedisCluster
from support.ring_shapes import LAYOUTS, Shape, ShapedRing

RESTART_SECONDS = 30  # The pool also asks its servers once a minute.
KEYS = ["user:%d" % number for number in range(20)]
PAIRS = [word for key in KEYS for word in (key, "x")]
LOOP = "for i = 1, ARGV[1] do redis.call('SET', '{q}:filler', ARGV[2]) end "
WRITE = "return redis.call('standin.mset', KEYS[1], 'first', '{q}:' .. 'built', '{q}:no key')"


def build_module(folder, *flags):
    source = Path(__file__).parents[2] / "support/standin_module.c"
    subprocess.run(["gcc", "-shared", "-fPIC", *flags, "-o", folder / "standin.so", source], check=True)
    return folder / "standin.so"


@pytest.fixture(name="module", scope="module")
def fixture_module(tmp_path_factory):
    return build_module(tmp_path_factory.mktemp("module"))


@pytest.fixture(name="redis_8_12", scope="module")
def fixture_redis_8_12(tmp_path_factory):
    return build_module(tmp_path_factory.mktemp("module"), "-DWITH_REDIS_8_12")


def test_a_pool_learns_the_new_module_of_restarted_servers(kvferry, redis_server, redis_wire, tmp_path, cleanup, module):
    servers = [redis_server(), redis_server()]
    proxy = kvferry(pool("main", [server.port for server in servers], protocol="redis", hash="murmur"))
    client = redis_wire(proxy.port())
    wait_for(lambda: "learned the commands" in proxy.log(), PATIENCE_SECONDS, "the pool has asked its servers")
    assert client.value("EXISTS", *KEYS) == 0
    for server in servers:
        server.stop()
        cleanup.add(RedisServer(tmp_path, "--loadmodule", module, port=server.port).stop)
    wait_for(lambda: "unknown_so_far=2" in proxy.log(), RESTART_SECONDS, "the pool learns")
    wait_for(lambda: isinstance(reply := client.value("STANDIN.MSET", *PAIRS), ReplyError) and "CROSSSLOT" in str(reply),
             PATIENCE_SECONDS, "the pool refuses keys of several servers")


@pytest.fixture(name="loaded")
def fixture_loaded(tmp_path, cleanup, module):
    """Returns the ports of three servers with the module."""
    servers = [RedisServer(tmp_path, "--loadmodule", module) for _ in range(3)]
    for server in servers:
        cleanup.add(server.stop)
    return [server.port for server in servers]


def wait_learned(client):
    wait_for(lambda: "CROSSSLOT" in str(client.value("STANDIN.MSET", *PAIRS)), PATIENCE_SECONDS, "the keys are known")


def routed(route, ports, **keys):
    return ("kvferry: {routes: [{protocol: redis, listen: '127.0.0.1:0', default: %s}]}\n" % route
            + "main: {protocol: redis, hash: murmur, hash_tag: '{}', servers: %s%s}\n"
            % (["127.0.0.1:%d" % port for port in ports], "".join(", %s: %s" % pair for pair in keys.items())))


@pytest.mark.parametrize("route", ["main", "{rename: {child: main, from: '', to: 'app:'}}", "{nearcache: {child: main, ttl: 1h}}",
                                   "{ttl: {child: main, ttl: 600, mode: max}}"])
def test_a_route_knows_the_keys_of_a_modules_command(kvferry, redis_wire, loaded, route):
    client = redis_wire(kvferry(routed(route, loaded)).port())
    wait_learned(client)
    for value in (b"1", b"2"):
        assert client.value("STANDIN.MSET", "{t}a", value, "{t}b", value) == b"OK"
        assert [client.value("GET", key) for key in ("{t}a", "{t}b")] == [value, value]


def test_a_route_reports_the_version_of_its_pools(kvferry, redis_wire, loaded):
    client = redis_wire(kvferry(routed("main", loaded, emulate="{version: 8.10.0}")).port())
    assert b"redis_version:8.10.0" in client.value("INFO", "server")


def test_a_search_is_refused_where_it_would_see_one_shard(kvferry, redis_wire, loaded):
    sharded = redis_wire(kvferry(pool("main", loaded, protocol="redis", hash="murmur")).port())
    wait_learned(sharded)
    assert "only one shard" in str(sharded.value("STANDIN.SEARCH", "a"))
    assert "only one shard" in str([sharded.value(*words) for words in (["MULTI"], ["STANDIN.SEARCH", "a"], ["EXEC"])])
    single = kvferry(pool("main", loaded[:1], protocol="redis"))
    wait_for(lambda: "learned the commands" in single.log(), PATIENCE_SECONDS, "the pool has asked its server")
    assert redis_wire(single.port()).value("STANDIN.SEARCH", "a") == b"FOUND"


def test_the_searches_in_a_cluster_reach_one_node_which_has_their_cursors(kvferry, redis_wire, tmp_path, module):
    with RedisCluster(tmp_path, primaries=2, config=["loadmodule %s" % module]) as cluster:
        client = redis_wire(kvferry(pool("main", cluster.seeds, protocol="redis_cluster")).port())

        def count_searched_nodes():
            for node in cluster.primaries:
                node.run("CONFIG", "RESETSTAT")
            assert [client.value("STANDIN.SEARCH", number) for number in range(10)] == [b"FOUND"] * 10
            return sum(b"standin.search" in node.run("INFO", "commandstats") for node in cluster.primaries)

        wait_for(lambda: count_searched_nodes() == 1, PATIENCE_SECONDS, "the pool has learned the command")


@pytest.mark.parametrize("layout", [pytest.param(name, marks=Shape("redis", name).marks()) for name in LAYOUTS])
def test_a_ring_serves_a_search_only_if_each_node_has_all_keys(tmp_path, module, layout):
    with ShapedRing(tmp_path, Shape("managed", layout)) as ring:
        for node in ring.nodes:
            node.edit("  managed:", '  managed_config: ["loadmodule %s"]\n  managed:' % module)
        with ring.start_all().client(ring.nodes[0]) as client:
            expected = "only one shard" if layout == "several_ranges" else "FOUND"
            wait_for(lambda: expected in str(client.value("STANDIN.SEARCH")), PATIENCE_SECONDS, expected)


@pytest.mark.parametrize("layout", [pytest.param(name, marks=Shape("redis", name).marks()) for name in LAYOUTS])
def test_every_key_of_a_scripts_unknown_command_reaches_all_replicas(tmp_path, module, layout):
    with ShapedRing(tmp_path, Shape("managed", layout)) as ring:
        for node in ring.nodes:
            node.edit("  managed:", '  managed_config: ["loadmodule %s"]\n  managed:' % module)
        with ring.start_all().client(ring.nodes[0]) as client:
            # The second script writes more than the 16 MiB that a report of its calls may have.
            for count in (1, 200):
                assert client.value("EVAL", LOOP + WRITE, 1, "{q}:declared", count, "x" * 100_000) == b"OK"
                contents = ring.wait_equal()
                assert contents["{q}:built"] == (b"{q}:no key", -1) and len(contents) == 3
                assert client.value("DEL", "{q}:built") == 1


def test_a_pool_refuses_himport_whose_state_would_reach_other_clients(kvferry, redis_wire, tmp_path, cleanup, redis_8_12):
    server = RedisServer(tmp_path, "--loadmodule", redis_8_12)
    cleanup.add(server.stop)
    client = redis_wire(kvferry(pool("main", [server.port], protocol="redis")).port())
    assert "use HSET" in str(client.value("HIMPORT", "PREPARE", "user", "name"))
    assert client.value("SEXPIRE", "team", 60, "MEMBERS", 1, "ada") == b"OK"
    assert client.value("EXISTS", "PREPARE") == 0


def test_a_ring_refuses_state_that_its_copies_would_lose(tmp_path, redis_8_12):
    with ShapedRing(tmp_path, Shape("managed", "one_range")) as ring:
        for node in ring.nodes:
            node.edit("  managed:", '  managed_config: ["loadmodule %s"]\n  managed:' % redis_8_12)
        with ring.start_all().client(ring.nodes[0]) as client:
            for name in ("BLESS", "HIMPORT", "SADDEX", "SEXPIRE", "SEXPIREAT", "SPEXPIRE", "spexpireat"):
                scripts = ["return redis.call('%s', KEYS[1], 60)" % name, "return redis.call(ARGV[1], KEYS[1], 60)"]
                for words in [(name, "team", 60), *(("EVAL", script, 1, "team", name) for script in scripts)]:
                    assert "use HSET" in str(client.value(*words)), words
                assert client.value("MULTI") == b"OK"
                replies = [client.value(name, "team", 60), client.value("EXEC")]
                assert any(isinstance(reply, ReplyError) for reply in replies), replies
            assert ring.wait_equal() == {}


@pytest.mark.parametrize("size", [1, 100_000])
def test_a_copy_does_not_silently_drop_the_lifetimes_of_set_members(redis_server, tmp_path, cleanup, redis_8_12, size):
    source, target = RedisServer(tmp_path, "--loadmodule", redis_8_12), redis_server()
    cleanup.add(source.stop)
    with source.client() as client:
        assert client.value("SADD", "team", *("member:%040d" % number for number in range(size))) == size
    done = run("copy", "redis://127.0.0.1:%d" % source.port, "redis://127.0.0.1:%d" % target.port)
    assert done.returncode != 0 and "SPERSIST" in done.stdout + done.stderr, done
