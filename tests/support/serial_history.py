"""Clients that send overwrites, updates, reads and multi-key commands for the same few keys, and the check that one server could
have given their replies. tests/history/README.md describes the check."""

import itertools
import random
import subprocess
import threading
import time

from support.load import ROOT, built_tool
from support.redis import request

STRINGS = ["GET s0", "GET s1", "MGET s0 s1 n", "EXISTS s0 s1", "SET s0 V", "SET s1 V", "SET s0 V NX", "MSET s0 V s1 V", "DEL s0",
           "DEL s0 s1", "GETDEL s1", "APPEND s0 V", "INCR n", "COPY n s1 REPLACE"]
LISTS = ["RPUSH l0 V", "RPUSH l1 V", "LPOP l0", "LMOVE l0 l1 LEFT RIGHT", "LMOVE l1 l0 LEFT RIGHT", "LRANGE l1 0 -1", "DEL l1"]
KEYS = {"s0", "s1", "n", "l0", "l1"}
# The clients move on to new keys after this many operations. One with an unknown outcome counts as many.
GENERATION_LENGTH = 150
UNKNOWN_OUTCOME_WEIGHT = 50
PAUSE_AFTER_ERROR_SECONDS = 0.1
CHECKER_SOURCES = ["tests/history/%s.cc" % name for name in ("check_history", "checker", "keyspace")]


class SerialWorkload:
    """Runs one client for each function in `connectors`, which returns a RedisWire. A client reconnects after a failure."""

    def __init__(self, connectors, commands, transactions=False, seed=1):
        self.lines = []  # The input of check_history.
        self.unknown_outcomes = 0
        self._commands, self._transactions = commands, transactions
        self._numbers = itertools.count(1)
        self._stopping = threading.Event()
        self._threads = [threading.Thread(target=self._run, args=(connect, "%d/%d" % (seed, number)), daemon=True)
                         for number, connect in enumerate(connectors)]
        for thread in self._threads:
            thread.start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._stopping.set()
        for thread in self._threads:
            thread.join()

    def _draw(self, chance) -> list:
        generation = (len(self.lines) + self.unknown_outcomes * UNKNOWN_OUTCOME_WEIGHT) // GENERATION_LENGTH

        def filled(word):
            return "{%d}%s" % (generation, word) if word in KEYS else str(next(self._numbers)) if word == "V" else word
        count = chance.choice([1, 1, 1, 2, 3]) if self._transactions else 1
        return [[filled(word) for word in chance.choice(self._commands).split()] for _ in range(count)]

    @staticmethod
    def _exchange(client, commands) -> bytes:
        if len(commands) == 1:
            return client.command(*commands[0])
        client.send(b"".join(request(*words) for words in [["MULTI"], *commands, ["EXEC"]]))
        reply = [client.receive_reply() for _ in range(len(commands) + 2)][-1]
        return reply.removeprefix(b"*%d\r\n" % len(commands))

    def _ask(self, client, name: str, commands) -> bool:
        """Returns whether the operation has succeeded."""
        began = time.monotonic_ns()
        try:
            reply = self._exchange(client, commands).decode()
        except (OSError, AssertionError):
            reply = "-"
        is_known = not reply.startswith("-")
        end = [str(time.monotonic_ns()), reply.replace("\r\n", " ")] if is_known else ["?", ""]
        self.unknown_outcomes += not is_known
        self.lines.append("\t".join(["client " + name, str(began), *end, *map(" ".join, commands)]))
        return is_known

    def _run(self, connect, name: str):
        chance = random.Random(name)
        while not self._stopping.is_set():
            try:
                with connect() as client:
                    while not self._stopping.is_set() and self._ask(client, name, self._draw(chance)):
                        pass
            except (OSError, AssertionError):
                pass
            self._stopping.wait(PAUSE_AFTER_ERROR_SECONDS)


def anomaly_of(lines) -> str:
    """Returns the checker's report, which is empty if the history is strictly serializable."""
    checker = built_tool("check_history", CHECKER_SOURCES, ROOT, "tests/history/*.h")
    done = subprocess.run([checker], input="\n".join(lines), capture_output=True, text=True, check=False)
    assert done.returncode == (1 if done.stdout else 0), done
    return done.stdout
