"""Every kind of route in front of twemproxy and of another kvferry, and pipelining clients while servers fail."""

import json
import subprocess
from pathlib import Path

import pymemcache
import pytest
from support import binary
from support.kvferry import pool
from support.mcrouter_mode import pools
from support.nutcracker import Nutcracker
from support.process import wait_for
from support.wire import storage, value_reply

CLIENTS = Path(__file__).parents[1] / "clients"
KEYS = ["key%d" % number for number in range(30)]
BOTH = {"children": ["far", "same"]}
REPLICAS = {**BOTH, "ttl": 600}
# Two pools name the same proxy. "gone" stands for a cache that never has anything.
GONE = {"null": {}}
ROUTES = {
    "direct": {"child": "far"}, "failover": BOTH,
    "zfailover": {"children": {"here": "far", "there": "same"}, "local_zone": "here"},
    "allfastest": REPLICAS, "allsync": REPLICAS, "allfirst": REPLICAS, "allmajority": REPLICAS, "allasync": REPLICAS,
    "split": {"child_a": "far", "child_b": GONE}, "readwrite": {"read": "far", "write": "same"}, "random": {"children": ["far"]},
    "ttl": {"child": "far", "ttl": 600, "mode": "max"}, "ratelim": {"child": "far", "limit": 100000},
    "nearcache": {"child": "far", "ttl": "1s"}, "coalesce": {"child": "far"}, "chunks": {"child": "far", "size": 4},
    "commands": {"get": "same", "all": "far"}, "rename": {"child": "far", "from": "unused", "to": "other"},
    "prefixes": {"map": {"key1": "same"}, "default": "far"}, "regions": {"children": {"/a/b/": "far"}, "local": "/a/b/"},
    "hash": BOTH, "warmup": {"cold": "far", "warm": GONE, "ttl": 0}, "levels": {"l1": GONE, "l2": "far", "ttl": 60},
    "migrate": {"from": "same", "to": "far", "start": 1},
}


def routes_file(route: dict, **ports) -> str:
    lines = ["kvferry:", "  routes:", "    - {listen: 127.0.0.1:0, default: %s}" % json.dumps(route)]
    for name, each in ports.items():
        servers = ["127.0.0.1:%d" % port for port in each]
        timeout = "300ms" if len(each) > 1 else "30s"
        lines.append("%s: {protocol: memcache, hash: md5, distribution: modula, timeout: %s, servers: %s}" % (name, timeout,
                                                                                                              servers))
    return "\n".join(lines) + "\n"


@pytest.fixture
def twemproxy(memcached, tmp_path, cleanup):
    server = memcached()
    proxy = Nutcracker(tmp_path, [server.port])
    cleanup.add(proxy.stop)
    return proxy


@pytest.mark.parametrize("other", ["twemproxy", "kvferry"])
@pytest.mark.parametrize("kind", ROUTES)
def test_no_write_is_lost_behind_another_proxy(request, kvferry, memcached, wire, kind, other):
    has_meta = other == "kvferry"
    far = kvferry(pool("main", [memcached().port])).port() if has_meta else request.getfixturevalue("twemproxy").port
    route = {kind: ROUTES[kind]}
    named = {name: [far] for name in ("far", "same") if '"%s"' % name in json.dumps(route)}
    port = kvferry(routes_file(route, **named)).port()
    client, direct = wire(port), wire(far)

    # A meta command in the middle must not cost the writes around it.
    writes = [storage("set", key, b"value of " + key.encode(), tail="noreply") for key in KEYS]
    client.send(b"".join(writes[:15]) + b"ms meta 1\r\nm\r\n" + b"".join(writes[15:]) + b"delete key0 noreply\r\n")
    reply = client.receive_line()
    if kind != "allasync":
        assert reply == (b"HD\r\n" if has_meta else b"ERROR\r\n")
    client.expect_in_step()
    if kind == "allasync":
        wait_for(lambda: pymemcache.Client(("127.0.0.1", far)).get_many(KEYS).keys() == set(KEYS[1:]), 10, "the writes arrive")
        return
    expected = b"".join(value_reply(key, b"value of " + key.encode()) for key in KEYS[1:]) + b"END\r\n"
    # These routes answer before their slower child, whose set of key0 may still follow the faster child's delete.
    has_slower_child = kind in ("allfastest", "allfirst")
    client.ask(b"get %s\r\n" % " ".join(KEYS[1:] if has_slower_child else KEYS).encode(), expected)
    wait_for(lambda: pymemcache.Client(("127.0.0.1", far)).get("key0") is None, 10, "the delete arrives")
    assert direct.ask_line(b"get key29\r\n").startswith(b"VALUE")

    with binary.BinaryClient(port) as packets:
        stored = packets.ask_packet(binary.storage("set", b"packet", b"p"))
        assert (stored.status == 0) == has_meta
        assert not has_meta or packets.call("get", b"packet").value == b"p"


