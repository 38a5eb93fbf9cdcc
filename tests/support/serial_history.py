"""Clients that send commands, transactions, scripts and blocking pops for the same few keys, and the check that one server could
have given their replies. tests/history/README.md describes the check."""

import collections
import contextlib
import itertools
import random
import subprocess
import threading
import time
from dataclasses import dataclass, field

from support.load import ROOT, built_tool
from support.process import wait_for
from support.redis import request

STRINGS = ["GET s0", "GET s1", "MGET s0 s1 n", "EXISTS s0 s1", "SET s0 V", "SET s1 V", "SET s0 V NX", "MSET s0 V s1 V", "DEL s0",
           "DEL s0 s1", "GETDEL s1", "APPEND s0 V", "INCR n", "COPY n s1 REPLACE"]
LISTS = ["RPUSH l0 V", "RPUSH l1 V", "LPOP l0", "LMOVE l0 l1 LEFT RIGHT", "LMOVE l1 l0 LEFT RIGHT", "LRANGE l1 0 -1", "DEL l1"]
UPDATES = ["SET s0 V NX", "GETDEL s1", "APPEND s0 V", "INCR n", "RPUSH l0 V", "LPOP l0", "LMOVE l0 l1 LEFT RIGHT"]
BLOCKING_POPS = ["BLPOP l0 0.01", "BLPOP l1 0.2", "BLMOVE l0 l1 LEFT RIGHT 0.05"]
# The forms of an operation, besides "command".
TRANSACTIONS = ["transaction", "watched transaction"]
STORE_FORMS = [*TRANSACTIONS, "script"]  # kvferry's own stores have no lists.
ALL_FORMS = [*STORE_FORMS, "blocking pop"]
# Each argument is one command. Only one of their keys is declared.
SCRIPT = """local replies = {}
for i, command in ipairs(ARGV) do
    local words = {}
    for word in command:gmatch('%S+') do words[#words + 1] = word end
    replies[i] = redis.call(unpack(words))
end
return replies"""
NULL_ARRAY = "*-1\r\n"
FINAL_READS = ["MGET s0 s1 n", "LRANGE l0 0 -1", "LRANGE l1 0 -1"]
KEYS = {"s0", "s1", "n", "l0", "l1"}
# The clients move on to new keys after this many operations. One with an unknown outcome counts as many.
GENERATION_LENGTH = 150
UNKNOWN_OUTCOME_WEIGHT = 50
PAUSE_AFTER_ERROR_SECONDS = 0.1
PATIENCE_SECONDS = 120
CHECKER_SOURCES = ["tests/history/%s.cc" % name for name in ("check_history", "checker", "keyspace")]


@dataclass
class SerialClient:
    """`connect` returns a RedisWire, and is called again after a failure."""

    connect: object
    commands: list
    name: str = "client"
    successes: int = 0
    errors: list = field(default_factory=list)
    longest_wait_seconds: float = 0.0


