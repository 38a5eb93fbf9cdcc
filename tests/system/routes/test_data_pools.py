"""Every setting and route is either refused for a pool that holds data, or leaves its keys alone."""

import contextlib
import json
import re
import time

import pytest

from support.certificates import Authority
from support.kvferry import run
from support.ports import free_port
from support.process import wait_for
from support.redis import ReplyError, request, value_of
from support.redis_cluster import RedisCluster
from support.redis_sentinel import SentinelSetup
from support.routed_servers import pipeline
from support.wire import storage

FIXED = "protocol: redis, servers: [ONE one, TWO two]"
GROUPS = "protocol: redis, groups: [{name: one, servers: [ONE]}, {name: two, servers: [TWO]}]"
CLUSTER = "protocol: redis_cluster, servers: [SEED]"
SENTINEL = "protocol: redis_sentinel, sentinels: [WATCHER], masters: [main]"
REPLICA_READS = SENTINEL + ", read_your_writes: 1h"  # Otherwise the file asks for reads that may lag.
BASES = {"Keys for pools with replicas": SENTINEL, "Keys for Redis Cluster": CLUSTER, "Keys for Sentinel": SENTINEL,
         "Keys for groups": GROUPS, "Keys for durable stores": "protocol: store, durable: OWN"}

# A value for each setting that is neither a bool nor a choice, with the other settings that it needs. The test tries every
# choice of the rest. None stands for a setting that its base pool has.
VALUES = {
    **dict.fromkeys("listen servers timeout sentinels masters groups durable protocol dialect redis cache".split()),
    **dict.fromkeys("client_connections backlog server_connections server_failure_limit bulk_lanes retries retry_budget fall "
                    "rise max_pins max_blocked split_batch tracking_table_keys max_user_lanes databases".split(), "2"),
    **dict.fromkeys("max_inflight connect_rate txn_max_commands max_args flush_delay_us".split(), "100"),
    **dict.fromkeys("server_retry_timeout body_timeout slow_client_timeout connect_timeout queue_timeout stall_timeout "
                    "restart_wait idle_check check_interval return_hold txn_timeout broadcast_timeout wait_max "
                    "refresh_interval refresh_min max_lag read_your_writes tryagain_timeout clusterdown_wait gutter_ttl "
                    "backoff_min".split(), "100ms"),
    **dict.fromkeys("client_idle_timeout client_max_age handshake_timeout check_timeout".split(), "1h"),
    **dict.fromkeys("reply_buffer max_queue_bytes delete_log_size durable_memory txn_max_bytes max_merge_bytes max_bulk "
                    "max_request_bytes script_cache_bytes".split(), "8mb"),
    "backoff_max": None, "hash_tag": "'{}'", "redis_db": "1", "db_base": "2", "delete_log": "OWN", "zone": "east",
    "redis_auth": "secret, redis_user: named", "server_auth": "secret, redis_user: named",
    "redis_user": "named, server_auth: secret",
    "server_credentials": "[{match: one, user: named, password: secret}]", "tls": "{verify: none}",
    "sentinel_auth": "secret, sentinel_user: named", "sentinel_user": "named, sentinel_auth: secret",
    "gutter": "spare, on_down: pool",
    "cluster_announce": "127.0.0.1:1, present_as: cluster", "hash_salt": "salt, distribution: ch3",
    "ch3_weights": "[1, 1], distribution: ch3", "allow": "[flushdb]", "deny": "[keys]", "slow_lane": "[lrange]",
    "client_output_limit": "normal 1mb 0 0", "latency_monitors": "{reads: {commands: [get], buckets_us: [100]}}",
    "commands": "{own.get: {first: 1}}", "emulate": "{server: valkey}", "rewrite": "{'127.0.0.1:1': '127.0.0.1:2'}",
    "allow_nodes": "[127.0.0.0/8]", "zones": "{ONE: east}",
}
CHOICES = set("hash distribution tcpkeepalive reuseport preconnect auto_eject_hosts present_as error_style ketama_naming "
              "hash_routing_prefix on_down on_partial retry_reads retry_writes on_return delete_log_overflow breaker "
              "durable_fsync transactions resp3 hello_reject same_slot on_gap subscribe_on subscriber_connections "
              "unknown_commands split_msetnx keyless_scripts sync_functions wait scan_strict error_detail auth_mode "
              "info_keyspace read prefer role_source".split())
