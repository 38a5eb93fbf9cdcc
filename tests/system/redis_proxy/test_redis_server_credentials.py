"""`server_auth` and `server_credentials`, with real servers that each need another login or certificate."""

import json

import pytest

from support.certificates import Authority
from support.fleet_proxy import cluster_config, connect, expect_each_once, groups_config, receive, sentinel_config
from support.kvferry import pool, run
from support.process import wait_for
from support.redis_cluster import RedisCluster
from support.redis_node import SETTLE_SECONDS, RedisNode
from support.redis_sentinel import SentinelSetup

SECRET = "hunter"  # Every password has this prefix.


@pytest.fixture(name="node")
def fixture_node(tmp_path, cleanup):
    def start(*config, **options):
        node = RedisNode(tmp_path, config, **options)
        cleanup.add(node.stop)
        return node
    return start


def entries(*credentials) -> str:
    return json.dumps(credentials, default=str)


def fixed_config(nodes, **keys) -> str:
    servers = ["%s:1 s%d" % (node.address, number) for number, node in enumerate(nodes)]
    return pool("main", servers, protocol="redis", timeout="30s", connect_timeout="30s", check_timeout="30s", **keys)


def set_password(node, password):
    node.run("CONFIG", "SET", "requirepass", password)
    node.password = password


def wait_reply(client, text, *words):
    wait_for(lambda: text in str(client.value(*words)), SETTLE_SECONDS, "the reply has %r" % text)


def expect_all_connections_work(proxy):
    """Uses shared, pinned, subscribing and tracking connections to all servers."""
    client, subscriber, tracker = connect(proxy), connect(proxy), connect(proxy, version=3)
    assert tracker.value("CLIENT", "TRACKING", "on") == b"OK"
    for key in (b"%d-key" % (number * 7919) for number in range(20)):
        assert client.value("BLPOP", key, 0.001) is None
        assert tracker.value("GET", key) is None and client.value("SET", key, 1) == b"OK"
        assert receive(tracker) == [b"invalidate", [key]]
    assert subscriber.value("SUBSCRIBE", "news")[2] == 1
    expect_each_once(subscriber, lambda text: client.value("PUBLISH", "news", text))
    assert SECRET not in proxy.log() + str(client.value("KVFERRY", "CONFIG"))
    assert "WRONGPASS" not in proxy.log()


def test_clients_need_no_password_or_their_own(node, kvferry, redis_wire):
    servers = [node(password="hunter1")]
    assert connect(kvferry(fixed_config(servers, server_auth="hunter1"))).value("SET", "k", "v") == b"OK"
    client = redis_wire(kvferry(fixed_config(servers, server_auth="hunter1", redis_auth="front")).port())
    assert "NOAUTH" in str(client.value("GET", "k")) and "WRONGPASS" in str(client.value("AUTH", "hunter1"))
    assert client.value("AUTH", "front") == b"OK" and client.value("GET", "k") == b"v"


def test_each_server_receives_only_its_own_login(node, kvferry):
    servers = [node(password="hunter0"), node("user app on >hunter1 ~* &* +@all", password="other"), node(password="hunter2")]
    own = entries({"match": "s0", "password": "hunter0"}, {"match": servers[1].address, "user": "app", "password": "hunter1"})
    proxy = kvferry(fixed_config(servers, server_auth="hunter2", server_credentials=own, check_interval="50ms"))
    expect_all_connections_work(proxy)
    for server in servers:
        wait_for(lambda s=server: s.calls("ping") > 1, SETTLE_SECONDS, "health checks log in")
        assert server.run("DBSIZE") > 0 and server.run("ACL", "LOG") == []


def test_a_reload_rereads_a_password_and_keeps_it_if_the_file_is_gone(tmp_path, node, kvferry):
    server, file = node(password="hunter1"), tmp_path / "password"
    file.write_text("hunter1\n")
    proxy = kvferry(fixed_config([server], server_credentials=entries({"match": "127.0.0.0/8", "password": "file:%s" % file})))
    client = connect(proxy)
    set_password(server, "hunter2")
    server.run("CLIENT", "KILL", "TYPE", "normal")
    wait_reply(client, "credentials rejected", "GET", "k")
    file.write_text("hunter2\n")
    proxy.reload()
    wait_reply(client, "OK", "SET", "k", "v")
    file.unlink()
    proxy.reload()
    proxy.wait_log("server_credentials: ", SETTLE_SECONDS)
    assert client.value("GET", "k") == b"v" and SECRET not in proxy.log()


