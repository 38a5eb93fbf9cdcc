"""The patterns of applications that subscribe: to messages, or to keyspace notifications."""

import collections
import contextlib
import time

from scenarios.connection import Connection
from scenarios.patterns import UNKNOWN, Pattern, number_of
from scenarios.strikes import is_struck, strikes_since
from support.converging_ring import name_of

SILENT_NODE_SECONDS = 1  # A publisher waits so long for a node that does not respond.
RECONNECT_SECONDS = 3  # A node gets messages again after it has responded for about two seconds.
ARRIVAL_SECONDS = 5
PRESENCE_KEYS = 20
PRESENCE_SECONDS_MIN, PRESENCE_SECONDS_MAX = 0.5, 3


class Subscription:
    """Raises OSError if the node does not confirm it."""

    def __init__(self, ring, node, *command):
        self.ring, self.node, self.began = ring, node, time.monotonic()
        self._connection = Connection(ring.client(node))
        self._connection.send(command)
        self._receive()

    def _receive(self) -> list:
        if not isinstance(reply := self._connection.receive(), list):
            raise ConnectionError(reply)
        return reply

    def read(self, seconds: float = 0):
        """Returns the channel and the payload of the next message, or None if none arrives in that time."""
        return self._receive()[-2:] if self._connection.has_input(seconds) else None

    def check_end(self, error: OSError):
        self.close()
        assert strikes_since(self.node, self.began) or self.ring.timing.may_fail(self.began), \
            "the intact node %s has ended a subscription: %r" % (name_of(self.node), error)

    def close(self):
        self._connection.close()


def _has_lapsed(nodes, since: float) -> bool:
    """Subscriptions live in the nodes, so a fault of a server alone excuses nothing."""
    return any(not strike.spares_node for node in nodes for strike in strikes_since(node, since - RECONNECT_SECONDS))


class Messages(Pattern):
    """Each client publishes to a subscriber on another connection. A message arrives once and in order.

    It may be lost only if an event strikes the node of its publisher or its subscriber. No slow server delays a publisher.
    """

    needs_types, copies = False, 0

    def __init__(self, use):
        super().__init__(use)
        self.subscriptions, self.seen = {}, set()
        self.due = collections.defaultdict(dict)  # For each client, the publishing node and the time of each awaited message.

    def publish(self, client, me: int):
        if me not in self.subscriptions:
            with contextlib.suppress(OSError):
                self.subscriptions[me] = Subscription(client.ring, client.intact_node(), "SUBSCRIBE", "news:%d" % me)
        number, began = self.new_number(), time.monotonic()
        if client.call("PUBLISH", "news:%d" % me, self.item(number)) is UNKNOWN:
            return
        if not _has_lapsed(client.ring.all_nodes, began) and self.use.port != "primary":
            client.ring.timing.check_wait("PUBLISH", began, 0.9 * SILENT_NODE_SECONDS)
        if me in self.subscriptions:
            self.due[me][number] = client.node, began

    def check_lost(self, client, me: int, numbers: list):
        for number in numbers:
            publisher, began = self.due[me].pop(number)
            if not _has_lapsed((publisher, self.subscriptions[me].node), began) and not client.ring.timing.may_fail(began):
                client.ring.timing.object("message %d is lost, or has been overtaken" % number, began)

    def receive(self, client, me: int, seconds: float):
        try:
            while me in self.subscriptions and (message := self.subscriptions[me].read(seconds * bool(self.due[me]))):
                number, due = number_of(message[1]), self.due[me]
                assert number not in self.seen and message[1] == self.item(number), "message %d is repeated or damaged" % number
                self.seen.add(number)
                if number in due:  # The order holds only for the messages of one connection.
                    self.check_lost(client, me, [each for each in due if each < number and due[each][0] is due[number][0]])
                    del due[number]
        except OSError as error:
            self.subscriptions.pop(me).check_end(error)
            self.due[me].clear()

    def step(self, client, me, _chance):
        self.publish(client, me)
        self.receive(client, me, 0)

    def audit(self, client):
        for me in range(self.use.clients):
            self.publish(client, me)
            self.receive(client, me, ARRIVAL_SECONDS)
            self.check_lost(client, me, list(self.due[me]))

    def close(self):
        for subscription in self.subscriptions.values():
            subscription.close()


class Presence(Pattern):
    """Clients renew short-lived keys, and every node has a subscriber of their ends. None may announce a key that lives on."""

    copies = 0

    def __init__(self, use):
        super().__init__(use)
        self.lifetime_ms = round(1000 * min(max(self.lifetime, PRESENCE_SECONDS_MIN), PRESENCE_SECONDS_MAX))
        self.keys, self.subscriptions, self.ended = collections.defaultdict(list), {}, {}

    def new_key(self, me: int) -> bytes:
        """No name is used twice, so a key that has ended never exists again."""
        return b"{online:%d}%d" % (me, self.new_number())

    def listen(self, client, seconds: float = 0):
        for node in client.ring.running():
            if node not in self.subscriptions and not is_struck(node):
                # The pattern matches `del` and `expired`. One thread could not also read the `expire` event of every renewal.
                with contextlib.suppress(OSError):
                    self.subscriptions[node] = Subscription(client.ring, node, "PSUBSCRIBE", "__keyevent@0__:[de][ex]*[ld]")
        for node, subscription in list(self.subscriptions.items()):
            try:
                while message := subscription.read(seconds):
                    if message[0].endswith((b":expired", b":del")) and message[1].startswith(b"{online:"):
                        self.ended[message[1]] = node
            except OSError as error:
                self.subscriptions.pop(node).check_end(error)

    def fill(self, client):
        self.listen(client)

    def renew(self, client, me: int):
        keys = self.keys[me]
        announced = {key: self.ended[key] for key in keys if key in self.ended}
        replies = client.pipeline(*(("PEXPIRE", key, self.lifetime_ms) for key in keys))
        if replies is not UNKNOWN:
            keys[:] = [key for key, reply in zip(keys, replies) if reply == 1]
            for key in keys:
                assert key not in announced, "%s has announced the end of %s, which lives on" % (name_of(announced[key]), key)

    def step(self, client, me, chance):
        if me == 0:
            self.listen(client)
        if self.keys[me]:
            self.renew(client, me)
        if len(self.keys[me]) < PRESENCE_KEYS:
            if client.call("SET", key := self.new_key(me), 1, "PX", self.lifetime_ms) is not UNKNOWN:
                self.keys[me].append(key)
        elif chance.random() < 0.05:
            self.keys[me].pop()  # This user goes offline.

    def audit(self, client):
        self.listen(client)
        client.must("SET", key := self.new_key(0), 1, "PX", self.lifetime_ms)
        time.sleep((self.lifetime_ms + 1) / 1000)  # A key still exists during the millisecond in which it expires.
        # A server may take long to find an expired key among many, but a write finds it at once.
        assert client.must("PEXPIRE", key, 1) == 0, "%s outlives its lifetime" % key
        deadline = time.monotonic() + ARRIVAL_SECONDS
        while key not in self.ended and time.monotonic() < deadline:
            self.listen(client, 0.05)
        assert key in self.ended, "no node has announced the end of %s" % key

    def close(self):
        for subscription in self.subscriptions.values():
            subscription.close()
