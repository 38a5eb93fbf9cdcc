"""What clients see of a converging ring of Redis servers: order, replies and the replicas that their commands leave."""

import concurrent.futures
import hashlib
import random

import pytest
import redis as redis_py

from support.converging_ring import PATIENCE_SECONDS, ConvergingRing, contents_of, write_every_type
from support.redis import ReplyError, request, value_of
from support.redis_comparison import is_alike
from support.redis_requests import CONTENTS, IS_RANDOM, ROWS, WRITTEN, has_keys
from support.ring import engine_in_turn

RACKS = {"dc/a": 1, "dc/b": 2, "dc/c": 1}
KEYS = ["key:%d" % number for number in range(20)]
BUCKETS = "[{name: near, n_val: 1}]"


@pytest.fixture(scope="module")
def shared_ring(tmp_path_factory):
    folder = tmp_path_factory.mktemp("ring")
    with ConvergingRing(folder, engine_in_turn(1), RACKS, hash_tag='"{}"', bucket_types=BUCKETS) as ring:
        ring.wait_serving().wait_connected()
        yield ring


@pytest.fixture
def ring(shared_ring):
    with shared_ring.wait_serving().strings(shared_ring.nodes[0]) as client:
        assert client.flush()
    return shared_ring.wait_serving()


def values_of(contents: dict) -> dict:
    return {key: value for key, (value, _) in contents.items()}


def random_pipeline(chance, length: int) -> list:
    def one(number: int) -> list:
        key, other = chance.sample(KEYS[:4], 2)
        return chance.choice([["SET", key, number], ["SET", key, number, "EX", 1000], ["SET", key, number, "NX"], ["INCR", key],
                              ["INCR", key], ["GET", key], ["GET", key], ["DEL", key], ["DEL", key, other], ["GETDEL", key],
                              ["MGET", key, other, key], ["MSET", key, number, other, -number], ["EXISTS", key, other],
                              ["LPOP", key + ":list"], ["RPUSH", key + ":list", number], ["LPUSH", key, "x"], ["KEYS", "*"]])
    return [one(number) for number in range(length)]


@pytest.mark.parametrize("level", ["DC_ONE", "DC_QUORUM"])
def test_a_pipeline_gets_the_replies_of_a_plain_server(ring, redis_server, level):
    """KEYS describes one store, so the client asks a node that is alone in its rack."""
    # Only at DC_ONE does every acknowledgement wait for that store.
    commands = [words for words in random_pipeline(random.Random(level), 200) if level == "DC_ONE" or words[0] != "KEYS"]
    with ring.client(ring.nodes[0], level) as client, redis_server().client() as plain:
        for each in (client, plain):
            each.send(b"".join(request(*words) for words in commands))
        for place, words in enumerate(commands):
            got, wanted = client.receive_reply(), plain.receive_reply()
            if words[0] == "KEYS":
                got, wanted = sorted(value_of(got)), sorted(value_of(wanted))
            assert got == wanted, commands[max(0, place - 5):place + 1]
        client.expect_in_step()
        assert set(ring.wait_equal()) == {key.decode() for key in plain.value("KEYS", "*")}


@pytest.mark.parametrize("version", [2, 3])
def test_replies_have_the_types_of_a_plain_server(ring, redis_server, version):
    commands = ["HSET h a 1", "HGETALL h", "HINCRBYFLOAT h a 0.5", "SADD s a", "SMEMBERS s", "SPOP s 1", "SPOP s", "GET none",
                "ZADD z 1.5 a 2 b", "ZINCRBY z 1 a", "ZSCORE z a", "ZRANGE z 0 -1 WITHSCORES", "ZPOPMIN z", "SET k 1 GET",
                "SET k 2 NX", "MGET k none h", "LPOP none", "LPOP none 2", "INCR h", "GET h", "SET k", "SET k v EX 0",
                "SET k v EX x", "SETEX k -1 v", "MSET k", "GET k", "TYPE z", "TTL k", "EXPIRE k -1", "EXISTS k"]
    with redis_server().client(version=version) as plain:
        for node in ring.nodes[:2]:
            with ring.client(node, version=version) as client:
                for line in commands:
                    assert client.command(*line.split()) == plain.command(*line.split()), line
    ring.wait_equal()


