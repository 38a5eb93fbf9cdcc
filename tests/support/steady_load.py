"""A load that does not wait for replies, on a ring with slow disks, and the checks that it costs the ring no failover.

A visit is a list of commands that one client sends together.
"""

import collections
import contextlib
import select
import time
from concurrent.futures import ThreadPoolExecutor

from support.converging_ring import PATIENCE_SECONDS, can_count_elections, name_of
from support.redis import ReplyError, request, value_of

FSYNC_MS = 30
CLIENTS = 200
WATCH_PAUSE_SECONDS = 0.05
# A busy machine can silence a leader for longer than the election timeout. A load that causes elections does so in each attempt.
ATTEMPTS = 3


def transaction(*commands) -> list:
    return [("MULTI",), *commands, ("EXEC",)]


def errors_in(reply) -> list:
    if isinstance(reply, list):
        return [error for part in reply for error in errors_in(part)]
    return [str(reply)] if isinstance(reply, ReplyError) else []


class SteadyLoad:
    """`replies` maps the number of each answered visit to the values of its replies."""

    def __init__(self, ring, node):
        self.replies = {}
        self._free = collections.deque(ring.client(node) for _ in range(CLIENTS))
        self._clients, self._waiting, self._poller = list(self._free), {}, select.poll()

    def send(self, visits: list, rate: int):
        """Sends `rate` visits a second while a client is free, and returns before the last ones are answered."""
        began = time.monotonic()
        for number, commands in enumerate(visits):
            while not self._free:
                assert self._receive(PATIENCE_SECONDS), "no client gets a reply"
            while (pause := began + number / rate - time.monotonic()) > 0:
                self._receive(pause)
            client = self._free.popleft()
            client.send(b"".join(request(*words) for words in commands))
            self._waiting[client.socket.fileno()] = client, number, len(commands)
            self._poller.register(client.socket, select.POLLIN)

    def finish(self):
        while self._waiting:
            assert self._receive(PATIENCE_SECONDS), "no client gets a reply"

    def _receive(self, seconds: float) -> bool:
        """Takes only the replies that have arrived, because waiting for the rest of a visit would hold up the load."""
        events = self._poller.poll(seconds * 1000)
        for descriptor, _ in events:
            client, number, count = self._waiting[descriptor]
            replies = self.replies.setdefault(number, [])
            replies.append(value_of(client.receive_reply()))
            while client.unread:
                replies.append(value_of(client.receive_reply()))
            if len(replies) == count:
                self._poller.unregister(descriptor)
                del self._waiting[descriptor]
                self._free.append(client)
        return bool(events)

    def close(self):
        for client in self._clients:
            client.close()


def is_copying(ring, node) -> bool:
    """Asks the node itself, because its peers learn of that later."""
    only, = ring.report(node)["ranges"]
    return any(replica["name"] == name_of(node) and replica["role"] == "copying" for replica in only["replicas"])


def elections(ring) -> int:
    counters = [ring.report(node)["counters"] for node in ring.running()]
    return sum(each["elections_won"] + each["logs_founded"] for each in counters)


def other_voters(ring, leader) -> list:
    return [node for node in ring.running() if node.datacenter == leader.datacenter and node is not leader]


def _make_leader(ring, node) -> bool:
    """Returns whether the node leads. If not, the third voter misses a write, so that only this node can succeed the leader."""
    leader = ring.leader()
    if leader is not node:
        third, = [other for other in other_voters(ring, leader) if other is not node]
        ring.terminate(third)
        ring.write(node, {"missed": 1})
        ring.kill(leader)
        ring.start(third)
        ring.write(node, {"missed": 2})
        ring.start_all([leader])
    return leader is node


def _watched_run(ring, leader, visits: list, rate: int, check) -> tuple:
    """Returns the replies, and how often each fault was seen meanwhile."""
    def send() -> list:
        with contextlib.closing(SteadyLoad(ring, leader)) as load:
            load.send(visits, rate)
            load.finish()
        return [load.replies[number] for number in range(len(visits))]

    faults = collections.Counter()
    with ring.slow_disks(), ThreadPoolExecutor(1) as sender:
        sending = sender.submit(send)
        while not sending.done():
            # The followers may take turns at copying, so the first look at each is confirmed by a second.
            if all(is_copying(ring, node) for node in other_voters(ring, leader) * 2):
                faults["no follower can lead"] += 1
            faults.update(check())
            time.sleep(WATCH_PAUSE_SECONDS)
    return sending.result(), faults


def endure(ring, visits: list, rate: int, leader=None, check=list) -> list:
    """Sends the visits to the leader of a ring of one range, and returns their replies.

    There must be no election, and one follower must always be able to lead. `check` runs meanwhile, and returns further faults.
    """
    for _ in range(ATTEMPTS):
        if leader:
            ring.wait(lambda: _make_leader(ring, leader), name_of(leader) + " leads")
        before = elections(ring.wait_healthy())
        replies, faults = _watched_run(ring, ring.leader(), visits, rate, check)
        if elections(ring) == before:
            assert not faults, faults
            return replies
        print("an election has disturbed this attempt, which saw", dict(faults))
        if not can_count_elections():
            return replies
    raise AssertionError("the load has caused an election in each of %d attempts" % ATTEMPTS)


def survive_leader(ring, visits: list, rate: int):
    """Crashes the leader's host while it is serving the last visits. The other voters must then take writes."""
    leader = ring.leader()
    with ring.slow_disks():
        with contextlib.closing(SteadyLoad(ring, leader)) as load:
            load.send(visits, rate)
            ring.crash(leader)
        for node in other_voters(ring, leader):
            values = ring.write(node, {"after": name_of(node).encode()})
            assert ring.read(node, values) == values
