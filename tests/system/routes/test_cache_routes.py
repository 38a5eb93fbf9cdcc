"""The routes of docs/routes.md for memcached clients, against real servers."""

import base64
import re
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from support.cache_route_files import LEVELS, TIERS, TTL_LIMITS, WARMUP, pools_in
from support.kvferry import program
from support.process import wait_for
from support.wire import storage, value_reply
from support.route_files import config

STORED, END = b"STORED\r\n", b"END\r\n"
MANUAL = Path(__file__).resolve().parents[3] / "docs" / "routes.md"


class Cache:
    """A connection to the proxy or to one of its servers."""

    def __init__(self, connection, port, server=None):
        self.wire, self.port, self.server, self.ask = connection, port, server, connection.ask

    def set(self, key, value=b"v", **options):
        self.ask(storage("set", key, value, **options), STORED)

    def get(self, key):
        line = self.wire.ask_line(b"get %s\r\n" % key.encode())
        if line == END:
            return None
        assert line.split()[:2] == [b"VALUE", key.encode()], line
        return self.wire.receive(int(line.split()[3]) + 7)[:-7]

    def ttl(self, key):
        return int(self.wire.ask_line(b"mg %s t\r\n" % key.encode())[4:])

    def fails(self, request):
        return self.wire.ask_line(request).startswith(b"SERVER_ERROR")


@pytest.fixture
def routed(kvferry, memcached, wire):
    """Returns a client of `route`, and one for each of the pools a, b and c that it names."""
    def start(route, workers=2):
        servers = {name: memcached() for name in pools_in(route)}
        port = kvferry(config("default: {%s}" % route, workers=workers,
                              **{name: [each.port] for name, each in servers.items()})).port()
        return [Cache(wire(port), port)] + [Cache(wire(each.port), each.port, each) for each in servers.values()]
    return start


@TTL_LIMITS
def test_a_copy_keeps_flags_and_ttl(routed, route, limit):
    client, a, b = routed(route)
    year = 365 * 86400
    for key, exptime, left in [("short", 100, 100), ("ever", 0, limit or -1), ("year", int(time.time()) + year, limit or year)]:
        b.set(key, flags=7, ttl=exptime)
        client.ask(b"get none %s\r\n" % key.encode() * 2, (value_reply(key, b"v", 7) + END) * 2)
        a.ask(b"mg %s f\r\n" % key.encode(), b"HD f7\r\n")
        assert a.ttl(key) == pytest.approx(left, abs=20 if left > 0 else 0)


@pytest.mark.parametrize("more", ["", ", miss_ttl: 100"])
def test_levels_report_the_ttl_of_the_item_and_not_of_its_copy(routed, more):
    client, a, _ = routed(LEVELS % more)
    client.set("day", ttl=86400)
    client.set("ever")
    assert [client.get(key) for key in ("day", "ever") * 2] == [b"v"] * 4
    assert 0 < a.ttl("day") <= 600 and 0 < a.ttl("ever") <= 600
    assert client.ttl("day") > 86000 and client.ttl("ever") == -1


def test_a_warm_up_from_levels_copies_the_ttl_of_the_item(routed):
    client, a, b, c = routed("warmup: {ttl: 0, cold: a, warm: {levels: {l1: b, l2: c, ttl: 600}}}")
    b.set("k", ttl=600)
    c.set("k", ttl=86400)
    assert [client.get("k") for _ in range(2)] == [b"v"] * 2
    assert a.ttl("k") > 86000


def test_the_middle_one_of_three_levels_answers_for_the_last(routed):
    client, a, b, c = routed("levels: {l1: a, l2: {levels: {l1: b, l2: c, ttl: 600}}, ttl: 600}")
    b.set("k", b"copy", ttl=100)
    c.set("k", b"item")
    client.ask(b"mg k v O1\r\n" * 2, b"VA 4 O1\r\ncopy\r\n" * 2)
    assert 0 < a.ttl("k") <= 100 and client.ttl("k") == -1