def test_commands_of_several_keys_change_all_replicas_alike(ring, redis_server):
    commands = [["MSET", *[word for key in KEYS for word in (key, key)]], ["DEL", *KEYS[:5], "none"], ["UNLINK", *KEYS[4:7]],
                ["MGET", *KEYS], ["DEL", KEYS[8], KEYS[8]], ["MSET", KEYS[9], 1, KEYS[9], 2]]
    commands += map(str.split, [
        "MSETNX {t}a 1 {t}b 2", "MSETNX {t}b 3 {t}c 4", "RENAME {t}a {t}d", "RENAME {t}none {t}e", "COPY {t}d {t}f",
        "RPUSH {t}list 3 1 2", "LMOVE {t}list {t}other LEFT RIGHT", "SORT {t}list STORE {t}sorted", "SADD {t}s a b",
        "SADD {t}u c",
        "SMOVE {t}s {t}u a", "SUNIONSTORE {t}union {t}s {t}u", "SINTERCARD 2 {t}s {t}union", "BITOP OR {t}bits {t}b {t}d"])
    clients = [ring.client(node) for node in ring.nodes]
    with redis_server().client() as plain:
        for place, words in enumerate(commands):
            assert clients[place % len(clients)].command(*words) == plain.command(*words), words
        contents = values_of(ring.wait_equal())
        assert set(contents) == {key.decode() for key in plain.value("KEYS", "*")}
    assert (contents["{t}union"], contents["{t}sorted"], contents[KEYS[9]]) == ({b"a", b"b", b"c"}, [b"1", b"2"], b"2")
    for client in clients:
        client.close()


def test_every_command_with_keys_does_what_it_does_on_a_plain_server(tmp_path, redis_server):
    """Each rack has one node here, so that any keys may be combined. Refused and random commands are not compared."""
    server = redis_server()
    with ConvergingRing(tmp_path, engine_in_turn(0)) as ring, server.client() as plain, ring.client(ring.nodes[0]) as client:
        ring.wait_serving()
        compared = set()
        names = [name for name in WRITTEN if has_keys(name) and name not in IS_RANDOM and name != "move"]
        for group in sorted({row["group"] for name, row in ROWS.items() if has_keys(name)}):
            for words in [["FLUSHALL"], *CONTENTS]:
                assert client.command(*words) == plain.command(*words), words
            for name in (name for name in names if ROWS[name]["group"] == group):
                for words in (words for words in WRITTEN[name].requests if not (name == "copy" and b"DB" in words)):
                    reply = client.command(*words)
                    if not reply.startswith(b"-ERR kvferry: "):
                        assert is_alike(name, plain.command(*words), reply), words
                        compared.add(name)
            assert values_of(ring.wait_equal()) == values_of(contents_of(server)), group
        assert len(compared) > 110


def through_every_node(ring, work) -> list:
    """Runs `work(client)` concurrently, and joins the lists that it returns."""
    def run(node):
        with ring.client(node) as client:
            return work(client)
    with concurrent.futures.ThreadPoolExecutor(len(ring.nodes)) as threads:
        return [result for results in threads.map(run, ring.nodes) for result in results]


def test_competing_clients_pop_each_member_once(ring):
    members = {b"%d" % number for number in range(100)}
    with ring.client(ring.nodes[0]) as client:
        assert client.value("SADD", "set", *members) == len(members)
    popped = through_every_node(ring, lambda client: [member for _ in range(5) for member in
                                                      [client.value("SPOP", "set"), *client.value("SPOP", "set", 3)]])
    assert len(set(popped)) == len(popped) == 80
    assert values_of(ring.wait_equal()) == {"set": members - set(popped)}


def test_competing_scripts_move_amounts_between_keys_atomically(ring):
    script = "redis.call('DECRBY', KEYS[1], ARGV[1]) return redis.call('INCRBY', KEYS[2], ARGV[1])"
    replies = through_every_node(ring, lambda client: [client.value("EVAL", script, 2, "{t}from", "{t}to", 3) for _ in range(15)])
    assert sorted(replies) == list(range(3, 181, 3))
    assert values_of(ring.wait_equal()) == {"{t}from": b"-180", "{t}to": b"180"}


@pytest.mark.parametrize("level", ["DC_ONE", "DC_QUORUM"])
def test_overwrites_updates_and_expiry_compete_without_errors(ring, level):
    commands = [["INCR", "k"], ["INCR", "k"], ["PEXPIRE", "k", 3], ["SET", "k", 1, "NX", "PX", 5], ["DEL", "k"], ["SET", "k", 7],
                ["GET", "k"], ["SET", "k", 1, "PX", 2]]

    def compete(client) -> list:
        assert client.value("DYNO_CONFIG:CONN_CONSISTENCY", level) == b"OK"
        return [client.value(*words) for words in random.Random(client.socket.getpeername()[1]).choices(commands, k=40)]

    assert [reply for reply in through_every_node(ring, compete) if isinstance(reply, ReplyError)] == []
    ring.wait_equal()


