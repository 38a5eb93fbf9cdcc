"""Blocking commands on a converging ring."""

import contextlib
import itertools
import time

import pytest

from support.faulty_ring import FaultyRing, frozen, killed, restarted, store_emptied, upgraded_in_place
from support.redis import RedisServer, ReplyError, request, value_of
from support.ring import engine_in_turn


@pytest.fixture(scope="module")
def ring(tmp_path_factory):
    with FaultyRing(tmp_path_factory.mktemp("ring"), engine_in_turn(0)) as started:
        yield started.start_all()


def unlogged_waits(ring) -> int:
    return sum(ring.report(node)["counters"]["unlogged_waits"] for node in ring.nodes)


def attempts(ring) -> int:
    """Counts the calls of the commands that replace blocking ones, in the leader's store, and the misses that needed no store."""
    total = unlogged_waits(ring)
    with ring.leader().store.client() as store:
        for line in store.value("INFO", "commandstats").decode().split():
            if line.startswith(("cmdstat_lmpop:", "cmdstat_zmpop:", "cmdstat_lmove:", "cmdstat_xread")):
                total += int(line.split("=")[1].split(",")[0])
    return total


@pytest.fixture
def block():
    """Gives a function that returns a client whose command has reached the leader."""
    with contextlib.ExitStack() as stack:
        def start(ring, node, line):
            client = stack.enter_context(ring.client(node))
            client.id = client.value("CLIENT", "ID")
            before = attempts(ring)
            client.send(request(*line.split()))
            ring.wait(lambda: attempts(ring) > before, "the leader has tried " + line)
            return client
        yield start


def reply_of(client):
    return value_of(client.receive_reply())


@pytest.mark.parametrize("version", [2, 3])
def test_replies_are_those_of_a_server(ring, tmp_path, version):
    pops = ("BLPOP none l 0.01; BRPOP l l 0.01; BLMOVE l m LEFT RIGHT 0.01; BRPOPLPUSH l m 0.01; BLMPOP 0.01 1 l LEFT COUNT 9;"
            "BZPOPMIN z 0.01; BZPOPMAX none z 0.01; BZMPOP 0.01 1 z MIN; XREAD BLOCK 10 STREAMS s none 0 $;"
            "XREAD BLOCK 5 BLOCK 10 STREAMS s $; XREADGROUP GROUP g c BLOCK 10 STREAMS s >;")
    fill = "MSET l 0 m 0 z 0 s 0; DEL l m z s; RPUSH l a b c d e f; ZADD z 1 a 2.5 b 3 c; XADD s 1-1 a b; XGROUP CREATE s g 0;"
    errors = ("BLPOP l -1; BLPOP l x; XREAD BLOCK x STREAMS s 0; BLPOP s 0; XREAD BLOCK 0 STREAMS m $; BLMOVE l m UP DOWN 0;"
              "BLMPOP 0 0 l LEFT; XREADGROUP GROUP none c BLOCK 0 STREAMS s >; XREAD BLOCK 0 STREAMS a b 0")
    server = RedisServer(tmp_path)
    try:
        with server.client(version=version) as model, ring.client(ring.nodes[1], version=version) as client:
            for line in (fill + pops * 2 + fill + "MULTI;" + pops * 2 + "EXEC;" + errors).split(";"):
                assert client.command(*line.split()) == model.command(*line.split()), line
    finally:
        server.stop()


def test_waiters_of_all_nodes_are_served_in_order_and_do_not_poll(ring, block):
    waiters = [block(ring, node, "BLPOP other fair 0") for node in ring.nodes * 3]
    before = attempts(ring)
    time.sleep(1)
    assert attempts(ring) == before
    with ring.client(ring.nodes[0]) as client:
        client.send(request("RPUSH", "fair", *range(10)) + request("BLPOP", "fair", 0))
        assert reply_of(client) == 10
        assert [reply_of(waiter) for waiter in [*waiters, client]] == [[b"fair", b"%d" % number] for number in range(10)]


