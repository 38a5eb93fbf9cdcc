"""What the workers of a converging ring add to its logs: the order of pipelines, and planned stops that fail no request."""

import contextlib
import functools
import os
import signal

import pytest

from support.certificates import Authority
from support.converging_ring import PATIENCE_SECONDS, ConvergingRing
from support.kvferry import program
from support.process import Process, wait_for
from support.redis import request
from support.upgrades import Traffic

SCRIPT = "function mcp_config_pools() return {} end\nfunction mcp_config_routes() end\n"


class LoggedRing(ConvergingRing):
    """With `script`, the nodes run that Lua file, which makes their first worker end last."""

    def __init__(self, folder, io, script=None, **keys):
        self.script = script
        super().__init__(folder, io, **keys)

    def config(self, node, **more) -> str:
        keys = "kvferry:\n  takeover_socket: %s/%d.sock\n  takeover_timeout: 30s\n" % (self.folder, node.client_port)
        if self.script:
            keys += "  lua: {file: %s, listen: '127.0.0.1:0'}\n" % self.script
        return super().config(node, **more).replace("kvferry:\n", keys)

    def leader(self):
        def find():
            reports = [self.report(node) for node in self.running()]
            names = {report["ranges"][0]["leader"] if report["ranges"] else None for report in reports}
            return [node for node, report in zip(self.running(), reports) if names == {report["name"]}]
        self.wait_serving()
        return self.wait(find, "all nodes know the same leader")[0]

    @contextlib.contextmanager
    def stopped_successor(self, node):
        """Yields a successor that has received the node's state, and has stopped itself before it commits."""
        file = self.folder / "successor.yml"
        file.write_text(self.config(node).replace("takeover_timeout: 30s", "takeover_timeout: 100ms"))
        process = Process([program(), "-c", file], self.folder / "successor.log",
                          env={**os.environ, "KVFERRY_TEST_HOOKS": "1", "KVFERRY_TAKEOVER_STOP": "end"})
        try:
            wait_for(lambda: set(process.thread_states()) == {"T"}, PATIENCE_SECONDS, "the successor has stopped")
            yield process
        finally:
            process.kill()


def count(client, key, number):
    assert client.value("INCR", key) == number


@pytest.mark.parametrize("read, write", [("DC_QUORUM", "DC_QUORUM"), ("DC_ONE", "DC_QUORUM"), ("DC_ONE", "DC_ONE")])
def test_a_pipeline_keeps_its_order_on_all_paths(tmp_path, io, read, write):
    steps = [("GET a", b"$-1\r\n"), ("MSET a 1 b 2", b"+OK\r\n"), ("GET b", b"$1\r\n2\r\n"), ("INCR a", b":2\r\n"),
             ("SADD s x", b":1\r\n"), ("SSCAN none 0", b"*2\r\n$1\r\n0\r\n*0\r\n"), ("EXISTS a b s", b":3\r\n"),
             ("DEL a b s", b":3\r\n")] * 50
    with LoggedRing(tmp_path, io, read_consistency=read, write_consistency=write) as ring:
        ring.leader()
        for node in ring.nodes:
            # Each node has its own keys, because its store may still be applying the previous pipeline.
            keys = {name: "%s:%s" % (node.rack, name) for name in "abs"}
            pipeline = b"".join(request(*(keys.get(word, word) for word in text.split())) for text, _ in steps)
            with ring.client(node) as client:
                client.ask(pipeline, b"".join(reply for _, reply in steps))
            ring.wait_stored(dict.fromkeys(keys.values()))


def test_every_node_learns_a_script_from_eval(tmp_path, io):
    digest = "e0e1f9fabfc9d4800c877a703b823ac0578ff8db"
    with LoggedRing(tmp_path, io) as ring:
        ring.wait_connected()
        with ring.client(ring.leader()) as client:
            assert client.value("EVAL", "return 1", 1, "k") == 1
        for node in ring.nodes:
            with ring.client(node) as client:
                ring.wait(lambda at=client: at.value("SCRIPT", "EXISTS", digest) == [1], "the node knows the script")
                assert client.value("EVALSHA", digest, 1, "k") == 1


@pytest.mark.parametrize("variant", ["plain", "tls-lua"])
def test_a_stopping_leader_answers_its_clients_through_the_next_one(tmp_path, io, variant):
    keys = {}
    if variant == "tls-lua":
        authority = Authority(tmp_path / "authority")
        own = authority.issue("node")
        keys = {"peer_tls_cert": own.cert, "peer_tls_key": own.key, "peer_tls_ca": authority.cert,
                "script": tmp_path / "empty.lua"}
        keys["script"].write_text(SCRIPT)
    with LoggedRing(tmp_path, io, **keys) as ring, contextlib.ExitStack() as ends:
        leader = ring.leader()
        other = next(node for node in ring.nodes if node is not leader)
        clients = [ends.enter_context(ring.client(leader)) for _ in range(6)]
        late = request("INCR", "late")
        with Traffic(functools.partial(count, ends.enter_context(ring.client(other)), "count")) as traffic:
            for client in clients:
                client.ask(request("PING") + late[:-4], b"+PONG\r\n")
            stopping, leader.server = leader.server.process, None
            ends.callback(stopping.kill)
            stopping.child.send_signal(signal.SIGTERM)
            ring.leader()
            for number, client in enumerate(clients, 1):
                client.ask(late[-4:], b":%d\r\n" % number)
            assert stopping.child.wait(PATIENCE_SECONDS) == 0
            traffic.wait_progress()
        assert "drain deadline" not in stopping.output()


def test_a_failed_upgrade_leaves_the_node_serving(tmp_path, io):
    with LoggedRing(tmp_path, io) as ring:
        leader = ring.leader()
        other = next(node for node in ring.nodes if node is not leader)
        with ring.stopped_successor(leader), ring.client(other) as client:
            count(client, "count", 1)
        leader.server.wait_log("upgrade failed", PATIENCE_SECONDS)
        ring.leader()
        ring.terminate(other)
        with ring.client(leader) as client:
            count(client, "count", 2)


@pytest.mark.slow
def test_a_successor_waits_for_a_frozen_predecessor(tmp_path, io):
    with LoggedRing(tmp_path, io) as ring:
        node = ring.leader()
        with ring.stopped_successor(node) as successor:
            node.server.process.freeze()
            try:
                successor.thaw()
                ring.wait(lambda: successor.output().count("the predecessor has not ended") >= 2, "the successor keeps waiting")
                assert "took over" not in successor.output()
            finally:
                ring.kill(node)
            with ring.client(node) as client:
                count(client, "count", 1)