def test_evalsha_works_after_stores_have_restarted(ring):
    script = "return redis.call('INCR', KEYS[1])"
    digest = hashlib.sha1(script.encode()).hexdigest().encode()
    with ring.client(ring.nodes[0]) as client:
        assert str(client.value("EVALSHA", "0" * 40, 1, "count")).startswith("NOSCRIPT")
        assert client.value("SCRIPT", "LOAD", script) == digest
        for count, node in enumerate([ring.nodes[0], ring.nodes[3]], 1):
            ring.empty_store(node)
            ring.wait_serving()
            assert [client.value("EVALSHA", digest, 1, key) for key in KEYS] == [count] * len(KEYS)
    with ring.client(ring.nodes[3]) as client:
        assert client.value("EVALSHA", digest, 1, KEYS[0]) == 3
    assert values_of(ring.wait_equal()) == {**dict.fromkeys(KEYS, b"2"), KEYS[0]: b"3"}


def test_every_type_has_the_same_expiry_on_all_replicas(ring):
    with ring.client(ring.nodes[1]) as client:
        keys = write_every_type(client, "")
        assert client.value("SET", "set:ex", 1, "EX", 100) == client.value("PSETEX", "psetex", 100_000, 1) == b"OK"
        assert client.value("SET", "set:ex", 2, "KEEPTTL") == b"OK"
        assert client.value("SET", "brief", 1, "PX", 1) == b"OK"
        ring.wait(lambda: client.value("GET", "brief") is None, "the key expires")
    contents = ring.wait_equal()
    assert {key: expiry > 0 for key, (_, expiry) in contents.items()} == {
        "set:ex": True, "psetex": True, **{key: key.endswith(":expiring") for key in keys}}


def test_keys_with_n_val_stay_in_their_rack(ring):
    first, *_, last = ring.nodes
    tombstones = {node: ring.report(node)["records"] for node in (first, last)}
    for node in (first, last):
        with ring.client(node) as client:
            assert client.value("MSET", "near/k", node.rack, "far", node.rack) == b"OK"
            assert client.value("INCR", "near/count") == 1
    for command in ("repair", "scrub"):
        runs = {node: ring.report(node)[command]["runs"] for node in ring.nodes}
        assert {ring.post(node, command)[0] for node in ring.nodes} == {200}
        ring.wait(lambda: all(ring.report(node)[command]["runs"] > runs[node] for node in runs), "the %s ends" % command)
    for node in (first, last):
        assert values_of(ring.contents(node)) == {"near/k": node.rack.encode(), "near/count": b"1", "far": b"c"}
        assert ring.report(node)["records"] <= tombstones[node] + 1
    ring.wait_stored({"near/k": None}, ring.nodes[1:3])
    with ring.client(ring.nodes[1]) as client:
        assert client.value("FLUSHALL") == b"OK"
    ring.wait_stored({"near/k": None, "far": None}, [first, last])


def test_clients_cannot_reach_the_versions(ring):
    with ring.client(ring.nodes[0]) as client:
        assert client.value("SET", "k", 1) == b"OK"
        for words in (["MOVE", "k", 15], ["COPY", "k", "{k}copy", "DB", 15], ["SWAPDB", 0, 15], ["SELECT", 15]):
            assert isinstance(client.value(*words), ReplyError), words
        assert client.value("SELECT", 0) == b"OK"
        assert client.value("KEYS", "*") == [b"k"] and client.value("DBSIZE") == 1


def test_redis_py_works_with_its_defaults(ring):
    with redis_py.Redis(port=ring.nodes[1].client_port, socket_timeout=PATIENCE_SECONDS) as client:
        with client.lock("lock", timeout=1000):
            assert not client.lock("lock").acquire(blocking=False)
        pipeline = client.pipeline(transaction=False)
        for key in KEYS:
            pipeline.set(key, 1).incr(key).get(key)
        assert pipeline.execute() == [True, 2, b"2"] * len(KEYS)
    assert values_of(ring.wait_equal()) == dict.fromkeys(KEYS, b"2")


def test_clients_may_leave_while_their_requests_wait_for_their_turn(ring):
    pipeline = (request("SET", "k", 1) + request("INCR", "k") + request("MGET", "k", "other") + request("KEYS", "*")) * 5
    for node in ring.nodes:
        client = ring.client(node)
        client.send(pipeline)
        client.reset()
    with ring.client(ring.nodes[0]) as client:
        client.send(request("SET", "count", 0) + request("INCR", "count") * 20 + request("GET", "count"))
        client.half_close()
        assert client.receive_all().endswith(b":20\r\n$2\r\n20\r\n")
    ring.wait_equal()
