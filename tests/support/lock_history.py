"""Clients that compete for locks and for a rate limit through scripts, and the check of their history.

The model of tests/history has no time, so it cannot judge an expiry. This check uses only the clients' own clock.
"""

import collections
import itertools
import random
import threading
import time
from dataclasses import dataclass

from support.process import wait_for
from support.redis import ReplyError

LIMIT = 3
# Holders release the first lock. They abandon the second, so that it is nearly always held when a fault begins.
LEASE_SECONDS = {"released lock": 1.0, "abandoned lock": 1.5, "window": 0.7}
# Stores count in milliseconds, and read their clock once for several requests.
TOLERANCE_SECONDS = 0.02
PAUSE_SECONDS = 0.03
PATIENCE_SECONDS = 120
# Each gets a key, a token that no other holder has, and the lease in milliseconds.
SCRIPTS = {
    "acquire": "if redis.call('EXISTS', KEYS[1]) == 1 then return 0 end redis.call('PSETEX', KEYS[1], ARGV[2], ARGV[1]) return 1",
    "extend": "return redis.call('GET', KEYS[1]) == ARGV[1] and redis.call('PEXPIRE', KEYS[1], ARGV[2]) or 0",
    "release": "return redis.call('GET', KEYS[1]) == ARGV[1] and redis.call('DEL', KEYS[1]) or 0",
    # A window has the token of the request that opened it. The reply is that token if the request is admitted.
    "hit": """if redis.call('SET', KEYS[1], ARGV[1], 'PX', ARGV[2], 'NX') then redis.call('DEL', '{window}hits') end
              return redis.call('INCR', '{window}hits') <= %d and redis.call('GET', KEYS[1]) or 0""" % LIMIT,
}


@dataclass(frozen=True)
class Call:
    action: str
    key: str
    token: int
    began: float
    ended: float
    result: object  # 0 is a refusal, and None an unknown outcome.


@dataclass
class Lease:
    """The lock or window was granted by `granted_by`, and nobody else may get it before `held_until`."""

    grant: Call
    granted_by: float
    held_until: float


def leases_of(calls) -> dict:
    """Maps tokens to leases. A grant with an unknown outcome promises nothing, and a release with one may have taken effect."""
    leases = {}
    for call in sorted(calls, key=lambda each: each.began):
        expiry = call.began + LEASE_SECONDS[call.key] - TOLERANCE_SECONDS
        opens_window = call.action == "hit" and call.result == call.token
        if opens_window or (call.action == "acquire" and call.result):
            leases[call.token] = Lease(call, call.ended, expiry)
        elif call.action == "extend" and call.result:
            leases[call.token].held_until = expiry
        elif call.action == "release" and call.token in leases:
            leases[call.token].held_until = min(leases[call.token].held_until, call.began)
    return leases


def violations_of(calls) -> list:
    leases = leases_of(calls)
    found = []
    for key in LEASE_SECONDS:
        for one, other in itertools.combinations([lease for lease in leases.values() if lease.grant.key == key], 2):
            if one.granted_by < other.held_until and other.granted_by < one.held_until:
                found.append("granted again before its release or expiry: %s and %s" % (one, other))
    released = set()
    for call in sorted(calls, key=lambda each: each.began):
        if call.action in ("extend", "release") and call.result == 0 and call.token not in released:
            lease = leases_of([each for each in calls if each.token == call.token and each.began < call.began])[call.token]
            if call.ended < lease.held_until:
                found.append("lost before its release or expiry: %s by %s" % (lease, call))
        if call.action == "release":
            released.add(call.token)
    admitted = collections.Counter(call.result for call in calls if call.action == "hit" and call.result)
    return found + ["limit exceeded: window %d admitted %d" % pair for pair in admitted.items() if pair[1] > LIMIT]


class LockWorkload:
    """Runs a client for each of `connectors`, which return a RedisWire and are called again after a failure."""

    def __init__(self, connectors, seed: int = 1):
        self.calls = []
        self.errors = []
        self._tokens = itertools.count(1)
        self._stopping = threading.Event()
        self._threads = [threading.Thread(target=self._run, args=(connect, random.Random("%d/%d" % (seed, number))), daemon=True)
                         for number, connect in enumerate(connectors)]
        for thread in self._threads:
            thread.start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._stopping.set()
        for thread in self._threads:
            thread.join()

    def wait_all_outcomes(self):
        """Waits until each key has been granted and refused once more, and a lock has been extended and released."""
        first = len(self.calls)
        wanted = {("acquire", key, result) for key in ("released lock", "abandoned lock") for result in (True, False)}
        wanted |= {("hit", "window", True), ("hit", "window", False)}
        wanted |= {("extend", "released lock", True), ("release", "released lock", True)}

        def missing():
            return wanted - {(call.action, call.key, bool(call.result)) for call in self.calls[first:] if call.result is not None}

        try:
            wait_for(lambda: not missing(), PATIENCE_SECONDS, "each outcome occurs")
        except AssertionError as failure:
            raise AssertionError("%s; missing: %s; last errors: %s" % (failure, missing(), self.errors[-3:])) from None

    def check(self):
        violations = violations_of(self.calls)
        assert not violations, "\n".join(violations[:5])

    def _call(self, wire, action: str, key: str, token: int):
        began, result = time.monotonic(), None
        try:
            reply = wire.value("EVAL", SCRIPTS[action], 1, key, token, int(LEASE_SECONDS[key] * 1000))
            if isinstance(reply, ReplyError):
                raise reply
            result = int(reply)
        finally:
            self.calls.append(Call(action, key, token, began, time.monotonic(), result))
        return result

    def _operate(self, wire, chance):
        key, token = chance.choice(list(LEASE_SECONDS)), next(self._tokens)
        if key == "window":
            self._call(wire, "hit", key, token)
        elif self._call(wire, "acquire", key, token):
            for action in ["extend"] * chance.randint(0, 1) + ["release"] * (key == "released lock"):
                time.sleep(chance.uniform(0, 4 * PAUSE_SECONDS))
                self._call(wire, action, key, token)

    def _run(self, connect, chance):
        while not self._stopping.wait(PAUSE_SECONDS):
            try:
                with connect() as wire:
                    while not self._stopping.wait(chance.uniform(0, 2 * PAUSE_SECONDS)):
                        self._operate(wire, chance)
            except (OSError, AssertionError, ReplyError) as error:
                self.errors.append(str(error))