def test_a_worker_waits_for_its_next_job_without_a_command_in_any_store(ring, block):
    before, numbers = unlogged_waits(ring), itertools.count()
    with ring.client(ring.nodes[0]) as client:
        def hand_over_a_job() -> bool:
            number = next(numbers)
            worker = block(ring, ring.nodes[number % 3], "BRPOP urgent usual 0")
            assert client.value("LPUSH", "usual", number) == 1
            assert reply_of(worker) == [b"usual", b"%d" % number]
            return unlogged_waits(ring) >= before + 10

        ring.wait(hand_over_a_job, "ten workers have waited without an entry")
        assert client.value("SET", "usual", "text") == b"OK"
        assert "WRONGTYPE" in str(client.value("BRPOP", "urgent", "usual", 0))


@pytest.mark.parametrize("wait, before, writes", [
    ("BRPOP idle 0", "PING", "DEL idle; UNLINK idle; MULTI; RPUSH idle x; EXPIRE idle 900; LSET idle 0 y; LPOP idle; EXEC"),
    ("XREADGROUP GROUP g c BLOCK 0 STREAMS quiet >", "XADD quiet 1 f v; XADD quiet 2 f v; XGROUP CREATE quiet g $",
     "EXPIRE quiet 900; XDEL quiet 1; XTRIM quiet MAXLEN 0; XGROUP CREATE quiet h $; XGROUP CREATECONSUMER quiet g other")],
    ids=["list", "stream"])
def test_a_write_that_adds_no_element_wakes_no_crowd(ring, block, wait, before, writes):
    with ring.client(ring.leader()) as client:
        for line in before.split(";"):
            client.value(*line.split())
        for _ in range(10):
            block(ring, ring.leader(), wait)
        start = attempts(ring)
        for line in writes.split(";") + ["SET behind 1"] * 3:
            assert not isinstance(client.value(*line.split()), ReplyError)
        assert attempts(ring) - start <= 1  # The push may call one worker ahead.


def test_an_entry_reaches_every_reader_and_one_consumer_of_each_group(ring, block):
    with ring.client(ring.nodes[0]) as client:
        client.value("XADD", "feed", "1-1", "old", "x")
        for group in "gh":
            client.value("XGROUP", "CREATE", "feed", group, "$")
        readers = [block(ring, node, "XREAD BLOCK 0 STREAMS feed $") for node in ring.nodes]
        *consumers, last = [block(ring, node, "XREADGROUP GROUP %s c BLOCK 0 STREAMS feed >" % group)
                            for node, group in zip(ring.nodes, "ghg")]
        for clients in (readers + consumers, [last]):
            entry = client.value("XADD", "feed", "*", "new", "x")
            assert [reply_of(one) for one in clients] == [[[b"feed", [[entry, [b"new", b"x"]]]]]] * len(clients)


def test_a_script_and_a_move_wake_waiters_but_another_type_does_not(ring, block):
    mover, popper = block(ring, ring.nodes[0], "BLMOVE from to LEFT LEFT 0"), block(ring, ring.nodes[1], "BRPOP to 0")
    with ring.client(ring.nodes[2]) as client:
        before = attempts(ring)
        client.value("SET", "to", "text")
        ring.wait(lambda: attempts(ring) > before, "the waiter has seen the string")
        assert client.value("EVAL", "redis.call('DEL', 'to') return redis.call('RPUSH', 'from', 'x')", 0) == 1
        assert (reply_of(mover), reply_of(popper)) == (b"x", [b"to", b"x"])


def test_a_reader_of_new_entries_outlasts_a_change_of_type(ring, block):
    with ring.client(ring.nodes[2]) as client:
        client.value("XADD", "changing", "1-1", "old", "x")
        reader, before = block(ring, ring.nodes[1], "XREAD BLOCK 0 STREAMS changing $"), attempts(ring)
        client.value("SET", "changing", "text")
        ring.wait(lambda: attempts(ring) > before, "the reader has seen the string")
        assert client.value("DEL", "changing") == 1
        entry = client.value("XADD", "changing", "*", "new", "x")
        assert reply_of(reader) == [[b"changing", [[entry, [b"new", b"x"]]]]]


