"""Draws trees of routes that must behave as one server."""

import itertools
import random
from dataclasses import dataclass, replace

ROUTES_MAX = 4
# The limit of the routes that shorten TTLs, in seconds.
TTL_LIMIT = 2_000_000
TO_ALL = {"allsync", "allfirst", "allfastest", "allmajority"}
REPLICATING = TO_ALL | {"split", "readwrite"}
# These routes answer before all their children have, so another client can overtake a write.
ANSWERING_EARLY = REPLICATING - {"allsync"}
# While all servers are healthy, these routes leave all children but the first empty.
WITH_SPARES = {"failover", "zfailover", "migrate", "fallback"}
# The file names the first child of these routes twice, and a near cache would then miss the writes of the other mention.
NAMING_TWICE = {"readwrite", "commands"}
CHOOSING = {"failover", "zfailover", "allfastest", "allmajority", "random", "warmup", "levels", "migrate", "same_data"}

# The weight of each kind of route. `fallback` is mcrouter's WarmUpRoute or L1L2CacheRoute, which write only their first child.
# `same_data` is a `failover` between two ways to one server.
EVERYWHERE = {"allsync": 4, "allfirst": 2, "allfastest": 3, "allmajority": 3, "split": 4, "readwrite": 3, "failover": 3,
              "rename": 5, "prefixes": 2, "commands": 2, "random": 1, "ttl": 3, "migrate": 1}
IN_YAML = {**EVERYWHERE, "zfailover": 2, "warmup": 4, "levels": 4, "nearcache": 3, "ratelim": 2, "direct": 1,
           "bridge": 1}
KINDS = {"redis": {**IN_YAML, "same_data": 1}, "memcache": {**IN_YAML, "hash": 2, "chunks": 3, "coalesce": 2},
         "mcrouter": {**EVERYWHERE, "hash": 2, "fallback": 2}}
VARIANTS = {
    "allsync": ("", "", "worst"), "split": ("", "", "writes", "async", "percent", "keys"), "failover": ("", "", "miss"),
    "zfailover": ("", "miss"), "readwrite": ("allsync", "allfirst", "last", "one"), "migrate": ("before", "after"),
    "fallback": ("warmup", "levels"), "commands": ("get", "set", "delete"), "rename": ("p:", "app/"),
}


@dataclass(frozen=True)
class Node:
    """A route, or a pool. The first child is the one that has the data: `warm` of `warmup`, and `l2` of `levels`."""
    kind: str
    children: tuple = ()
    variant: str = ""
    servers: tuple = ()  # A pool, `bridge`, `random` and `same_data` have numbered servers instead of children.
    is_late: bool = False  # Until the first reload, the first child stands in the route's place.
    ttl: int = 0  # The route limits the lifetime of what it writes to so many seconds.
    trusts_scripts: bool = True

    def walk(self):
        yield self
        for child in self.children:
            yield from child.walk()

    def has(self, *kinds) -> bool:
        return any(node.kind in kinds for node in self.walk())

    @property
    def has_late_routes(self) -> bool:
        return any(node.is_late for node in self.walk())

    @property
    def is_throttled(self) -> bool:
        return (self.kind, self.variant) == ("ratelim", "tight")

    @property
    def limits_ttls(self) -> bool:
        return any(node.kind == "ttl" or node.ttl for node in self.walk())

    @property
    def refuses_scripts(self) -> bool:
        return not all(node.trusts_scripts for node in self.walk())

    @property
    def writes_to_all(self) -> bool:
        return self.kind in TO_ALL or (self.kind == "readwrite" and self.variant != "one")

    @property
    def may_divert(self) -> bool:
        return self.kind in ("failover", "zfailover") or (self.kind == "pool" and self.variant in ("next", "rehash", "gutter"))

    @property
    def all_servers(self) -> frozenset:
        return frozenset(number for node in self.walk() for number in node.servers)

    @property
    def needs_caches(self) -> bool:
        """Whether the node itself would endanger any data below it. The variant of a pool is a setting for caches."""
        if self.kind == "pool":
            return bool(self.variant)
        return self.writes_to_all or self.kind in ("failover", "zfailover", "warmup", "migrate", "random")

    @property
    def cache_servers(self) -> frozenset:
        """Returns the servers whose pools must be caches."""
        if self.needs_caches:
            return self.all_servers
        is_last_a_cache = self.kind == "levels" or (self.kind, self.variant) == ("split", "async")
        own = self.children[-1].all_servers if is_last_a_cache else frozenset()
        if self.kind == "ratelim":  # It answers the excess reads of memcached clients with a miss.
            own = own.union(*(node.servers for node in self.walk() if node.kind == "bridge"))
        return own.union(*(child.cache_servers for child in self.children))

    def protocols(self, protocol: str) -> dict:
        """Returns the protocol of each server, for clients that speak `protocol`."""
        other = "memcache" if protocol == "redis" else "redis"
        return {number: other if node.kind == "bridge" else protocol for node in self.walk() for number in node.servers}

    def at_start(self) -> "Node":
        if self.is_late:
            return self.children[0].at_start()
        return replace(self, children=tuple(child.at_start() for child in self.children))

    def __str__(self) -> str:
        notes = [self.variant, "ttl %d" % self.ttl * bool(self.ttl), "no scripts" * (not self.trusts_scripts)]
        name = "late " * self.is_late + self.kind + ("[%s]" % ", ".join(filter(None, notes)) if any(notes) else "")
        return "%s(%s)" % (name, ", ".join(map(str, self.children or self.servers)))


