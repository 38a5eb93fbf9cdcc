"""What operators and scripts see of pools that follow a Redis Cluster, Sentinels or groups."""

import re

import pytest

from support.admin_port import AdminPort
from support.kvferry import pool, run
from support.ports import free_port
from support.process import wait_for
from support.redis import ReplyError
from support.redis_cluster import RedisCluster, slot_of
from support.redis_node import SETTLE_SECONDS, RedisNode
from support.redis_sentinel import SentinelSetup

PATIENT = {"timeout": "30s", "connect_timeout": "30s", "check_timeout": "30s"}
SCRIPT = """
local function at(port, more)
    local fields = { label = "p" .. port, host = "127.0.0.1", port = port, protocol = "redis", readtimeout = 30 }
    for name, value in pairs(more or {}) do fields[name] = value end
    return mcp.backend(fields)
end
function mcp_config_pools() return { main = %s } end
function mcp_config_routes(pools)
    local fgen = mcp.funcgen_new()
    local handle = fgen:new_handle(pools.main)
    fgen:ready({ n = "forward", f = function(rctx) return function(req) return rctx:enqueue_and_wait(req, handle) end end })
    mcp.attach(mcp.RESP_ANY, fgen)
end
"""


@pytest.fixture(name="cluster", scope="module")
def fixture_cluster(tmp_path_factory):
    with RedisCluster(tmp_path_factory.mktemp("cluster"), primaries=2, replicas=1) as cluster:
        yield cluster


@pytest.fixture(name="sentinels", scope="module")
def fixture_sentinels(tmp_path_factory):
    with SentinelSetup(tmp_path_factory.mktemp("sentinel"), masters=("m1", "m2"), sentinel_password="watch") as setup:
        yield setup


@pytest.fixture(name="group")
def fixture_group(tmp_path, cleanup):
    """A primary and its replica."""
    nodes = []
    for _ in range(2):
        nodes.append(RedisNode(tmp_path))
        cleanup.add(nodes[-1].stop)
    nodes[1].follow(nodes[0])
    return nodes


def pool_with(admin: AdminPort, keys: str) -> str:
    lines = "".join("  %s\n" % line for line in keys.split("; "))
    lines += "".join("  %s: %s\n" % pair for pair in PATIENT.items())
    return "main:\n  listen: 127.0.0.1:0\n" + lines + "kvferry:\n  workers: 2\n" + admin.settings


def sentinel_keys(setup) -> str:
    return "protocol: redis_sentinel; sentinels: [%s]; masters: [m1, m2]; sentinel_auth: watch" % setup.addresses[0]


def servers_of(admin: AdminPort) -> dict:
    return {server["label"]: server for server in admin.json("topology.json")["pools"][0]["servers"]}


def metric(admin: AdminPort, series: str) -> float:
    return float(re.search(r"^%s (\S+)$" % re.escape(series), admin.request("metrics")[2], re.M)[1])


def fields_of(reply: list) -> dict:
    return {name.decode(): value.decode() for name, value in zip(reply[::2], reply[1::2])}


def test_a_static_pool_names_the_protocol_that_its_server_needs_once(kvferry, redis_wire, cluster, sentinels):
    proxy = kvferry(pool("nodes", cluster.seeds, protocol="redis", **PATIENT)
                    + pool("watchers", sentinels.addresses, protocol="redis", redis_auth="watch", **PATIENT))
    proxy.wait_log("set protocol: redis_cluster.*pool=nodes", SETTLE_SECONDS)
    proxy.wait_log("is a Sentinel; set protocol: redis_sentinel.*pool=watchers", SETTLE_SECONDS)
    client = redis_wire(proxy.port("nodes"))
    assert any(isinstance(client.value("GET", "k%d" % number), ReplyError) for number in range(50))
    proxy.stop()
    assert proxy.log().count("set protocol: redis_cluster") == 1


def test_a_static_pool_that_writes_to_a_replica_says_what_to_set(kvferry, redis_wire, group):
    proxy = kvferry(pool("main", [group[1].port], protocol="redis", **PATIENT))
    assert "READONLY" in str(redis_wire(proxy.port()).value("SET", "k", "v"))
    proxy.wait_log("is a read-only replica.*protocol: redis_sentinel", SETTLE_SECONDS)


