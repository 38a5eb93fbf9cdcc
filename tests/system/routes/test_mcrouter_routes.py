"""Each of mcrouter's routes, from JSON, between a client and real memcached servers."""

import csv
import time
from pathlib import Path

import pytest
from support.mcrouter_mode import pools
from support.process import wait_for
from support.wire import Wire, storage, value_reply

VECTORS = Path(__file__).resolve().parents[2] / "data" / "placement" / "mcrouter.csv"
A, B, C = EACH = ["PoolRoute|a", "PoolRoute|b", "PoolRoute|c"]
KEYS = ["key%d" % number for number in range(90)]


class Cache:
    """A client of the router or of one server."""

    def __init__(self, wire: Wire, server=None):
        self.wire, self.server = wire, server

    def line(self, request: str) -> str:
        return self.wire.ask_line(request.encode() + b"\r\n").decode().rstrip()

    def set(self, key, value="v", ttl=0) -> str:
        return self.wire.ask_line(storage("set", key, value.encode(), ttl=ttl)).decode().rstrip()

    def get(self, key):
        """Returns the value, None for a miss, or the error."""
        head = self.line("get " + key)
        if not head.startswith("VALUE"):
            return None if head == "END" else head
        assert head.split()[1] == key
        value = self.wire.receive_line().decode().rstrip()
        self.wire.expect(b"END\r\n")
        return value

    def ttl(self, key) -> int:
        return int(self.line("mg %s t" % key).removeprefix("HD t"))

    def held(self, keys=KEYS) -> set:
        return {key for key in keys if self.get(key)}

    def fill(self, keys=KEYS):
        assert {self.set(key) for key in keys} == {"STORED"}

    def wait(self, key, value):
        wait_for(lambda: self.get(key) == value, 10, "%s is %r" % (key, value))


@pytest.fixture
def servers(memcached, wire):
    return [Cache(wire(server.port), server) for server in (memcached(), memcached(), memcached())]


@pytest.fixture
def router(mcrouter, servers, wire):
    """router(route, *flags) returns a client. The pools are named after their servers; "kept" is a with routing prefixes."""
    def start(route, *flags, **more):
        a, b, c = (each.server for each in servers)
        declared = pools(a=a, b=b, c=c, ab=[a, b], abc=[a, b, c], abcab=[a, b, c, a, b])
        if "kept" in repr((route, more)):
            declared["kept"] = {"inherit": "a", "keep_routing_prefix": True}
        return Cache(wire(mcrouter({"pools": declared, **({"route": route} if route else {}), **more}, *flags).port()))
    return start


@pytest.mark.parametrize("route, column", [
    ("PoolRoute|abc", "ch3_3"),
    ("HashRoute|Pool|abcab", "ch3_5"),
    ({"type": "HashRoute", "children": EACH}, "ch3_3"),
    ({"type": "PoolRoute", "pool": "abcab", "hash": "Crc32"}, "crc32_5"),
])
def test_keys_are_where_mcrouter_puts_them(router, servers, route, column):
    rows = [row for row in csv.DictReader(VECTORS.read_text("utf-8").splitlines()) if len(row["key"].encode()) < 200][:60]
    client = router(route)
    for row in rows:
        client.fill([row["key"], "/././%s|#|tail" % row["key"]])
        assert len(servers[int(row[column]) % 3].held([row["key"], row["key"] + "|#|tail"])) == 2
    keys = [row["key"] for row in rows]
    client.wire.ask(("get %s\r\n" % " ".join(keys)).encode(), b"".join(value_reply(key, b"v") for key in keys) + b"END\r\n")


def test_weights_and_salts_place_alike_in_pools_and_hash_routes(router, servers):
    weighted = {"hash_func": "WeightedCh3", "weights": [1, 0, 0.5], "salt": "s"}
    router({"type": "PoolRoute", "pool": "abc", "hash": weighted}).fill()
    assert len(servers[0].held()) > len(servers[2].held()) > len(servers[1].held()) == 0
    assert router({"type": "HashRoute", "children": EACH, **weighted}).held() == set(KEYS)
    assert router({"type": "HashRoute", "children": EACH, **weighted, "salt": ""}).held() < set(KEYS)


