"""Commands on items whose values are on flash give the replies of a store that has them in memory."""

import contextlib
import threading

import pytest

from support import binary, flash
from support.flash import SECONDS, get, hits, names, value_for
from support.kvferry import Kvferry, store
from support.process import wait_for
from support.redis import RedisWire, bulk, request
from support.wire import Wire, storage, value_reply

SIZES = [600, 20000, 300000]
BOTH_PATHS = pytest.mark.parametrize("server", ["disk", "page-cache"], indirect=True)
MEMCACHE_REQUESTS = [
    b"get @\r\n", b"get none @ none @\r\n", b"gat 0 @\r\n", b"gat x @\r\n", b"touch @ 0\r\n", b"delete @\r\n", b"incr @ 1\r\n",
    b"mg @ s v f t k Oa\r\n", b"mg @ s\r\n", b"mg @ v T0 q\r\n", b"md @ I\r\nmg @ v\r\n", b"md @ x\r\n", b"ma @\r\n",
    b"append @ 0 0 2\r\nhi\r\n", b"prepend @ 0 0 2 noreply\r\nhi\r\n", b"ms @ 2 MA s\r\nhi\r\n", b"ms @ 2 MP\r\nhi\r\n",
    b"add @ 0 0 2\r\nhi\r\n", b"replace @ 0 0 2\r\nhi\r\n", b"cas @ 0 0 2 999999999\r\nhi\r\n",
    storage("append", "@", b"x" * 200000), storage("append", "@", b"x" * 900000), b"append @ 0 0 100000\r\n" + b"x" * 100002,
    b"get @\r\nset @ 0 0 1\r\na\r\nget @\r\nappend @ 0 0 1\r\nb\r\n", b"append @ 0 0 1\r\na\r\nget @\r\ndelete @\r\n"]
REDIS_REQUESTS = [
    "GET @", "MGET @ none @", "STRLEN @", "EXISTS @", "TYPE @", "TTL @", "EXPIRE @ 900;PERSIST @", "GETEX @", "GETEX @ PERSIST",
    "GETDEL @", "GETSET @ a", "SET @ a GET", "SET @ a NX", "SET @ a XX KEEPTTL", "SETNX @ a", "MSETNX @ a", "APPEND @ a",
    "INCR @", "INCRBYFLOAT @ 1",
    "GETRANGE @ 5 -5", "SETRANGE @ 9 a", "GETBIT @ 4001", "SETBIT @ 4000 1", "BITCOUNT @", "BITPOS @ 1 300",
    "BITOP NOT @2 @;GET @2", "BITOP XOR @ @ none", "RENAME @ @2;GET @2", "RENAMENX @ @2;GET @2", "COPY @ @2;GET @2", "DEL @",
    "GET @ @", "MULTI;GET @;APPEND @ a;RENAME @ @2;GET @2;EXEC", "WATCH @;GET @;MULTI;APPEND @ a;EXEC",
    "APPEND @ a;WATCH @;MULTI;GET @;EXEC", "WATCH @;APPEND @ a;MULTI;GET @;EXEC", "GET @;WATCH @;UNWATCH;SET @ a;GET @"]


@contextlib.contextmanager
def serving(folder, io, keys: str, prefix=()):
    server = Kvferry(folder, store() + "kvferry:\n  workers: 2\n  store: {%s}\n" % keys, io, prefix=prefix)
    try:
        yield server
    finally:
        server.stop()


@pytest.fixture(scope="module", name="server")
def fixture_server(request, tmp_path_factory, io):
    folder = tmp_path_factory.mktemp("flash")
    prefix = ["env", "KVFERRY_TEST_HOOKS=1"] if getattr(request, "param", "disk") == "disk" else []
    with serving(folder, io, "flash: " + flash.mapping(folder, size="256mb", item_size_min=1), prefix) as server:
        yield server


