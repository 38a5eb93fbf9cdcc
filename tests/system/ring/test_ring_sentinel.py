"""The port `sentinel_listen`. Without `primary_listen`, it describes the ring as a primary without replicas.

The tests of its protocol and its settings take no shape, because they need files that `ring init` does not write.
"""

import contextlib
import re
import socket

import pytest
import redis

from support import namespaces
from support.certificates import Authority, client_context
from support.faulty_ring import cannot_accept, cut_from_one, frozen, upgraded_in_place
from support.kvferry import run
from support.redis import ReplyError, request, value_of
from support.ring import engine_in_turn
from support.ring_shapes import ShapedRing, on_shapes
from support.sentinel_ring import SentinelRing, fields_of, reply_or_none


@pytest.fixture(name="ring", scope="module")
def fixture_ring(tmp_path_factory):
    with SentinelRing(tmp_path_factory.mktemp("sentinel"), engine_in_turn(0), kind="embedded-redis") as ring:
        ring.start_all().wait_preferred_leaders().wait_primary()
        yield ring


@pytest.mark.xdist_group("sentinel")
@pytest.mark.parametrize("version", [2, 3])
def test_all_nodes_describe_the_same_primary(ring, version):
    primary = ring.wait_primary()
    for node in ring.nodes:
        with ring.sentinel(node, version=version) as sentinel, ring.client(node) as client:
            def ports(*words, ask=sentinel.value):
                return {int(fields_of(each)[b"port"]) for each in ask("SENTINEL", *words)}

            assert sentinel.value("CLIENT", "SETINFO", "LIB-NAME", "test") == b"OK"
            described = sentinel.value("SENTINEL", "MASTER", "ring")
            assert isinstance(described, dict) == (version == 3)
            assert {b"name": b"ring", b"flags": b"master", b"num-other-sentinels": b"2"}.items() <= fields_of(described).items()
            assert ports("MASTERS") == {primary.client_port}
            # Each node calls itself a primary, so clients would reject it as a replica.
            assert ports("REPLICAS", "ring") == ports("SLAVES", "ring") == set() and fields_of(described)[b"num-slaves"] == b"0"
            assert b"connected_slaves:0" in client.value("INFO", "replication")
            assert ports("SENTINELS", "ring") == {each.sentinel_port for each in ring.others(node)}
            assert sentinel.value("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "other") is None
            assert "No such master" in str(sentinel.value("SENTINEL", "MASTER", "other"))
            assert client.value("ROLE")[0] == b"master" and client.value("SET", "k", "v") == b"OK"


@pytest.mark.xdist_group("sentinel")
def test_the_port_accepts_the_options_that_libraries_set_on_every_connection(ring):
    with ring.sentinel(ring.nodes[0]) as sentinel:
        assert sentinel.value("CLIENT", "GETNAME") is None
        assert sentinel.value("HELLO", 3, "AUTH", "setname", "secret", "SETNAME", "app")[b"mode"] == b"sentinel"
        assert sentinel.value("CLIENT", "GETNAME") == b"app"
        for option in ("TRACKING ON OPTIN", "CACHING YES", "NO-EVICT ON", "NO-TOUCH ON", "CAPA redirect", "SETNAME other"):
            assert sentinel.value("CLIENT", *option.split()) == b"OK", option
        assert sentinel.value("CLIENT", "GETNAME") == b"other"


@pytest.mark.xdist_group("sentinel")
def test_the_requests_of_redis_exporter_show_a_healthy_ring(ring):
    primary = ring.wait_primary()
    with ring.sentinel(ring.nodes[0]) as sentinel:
        assert sentinel.value("CLIENT", "SETNAME", "redis_exporter") == b"OK"
        # The exporter goes on without these, which Redis Sentinel refuses too.
        for words in ("CONFIG GET *", "LATENCY LATEST", "LATENCY HISTOGRAM", "SLOWLOG LEN", "SLOWLOG GET 1"):
            assert isinstance(sentinel.value(*words.split()), ReplyError)
        info = sentinel.value("INFO", "ALL").decode()
        assert "# Sentinel" in info
        assert "master0:name=ring,status=ok,address=127.0.0.1:%d,slaves=0,sentinels=3\r\n" % primary.client_port in info
        assert [fields_of(each)[b"quorum"] for each in sentinel.value("SENTINEL", "MASTERS")] == [b"2"]
        assert sentinel.value("SENTINEL", "CKQUORUM", "ring").startswith(b"OK 3 usable Sentinels.")
        assert "No such master" in str(sentinel.value("SENTINEL", "CKQUORUM", "other"))
        others = [fields_of(each) for each in sentinel.value("SENTINEL", "SENTINELS", "ring")]
        assert [each[b"flags"] for each in others] == [b"sentinel"] * 2
        assert [each[b"runid"] for each in others] == [ring.ask_sentinel(node, "SENTINEL", "MYID") for node in ring.nodes[1:]]


@pytest.mark.xdist_group("sentinel")
def test_a_connection_that_never_finishes_a_request_is_closed_and_an_idle_one_stays(ring):
    with contextlib.ExitStack() as ends:
        idle, silent, stalled = (ends.enter_context(ring.sentinel(ring.nodes[0])) for _ in range(3))
        assert idle.value("PING") == stalled.value("PING") == b"PONG"
        stalled.send(request("PING")[:-1])
        silent.expect_closed()
        stalled.expect_closed()
        assert idle.value("PING") == b"PONG"


def test_idle_connections_lock_no_client_out_of_either_port(tmp_path):
    limit = 20
    ring = SentinelRing(tmp_path, engine_in_turn(1), racks={"dc/a": 1}, kind="embedded-redis")
    with ring, contextlib.ExitStack() as ends:
        node = ring.start_all().wait_primary()
        with ring.client(node) as client:
            assert client.value("CONFIG", "SET", "maxclients", limit) == b"OK"
        active, idle = ends.enter_context(ring.sentinel(node)), []
        for _ in range(2 * limit):
            idle.append(ends.enter_context(ring.sentinel(node)))
            assert idle[-1].value("SUBSCRIBE", "+switch-master")[0] == b"subscribe"
            assert active.value("PING") == b"PONG"
        idle[0].expect_closed()
        for _ in range(limit // 2 - 1):
            assert ends.enter_context(ring.client(node)).value("SET", "k", "v") == b"OK"
        assert ring.primary_named_by(node) is node


@pytest.mark.xdist_group("sentinel")
@pytest.mark.parametrize("words", [["GET", "k"], ["SET", "k", "x"], ["EVAL", "return 1", 0], ["PUBLISH", "+switch-master", "x"],
                                   ["SENTINEL", "FAILOVER", "ring"], ["SENTINEL", "MASTER"], ["HELLO", 4], ["x\r\n+OK"]])
def test_the_port_serves_no_data_and_takes_no_orders(ring, words):
    with ring.sentinel(ring.nodes[0]) as sentinel:
        assert isinstance(sentinel.value(*words), ReplyError)
        assert sentinel.value("PING") == b"PONG"


@pytest.mark.xdist_group("sentinel")
@pytest.mark.parametrize("data", [b"*x\r\n", b"*1\r\n:1\r\n", b"*100000\r\n", b"*1\r\n$500000000\r\n", b"a" * 70000, b'"\r\n'],
                         ids=lambda data: repr(data[:20]))
def test_a_malformed_or_oversized_request_gets_an_error_and_ends_its_connection(ring, data):
    with ring.sentinel(ring.nodes[0]) as sentinel:
        sentinel.send(data)
        assert sentinel.receive_reply().startswith(b"-ERR Protocol error")
        sentinel.expect_closed()
    assert ring.primary_named_by(ring.nodes[0])


@pytest.mark.xdist_group("sentinel")
def test_subscriptions_above_the_limit_are_refused_and_the_others_stay(ring):
    with ring.sentinel(ring.nodes[0]) as sentinel:
        assert [sentinel.value("SUBSCRIBE", number)[2] for number in range(64)] == list(range(1, 65))
        assert "1 to 64 short subscriptions" in str(sentinel.value("SUBSCRIBE", "more"))
        assert sentinel.value("UNSUBSCRIBE", 0) == [b"unsubscribe", b"0", 63]


def test_the_port_outlasts_a_reload_and_an_upgrade_in_place(tmp_path):
    with SentinelRing(tmp_path, engine_in_turn(0), kind="durable-redis") as ring:
        node = ring.start_all().wait_preferred_leaders().wait_primary()
        with ring.sentinel(node) as sentinel:
            ring.reload(node)
            node.server.reload(ring.config(node, sentinel_name="other"))
            node.server.wait_log("restart it to change it", 20)
            assert fields_of(sentinel.value("SENTINEL", "MASTER", "ring"))[b"name"] == b"ring"
        with upgraded_in_place(ring, node), ring.client(ring.wait_primary()) as client:
            assert client.value("SET", "k", "v") == b"OK"


@on_shapes()
def test_a_new_primary_is_published_and_a_node_without_a_quorum_sends_its_clients_away(tmp_path, shape):
    with ShapedRing(tmp_path, shape, workers=2) as ring:
        old = ring.start_all().wait_preferred_leaders().wait_primary()
        last, *others = ring.site(without=old)
        with ring.sentinel(last) as sentinel, ring.client(last) as client:
            assert sentinel.value("SUBSCRIBE", "+switch-master") == [b"subscribe", b"+switch-master", 1]
            ring.kill(old)
            *head, message = value_of(sentinel.receive_reply())
            assert head == [b"message", b"+switch-master"]
            assert message.decode() in ["ring %s %d %s %d" % (old.peer_host, old.named_port, node.peer_host, node.named_port)
                                        for node in ring.site()]
            assert client.value("SET", "k", "v") == b"OK"
            ring.crash(*others)
            client.expect_closed()
            sentinel.expect_closed()
        refusal = ring.wait(lambda: ring.refusal_of(last), "the node turns clients away")
        assert refusal.startswith("LOADING this ring node cannot serve (no_quorum)")
        assert ring.ask_sentinel(last, "HELLO", 3) is None and ring.readiness(last) == "no_quorum"
        ring.start_all([old, *others])
        with ring.client(ring.wait_primary()) as client:
            may_lose_all_replicas = shape == ("memory", "several_ranges")
            assert client.value("GET", "k") in ([b"v", None] if may_lose_all_replicas else [b"v"])


def test_a_follower_that_loses_its_peers_announces_nothing_and_admits_clients_again_at_dc_one(tmp_path):
    with SentinelRing(tmp_path, engine_in_turn(0), kind="embedded-redis") as ring:
        leader = ring.start_all().wait_preferred_leaders().wait_primary()
        lone, other = ring.others(leader)
        with ring.sentinel(lone) as sentinel, ring.client(lone) as client:
            assert client.value("SET", "k", "v") == b"OK"
            ring.wait_stored({"k": b"v"}, [lone])
            assert sentinel.value("SUBSCRIBE", "+switch-master")[0] == b"subscribe"
            # The leader stops last, or the two followers could elect and announce a new one in between.
            with frozen(ring, other), frozen(ring, leader):
                assert sentinel.replies_before(b"") == [b""]
                client.expect_closed()
                # Each worker closes its clients and begins to refuse by itself, so another one may still be a moment behind.
                assert "no_quorum" in ring.wait(lambda: ring.refusal_of(lone), "the node turns clients away")
                assert run("ring", "status", "127.0.0.1:%d" % lone.console_port).returncode == 1
                lone.console("/set_consistency/read/dc_one")
                with ring.wait(lambda: ring.admitted_client(lone), "the node admits clients") as reader:
                    assert reader.value("GET", "k") == b"v"
                assert ring.ask_sentinel(lone, "PING") is None


@on_shapes()
def test_a_node_that_starts_alone_turns_clients_away_until_its_peers_run(tmp_path, shape):
    with ShapedRing(tmp_path, shape, engine=1, workers=2) as ring:
        first, *others = ring.nodes
        ring.start(first)
        assert ring.ask_sentinel(first, "PING") is None
        ring.wait(lambda: "(%s)" % ring.readiness(first) in ring.refusal_of(first), "the node turns clients away with its state")
        ring.start_all(others).wait_primary()
        with ring.client(first) as client:
            assert client.value("SET", "k", "v") == b"OK"


def test_the_loss_of_some_keys_fails_ckquorum_but_moves_no_client(tmp_path):
    with SentinelRing(tmp_path, engine_in_turn(0), racks={"dc/a": 2}, kind="embedded-redis") as ring:
        node, other = ring.start_all().nodes
        ring.wait(lambda: ring.ask_sentinel(node, "PING"), "the node names a primary")
        with ring.client(node) as client:
            ring.kill(other)
            ring.wait(lambda: str(ring.ask_sentinel(node, "SENTINEL", "CKQUORUM", "ring")).startswith("NOQUORUM"),
                      "CKQUORUM fails")
            ring.wait(lambda: ring.primary_named_by(node) is node, "the survivor is the primary")
            assert reply_or_none(client, "PING") == b"PONG"


def test_a_node_that_its_peers_cannot_connect_to_turns_clients_away_unless_one_of_them_can(tmp_path):
    if refusal := namespaces.refusal():
        pytest.skip("no namespaces can be made here (%s)" % refusal)
    with SentinelRing(tmp_path, engine_in_turn(1), kind="embedded-redis", has_network=True, timeout=1000) as ring:
        primary = ring.start_all().wait_preferred_leaders().wait_primary()
        node = ring.others(primary)[0]
        with cannot_accept(ring, node):
            assert "no_quorum" in ring.wait(lambda: ring.refusal_of(node), "the node turns clients away")
            assert ring.readiness(node) == "no_quorum" and ring.ask_sentinel(node, "PING") is None
            assert "firewall" in ring.report(node)["blocked_by"]
            assert [ring.readiness(other) for other in ring.others(node)] == ["ready"] * 2
        ring.wait_healthy().wait_primary()
        with cut_from_one(ring, node), ring.client(node) as client:
            ring.wait_state(ring.others(node)[0], "down", seen_by=[node])
            ring.wait_primary()
            assert client.value("SET", "k", "v") == b"OK" and ring.readiness(node) == "ready"


def test_all_nodes_name_the_addresses_that_a_node_has_behind_nat(tmp_path):
    with SentinelRing(tmp_path, engine_in_turn(0), kind="embedded-redis") as ring:
        first, second, third = ring.nodes
        ring.start(first, client_advertise="127.0.1.1")
        ring.start(second, client_advertise="'[::1]:7002'", sentinel_advertise="localhost:7102")
        ring.start(third, client_advertise="127.0.1.3:7003")
        data = {first: ("127.0.1.1", first.client_port), second: ("::1", 7002), third: ("127.0.1.3", 7003)}
        sentinels = {first: ("127.0.1.1", first.sentinel_port), second: ("localhost", 7102),
                     third: ("127.0.1.3", third.sentinel_port)}

        def listed(node, *words):
            instances = map(fields_of, ring.ask_sentinel(node, "SENTINEL", *words) or [])
            return {(each[b"ip"].decode(), int(each[b"port"])) for each in instances}

        def all_name_the_leader():
            return all(listed(node, "MASTERS") == {data[ring.leader()]} for node in ring.running())

        ring.wait_healthy().wait_preferred_leaders().wait(all_name_the_leader, "all nodes name the leader's outer address")
        for node in ring.nodes:
            assert listed(node, "SENTINELS", "ring") == {sentinels[other] for other in ring.others(node)}
        leader = ring.leader()
        with ring.sentinel(ring.others(leader)[0]) as sentinel:
            assert sentinel.value("SUBSCRIBE", "+switch-master")[0] == b"subscribe"
            ring.kill(leader)
            message = value_of(sentinel.receive_reply())[2].decode()
        assert {(host, int(port)) for host, port in re.findall(r" (\S+) (\d+)", message)} < set(data.values())
        ring.wait(all_name_the_leader, "all nodes name the new leader's outer address")


def test_the_key_tls_covers_both_ports_for_clients(tmp_path):
    authority = Authority(tmp_path / "tls")
    certificate = authority.issue("node")
    tls = "{cert: %s, key: %s}" % (certificate.cert, certificate.key)
    with SentinelRing(tmp_path, engine_in_turn(2), kind="embedded-redis", tls=tls) as ring:
        ring.start_all().wait_preferred_leaders()
        assert str(certificate.cert) in run("config", "convert", "-c", ring.nodes[0].server.file).stdout
        options = {"ssl": True, "ssl_ca_certs": str(authority.cert), "socket_timeout": 60}
        sentinels = redis.Sentinel([("127.0.0.1", node.sentinel_port) for node in ring.nodes], sentinel_kwargs=options, **options)

        def all_name_a_primary():
            with contextlib.suppress(redis.ConnectionError):
                return all(each.sentinel_masters() for each in sentinels.sentinels)
            return False

        ring.wait(all_name_a_primary, "the nodes name a primary")
        client = sentinels.master_for("ring")
        assert client.set("k", "v") and client.get("k") == b"v"
        for port in (ring.nodes[0].client_port, ring.nodes[0].sentinel_port):
            with socket.create_connection(("127.0.0.1", port), 60) as plain:
                plain.sendall(request("PING"))
                with contextlib.suppress(ConnectionError):
                    assert b"PONG" not in plain.recv(100)
            with socket.create_connection(("127.0.0.1", port), 60) as plain, pytest.raises(OSError, match="CERTIFICATE_VERIFY"):
                client_context(Authority(tmp_path / "other")).wrap_socket(plain, server_hostname="localhost")


@pytest.mark.parametrize("keys, status, message", [
    ({"convergence": "off", "repair_interval": None}, 1, "needs a ring for Redis clients"),
    ({"sentinel_name": "two words"}, 1, "cannot contain a space"),
    ({"sentinel_listen": None}, 0, "has no effect without"),
    ({"sentinel_listen": None, "client_advertise": "nat"}, 0, "'client_advertise' has no effect without"),
    ({"client_advertise": "0.0.0.0"}, 1, "clients cannot connect to '0.0.0.0' of 'client_advertise'"),
    ({"client_advertise": "two words"}, 1, "clients cannot connect"),
    ({"sentinel_advertise": "nat:70000"}, 1, "of 'sentinel_advertise'"),
    ({"sentinel_listen": "127.0.0.1:7000", "listen": "127.0.0.1:7000"}, 1, "sentinel_listen"),
    ({"sentinel_listen": None, "primary_listen": "127.0.0.1:7000"}, 1, "'primary_listen' needs 'sentinel_listen'"),
    ({"primary_listen": "127.0.0.1:7000", "listen": "127.0.0.1:7000"}, 1, "primary_listen"),
    ({"primary_advertise": "nat"}, 0, "'primary_advertise' has no effect without 'primary_listen'"),
    ({"primary_listen": "127.0.0.1:7000", "primary_advertise": "0.0.0.0"}, 1, "of 'primary_advertise'"),
    ({"tls": "{cert: missing.crt, key: missing.key}"}, 1, "missing.crt")])
def test_a_mistake_in_the_file_is_explained(tmp_path, keys, status, message):
    with SentinelRing(tmp_path, engine_in_turn(0), kind="embedded-redis") as ring:
        (tmp_path / "node.yml").write_text(ring.config(ring.nodes[0], **keys))
    done = run("check", tmp_path / "node.yml")
    assert done.returncode == status and message in done.stderr, done.stderr
