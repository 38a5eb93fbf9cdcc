"""However a script reaches a ring's Redis servers, it stays in its database, gets a server's replies, and fills no store."""

import hashlib
import itertools

import pytest

from support.converging_ring import ConvergingRing
from support.redis import RedisServer, ReplyError, request

ANY_CALL = "return redis.call(unpack(ARGV))"
STRAY_END = "end redis.call('SET', KEYS[1], 'outside') if true then"
LIBRARY = """#!lua name=%s
local function any(keys, words) return redis.call(unpack(words)) end
redis.register_function('%s_any', any)
redis.register_function{function_name = '%s_read', callback = any, flags = {'no-writes'}}"""
LEAVING = [("SELECT", 15), ("MOVE", "k", 15), ("COPY", "k", "c", "DB", 15), ("COPY", "k", "c", "db\0x", 15),
           ("SWAPDB", 0, 15), ("FLUSHDB",), ("FLUSHALL",)]
# Each of these returns 1 if it has selected the version database.
DETOURS = ["return %s.pcall('SELECT', 15).ok and 1" % table for table in (
    "_G.redis", "_G['re' .. 'dis']", "(rawget(_G, 'redis') or redis)", "loadstring('return redis')()",
    "loadstring('return _G.loadstring')()('return redis')()", "(getmetatable(redis) or redis)")] + [
    "for i = 1, 20000 do if redis.pcall('select\\0' .. i, 15).ok then return 1 end end"]
# The client sends each script this often, so that the store first gets it as an argument, and then caches it.
ROUNDS = 3
BUCKETS = "[{name: near, n_val: 2}]"
NEAR = "near/k"  # Its bucket type has no versions.
serial = itertools.count()


@pytest.fixture(name="ring", scope="module")
def fixture_ring(tmp_path_factory, io):
    with ConvergingRing(tmp_path_factory.mktemp("ring"), io, bucket_types=BUCKETS) as ring:
        ring.wait_serving().wait_connected()
        yield ring


@pytest.fixture(name="server", scope="module")
def fixture_server(tmp_path_factory, io):
    server = RedisServer(tmp_path_factory.mktemp("server"))
    yield server
    server.stop()


def digest_of(script):
    return hashlib.sha1(script.encode()).hexdigest()


def figure(server, name):
    with server.client() as client:
        return int(client.value("INFO", "everything").split(b"\n%s:" % name.encode())[1].split()[0])


def in_transaction(client, *words):
    client.send(request("MULTI") + request(*words) + request("EXEC"))
    return [client.receive_reply() for _ in range(3)][-1].removeprefix(b"*1\r\n")


def load_library(client):
    """Returns the first two words of each way to call a new library's functions."""
    name = "library%d" % next(serial)
    assert client.value("FUNCTION", "LOAD", LIBRARY % (name, name, name)) == name.encode()
    return [("FCALL", name + "_any"), ("FCALL", name + "_read"), ("FCALL_RO", name + "_read")]


def expect_to_stay_in_database(client, all_keys):
    heads = load_library(client) + [
        ("EVAL_RO", ANY_CALL), ("EVALSHA_RO", digest_of(ANY_CALL)), ("EVAL", ANY_CALL), ("EVALSHA", digest_of(ANY_CALL)),
        ("EVAL", "#!lua\n" + ANY_CALL), ("EVAL", "#!lua flags=no-writes\n" + ANY_CALL)]
    for head, keys in itertools.product(heads, all_keys):
        assert client.value(*head, *keys, "ECHO", "works") == b"works", (head, keys)
        assert client.value(*head, *keys, "SELECT", 0) == b"OK", (head, keys)
        for call in LEAVING:
            assert "leave its database" in str(client.value(*head, *keys, *call)), (head, keys, call)
    for command, script, keys in itertools.product(["EVAL", "EVAL_RO"], DETOURS, all_keys[:1]):
        assert client.value(command, script, *keys) is None, (command, script)


@pytest.mark.parametrize("level", ["DC_QUORUM", "DC_ONE"])
def test_no_script_leaves_its_database(ring, level):
    with ring.client(ring.nodes[0], level) as client:
        expect_to_stay_in_database(client, [(1, "k"), (1, NEAR), (0,)])
        for head in [("EVAL", ANY_CALL), ("EVAL_RO", ANY_CALL), *load_library(client)]:
            assert b"leave its database" in in_transaction(client, *head, 1, "k", "SELECT", 15), head


