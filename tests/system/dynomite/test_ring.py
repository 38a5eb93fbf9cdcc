"""Rings of kvferry nodes from Dynomite's files, with real redis-servers behind them."""

import json
import urllib.error
import urllib.request

import pylibmc
import pytest
import redis as redis_py
from pymemcache.client.base import Client as PyMemcache

from support.dnode_peer import PeerConnection, PeerNode
from support.kvferry import Kvferry
from support.memcached import Memcached
from support.process import wait_for
from support.redis import RedisWire, ReplyError, bulk, request
from support.ring import Ring
from support.wire import Wire

RACKS = {"east/a": 2, "east/b": 1, "east/c": 1, "west/a": 1, "west/b": 1}
KEYS = ["key:%d" % number for number in range(60)]


@pytest.fixture(scope="module")
def ring(tmp_path_factory, io):
    with Ring(tmp_path_factory.mktemp("ring"), io, RACKS) as made:
        made.wait_connected()
        yield made


def values_in(node, keys):
    with node.store.client() as client:
        return [client.value("GET", key) for key in keys]


def copies_of(ring_, key: str) -> int:
    return sum(value is not None for node in ring_.nodes for value in values_in(node, [key]))


def test_each_rack_has_one_copy_of_each_key(ring):
    with ring.nodes[0].client() as client:
        for key in KEYS:
            assert client.command("SET", "copy-" + key, "1") == b"+OK\r\n"
    # Other datacenters get writes after the client has its answer.
    wait_for(lambda: all(copies_of(ring, "copy-" + key) == len(RACKS) for key in KEYS), 10, "all copies are there")


def test_every_node_answers_for_all_keys(ring):
    with ring.nodes[1].client() as client:
        for key in KEYS:
            client.ask(request("SET", "any-" + key, key), b"+OK\r\n")
    wait_for(lambda: all(copies_of(ring, "any-" + key) == len(RACKS) for key in KEYS), 10, "all copies are there")
    for node in ring.nodes:
        with node.client() as client:
            assert [client.value("GET", "any-" + key) for key in KEYS] == [key.encode() for key in KEYS]


def test_commands_of_several_keys_are_divided_and_merged(ring):
    with ring.nodes[0].client() as client:
        pairs = [word for key in KEYS for word in ("many-" + key, key)]
        client.ask(request("MSET", *pairs), b"+OK\r\n")
        names = ["many-" + key for key in KEYS]
        assert client.value("MGET", *names, "nothing") == [key.encode() for key in KEYS] + [None]
        assert client.value("EXISTS", *names) == len(KEYS)
        assert client.value("DEL", *names) == len(KEYS)
        assert client.value("MGET", *names) == [None] * len(KEYS)


def test_replies_of_a_pipeline_keep_their_order(ring):
    with ring.nodes[2].client() as client:
        client.send(b"".join(request("SET", "line-" + key, key) + request("GET", "line-" + key) + request("ECHO", key) for key in KEYS))
        for key in KEYS:
            assert client.receive_reply() == b"+OK\r\n"
            assert client.receive_reply() == bulk(key.encode())
            assert client.receive_reply() == bulk(key.encode())


def test_large_values_get_everywhere(ring):
    value = bytes(range(256)) * 8192
    with ring.nodes[0].client(seconds=20) as client:
        client.ask(request("SET", "large", value), b"+OK\r\n")
        wait_for(lambda: copies_of(ring, "large") == len(RACKS), 20, "all copies are there")
    for node in ring.nodes:
        with node.client(seconds=20) as client:
            assert client.value("GET", "large") == value


def test_clients_may_speak_version_three(ring):
    with ring.nodes[0].client(version=3) as client:
        client.ask(request("HSET", "hash", "field", "value"), b":1\r\n")
        assert client.value("HGETALL", "hash") == {b"field": b"value"}
        client.ask(request("GET", "nothing"), b"_\r\n")


def test_redis_py_works_with_its_defaults(ring):
    client = redis_py.Redis(port=ring.nodes[3].client_port)
    assert client.set("py", "1") and client.incr("py") == 2 and client.get("py") == b"2"
    pipeline = client.pipeline(transaction=False)
    for key in KEYS:
        pipeline.set("py-" + key, key).get("py-" + key)
    assert pipeline.execute() == [answer for key in KEYS for answer in (True, key.encode())]
    client.close()


def test_other_nodes_may_ask_a_node_directly(ring):
    first = ring.nodes[0]
    with PeerConnection(("127.0.0.1", first.peer_port)) as peer:
        assert peer.ask(request("SET", "direct", "1")) == b"+OK\r\n"
        assert peer.ask(request("GET", "direct")) == bulk(b"1")
    assert values_in(first, ["direct"]) == [b"1"]


def test_another_configuration_needs_a_restart(ring):
    server = ring.nodes[0].server
    server.reload(ring.config(ring.nodes[0], hash="md5"))
    server.wait_log("reload failed.*restart it to change it")
    server.reload(ring.config(ring.nodes[0]))
    with ring.nodes[0].client() as client:
        client.expect_in_step()


