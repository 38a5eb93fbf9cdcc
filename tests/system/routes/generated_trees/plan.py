"""Draws a tree and the steps of its clients from a seed."""

import random
from dataclasses import dataclass, replace

from generated_trees.memcache_recipes import MemcacheRequests
from generated_trees.redis_recipes import GROUPS, SUBSCRIPTIONS, WAITS, RedisRequests, commands_of
from generated_trees.trees import REPLICATING, ROUTES_MAX, Node, draw_tree


@dataclass(frozen=True)
class Send:
    """A client sends a pipeline, and reads its replies."""
    client: int
    requests: tuple
    beside: tuple = ()  # The other client sends these at the same time, for other keys.
    noise: tuple = ()  # A third client reads the pipeline's keys meanwhile, and may get old or new values.
    lags: bool = False  # The plan's slow server gets nothing until a client waits for it.
    event: str = ""  # This happens in the middle of the pipeline: "reload", "reload pools", "freeze", "restart" or "fill".
    server: int = 0  # The server that freezes, restarts or becomes full.


@dataclass(frozen=True)
class Scan:
    """A client follows a cursor to its end."""
    client: int
    command: tuple  # The cursor follows these words.


@dataclass(frozen=True)
class Wake:
    """The first client blocks, and the second one ends its wait."""
    emptying: tuple  # The first client sends this before.
    waiting: tuple
    waking: tuple


@dataclass(frozen=True)
class Listen:
    """A new client is subscribed while another one sends `requests`."""
    client: int
    subscribe: tuple
    unsubscribe: tuple
    requests: tuple


@dataclass(frozen=True)
class Plan:
    seed: int
    dialect: str  # This is "redis" or "memcache" for YAML, or "mcrouter".
    tree: Node
    steps: tuple
    workers: int = 1
    resp: int = 2
    slow_server: int = -1
    fault: str = ""  # With a fault, the replies are not compared with the reference server's.

    @property
    def protocol(self) -> str:
        return "redis" if self.dialect == "redis" else "memcache"


def draw(seed: int, known: frozenset) -> Plan:
    """`known` has the names of the commands that the Redis servers know."""
    chance = random.Random(seed)
    dialect = chance.choice(("redis",) * 6 + ("memcache",) * 3 + ("mcrouter",))
    tree = draw_tree(chance, dialect, chance.choice((1, 1, 2, 2, 3, 3, ROUTES_MAX)))
    servers = sorted(tree.all_servers)
    fault = chance.choice(("freeze", "restart", "fill" if dialect == "redis" else "restart")) if chance.random() < 0.09 else ""
    if fault == "fill" and tree.has("bridge"):
        fault = "freeze"
    plan = Plan(seed, dialect, tree, (), chance.choice((1, 1, 2, 3)), chance.choice((2, 2, 3)), fault=fault)
    if not fault and chance.random() < 0.6:
        plan = replace(plan, slow_server=chance.choice(servers))
    steps = _Steps(chance, plan, known)
    server = 0 if fault == "fill" else chance.choice(servers)  # A full replica may serve old values, but the first child may not.
    return replace(plan, steps=tuple(steps.with_fault(server) if fault else steps.all()))