def draw_tree(chance: random.Random, dialect: str, routes: int) -> Node:
    """`dialect` is "redis" or "memcache" for YAML, or "mcrouter"."""
    tree = _Drawer(chance, dialect).node(routes, frozenset())
    # A limit that is reached further down would let replicas differ.
    return replace(tree, variant="tight") if tree.kind == "ratelim" and chance.random() < 0.6 else tree


class _Drawer:
    def __init__(self, chance: random.Random, dialect: str):
        self._chance, self._dialect, self._numbers = chance, dialect, itertools.count()

    def node(self, routes: int, barred: frozenset) -> Node:
        chance = self._chance
        if routes == 0:
            return Node("pool", servers=tuple(itertools.islice(self._numbers, 2 if chance.random() < 0.1 else 1)))
        kinds = {kind: weight for kind, weight in KINDS[self._dialect].items() if kind not in barred}
        kind = chance.choices(list(kinds), list(kinds.values()))[0]
        if self._dialect == "redis":  # Redis has only the `map` of a listener, and memcached cannot shorten a TTL.
            barred |= {"prefixes", "bridge"} if kind == "ttl" else {"prefixes"}
        if kind in ("random", "bridge", "same_data"):
            return Node(kind, servers=(next(self._numbers),))
        barred |= {"nearcache", "coalesce"} if kind in NAMING_TWICE else {"chunks"} if kind == "chunks" else set()
        variant = chance.choice(VARIANTS.get(kind, ("",)))
        if self._dialect == "redis":  # A further Redis child lacks some keys, so its misses do not count.
            variant = {"last": "allsync", "worst": ""}.get(variant, variant)
        shares = [0] * (1 if variant == "one" else self._child_count(kind))
        for _ in range(routes - 1):
            shares[0 if kind in WITH_SPARES or chance.random() < 0.3 else chance.randrange(len(shares))] += 1
        node = Node(kind, tuple(self.node(share, barred) for share in shares), variant)
        if (node.writes_to_all or kind == "warmup") and self._can_limit_ttls(node) and chance.random() < 0.4:
            node = replace(node, ttl=TTL_LIMIT)
        if self._dialect == "redis" and kind in ("warmup", "rename"):
            node = replace(node, trusts_scripts=chance.random() < 0.7)
        if kind == "nearcache" and self._dialect == "redis" and not node.has("bridge", *CHOOSING) and chance.random() < 0.4:
            return replace(node, variant="tracked")
        return replace(node, is_late=chance.random() < self._share_of_late(node))

    def _can_limit_ttls(self, node: Node) -> bool:
        return self._dialect == "memcache" or (self._dialect == "redis" and not node.has("bridge"))

    def _child_count(self, kind: str) -> int:
        if kind == "allmajority":
            return 3
        if kind in TO_ALL | {"failover", "zfailover"}:
            return self._chance.choice((2, 2, 2, 3))
        return 2 if kind in {"prefixes", "hash", "warmup", "levels"} | REPLICATING | WITH_SPARES else 1

    def _share_of_late(self, node: Node) -> float:
        """A replica that is added later lacks the earlier writes, so only routes whose replies are the first child's are late."""
        if node.kind == "warmup":
            return 0.75
        if node.writes_to_all:
            return 0.3 if self._dialect == "redis" or "allfirst" in (node.kind, node.variant) else 0
        return 0.15 if node.kind in ("split", "levels", "failover", "coalesce", "direct", "commands") else 0
