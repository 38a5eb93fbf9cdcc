"""At `primary_listen`, only the node that Sentinel names calls itself a primary, and the others are its replicas."""

import contextlib
import re
import time

import pytest
import redis

from support.certificates import Authority
from support.faulty_ring import frozen, killed, upgraded_in_place
from support.redis import value_of
from support.ring import engine_in_turn
from support.ring_shapes import ShapedRing, on_shapes
from support.sentinel_ring import SentinelRing, fields_of, reply_or_none
from support.sentinel_writers import start_writer, wait_for_writes

REPLICA_FIELDS = [b"flags", b"role-reported", b"master-link-status", b"master-host", b"master-port"]


@pytest.fixture(name="ring")
def fixture_ring(tmp_path, shape):
    with ShapedRing(tmp_path, shape, engine=1, workers=2) as ring:
        yield ring


def address_of(node) -> tuple:
    return node.peer_host, node.named_port


def replicas_at(ring, node) -> dict:
    listed = map(fields_of, ring.ask_sentinel(node, "SENTINEL", "REPLICAS", "ring") or [])
    return {(each[b"ip"].decode(), int(each[b"port"])): [each[name].decode() for name in REPLICA_FIELDS] for each in listed}


def settled_primary(ring):
    """Waits until every running node has the role that the Sentinels give it."""
    def agreed():
        primary = ring.wait_preferred_leaders().wait_primary()
        replica_role = [b"slave", primary.peer_host.encode(), primary.named_port, b"connected", 0]
        for node in ring.site():
            with ring.named_client(node) as client:
                role = reply_or_none(client, "ROLE")
            if role != ([b"master", 0, []] if node is primary else replica_role):
                return None
        return primary
    return ring.wait(agreed, "the nodes have their roles")


@on_shapes()
def test_one_node_is_the_primary_and_all_accept_writes(ring):
    primary = settled_primary(ring.start_all())
    replicas = {address_of(node): ["slave", "slave", "ok", *map(str, address_of(primary))] for node in ring.site(without=primary)}
    for node in ring.site():
        ring.wait(lambda node=node: replicas_at(ring, node) == replicas, "the node lists the replicas")
        assert fields_of(ring.ask_sentinel(node, "SENTINEL", "MASTER", "ring"))[b"num-slaves"] == b"%d" % len(replicas)
        assert b",slaves=%d," % len(replicas) in ring.ask_sentinel(node, "INFO")
        with ring.named_client(node) as client, ring.client(node) as ordinary:
            ring.reload(node)
            info = [word for word in client.value("INFO", "replication").decode().split() if "master_replid:" not in word]
            assert info[2:-1] == (["role:master"] if node is primary else [
                "role:slave", "master_host:" + primary.peer_host, "master_port:%d" % primary.named_port,
                "master_link_status:up"]) + ["connected_slaves:0"]
            for sections in ([], ["all"], ["server", "replication"]):
                assert re.findall(r"(?m)^role:\w+", client.value("INFO", *sections).decode()) == [info[2]]
            assert client.value("HELLO", 3)[b"role"] == (b"master" if node is primary else b"replica")
            assert client.value("INCR", "writes") == ring.nodes.index(node) + 1
            assert ordinary.value("ROLE")[0] == b"master" and b"role:master" in ordinary.value("INFO")
    sentinels = redis.Sentinel([(node.peer_host, node.sentinel_port) for node in ring.site()])
    assert set(sentinels.discover_slaves("ring")) == set(replicas)
    assert sentinels.master_for("ring").incr("writes") == int(sentinels.slave_for("ring").get("writes")) == len(ring.site()) + 1