def test_no_script_leaves_its_database_on_a_ring_without_logs(tmp_path, io):
    racks = {"east/a": 1, "east/b": 1, "west/c": 1}
    with ConvergingRing(tmp_path, io, racks, ordering_datacenter="local", bucket_types=BUCKETS) as ring:
        ring.wait_serving().wait_connected()
        with ring.client(ring.nodes[0]) as client:
            expect_to_stay_in_database(client, [(1, "k"), (0,)])
            assert "Error compiling" in str(client.value("EVAL", STRAY_END, 1, "k"))
            assert client.value("EVAL", ANY_CALL, 1, "k", "EXISTS", "undeclared") == 0
            assert client.value("FCALL", load_library(client)[0][1], 1, "k", "INCR", "k") == 1
        ring.wait_stored({"k": b"1"})

        # The restarted node has lost the script, and no other node passes it on.
        ring.terminate(ring.nodes[1])
        ring.start(ring.nodes[1])
        call = ("EVALSHA", digest_of(ANY_CALL), 1, NEAR, "INCR", NEAR)
        ring.wait_serving().wait_connected()
        with ring.client(ring.nodes[1]) as restarted, ring.client(ring.nodes[0]) as client:
            assert str(restarted.value(*call)).startswith("NOSCRIPT")
            assert client.value(*call) == 1
        ring.wait_stored({NEAR: b"1"}, ring.nodes[:2])


def test_a_zero_byte_takes_no_command_to_the_version_database(ring):
    with ring.client(ring.nodes[0]) as client:
        assert client.value("SET", "source", 1) == b"OK"
        assert "between databases" in str(client.value("COPY", "source", "kvf:state", "db\0x", 15, "REPLACE"))
        assert "zero byte" in str(client.value("select\0x", 15))


def test_a_script_may_mention_select(ring):
    with ring.client(ring.nodes[0]) as client:
        assert client.value("EVAL", "if ARGV[1] then redis.call('SELECT', ARGV[1]) end return 1", 0) == 1


@pytest.mark.parametrize("level, command, key", [
    ("DC_QUORUM", "EVAL", "k"), ("DC_QUORUM", "EVAL_RO", "k"), ("DC_ONE", "EVAL_RO", "k"), ("DC_ONE", "EVAL", NEAR)])
def test_replies_and_errors_are_those_of_a_server(ring, server, level, command, key):
    shebang = "#!lua flags=no-writes\n"
    scripts = [STRAY_END, shebang + "\n" + STRAY_END, "end --[[", "return 1 end local x = function()", "\nif true then\n",
               "#!lua", shebang + "#!lua\nreturn 1", "#!lua flags=odd\nreturn 1", "#!lua\nreturn 1", shebang + "\nreturn nil + 1",
               "\n\nerror('stop')\n", "\nredis.set_repl(9)\n", "redis.set_repl()", "\nredis.call('GET')\nreturn 1",
               "return {KEYS, ARGV, select('#', ...)}", "return {map = {a = {double = 1.5}}}",
               "return redis.error_reply('MY error')"]
    # The replicas of an unversioned key compare their replies in RESP2.
    for version in (2,) if key == NEAR else (2, 3):
        with ring.client(ring.nodes[0], level, version=version) as client, server.client(version=version) as plain:
            for script, _ in itertools.product(scripts, range(ROUNDS)):
                words = (command, script, 1, key, "argument")
                # Valkey leaves the digest out.
                replies = [each.command(*words).replace(digest_of(script).encode() + b", ", b"") for each in (client, plain)]
                assert replies[0] == replies[1], script
    with ring.client(ring.nodes[0]) as client:
        assert b"Error compiling" in in_transaction(client, "EVAL", STRAY_END, 1, "k")
    ring.wait_stored({key: None})


def test_a_write_that_a_script_keeps_from_replication_survives_a_restart(tmp_path, io):
    def store(_):
        return RedisServer(tmp_path, "--appendonly", "yes", "--appendfsync", "always")

    with ConvergingRing(tmp_path, io, {"dc/a": 1}, store=store) as ring:
        node = ring.wait_serving().nodes[0]
        with ring.client(node) as client:
            script = "redis.set_repl(redis.REPL_NONE) return redis.call('SET', KEYS[1], 'new')"
            assert client.value("EVAL", script, 1, "k") == b"OK"
        node.store.restart()
        ring.wait_stored({"k": b"new"})


