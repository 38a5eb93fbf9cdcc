"""The `chunks` route, between real clients and real memcached servers."""

import base64
import os
import random
import re
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from support import binary
from support.process import wait_for
from support.wire import Wire, storage, value_reply

ROOT = Path(__file__).resolve().parents[3]
FIXTURE = (ROOT / "tests/data/chunks/version1.txt").read_bytes().replace(b"\n", b"\r\n")
IS_SLOW = os.environ.get("KVFERRY_SLOW") == "1"
PATIENCE = 60
STORED = b"STORED\r\n"
END = b"END\r\n"
TEN = b"abcdefghij"


def config(servers, size="4", child="a", memory="1gb") -> str:
    """Without servers, the pool is the embedded store."""
    addresses = ", ".join(server.address for server in servers)
    pool = "protocol: memcache, timeout: 60s, hash: md5, servers: [%s]" % addresses if servers else "protocol: store"
    route = "{listen: 127.0.0.1:0, default: {chunks: {child: %s, size: %s}}}" % (child, size)
    return "kvferry: {workers: 2, memory_limit: %s, routes: [%s]}\na: {%s}\n" % (memory, route, pool)


def get(client, key):
    line = client.ask_line(b"get %s\r\n" % key.encode())
    if line == END:
        return None
    assert line.startswith(b"VALUE "), line
    value = client.receive(int(line.split()[3]))
    client.expect(b"\r\n" + END)
    return value


def chunk_keys(direct, key):
    _, count, identifier = get(direct, key).decode().split("-")
    return ["%s:%d:%s" % (key, number, identifier) for number in range(int(count))]


def stat(direct, name):
    direct.send(b"stats\r\n")
    return int(dict(line.split()[1:3] for line in iter(direct.receive_line, END))[name.encode()])


@pytest.fixture
def pair(kvferry, memcached, wire):
    """A client of a route with chunks of four bytes, and a client of its only server."""
    server = memcached()
    return wire(kvferry(config([server])).port()), wire(server.port)


def test_the_manuals_example_passes_ten_megabytes_through_servers_of_one(kvferry, memcached, wire):
    servers = [memcached("-I", "1m") for _ in range(2)]
    text = re.search(r"## Large values\n.*?```yaml\n(.*?)```", (ROOT / "docs/routes.md").read_text(), re.DOTALL).group(1)
    text = text.replace("127.0.0.1:11211", "127.0.0.1:0").replace("timeout: 2s", "timeout: 60s")
    text = re.sub(r"servers: .*", "servers: [%s]" % ", ".join(server.address for server in servers), text)
    port = kvferry(text).port()
    value = os.urandom(10 << 20)
    wire(servers[0].port).ask(storage("set", "k", value), b"SERVER_ERROR object too large for cache\r\n")
    with Wire(port, PATIENCE) as client, binary.BinaryClient(port, PATIENCE) as packets:
        client.ask(storage("set", "k", value, flags=7), STORED)
        assert get(client, "k") == value
        assert packets.call("get", b"k").value == value
        assert packets.ask_packet(binary.storage("set", b"b", value[1:])).status == binary.OK
        client.send(b"get k none b\r\nmg k v s\r\n")
        replies = value_reply("k", value, 7) + value_reply("b", value[1:]) + END + b"VA 10485760 s10485760\r\n" + value
        assert client.receive(len(replies)) == replies


def test_racing_writers_and_evictions_never_mix_values(kvferry, memcached):
    servers = [memcached("-m", "4") for _ in range(2)]
    ports = [kvferry(config(servers, size)).port() for size in ("20000", "20001")]
    goal = 2000 if IS_SLOW else 200
    hits, misses = [], []
    stop = threading.Event()

    def write(client, key):
        client.ask(storage("set", key, os.urandom(8) * 20000), STORED)

    def read(client, key):
        value = get(client, key)
        assert value is None or value == value[:8] * 20000
        (misses if value is None else hits).append(key)

    def repeat(action, port):
        with Wire(port, PATIENCE) as client:
            while not stop.is_set():
                action(client, "k%d" % random.choice([0, random.randrange(100)]))

    def total(name):
        with Wire(servers[0].port) as first, Wire(servers[1].port) as second:
            return stat(first, name) + stat(second, name)

    def is_over():
        # A server counts a delete when a reader has found an index without all its chunks.
        return any(job.done() for job in jobs) or (min(len(hits), total("evictions")) >= goal and total("delete_hits") >= 20)

    with ThreadPoolExecutor(8) as threads:
        jobs = [threads.submit(repeat, action, port) for action in (write, read) for port in ports * 2]
        try:
            wait_for(is_over, 300, "readers have seen whole and partly evicted values")
        finally:
            stop.set()
    for job in jobs:
        job.result()
    print("%d hits, %d misses, %d evictions, %d partly evicted" % (
        len(hits), len(misses), total("evictions"), total("delete_hits")))