@pytest.fixture(scope="module", name="twin")
def fixture_twin(tmp_path_factory, io, server):
    """Depends on `server`, so that both begin empty for each of its parameters."""
    with serving(tmp_path_factory.mktemp("twin"), io, "memory: 256mb") as twin:
        yield twin


def compare(server, twin, prefix: str, count: int, converse):
    """Gives each of `count` conversations its own key of each size."""
    keys = {size: names("%s%d-" % (prefix, size), count) for size in SIZES}
    for size in SIZES:
        flash.put(twin.port(), keys[size], size)
        flash.put(server.port(), keys[size], size)
    flash.wait_moved(server.port())
    reads = flash.stats(server.port())["get_extstore"]
    for size in SIZES:
        for number, key in enumerate(keys[size]):
            on_flash, in_memory = (converse(each.port(), number, key) for each in (server, twin))
            is_same = on_flash == in_memory
            assert is_same, (key, repr(on_flash)[:300], repr(in_memory)[:300])
    assert flash.stats(server.port())["get_extstore"] >= reads + 2 * count


@BOTH_PATHS
def test_memcached_commands(server, twin):
    def converse(port, number, key):
        with Wire(port, seconds=SECONDS) as client:
            client.send((MEMCACHE_REQUESTS[number] + b"get @\r\nquit\r\n").replace(b"@", key.encode()))
            return client.receive_all()
    compare(server, twin, "m", len(MEMCACHE_REQUESTS), converse)


@BOTH_PATHS
def test_redis_commands(server, twin):
    def converse(port, number, key):
        commands = (REDIS_REQUESTS[number] + ";GET @").replace("@", key).split(";")
        with RedisWire(port, seconds=SECONDS) as client:
            client.send(b"".join(request(*command.split()) for command in commands))
            return [client.receive_reply() for _ in commands]
    compare(server, twin, "r", len(REDIS_REQUESTS), converse)


def test_counters_base64_keys_and_the_binary_protocol(server, wire, redis_wire):
    port = server.port()
    client = wire(port, seconds=SECONDS)
    padded = b"41" + b" " * 100
    client.ask(b"".join(storage("set", key, padded) for key in "ab") + storage("set", "c", b"1." + b"0" * 100), b"STORED\r\n" * 3)
    flash.put_on_flash(port, ["foo", "bin"])
    client.ask(b"incr a 1\r\nma b MD v\r\nmg Zm9v b v\r\n", b"42\r\nVA 2\r\n40\r\nVA 20000\r\n" + value_for("foo") + b"\r\n")
    assert redis_wire(port, seconds=SECONDS).value("INCRBYFLOAT", "c", 1) == b"2"
    with binary.BinaryClient(port, seconds=SECONDS) as packets:
        replies = packets.collect(binary.request("getkq", b"bin") + binary.request("getq", b"none")
                                  + binary.request("appendq", b"bin", b"!") + binary.request("getq", b"bin"))
        assert [reply.value for reply in replies] == [value_for("bin"), value_for("bin") + b"!"]


def test_a_read_leaves_the_value_on_flash_and_is_counted_once(server, wire):
    port, keys = server.port(), names("counted", 10)
    flash.put_on_flash(port, keys)
    before = flash.stats(port)
    wire(port, seconds=SECONDS).ask(get(keys + ["none"]) + b"mg counted0 s\r\n", hits(keys) + b"HD s20000\r\n")
    after = flash.stats(port)
    counts = {"cmd_get": 12, "get_hits": 11, "get_misses": 1, "get_extstore": 10, "recache_from_extstore": 0}
    assert {name: after[name] - before[name] for name in counts} == counts