def test_a_client_that_has_left_or_was_unblocked_takes_nothing(ring, block):
    gone, timed_out, failed, patient = [block(ring, ring.nodes[1], "BLPOP left 0") for _ in range(4)]
    gone.close()
    with ring.client(ring.nodes[1]) as client:
        ring.wait(lambda: not client.value("CLIENT", "LIST", "ID", gone.id), "the node has noticed")
        assert client.value("CLIENT", "UNBLOCK", timed_out.id) == 1 and reply_of(timed_out) is None
        assert client.value("CLIENT", "UNBLOCK", failed.id, "ERROR") == 1 and "UNBLOCKED" in str(reply_of(failed))
        assert client.value("FLUSHALL") == b"OK"
        client.value("RPUSH", "left", "a", "b")
        assert reply_of(patient) == [b"left", b"a"]
        assert client.value("LRANGE", "left", 0, -1) == [b"b"]


def test_nothing_is_popped_for_a_client_that_has_left_during_a_failover(tmp_path):
    with FaultyRing(tmp_path, engine_in_turn(1)) as ring:
        leader = ring.start_all().leader()
        node, other = ring.others(leader)
        with ring.client(node) as client, ring.client(node) as gone:
            assert client.value("RPUSH", "jobs", "a") == 1
            with frozen(ring, leader):
                with frozen(ring, other):
                    gone.send(request("BLPOP", "jobs", 0))
                    time.sleep(0.05)
                    gone.half_close()
                    while gone.socket.recv(4096):
                        pass
                ring.wait(lambda: client.value("SET", "other", 1) == b"OK", "the others serve")
        assert ring.wait_healthy().wait_equal()["jobs"] == ([b"a"], -1)


@pytest.mark.parametrize("number, fault", enumerate([killed, frozen, restarted, store_emptied]))
def test_waiters_outlast_a_change_of_leader(tmp_path, block, number, fault):
    with FaultyRing(tmp_path, engine_in_turn(number)) as ring:
        leader = ring.start_all().leader()
        block(ring, leader, "BLPOP unrelated 0")
        waiters = [block(ring, node, "BLPOP jobs 0") for node in ring.others(leader) * 2]
        with fault(ring, leader), ring.client(ring.others(leader)[0]) as client:
            assert client.value("RPUSH", "jobs", *range(5)) == 5
            assert sorted(reply_of(waiter)[1] for waiter in waiters) == [b"0", b"1", b"2", b"3"]
            assert client.value("LRANGE", "jobs", 0, -1) == [b"4"]


@pytest.mark.parametrize("fault", [killed, frozen])
def test_nothing_is_popped_for_the_waiters_of_a_failed_node(tmp_path, block, fault):
    with FaultyRing(tmp_path, engine_in_turn(0)) as ring:
        failing, other = ring.others(ring.start_all().leader())
        *_, waiter = [block(ring, node, "BZPOPMIN jobs 0") for node in (failing, failing, other)]
        with fault(ring, failing), ring.client(other) as client:
            client.value("ZADD", "jobs", 1, "a")
            assert reply_of(waiter) == [b"jobs", b"a", b"1"]


@pytest.mark.parametrize("fault", [restarted, upgraded_in_place])
def test_a_stopping_node_disconnects_its_waiters_instead_of_waiting_for_them(tmp_path, block, fault):
    with FaultyRing(tmp_path, engine_in_turn(1)) as ring:
        node = ring.start_all().nodes[1]
        waiter = block(ring, node, "BLPOP jobs 0")
        with fault(ring, node), ring.client(ring.nodes[0]) as client:
            assert client.value("RPUSH", "jobs", "a") == 1
            waiter.expect_closed()
            assert client.value("LLEN", "jobs") == 1


@pytest.mark.parametrize("change, error",
                         [(["DEL", "lost"], "NOGROUP the consumer group"), (["SET", "lost", 1], "UNBLOCKED the stream"),
                          (["EXPIRE", "lost", 0], "NOGROUP the consumer group"),
                          (["XGROUP", "DESTROY", "lost", "group"], "NOGROUP the consumer group")])
def test_a_consumer_learns_that_its_group_is_gone(ring, block, change, error):
    line = "XREADGROUP GROUP group me BLOCK 0 STREAMS lost >"
    with ring.client(ring.nodes[0]) as client:
        client.value("DEL", "lost")
        assert client.value("XGROUP", "CREATE", "lost", "group", "$", "MKSTREAM") == b"OK"
        consumer = block(ring, ring.nodes[1], line)
        client.value(*change)
        assert str(value_of(consumer.receive_reply())).startswith(error)
        assert "no longer" not in str(client.value(*line.split()))