def random_request(chance) -> bytes:
    key = chance.choice(["a", "b", "k" * 250, "k" * 249 + "x"])
    meta_key, encoding = chance.choice([(key, ""), (base64.b64encode(b"x \r\n" * 46).decode(), " b")])
    value = bytes(chance.choices(b"xyz\r\n", k=chance.choice([0, 1, 4, 5, 8, 9, 70])))
    flags = chance.choice([0, 1, 0x8000, 0xFFFFFFFF])
    asked = " ".join(chance.sample(["v", "f", "s", "k", "Oo", "T900"], chance.randrange(7)))
    mode, quiet = chance.choice("SER"), chance.choice(["", " q"])
    return chance.choice([
        storage(chance.choice(["set", "add", "replace"]), key, value, flags, tail=chance.choice(["", "noreply"])),
        ("ms %s %d%s F%d M%s Oo%s\r\n" % (meta_key, len(value), encoding, flags, mode, quiet)).encode() + value + b"\r\n",
        ("mg %s%s %s q\r\n" % (meta_key, encoding, asked)).encode(),
        (chance.choice(["get %s", "get a %s b", "gat 900 %s a", "touch %s 900", "delete %s", "md %s"]) % key + "\r\n").encode(),
    ])


@pytest.mark.parametrize("server_count, child", [
    (3, "a"), (0, "a"), (1, "{failover: {children: [a, a]}}"), (2, "{ttl: {child: a, ttl: 500, mode: max}}")])
def test_pipelines_get_the_replies_of_a_plain_memcached(kvferry, memcached, wire, server_count, child):
    seed = random.randrange(1 << 32)
    print("seed", seed)
    chance = random.Random(seed)
    client = wire(kvferry(config([memcached() for _ in range(server_count)], child=child)).port())
    model = wire(memcached().port)
    for _ in range(500 if IS_SLOW else 30):
        requests = b"".join(random_request(chance) for _ in range(50)) + b"mn\r\n"
        model.send(requests)
        client.ask(requests, b"".join(iter(model.receive_line, b"MN\r\n")) + b"MN\r\n")


def test_the_stored_format_is_that_of_the_fixture(pair):
    client, direct = pair
    direct.ask(FIXTURE, STORED * 4)
    client.ask(b"get page\r\n", value_reply("page", TEN, 5) + END)
    client.ask(storage("set", "page", TEN, flags=5), STORED)
    lines = FIXTURE.replace(b"2882400001", get(direct, "page").split(b"-")[2]).splitlines()
    for line, value in zip(lines[::2], lines[1::2]):
        _, key, flags, *_ = line.split()
        direct.ask(b"get %s\r\n" % key, value_reply(key.decode(), value, int(flags)) + END)
    client.ask(storage("set", "small", b"abcd"), STORED)
    assert get(direct, "small") == b"abcd"


def test_a_damaged_value_is_a_miss_and_can_be_added_again(pair):
    client, direct = pair
    damages = [b"delete page:%d:2882400001\r\n" % number for number in range(3)]
    damages += [storage("set", "page:1:2882400001", chunk) for chunk in (b"efg", b"efghi")]
    damages += [storage("append", "page", b"0"), storage("prepend", "page", b"0")]
    damages += [storage("set", "page", b"1-4294967295-1", 0x8000)]
    for damage in damages:
        for read, miss in [(b"gets page\r\n", END), (b"mg page v k Ox\r\n", b"EN kpage Ox\r\n"),
                           (b"mg page s q\r\nmn\r\n", b"MN\r\n")]:
            direct.ask(FIXTURE, STORED * 4)
            direct.ask_line(damage)
            client.ask(read, miss)
            client.ask(storage("add", "page", b"new"), STORED)


def test_a_refused_write_leaves_the_value_and_no_chunks(pair):
    client, direct = pair
    cas = client.ask_line(b"ms k 10 c\r\n%s\r\n" % TEN).split()[1][1:]
    client.ask(storage("add", "k", TEN), b"NOT_STORED\r\n")
    client.ask(storage("cas", "k", TEN, tail="999"), b"EXISTS\r\n")
    client.ask(b"ms k 10 C999 q\r\n%s\r\n" % TEN, b"EX\r\n")
    assert stat(direct, "curr_items") == 4
    client.ask(b"gets k\r\n", b"VALUE k 0 10 %s\r\n%s\r\nEND\r\n" % (cas, TEN))
    client.ask(storage("cas", "k", TEN * 2, tail=cas.decode()), STORED)
    assert get(client, "k") == TEN * 2


def test_expiry_times_reach_every_chunk(pair):
    client, direct = pair
    for request, reply, ttl in [(storage("set", "k", TEN, ttl=1000), STORED, 1000), (b"touch k 2000\r\n", b"TOUCHED\r\n", 2000),
                                (b"gat 3000 k\r\n", value_reply("k", TEN) + END, 3000), (b"mg k T4000\r\n", b"HD\r\n", 4000)]:
        client.ask(request, reply)
        for key in ["k"] + chunk_keys(direct, "k"):
            assert ttl - 500 < int(direct.ask_line(b"mg %s t\r\n" % key.encode())[4:]) <= ttl
    client.ask(b"gat -1 k\r\nget k\r\n", value_reply("k", TEN) + END + END)