def test_slow_readers_hold_little_memory_and_delay_no_other_client(server, wire, redis_wire):
    port, keys = server.port(), names("slow", 20)
    flash.put_on_flash(port, keys, 500000)
    wide, deep = (wire(port, seconds=SECONDS, receive_buffer=4096) for _ in range(2))
    leaving, resp = wire(port, receive_buffer=4096), redis_wire(port, seconds=SECONDS, receive_buffer=4096)
    wide.send(get(keys * 3) + storage("set", keys[-1], value_for(keys[-1], 500000)))
    deep.send(b"".join(get([key]) for key in keys * 3))
    leaving.ask(get(keys) * 5, b"VALUE")
    leaving.reset()
    resp.send(request("MGET", *keys[:4]) + request("GET", keys[4]))
    wire(port, seconds=SECONDS).ask(get(keys[:1]), hits(keys[:1], 500000))
    assert flash.stats(port, "proxy")["buffer_memory_used"] < 40 << 20
    wide.expect(hits(keys * 3, 500000) + b"STORED\r\n")
    deep.expect(b"".join(hits([key], 500000) for key in keys * 3))
    resp.expect(b"*4\r\n" + b"".join(bulk(value_for(key, 500000)) for key in keys[:5]))


@pytest.mark.parametrize("size", [2000000, (1 << 20) - 1], ids=["by-the-parser", "by-the-store"])
def test_a_refused_value_removes_its_item_in_order(server, wire, size):
    flash.put_on_flash(server.port(), ["k"])
    wire(server.port(), seconds=SECONDS).ask(
        get(["k"]) + storage("set", "k", b"old") + storage("set", "k", b"x" * size) + get(["k"]),
        hits(["k"]) + b"STORED\r\nSERVER_ERROR object too large for cache\r\nEND\r\n")


def test_a_replaced_destination_is_not_read(server, redis_wire):
    flash.put_on_flash(server.port(), ["source", "target"])
    client, reads = redis_wire(server.port(), seconds=SECONDS), flash.stats(server.port())["get_extstore"]
    assert client.value("RENAME", "source", "target") == b"OK"
    assert flash.stats(server.port())["get_extstore"] == reads + 1
    assert client.value("GET", "target") == value_for("source")


def test_concurrent_appends_lose_nothing_while_the_value_keeps_moving(server, wire):
    port, rounds, counts = server.port(), 2, [0, 0]
    flash.put_on_flash(port, ["shared"])
    barrier = threading.Barrier(2, action=lambda: flash.wait_moved(port), timeout=SECONDS)

    def append(index):
        client = (Wire, RedisWire)[index](port, seconds=SECONDS)
        with client:
            for _ in range(rounds):
                client.send((storage("append", "shared", b"M"), request("APPEND", "shared", "R"))[index] * 50)
                counts[index] += sum(client.receive_line()[:1] in b"S:" for _ in range(50))
                barrier.wait()

    threads = [threading.Thread(target=append, args=(index,)) for index in range(2)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    client = wire(port, seconds=SECONDS)
    client.ask(b"mg shared v\r\n", b"VA 20200\r\n" + value_for("shared"))
    assert counts == [100, 100] and sorted(client.receive(200)) == sorted(b"MR" * 100)
    wait_for(lambda: flash.stats(port)["extstore_io_queue"] == 0, SECONDS, "no read is left")


def test_a_client_may_leave_in_the_middle_of_an_append(server, wire):
    flash.put_on_flash(server.port(), ["whole"])
    leaving = wire(server.port(), seconds=SECONDS)
    leaving.send(storage("append", "whole", b"x" * 200000)[:100000])
    leaving.half_close()
    leaving.receive_all()
    wire(server.port(), seconds=SECONDS).ask(get(["whole"]), hits(["whole"]))


def test_listings_show_items_on_flash(server, wire, redis_wire):
    flash.put_on_flash(server.port(), ["listed"])
    client = wire(server.port(), seconds=SECONDS)
    assert client.ask_line(b"me listed\r\n").startswith(b"ME listed ")
    client.send(get(["listed"]) + b"lru_crawler metadump all\r\n")
    client.expect(value_reply("listed", value_for("listed")) + b"END\r\n")
    assert any(line.startswith(b"key=listed ") for line in list(iter(client.receive_line, b"END\r\n")))
    assert redis_wire(server.port(), seconds=SECONDS).value("KEYS", "list*") == [b"listed"]
