"""MULTI, EXEC and WATCH on a converging ring."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from support.converging_ring import ConvergingRing
from support.faulty_ring import MANY_COMMANDS, FaultyRing
from support.redis import RedisServer, ReplyError, request, value_of
from support.ring import engine_in_turn


@pytest.fixture(scope="module", params=["redis", "embedded-redis", "durable-redis"])
def ring(request, tmp_path_factory):
    with FaultyRing(tmp_path_factory.mktemp("ring"), engine_in_turn(0), kind=request.param) as started:
        yield started.start_all()


def pipeline(client, *lines) -> list:
    client.send(b"".join(request(*line.split()) for line in lines))
    return [client.receive_reply() for _ in lines]


def transact(client, *lines):
    return value_of(pipeline(client, "MULTI", *lines, "EXEC")[-1])


@pytest.mark.parametrize("version", [2, 3])
@pytest.mark.parametrize("level", ["DC_ONE", "DC_QUORUM"])
def test_a_pipeline_of_transactions_gets_the_replies_of_a_server(ring, tmp_path, version, level):
    lines = ("MSET a 0 b 0 c 0; DEL a b c; GET a; MULTI; PING; SET a 1; INCR a; GET b; ECHO x;"
             "MSET b x c 3; INCR b; UNWATCH; EXEC; GET a;"
             "MULTI; EXEC; MULTI; SET a 5; DISCARD; MULTI; SET a 6; GET; EXEC; MULTI; MGET a b; EXISTS c; EXEC;"
             "WATCH a; GET a; WATCH b a; MULTI; INCR a; PUBLISH news x; EXEC; WATCH a; INCR a; MULTI; INCR c; EXEC;"
             "WATCH a; INCR a; MULTI; EXEC; WATCH a; MULTI; EXEC; WATCH a; INCR a; UNWATCH; MULTI; SETEX c 100 9; EXEC;"
             "WATCH a; SETNX a 0; MULTI; MGET a b c; EXEC").split(";")
    server = RedisServer(tmp_path)
    try:
        with server.client(version=version) as model, ring.client(ring.nodes[1], level, version=version) as client:
            assert list(zip(lines, pipeline(client, *lines))) == list(zip(lines, pipeline(model, *lines)))
    finally:
        server.stop()


@pytest.mark.parametrize("before, changes", [("SET w 1", ["SET w 1"]), ("SET w 1", ["DEL w"]), ("SET w 1", ["EXPIRE w 99"]),
                                             ("DEL w", ["SET w 1", "DEL w"]), ("SET w 1", ["FLUSHALL"]),
                                             ("FLUSHALL", ["SET w 1", "FLUSHALL"])])
def test_a_change_through_another_node_aborts_the_transaction(ring, before, changes):
    with ring.client(ring.nodes[0]) as client, ring.client(ring.nodes[2]) as other:
        assert pipeline(client, before, "WATCH w")[-1] == b"+OK\r\n"
        pipeline(other, *changes)
        assert transact(client, "SET aborted 1") is None
        assert other.value("EXISTS", "aborted") == 0


@pytest.mark.parametrize("before, commands", [
    ("DEL w none", "GETDEL w; GETEX w EX 9; EXPIRE w 9; PERSIST w; SET w 1 XX; SET w 1 XX GET; COPY none w;"
                   "RENAME none w; MSETNX w 1 v 1"),
    ("SET w x", "SETNX w 1; SET w 1 NX; SET w 1 NX GET; GETEX w; PERSIST w; EXPIRE w 9 XX; INCR w; COPY v w; COPY w v REPLACE;"
                "RENAMENX v w; RENAME w w")], ids=["missing", "present"])
def test_a_write_that_changes_nothing_aborts_no_transaction(ring, before, commands):
    with ring.client(ring.nodes[0]) as client:
        pipeline(client, "SET v 1", before)
        assert [command for command in commands.split(";") if pipeline(client, "WATCH w", command, "MULTI", "PING", "EXEC")[-1]
                != b"*1\r\n+PONG\r\n"] == []


def test_the_expiry_of_a_watched_key_aborts_the_transaction(ring):
    with ring.client(ring.nodes[0]) as client:
        ring.wait(lambda: pipeline(client, "UNWATCH", "SET brief 1 PX 300", "WATCH brief", "EXISTS brief")[-1] == b":1\r\n",
                  "the key is watched while it exists")
        ring.wait(lambda: client.value("EXISTS", "brief") == 0, "the key expires")
        assert transact(client, "PING") is None


def test_optimistic_increments_lose_no_update_even_at_dc_one(ring):
    def increment(node):
        with ring.client(node, "DC_ONE") as client:
            done = 0
            while done < 15:
                count = int(value_of(pipeline(client, "WATCH count", "GET count")[-1]) or 0)
                done += transact(client, "SET count %d" % (count + 1)) == [b"OK"]

    with ThreadPoolExecutor(6) as pool, ring.client(ring.nodes[0]) as client:
        list(pool.map(increment, ring.nodes * 2))
        assert client.value("GET", "count") == b"90"


def test_a_transaction_above_the_limit_changes_nothing(ring):
    with ring.client(ring.nodes[0]) as client:
        *_, last, result = pipeline(client, "MULTI", "INCR many", *["SET large " + "x" * 1_000_000] * 68, "EXEC")
        assert b"exceeds this listener's limits" in last and result.startswith(b"-EXECABORT")
        assert transact(client, *["INCR many"] * MANY_COMMANDS) == list(range(1, MANY_COMMANDS + 1))


def test_a_watch_outlasts_a_change_of_leader(tmp_path):
    with FaultyRing(tmp_path, engine_in_turn(1)) as ring:
        leader = ring.start_all().leader()
        first, second = ring.others(leader)
        with ring.client(first) as kept, ring.client(second) as broken:
            pipeline(broken, "MSET a 1 b 1", "WATCH b")
            pipeline(kept, "WATCH a", "INCR b")
            ring.kill(leader)
            assert transact(kept, "INCR a") == [2]
            assert transact(broken, "INCR b") is None


def test_keys_of_several_ranges_need_a_hash_tag(tmp_path):
    with FaultyRing(tmp_path, engine_in_turn(0), {"dc/a": 2, "dc/b": 1, "dc/c": 1}) as ring:
        keys = ["key%d" % number for number in range(20)]
        with ring.start_all().client(ring.nodes[0]) as client:
            replies = pipeline(client, "MULTI", *("INCR " + key for key in keys), "EXEC")
            assert b"hash tag" in b"".join(replies) and replies[-1].startswith(b"-EXECABORT")
            for words in (["WATCH", *keys], ["BLPOP", *keys, 0], ["SUNION", *keys], ["EVAL", "return 1", len(keys), *keys]):
                assert b"hash tag" in client.command(*words)
            assert client.value("EXISTS", *keys) == 0
            for key in keys:
                assert client.value("WATCH", key) == b"OK"
                assert transact(client, "PING", "INCR {%s}a" % key, "INCR {%s}b" % key) == [b"PONG", 1, 1]


def test_a_ring_without_an_ordering_datacenter_says_what_it_lacks(tmp_path):
    with ConvergingRing(tmp_path, engine_in_turn(0), {"east/a": 1, "west/a": 1}, ordering_datacenter="local") as ring:
        with ring.wait_serving().client(ring.nodes[0]) as client:
            for reply in (transact(client, "INCR a"), client.value("BLPOP", "a", 0)):
                assert isinstance(reply, ReplyError) and "ordering_datacenter" in str(reply)
