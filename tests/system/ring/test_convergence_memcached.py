"""What memcached clients see of a converging ring of memcached servers or embedded stores."""

import concurrent.futures
import random
import re
import struct

import pytest

from support import binary
from support.converging_ring import PATIENCE_SECONDS, ConvergingRing
from support.ports import free_port
from support.ring import engine_in_turn
from support.wire import Wire, storage, value_reply

KINDS = ["memcached", "embedded-memcached"]


@pytest.fixture(scope="module", params=KINDS)
def ring(request, tmp_path_factory):
    with ConvergingRing(tmp_path_factory.mktemp("ring"), engine_in_turn(KINDS.index(request.param)), kind=request.param) as made:
        made.wait_serving().wait_connected()
        yield made


def gets(client, key: str):
    """Returns the value and its CAS token."""
    _, _, _, size, token = client.ask_line(b"gets %s\r\n" % key.encode()).split()
    return client.receive(int(size) + 7).removesuffix(b"\r\nEND\r\n"), token.decode()


def replies_to(client, requests: bytes) -> list:
    client.send(requests + b"mn\r\n")
    return list(iter(client.receive_line, b"MN\r\n"))


def test_cas_lets_one_of_the_competing_clients_win(ring):
    def count_up(node) -> list:
        written = []
        with ring.client(node) as client:
            while len(written) < 10:
                value, token = gets(client, "contended")
                reply = client.ask_line(storage("cas", "contended", b"%d" % (int(value) + 1), tail=token))
                assert reply in (b"STORED\r\n", b"EXISTS\r\n")
                written += [int(value) + 1] if reply == b"STORED\r\n" else []
        return written

    with ring.strings(ring.nodes[0]) as client:
        assert client.set("contended", b"0")
    with concurrent.futures.ThreadPoolExecutor(6) as threads:
        assert sorted(sum(threads.map(count_up, ring.nodes * 2), [])) == list(range(1, 61))
    ring.wait_stored({"contended": b"60"})


def test_a_cas_token_is_valid_through_every_node_until_the_item_changes(ring):
    with ring.client(ring.nodes[0]) as first, ring.client(ring.nodes[1]) as second:
        first.ask(storage("cas", "token", b"0", tail="1") + storage("set", "token", b"1"), b"NOT_FOUND\r\nSTORED\r\n")
        _, token = gets(first, "token")
        second.ask(b"mg token c\r\n", b"HD c%s\r\n" % token.encode())
        second.ask(b"ms token 1 C%s\r\n2\r\n" % token.encode(), b"HD\r\n")
        first.ask(storage("cas", "token", b"3", tail=token) + b"md token C%s\r\n" % token.encode(), b"EXISTS\r\nEX\r\n")
    ring.wait_stored({"token": b"2"})


def test_a_pipeline_gets_the_replies_of_a_plain_server(ring, memcached):
    chance, keys = random.Random(1), ["a", "b", "c"]

    def one(number: int) -> bytes:
        key, value, tail = chance.choice(keys), b"%d" % (1000 + number), chance.choice(["", "", "noreply"])
        if chance.random() < 0.35:
            return storage(chance.choice(["set", "set", "add", "replace", "append"]), key, value, number, 1000, tail)
        return chance.choice(["get {0}", "get {0} a b", "delete {0} {1}", "incr {0} 2 {1}", "touch {0} 2000 {1}", "gat 900 {0} c",
                              "mg {0} v f s k", "mg {0} v q O7", "ms {0} 4 F5 T1000\r\n1234", "ms {0} 4 ME q\r\n4321", "md {0} q",
                              "ma {0} v D3", "mg {0} T500 v"]).format(key, tail).strip().encode() + b"\r\n"

    requests = b"".join(map(one, range(300)))
    with ring.client(ring.nodes[1]) as client, Wire(memcached().port) as plain:
        assert replies_to(client, requests) == replies_to(plain, requests)
        final = replies_to(plain, b"get a b c\r\n")
    for node in ring.nodes:
        with ring.replica(node) as store:
            ring.wait(lambda: replies_to(store.wire, b"get a b c\r\n") == final, "the replica has the final values")


