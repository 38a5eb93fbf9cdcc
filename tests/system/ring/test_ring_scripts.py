"""Scripts, functions and streams on a ring with convergence, also while nodes and stores fail."""

import hashlib
import select

import pytest

from support.faulty_ring import FaultyRing
from support.redis import request
from support.ring import engine_in_turn

COUNT = "return redis.call('INCR', KEYS[1])"
ANY_CALL = "return redis.call(unpack(ARGV))"


@pytest.fixture(name="ring")
def fixture_ring(tmp_path, request):
    with FaultyRing(tmp_path, engine_in_turn(len(request.node.name))) as ring:
        yield ring.start_all()


def digest_of(script):
    return hashlib.sha1(script.encode()).hexdigest()


def library(name, step=1):
    code = "#!lua name=%s\nredis.register_function('%s', function(keys) return redis.call('INCRBY', keys[1], %d) end)"
    return (code % (name, name, step)).encode()


def ask(ring, node, *words):
    with ring.client(node) as client:
        return client.value(*words)


def ask_store(node, *words):
    with node.store.client() as store:
        return store.value(*words)


def libraries_of(node):
    return {fields[-1] for fields in ask_store(node, "FUNCTION", "LIST", "WITHCODE")}


def wait_libraries(ring, *codes):
    ring.wait(lambda: all(libraries_of(node) == set(codes) for node in ring.running()), "all stores have the libraries")


def test_a_replaced_node_gets_scripts_and_libraries(ring):
    leader = ring.leader()
    with ring.client(ring.others(leader)[0]) as client:
        client.send(request("FUNCTION", "LOAD", library("bump")) + request("FCALL", "bump", 1, "n"))
        assert [client.receive_reply(), client.receive_reply()] == [b"$4\r\nbump\r\n", b":1\r\n"]
        assert "already exists" in str(client.value("FUNCTION", "LOAD", library("bump")))
        assert client.value("EVAL", COUNT, 1, "n") == 2
    ring.empty_store(leader)
    ring.wait_healthy()
    assert [ask(ring, node, "FCALL", "bump", 1, "n") for node in ring.nodes] == [3, 4, 5]
    ring.take_down(leader)
    leader.store.restart()
    ring.start(leader)
    ring.wait_healthy()
    assert [ask(ring, node, "FCALL", "bump", 1, "n") for node in ring.nodes] == [6, 7, 8]
    assert [ask(ring, node, "EVALSHA", digest_of(COUNT), 1, "n") for node in ring.nodes] == [9, 10, 11]
    ring.wait(lambda: ask_store(leader, "SCRIPT", "EXISTS", digest_of(COUNT)) == [1], "the store has the script")
    assert ask(ring, leader, "FLUSHALL") == b"OK"
    assert ask(ring, leader, "FCALL", "bump", 1, "n") == 1


def test_changes_of_libraries_reach_a_node_that_was_down_even_after_all_have_restarted(ring):
    first, second, absent = ring.nodes
    assert ask(ring, first, "FUNCTION", "LOAD", library("restored")) == b"restored"
    dump = ask(ring, second, "FUNCTION", "DUMP")
    assert ask(ring, second, "FUNCTION", "FLUSH") == b"OK"
    for name in ("deleted", "replaced"):
        assert ask(ring, absent, "FUNCTION", "LOAD", library(name, 9)) == name.encode()
    ring.take_down(absent)
    assert ask(ring, first, "FUNCTION", "DELETE", "deleted") == b"OK"
    assert ask(ring, second, "FUNCTION", "LOAD", "REPLACE", library("replaced")) == b"replaced"
    assert ask(ring, first, "FUNCTION", "RESTORE", dump) == b"OK"
    ring.take_down(second)
    assert "needs half of the datacenter's nodes" in str(ask(ring, first, "FUNCTION", "FLUSH"))
    ring.kill(first)
    first.store.restart()
    for node in (absent, first, second):
        ring.start(node)
    wait_libraries(ring, library("restored"), library("replaced"))


def test_a_library_from_before_the_ring_reaches_all_stores(tmp_path):
    with FaultyRing(tmp_path, engine_in_turn(0)) as ring:
        ask_store(ring.nodes[1], "FUNCTION", "LOAD", library("old"))
        ring.start_all()
        wait_libraries(ring, library("old"))


def test_script_exists_agrees_with_evalsha(ring):
    def answers():
        return {(ask(ring, node, "SCRIPT", "EXISTS", digest_of(COUNT))[0],
                 str(ask(ring, node, "EVALSHA", digest_of(COUNT), 1, "n")).startswith("NOSCRIPT")) for node in ring.nodes}

    ring.wait_connected()
    for node in ring.nodes:
        ask_store(node, "SCRIPT", "LOAD", COUNT)
    # A script that only the stores know could not be recorded, so it does not run.
    assert answers() == {(0, True)}
    assert ring.wait_equal() == {}

    ask(ring, ring.nodes[0], "SCRIPT", "LOAD", COUNT)
    ring.wait(lambda: answers() == {(1, False)}, "all nodes know the script")
    for node in ring.nodes:
        ring.kill(node)
    ring.start_all().wait_connected()
    assert answers() == {(0, True)}

    ask(ring, ring.nodes[0], "SCRIPT", "LOAD", COUNT)
    ring.wait(lambda: answers() == {(1, False)}, "all nodes know the script")
    assert ask(ring, ring.nodes[1], "SCRIPT", "FLUSH") == b"OK"
    assert answers() == {(0, True)}