def test_only_plain_values_are_changed_in_place(pair):
    client, _ = pair
    client.ask(storage("set", "big", b"1234567890") + storage("set", "small", b"1"), STORED * 2)
    for request in (storage("append", "big", b"1"), storage("prepend", "big", TEN), b"ms big 1 MA\r\n1\r\n"):
        assert b"cannot append or prepend to a chunked value" in client.ask_line(request)
    for request in (b"incr big 1\r\n", b"ma big\r\n"):
        assert b"non-numeric" in client.ask_line(request)
    assert get(client, "big") == b"1234567890"
    client.ask(storage("append", "small", b"23456") + b"incr small 1\r\n", STORED + b"123457\r\n")
    client.ask(storage("append", "none", TEN), b"NOT_STORED\r\n")


def test_binary_commands_see_the_whole_value(kvferry, memcached):
    with binary.BinaryClient(kvferry(config([memcached()])).port()) as client:
        key = b"with a space"
        cas = client.ask_packet(binary.storage("add", key, TEN, flags=0x8001)).cas
        for name, value in (("gat", TEN), ("touch", b"")):
            found = client.ask_packet(binary.touch(name, key, 100))
            assert (found.value, found.extras, found.cas) == (value, b"\0\0\x80\x01", cas)
        assert client.call("append", key, b"x").status == binary.INTERNAL_ERROR
        assert client.ask_packet(binary.storage("set", key, TEN, cas=cas + 99)).status == binary.EXISTS
        assert client.call("delete", key, cas=cas).status == binary.OK
        assert client.call("get", key).status == binary.NOT_FOUND


def test_a_set_whose_chunks_do_not_fit_fails_and_drops_the_old_value(kvferry, memcached, wire):
    client = wire(kvferry(config([memcached()], "1mb")).port())
    client.ask(storage("set", "k", b"old"), STORED)
    client.ask(storage("set", "k", bytes(2 << 20)), b"SERVER_ERROR object too large for cache\r\n")
    assert get(client, "k") is None


def test_too_many_chunks_are_refused(pair):
    client, direct = pair
    assert b"raise the size of the chunks route" in client.ask_line(storage("set", "k", bytes((4 << 20) + 1)))
    assert stat(direct, "total_items") == 0


@pytest.mark.parametrize("server_count", [0, 1])
def test_reads_beyond_the_memory_limit_wait_or_get_errors(kvferry, memcached, server_count):
    proxy = kvferry(config([memcached() for _ in range(server_count)], "64kb", memory="32mb"))
    value = os.urandom(2 << 20)
    with Wire(proxy.port(), PATIENCE) as client:
        client.ask(storage("set", "k", value), STORED)
        client.send(b"get" + b" k" * 100 + b"\r\n")
        count = 0
        while (line := client.receive_line()).startswith(b"VALUE k "):
            assert client.receive(len(value) + 2) == value + b"\r\n"
            count += 1
        if server_count == 0:  # The store answers each key at once, so the route can wait for the client.
            assert (count, line) == (100, b"END\r\n")
        else:
            assert line.startswith(b"SERVER_ERROR ") and b"memory_limit" in line
        client.expect_in_step()
        wait_for(lambda: client.ask_line(b"mg k s\r\n") == b"HD s2097152\r\n", PATIENCE, "the memory is free again")


def test_a_write_outlives_its_client_and_a_reload(kvferry, memcached, wire):
    server = memcached()
    proxy = kvferry(config([server]))
    port = proxy.port()
    client = wire(port)
    assert get(client, "k") is None
    server.freeze()
    client.ask(b"mn\r\n" + storage("set", "k", TEN) + storage("set", "k", TEN * 2), b"MN\r\n")
    applied = proxy.log().count("configuration applied")
    proxy.reload(config([server], "7"))
    wait_for(lambda: proxy.log().count("configuration applied") > applied, PATIENCE, "the reload is done")
    client.reset()
    server.thaw()
    reader = wire(port)
    wait_for(lambda: get(reader, "k") == TEN * 2, PATIENCE, "both writes are done")


@pytest.mark.parametrize("value", [b"abc", TEN])
@pytest.mark.parametrize("flags", ["v s f", "s f", "v", "s", "f T100"])
def test_a_conditional_get_describes_the_value_and_not_the_index(kvferry, wire, value, flags):
    client = wire(kvferry(config([])).port())
    client.ask(storage("set", "page", value, flags=5), STORED)
    cas = int(client.ask_line(b"mg page c\r\n").split(b" c")[1])
    shown = b"".join({"s": b" s%d" % len(value), "f": b" f5"}.get(flag, b"") for flag in flags.split())
    client.ask(b"mg page %s C%d\r\n" % (flags.encode(), cas), b"HD%s\r\n" % shown)
    changed = b"VA %d%s\r\n%s\r\n" % (len(value), shown, value) if "v" in flags else b"HD%s\r\n" % shown
    client.ask(b"mg page %s C%d\r\n" % (flags.encode(), cas + 1), changed)
