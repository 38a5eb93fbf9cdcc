"""A get of many keys reaches a route's server as one request, and has the reply that single gets would have."""

import random
import re

import pytest

from support import redis_route_files, route_files
from support.wire import storage

ROUTES = {
    "warmup": "{warmup: {ttl: 0, cold: a, warm: b}}",
    "levels": "{levels: {l1: a, l2: b, ttl: 300, miss_ttl: 300}}",
    "rename": "{rename: {child: a, from: 'app:', to: 'renamed:'}}",
    "chunks": "{chunks: {child: a, size: 1000}}",
    "nested": "{warmup: {ttl: 0, cold: {rename: {child: {chunks: {child: a, size: 1000}}, from: 'app:', to: 'x'}}, warm: b}}",
    "allsync": "{allsync: {ttl: 0, children: [b, a]}}",
    "split": "{split: {child_a: a, child_b: b}}",
    "bridge": "{bridge: {child: a, flags: prefix}}",
}
TIERED = ("warmup", "levels", "nested")
EACH_ROUTE = pytest.mark.parametrize("name", ROUTES)
END = b"END\r\n"


@pytest.fixture
def batches(kvferry, memcached, redis_server, wire):
    """Returns a client of the route, a client of its pool b, and the server of its pool a."""
    def start(name: str):
        first, second = redis_server() if name == "bridge" else memcached(), memcached()
        pools = {"a": [first.port]} | ({"b": [second.port]} if re.search(r"\bb\b", ROUTES[name]) else {})
        text = route_files.config("default: " + ROUTES[name], **pools)
        if name == "bridge":
            text = text.replace("a: {protocol: memcache", "a: {protocol: redis")
        return wire(kvferry(text).port()), wire(second.port), first
    return start


def read_items(client, verb: str, keys: list) -> list:
    client.send(("%s %s\r\n" % (verb, " ".join(keys))).encode())
    items = []
    while (line := client.receive_line()) != END:
        assert line.startswith(b"VALUE "), line
        items.append(line + client.receive(int(line.split()[3]) + 2))
    return items


@EACH_ROUTE
@pytest.mark.parametrize("verb", ["get", "gets"])
def test_a_batch_has_the_items_of_single_gets(batches, name, verb):
    client, back, _ = batches(name)
    draw = random.Random(name)
    keys = ["app:%d" % number for number in range(60)]
    for key in keys[:30]:
        value = draw.randbytes(draw.choice([0, 1, 100, 2500, 70_000]))
        client.ask(storage("set", key, value, flags=draw.choice([0, 5])), b"STORED\r\n")
    for key in keys[30:40]:
        back.ask(storage("set", key, b"END\r\nfrom the back"), b"STORED\r\n")
    for _ in range(40):
        asked = draw.choices(keys + ["other"] * draw.choice([0, 0, 3]), k=draw.choice([2, 3, 20, 300]))
        together = read_items(client, verb, asked)
        assert together == [item for key in asked for item in read_items(client, verb, [key])]


@EACH_ROUTE
def test_a_write_after_a_batch_does_not_overtake_it(batches, name):
    client, back, _ = batches(name)
    old = b"o" * 2500
    for round_number in range(20):
        key = "app:%d" % round_number
        (back if name in TIERED else client).ask(storage("set", key, old), b"STORED\r\n")
        client.ask(b"get app:none %s\r\n" % key.encode() + storage("set", key, b"new"),
                   b"VALUE %s 0 2500\r\n%s\r\nEND\r\nSTORED\r\n" % (key.encode(), old))


@pytest.mark.parametrize("name", [name for name in ROUTES if name != "bridge"])
def test_hits_take_one_request(batches, wire, name):
    client, _, first = batches(name)
    keys = ["app:%d" % number for number in range(50)]
    for key in keys:
        client.ask(storage("set", key, b"value"), b"STORED\r\n")
    read_items(client, "get", keys)
    direct = wire(first.port)

    def bytes_read() -> int:
        direct.send(b"stats\r\n")
        return next(int(line.split()[2]) for line in list(iter(direct.receive_line, END)) if b" bytes_read " in line)

    before = bytes_read()
    assert len(read_items(client, "get", keys)) == len(keys)
    prefix = {"rename": "renamed:", "nested": "x"}.get(name, "app:")
    assert bytes_read() - before == len("get %s\r\nstats\r\n" % " ".join(keys).replace("app:", prefix))


def test_a_bridge_to_redis_sends_one_mget(batches):
    client, _, server = batches("bridge")
    client.ask(storage("set", "b", b"x", flags=3), b"STORED\r\n")
    client.ask(b"get a b c\r\n", b"VALUE b 3 1\r\nx\r\nEND\r\n")
    assert [redis_route_files.calls_of(server, command) for command in ("mget", "get")] == [1, 0]


@pytest.mark.parametrize("version", [2, 3])
def test_a_bridge_to_memcached_answers_an_mget_of_any_keys(kvferry, memcached, redis_wire, version):
    text = route_files.config("protocol: redis, default: {bridge: {child: a}}", a=[memcached().port, memcached().port])
    client, draw = redis_wire(kvferry(text).port(), version=version), random.Random(version)
    values = {b"key%d" % number: draw.randbytes(draw.choice([0, 1, 100, 70_000])) for number in range(30)}
    for key, value in values.items():
        client.value("SET", key, value)
    for count in (1, 2, 50, 1100):
        for absent in ([b"absent"], [b"absent", b"no key"]):
            asked = draw.choices([*values, *absent * 5], k=count)
            assert client.value("MGET", *asked) == [values.get(key) for key in asked]


@pytest.mark.parametrize("name", ["warmup", "rename"])
def test_a_batch_fails_or_falls_back_as_its_single_keys_do(batches, name):
    client, back, first = batches(name)
    back.ask(storage("set", "app:1", b"x"), b"STORED\r\n")
    read_items(client, "get", ["app:2", "app:3"])
    first.kill()
    if name == "warmup":
        assert read_items(client, "get", ["app:0", "app:1"]) == [b"VALUE app:1 0 1\r\nx\r\n"]
    else:
        assert client.ask_line(b"get app:0 app:1\r\n").startswith(b"SERVER_ERROR")