NEEDS = {"on_down: pool": ", gutter: spare", "read: zone": ", zone: east", "read: zone_any": ", zone: east"}
NEEDS_CACHE = {"on_down: next", "on_down: rehash", "on_down: pool", "gutter", "auto_eject_hosts: true", "on_return: flush",
               "delete_log", "distribution: random", "on_partial: null"}
FOR_MEMCACHED = {"on_down: refuse", "distribution: ch3", "distribution: mcrouter_crc32", "hash_salt", "ch3_weights",
                 "hash_routing_prefix: true"}

# Routes over the data pool `data`, with every argument. `same` is another way to its keys, and `spare` is a cache.
TO_TWO = "children: [data, same]"
REDIS_ROUTES = [
    "direct: {child: data}", "commands: {get: data, all: same}", "readwrite: {read: data, write: same}",
    "failover: {%s, same_data: true, failover_count: 2, errors: [timeout, connection], budget: 0.5, budget_burst: 9, wait: 1s, "
    "stats: true, stats_name: own}" % TO_TWO, "failover: {%s, same_data: true, shuffle: true}" % TO_TWO,
    "failover: {children: {x: data, y: same}, local_zone: y, same_data: true}",
    "failover: {%s, same_data: true, sticky: worker, salt: s, weights: [1, 1]}" % TO_TWO,
    "split: {child_a: data, child_b: spare, percent: 50, writes_only: true, key_range: [0, 0.9]}",
    "split: {child_a: data, child_b: spare, keys: [k]}",
    "ratelim: {child: data, limit: 99, fillrate: 99, tickrate: 1, global: true}",
    "ratelim: {child: data, limit: 1, fail_until_limit: true}", "rename: {child: data, from: '', to: 'x:', scripts: trusted}",
    "nearcache: {child: data, ttl: 1ms, max_value: 1kb, memory: 1mb, mode: ttl}", "levels: {l1: spare, l2: data, ttl: 1}",
]
MEMCACHED_ROUTES = [
    "direct: {child: durable}", "coalesce: {child: durable}", "chunks: {child: durable, size: 2}",
    "bridge: {child: data, flags: prefix}",
    "rename: {child: durable, from: '', to: 'x:', otherwise: prepend, suffix: s, routing_prefix: keep}",
    "prefixes: {map: {'x': durable}, default: durable, skip_routing_prefix: true}",
    "regions: {children: {/east/1/: durable}, local: /east/1/, unknown: local}",
    "hash: {children: [durable, durable], weights: [1, 1], hash: md5, distribution: ketama, hash_tag: '{}'}",
    "hash: {children: [durable, durable], distribution: ch3, hash_salt: s, hash_routing_prefix: true}",
]
REFUSED_ROUTES = [
    *("%s: {%s, ttl: 60}" % (kind, TO_TWO) for kind in ("allsync", "allfirst", "allmajority", "allasync")),
    "allfastest: {%s, ttl: 60, miss: true, wait: 1s}" % TO_TWO, "random: {%s}" % TO_TWO, "failover: {%s, miss: true}" % TO_TWO,
    "failover: {children: [data, spare]}", "failover: {children: [spare, {rename: {child: data, from: '', to: x}}]}",
    "failover: {children: [data, {null: {}}], same_data: true}", "zfailover: {children: {x: data, y: spare}, local_zone: x}",
    "warmup: {cold: spare, warm: data, ttl: 60, invalidate: false}", "warmup: {cold: data, warm: spare, ttl: 60}",
    "migrate: {from: data, to: spare, start: 1, interval: 1h}", "levels: {l1: data, l2: spare, ttl: 1}",
    "levels: {l1: spare, l2: data, ttl: 1, invalidate: false}",
]
REFUSED_MEMCACHED_ROUTES = [
    "allsync: {children: [durable], ttl: 60, reply: worst}", "failover: {children: [durable, spare], miss_deletes: true}",
    "levels: {l1: spare, l2: durable, ttl: 1, miss_ttl: 1, miss_refresh: 2}", "ratelim: {child: durable, limit: 9}",
    "failover: {children: [spare, {bridge: {child: data}}]}",
]
# `ttl` sets the expiry that the file names, and the other two reach no pool.
OTHER_ROUTES = ["ttl: {child: data, ttl: 9000, mode: max}", "null: {}", "error: {text: closed}"]
USER = ("named", "on", ">secret", "~*", "&*", "+@all")
ADDRESSES = {"ONE": "127.0.0.1:1", "TWO": "127.0.0.1:2", "SEED": "127.0.0.1:3", "WATCHER": "127.0.0.1:4"}


def reference() -> str:
    return run("config", "keys").stdout