class _Steps:
    def __init__(self, chance: random.Random, plan: Plan, known: frozenset):
        self._chance, self._plan, self._client = chance, plan, 0
        if plan.dialect == "redis":
            self._requests = RedisRequests(chance, plan.tree, bool(plan.fault), known)
        else:
            self._requests = MemcacheRequests(chance, plan.tree, bool(plan.fault), plan.dialect == "mcrouter")

    def with_fault(self, server: int) -> list:
        steps = [Send(0, tuple(self._requests.fill()), event="reload" * self._plan.tree.has_late_routes)]
        steps.append(Send(0, self._pipeline(10), noise=self._reads(), event=self._plan.fault, server=server))
        return steps + [Send(client, self._pipeline(6)) for client in (0, 1)]

    def all(self) -> list:
        chance, plan = self._chance, self._plan
        kinds = [self._one_by_one] * 3 + [self._pipelined] * 4 + [self._together, self._reload]
        if plan.dialect != "redis":
            kinds += [self._compare_and_swap] * 2
        elif not self._requests.is_limited and not plan.tree.is_throttled:
            kinds += [self._watch, self._watch, self._scan, self._wake, self._listen]
        steps = [Send(0, tuple(self._requests.start()))]
        for place in range(8):
            self._client ^= chance.random() < 0.25
            if plan.tree.has_late_routes and place < 2:
                steps += self._reload() if place else self._one_by_one()
            else:
                steps += chance.choice(kinds)()
        return steps + [Send(1 - self._client, self._reads())]

    def _key(self) -> str:
        return self._chance.choice(self._requests.keys())

    def _reads(self) -> tuple:
        return tuple(map(self._requests.read, self._requests.keys()))

    def _pipeline(self, length: int, key: str = "", has_keys: bool = False) -> tuple:
        return tuple(request for _ in range(length) for request in self._requests.some(key, has_keys))

    def _send(self, requests, **more) -> Send:
        return Send(self._client, tuple(requests), lags=self._plan.slow_server >= 0 and self._chance.random() < 0.3, **more)

    def _one_by_one(self) -> list:
        return [self._send(self._requests.some()) for _ in range(5)]

    def _pipelined(self) -> list:
        key = self._key() if self._chance.random() < 0.6 else ""
        noise = (self._requests.read(key),) * 6 if key and self._chance.random() < 0.4 else ()
        return [self._send(self._pipeline(self._chance.randint(2, 10), key), noise=noise)]

    def _together(self) -> list:
        own = self._pipeline(6, has_keys=True)
        groups, self._requests.groups = self._requests.groups, GROUPS[2:]
        beside = (*self._requests.fill(), *self._pipeline(4, has_keys=True))
        self._requests.groups = groups
        return [self._send(own, beside=beside)]

    def _reload(self) -> list:
        return [self._send(self._pipeline(12, self._key()), event=self._chance.choice(("reload", "reload", "reload pools")))]

    def _compare_and_swap(self) -> list:
        key, chance = self._key(), self._chance
        steps = [self._send(self._requests.expand("gets,$K|mg,$K,c,v", key))]
        if chance.random() < 0.3:
            steps.append(Send(1 - self._client, self._pipeline(1, key)))
        if self._plan.dialect == "mcrouter" and self._plan.tree.has(*REPLICATING):
            return steps
        return steps + [self._send(self._requests.expand("cas,$K,0,0,$data,$cas|ms,$K,$data,C$cas ; get $K", key))]

    def _watch(self) -> list:
        key, chance = self._key(), self._chance
        if key[-2] == "p":  # PFCOUNT may write its cache, which ends a watch.
            return self._one_by_one()
        steps = [self._send(self._pipeline(2, key)), self._send([("WATCH", key), self._requests.read(key)])]
        if chance.random() < 0.35:
            others = self._pipeline(1, key, has_keys=True)
            # PERSIST renews a route's limit on TTLs. That ends a watch, while one server may have no TTL to remove.
            if not (self._plan.tree.limits_ttls and any("PERSIST" in words for each in others for words in commands_of(each))):
                steps.append(Send(1 - self._client, others))
        return steps + [self._send([self._requests.transaction(key), self._requests.read(key)])]

    def _scan(self) -> list:
        key = self._key()
        command = {"e": ("SSCAN", key), "h": ("HSCAN", key), "z": ("ZSCAN", key)}.get(key[-2], ("SCAN",))
        return [Scan(self._client, self._chance.choice((command, ("SCAN",))))]

    def _wake(self) -> list:
        return [Wake(*self._requests.expand(self._chance.choice(WAITS)))]

    def _listen(self) -> list:
        subscribe, unsubscribe = self._requests.expand(self._chance.choice(SUBSCRIPTIONS))
        requests = [request for _ in range(6) for request in self._requests.for_subscribers()]
        return [Listen(self._client, subscribe, unsubscribe, tuple(requests))]
