"""WAIT on a ring counts the replicas that really have the client's writes."""

import pytest

from support.faulty_ring import FaultyRing, killed, store_frozen
from support.redis import request
from support.ring import engine_in_turn


@pytest.fixture(name="ring", scope="module")
def fixture_ring(tmp_path_factory):
    with FaultyRing(tmp_path_factory.mktemp("wait"), engine_in_turn(0)) as ring:
        yield ring.start_all()


def test_all_stores_have_the_write_once_they_are_counted(ring):
    for number, node in enumerate(ring.nodes * 10):
        with ring.client(node) as client:
            client.ask(request("SET", "key", number) + request("WAIT", 2, 0), b"+OK\r\n:2\r\n")
        assert [ring.contents(each)["key"][0] for each in ring.nodes] == [b"%d" % number] * 3


@pytest.mark.parametrize("fault", [store_frozen, killed])
def test_a_replica_counts_only_when_it_has_caught_up(ring, fault):
    node, victim = ring.others(ring.wait_healthy().leader())
    with ring.client(node) as client:
        with fault(ring, victim):
            assert client.value("SET", fault.__name__, "x") == b"OK"
            assert client.value("WAIT", 1, 0) == 1
            assert client.value("WAIT", 2, 1000) == 1
            client.send(request("WAIT", 2, 0))
        assert client.receive_reply() == b":2\r\n"
        assert fault.__name__ in ring.contents(victim)


def test_an_endless_wait_can_be_unblocked_or_abandoned(ring):
    with ring.client(ring.nodes[0]) as client, ring.client(ring.nodes[0]) as other:
        number = client.value("CLIENT", "ID")
        for how, reply in (("TIMEOUT", b":"), ("ERROR", b"-UNBLOCKED")):
            client.send(request("WAIT", 3, 0))
            ring.wait(lambda: other.value("CLIENT", "UNBLOCK", number, how) == 1, "the client is unblocked")
            assert client.receive_reply().startswith(reply)
        client.send(request("WAIT", 3, 1 << 62))
        ring.wait(lambda: b"blocked_clients:1\r" in other.value("INFO"), "the client is blocked")
        client.close()
        ring.wait(lambda: b"blocked_clients:0\r" in other.value("INFO"), "the node ends the wait")


def test_bad_arguments_get_the_errors_of_a_server(ring):
    with ring.client(ring.nodes[0]) as client, ring.nodes[0].store.client() as server:
        for arguments in (["x", 1], [1, "0.5"], [1, -1]):
            assert client.command("WAIT", *arguments) == server.command("WAIT", *arguments)
        assert "use WAIT" in str(client.value("WAITAOF", 0, 1, 0))


@pytest.mark.parametrize("kind", ["embedded-redis", "durable-redis"])
def test_it_covers_all_ranges_and_datacenters(tmp_path, kind):
    with FaultyRing(tmp_path, engine_in_turn(1), {"dc/a": 2, "far/a": 2}, kind, ordering_datacenter="dc") as ring:
        ring.start_all()
        with ring.client(ring.nodes[0]) as client, ring.client(ring.nodes[2]) as remote:
            ring.fill(ring.nodes[0], 20)
            assert client.value("WAIT", 1, 0) == 1
            assert "ordering datacenter" in str(remote.value("WAIT", 1, 0))
            ring.take_down(ring.nodes[3])
            ring.fill(ring.nodes[0], 20)
            assert client.value("WAIT", 1, 200) == 0
