"""Copies stay equal: after writes whose effect a store chooses, and with large values."""

import random

import pytest

from support.memcached import Memcached
from support.process import wait_for
from support.redis import request, value_of
from support.ring import Ring, engine_in_turn
from support.wire import Wire, storage

RACKS = {"dc/a": 1, "dc/b": 1}
SAFE = {"read_consistency": "DC_SAFE_QUORUM", "write_consistency": "DC_SAFE_QUORUM", "timeout": 60_000}
SIZES = (65_537, 1_000_000, 20_000_000)


@pytest.mark.parametrize("turn, level", enumerate(["DC_ONE", "DC_SAFE_QUORUM", "DC_EACH_SAFE_QUORUM"]))
def test_spop_takes_the_same_members_from_all_copies(tmp_path, turn, level):
    with Ring(tmp_path, engine_in_turn(turn), {**RACKS, "far/a": 1}, write_consistency=level) as ring, ring.nodes[0].client() as client:
        ring.wait_connected()
        left = {b"m%d" % number for number in range(100)}
        client.command("SADD", "s", *left)
        client.send((request("SPOP", "s") + request("SPOP", "s", "3")) * 10 + request("SUNIONSTORE", "after", "s"))
        for _ in range(10):
            left -= {value_of(client.receive_reply()), *value_of(client.receive_reply())}
        client.expect(b":60\r\n")
        for node in ring.nodes:
            with node.store.client() as store:
                wait_for(lambda: set(store.value("SMEMBERS", "s")) == set(store.value("SMEMBERS", "after")) == left, 30, "the copy has the rest")
        client.ask(b"SPOP none\r\nSPOP none 2\r\nSET text 1\r\n", b"$-1\r\n*0\r\n+OK\r\n")
        assert client.command("SPOP", "text").startswith(b"-WRONGTYPE")
        with ring.nodes[0].client(version=3) as newer:
            assert newer.command("SPOP", "s", "2").startswith(b"~2\r\n")
            newer.send(request("SPOP", "s") * 50)  # It leaves while these wait.


def test_other_choices_of_a_store_are_refused_unless_it_has_the_only_copy(tmp_path):
    with Ring(tmp_path, engine_in_turn(1), RACKS, bucket_types="[{name: one, n_val: 1}]", **SAFE) as ring, ring.nodes[0].client() as client:
        ring.wait_connected()
        for line in ("XADD x * f v", "XADD x NOMKSTREAM MAXLEN = 5 * f v", "XADD x MINID ~ 5 9-1 f v", "XTRIM x maxlen ~ 5",
                     "XCLAIM x g c 10 1-1", "XAUTOCLAIM x g c 10 0", "SPOP s 1000000", "XADD x IDMP p 1 * f v"):
            assert client.command(*line.split()).startswith(b"-ERR kvferry: "), line
        for line in ("XADD x 1-* * *", "XADD x MAXLEN 5 2-1 maxlen ~", "XTRIM x MAXLEN 1", "XGROUP CREATE x g 0", "XCLAIM x g c 0 2-1", "XADD one/x * f v"):
            assert not client.command(*line.split()).startswith(b"-"), line


def test_large_values_of_redis(tmp_path, io):
    with Ring(tmp_path, io, {**RACKS, "dc/c": 1}, **SAFE) as ring:
        ring.wait_connected()
        with ring.nodes[0].client(seconds=60) as writer, ring.nodes[1].client(seconds=60) as reader:
            for size in SIZES:
                value = random.Random(size).randbytes(size)
                writer.ask(request("SET", "k", value), b"+OK\r\n")
                is_equal = writer.value("GET", "k") == value  # Too long to be shown.
                assert is_equal and reader.value("STRLEN", "k") == size


def test_large_values_of_memcached(tmp_path, io):
    with Ring(tmp_path, io, RACKS, store=lambda folder: Memcached(folder, "-I", "32m", "-m", "128"), data_store=1, **SAFE) as ring:
        ring.wait_connected()
        with Wire(ring.nodes[0].client_port, 60) as writer, Wire(ring.nodes[1].client_port, 60) as reader:
            for size in SIZES:
                value = random.Random(size).randbytes(size)
                writer.ask(storage("set", "k", value), b"STORED\r\n")
                reader.send(b"get k\r\n")
                reply = b"VALUE k 0 %d\r\n%s\r\nEND\r\n" % (size, value)
                is_equal = reader.receive(len(reply)) == reply
                assert is_equal