def test_operation_selector(router, servers):
    client = router({"type": "OperationSelectorRoute", "default_policy": "ErrorRoute|not here",
                     "operation_policies": {"get": A, "set": B, "delete": C}})
    servers[0].set("k", "a")
    servers[2].set("k", "c")
    assert (client.set("k", "b"), client.get("k"), client.line("mg k")) == ("STORED", "a", "HD")
    assert client.line("delete k") == "DELETED"
    assert [each.get("k") for each in servers] == ["a", "b", None]
    assert client.line("incr k 1") == "SERVER_ERROR not here"


def test_an_error_response_stays_one_line(router):
    client = router({"type": "ErrorRoute", "response": "a\r\nEND"})
    assert client.set("k").startswith("SERVER_ERROR a")
    client.wire.expect_in_step()


def test_prefix_selector_with_named_handles(router, servers):
    client = router({"type": "PrefixSelectorRoute", "policies": {"x": "first", "xy": B, "n": "NullRoute"}, "wildcard": C},
                    named_handles=[{"name": "first", "type": "PoolRoute", "pool": "a"}])
    client.fill(["/././x1", "xy1", "z"])
    assert (client.set("n"), client.get("n"), client.line("delete n")) == ("NOT_STORED", None, "NOT_FOUND")
    assert [each.held(["x1", "xy1", "z", "n"]) for each in servers] == [{"x1"}, {"xy1"}, {"z"}]


def test_failover_follows_errors_and_not_misses(router, servers):
    client = router({"type": "FailoverRoute", "children": ["ErrorRoute", "Pool|ab"]})
    servers[1].set("k", "b")
    assert client.get("k") is None
    servers[0].server.kill()
    assert (client.get("k"), client.set("k", "new"), servers[1].get("k")) == ("b", "STORED", "new")


def test_failover_after_a_timeout(router, servers):
    client = router({"type": "FailoverRoute", "children": [A, "NullRoute"]}, "-t", 50)
    servers[0].server.freeze()
    assert client.get("k") is None
    servers[0].server.thaw()


def test_failover_errors_and_limit(router, servers):
    servers[0].server.kill()
    servers[1].set("k", "b")
    failover = {"type": "FailoverRoute", "children": [A, B]}
    client = router({**failover, "failover_errors": {"updates": []}})
    assert client.set("k").startswith("SERVER_ERROR") and client.get("k") == "b"
    assert router({**failover, "failover_errors": ["remote_error"]}).get("k").startswith("SERVER_ERROR")
    client = router({**failover, "failover_limit": {"rate": 0.2, "burst": 10}})
    stored = [client.set("k") == "STORED" for _ in range(100)]
    assert all(stored[:10]) and 28 <= sum(stored) <= 30


def test_failover_with_exptime_limits_only_the_spare(router, servers):
    client = router({"type": "FailoverWithExptimeRoute", "normal": A, "failover": B, "failover_exptime": 300})
    client.set("k")
    assert servers[0].ttl("k") == -1
    servers[0].server.kill()
    assert (client.set("k"), client.set("short", ttl=100), client.get("k")) == ("STORED", "STORED", "v")
    assert 0 < servers[1].ttl("short") <= 100 < servers[1].ttl("k") <= 300


def test_miss_failover(router, servers):
    client = router("MissFailoverRoute|Pool|abc")
    servers[2].set("k", "c")
    assert (client.get("k"), client.line("delete k"), client.get("k"), client.set("k")) == ("c", "DELETED", None, "STORED")
    assert [each.get("k") for each in servers] == ["v", None, None]


def test_all_sync_returns_the_worst_reply(router, servers):
    client = router("AllSyncRoute|Pool|abc")
    assert client.set("k") == "STORED" and all(each.get("k") for each in servers)
    servers[1].line("delete k")
    assert (client.get("k"), client.line("delete k"), servers[2].get("k")) == (None, "NOT_FOUND", None)
    servers[1].server.kill()
    assert client.set("k").startswith("SERVER_ERROR")


