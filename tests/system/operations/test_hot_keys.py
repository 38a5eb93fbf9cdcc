"""Hot keys, big keys and the slow log, through `stats`, KVFERRY and the admin port."""

import collections
import itertools
import json
import random
import time
import urllib.error
import urllib.request

import pytest

from support import binary
from support.kvferry import pool, store
from support.ports import free_port
from support.redis import request
from support.wire import storage, value_reply

SECONDS = 30
TOKEN = "open-sesame"
EVERY_REQUEST = "hot_keys: {sampling: 1}"
EXPOSED = "expose_keys: true"


class Admin:
    """The admin port of a process, and the `kvferry:` mapping that opens it."""

    def __init__(self):
        self.port = free_port()

    def config(self, *keys) -> str:
        keys = ("workers: 2", "admin: {listen: 127.0.0.1:%d, token: %s}" % (self.port, TOKEN), *keys)
        return "kvferry:\n" + "".join("  %s\n" % key for key in keys)

    def text(self, path: str, token: str = TOKEN) -> str:
        asked = urllib.request.Request("http://127.0.0.1:%d%s" % (self.port, path), headers={"Authorization": "Bearer " + token})
        with urllib.request.urlopen(asked, timeout=SECONDS) as answer:
            return answer.read().decode()

    def json(self, path: str) -> dict:
        return json.loads(self.text(path))


@pytest.fixture(name="admin")
def fixture_admin():
    return Admin()


def rows_of(client, words: str) -> list:
    """The entries of a `stats` report, in the order of their ranks."""
    client.send(b"stats %s\r\n" % words.encode())
    rows = collections.defaultdict(dict)
    for line in iter(client.receive_line, b"END\r\n"):
        word, name, value = line.decode().rstrip().split(" ", 2)
        assert word == "STAT", line
        rank, field = name.split(":")
        rows[int(rank)][field] = value
    return [rows[rank + 1] for rank in range(len(rows))]


def zipf_keys(count: int) -> list:
    """Requests for 100,000 keys with the exponent 0.99. key:1 is the hottest."""
    ranks = range(1, 100_001)
    weights = list(itertools.accumulate(rank ** -0.99 for rank in ranks))
    return ["key:%d" % rank for rank in random.Random(1).choices(ranks, cum_weights=weights, k=count)]


@pytest.mark.parametrize("protocol", ["memcache", "redis"])
def test_the_ten_hottest_keys_of_a_zipf_load_are_found(kvferry, memcached, redis_server, wire, redis_wire, admin, protocol):
    is_redis = protocol == "redis"
    server = redis_server() if is_redis else memcached()
    main = pool("main", [server.port], protocol=protocol, timeout=30000)
    port = kvferry(admin.config("hot_keys: {sampling: 0.2}", EXPOSED) + main).port("main")
    clients = [wire(port) for _ in range(8)]
    keys = zipf_keys(100_000)
    for client, start in zip(itertools.cycle(clients), range(0, len(keys), 1000)):
        single, wide = keys[start:start + 200], [keys[at:at + 8] for at in range(start + 200, start + 1000, 8)]
        if is_redis:
            client.ask(b"".join([request("GET", key) for key in single] + [request("MGET", *some) for some in wide]),
                       b"$-1\r\n" * len(single) + (b"*8\r\n" + b"$-1\r\n" * 8) * len(wide))
        else:
            lines = single + [" ".join(some) for some in wide]
            client.ask("".join("get %s\r\n" % line for line in lines).encode(), b"END\r\n" * len(lines))
    # Neighbouring ranks differ by less than the sampling error, so the report may swap them.
    report = admin.json("/hotkeys?count=16")["keys"]
    found = [entry["key"] for entry in report]
    assert found[0] == "key:1" and {"key:%d" % rank for rank in range(1, 11)} <= set(found), found
    assert report[0]["share"] == pytest.approx(keys.count("key:1") / len(keys), rel=0.15)
    if is_redis:
        assert redis_wire(port, version=3).value("KVFERRY", "HOTKEYS", "main", 1)[0][b"key"] == b"key:1"
    else:
        assert [row["key_hash"] for row in rows_of(clients[0], "hotkeys 1")] == [report[0]["key_hash"]]