def test_every_report_shows_the_nodes_of_a_cluster(kvferry, redis_wire, cluster):
    admin = AdminPort()
    proxy = kvferry(pool_with(admin, "protocol: redis_cluster; servers: [%s]; zones: {127.0.0.0/8: here}; allow: [kvferry]"
                              % cluster.seeds[0]))
    wait_for(lambda: len(admin.json("stats.json")["backends"]) == 4, SETTLE_SECONDS, "the workers know all nodes")
    owner = cluster.owner_of("k")
    replica = cluster.replicas_of(owner)[0]
    wait_for(lambda: not servers_of(admin)[replica.address]["problem"], SETTLE_SECONDS, "the replica is usable")

    servers = servers_of(admin)
    assert [servers[node.address]["slots"] for node in cluster.primaries] == ["0-8191", "8192-16383"]
    assert (servers[replica.address]["role"], servers[replica.address]["zone"]) == ("replica", "here")
    assert servers[replica.address]["shard"] == servers[owner.address]["shard"]

    path = admin.json("explain?key=k")["paths"][0]
    assert (path["backend"]["label"], path["read_replicas"]) == (owner.address, [replica.address])
    assert path["reason"] == "cluster: slot %d" % slot_of("k")

    assert metric(admin, 'kvferry_topology_shards{pool="main"}') == 2
    assert metric(admin, 'kvferry_topology_slots_covered{pool="main"}') == 16384
    assert metric(admin, 'kvferry_topology_refreshes_total{pool="main",result="ok"}') >= 1
    assert metric(admin, 'kvferry_backend_role_info{pool="main",backend="%s",role="replica",shard="%s",zone="here"}'
                  % (replica.address, servers[owner.address]["shard"])) == 1

    client = redis_wire(proxy.port("main"))
    listed = {row["server"]: row for row in map(fields_of, client.value("KVFERRY", "TOPOLOGY", "main"))}
    assert (listed[owner.address]["keys"], listed[replica.address]["role"]) == ("50.00%", "replica")
    assert listed[owner.address]["role"] == "primary"
    summary = fields_of(client.value("KVFERRY", "POOLS")[1])
    assert (summary["protocol"], summary["servers"]) == ("redis_cluster", "4")
    assert owner.address.encode() in client.command("KVFERRY", "EXPLAIN", "GET", "k")
    assert client.value("INFO", "backends").count(b"role=replica") == 2
    assert isinstance(client.value("SELECT", 1), ReplyError)


def test_an_unreachable_cluster_starts_and_reports_the_failure(kvferry, redis_wire):
    admin = AdminPort()
    proxy = kvferry(pool_with(admin, "protocol: redis_cluster; restart_wait: 50ms; servers: [127.0.0.1:%d]" % free_port()))
    proxy.wait_log("cannot find the topology", SETTLE_SECONDS)
    client = redis_wire(proxy.port("main"))
    for command in (("GET", "k"), ("MGET", "a", "b"), ("DBSIZE",), ("SCAN", 0), ("RANDOMKEY",), ("BLPOP", "k", 1),
                    ("PUBLISH", "c", "m"), ("EVAL", "return 1", 0), ("FLUSHALL",), ("KEYS", "*")):
        assert isinstance(client.value(*command), ReplyError), command
    assert "has not found its servers" in str(client.value("GET", "k"))
    assert metric(admin, 'kvferry_topology_last_refresh_failed{pool="main"}') == 1
    assert admin.json("explain?key=k")["paths"][0]["reason"] == "the topology is not known yet"


def test_a_failover_keeps_keys_counters_and_operator_orders(kvferry, redis_wire, group):
    admin, (first, second), other = AdminPort(), group, free_port()
    proxy = kvferry(pool_with(admin, "protocol: redis; role_source: probe; refresh_interval: 100ms; allow: [kvferry]; groups: "
                              "[{name: a, servers: [%s, %s]}, {name: b, servers: [127.0.0.1:%d]}]" % (first, second, other)))

    def placement():
        return [admin.json("explain?key=%d:key" % number)["paths"][0].get("shard") for number in range(20)]

    def requests():
        return next(each["requests"] for each in admin.json("stats.json")["backends"] if each["label"] == first.address)
    wait_for(lambda: servers_of(admin).get(first.address, {}).get("role") == "primary", SETTLE_SECONDS, "the primary is known")
    before, client = placement(), redis_wire(proxy.port("main"))
    assert set(before) == {"a", "b"}
    key = "%d:key" % before.index("a")
    wait_for(lambda: client.value("SET", key, "v") == b"OK", SETTLE_SECONDS, "the workers know the primary")
    sent = requests()
    second.wait_synced(first)
    assert client.value("KVFERRY", "EJECT", first.address) == b"OK"

    second.run("REPLICAOF", "NO", "ONE")
    first.follow(second)
    proxy.wait_log("topology changed.*%s is the primary of a" % second, SETTLE_SECONDS)
    wait_for(lambda: client.value("GET", key) == b"v", SETTLE_SECONDS, "the new primary serves")
    assert placement() == before
    assert requests() >= sent > 0
    assert b"forced_down" in client.command("KVFERRY", "BACKENDS")