@pytest.mark.parametrize("kind, frozen, reply", [("AllAsync", [0, 1, 2], "NOT_STORED"), ("AllInitial", [1, 2], "STORED"),
                                                 ("AllFastest", [0, 2], "STORED"), ("AllMajority", [0], "STORED")])
def test_a_write_to_all_does_not_wait_for_all(router, servers, kind, frozen, reply):
    client = router(kind + "Route|Pool|abc")
    for index in frozen:
        servers[index].server.freeze()
    assert client.set("k") == reply
    for each in servers:
        each.server.thaw()
        each.wait("k", "v")


def test_whose_reply_counts(router, servers):
    initial, majority, fastest = (router(kind + "Route|Pool|abc") for kind in ("AllInitial", "AllMajority", "AllFastest"))
    servers[0].set("one")
    servers[1].set("two")
    servers[2].set("two")
    assert (initial.held(["one", "two"]), majority.held(["one", "two"])) == ({"one"}, {"two"})
    servers[0].server.kill()
    assert fastest.get("two") == "v"


@pytest.mark.parametrize("route", ["LatestRoute|Pool|abc", {"type": "PoolRoute", "pool": "abc", "hash": "Latest"}])
def test_latest_keeps_to_one_server_until_it_fails(router, servers, route):
    client, alive = router(route), list(servers)
    for _ in range(2):
        client.fill()
        (chosen,) = [each for each in alive if each.held()]
        chosen.server.kill()
        alive.remove(chosen)


def test_random_spreads_one_key(router, servers):
    router("RandomRoute|Pool|abc").fill(["k"] * 100)
    assert all(each.get("k") for each in servers)


@pytest.mark.parametrize("route, least, most", [
    ({"type": "WarmUpRoute", "cold": A, "warm": B}, 500, 1000),
    ({"type": "WarmUpRoute", "cold": A, "warm": B, "exptime": 100}, 0, 100),
    ({"type": "L1L2CacheRoute", "l1": A, "l2": B, "upgradingL1Exptime": 100}, 0, 100),
    ({"type": "L1L2CacheRoute", "l1": A, "l2": B, "upgradingL1Exptime": 0}, 500, 1000),
])
def test_a_miss_fills_the_first_cache_and_writes_reach_only_that(router, servers, route, least, most):
    client, (first, second, _) = router(route), servers
    second.set("k", "old", ttl=1000)
    assert (client.get("k"), client.get("none")) == ("old", None)
    first.wait("k", "old")
    assert least < first.ttl("k") <= most
    assert (client.set("k", "new"), client.get("k"), second.get("k")) == ("STORED", "new", "old")


def test_two_levels_may_keep_copies_and_misses_without_a_limit(router, servers):
    client = router({"type": "L1L2CacheRoute", "l1": A, "l2": B, "upgradingL1Exptime": 0, "ncacheUpdatePeriod": 500})
    servers[1].set("k")
    assert (client.get("k"), client.get("none")) == ("v", None)
    wait_for(lambda: None not in (servers[0].get("k"), servers[0].get("none")), 10, "both are cached")
    assert (servers[0].ttl("k"), servers[0].ttl("none")) == (-1, -1)


def test_two_levels_cache_a_miss_until_its_refresh(router, servers):
    client = router({"type": "L1L2CacheRoute", "l1": A, "l2": B, "upgradingL1Exptime": 0,
                     "ncacheExptime": 900, "ncacheUpdatePeriod": 5})
    assert client.get("k") is None
    wait_for(lambda: servers[0].get("k") is not None, 10, "the miss is cached")
    servers[1].set("k")
    assert client.get("k") is None
    client.wait("k", "v")


@pytest.mark.parametrize("age, value, left", [(-500, "old", [None, "new"]), (500, "old", [None, None]),
                                              (1500, "new", [None, None]), (2500, "new", ["old", None])])
def test_the_phases_of_a_migration(router, servers, age, value, left):
    client = router({"type": "MigrateRoute", "from": A, "to": B, "start_time": int(time.time()) - age, "interval": 1000})
    servers[0].set("k", "old")
    servers[1].set("k", "new")
    assert (client.get("k"), client.line("delete k")) == (value, "DELETED")
    assert [each.get("k") for each in servers[:2]] == left