def test_a_script_may_set_the_latest_expiry_time(ring):
    never = 2**63 - 1
    with ring.client(ring.leader()) as client:
        assert client.value("SET", "k", 1) == b"OK"
        assert client.value("EVAL", ANY_CALL, 1, "k", "PEXPIREAT", "k", never) == 1
        assert client.value("EVAL", COUNT, 1, "k") == 2
    ring.wait(lambda: {(ask_store(n, "GET", "k"), ask_store(n, "PEXPIRETIME", "k")) for n in ring.nodes} == {(b"2", never)},
              "all stores have the key and its expiry time")


def test_a_search_command_that_writes_unnamed_keys_is_refused(ring):
    add = ("FT.ADD", "index", "document", 1, "FIELDS", "text", "hello")
    with ring.client(ring.nodes[0]) as client:
        assert "cannot replicate" in str(client.value(*add))
        assert "cannot replicate" in str(client.value("EVAL", ANY_CALL, 1, "index", *add))
        assert "cannot replicate" not in str(client.value("FT.SEARCH", "index", "hello"))
        assert "cannot replicate" not in str(client.value("EVAL", ANY_CALL, 1, "words", "FT.SUGADD", "words", "hello", 1))
        assert client.value("MULTI") == b"OK"
        assert "cannot replicate" in str(client.value(*add))


def test_a_large_script_is_not_sent_with_every_call(ring):
    script = COUNT + " -- " + "payload " * 20000
    leader = ring.leader()

    def received():
        return int(ask_store(leader, "INFO", "stats").split(b"total_net_input_bytes:")[1].split()[0])

    def is_cheap():
        before = received()
        client.send((request("EVALSHA", digest_of(script), 1, "n") + request("INCR", "n")) * 5)
        assert all(client.receive_reply().startswith(b":") for _ in range(10))
        return received() - before < len(script)

    with ring.client(ring.others(leader)[0]) as client:
        assert client.value("EVAL", script, 1, "n") == 1
        ring.wait(is_cheap, "the digest suffices")


def test_script_kill_reaches_the_leader(ring):
    follower = ring.others(ring.leader())[0]
    for node in ring.nodes:
        ask_store(node, "CONFIG", "SET", "lua-time-limit", 10)
    with ring.client(follower) as client:
        client.send(request("EVAL", "while true do end", 0))
        replies = []

        # After a change of leader, the script runs again.
        def has_ended():
            replies.append(ask(ring, follower, "SCRIPT", "KILL"))
            return select.select([client.socket], [], [], 0)[0]

        ring.wait(has_ended, "the script has ended")
        assert b"OK" in replies and client.receive_reply().startswith(b"-")


def test_effects_above_the_limit_reach_all_replicas(ring):
    script = "for i = 1, 200 do redis.call('SET', 'k' .. i % 3, ('x'):rep(100000) .. redis.call('TIME')[2]) end return 1"
    assert ask(ring, ring.nodes[0], "EVAL", script, 1, "k0") == 1
    assert set(ring.wait_equal()) == {"k0", "k1", "k2"}


def test_a_script_stays_in_its_range(tmp_path):
    with FaultyRing(tmp_path, engine_in_turn(1), racks={"dc/a": 2, "dc/b": 1}) as ring:
        with ring.start_all().client(ring.nodes[0]) as client:
            assert client.value("EVAL", ANY_CALL, 1, "{q}", "SET", "{q}:1", "job") == b"OK"
            assert "hash tag" in str(client.value("EVAL", ANY_CALL, 1, "{q}", "SET", "other", "job"))
            assert "hash tag" in str(client.value("EVAL_RO", ANY_CALL, 1, "{q}", "GET", "other"))
        assert set(ring.wait_equal()) == {"{q}:1"}


def test_consumer_groups_are_equal_on_all_replicas(ring):
    with ring.client(ring.nodes[1]) as client:
        assert client.value("XGROUP", "CREATE", "s", "g", "$", "MKSTREAM") == b"OK"
        ids = [client.value("XADD", "s", "MAXLEN", "~", 10, "*", "n", number) for number in range(130)]
        assert len(client.value("XREADGROUP", "GROUP", "g", "a", "STREAMS", "s", ">")[0][1]) == 30
        assert client.value("XCLAIM", "s", "g", "b", 0, *ids[-2:], "IDLE", 7200000, "JUSTID") == ids[-2:]
        assert len(client.value("XCLAIM", "s", "g", "c", 3600000, *ids[-3:-1])) == 1
        assert len(client.value("XAUTOCLAIM", "s", "g", "d", 3600000, 0)[1]) == 1
        assert client.value("SET", "last", 1) == b"OK"
    ring.wait_equal()
    for node in ring.nodes:
        pending = [(consumer, count) for _, consumer, _, count in ask_store(node, "XPENDING", "s", "g", "-", "+", 99)]
        assert pending == [(b"a", 1)] * 28 + [(b"c", 2), (b"d", 2)]


def test_replicas_stay_equal_without_a_log(tmp_path):
    with FaultyRing(tmp_path, engine_in_turn(0), racks={"dc/" + rack: 1 for rack in "abcd"}) as ring:
        for node in ring.start_all().nodes[2:]:
            ring.take_down(node)
        with ring.client(ring.nodes[0], "DC_ONE") as client:
            for _ in range(5):
                assert client.value("EVAL", "redis.call('RPUSH', KEYS[1], redis.call('TIME')[2])", 1, "times") is None
                assert isinstance(client.value("XADD", "s", "*", "f", "v"), bytes)
            assert client.value("EVAL", COUNT, 1, "n") == 1
            assert "has not declared the key 'u'" in str(client.value("EVAL", ANY_CALL, 1, "n", "INCR", "u"))
        assert set(ring.wait_equal()) == {"times", "s", "n"}