def test_silent_writes_reach_all_replicas_and_leave_no_reply_behind(ring):
    with ring.client(ring.nodes[2]) as client:
        writes = storage("set", "silent", b"10", tail="noreply") + b"incr silent 1 noreply\r\n" * 20
        writes += storage("set", "gone", b"1", tail="noreply") + b"delete gone noreply\r\n"
        client.ask(writes + b"get silent gone\r\n", value_reply("silent", b"30") + b"END\r\n")
        client.expect_in_step()
    ring.wait_stored({"silent": b"30", "gone": None})


def test_a_route_in_front_of_the_ring_passes_silent_writes_on(ring):
    node, port = ring.nodes[0], free_port()
    route = "  routes:\n  - {name: side, listen: '127.0.0.1:%d', default: dyn_o_mite}\n" % port
    node.server.reload(re.sub(r"  workers: .*\n", lambda line: line[0] + route, ring.config(node)))
    node.server.wait_port(port, seconds=PATIENCE_SECONDS)
    with Wire(port, seconds=PATIENCE_SECONDS) as client:
        writes = storage("set", "routed", b"1", tail="noreply") + storage("append", "routed", b"2", tail="noreply")
        client.ask(writes + b"get routed\r\n", value_reply("routed", b"12") + b"END\r\n")
    ring.wait_stored({"routed": b"12"})


def test_meta_commands_create_items_and_take_encoded_keys(ring):
    with ring.client(ring.nodes[0]) as first, ring.client(ring.nodes[1]) as second:
        first.ask(b"ma created N1000 J5 v\r\n", b"VA 1\r\n5\r\n")
        second.ask(b"ma created N1000 J5 v\r\n", b"VA 1\r\n6\r\n")
        first.ask(b"ms ZW5jb2RlZA== 1 b\r\nv\r\n", b"HD\r\n")
        second.ask(storage("append", "encoded", b"w"), b"STORED\r\n")
        first.ask(b"mg ZW5jb2RlZA== b v\r\n", b"VA 2\r\nvw\r\n")
    ring.wait_stored({"created": b"6", "encoded": b"vw"})


def test_the_binary_protocol_is_versioned_too(ring):
    first, second = (binary.BinaryClient(node.client_port, seconds=PATIENCE_SECONDS) for node in ring.nodes[:2])
    with first, second:
        stored = first.ask_packet(binary.storage("set", b"binary", b"1", flags=7))
        found = second.call("get", b"binary")
        assert (stored.status, found.value, found.extras, found.cas) == (binary.OK, b"1", struct.pack(">I", 7), stored.cas)
        assert second.ask_packet(binary.storage("set", b"binary", b"2", cas=found.cas)).status == binary.OK
        assert first.ask_packet(binary.storage("set", b"binary", b"3", cas=found.cas)).status == binary.EXISTS
        assert first.ask_packet(binary.arith("increment", b"binary", 3)).value == struct.pack(">Q", 5)
        assert second.ask_packet(binary.arith("increment", b"initial", initial=9)).value == struct.pack(">Q", 9)
        quiet = binary.storage("setq", b"quiet", b"v") + binary.request("getq", b"quiet") + binary.request("deleteq", b"quiet")
        assert [packet.value for packet in first.collect(quiet + binary.request("getq", b"quiet"))] == [b"v"]
    ring.wait_stored({"binary": b"5", "initial": b"9", "quiet": None})


def test_a_refused_write_leaves_the_ring_usable(ring):
    large = bytes(range(256)) * 2800
    with ring.client(ring.nodes[0]) as client:
        client.ask(storage("set", "large", large), b"STORED\r\n")
        assert client.ask_line(storage("set", "huge", large * 2)).startswith(b"SERVER_ERROR object too large")
        assert client.ask_line(b"incr large 1\r\n").startswith(b"CLIENT_ERROR cannot increment or decrement non-numeric value")
        client.ask(b"get large huge\r\n", value_reply("large", large) + b"END\r\n")
    ring.wait_stored({"large": large, "huge": None})
