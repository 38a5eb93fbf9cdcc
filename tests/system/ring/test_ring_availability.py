"""What a ring node reports about missing peers, and what such peers cost it."""

import socket
import time

import pytest

from support.admin_port import AdministeredRing
from support.converging_ring import PATIENCE_SECONDS, ConvergingRing, name_of
from support.kvferry import run
from support.process import IS_SANITIZED
from support.redis import ReplyError, bulk, request
from support.ring import engine_in_turn

MEMORY_LIMIT_MB = 64
MODES = {"on": {}, "off": {"convergence": "off", "repair_interval": None}}


def readiness(node) -> tuple:
    status, _, body = node.admin.request("readyz")
    return status, body.strip()


def margins(node) -> tuple:
    metrics = node.metrics()
    return metrics['kvferry_ring_spare_replicas{request="write"}'], metrics['kvferry_ring_missing_replicas{datacenter="dc"}']


@pytest.mark.parametrize("mode", MODES)
def test_readiness_and_spare_replicas_follow_the_peers(tmp_path, mode):
    with AdministeredRing(tmp_path, engine_in_turn(0), kind="embedded-redis", played=[1, 2], **MODES[mode]) as ring:
        first, second, third = ring.nodes
        with ring.client(first) as client:
            assert isinstance(client.value("GET", "k"), ReplyError)
        assert (readiness(first), margins(first)) == ((503, "no_quorum"), (-1, 2))

        for node, expected in ((second, (0, 1)), (third, (1, 0))):
            ring.start(node)
            ring.wait(lambda: margins(first) == expected and readiness(first) == (200, "ready"), "the peer counts")
        assert first.admin.json("stats.json")["ring_now"]["missing_replicas"] == {"dc": 0}

        ring.kill(second)
        ring.wait(lambda: margins(first) == (0, 1) and readiness(first) == (200, "ready"), "no replica is spare")
        ring.kill(third)
        ring.wait(lambda: margins(first) == (-1, 2) and readiness(first) == (503, "no_quorum"), "the node is not ready")


def test_status_fails_beside_a_frozen_peer_before_it_counts_as_down(tmp_path):
    with ConvergingRing(tmp_path, engine_in_turn(1), kind="embedded-redis", timeout=600000) as ring:
        first, frozen, _ = ring.wait_serving().nodes
        frozen.server.process.freeze()
        try:
            ring.wait(lambda: ring.report(first)["blocked_by"].startswith(name_of(frozen)) and margins(first) == (0, 1),
                      "the silence is reported")
            assert run("ring", "status", "127.0.0.1:%d" % first.console_port, seconds=PATIENCE_SECONDS).returncode == 1
        finally:
            frozen.server.process.thaw()


def test_a_node_that_its_peers_do_not_know_cannot_be_forced(tmp_path):
    with ConvergingRing(tmp_path, engine_in_turn(0), kind="embedded-redis", played=range(3)) as ring:
        newcomer = ring.nodes.pop()
        for node in ring.nodes:
            ring.start(node)
        ring.wait_serving().nodes.append(newcomer)
        ring.start(newcomer)
        ring.wait_state(newcomer, "proposed")
        advice = ring.report(newcomer)["blocked_by"]
        assert "kvferry ring add" in advice and "force" not in advice
        status, body = ring.post(newcomer, "force")
        assert status == 409 and "kvferry ring add" in body


def test_connection_attempts_back_off_beyond_a_second(tmp_path):
    with ConvergingRing(tmp_path, engine_in_turn(1), {"dc/a": 1, "dc/b": 1}, kind="embedded-redis", played=range(2)) as ring:
        node, closing = ring.nodes
        with socket.create_server((closing.peer_host, closing.peer_port)) as listener:
            ring.start(node)
            listener.settimeout(1.2)
            end = time.monotonic() + PATIENCE_SECONDS
            with pytest.raises(TimeoutError):
                while time.monotonic() < end:
                    listener.accept()[0].close()


class LimitedRing(ConvergingRing):
    def config(self, node, **more) -> str:
        return super().config(node, **more).replace("kvferry:\n", "kvferry:\n  memory_limit: %dmb\n" % MEMORY_LIMIT_MB)


@pytest.mark.parametrize("mode", MODES)
def test_a_frozen_peer_exhausts_neither_the_memory_limit_nor_the_node(tmp_path, mode):
    value = b"v" * 100_000
    keys = ["key:%d" % number for number in range(8)]
    with LimitedRing(tmp_path, engine_in_turn(0), timeout=600000, **MODES[mode]) as ring:
        node, frozen, _ = ring.nodes
        ring.wait(lambda: margins(node) == (1, 0), "all replicas work")
        ring.wait_connected()
        before_kb = node.server.process.rss_kb()
        frozen.server.process.freeze()
        try:
            with ring.client(node) as client:
                client.ask(request("SET", "read", value), b"+OK\r\n")
                for pipeline, reply in ((request("GET", "read") * len(keys), bulk(value)),
                                        (b"".join(request("SET", key, value) for key in keys), b"+OK\r\n")):
                    for _ in range(100):
                        client.ask(pipeline, reply * len(keys))
        finally:
            frozen.server.process.thaw()
        if not IS_SANITIZED:
            assert node.server.process.peak_rss_kb() - before_kb < MEMORY_LIMIT_MB << 10
