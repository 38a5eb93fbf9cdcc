"""At `primary_listen`, only the node that Sentinel names calls itself a primary, and the others are its replicas."""

import contextlib
import os
import re
import time
from unittest import mock

import pytest
import redis

from support.certificates import Authority
from support.faulty_ring import frozen, killed, upgraded_in_place
from support.kvferry import program
from support.redis import value_of
from support.releases import OLD_BINARY
from support.ring import engine_in_turn
from support.sentinel_ring import SentinelRing, fields_of, reply_or_none
from support.sentinel_writers import start_writer, wait_for_writes

REPLICA_FIELDS = [b"flags", b"role-reported", b"master-link-status", b"master-host", b"master-port"]


@pytest.fixture(name="ring")
def fixture_ring(tmp_path):
    with SentinelRing(tmp_path, engine_in_turn(1), kind="durable-redis", has_primary_port=True) as ring:
        yield ring


def replicas_at(ring, node) -> dict:
    listed = map(fields_of, ring.ask_sentinel(node, "SENTINEL", "REPLICAS", "ring") or [])
    return {int(each[b"port"]): [each[name].decode() for name in REPLICA_FIELDS] for each in listed}


def settled_primary(ring):
    """Waits until every running node has the role that the Sentinels give it."""
    def agreed():
        primary = ring.wait_preferred_leaders().wait_primary()
        for node in ring.running():
            with ring.named_client(node) as client:
                role = reply_or_none(client, "ROLE")
            if role != ([b"master", 0, []] if node is primary else [b"slave", b"127.0.0.1", primary.named_port, b"connected", 0]):
                return None
        return primary
    return ring.wait(agreed, "the nodes have their roles")


def test_one_node_is_the_primary_and_all_accept_writes(ring):
    primary = settled_primary(ring.start_all())
    replicas = {node.named_port: ["slave", "slave", "ok", "127.0.0.1", str(primary.named_port)] for node in ring.others(primary)}
    for node in ring.nodes:
        ring.wait(lambda node=node: replicas_at(ring, node) == replicas, "the node lists both replicas")
        assert fields_of(ring.ask_sentinel(node, "SENTINEL", "MASTER", "ring"))[b"num-slaves"] == b"2"
        assert b",slaves=2," in ring.ask_sentinel(node, "INFO")
        with ring.named_client(node) as client, ring.client(node) as ordinary:
            ring.reload(node)
            info = client.value("INFO", "replication").decode().split()
            assert info[2:-1] == (["role:master"] if node is primary else [
                "role:slave", "master_host:127.0.0.1", "master_port:%d" % primary.named_port, "master_link_status:up"]) + [
                "connected_slaves:0"]
            assert client.value("HELLO", 3)[b"role"] == (b"master" if node is primary else b"replica")
            assert client.value("INCR", "writes") == ring.nodes.index(node) + 1
            assert ordinary.value("ROLE")[0] == b"master"
    sentinels = redis.Sentinel([("127.0.0.1", node.sentinel_port) for node in ring.nodes])
    assert {port for _, port in sentinels.discover_slaves("ring")} == set(replicas)
    assert sentinels.master_for("ring").incr("writes") == 4 and sentinels.slave_for("ring").get("writes") == b"4"


def test_a_change_of_role_closes_the_connections_of_that_port_only(ring):
    old = settled_primary(ring.start_all())
    with contextlib.ExitStack() as ends:
        named, ordinary = ({node: ends.enter_context(connect(node)) for node in ring.others(old)}
                           for connect in (ring.named_client, ring.client))
        with killed(ring, old):
            new = ring.wait(lambda: (node := ring.wait_primary()) is not old and node, "another node is named")
            named[new].expect_closed()
            promoted = ring.wait(lambda: reply_or_none(client := ends.enter_context(ring.named_client(new)), "ROLE")
                                 == [b"master", 0, []] and client, "the node calls itself a primary")
        ring.wait_healthy()
        with frozen(ring, new):
            ring.wait(lambda: ring.primary_named_by(old) not in (None, new), "a third node is named")
        promoted.expect_closed()
        assert [client.value("PING") for client in ordinary.values()] == [b"PONG"] * 2
        # The successor cannot know which role its predecessor has shown.
        settled_primary(ring)
        follower = ends.enter_context(ring.named_client(new))
        assert follower.value("PING") == b"PONG"
        with upgraded_in_place(ring, new):
            follower.expect_closed()


