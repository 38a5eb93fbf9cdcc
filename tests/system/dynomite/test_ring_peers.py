"""What passes between nodes: beside a node of the C implementation, which the test peer plays, and with TLS."""

import contextlib
import random
import socket
import ssl
import time

import pytest

from support.certificates import Authority, client_context
from support.dnode_peer import PeerConnection, playing
from support.dnode_recordings import write_ring_key
from support.dnode_wire import FORWARD, GOSSIP, REQUEST, Frame, GossipRecord, RingKey, header
from support.memcached import Memcached
from support.process import wait_for
from support.redis import bulk, request
from support.ring import WORKERS, Ring, engine_in_turn
from support.wire import Wire, storage

OK = b"+OK\r\n"
LOST = b"-ERR Peer: Peer Node refused connection\r\n"
SECONDS = 30
NORMAL = 4


def address_of(node):
    return node.peer_host, node.peer_port


def wait_stored(nodes, key: str, value: bytes):
    for node in nodes:
        with node.store.client() as store:
            wait_for(lambda: store.value("GET", key) == value, SECONDS, "%s has %s" % (node.seed, key))


SECURED = {"none": (False, False), "datacenter": (False, True), "rack": (True, True), "all": (True, True)}


@pytest.mark.parametrize("option", SECURED)
def test_requests_and_forwards_pass_both_ways(tmp_path, option):
    key_file = write_ring_key(tmp_path)
    secrets = {"ring_key": None if option == "none" else RingKey(key_file), "mbuf_size": 4096}
    with Ring(tmp_path, engine_in_turn(list(SECURED).index(option)), {"east/a": 1, "east/b": 1, "west/a": 1, "west/b": 1}, played=[1, 2],
              secure_server_option=option, pem_key_file=key_file, mbuf_size=4096, read_consistency="DC_SAFE_QUORUM") as ring:
        east, _, _, west = ring.nodes
        with playing(ring.nodes[1], **secrets) as near, playing(ring.nodes[2], replicas=[address_of(west)], **secrets) as far:
            ring.wait_connected(3)
            with east.client(version=3) as client:
                # Requests, then replies, end at each place around the end of a chunk of the cipher.
                for size in [0, *range(3995, 4030), 100_000]:
                    value = random.Random(size).randbytes(size)
                    assert client.command("SET", "ours", value) == OK and client.value("GET", "ours") == value
                client.ask(b"INCR count\r\nQUIT\r\n", b":1\r\n" + OK)
            wait_stored(ring.nodes, "ours", value)
            wait_stored(ring.nodes, "count", b"1")
            kinds = [{(frame.type, frame.same_dc, frame.is_encrypted) for frame in node.frames} for node in (near, far)]
            assert kinds == [{(REQUEST, 1, SECURED[option][0])}, {(FORWARD, 0, SECURED[option][1])}]
            with PeerConnection(address_of(east), same_dc=0, **secrets) as peer:
                assert peer.ask(request("SET", "theirs", value), FORWARD) == OK
                assert peer.ask(request("GET", "theirs")) == bulk(value)
            wait_stored(ring.nodes[:2], "theirs", value)
            wait_stored(ring.nodes[2:], "theirs", None)


def test_a_ring_of_memcached_stores_has_a_c_node_too(tmp_path, io):
    with Ring(tmp_path, io, {"dc/a": 1, "dc/b": 1}, played=[1], store=Memcached, read_consistency="DC_SAFE_QUORUM") as ring:
        with playing(ring.nodes[1], is_redis=False), Wire(ring.nodes[0].client_port) as client:
            ring.wait_connected(1)
            client.ask(b"set a 0 0 1 noreply\r\n1\r\n" + storage("set", "b", b"2"), b"STORED\r\n")
            client.ask(b"get a none b\r\n", b"VALUE a 0 1\r\n1\r\nVALUE b 0 1\r\n2\r\nEND\r\n")