@TIERS
def test_a_pipeline_gets_the_replies_of_one_server(routed, memcached, wire, tiers):
    client, _, b = routed(tiers % "")
    plain = wire(memcached().port)
    commands = [b"get K", b"gat 100 K", b"touch K 100", b"touch K -1", b"incr K 2", b"delete K", b"delete K noreply", b"md K q",
                b"ma K v", b"mg K v f s t k Oxy", b"mg K s", b"mg K v q", b"mg K T100 v", b"mg K N30 v", b"mg K v v",
                b"ms K 1 MA\r\n7", b"ms K 1 q\r\n7",
                *(name + b" K 3 0 1\r\n7" for name in (b"set", b"add", b"replace", b"append", b"prepend"))]
    for number, command in enumerate(commands):
        script = b"get K\r\n".join([command + b"\r\n", command + b"\r\n", b"delete K\r\n", b"mn\r\n"])
        script = script.replace(b"K", b"k%d" % number)
        for each in (b.wire, plain):
            each.ask(storage("set", "k%d" % number, b"40", flags=5), STORED)
        plain.send(script)
        client.ask(script, b"".join(iter(plain.receive_line, b"MN\r\n")) + b"MN\r\n")


@TIERS
def test_cas_binary_keys_and_large_values(routed, tiers):
    client, a, b = routed(tiers % "")
    b.set("k")
    unique = client.wire.ask_line(b"gets k\r\n").split()[4]
    client.wire.expect(b"v\r\n" + END)
    client.ask(b"cas k 0 0 1 %s\r\nw\r\n" % unique * 2, STORED + b"EXISTS\r\n")
    key = base64.b64encode(b"a b\0")
    b.ask(b"ms %s 1 b\r\nx\r\n" % key, b"HD\r\n")
    client.ask(b"mg %s b k v\r\n" % key * 2, b"VA 1 k%s b\r\nx\r\n" % key * 2)
    a.ask(b"mg %s b\r\n" % key, b"HD\r\n")
    client.ask(b"md %s b\r\nmg %s b\r\n" % (key, key), b"HD\r\nEN\r\n")
    for value in (b"", b"x" * 700_000):
        b.set("big%d" % len(value), value)
        assert [each.get("big%d" % len(value)) for each in (client, client, a)] == [value] * 3


@pytest.mark.parametrize("route", [WARMUP % "", LEVELS % "",
                                   "levels: {l1: {warmup: {ttl: 0, cold: a, warm: c}}, l2: b, ttl: 600}"])
def test_racing_fills_undo_no_delete_and_lose_no_increment(routed, wire, route):
    client, _, b, *_ = routed(route, workers=4)
    keys = [b"k%d" % number for number in range(300)]
    b.ask(b"".join(b"ms %s 1\r\n0\r\nms n%s 1\r\n0\r\n" % (key, key) for key in keys), b"HD\r\n" * 600)
    racers = [wire(client.port) for _ in range(6)]
    for key in keys:
        for place, racer in enumerate(racers):
            racer.send(b"%s %s\r\nmg n%s\r\nma n%s\r\n" % (b"md" if place == 2 else b"mg", key, key, key))
        for racer in racers:
            racer.receive_line()
            racer.expect(b"HD\r\nHD\r\n")
        client.ask(b"mg %s\r\nmg n%s v\r\n" % (key, key), b"EN\r\nVA 1\r\n6\r\n")


def test_a_writer_reads_its_own_value_under_constant_fills(routed, wire):
    client, *_ = routed(LEVELS % "", workers=4)
    readers = [Cache(wire(client.port), client.port) for _ in range(4)]

    def write():
        for number in range(300):
            client.set("k", b"%d" % number)
            assert client.get("k") == b"%d" % number

    def read(reader):
        while not writer.done():
            reader.get("k")
    with ThreadPoolExecutor(5) as threads:
        writer = threads.submit(write)
        list(threads.map(read, readers))
        writer.result()


@TIERS
def test_without_invalidation_writes_reach_only_the_first_child(routed, tiers):
    client, a, b = routed(tiers % ", invalidate: false")
    b.set("k", b"old")
    client.set("k", b"new")
    assert (client.get("k"), b.get("k")) == (b"new", b"old")
    client.ask(b"delete k\r\ngat 100 k\r\n", b"DELETED\r\n" + value_reply("k", b"old") + END)
    assert 0 < a.ttl("k") <= 100
    a.server.kill()
    assert client.get("k") == b"old"


def test_a_failed_invalidation_is_reported(routed):
    client, a, _ = routed(LEVELS % "")
    a.server.kill()
    assert b"the write has run" in client.wire.ask_line(storage("set", "k", b"v"))
    assert client.get("k") == b"v"