def test_routes_use_classic_commands_where_a_server_has_no_others(kvferry, memcached, twemproxy, wire):
    cold = memcached()
    wire(twemproxy.port).ask(storage("set", "old", b"v"), b"STORED\r\n")
    route = {"chunks": {"size": 4, "child": {"warmup": {"cold": "cold", "warm": "far", "ttl": 60}}}}
    wire(kvferry(routes_file(route, cold=[cold.port], far=[twemproxy.port])).port()).ask(b"get old\r\n",
                                                                                         value_reply("old", b"v") + b"END\r\n")
    wait_for(lambda: wire(cold.port).ask_line(b"mg old\r\n") == b"HD\r\n", 10, "the item is copied")

    client = wire(kvferry(routes_file({"chunks": {"size": 4, "child": "far"}}, far=[twemproxy.port])).port())
    client.ask(storage("append", "old", b"w") + b"get old\r\n", b"STORED\r\n" + value_reply("old", b"vw") + b"END\r\n")


def use_pymemcache(port: int, prefix: str):
    client = pymemcache.Client(("127.0.0.1", port), timeout=30)
    for turn in range(3):
        keys = ["%s%d:%d" % (prefix, turn, number) for number in range(20)]
        client.set_many({key: key for key in keys})
        for asked in (keys, keys[:1], keys[5:8]):
            try:
                assert all(key in asked and value == key.encode() for key, value in client.get_many(asked).items())
            except pymemcache.exceptions.MemcacheServerError:
                pass


def use_program(*argv):
    def use(port: int, prefix: str):
        done = subprocess.run([*argv, str(port), prefix], cwd=CLIENTS, capture_output=True, text=True, timeout=120, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
    return use


@pytest.mark.parametrize("use", [use_pymemcache, use_program("php", "memcached_failing.php"),
                                 use_program("node", "memcache_failing.js")],
                         ids=["pymemcache", "php", "memcache-client"])
@pytest.mark.parametrize("fault", ["kill", "freeze"])
@pytest.mark.parametrize("form", ["yaml", "mcrouter"])
def test_pipelining_clients_stay_in_step_while_a_server_fails(kvferry, mcrouter, memcached, form, fault, use):
    healthy, failing = memcached(), memcached()
    if form == "yaml":
        route = {"allfirst": {"children": ["both", GONE], "ttl": 600}}
        port = kvferry(routes_file(route, both=[healthy.port, failing.port])).port()
    else:
        route = {"type": "AllInitialRoute", "children": ["PoolRoute|both", "NullRoute"]}
        port = mcrouter({"pools": pools(both=[healthy, failing]), "route": route}, "--server-timeout", 300).port()
    keys = ["k%d:%d" % (turn, number) for turn in range(3) for number in range(20)]
    direct = pymemcache.Client(("127.0.0.1", healthy.port), default_noreply=False)
    use(port, "k")
    owned = direct.get_many(keys)
    assert 0 < len(owned) < len(keys) and direct.delete_many(keys)
    getattr(failing, fault)()
    use(port, "k")
    assert direct.get_many(keys) == owned
