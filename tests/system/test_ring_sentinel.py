"""The port `sentinel_listen` describes the ring as Redis Sentinel describes a primary and its replicas."""

import contextlib
import socket

import pytest
import redis

from support.certificates import Authority, client_context
from support.faulty_ring import upgraded_in_place
from support.kvferry import run
from support.redis import ReplyError, request, value_of
from support.ring import engine_in_turn
from support.sentinel_ring import SentinelRing


@pytest.fixture(name="ring", scope="module")
def fixture_ring(tmp_path_factory):
    with SentinelRing(tmp_path_factory.mktemp("sentinel"), engine_in_turn(0), kind="embedded-redis") as ring:
        ring.start_all().wait_preferred_leaders()
        yield ring


def fields_of(reply) -> dict:
    return reply if isinstance(reply, dict) else dict(zip(reply[::2], reply[1::2]))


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
            assert ports("REPLICAS", "ring") == ports("SLAVES", "ring") == {each.client_port for each in ring.others(primary)}
            assert ports("SENTINELS", "ring") == {each.sentinel_port for each in ring.others(node)}
            assert sentinel.value("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "other") is None
            assert "No such master" in str(sentinel.value("SENTINEL", "MASTER", "other"))
            assert client.value("ROLE")[0] == b"master" and client.value("SET", "k", "v") == b"OK"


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


def test_a_new_primary_is_published_and_a_node_without_a_quorum_sends_its_clients_away(tmp_path):
    with SentinelRing(tmp_path, engine_in_turn(1), kind="durable-redis") as ring:
        old = ring.start_all().wait_preferred_leaders().wait_primary()
        last, other = ring.others(old)
        with ring.sentinel(last) as sentinel, ring.client(last) as client:
            assert sentinel.value("SUBSCRIBE", "+switch-master") == [b"subscribe", b"+switch-master", 1]
            ring.kill(old)
            *head, message = value_of(sentinel.receive_reply())
            assert head == [b"message", b"+switch-master"]
            assert message.decode() in ["ring 127.0.0.1 %d 127.0.0.1 %d" % (old.client_port, node.client_port)
                                        for node in (last, other)]
            assert client.value("SET", "k", "v") == b"OK"
            ring.kill(other)
            client.expect_closed()
            assert ring.primary_named_by(last) is None
        ring.start_all([old, other])
        with ring.client(ring.wait_primary()) as client:
            assert client.value("GET", "k") == b"v"


def test_the_key_tls_covers_both_ports_for_clients(tmp_path):
    authority = Authority(tmp_path / "tls")
    certificate = authority.issue("node")
    tls = "{cert: %s, key: %s}" % (certificate.cert, certificate.key)
    with SentinelRing(tmp_path, engine_in_turn(2), kind="embedded-redis", tls=tls) as ring:
        ring.start_all().wait_preferred_leaders()
        assert str(certificate.cert) in run("config", "convert", "-c", ring.nodes[0].server.file).stdout
        options = {"ssl": True, "ssl_ca_certs": str(authority.cert), "socket_timeout": 60}
        sentinels = redis.Sentinel([("127.0.0.1", node.sentinel_port) for node in ring.nodes], sentinel_kwargs=options, **options)
        ring.wait(lambda: all(each.sentinel_masters() for each in sentinels.sentinels), "the nodes name a primary")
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
    ({"sentinel_listen": "127.0.0.1:7000", "listen": "127.0.0.1:7000"}, 1, "sentinel_listen"),
    ({"tls": "{cert: missing.crt, key: missing.key}"}, 1, "missing.crt")])
def test_a_mistake_in_the_file_is_explained(tmp_path, keys, status, message):
    with SentinelRing(tmp_path, engine_in_turn(0), kind="embedded-redis") as ring:
        (tmp_path / "node.yml").write_text(ring.config(ring.nodes[0], **keys))
    done = run("check", tmp_path / "node.yml")
    assert done.returncode == status and message in done.stderr, done.stderr