def test_generated_scripts_fill_no_store_even_across_restarts(tmp_path, io):
    padding = " -- " + "x" * 4000

    def run_generated(client, command):
        for number in itertools.islice(serial, 150):
            script = "return %d%s" % (number, padding)
            if command == "EVALSHA":
                assert client.value("SCRIPT", "LOAD", script) == digest_of(script).encode()
            assert client.value(command, digest_of(script) if command == "EVALSHA" else script, 1, "k") == number

    with ConvergingRing(tmp_path, io, {"dc/a": 1}) as ring:
        node = ring.nodes[0]
        for _ in range(3):
            with ring.wait_serving().client(node) as client, ring.client(node, "DC_ONE") as nearest:
                run_generated(client, "EVAL")
                run_generated(client, "EVALSHA")
                run_generated(nearest, "EVAL_RO")
                assert "Error compiling" in str(client.value("SCRIPT", "LOAD", STRAY_END))
            ring.terminate(node)
            ring.start(node)
        # The scripts have 5 MB, and far more with their wrappers.
        assert figure(node.store, "used_memory_scripts_eval") < 4_000_000

        def is_called_by_digest():
            assert client.value("EVAL", ANY_CALL, 1, "k", "INCR", "k") > 0
            with node.store.client() as store:
                return b"cmdstat_evalsha:" in store.value("INFO", "commandstats")

        with ring.wait_serving().client(node) as client:
            ring.wait(is_called_by_digest, "a script that is in use gets into the cache")


def test_small_changes_of_a_stream_do_not_copy_it(ring):
    with ring.client(ring.nodes[0]) as client:
        if isinstance(client.value("XADD", "probe", "IDMPAUTO", "producer", "*", "f", "v"), ReplyError):
            pytest.skip("this server has no IDMPAUTO")
        client.send(b"".join(request("XADD", "s", number, "f", bytes(range(250)) * 4) for number in range(1, 301)))
        assert all(client.receive_reply().startswith(b"$") for _ in range(300))
        assert client.value("XGROUP", "CREATE", "s", "g", 0) == b"OK"
        assert len(client.value("XREADGROUP", "GROUP", "g", "c", "COUNT", 9, "STREAMS", "s", ">")[0][1]) == 9
        assert client.value("XACK", "s", "g", 2, 4, 5, 8) == 4
        ring.wait_equal()
        stores = [node.store for node in ring.nodes]
        before = [figure(store, "total_net_input_bytes") for store in stores]
        for head in [(), ("EVAL", ANY_CALL, 1, "s")]:
            assert isinstance(client.value(*head, "XADD", "s", "ACKED", "MAXLEN", "~", 299, "*", "f", "v"), bytes)
            once = (*head, "XADD", "s", "IDMPAUTO", "producer", "*", "f", len(head), "g", "v")
            message = client.value(*once)
            assert client.value(*once) == message
        assert client.value("SET", "last", 1) == b"OK"
    ring.wait_stored({"last": b"1"})
    assert all(figure(store, "total_net_input_bytes") - old < 200_000 for store, old in zip(stores, before))
    ring.wait_equal()
    for store in stores:
        with store.client() as replica:
            assert replica.value("XLEN", "s") == 300
            assert replica.value(*once) == message


def test_a_field_that_expires_aborts_a_transaction_that_watches_its_hash(ring):
    with ring.client(ring.nodes[0]) as client:
        if isinstance(client.value("HTTL", "h", "FIELDS", 1, "f"), ReplyError):
            pytest.skip("this server has no expiry of hash fields")
        assert client.value("HSET", "h", "f", 5, "kept", 1) == 2
        assert client.value("HEXPIRE", "h", 900, "FIELDS", 1, "f") == [1]
        assert client.value("WATCH", "h", "missing") == b"OK"
        assert in_transaction(client, "HINCRBY", "h", "f", 1) == b":6\r\n"

        def watch_field_that_expires():
            assert client.value("HSET", "h", "f", 5) in (0, 1)
            assert client.value("HPEXPIRE", "h", 500, "FIELDS", 1, "f") == [1]
            assert client.value("UNWATCH") == client.value("WATCH", "h") == b"OK"
            return client.value("HGET", "h", "f") == b"5"

        ring.wait(watch_field_that_expires, "the watch begins before the field expires")
        ring.wait(lambda: client.value("HLEN", "h") == 1, "the field has expired")
        assert in_transaction(client, "HSET", "h", "f", 6) == b"*-1\r\n"