def test_big_requests_and_replies_are_found(kvferry, wire, redis_wire, admin):
    port = kvferry(admin.config(EVERY_REQUEST, EXPOSED) + store()).port("store")
    client, redis_client = wire(port), redis_wire(port)
    client.ask(storage("set", "small", b"v") + storage("set", "written", b"v" * 5000), b"STORED\r\n" * 2)
    assert redis_client.value("SETRANGE", "read", 199_999, "v") == 200_000
    client.ask(b"get read\r\n", value_reply("read", bytes(199_999) + b"v") + b"END\r\n")
    assert redis_client.value("SET", "streamed", b"v" * 100_000) == b"OK" and redis_client.value("TTL", "streamed") == -1
    report = admin.json("/bigkeys")["keys"]
    assert [(entry["key"], entry["bytes"] // 100, entry["command"]) for entry in report] == [
        ("read", 2000, "get"), ("streamed", 1000, "set"), ("written", 50, "set")]
    assert abs(report[0]["seen_at"] - time.time()) < 600 and report[0]["pool"] == "store"
    assert [row["key"] for row in rows_of(client, "bigkeys 2")] == ["read", "streamed"]
    assert redis_wire(port, version=3).value("KVFERRY", "BIGKEYS", 1)[0][b"bytes"] == report[0]["bytes"]
    assert 'kvferry_biggest_key_bytes{pool="store"} %d\n' % report[0]["bytes"] in admin.text("/metrics")


def test_a_very_large_write_is_found_without_being_sampled(kvferry, wire, redis_wire, admin):
    port = kvferry(admin.config("hot_keys: {sampling: 0.000000001}", EXPOSED) + store()).port("store")
    wire(port).ask(storage("set", "a", b"v" * 200_000), b"STORED\r\n")
    assert redis_wire(port).value("SET", "b", b"v" * 100_000) == b"OK"
    assert [entry["key"] for entry in admin.json("/bigkeys")["keys"]] == ["a", "b"] and admin.json("/hotkeys")["keys"] == []


def test_every_form_of_request_counts_for_the_same_key(kvferry, wire, redis_wire, admin):
    port = kvferry(admin.config(EVERY_REQUEST, EXPOSED) + store()).port("store")
    key = b"<b> \r\n\xff"
    with binary.BinaryClient(port) as binary_client:
        binary_client.call("get", key)
        assert binary_client.stats(b"hotkeys")[b"1:samples"] == b"1"
    client = redis_wire(port, version=3)
    client.ask(request("MULTI") + request("DEL", key) + request("EXEC"), b"+OK\r\n+QUEUED\r\n*1\r\n:0\r\n")
    assert [(entry[b"key"], entry[b"samples"]) for entry in client.value("KVFERRY", "HOTKEYS")] == [(key, 2)]
    assert rows_of(wire(port), "hotkeys")[0]["key"] == r"<b>\x20\x0d\x0a\xff"
    assert admin.json("/hotkeys")["keys"][0]["key"] == r"<b> \x0d\x0a\xff"


def test_a_hot_key_is_logged_once_and_no_name_leaks_by_default(kvferry, wire, redis_wire, admin):
    proxy = kvferry(admin.config("hot_keys: {sampling: 1, hot_threshold: 20}", "slowlog_us: 0") + store())
    client, redis_client = wire(proxy.port("store")), redis_wire(proxy.port("store"), version=3)
    client.ask(storage("set", "secret", b"v" * 2000) + b"touch secret 0\r\n" * 3000, b"STORED\r\n" + b"TOUCHED\r\n" * 3000)
    proxy.wait_log("a key has reached hot_threshold", SECONDS)
    slow = redis_client.value("SLOWLOG", "GET", 5)
    assert [b"touch"] in [entry[3] for entry in slow]
    assert redis_client.value("TTL", "secret") == -1
    hot, = admin.json("/hotkeys")["keys"]
    assert hot["key"] is None and hot["key_hash"] in proxy.log() and hot["requests_per_second"] > 20
    seen = [proxy.log(), slow, *map(admin.text, ("/hotkeys", "/bigkeys", "/slowlog", "/metrics")),
            *(rows_of(client, report) for report in ("hotkeys", "bigkeys", "slowlog")),
            redis_client.value("KVFERRY", "HOTKEYS"), redis_client.value("KVFERRY", "BIGKEYS")]
    assert all(seen) and "secret" not in str(seen)
    assert proxy.log().count("hot_threshold") == 1 and "kvferry_hot_keys_found_total 1\n" in admin.text("/metrics")


def test_only_administrators_see_key_names(kvferry, memcached, wire, redis_wire, admin):
    users = ('users: ["user default on nopass ~* &* +@all", "user app on >a ~* +@all role=write", '
             '"user part on >p ~app:* +@all role=admin"]')
    pools = store() + pool("main", [memcached().port], timeout=30000)
    proxy = kvferry(admin.config(EVERY_REQUEST, EXPOSED, "slowlog_us: 0", users) + pools)
    plain = wire(proxy.port("main"))
    plain.ask(b"get secret\r\n", b"END\r\n")
    assert "secret" not in str([rows_of(plain, "hotkeys")[0], rows_of(plain, "slowlog")[0]])
    for report in ("hotkeys", "slowlog"):
        assert rows_of(wire(proxy.port("store")), report) == [], "a listener reports its own pool only"

    def hot_keys(*login):
        client = redis_wire(proxy.port("store"), version=3)
        assert not login or client.value("AUTH", *login) == b"OK"
        return client.value("KVFERRY", "HOTKEYS")
    assert hot_keys()[0][b"key"] == b"secret"
    assert hot_keys("part", "p")[0][b"key"] is None
    assert "NOPERM" in str(hot_keys("app", "a"))
    assert redis_wire(proxy.port("store")).value("SET", "name", "value") == b"OK"
    assert admin.json("/slowlog?count=1")["entries"][0]["command"] == ["SET", "name"]
    for path in ("/hotkeys", "/bigkeys", "/slowlog"):
        with pytest.raises(urllib.error.HTTPError, match="401"):
            admin.text(path, token="wrong")


def test_a_reload_switches_tracking_on_and_off(kvferry, wire, redis_wire, admin):
    proxy = kvferry(admin.config() + store())
    client, redis_client = wire(proxy.port("store")), redis_wire(proxy.port("store"))

    def expect_off():
        assert b"hot_keys: sampling" in client.ask_line(b"stats hotkeys\r\n")
        assert "hot_keys: sampling" in str(redis_client.value("KVFERRY", "BIGKEYS"))
        assert admin.json("/hotkeys") == {"enabled": False, "sampling": 0, "expose_keys": False, "keys": []}

    def reload(version, *keys):
        proxy.reload(admin.config(*keys) + store())
        proxy.wait_log(r"configuration applied.*version\W+%d\b" % version, SECONDS)
    expect_off()
    reload(2, EVERY_REQUEST, EXPOSED)
    client.ask(b"get k\r\n", b"END\r\n")
    assert rows_of(client, "hotkeys")[0]["key"] == "k"
    assert client.ask_line(b"stats hotkeys 0\r\n").startswith(b"CLIENT_ERROR usage")
    assert "count from 1" in str(redis_client.value("KVFERRY", "HOTKEYS", -1))
    assert "no listener serves" in str(redis_client.value("KVFERRY", "HOTKEYS", "nosuch"))
    with pytest.raises(urllib.error.HTTPError, match="400"):
        admin.text("/hotkeys?count=many")
    reload(3)
    expect_off()


def test_slow_memcached_requests_enter_the_slow_log(kvferry, fake_backend, wire, admin):
    def serve_late(connection):
        while True:
            is_set = connection.read_request().startswith(b"set")
            time.sleep(0.03)
            connection.send(b"STORED\r\n" if is_set else b"END\r\n")
    port = free_port()
    listener = "main: {protocol: memcache, timeout: 30s, listen: {address: 127.0.0.1:%d, admin: true}, servers: [127.0.0.1:%d]}\n"
    kvferry(admin.config(EXPOSED) + listener % (port, fake_backend(serve_late).port), ports=[port])
    client = wire(port)
    client.ask(storage("set", "k", b"value"), b"STORED\r\n")
    client.ask(b"get %s\r\n" % (b"k" * 200), b"END\r\n")
    rows = rows_of(client, "slowlog")
    assert [row["command"] for row in rows] == ["get %s..." % ("k" * 115), "set k 0 0 5"]
    assert int(rows[0]["duration_us"]) >= 10_000 and rows[0]["client"] == "127.0.0.1:%d" % client.socket.getsockname()[1]
    report = admin.json("/slowlog")
    assert (report["threshold_us"], report["total"]) == (10_000, 2)
    assert (report["entries"][1]["protocol"], report["entries"][1]["command"]) == ("memcached", ["set", "k", "0", "0", "5"])
    assert "kvferry_slow_requests_total 2\n" in admin.text("/metrics")