def test_each_server_has_its_own_certificates(tmp_path, node, kvferry, redis_wire):
    first, second = Authority(tmp_path, "first"), Authority(tmp_path, "second")
    servers = [node("tls-auth-clients yes", tls=authority) for authority in (first, second)]
    one, two = first.issue("one"), second.issue("two")

    def config(certificate):
        own = entries(
            {"match": "s0", "tls": {"cert": one.cert, "key": one.key}},
            {"match": "s1", "tls": {"ca": second.cert, "cert": certificate.cert, "key": certificate.key}})
        return fixed_config(servers, tls="{ca: %s}" % first.cert, check_interval="50ms", server_retry_timeout="50ms",
                            server_credentials=own)
    expect_all_connections_work(kvferry(config(two)))
    proxy = kvferry(config(one))
    client = redis_wire(proxy.port(), seconds=SETTLE_SECONDS)
    assert "UNAVAIL" in str(client.value("DBSIZE"))
    proxy.reload(config(two))
    wait_for(lambda: client.value("DBSIZE") == 20, SETTLE_SECONDS, "the new certificate is in use")


def test_a_pool_may_mix_plain_and_tls_servers(tmp_path, node, kvferry):
    authority = Authority(tmp_path)
    own = entries({"match": "s1", "tls": {"ca": authority.cert}})
    expect_all_connections_work(kvferry(fixed_config([node(), node(tls=authority)], server_credentials=own)))


def test_a_passthrough_client_never_gets_the_login_of_the_proxy(node, kvferry, redis_wire):
    server = node("user reader on >pw ~* +@read +ping", password="hunter1")
    own = entries({"match": "s0", "password": "hunter1"})
    proxy = kvferry(fixed_config([server], auth_mode="passthrough", server_credentials=own))
    assert "NOAUTH" in str(redis_wire(proxy.port()).value("GET", "k"))
    reader = redis_wire(proxy.port(), "reader", "pw")
    assert reader.value("GET", "k") is None and "NOPERM" in str(reader.value("SET", "k", 1))


def test_cluster_nodes_are_matched_by_address(tmp_path, kvferry):
    with RedisCluster(tmp_path, primaries=2, password="hunter1") as cluster:
        set_password(cluster.nodes[1], "hunter2")
        own = entries(*({"match": node.address, "password": node.password} for node in cluster.nodes))
        expect_all_connections_work(kvferry(cluster_config(cluster, server_credentials=own)))


def test_the_name_of_a_master_or_group_covers_its_replicas(tmp_path, kvferry):
    with SentinelSetup(tmp_path, password="hunter1") as fleet:
        clients = [connect(kvferry(config)) for config in (
            sentinel_config(fleet, read="replica", server_credentials=entries({"match": "main", "password": "hunter1"})),
            groups_config([fleet.servers["main"]], read="replica", role_source="probe",
                          server_credentials=entries({"match": "g0", "password": "hunter1"})))]
        fleet.primary().run("SET", "k", "replicated")
        for client in clients:
            wait_reply(client, "replicated", "GET", "k")
        promoted = fleet.failover()
        wait_for(lambda: clients[0].value("SET", "k", "new") == b"OK" and promoted.run("GET", "k") == b"new", SETTLE_SECONDS,
                 "writes reach the new primary")


@pytest.mark.parametrize("lines", [
    "server_auth: hunter1\n  server_credentials: [{match: s, password: hunter2}]",
    "server_auth: [hunter1]",
    "server_auth hunter1",
    "server_credentials: hunter1",
    "server_credentials: [hunter1]",
    "server_credentials: {s: hunter1}",
    "server_credentials:\n  - s: hunter1",
    "server_credentials:\n  - {match: none, password: hunter1}",
    "server_credentials:\n  - {match: s, pasword: hunter1}",
    "server_credentials:\n  - {match: s, password: a,hunter1}",
])
def test_neither_config_show_nor_its_errors_print_a_password(tmp_path, lines):
    file = tmp_path / "pool.yml"
    file.write_text("main:\n  protocol: redis\n  listen: 127.0.0.1:0\n  servers: [127.0.0.1:1:1 s]\n  %s\n" % lines)
    done = run("config", "show", "-c", file)
    assert ("***" in done.stdout or "pool.yml:" in done.stderr) and SECRET not in done.stdout + done.stderr
