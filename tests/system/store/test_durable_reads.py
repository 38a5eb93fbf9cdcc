"""Reads of a durable store wait for no other client, show only durable data, and keep their order."""

import random
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.durable import PATIENCE_SECONDS, connect, durable_pool, pipeline
from support.redis import request, value_of
from support.slow_disk import SlowDisk
from support.wire import Wire

COLD = {b"cold:%03d" % number: b"%05d" % number * 1000 for number in range(200)}


@pytest.fixture(name="disk")
def fixture_disk(tmp_path):
    return SlowDisk(tmp_path)


@pytest.fixture(name="server")
def fixture_server(kvferry, tmp_path, disk):
    """A server that has the keys of COLD only on disk, and "hot" in memory."""
    config = durable_pool(tmp_path / "data", durable_memory="8mb") + "kvferry:\n  workers: 2\n"
    server = kvferry(config)
    with connect(server) as client:
        assert client.value("MSET", *(word for pair in COLD.items() for word in pair)) == b"OK"
    server.stop()
    server = kvferry(config, prefix=disk.prefix)
    with connect(server) as client:
        assert client.value("SET", "hot", "old") == b"OK"
    return server


@pytest.mark.parametrize("write, after", [
    (("MSET", "hot", "new", "added", "v"), b"new"), (("DEL", "hot"), None), (("FLUSHALL",), None)])
def test_reads_neither_wait_for_a_commit_nor_show_it_early(server, disk, write, after):
    with connect(server) as writer, connect(server) as reader, Wire(server.port(), seconds=PATIENCE_SECONDS) as text:
        with disk.holding("sync"):
            writer.send(request(*write) + request("GET", "hot"))
            disk.wait_held("sync")
            assert reader.value("MGET", "hot", "added") == [b"old", None]
            assert reader.value("GET", "cold:007") == COLD[b"cold:007"]
            assert reader.value("DBSIZE") == len(COLD) + 1
            assert reader.value("KEYS", "*") == [*COLD, b"hot"]
            assert pipeline(reader, [("MULTI",), ("GET", "hot"), ("TTL", "hot"), ("EXEC",)])[-1] == [b"old", -1]
            text.ask(b"get hot\r\nmg hot v\r\n", b"VALUE hot 0 3\r\nold\r\nEND\r\nVA 3\r\nold\r\n")
        assert value_of(writer.receive_reply()) in (b"OK", 1)
        assert reader.value("GET", "hot") == after
        assert value_of(writer.receive_reply()) == after


@pytest.mark.parametrize("read, reply", [
    (("MGET", "cold:007", "hot"), [COLD[b"cold:007"], b"old"]), (("KEYS", "*"), [*COLD, b"hot"])], ids=["MGET", "KEYS"])
def test_a_read_that_waits_for_the_disk_delays_only_its_own_connection(server, disk, read, reply):
    with connect(server) as slow, connect(server) as other:
        with disk.holding("read"):
            slow.send(request(*read) + request("SET", "hot", "last") + request("GET", "hot"))
            disk.wait_held("read")
            assert [other.value(command, "hot") for command in ("GET", "DEL", "GET")] == [b"old", 1, None]
        assert [value_of(slow.receive_reply()) for _ in range(3)] == [reply, b"OK", b"last"]


def test_a_write_that_waits_for_its_old_value_delays_no_read(server, disk):
    with connect(server) as writer, connect(server) as reader:
        with disk.holding("read"):
            writer.send(request("APPEND", "cold:007", "!"))
            disk.wait_held("read")
            assert reader.value("GET", "hot") == b"old"
        assert value_of(writer.receive_reply()) == 5001


def test_a_read_that_turns_out_to_write_keeps_its_place(server):
    with Wire(server.port(), seconds=PATIENCE_SECONDS) as text:
        text.ask(b"md hot I\r\n", b"HD\r\n")
        text.ask(b"mg cold:007 s\r\nmg hot\r\nmg hot\r\nmd hot\r\nmg hot\r\n", b"HD s5000\r\nHD X W\r\nHD Z X\r\nHD\r\nEN\r\n")


def run_random_pipelines(server, index: int):
    """Changes keys of its own, and moves units between two keys that all clients share."""
    chosen, held, moved = random.Random(index), {}, 0
    with connect(server) as client:
        for _ in range(60):
            steps = []
            for _ in range(chosen.randrange(1, 30)):
                key, cold = b"own%d:%d" % (index, chosen.randrange(100)), chosen.choice(list(COLD))
                kind, = chosen.choices(["SET", "DEL", "GET", "cold", "KEYS"], [10, 2, 10, 5, 1])
                if kind == "SET":
                    held[key] = chosen.randbytes(chosen.randrange(30_000))
                    steps.append((("SET", key, held[key]), b"OK"))
                elif kind == "DEL":
                    steps.append((("DEL", key), int(held.pop(key, None) is not None)))
                elif kind == "KEYS":
                    steps.append((("KEYS", "own%d:*" % index), sorted(held)))
                else:
                    steps.append((("GET", key), held.get(key)) if kind == "GET" else (("GET", cold), COLD[cold]))
            assert pipeline(client, [words for words, _ in steps]) == [reply for _, reply in steps]
            moved = pipeline(client, [("MULTI",), ("INCR", "a"), ("DECR", "z"), ("EXEC",)])[-1][0]
            for between in ("hot", cold, "hot"):
                gained, _, lost = client.value("MGET", "a", between, "z")
                assert int(gained) == -int(lost) >= moved
                moved = int(gained)


def test_concurrent_pipelines_keep_their_order_and_see_whole_transactions(server):
    with ThreadPoolExecutor(4) as threads:
        list(threads.map(run_random_pipelines, [server] * 4, range(4)))