class SerialWorkload:
    """Runs each SerialClient in a thread. The keys start with `prefix`, and a client pauses for `pause_seconds` on average."""

    def __init__(self, clients, forms=(), seed=1, prefix="", pause_seconds=0.0, database=0):
        self._database = database
        self.clients = clients
        self.lines = []  # The input of check_history.
        self._unknown_outcomes = 0
        self.outcomes = collections.Counter()  # By form, with "null" before it for aborts and timeouts.
        self._forms, self._prefix, self._pause_seconds = forms, prefix, pause_seconds
        self._calm_since = 0.0
        self._numbers = itertools.count(1)
        self._stopping = threading.Event()
        self._threads = [threading.Thread(target=self._run, args=(client, "%d/%d" % (seed, number)), daemon=True)
                         for number, client in enumerate(clients)]
        for thread in self._threads:
            thread.start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._stopping.set()
        for thread in self._threads:
            thread.join()

    def wait_successes(self, count: int, clients=None):
        """Waits until each of the clients, by default all, has had that many more."""
        for client, goal in [(client, client.successes + count) for client in clients or self.clients]:
            try:
                wait_for(lambda: client.successes >= goal, PATIENCE_SECONDS, client.name + " makes progress")
            except AssertionError as failure:
                raise AssertionError("%s; its last errors: %s" % (failure, client.errors[-3:])) from None

    @contextlib.contextmanager
    def disturbed(self):
        """A transaction whose watch overlaps this block may abort although no key has changed."""
        self._calm_since = float("inf")
        yield
        self._calm_since = time.monotonic()

    def wait_all_outcomes(self):
        """Waits until each form has succeeded, and has also aborted or timed out if it can."""
        wanted = {*self._forms, *("null " + form for form in self._forms if form in ("watched transaction", "blocking pop"))}
        wait_for(lambda: all(self.outcomes[each] for each in wanted), PATIENCE_SECONDS, "each of %s occurs" % wanted)

    def errors(self) -> list:
        return [error for client in self.clients for error in client.errors]

    def check(self):
        """Reads all keys once more through the first client, so that a write that was lost later shows too."""
        reader = SerialClient(self.clients[0].connect, FINAL_READS, "the final reader")
        has_lists = set(LISTS) & set(self.clients[0].commands)
        with self._connect(reader) as wire:
            for generation, read in itertools.product(range(self._generation() + 1), FINAL_READS[:None if has_lists else 1]):
                assert self._ask(reader, wire, [self._words(read, generation)]), reader.errors
        anomaly = anomaly_of(without_aborts_beside_deletes(self.lines))
        assert not anomaly, anomaly

    @contextlib.contextmanager
    def _connect(self, client):
        with client.connect() as wire:
            assert not self._database or wire.value("SELECT", self._database) == b"OK"
            yield wire

    def _generation(self) -> int:
        return (len(self.lines) + self._unknown_outcomes * UNKNOWN_OUTCOME_WEIGHT) // GENERATION_LENGTH

    def _words(self, command: str, generation: int) -> list:
        return ["%s{%d}%s" % (self._prefix, generation, word) if word in KEYS else
                str(next(self._numbers)) if word == "V" else word for word in command.split()]

    def _operate(self, client, wire, chance) -> bool:
        generation = self._generation()
        form = chance.choice(self._forms) if self._forms and chance.random() < 0.5 else "command"
        choices = BLOCKING_POPS if form == "blocking pop" else client.commands
        count = 1 if form in ("command", "blocking pop") else chance.randint(1, 3)
        commands = [self._words(chance.choice(choices), generation) for _ in range(count)]
        began = time.monotonic()
        for key in chance.sample(sorted(KEYS), chance.randint(1, 2)) if form == "watched transaction" else []:
            watch = self._words(key + " V", generation)
            if not self._ask(client, wire, [["WATCH", *watch]], "watch"):
                return False
            commands.insert(0, ["WATCHED", *watch])
        return self._ask(client, wire, commands, form, began)

    @staticmethod
    def _exchange(wire, commands, form: str) -> bytes:
        commands = [words for words in commands if words[0] != "WATCHED"]
        if form == "script":
            reply = wire.command("EVAL", SCRIPT, "1", commands[0][1], *map(" ".join, commands))
        elif form in TRANSACTIONS:
            wire.send(b"".join(request(*words) for words in [["MULTI"], *commands, ["EXEC"]]))
            reply = [wire.receive_reply() for _ in range(len(commands) + 2)][-1]
        else:
            return wire.command(*commands[0][:2 if form == "watch" else None])
        return reply.removeprefix(b"*%d\r\n" % len(commands))

    def _ask(self, client, wire, commands, form="command", watched_since=0.0) -> bool:
        """Returns whether the operation has succeeded."""
        began = time.monotonic_ns()
        try:
            reply = self._exchange(wire, commands, form).decode()
        except (OSError, AssertionError):
            reply = "-no reply"
        ended = time.monotonic_ns()
        is_known = not reply.startswith("-")
        end = [str(ended), reply.replace("\r\n", " ")] if is_known else ["?", ""]
        if not (form == "watched transaction" and reply == NULL_ARRAY and watched_since < self._calm_since):
            self.lines.append("\t".join([client.name, str(began), *end, *map(" ".join, commands)]))
        client.longest_wait_seconds = max(client.longest_wait_seconds, (ended - began) / 1e9)
        if is_known:
            client.successes += 1
            self.outcomes["null " + form if reply == NULL_ARRAY else form] += 1
        else:
            self._unknown_outcomes += 1
            client.errors.append(reply[1:].strip())
        return is_known

    def _run(self, client, seed: str):
        chance = random.Random(seed)
        while not self._stopping.is_set():
            try:
                with self._connect(client) as wire:
                    while not self._stopping.is_set() and self._operate(client, wire, chance):
                        time.sleep(chance.uniform(0, 2 * self._pause_seconds))
            except (OSError, AssertionError):
                pass
            self._stopping.wait(PAUSE_AFTER_ERROR_SECONDS)


def without_aborts_beside_deletes(lines) -> list:
    """A ring gives a new version even to a deleted key that was missing, which breaks a watch of that key."""
    rows = [line.split("\t") for line in lines]
    watches_began, deletes = {}, collections.defaultdict(list)
    for _, began, ended, _, *commands in rows:
        for name, *arguments in map(str.split, commands):
            if name == "WATCH":
                watches_began[arguments[1]] = int(began)
            for key in arguments if name == "DEL" else []:
                deletes[key].append((int(began), float(ended.replace("?", "inf"))))

    def overlaps_delete(row) -> bool:
        watches = [command.split()[1:] for command in row[4:] if command.startswith("WATCHED")]
        return any(began <= int(row[2]) and ended >= watches_began[name]
                   for key, name in watches for began, ended in deletes[key])

    return [line for line, row in zip(lines, rows) if row[3] != "*-1 " or not overlaps_delete(row)]


def anomaly_of(lines) -> str:
    """Returns the checker's report, which is empty if the history is strictly serializable."""
    checker = built_tool("check_history", CHECKER_SOURCES, ROOT, "tests/history/*.h")
    done = subprocess.run([checker], input="\n".join(lines), capture_output=True, text=True, check=False)
    assert done.returncode == (1 if done.stdout else 0), done
    return done.stdout
