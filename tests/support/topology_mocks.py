"""Cluster nodes and Sentinels that answer what a test tells them to, and a view of what kvferry makes of it."""

import re
import threading

from support.fake_backend import FakeBackend
from support.process import wait_for
from support.redis import ReplyError, bulk

WAIT_SECONDS = 40


class Raw(bytes):
    """Bytes that are sent as they are."""


def encode(value) -> bytes:
    if isinstance(value, Raw):
        return value
    if isinstance(value, ReplyError):
        return b"-%s\r\n" % str(value).encode()
    if isinstance(value, dict):
        value = [part for pair in value.items() for part in pair]
    if isinstance(value, list):
        return b"*%d\r\n" % len(value) + b"".join(map(encode, value))
    if isinstance(value, int):
        return b":%d\r\n" % value
    return b"$-1\r\n" if value is None else bulk(value if isinstance(value, bytes) else value.encode())


class MockServer:
    """`replies` maps the first one or two words of a command to its reply. GET returns the server's own address."""

    def __init__(self, cleanup):
        self.replies, self.counts, self.subscribers = {"PING": Raw(b"+PONG\r\n")}, {}, []
        self._sending = threading.Lock()
        self._backend = FakeBackend(self._serve)
        cleanup.add(self.stop)
        self.port = self._backend.port
        self.address = "127.0.0.1:%d" % self.port
        self.replies["GET"] = self.address

    def stop(self):
        self._backend.stop()

    def _serve(self, connection):
        while True:
            words = [word.decode().upper() for word in connection.read_redis_request()]
            replies = self.replies
            name = words[0] if words[0] in replies else " ".join(words[:2])
            self.counts[name] = self.counts.get(name, 0) + 1
            with self._sending:
                if words[:2] == ["SUBSCRIBE", "+SWITCH-MASTER"]:
                    self.subscribers.append(connection)
                connection.send(encode(["subscribe", words[1].lower(), 1] if words[0] == "SUBSCRIBE"
                                       else replies.get(name, ReplyError("ERR unknown command"))))

    def publish(self, channel: str, payload: str):
        wait_for(lambda: self.subscribers, WAIT_SECONDS, "kvferry subscribes to %s" % self.address)
        with self._sending:
            self.subscribers[-1].send(encode(["message", channel, payload]))

    def wait_asked(self, name: str, times: int = 3):
        """Returns when it has been asked so often that its present reply must have been acted on."""
        goal = self.counts.get(name, 0) + times
        wait_for(lambda: self.counts.get(name, 0) >= goal, WAIT_SECONDS, "%s receives %s" % (self.address, name))


class MockNode(MockServer):
    def entry(self, **fields) -> dict:
        """Returns its entry in CLUSTER SHARDS."""
        return {"id": "id%d" % self.port, "port": self.port, "ip": "127.0.0.1", "endpoint": "127.0.0.1", "role": "master",
                "health": "online", **fields}

    def report(self, shards, epoch=5, state="ok", assigned=0):
        info = "cluster_state:%s\r\ncluster_current_epoch:%d\r\ncluster_slots_assigned:%d\r\n" % (state, epoch, assigned)
        self.replies = {**self.replies, "CLUSTER INFO": info, "CLUSTER SHARDS": shards}


def shard(slots, *entries) -> dict:
    return {"slots": list(slots), "nodes": list(entries)}


class MockSentinel(MockServer):
    def report(self, primary, epoch: int, flags="master"):
        self.replies = {**self.replies, "SENTINEL MASTER": {"config-epoch": str(epoch), "flags": flags},
                        "SENTINEL GET-MASTER-ADDR-BY-NAME": ["127.0.0.1", str(primary.port)],
                        "SENTINEL REPLICAS": [], "SENTINEL SENTINELS": []}


def pool_text(**keys) -> str:
    """Returns a pool that refreshes often, and whose timeouts a loaded machine does not reach."""
    keys = {"refresh_interval": "50ms", "refresh_min": "20ms", "timeout": "30s", "connect_timeout": "30s",
            "check_timeout": "30s", **keys}
    return "kvferry:\n  workers: 1\nmain:\n  dialect: kvferry\n  listen: 127.0.0.1:0\n" + "".join(
        "  %s: %s\n" % pair for pair in keys.items())


def changes(proxy) -> list:
    """Returns each change of the topology that the log has recorded, in order."""
    lines = re.findall(r'topology (?:found|changed) .*changes="(.*)"', proxy.log())
    return [change for line in lines for change in line.split("; ")]


def wait_state(proxy, server, pattern: str):
    """Waits until the latest change of `server` matches `pattern`, such as "is a replica of .*"."""
    def is_reached():
        own = [change for change in changes(proxy) if change.startswith(server.address + " ")]
        return own and re.fullmatch(pattern, own[-1].split(" ", 1)[1])
    try:
        wait_for(is_reached, WAIT_SECONDS, "%s %s" % (server.address, pattern))
    except AssertionError as failure:
        raise AssertionError("%s\n%s" % (failure, proxy.log()[-3000:])) from None


def wait_reply(client, words, expected):
    wait_for(lambda: client.value(*words) == expected, WAIT_SECONDS, "%r returns %r" % (words, expected))
