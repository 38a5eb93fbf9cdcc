"""A ring whose nodes have `sentinel_listen`."""

import socket

from support.admin_port import AdministeredRing
from support.faulty_ring import FaultyRing
from support.ports import free_port
from support.redis import RedisWire, ReplyError, request, value_of


def fields_of(reply) -> dict:
    return reply if isinstance(reply, dict) else dict(zip(reply[::2], reply[1::2]))


def reply_or_none(wire: RedisWire, *words):
    """Returns None if the connection ends before the reply."""
    try:
        wire.send(request(*words))
        has_reply = wire.socket.recv(1, socket.MSG_PEEK)
    except ConnectionError:
        return None
    return value_of(wire.receive_reply()) if has_reply else None


class SentinelPorts:
    """Reaches the ports of a FaultyRing whose nodes have a `sentinel_port` and a `named_port`."""

    def site(self, without=None) -> list:
        """Returns the running nodes of the first datacenter. Sentinel names only nodes of its own datacenter."""
        return [node for node in self.others(without) if node.datacenter == self.nodes[0].datacenter]

    def sentinels(self, first=None) -> str:
        """Returns the value of SENTINELS for the programs in tests/system/clients."""
        nodes = sorted(self.site(), key=lambda node: node is not first)
        return ",".join("%s:%d" % (node.peer_host, node.sentinel_port) for node in nodes)

    def sentinel(self, node, **options) -> RedisWire:
        with self.inside(node):
            return RedisWire(node.sentinel_port, host=node.peer_host, **{"seconds": 60, **options})

    def named_client(self, node, *login, **options) -> RedisWire:
        with self.inside(node):
            return RedisWire(node.named_port, *login, host=node.peer_host, **{"seconds": 60, **options})

    def ask_sentinel(self, node, *words):
        """Returns None if the port closes the connection instead."""
        with self.sentinel(node) as sentinel:
            return reply_or_none(sentinel, *words)

    def refusal_of(self, node) -> str:
        """Returns the error with which the node turns a new client away, or an empty text."""
        with self.client(node) as client:
            reply = reply_or_none(client, "PING")
        return str(reply) if isinstance(reply, ReplyError) else ""

    def admitted_client(self, node):
        """Returns a new client, or None if it is turned away. Each worker decides that for the connections that it accepts."""
        client = self.client(node)
        if reply_or_none(client, "PING") == b"PONG":
            return client
        client.close()
        return None

    def primary_named_by(self, node):
        address = self.ask_sentinel(node, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "ring")
        return address and next(each for each in self.nodes if [each.peer_host.encode(), b"%d" % each.named_port] == address)

    def wait_primary(self):
        """Waits until all nodes of site() name the leader, and returns it."""
        def agreed():
            leader = self.leader()
            return all(self.primary_named_by(node) is leader for node in self.site()) and leader
        return self.wait(agreed, "all nodes name the leader")


class SentinelRing(SentinelPorts, FaultyRing, AdministeredRing):
    """For the settings that `ring init` does not write. Other tests take a ShapedRing."""

    def __init__(self, folder, io, has_primary_port=False, **options):
        super().__init__(folder, io, sentinel_name="ring", **options)
        for node in self.nodes:
            node.sentinel_port = free_port()
            node.named_port = free_port() if has_primary_port else node.client_port  # The port that Sentinel names.

    def config(self, node, **more) -> str:
        host = "0.0.0.0" if self.network else "127.0.0.1"
        listeners = {"listen": "%s:%d" % (host, node.client_port), "sentinel_listen": "%s:%d" % (host, node.sentinel_port)}
        if node.named_port != node.client_port:
            listeners["primary_listen"] = "%s:%d" % (host, node.named_port)
        return super().config(node, **{**listeners, **more})

    def readiness(self, node) -> str:
        with self.inside(node):
            return node.admin.request("readyz")[2].strip()