def settings() -> dict:
    """Returns the settings of a pool for each case, by the case's name."""
    cases, text = {}, reference()
    for title, table in re.findall(r"^## (Keys (?:for|of) .*)\n((?:(?!## ).*\n)*)", text, re.MULTILINE):
        for name, kind in re.findall(r"^\| `(\w+)` \| ([^|]*) \|", table, re.MULTILINE):
            assert name in VALUES or name in CHOICES, "decide whether '%s' needs a cache, and give it an entry here" % name
            base = BASES.get(title, REPLICA_READS if name == "read" else FIXED)
            if name in CHOICES:
                words = ["true", "false"] if kind == "bool" else re.sub("^one of |, or a mapping", "", kind).split(", ")
                for case in ("%s: %s" % (name, word) for word in words):
                    cases[case] = "%s, %s%s" % (base, case.replace("null", "'null'"), NEEDS.get(case, ""))
            else:
                cases[name] = base if VALUES[name] is None else "%s, %s: %s" % (base, name, VALUES[name])
    cases["dns+"], cases["dnssrv+"] = ("protocol: redis, servers: ['%s']" % each for each in ("dns+a.test:1", "dnssrv+a.test"))
    return cases


def filled(text: str, addresses: dict) -> str:
    return re.sub("|".join(addresses), lambda found: "'%s'" % addresses[found[0]], text).replace("' one", " one'").replace(
        "' two", " two'")


def pool_text(name: str, body: str, folder) -> str:
    timeouts = "" if "store" in body else ", timeout: 300ms, backoff_max: 100ms"
    return "%s: {listen: '127.0.0.1:0', %s%s}\n" % (name, body.replace("OWN", str(folder / name)), timeouts)


def routes_text(routes: list, folder) -> str:
    entries = "".join("    - {listen: '127.0.0.1:0', name: route%d, protocol: %s, default: {%s}}\n" % (number, protocol, route)
                      for number, (protocol, route) in enumerate(routes))
    pools = {"data": FIXED, "same": FIXED, "durable": "protocol: store, durable: OWN", "spare": "protocol: store"}
    return "kvferry:\n  workers: 2\n" + "  routes:\n" * bool(routes) + entries + "".join(
        pool_text(name, body, folder) for name, body in pools.items())


def errors_of(text: str, folder) -> list:
    (folder / "checked.yml").write_text(filled(text, ADDRESSES))
    return [each for each in json.loads(run("check", "--json", folder / "checked.yml").stdout) if each["severity"] == "error"]


def test_every_route_and_argument_has_an_entry():
    text = " ".join(REDIS_ROUTES + MEMCACHED_ROUTES + REFUSED_ROUTES + REFUSED_MEMCACHED_ROUTES + OTHER_ROUTES)
    kinds, arguments = (reference().split(head)[1].split("\n\n")[0] for head in ("| route | what it does", "| routes | argument"))
    names = re.findall(r"^\| `(\w+)`", kinds, re.MULTILINE) + re.findall(r"^\|[^|]*\| `(\w+)`", arguments, re.MULTILINE)
    assert len(names) > 80
    assert [name for name in names if not re.search(r"\b%s: " % name, text)] == []


def test_a_setting_that_needs_a_cache_is_refused_with_the_line_that_loads_it(tmp_path):
    cases = settings()
    for name in [*NEEDS_CACHE, "dns+", "dnssrv+"]:
        text = routes_text([], tmp_path) + pool_text("tested", cases[name], tmp_path)
        [error] = errors_of(text, tmp_path)
        assert error["code"] == "E-data" and "pool 'tested' holds data" in error["message"], name
        assert "'cache: true'" in error["hint"] and "otherwise" in error["hint"]
        assert errors_of(text.replace("tested: {", "tested: {cache: true, redis_db: 1, "), tmp_path) == [], name
    for name in FOR_MEMCACHED:
        assert errors_of(pool_text("tested", cases[name], tmp_path), tmp_path), name
    [error] = errors_of(routes_text([], tmp_path) + pool_text(
        "tested", FIXED + ", cache: true, on_down: pool, gutter: data", tmp_path), tmp_path)
    assert "pool 'data' holds data, but the 'gutter' of another pool needs a cache" in error["message"]