def test_tools_of_dynomite_find_what_they_look_for(ring):
    node = ring.nodes[0]
    assert node.console("/ping") == "OK\r\n"
    info = json.loads(node.console("/info"))
    assert list(info)[:7] == ["service", "source", "version", "uptime", "timestamp", "rack", "dc"]
    assert (info["service"], info["rack"], info["dc"]) == ("dynomite", "a", "east")
    assert info["dyn_o_mite"]["peer_connections"] > 0
    assert node.store.address in info["dyn_o_mite"]
    described = json.loads(node.console("/cluster_describe"))
    racks = {(dc["name"], rack["name"]): len(rack["servers"]) for dc in described["dcs"] for rack in dc["racks"]}
    assert racks == {tuple(place.split("/")): count for place, count in RACKS.items()}


def test_operators_change_levels_while_a_node_runs(ring):
    node = ring.nodes[0]
    assert node.console("/get_consistency") == "Read Consistency: DC_ONE\r\nWrite Consistency: DC_ONE\r\n"
    assert node.console("/set_consistency/read/dc_quorum") == "OK\r\n"
    assert "Read Consistency: DC_QUORUM" in node.console("/get_consistency")
    node.console("/set_consistency/read/DC_ONE")
    with pytest.raises(urllib.error.HTTPError, match="400"):
        node.console("/set_consistency/read/most")
    strange = urllib.request.Request("http://127.0.0.1:%d/peer/down/127.0.0.1" % node.console_port, headers={"Sec-Fetch-Site": "cross-site"})
    with pytest.raises(urllib.error.HTTPError, match="403"):
        urllib.request.urlopen(strange, timeout=5)


def test_a_client_has_levels_of_its_own(ring):
    for number, node in enumerate(ring.nodes[:4]):
        with node.store.client() as store:
            store.ask(request("SET", "own-level", number), b"+OK\r\n")
    with ring.nodes[0].client() as client, ring.nodes[0].client() as other:
        client.ask(request("dyno_config:conn_consistency", "dc_safe_quorum"), b"+OK\r\n")
        assert "Failed to achieve Quorum" in str(client.value("GET", "own-level"))
        assert other.value("GET", "own-level") in (b"0", b"1")
        assert isinstance(client.value("DYNO_CONFIG:CONN_CONSISTENCY", "ALL"), ReplyError)


def test_a_node_that_is_held_down_is_asked_nothing(ring):
    first = ring.nodes[0]
    with first.client() as client:
        assert first.console("/peer/down/127.0.0.1") == "OK\r\n"
        try:
            # Workers hear of it a moment after the console has answered.
            wait_for(lambda: {str(client.value("SET", "held-" + key, "1")) for key in KEYS} == {"b'OK'", "ERR Peer: Peer Node is down"}, 5, "keys of others are refused")
        finally:
            first.console("/peer/reset/all")
        wait_for(lambda: client.value("MSET", *[word for key in KEYS for word in ("held-" + key, "2")]) == b"OK", 5, "all nodes are asked again")


def test_a_dead_node_is_stood_in_for(tmp_path, io):
    with Ring(tmp_path, io, {"dc/a": 2, "dc/b": 2, "dc/c": 1}, read_consistency="DC_SAFE_QUORUM", write_consistency="DC_SAFE_QUORUM") as ring_:
        ring_.wait_connected()
        with ring_.nodes[0].client() as client:
            for key in KEYS:
                client.ask(request("SET", key, "before"), b"+OK\r\n")
            dead = ring_.nodes[2]
            dead.server.process.kill()
            for key in KEYS:
                client.ask(request("SET", key, "after"), b"+OK\r\n")
                assert client.value("GET", key) == b"after"
            ring_.start(dead)
            ring_.wait_connected()
            client.ask(request("SET", "again", "1"), b"+OK\r\n")


def test_a_node_of_the_c_implementation_is_part_of_the_ring(tmp_path, io):
    """What kvferry sends to it is taken by the test's own node, which complains of all that a C node would stumble over."""
    with Ring(tmp_path, io, {"dc/a": 1, "dc/b": 1}, played=[1], write_consistency="DC_SAFE_QUORUM") as ring_:
        ours, played = ring_.nodes
        with PeerNode(store_port=played.store.port, port=played.peer_port) as node:
            ring_.wait_connected(1)
            with ours.client() as client:
                for key in KEYS:
                    client.ask(request("SET", key, key), b"+OK\r\n")
                assert values_in(played, KEYS) == [key.encode() for key in KEYS]
            assert node.complaints == []


def test_requests_without_their_node_are_told_so(tmp_path, io):
    with Ring(tmp_path, io, {"dc/a": 2}, played=[1]) as ring_:
        with ring_.nodes[0].client() as client:
            outcomes = [client.value("SET", key, "1") for key in KEYS]
            assert b"OK" in outcomes
            errors = {str(outcome) for outcome in outcomes if isinstance(outcome, ReplyError)}
            assert errors == {"ERR Peer: Peer Node is not connected"}
            client.expect_in_step()


