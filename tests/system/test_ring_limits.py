"""Rings with large values, clients that do not read, and requests that must not run."""

import base64
import os

import pytest
import redis

from support.memcached import Memcached
from support.process import wait_for
from support.redis import bulk, request
from support.ring import Ring, engine_in_turn
from support.wire import Wire, value_reply

OK = b"+OK\r\n"
SECONDS = 60


@pytest.mark.parametrize("command", ["SET", "MSET"])
def test_no_write_overtakes_a_large_one_at_another_copy(tmp_path, io, command):
    with Ring(tmp_path, io, {"dc/a": 1, "dc/b": 1}, timeout=30_000) as ring:
        ring.wait_connected()
        with ring.nodes[0].client() as client, ring.nodes[1].store.client() as copy:
            ring.nodes[1].store.freeze()
            client.ask(request(command, "k", b"x" * 2_000_000) + request(command, "k", "last"), OK * 2)
            wait_for(lambda: ring.nodes[1].metrics()['kvferry_ring_events_total{event="peer_served"}'] == 2, SECONDS, "both have come")
            ring.nodes[1].store.thaw()
            wait_for(lambda: b"set:calls=2" in copy.value("INFO", "commandstats"), SECONDS, "both have run")
            assert copy.value("STRLEN", "k") == len("last")