def test_a_reload_keeps_the_layout_and_an_unchanged_one_is_no_change(kvferry, redis_wire, sentinels):
    admin = AdminPort()
    proxy = kvferry(pool_with(admin, sentinel_keys(sentinels) + "; refresh_interval: 100ms"))
    client = redis_wire(proxy.port("main"))
    wait_for(lambda: [server["problem"] for server in servers_of(admin).values()] == [""] * 4, SETTLE_SECONDS, "all are known")
    changes = metric(admin, 'kvferry_topology_changes_total{pool="main"}')
    refreshes = 'kvferry_topology_refreshes_total{pool="main",result="ok"}'
    count = metric(admin, refreshes)
    wait_for(lambda: metric(admin, refreshes) >= count + 3, SETTLE_SECONDS, "the pool refreshes")

    proxy.write(pool_with(admin, sentinel_keys(sentinels).replace("watch", "wrong")))
    assert admin.request("reload", "POST")[0] == 200
    assert client.value("MSET", *("%d:key" % number for number in range(40))) == b"OK"
    proxy.wait_log("cannot refresh the topology; keeping the last one", SETTLE_SECONDS)
    assert client.value("GET", "0:key") == b"1:key"
    assert metric(admin, 'kvferry_topology_changes_total{pool="main"}') == changes


def test_offline_explain_says_what_it_cannot_know_and_agrees_with_the_server(kvferry, tmp_path, sentinels):
    file = tmp_path / "offline.yml"
    file.write_text(pool("nodes", [1], 1, protocol="redis_cluster") + pool("names", ["dns+cache.test:11211"], 2))
    text = run("explain", "-c", file, "{user}:1").stdout
    assert "slot     %d\n" % slot_of("user") in text
    assert "unknown, because the cluster assigns the slots" in text and "unknown, because the servers come from DNS" in text

    admin = AdminPort()
    proxy = kvferry(pool_with(admin, sentinel_keys(sentinels)))
    wait_for(lambda: servers_of(admin), SETTLE_SECONDS, "the topology is known")
    for key in ("a", "1:b", "22:c", "333:d"):
        shard = admin.json("explain?key=" + key)["paths"][0]["shard"]
        assert "the primary of %s, which only the Sentinels know" % shard in run("explain", "-c", proxy.file, key).stdout


def test_scripts_define_cluster_sentinel_and_group_pools(scripted, redis_wire, cluster, sentinels, group):
    pools = [
        ('mcp.pool({ at(%d) }, { protocol = "redis_cluster", refresh_interval = 1 })' % cluster.nodes[0].port,
         cluster.owner_of("lua")),
        ('mcp.pool({ at(%d, { password = "watch" }) }, { protocol = "redis_sentinel", masters = { "m2" } })'
         % sentinels.sentinels[0].port, sentinels.primary("m2")),
        ('mcp.pool({ { at(%d), at(%d, { zone = "z" }), name = "g" } }, { protocol = "redis_groups", read = "zone", zone = "z" })'
         % (group[0].port, group[1].port), group[0])]
    for text, primary in pools:
        server = scripted(SCRIPT % text)
        client = redis_wire(server.port())
        wait_for(lambda c=client, t=text: c.value("SET", "lua", t) == b"OK", SETTLE_SECONDS, "the pool serves")
        assert primary.run("GET", "lua") == text.encode()

    for backends, options, message in (
            ("at(1)", 'protocol = "redis_cluster", dist = mcp.dist_ketama', "slot map places the keys"),
            ("at(1)", 'protocol = "redis_cluster", read = "zone"', "'zone' is missing"),
            ("at(1)", 'protocol = "redis_cluster", read = "near"', "found 'near'"),
            ("at(1)", 'protocol = "redis_cluster", read = { zones = { 1 } }', "'zones' must be a mapping"),
            ("at(1)", 'protocol = "redis_sentinel"', "'masters' is missing"),
            ("at(1)", 'protocol = "redis_groups"', "list of lists"),
            ("{ at(1), at(1) }", 'protocol = "redis_groups"', "listed twice")):
        assert not server.reload_and_wait(SCRIPT % ("mcp.pool({ %s }, { %s })" % (backends, options)))
        server.wait_log(re.escape(message), SETTLE_SECONDS)


def test_a_script_uses_the_cluster_pool_of_the_file(kvferry, redis_wire, tmp_path, cluster):
    script = tmp_path / "named.lua"
    script.write_text(SCRIPT % 'mcp.named_pool("nodes")')
    proxy = kvferry("nodes: {protocol: redis_cluster, timeout: 30s, connect_timeout: 30s, check_timeout: 30s, servers: [%s]}\n"
                    % cluster.seeds[0]
                    + "kvferry:\n  workers: 1\n  lua: {file: '%s', listen: '127.0.0.1:0'}\n" % script)
    proxy.wait_log("topology found", SETTLE_SECONDS)
    client = redis_wire(proxy.port())
    for primary in cluster.primaries:
        key = cluster.key_on(primary, "named")
        assert client.value("SET", key, "v") == b"OK"
        assert primary.run("GET", key) == b"v"
