"""An application's client of a ring. It finds a node as its library would, and judges each error."""

import dataclasses
import math
import random
import time

from scenarios.connection import Connection
from scenarios.patterns import UNKNOWN
from support.converging_ring import name_of
from support.growing_ring import CLUSTER_PORT
from support.redis import ReplyError
from support.ring_shapes import PRIMARY_PORT, SENTINEL_PORT
from support.steady_load import errors_in, transaction
from support.trial_ring import CLIENT_PORT

PORTS = {"listen": CLIENT_PORT, "primary": PRIMARY_PORT, "cluster": CLUSTER_PORT}
RETRY_SECONDS = 0.1
DRAIN_SECONDS = 30  # The default of drain_timeout.
PAUSE_SECONDS_MAX, WIDE_KEYS = 30, 200_000
REDIRECTS_MAX = 16  # As in ioredis and redis-py.


@dataclasses.dataclass
class WideCommand:
    began: float
    ended: float = math.inf

    def excuses(self, began: float) -> bool:
        """Whether a request that began then has met this command after its pause. Followers apply it after its reply."""
        lasted = min(self.ended, time.monotonic()) - self.began
        return lasted > PAUSE_SECONDS_MAX and began < self.ended + lasted


class Client:
    """Only a node that an event has struck may fail a request, whose outcome is then UNKNOWN. Any other error is raised.

    The guarantees name one exception: a wide command that has lasted longer than a pause may fail any request beside it.
    """

    def __init__(self, ring, use, chance: random.Random):
        self.sent_bytes = self.answered = 0
        self._ring, self._use, self._chance = ring, use, chance
        self._node, self._connections = None, {}

    def _intact_node(self):
        return self._chance.choice([node for node in self._ring.running()
                                    if node.datacenter == self._use.datacenter and not node.is_struck])

    def _find_node(self):
        node = self._intact_node()
        if self._use.port != "primary":
            return node
        try:
            with Connection(self._ring.client(node, port=SENTINEL_PORT)) as sentinel:
                return self._ring.node_at(sentinel.ask("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "ring")[0].decode())
        except OSError:
            return None  # Libraries ask the next Sentinel.

    def open(self) -> tuple:
        """Returns an intact node, and a further connection to it."""
        node = self._intact_node()
        return node, Connection(self._ring.client(node))

    def _exchange(self, node, commands: tuple) -> list:
        if node not in self._connections:
            self._connections[node] = Connection(self._ring.client(node, port=PORTS[self._use.port])), node.strikes
        connection, _ = self._connections[node]
        self.sent_bytes += connection.send(*commands)
        return [connection.receive() for _ in commands]

    def is_excused(self, node, strikes: int, began: float) -> bool:
        return node.is_struck or node.strikes != strikes or any(each.excuses(began) for each in self._ring.wide_commands)

    def _drop(self, node):
        self._node = None
        if node in self._connections:
            self._connections.pop(node)[0].close()
        time.sleep(RETRY_SECONDS)

    def _run(self, commands: tuple):
        redirects, deadline = 0, time.monotonic() + self._ring.patience_seconds
        while redirects < REDIRECTS_MAX and time.monotonic() < deadline:
            node = self._node = self._node or self._find_node()
            if node is None:
                time.sleep(RETRY_SECONDS)
                continue
            strikes = self._connections[node][1] if node in self._connections else node.strikes - node.is_struck
            began = time.monotonic()
            try:
                replies = self._exchange(node, commands)
            except OSError as error:
                # An idle connection may date from before an event.
                is_excused = self.is_excused(node, strikes, began)
                self._drop(node)
                if is_excused:
                    return UNKNOWN
                # At a change of roles, this port first answers the requests that it has run, unless that takes too long.
                assert self._use.port == "primary" and isinstance(error, ConnectionError), \
                    "the intact node %s has failed %.60s: %r" % (name_of(node), commands[-2:], error)
                if time.monotonic() - began >= DRAIN_SECONDS:
                    return UNKNOWN
                continue
            if not (errors := errors_in(replies)):
                self.answered += 1
                return replies[-1]
            if errors[0].startswith("MOVED ") and self._use.port == "cluster":
                self._node = self._ring.node_at(errors[0].split()[2].rpartition(":")[0])
                redirects += 1
                continue
            is_excused = self.is_excused(node, strikes, began)
            self._drop(node)
            if is_excused:
                return UNKNOWN
            raise ReplyError("the intact node %s has answered %.60s after %.1f s with: %s"
                             % (name_of(node), commands[-2:], time.monotonic() - began, errors[0]))
        raise AssertionError("no node has taken %.60s in time, after %d redirects" % (commands[-2:], redirects))

    def call(self, *words):
        wide = WideCommand(time.monotonic())
        if len(words) > WIDE_KEYS:
            self._ring.wide_commands.append(wide)
        try:
            return self._run((words,))
        finally:
            wide.ended = time.monotonic()

    def atomically(self, *commands):
        """Returns the replies of a transaction."""
        return self._run(tuple(transaction(*commands)))

    def must(self, *words):
        """Is for times without an event."""
        reply = self.call(*words)
        assert reply is not UNKNOWN, "%.60s has failed" % (words,)
        return reply

    def close(self):
        for connection, _ in self._connections.values():
            connection.close()