@on_shapes()
def test_a_change_of_role_closes_the_connections_of_that_port_only(ring):
    for number, node in enumerate(ring.nodes):
        node.edit("kvferry:\n", "kvferry:\n  takeover_socket: %s/%d\n" % (ring.folder, number))
    old = settled_primary(ring.start_all())
    with contextlib.ExitStack() as ends:
        named, ordinary = ({node: ends.enter_context(connect(node)) for node in ring.site(without=old)}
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
        assert [client.value("PING") for client in ordinary.values()] == [b"PONG"] * len(ordinary)
        # The successor cannot know which role its predecessor has shown.
        settled_primary(ring)
        follower = ends.enter_context(ring.named_client(new))
        assert follower.value("PING") == b"PONG"
        with upgraded_in_place(ring, new):
            follower.expect_closed()


@on_shapes()
def test_the_state_of_the_replicas_is_published(ring):
    old = settled_primary(ring.start_all())
    observer = ring.others(old)[0]
    ring.wait(lambda: [fields[0] for fields in replicas_at(ring, observer).values()] == ["slave"] * len(ring.site(without=old)),
              "all replicas are up")
    with ring.sentinel(observer) as sentinel:
        def next_message(channel: str, node) -> str:
            while (found := [part.decode() for part in value_of(sentinel.receive_reply())[2:]])[0] != channel or not re.match(
                    r"\S+ %s\W%d " % address_of(node), found[1]):
                pass
            return found[1]

        assert sentinel.value("PSUBSCRIBE", "*")[0] == b"psubscribe"
        killed_at = time.monotonic()
        ring.kill(old)
        new = next_message("+switch-master", old).split()[-2:]
        text = "slave {0}:{1} {0} {1} @ ring {2} {3}".format(*address_of(old), *new)
        assert next_message("+sdown", old) == text
        assert replicas_at(ring, observer)[address_of(old)][:3] == ["slave,s_down,disconnected", "slave", "err"]
        for seconds in (6, 12):
            assert next_message("+slave", old) == text and time.monotonic() - killed_at >= seconds
        ring.start(old)
        assert next_message("-sdown", old) == text


def test_a_node_without_the_port_is_no_replica_and_names_the_port_of_others(tmp_path, cleanup):
    ring = SentinelRing(tmp_path, engine_in_turn(1), kind="durable-redis", has_primary_port=True)
    cleanup.add(ring.stop)
    *others, plain = ring.nodes
    plain.named_port = plain.client_port
    ring.start(plain)
    primary = ring.start_all(others).wait_preferred_leaders().wait_primary()
    replicas = {address_of(node) for node in others if node is not primary}
    for node in ring.nodes:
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
        users = "kvferry:\n  users: ['user default on >secret ~* &* +@all']\n"
        without_store_port = re.sub("(protocol: store), listen: '.*?'", r"\1", ring.config(third))
        third.server.reload(without_store_port.replace("kvferry:\n", users))

        def is_refused():
            with contextlib.suppress(redis.AuthenticationError):
                return not redis.Redis("127.0.0.1", third.named_port, **options).ping()
            return True

        ring.wait(is_refused, "the port asks for the password")
        assert redis.Redis("127.0.0.1", third.named_port, password="secret", **options).set("k", "v")


def nodes_used_after_a_failover(ring, cleanup) -> set:
    """Replays StackExchange.Redis. Writes that take turns among several nodes overtake each other."""
    primary = ring.start_all().wait_preferred_leaders().wait_primary()
    writer = start_writer("stackexchange", ring.folder, SENTINELS=ring.sentinels(first=ring.others(primary)[0]))
    cleanup.add(writer.kill)
    wait_for_writes({"stackexchange": writer})
    with killed(ring, primary):
        wait_for_writes({"stackexchange": writer})
    ring.wait_healthy().wait_preferred_leaders().wait_primary()
    for _ in range(30):
        wait_for_writes({"stackexchange": writer})
    return {line for line in writer.output().split("\n")[-60:-1] if line.startswith("used")}


@on_shapes()
def test_stackexchange_redis_writes_through_one_node_after_a_failover(ring, cleanup):
    assert len(nodes_used_after_a_failover(ring, cleanup)) == 1


@pytest.mark.slow
def test_stackexchange_redis_takes_turns_among_nodes_without_the_port(tmp_path, cleanup):
    with SentinelRing(tmp_path, engine_in_turn(0), kind="durable-redis") as ring:
        assert len(nodes_used_after_a_failover(ring, cleanup)) > 1
