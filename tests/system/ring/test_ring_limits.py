"""Rings with large values, clients that do not read, and requests that must not run."""

import base64
import os

import pytest
import redis

from support.kvferry import run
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


class SmallRing(Ring):
    def config(self, node, **more):
        return super().config(node, **more) + "  memory_limit: 64mb\n"


def test_a_client_that_does_not_read_fills_no_node(tmp_path, io):
    value = b"x" * 500_000
    with SmallRing(tmp_path, io, {"dc/a": 2}, timeout=60_000) as ring:
        ring.wait_connected()
        with ring.nodes[0].client() as client, ring.nodes[0].store.client() as store:
            client.ask(request("SET", "big", value), OK)
            asked = ring.nodes[store.value("EXISTS", "big")]
        with asked.client() as deaf:
            deaf.send(request("GET", "big") * 400)
            wait_for(lambda: any("stalled" in name and count for name, count in asked.metrics().items()), SECONDS, "it is closed")
        with asked.client(seconds=SECONDS) as client:
            wait_for(lambda: client.command("GET", "big") == bulk(value), SECONDS, "others are served")
        if os.environ.get("KVFERRY_BUILD") not in ("asan", "tsan"):  # They have memory of their own.
            assert max(node.server.process.peak_rss_kb() for node in ring.nodes) < 100 * 1024


def test_nothing_of_a_refused_transaction_runs(tmp_path, io):
    with Ring(tmp_path, io, {"dc/a": 1}) as ring, redis.Redis(port=ring.nodes[0].client_port) as client:
        with pytest.raises(redis.ResponseError, match="transactions are not available"):
            client.pipeline().incr("n").execute()
        assert client.get("n") is None


def test_a_reply_too_large_to_compare_is_called_so(tmp_path):
    with Ring(tmp_path, engine_in_turn(0), {"dc/a": 1, "dc/b": 1}, timeout=60_000, read_consistency="DC_SAFE_QUORUM") as ring:
        ring.wait_connected()
        with ring.nodes[0].client(seconds=SECONDS) as client:
            client.value("SETRANGE", "big", 64 << 20, "x")
            assert "read it at DC_ONE" in str(client.value("GET", "big"))


def test_a_key_in_base64_has_the_owner_of_its_plain_form(tmp_path):
    with Ring(tmp_path, engine_in_turn(1), {"dc/a": 2}, store=Memcached) as ring, Wire(ring.nodes[0].client_port) as client:
        ring.wait_connected()
        for key in ["user:%d" % number for number in range(20)]:
            client.ask(b"ms %s 1 b\r\nx\r\n" % base64.b64encode(key.encode()), b"HD\r\n")
            client.ask(b"get %s\r\n" % key.encode(), value_reply(key, b"x") + b"END\r\n")


def test_a_file_that_names_a_node_in_two_racks_is_refused(tmp_path):
    file = tmp_path / "node.yml"
    file.write_text("dyn_o_mite:\n  listen: 127.0.0.1:1\n  dyn_listen: 127.0.0.1:2\n  tokens: '0'\n  servers: ['127.0.0.1:3:1']\n"
                    "  dyn_seeds: ['127.0.0.1:4:a:dc:0', '127.0.0.1:4:b:dc:0']\n")
    result = run("check", file)
    assert result.returncode == 1 and "127.0.0.1:4 is listed in two racks" in result.stderr