def test_nodes_learn_of_each_other(tmp_path, io):
    """All but the first node know only that one at first."""
    with Ring(tmp_path, io, {"dc/a": 2, "dc/b": 1}, gossips=True, gos_interval=300) as ring_:
        ring_.wait_connected()
        with ring_.nodes[2].client() as client:
            wait_for(lambda: "not connected" not in str(client.value("MSET", *[word for key in KEYS for word in (key, "1")])), 10, "all nodes are known")
        wait_for(lambda: all(copies_of(ring_, key) == 2 for key in KEYS), 10, "all copies are there")
        for node in ring_.nodes:
            described = node.console("/cluster_describe")
            assert all('"%s"' % other.peer_host in described for other in ring_.nodes)


def test_a_node_hears_that_another_has_taken_its_token(tmp_path, io):
    """The old one is frozen until the others have closed their connections to it."""
    with Ring(tmp_path, io, {"dc/a": 1, "dc/b": 2}, played=[2], gossips=True, gos_interval=100) as ring_:
        first, old, new = ring_.nodes
        wait_for(lambda: first.metrics()['kvferry_ring_events_total{event="peer_gossip"}'] > 10, 30, "the old node has settled")
        old.server.process.freeze()
        try:
            new.token = old.token
            ring_.start(new)
            wait_for(lambda: new.metrics()['kvferry_ring_events_total{event="peer_gossip"}'] > 20, 30, "the new node has settled")
        finally:
            old.server.process.thaw()
        old.server.wait_log("another node has taken this node's tokens", 30)
        assert '"%s"' % new.peer_host in first.console("/cluster_describe")
        with old.client() as client:
            wait_for(lambda: b"state does not allow" in client.command("GET", "k"), 30, "the old node has stopped serving")
            assert all(b"state does not allow" in client.command("SET", key, "lost") for key in KEYS)
        assert "JOINING" in old.console("/state/get_state")
        assert values_in(first, KEYS) == values_in(old, KEYS) == [None] * len(KEYS)


@pytest.fixture(scope="module")
def memcached_ring(tmp_path_factory, io):
    with Ring(tmp_path_factory.mktemp("memcached"), io, RACKS, store=Memcached, timeout=2000) as made:
        made.wait_connected()
        yield made


def items_in(node, key: str) -> bytes:
    with Wire(node.store.port) as client:
        client.send(b"get %s\r\n" % key.encode())
        line = client.receive_line()
        return None if line == b"END\r\n" else client.receive(int(line.split()[3]))


def test_a_ring_of_memcached_stores_has_a_copy_in_each_rack(memcached_ring):
    client = PyMemcache(("127.0.0.1", memcached_ring.nodes[0].client_port), default_noreply=False)
    for key in KEYS:
        assert client.set(key, key)
    wait_for(lambda: all(sum(items_in(node, key) is not None for node in memcached_ring.nodes) == len(RACKS) for key in KEYS), 10, "all copies are there")
    for node in memcached_ring.nodes:
        other = PyMemcache(("127.0.0.1", node.client_port))
        assert other.get_many(KEYS + ["nothing"]) == {key: key.encode() for key in KEYS}
        other.close()
    assert client.delete(KEYS[0]) and client.get(KEYS[0]) is None
    client.close()


def test_pylibmc_and_large_values_in_a_ring(memcached_ring):
    client = pylibmc.Client(["127.0.0.1:%d" % memcached_ring.nodes[1].client_port])
    value = "x" * 700_000
    assert client.set("large", value) and client.get("large") == value
    assert client.set("count", 1) and client.incr("count") == 2
    client.disconnect_all()


def test_silent_writes_leave_no_reply_behind(memcached_ring):
    with Wire(memcached_ring.nodes[0].client_port) as client:
        client.send(b"".join(b"set silent%d 0 0 1 noreply\r\nv\r\n" % number for number in range(50)) + b"mn\r\n")
        assert client.receive_line() == b"MN\r\n"
        client.ask(b"get silent1 silent49\r\n", b"VALUE silent1 0 1\r\nv\r\nVALUE silent49 0 1\r\nv\r\nEND\r\n")


def test_a_listener_beside_the_ring_keeps_its_password(tmp_path, io):
    with Ring(tmp_path, io, {"dc/a": 1}, played=[0]) as ring_:
        node = ring_.nodes[0]
        entry = "  routes:\n  - {name: side, protocol: redis, listen: 127.0.0.1:%d, redis_auth: secret, default: {null: {}}}\n" % node.peer_port
        config = ring_.config(node).replace("dyn_listen: 127.0.0.1:%d" % node.peer_port, "dyn_listen: 127.0.0.2:%d" % node.peer_port)
        folder = tmp_path / "beside"
        folder.mkdir()
        node.server = Kvferry(folder, config + entry, io, ports=[node.client_port, node.peer_port])
        with RedisWire(node.peer_port) as client:
            assert client.command("GET", "a").startswith(b"-NOAUTH")
            client.ask(request("AUTH", "secret"), b"+OK\r\n")
            client.ask(request("GET", "a"), b"$-1\r\n")
        with node.client() as client:
            client.ask(request("GET", "a"), b"$-1\r\n")