def test_a_route_that_needs_a_cache_is_refused_with_the_line_that_loads_it(tmp_path):
    for protocol, routes in (("redis", REFUSED_ROUTES), ("memcache", REFUSED_MEMCACHED_ROUTES)):
        for route in routes:
            text = routes_text([(protocol, route)], tmp_path)
            errors = errors_of(text, tmp_path)
            assert errors and all(each["code"] == "E-data" and route.split(":")[0] in each["message"] for each in errors), route
            assert all(("'cache: true'" in each["hint"]) != ("'durable'" in each["message"]) for each in errors)
            caches = re.sub(r", durable: [^}]*", "", re.sub(r"(?m)^(data|same): \{", r"\1: {cache: true, ", text))
            assert errors_of(caches, tmp_path) == [], route


def test_a_cache_cannot_flush_the_database_of_a_data_pool(tmp_path):
    text = ("jobs: {listen: '127.0.0.1:22121', protocol: redis, servers: ['127.0.0.1:6379', '127.0.0.1:6380']}\n"
            "pages: {listen: '127.0.0.1:22122', protocol: redis, cache: true, on_return: flush, servers: ['127.0.0.1:6380']}\n")
    [error] = errors_of(text, tmp_path)
    assert "would empty pool 'jobs'" in error["message"] and "redis_db" in error["hint"]
    assert errors_of(text.replace("cache: true", "cache: true, redis_db: 1"), tmp_path) == []


@pytest.mark.parametrize("route", ["allsync: {children: [spare, spare]}", "warmup: {cold: spare, warm: {null: {}}}"])
def test_a_route_that_can_leave_two_values_needs_a_ttl(tmp_path, route):
    [error] = errors_of(routes_text([("memcache", route)], tmp_path), tmp_path)
    assert "'ttl' is missing" in error["message"] and "ttl: 3600" in error["hint"]


def test_twemproxys_file_loads_as_it_is_and_converts_to_a_cache(tmp_path):
    file = tmp_path / "nutcracker.yml"
    file.write_text("alpha: {listen: '127.0.0.1:22121', redis: true, auto_eject_hosts: true, servers: ['127.0.0.1:6379:1']}\n")
    converted = run("config", "convert", "-c", file)
    assert "cache: true" in converted.stdout and errors_of(converted.stdout, tmp_path) == []


class Writer:
    """Appends its round to some strings, and remembers what has been acknowledged."""

    def __init__(self, name: str, client):
        self.client, self.round = client, 0
        self.lists = {"%d:%s" % (number * 977, name.replace(" ", "")): [] for number in range(6)}

    def send(self):
        self.round += 1
        self.client.send(b"".join(self.write(key, b"%d," % self.round) + self.read(key) for key in self.lists))

    def write(self, key: str, value: bytes) -> bytes:
        return request("APPEND", key, value)

    def read(self, key: str) -> bytes:
        return request("GET", key)

    def receive_pair(self) -> tuple:
        """Returns whether the write has been acknowledged, and the value or the error that the read has found."""
        written, found = (value_of(self.client.receive_reply()) for _ in range(2))
        return not isinstance(written, ReplyError), found

    def receive(self) -> bool:
        """Returns whether all requests have succeeded."""
        is_whole = True
        for key, acknowledged in self.lists.items():
            is_written, found = self.receive_pair()
            acknowledged += [b"%d" % self.round] * is_written
            is_whole = is_whole and is_written and not isinstance(found, ReplyError)
            assert isinstance(found, ReplyError) or set(acknowledged) <= set((found or b"").split(b",")), key
        return is_whole


class MemcachedWriter(Writer):
    """Each value lists all rounds up to its own."""

    def write(self, key: str, value: bytes) -> bytes:
        return storage("set", key, b",".join(b"%d" % number for number in range(self.round + 1)))

    def read(self, key: str) -> bytes:
        return b"mg %s v\r\n" % key.encode()

    def receive_pair(self) -> tuple:
        written, line = self.client.receive_line(), self.client.receive_line()
        found = self.client.receive_line().strip() if line.startswith(b"VA") else None if line == b"EN\r\n" else ReplyError(line)
        return written == b"STORED\r\n", found