@pytest.mark.parametrize("option", ["none", "all"])
def test_gossip_makes_one_ring_of_both_kinds_of_nodes(tmp_path, option):
    """The C node tells the first node of itself, encrypted where all is; it can read gossip in the clear only."""
    key_file = write_ring_key(tmp_path)
    key = RingKey(key_file) if option == "all" else None
    with Ring(tmp_path, engine_in_turn(len(option)), {"dc/a": 1, "dc/b": 1, "dc/c": 1}, played=[2], gossips=True, gos_interval=200,
              secure_server_option=option, pem_key_file=key_file) as ring:
        first, second, third = ring.nodes
        with playing(third, ring_key=key) as played, PeerConnection(address_of(first), ring_key=key) as peer:
            def has_heard_of_all():
                peer.gossip([GossipRecord("dc", "c", 0, int(time.time()), NORMAL, third.peer_host)])
                return {record.host for record in played.gossip} == {node.peer_host for node in ring.nodes}
            wait_for(has_heard_of_all, SECONDS, "the C node is told of all nodes")
            ring.wait_connected(2)
            with second.client() as client:
                client.ask(request("SET", "a", "1"), OK)
            wait_stored(ring.nodes, "a", b"1")
            assert {(frame.type, frame.is_encrypted) for frame in played.frames} == {(GOSSIP, False), (REQUEST, key is not None)}


def test_a_lost_connection_fails_its_requests_and_is_made_anew_with_a_new_key(tmp_path, io):
    key_file = write_ring_key(tmp_path)
    with Ring(tmp_path, io, {"dc/a": 1, "dc/b": 1}, played=[1], write_consistency="DC_SAFE_QUORUM", secure_server_option="all", pem_key_file=key_file) as ring:
        with playing(ring.nodes[1], ring_key=RingKey(key_file), answer=lambda _: None) as played, ring.nodes[0].client() as client:
            ring.wait_connected(1)
            client.send(request("INCR", "n") * 2 + request("PING"))
            wait_for(lambda: len(played.frames) == 2, SECONDS, "both requests have come")
            played.drop_connections()
            client.expect(LOST * 2 + b"+PONG\r\n")
            played.answer = None
            wait_for(lambda: client.command("SET", "a", "1") == OK, SECONDS, "the connection stands again")
            assert sum(b"INCR" in frame.payload for frame in played.frames) == 2
            assert len({frame.data for frame in played.frames} - {b"d"}) == 2
            wait_for(lambda: played.connection_count == 2 * WORKERS, SECONDS, "all workers are back")
            ring.nodes[0].console("/peer/reset/all")
            wait_for(lambda: played.connection_count == 3 * WORKERS, SECONDS, "an operator has all connections made anew")


def test_a_silent_node_gets_writes_but_no_reads_until_it_speaks(tmp_path, io):
    with Ring(tmp_path, io, {"dc/a": 2}, played=[1], timeout=100, server_failure_limit=2) as ring:
        with playing(ring.nodes[1], answer=lambda _: None) as played, ring.nodes[0].client() as client:
            ring.wait_connected(1)
            client.ask(request("GET", "a") * 2, LOST * 2)  # The key is one of the second node.
            client.ask(request("GET", "a"), b"-ERR Peer: Peer Node is down\r\n")
            played.answer = None
            client.ask(request("SET", "a", "1"), OK)
            assert client.command("GET", "a") in (bulk(b"1"), LOST)