def test_a_dead_warm_pool_can_count_as_empty(routed):
    client, _, b = routed("warmup: {ttl: 0, cold: a, warm: {failover: {children: [b, {null: {}}]}}}")
    b.server.kill()
    client.set("k")
    assert (client.get("k"), client.get("none")) == (b"v", None)


def test_a_stale_item_is_not_copied_and_keeps_its_lease(routed):
    client, a, _ = routed(LEVELS % "")
    client.set("k")
    client.ask(b"md k I\r\nget k\r\n", b"HD\r\n" + value_reply("k", b"v") + END)
    assert set(client.wire.ask_line(b"mg k\r\n").split()) == {b"HD", b"W", b"X"}
    assert a.get("k") is None


def test_a_cached_miss_lasts_until_its_refresh_or_a_write(routed):
    client, a, b = routed(LEVELS % ", miss_ttl: 100, miss_refresh: 4")
    client.ask(b"get k\r\n", END)
    wait_for(lambda: a.get("k"), 5, "the miss is cached")
    client.ask(b"mg k s O1\r\n", b"EN O1\r\n")
    assert 0 < a.ttl("k") <= 100
    b.set("k")
    assert [client.get("k") for _ in range(3)] == [None] * 3
    wait_for(lambda: a.get("k") == b"v", 5, "the fourth cached miss is refreshed")
    assert client.get("k") == b"v"
    client.ask(b"mg j\r\nadd j 0 0 6\r\nncache\r\n" + b"mg j v\r\n" * 2, b"EN\r\n" + STORED + b"VA 6\r\nncache\r\n" * 2)


@pytest.mark.parametrize("elapsed, owners, kept", [(-500, {b"a"}, (None, b"b")), (500, {b"a"}, (None, None)),
                                                   (1500, {b"a", b"b"}, (None, None)), (2500, {b"b"}, (b"a", None))])
def test_the_phases_of_a_migration(routed, elapsed, owners, kept):
    client, a, b = routed("migrate: {from: a, to: b, start: %d, interval: 1000s}" % (time.time() - elapsed))
    for key in "klmnopqrstuvw":
        a.set(key, b"a")
        b.set(key, b"b")
    assert {client.get(key) for key in "klmnopqrstuvw"} == owners
    client.ask(b"delete k\r\n", b"DELETED\r\n")
    assert (a.get("k"), b.get("k")) == kept


def test_the_first_child_answers_for_all(routed):
    client, a, b, c = routed("allfirst: {ttl: 0, children: [a, b, c]}")
    b.server.kill()
    client.set("k")
    wait_for(lambda: c.get("k"), 5, "the last child has the item")
    a.server.kill()
    assert client.fails(b"get k\r\n")


def test_the_majority_decides_and_a_tie_gives_the_worst(routed):
    client, a, b, c = routed("allmajority: {ttl: 0, children: [a, b, c]}")
    for server, key in [(a, "one"), (b, "two"), (c, "two")]:
        server.set(key)
    assert (client.get("one"), client.get("two")) == (None, b"v")
    c.server.kill()
    client.set("k")
    assert client.fails(b"get two\r\n")


def test_the_worst_reply_of_all(routed):
    client, _, b = routed("allsync: {ttl: 0, children: [a, b], reply: worst}")
    b.set("k")
    client.ask(b"get k\r\ndelete k\r\n", END + b"NOT_FOUND\r\n")
    assert b.get("k") is None


def test_a_sticky_failover_keeps_one_child_until_it_fails(routed, wire):
    client, *servers = routed("failover: {children: [a, b, c], sticky: host, weights: [0, 1, 1]}", workers=4)
    for number, server in enumerate(servers):
        server.set("k", b"%d" % number)
    order = []
    for _ in servers:
        (chosen,) = {int(Cache(wire(client.port), 0).get("k")) for _ in range(8)}
        order.append(chosen)
        servers[chosen].server.kill()
    assert order in ([1, 2, 0], [2, 1, 0])


def test_a_delete_goes_on_until_it_finds_the_key(routed):
    client, _, b, c = routed("failover: {children: [a, b, c], miss_deletes: true}")
    b.set("k", b"b")
    c.set("k", b"c")
    client.ask(b"delete k\r\n", b"DELETED\r\n")
    assert c.get("k") == b"c"
    client.ask(b"md k\r\nmd k\r\n", b"HD\r\nNF\r\n")