def test_everything_else_keeps_each_acknowledged_write_through_outages(kvferry, redis_server, redis_wire, wire, tmp_path):
    authority, cases = Authority(tmp_path), settings()
    certificate = authority.issue("server")
    servers = [redis_server("--appendonly", "yes", "--appenddirname", name, "--appendfsync", "no", "--user", *USER)
               for name in ("one", "two")]
    with contextlib.ExitStack() as ends:
        cluster = ends.enter_context(RedisCluster(tmp_path, primaries=1))
        sentinel = ends.enter_context(SentinelSetup(tmp_path, down_after_ms=600_000))
        secure = redis_server("--tls-port", tls_port := free_port(), "--tls-cert-file", certificate.cert, "--tls-key-file",
                              certificate.key, "--tls-auth-clients", "no")
        all_servers = [*servers, secure, *cluster.primaries, sentinel.primary()]
        with sentinel.running_sentinels()[0].client() as direct:
            direct.value("ACL", "SETUSER", *USER)
        cases["tls"] = "protocol: redis, servers: ['127.0.0.1:%d'], tls: {verify: none}" % tls_port
        names = [name for name in cases if name not in {*NEEDS_CACHE, *FOR_MEMCACHED, "dns+", "dnssrv+"}]
        routes = [("redis", route) for route in REDIS_ROUTES] + [("memcache", route) for route in MEMCACHED_ROUTES]
        text = routes_text(routes, tmp_path)
        text += "".join(pool_text("pool%d" % at, cases[name], tmp_path) for at, name in enumerate(names))
        assert [(names[int(error["pool"][4:])], error["message"]) for error in errors_of(text, tmp_path)] == []
        proxy = kvferry(filled(text, {"ONE": servers[0].address, "TWO": servers[1].address, "SEED": cluster.seeds[0],
                                      "WATCHER": sentinel.addresses[0]}))
        wait_for(lambda: len(proxy.listeners()) == text.count("listen:"), 20, "all listeners are open")
        ports = dict(proxy.listeners())

        def admitted(at: int):
            """With `auth_mode: passthrough`, a client is closed if its first request times out."""
            client = redis_wire(ports["pool%d" % at], *["secret"] * (names[at] == "redis_auth"))
            return client.value("EXISTS", "none") == 0 and client

        writers = [Writer(name, wait_for(lambda at=at: admitted(at), 60, name)) for at, name in enumerate(names)]
        writers += [Writer("r%d" % at, redis_wire(ports["route%d" % at])) if protocol == "redis" else
                    MemcachedWriter("r%d" % at, wire(ports["route%d" % at])) for at, (protocol, _) in enumerate(routes)]

        def play(waiting: list) -> list:
            for writer in waiting:
                writer.send()
            return [writer for writer in waiting if not writer.receive()]

        def recover():
            waiting, deadline = writers, time.monotonic() + 60
            while waiting := play(waiting):
                assert time.monotonic() < deadline, [next(iter(writer.lists)) for writer in waiting]
                time.sleep(0.1)
            for server in all_servers:
                with server.client() as direct:
                    assert not re.findall(rb"cmdstat_(del|unlink|flush\w+|p?expire\w*):", direct.value("INFO", "commandstats"))

        recover()
        frozen = [servers[0], *all_servers[2:]]
        for server in frozen:
            server.freeze()
        for _ in range(4):
            assert play(writers)
        for server in frozen:
            server.thaw()
        recover()
        servers[0].process.terminate()
        for _ in range(3):
            assert play(writers)
        servers[0].start()
        recover()
        recover()


def test_a_failover_between_two_ways_to_the_same_keys_deletes_nothing(kvferry, redis_server, redis_wire):
    server = redis_server()
    ways = [kvferry("way: {listen: '127.0.0.1:%d', protocol: redis, servers: ['%s']}\n" % (port, server.address))
            for port in (free_port(), free_port())]
    ports = [way.port() for way in ways]
    client = redis_wire(kvferry(
        "kvferry:\n  routes:\n    - {listen: 127.0.0.1:0, protocol: redis, "
        "default: {failover: {children: [a, b], same_data: true}}}\n" +
        "".join("%s: {protocol: redis, timeout: 20s, backoff_max: 100ms, servers: ['127.0.0.1:%d']}\n" % each
                for each in zip("ab", ports))).port())
    assert client.value("RPUSH", "jobs", *range(1000)) == 1000
    ways[0].stop()
    wait_for(lambda: client.value("SET", "probe", 1) == b"OK", 10, "writes take the second way")
    assert pipeline(client, "RPUSH jobs more", "INCR n") == [1001, 1]
    kvferry(ways[0].file.read_text())
    ways[1].stop()
    wait_for(lambda: client.value("GET", "probe") == b"1", 10, "reads take the first way again")
    assert pipeline(client, "LLEN jobs", "INCR n") == [1001, 2]