def test_the_state_of_the_replicas_is_published(ring):
    old = settled_primary(ring.start_all())
    observer = ring.others(old)[0]
    ring.wait(lambda: [fields[0] for fields in replicas_at(ring, observer).values()] == ["slave"] * 2, "both replicas are up")
    with ring.sentinel(observer) as sentinel:
        def next_message(channel: str, node) -> str:
            while (found := [part.decode() for part in value_of(sentinel.receive_reply())[2:]])[0] != channel or not re.match(
                    r"\S+ 127.0.0.1\W%d " % node.named_port, found[1]):
                pass
            return found[1]

        assert sentinel.value("PSUBSCRIBE", "*")[0] == b"psubscribe"
        killed_at = time.monotonic()
        ring.kill(old)
        port = next_message("+switch-master", old).split()[-1]
        text = "slave 127.0.0.1:{0} 127.0.0.1 {0} @ ring 127.0.0.1 {1}".format(old.named_port, port)
        assert next_message("+sdown", old) == text
        assert replicas_at(ring, observer)[old.named_port][:3] == ["slave,s_down,disconnected", "slave", "err"]
        for seconds in (6, 12):
            assert next_message("+slave", old) == text and time.monotonic() - killed_at >= seconds
        ring.start(old)
        assert next_message("-sdown", old) == text


def test_a_node_without_the_port_is_no_replica_and_names_the_port_of_others(ring):
    """With KVFERRY_OLD_BINARY, that node runs the earlier release."""
    *others, plain = ring.nodes
    plain.named_port = plain.client_port
    with mock.patch.dict(os.environ, KVFERRY_BINARY=OLD_BINARY or str(program())):
        ring.start(plain)
    primary = ring.start_all(others).wait_preferred_leaders().wait_primary()
    replicas = {node.named_port for node in ring.others(primary)} - {plain.client_port}
    for node in others if OLD_BINARY else ring.nodes:
        ring.wait(lambda node=node: set(replicas_at(ring, node)) == replicas, "the node lists the members with the port")


def test_the_port_has_the_users_and_tls_of_listen_and_its_own_address_behind_nat(tmp_path):
    authority = Authority(tmp_path / "tls")
    certificate = authority.issue("node")
    with SentinelRing(tmp_path, engine_in_turn(2), kind="embedded-redis", has_primary_port=True,
                      tls="{cert: %s, key: %s}" % (certificate.cert, certificate.key)) as ring:
        first, second, third = ring.nodes
        ring.start(first, client_advertise="127.0.1.1:7001")
        ring.start(second, primary_advertise="nat:7002")
        ring.start(third)
        options = {"ssl": True, "ssl_ca_certs": str(authority.cert), "socket_timeout": 60}
        sentinel = redis.Redis("127.0.0.1", third.sentinel_port, **options)

        def addresses():
            with contextlib.suppress(redis.ConnectionError):
                nodes = [sentinel.sentinel_master("ring"), *sentinel.sentinel_slaves("ring")]
                return {(each["ip"], each["port"]) for each in nodes}
            return None

        outer = {("127.0.1.1", first.named_port), ("nat", 7002), ("127.0.0.1", third.named_port)}
        ring.wait_healthy().wait_preferred_leaders().wait(lambda: addresses() == outer, "the Sentinel names the outer addresses")
        assert redis.Redis("127.0.0.1", third.client_port, **options).acl_setuser("default", enabled=True, passwords="+secret")

        def is_refused():
            with contextlib.suppress(redis.AuthenticationError):
                return not redis.Redis("127.0.0.1", third.named_port, **options).ping()
            return True

        assert is_refused() and redis.Redis("127.0.0.1", third.named_port, password="secret", **options).set("k", "v")


@pytest.mark.parametrize("has_port", [True, pytest.param(False, marks=pytest.mark.slow)])
def test_stackexchange_redis_writes_through_one_node_after_a_failover_only_with_the_port(tmp_path, cleanup, has_port):
    """Writes that take turns among several nodes overtake each other."""
    with SentinelRing(tmp_path, engine_in_turn(0), kind="durable-redis", has_primary_port=has_port) as ring:
        primary = ring.start_all().wait_preferred_leaders().wait_primary()
        writer = start_writer("stackexchange", tmp_path, SENTINELS=ring.sentinels(first=ring.others(primary)[0]))
        cleanup.add(writer.kill)
        wait_for_writes({"stackexchange": writer})
        with killed(ring, primary):
            wait_for_writes({"stackexchange": writer})
        ring.wait_healthy().wait_preferred_leaders().wait_primary()
        for _ in range(30):
            wait_for_writes({"stackexchange": writer})
        recent_ports = {line.split()[-1] for line in writer.output().split("\n")[-60:-1] if line.startswith("used")}
        assert len(recent_ports) == 1 if has_port else len(recent_ports) > 1