@pytest.mark.parametrize("options, served",
                         [("errors: [reply, timeout]", 0), ("errors: [connection]", 12), ("budget: 0.25, budget_burst: 2", 4)])
def test_a_failover_can_be_restricted(routed, options, served):
    client, a, _ = routed("failover: {children: [a, b], %s}" % options)
    a.server.kill()
    assert sum(not client.fails(b"get k\r\n") for _ in range(12)) == served


@pytest.mark.parametrize("mode", ["set", "max"])
def test_every_ttl_is_replaced_or_limited(routed, mode):
    client, a = routed("ttl: {child: a, ttl: 500, mode: %s}" % mode)
    now = int(time.time())
    for command in (b"set k 0 %d 1\r\n1", b"replace k 0 %d 1 noreply\r\n1", b"ms k 1 T%d\r\n1", b"touch k %d", b"gat %d j k",
                    b"mg k T%d", b"md k\r\nma k N%d"):
        for exptime, left in [(0, 500), (100, 100), (900, 500), (now + 100, 100), (now + 900, 500)]:
            client.wire.send(command % exptime + b"\r\nmn\r\n")
            list(iter(client.wire.receive_line, b"MN\r\n"))
            assert a.ttl("k") == pytest.approx(left if mode == "max" else 500, abs=50), (command, exptime)
    # memcached loses the T of an ma if another thread holds the item, so only its reply shows what it received.
    assert int(client.wire.ask_line(b"ma k T900 t\r\n")[4:]) == pytest.approx(500, abs=50)
    client.ask(b"ms j 1\r\nx\r\ndelete k\r\n", b"HD\r\nDELETED\r\n")
    assert 0 < a.ttl("j") <= 500


@pytest.mark.parametrize("options, keys", [
    ("from: o., to: new.", {"o.k": "new.k", "j": "j"}),
    ("from: o., to: n., otherwise: prepend, suffix: .s", {"o.k": "n.k.s", "j": "n.j.s", "n.i": "n.i.s"}),
    ("from: pre, to: pre, otherwise: overwrite, routing_prefix: keep", {"12345": "pre45", "1": "pre1", "/x/y/1234": "/x/y/pre4"}),
    ("from: p, to: p, otherwise: prepend, routing_prefix: /m/n/", {"k": "/m/n/pk", "/x/y/pj": "/m/n/pj"}),
    ("from: '', to: '', routing_prefix: ''", {"/x/y/k": "k", "/x/j": "/x/j"})])
def test_keys_are_rewritten_for_the_server_only(routed, options, keys):
    client, a = routed("rename: {child: a, %s}" % options)
    for key, stored in keys.items():
        client.set(key, key.encode())
        assert a.get(stored) == key.encode()
    client.ask(b"gat 0 %s\r\n" % " ".join(keys).encode(), b"".join(value_reply(key, key.encode()) for key in keys) + END)


def test_a_prefix_is_hidden_in_meta_replies(routed):
    client, a = routed("rename: {child: a, from: '', to: app.}")
    client.ask(b"ms k 1 k O1\r\nv\r\nmg k k v\r\nmg aw== b k s\r\nmg j q\r\n", b"HD kk O1\r\nVA 1 kk\r\nv\r\nHD kaw== b s1\r\n")
    assert client.wire.ask_line(b"me k\r\n").startswith(b"ME k exp=")
    client.ask(b"delete k noreply\r\nget %s\r\n" % (b"x" * 246), END)
    client.ask(b"get %s\r\n" % (b"x" * 247), b"CLIENT_ERROR the renamed key must have 1 to 250 bytes\r\n")
    assert a.get("app.k") is None


