"""A node that changes its role closes the connections of Sentinel's clients, but first answers each request that takes effect."""

import concurrent.futures
import contextlib
import itertools
import threading

from support.faulty_ring import store_frozen
from support.redis import ReplyError
from support.ring_shapes import ShapedRing, on_shapes
from support.sentinel_ring import reply_or_none

STALLS = 20
PAUSE_SECONDS = 0.01
NO_SERVER = "it has no lists, and no server that could stall while its node runs"


class RepeatingClient:
    """Sends an unanswered command again, to the primary that Sentinel names then, as ioredis does."""

    def __init__(self, ring):
        self.replies, self.connections = [], 0
        self._ring = ring

    def run(self, commands, stopping: threading.Event):
        words = next(commands)
        while True:
            primary = self._ring.wait(lambda: self._ring.primary_named_by(self._ring.nodes[0]), "Sentinel names a primary")
            self.connections += 1
            with self._ring.named_client(primary) as wire:
                is_primary = reply_or_none(wire, "ROLE") == [b"master", 0, []]
                while is_primary and (reply := reply_or_none(wire, *words)) is not None:
                    assert not isinstance(reply, ReplyError), (words, reply)
                    self.replies.append(reply)
                    if stopping.wait(PAUSE_SECONDS):
                        return
                    words = next(commands)
            if stopping.wait(PAUSE_SECONDS):
                return


def stall_until_the_role_changes(ring):
    old = ring.wait_healthy().wait_primary()
    with store_frozen(ring, old):
        ring.wait(lambda: ring.primary_named_by(old) not in (None, old), "the stalled node names another primary")


@on_shapes(durable=NO_SERVER, memory=NO_SERVER)
def test_stalls_of_the_leaders_store_lose_no_popped_job_and_repeat_no_write(tmp_path, shape):
    with ShapedRing(tmp_path, shape, workers=2) as ring, concurrent.futures.ThreadPoolExecutor(8) as threads:
        first = ring.start_all().wait_primary()
        counter, producer, *consumers = clients = [RepeatingClient(ring) for _ in range(5)]
        commands = [itertools.repeat(["INCR", "counter"]), (["RPUSH", "jobs", number] for number in itertools.count()),
                    *(itertools.repeat(["BLPOP", "jobs", 2]) for _ in consumers)]
        stopping = threading.Event()
        runs = [threads.submit(client.run, each, stopping) for client, each in zip(clients, commands)]
        with contextlib.ExitStack() as ends:
            ends.callback(stopping.set)
            for _ in range(STALLS):
                stall_until_the_role_changes(ring)
                for client, run in zip(clients, runs):
                    answered = len(client.replies)
                    ring.wait(lambda: run.result() if run.done() else len(client.replies) > answered + 1, "the client goes on")
        for run in runs:
            run.result()

        assert counter.connections > STALLS // 2, "the changes of role have closed its connections"
        assert counter.replies == list(range(1, int(ring.insist(first, "GET", "counter")) + 1))
        jobs = [job for client in consumers for _, job in client.replies] + ring.insist(first, "LRANGE", "jobs", 0, -1)
        assert sorted(map(int, jobs)) == list(range(len(producer.replies)))