def test_a_reload_cannot_take_keys_from_a_server_that_stays(kvferry, redis_server, redis_wire):
    servers = [redis_server() for _ in range(3)]

    def text(count: int, more: str = "") -> str:
        entries = ", ".join("'%s s%d'" % (server.address, number) for number, server in enumerate(servers[:count]))
        return "main:\n  listen: 127.0.0.1:0\n  protocol: redis\n  hash: murmur\n  servers: [%s]\n%s" % (entries, more)

    proxy, keys = kvferry(text(2)), ["order:%d" % number for number in range(50)]
    client = redis_wire(proxy.port())
    pipeline(client, *("SET %s open" % key for key in keys))
    for changed in (text(3), text(2).replace("murmur", "md5")):
        proxy.write(changed)
        refusal = run("reload", proxy.process.pid)
        assert refusal.returncode == 1 and "'kvferry pool resize' moves the keys, and a restart accepts" in refusal.stderr
        assert client.value("MGET", *keys) == [b"open"] * 50
    for accepted in (text(2, "  timeout: 3s\n"), text(3, "  cache: true\n")):
        proxy.write(accepted)
        assert run("reload", proxy.process.pid).returncode == 0


LIBRARY = """pools{ a = { protocol = "redis", backends = { "%s" }, CACHE },
       b = { protocol = "redis", backends = { "%s" }, CACHE } }
routes{ redis = true, default = ROUTE }
"""


@pytest.mark.parametrize("route, error, cure", [
    ('route_failover{ children = { "a", "b" } }', "pool a holds data", ('"b" }', '"b" }, same_data = true')),
    ('route_zfailover{ children = { x = route_direct{ child = "a" }, y = "b" }, local_zone = "x", ttl = 60 }',
     "give it cache = true", ("cache = false", "cache = true")),
    ('route_allsync{ children = { "a", "b" }, ttl = 60 }', "Sentinel, a Redis Cluster or a ring",
     ("cache = false", "cache = true")),
    ('route_failover{ children = { "internal", "internal" } }', "such as ttl", ('"internal" }', '"internal" }, ttl = 0')),
    ('route_allasync{ children = { "internal" } }', "such as ttl = 3600", ('"internal" }', '"internal" }, ttl = 3600')),
], ids=["failover", "zfailover", "allsync", "failover of caches", "allasync"])
def test_the_route_library_has_the_same_rules_for_redis(tmp_path, route, error, cure):
    file = tmp_path / "routes.lua"
    text = (LIBRARY % ("127.0.0.1:1", "127.0.0.1:2")).replace("CACHE", "cache = false").replace("ROUTE", route)
    file.write_text(text)
    refusal = run("check", file)
    assert refusal.returncode == 1 and error in refusal.stderr
    file.write_text(text.replace(*cure))
    assert run("check", file).returncode == 0


def test_the_route_library_limits_what_it_replicates(scripted, redis_server, redis_wire):
    servers = [redis_server() for _ in range(2)]
    text = (LIBRARY % tuple(server.address for server in servers)).replace("CACHE", "cache = true")
    route = 'route_allsync{ children = { "a", route_direct{ child = "b" } }, ttl = 600 }'
    proxy = scripted(text.replace("ROUTE", route), library=True)
    assert pipeline(redis_wire(proxy.port()), "SET k 1", "SET n 1", "INCR n") == [b"OK", b"OK", 2]
    first, second = (pipeline(redis_wire(server.port), "TTL k", "TTL n") for server in servers)
    assert all(500 < ttl <= 600 for ttl in [*first, second[0]]) and second[1] == -2


def test_a_reload_of_a_script_cannot_take_keys_from_a_server_that_stays(scripted):
    text = 'pools{ a = { protocol = "redis", backends = { %s } } } routes{ redis = true, default = route_direct{ child = "a" } }'
    proxy = scripted(text % '"127.0.0.1:1"', library=True)
    assert not proxy.reload_and_wait(text % '"127.0.0.1:1", "127.0.0.1:2"')
    assert "'kvferry pool resize' moves the keys" in proxy.log()
    assert proxy.reload_and_wait(text % '"127.0.0.1:3"')


@pytest.mark.parametrize("read, reply", [("MGET k", [b"1"]), ("STRLEN k", 1), ("GETRANGE k 0 0", b"1"), ("TYPE k", b"string")])
def test_the_first_level_hides_no_key_that_it_loses_and_regains_during_a_read(redis_route, read, reply):
    """The first level stands in for such a race: it says that the key exists, and has no value."""
    routed = redis_route("{levels: {l1: {commands: {exists: b, all: a}}, l2: b, ttl: 60}}")
    routed.direct("b").value("SET", "k", 1)
    assert pipeline(routed.client, read) == [reply]