def test_routing_prefixes_and_wildcards(routed):
    strip = "{rename: {from: '', to: '', routing_prefix: '', child: %s}}"
    west = "{prefixes: {skip_routing_prefix: true, map: {shared: %s}, default: %s}}" % (strip % "b", strip % "c")
    client, *servers = routed("regions: {local: /east/two/, children: {/east/one/ /e/1/: %s, /east/two/: %s, /west/one/: %s}}"
                              % (strip % "a", strip % "b", west))
    for key, reached in {"k": "010", "/e/1/k": "100", "/east/*/k": "110", "/*/one/k": "101", "/*s*/*o/k": "010", "/*/*/k": "111",
                         "/*/*/shared": "110"}.items():
        name = key.split("/")[-1]
        for server in servers:
            server.set(name, b"0")
        client.ask(b"incr %s 1\r\n" % key.encode(), b"1\r\n")
        client.ask(b"mg /e/1/x\r\nmg x\r\nmg /west/one/x\r\n", b"EN\r\n" * 3)  # These follow it to each server.
        assert b"".join(server.get(name) for server in servers) == reached.encode(), key
    servers[1].set("k", b"local")
    assert client.get("/*/*/k") == b"local"
    assert client.fails(b"get /north/*/k\r\n")


def test_a_hash_over_routes_and_the_ranges_of_mirrors(routed):
    hashed = "{hash: {children: [a, b], distribution: ch3}}"
    client, a, b, c = routed("split: {child_a: %s, child_b: c, key_range: [0.25, 0.5]}" % hashed)
    keys = ["k%d" % number for number in range(200)]
    for key in keys:
        client.set(key)
        client.set(key + "|#|more")
    wait_for(lambda: sum(bool(c.get(key)) for key in keys) > 30, 5, "the mirror gets keys")
    wait_for(lambda: all(c.get(key) == c.get(key + "|#|more") for key in keys), 5, "the mirror has caught up")
    assert sum(bool(c.get(key)) for key in keys) < 70
    assert all(a.get(key) == a.get(key + "|#|more") != b.get(key) for key in keys)
    assert 70 < sum(bool(a.get(key)) for key in keys) < 130


def test_only_listed_keys_are_mirrored(routed):
    client, _, b = routed("split: {child_a: a, child_b: b, keys: [z, k]}")
    client.set("j")
    client.set("k")
    wait_for(lambda: b.get("k"), 5, "the listed key is mirrored")
    assert b.get("j") is None


def check(tmp_path, text):
    (tmp_path / "routes.yml").write_text(text)
    return subprocess.run([program(), "check", tmp_path / "routes.yml"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, check=False)


@pytest.mark.parametrize("protocol, route, message", [
    ("redis", LEVELS % ", miss_ttl: 5", "'miss_ttl' is for entries with protocol: memcache"),
    ("redis", "hash: {children: [a]}", "'hash' is for entries with protocol: memcache"),
    ("redis", "ttl: {child: a, ttl: 5, mode: set}", "needs 'mode: max'"),
    *((protocol, "levels: {l1: a, l2: b%s}" % more, "such as ttl: 30") for protocol in ("memcache", "redis")
      for more in ("", ", ttl: 0", ", invalidate: false")),
    ("memcache", LEVELS % ", miss_ttl: 0", "such as miss_ttl: 5"),
    ("memcache", "warmup: {ttl: 0, cold: a, warm: a}", "must differ"),
    ("memcache", "levels: {ttl: 9, l1: a, l2: {" * 9 + "null: {}" + "}}" * 9, "more than 8 nested"),
    ("memcache", "regions: {children: {/x/y/: a}, local: /x/z/}", "must be one of the routing prefixes"),
    ("memcache", "regions: {children: {x: a}, local: x}", "is not a routing prefix"),
    ("memcache", "hash: {children: [a, b], weights: [1]}", "one number for each child"),
    ("memcache", "split: {child_a: a, child_b: b, key_range: [0.5, 0.1]}", "rising order"),
    ("memcache", "failover: {children: [a, b], salt: x}", "has no effect without 'sticky'")])
def test_mistakes_are_named(tmp_path, protocol, route, message):
    text = config("protocol: %s, default: {%s}" % (protocol, route), **dict.fromkeys(pools_in(route), "store"))
    assert message in check(tmp_path, text).stdout


def test_the_routes_in_the_manual_are_valid(tmp_path):
    routes = re.findall(r"```yaml\n(default:.*?)```", MANUAL.read_text(), re.DOTALL)
    assert routes
    for route in routes:
        text = "kvferry:\n  routes:\n  - listen: 127.0.0.1:0\n    " + route.replace("\n", "\n    ") + "\n"
        result = check(tmp_path, text + "".join("%s: {protocol: store}\n" % name for name in set(re.findall(r"\w+_pool", route))))
        assert result.returncode == 0, result.stdout