def test_malformed_frames_harm_nobody_but_their_connection(tmp_path, io):
    def framed(payload: bytes, kind=REQUEST, **fields):
        return header(Frame(id=1, type=kind, **fields), len(payload)) + payload

    sound = framed(request("GET", "a"))
    fatal = [b"x" * 70_000, framed(b"*1\r\n$x\r\n"), framed(bytes(16), is_encrypted=True), framed(bytes(16), is_encrypted=True, data=b"k" * 128)]
    harmless = [framed(b"", GOSSIP) * 1000, framed(b"abc", 99)]
    harmless += [framed(text, GOSSIP) for text in (b"127.0.0.1:8101", b"dc$rack", b"a,b,c,d", b"$$1,1,4,h", b"|||", bytes(range(256)))]
    with Ring(tmp_path, io, {"dc/a": 1}, gossips=True, secure_server_option="all", pem_key_file=write_ring_key(tmp_path)) as ring:
        node = ring.nodes[0]
        with PeerConnection(address_of(node)) as witness:
            for data in fatal:
                with socket.create_connection(address_of(node), SECONDS) as peer, contextlib.suppress(ConnectionError):
                    peer.sendall(data)
                    while peer.recv(4096):
                        pass
            for place in range(len(sound)):
                with PeerConnection(address_of(node)) as peer:
                    peer.send_bytes(sound[:place] + b"\xff" + sound[place + 1:] + sound[:place])
            for data in harmless:
                witness.send_bytes(data)
                assert witness.ask(request("GET", "a")) == b"$-1\r\n"
        assert node.console("/cluster_describe").count('"host"') == 1


# TLS.

def is_served(node, context) -> bool:
    """Whether `node` answers a peer who connects so; without a context in the clear."""
    try:
        with socket.create_connection(address_of(node), SECONDS) as plain:
            with context.wrap_socket(plain, server_hostname="localhost") if context else plain as peer:
                peer.sendall(header(Frame(id=1, type=REQUEST), 6) + b"PING\r\n")
                return b"$2014$" in peer.recv(4096)
    except (ssl.SSLError, ConnectionError):
        return False


def test_nodes_with_certificates_serve_each_other_only_and_take_new_ones(tmp_path, io):
    authority = Authority(tmp_path / "ours")
    own = authority.issue("node")
    with Ring(tmp_path, io, {"dc/a": 1, "dc/b": 1}, gossips=True, gos_interval=200, write_consistency="DC_SAFE_QUORUM",
              peer_tls_cert=own.cert, peer_tls_key=own.key, peer_tls_ca=authority.cert) as ring:
        first = ring.nodes[0]
        ring.wait_connected()
        with first.client(seconds=SECONDS) as client:
            client.ask(request("SET", "a", b"v" * 300_000), OK)
            old = client_context(authority, own)
            assert is_served(first, old)
            for stranger in (None, client_context(authority), client_context(authority, Authority(tmp_path / "theirs").issue("node"))):
                assert not is_served(first, stranger)

            own.cert.write_text("damaged")
            first.server.reload()
            first.server.wait_log("reload failed.*peer_tls_cert", SECONDS)
            assert is_served(first, old)

            authority = Authority(tmp_path / "ours")
            new = client_context(authority, authority.issue("node"))
            for node in ring.nodes:
                node.server.reload()
                wait_for(lambda: is_served(node, new), SECONDS, "the new certificate is in use")
            connects = 'kvferry_ring_events_total{event="peer_connects"}'
            before = first.metrics()[connects]
            first.console("/peer/reset/all")
            wait_for(lambda: first.metrics()[connects] >= before + WORKERS and client.command("SET", "a", "1") == OK, SECONDS, "nodes meet again")


def test_each_datacenter_has_the_certificates_of_its_profile(tmp_path, io):
    authorities = {name: Authority(tmp_path / name, name) for name in ("east", "west")}
    own = {name: authority.issue("node") for name, authority in authorities.items()}
    profiles = ", ".join("%s: {cert: %s, key: %s, ca: %s}" % (name, own[name].cert, own[name].key, authorities[name].cert) for name in own)
    with Ring(tmp_path, io, {"east/a": 1, "west/a": 1, "plain/a": 1}, peer_tls_profiles="{%s}" % profiles) as ring:
        ring.wait_connected()
        for node in ring.nodes:
            with node.client() as client:
                client.ask(request("SET", node.datacenter, "1"), OK)
            wait_stored(ring.nodes, node.datacenter, b"1")
        assert [is_served(node, client_context(authorities["east"], own["east"])) for node in ring.nodes[:2]] == [True, False]
        assert not is_served(ring.nodes[0], client_context(authorities["east"], own["west"]))
        assert [is_served(node, None) for node in ring.nodes] == [False, False, True]