@pytest.mark.parametrize("members, stored", [
    ({"ensure_key_prefix": "p:"}, {"k": "p:k", "p:j": "p:j", "/././i": "/././p:i"}),
    ({"ensure_key_prefix": "p:", "set_routing_prefix": "/x/y/"}, {"k": "/x/y/p:k", "/././j": "/x/y/p:j"}),
    ({"set_routing_prefix": "", "set_key_suffix": ":s"}, {"/././k": "k:s"}),
    ({"ensure_key_prefix": "p:", "modify_inplace": True}, {"abcd": "p:cd", "k": "p:k"}),
    ({"ensure_key_prefix": "p:", "replace_key_prefix": "old:"}, {"old:k": "p:k", "j": "p:j", "p:i": "p:i"}),
])
def test_modify_key(router, servers, members, stored):
    client = router({"type": "ModifyKeyRoute", "target": "PoolRoute|kept", **members})
    for key, renamed in stored.items():
        assert (client.set(key, key), client.get(key), servers[0].get(renamed)) == ("STORED", key, key)


def test_modify_exptime(router, servers):
    policies = {"set": {"exptime": 300}, "min": {"exptime": 300, "action": "min"},
                "never": {"exptime": 0}, "gone": {"exptime": -1}}
    client = router({"type": "PrefixSelectorRoute",
                     "policies": {key: {"type": "ModifyExptimeRoute", "target": A, **each} for key, each in policies.items()}})
    for key in policies:
        client.set(key, ttl=100)
    client.set("min0")
    ttl = servers[0].ttl
    assert 0 < ttl("min") <= 100 < ttl("set") <= 300 and 100 < ttl("min0") <= 300
    assert (ttl("never"), client.get("gone")) == (-1, None)


def test_shadows_by_server_fraction_and_key(router, servers):
    def mirrored(indexes, fractions):
        servers[2].line("flush_all")
        router({"type": "PoolRoute", "pool": "ab", "shadows": [
            {"target": C, "index_range": indexes, "key_fraction_range": fractions},
            {"target": C, "keys_to_shadow": ["last"]}]}).fill(KEYS + ["last"])
        servers[2].wait("last", "v")
        return servers[2].held()

    assert mirrored([1, 2], [0, 1]) == servers[1].held()
    low, high = mirrored([0, 2], [0, 0.25]), mirrored([0, 2], [0.25, 1])
    assert 0 < len(low) < len(high) and low ^ high == set(KEYS)


def test_routing_prefixes(router, servers):
    routes = [{"aliases": ["/eu/1/", "/eu/one/"], "route": A}, {"aliases": ["/eu/2/"], "route": B},
              {"aliases": ["/us/1/", "/us/fallback/"], "route": C}]
    client = router(None, "-R", "/eu/2/", routes=routes)
    client.fill(["plain", "/eu/one/alias", "/eu/*/region", "/*/1/cluster", "/us/9/spare"])
    assert (client.set("/*/*/n", "1"), client.line("incr /*/*/n 1"), client.set("/*/*/last")) == ("STORED", "2", "STORED")
    for each, keys in zip(servers, [{"alias", "region", "cluster"}, {"plain", "region"}, {"cluster", "spare"}]):
        each.wait("last", "v")
        assert (each.get("n"), each.held(["plain", "alias", "region", "cluster", "spare"])) == ("2", keys)
    assert client.get("/eu/1/alias") == "v" and client.set("/no/where/k").startswith("SERVER_ERROR")
    assert router(None, "-R", "/eu/2/", "--send-invalid-route-to-default", routes=routes).get("/no/where/plain") == "v"


def test_only_a_pool_that_asks_for_it_gets_the_routing_prefix(router, servers):
    router({"type": "AllSyncRoute", "children": ["PoolRoute|kept", B]}).set("/*/*/k")
    assert [each.held(["k", "/*/*/k"]) for each in servers[:2]] == [{"/*/*/k"}, {"k"}]
