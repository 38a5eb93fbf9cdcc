"""Draws a fleet from a seed: two proxies whose clients write the same keys, while the files change and a server fails."""

import itertools
import random
from dataclasses import dataclass, replace

from generated_trees.files import POOL_SETTINGS
from generated_trees.trees import Node, draw_tree

PROXIES = 2
CLIENTS = 4  # They alternate between the proxies.
BUSY_ROUNDS = 14
BUSY_PAUSE_MS = 40
QUIET_PAUSE_MS = 200
BOUND_MS_MAX = 2500
RESTART_WAIT_MS = 300
BACKLOG = 12
# A value is the number of its write times this, so that a counter still shows which write has set it.
UNIT = 1_000_000
STRINGS = ("{a}s1", "{a}s2", "{b}s1", "{b}s2")
COUNTERS = ("{a}n1", "{b}n1")
QUEUES = ("{a}l1", "{b}l1")
SPELLINGS = {
    "redis": {
        "set": ("SET $k $v", "SET $k $v", "SETEX $k 3600 $v", "MSET $k $v", "SET $k $v KEEPTTL"), "get": ("GET $k", "MGET $k"),
        "delete": ("DEL $k", "UNLINK $k"), "incr": ("INCR $k", "INCR $k", "EVAL return(redis.call('INCR',KEYS[1])) 1 $k"),
        "push": ("RPUSH $k $v", "LPUSH $k $v"), "list": ("LRANGE $k 0 -1",),
        "pop": ("LPOP $k", "RPOP $k", "BLPOP $k 0.01", "EVAL return(redis.call('LPOP',KEYS[1])) 1 $k")},
    "memcache": {"set": ("set $k 0 0 $size\r\n$v", "ms $k $size T3600\r\n$v"), "get": ("get $k", "mg $k v"),
                 "delete": ("delete $k", "md $k"), "incr": ("incr $k 1",)},
}
# Adding one of these routes gives keys other names or homes, so two proxies would not mean the same key.
NEVER_LATE = {"rename", "prefixes", "hash"}


@dataclass(frozen=True)
class Request:
    client: int
    verb: str  # This is a key of SPELLINGS.
    key: str
    value: int  # "set" and "push" write this, and no other request has the same.
    text: str


@dataclass(frozen=True)
class Round:
    """All clients send their requests at once. When every process has come to rest, the round ends with a pause."""
    requests: tuple
    pause_ms: int
    events: tuple = ()  # These happen amid the requests: "offer", "reload 0", "reload 1", "fail", "return" and "lag".


@dataclass(frozen=True)
class Offer:
    """A file that endangers data. Its refusal must name one of the pools of `servers`, and contain `advice`."""
    tree: Node
    caches: frozenset
    servers: frozenset
    advice: str
    is_at_start: bool


@dataclass(frozen=True)
class Fleet:
    seed: int
    dialect: str
    tree: Node
    offer: Offer | None
    workers: int
    restart_wait_ms: int
    failing_server: int
    restarts: bool  # The failing server restarts with its data. Otherwise it is unreachable for a while.
    first: Round = None  # It sets the counters, and is repeated until no request fails.
    rounds: tuple = ()
    last: Round = None  # It uses every key, and is repeated likewise.

    @property
    def holds_data(self) -> bool:
        """Whether every key's home is a data pool."""
        protocols = self.tree.protocols(self.dialect)
        return all(protocols[number] == "redis" and number not in self.tree.cache_servers for number in _homes(self.tree))

    @property
    def bound_ms(self) -> int:
        """Returns the time for which the file lets a replaced value be served."""
        return _bound_ms(self.tree, self.restart_wait_ms)


def _homes(node: Node) -> list:
    children = node.children if node.kind in ("prefixes", "hash") else node.children[:1]
    return [*node.servers, *(number for child in children for number in _homes(child))]


def _bound_ms(node: Node, restart_wait_ms: int) -> int:
    """A route may copy a value that is already old, so the limits along a path add up.

    A write that nobody awaits may wait for its server, and a server's clock may tick a little late.
    """
    children = node.children[:1] if node.kind == "split" else node.children
    own = node.ttl * 1000 + restart_wait_ms + 100 if node.ttl else 0
    return own + max((_bound_ms(child, restart_wait_ms) for child in children), default=0)


def draw_fleet(seed: int) -> Fleet:
    chance = random.Random(seed)
    dialect = chance.choice(("redis", "redis", "memcache"))
    tree = _draw_tree(chance, dialect)
    tree, offer = _with_offer(chance, dialect, tree)
    server = chance.choice(_servers_that_may_fail(chance, tree))
    restarts = tree.protocols(dialect)[server] == "redis" and chance.random() < (0.3 if tree.has("same_data") else 0.8)
    fleet = Fleet(seed, dialect, tree, offer, chance.choice((2, 3)), chance.choice((0, 0, RESTART_WAIT_MS)), server, restarts)
    return _Rounds(chance, fleet).added()


def _draw_tree(chance: random.Random, dialect: str) -> Node:
    """A share of the trees has one of the routes whose work begins with an outage."""
    wanted = chance.choice((("failover", "zfailover"), ("allfastest", "allmajority", "warmup"), (), (), ()))
    routes = chance.choice((1 if wanted else 0, 1, 1, 1, 1, 2, 2, 3))
    while True:
        tree = draw_tree(chance, dialect, routes)
        tree = _for_a_fleet(chance, tree, itertools.count(len(tree.all_servers)), 0.15 if tree.children else 0.8)
        # Redis clients cannot shorten a TTL in memcached.
        is_limited = dialect == "memcache" or not any(node.ttl and node.has("bridge") for node in tree.walk())
        if is_limited and not tree.is_throttled and _bound_ms(tree, 0) < BOUND_MS_MAX and (not wanted or tree.has(*wanted)):
            return tree


def _for_a_fleet(chance: random.Random, node: Node, free_numbers, share_of_settings: float) -> Node:
    """Gives the routes short limits, and some pools a setting for outages."""
    if node.kind == "pool" and chance.random() < share_of_settings:
        node = replace(node, variant=chance.choice(list(POOL_SETTINGS)))
        return replace(node, servers=(*node.servers, next(free_numbers))) if node.may_divert and not node.servers[1:] else node
    has_limit = node.writes_to_all or node.kind in ("warmup", "levels", "nearcache")
    return replace(node, children=tuple(_for_a_fleet(chance, child, free_numbers, share_of_settings) for child in node.children),
                   ttl=chance.choice((1, 1, 1, 1, 2)) * has_limit,
                   is_late=bool(node.children) and node.kind not in NEVER_LATE and chance.random() < 0.4)


def _with_offer(chance: random.Random, dialect: str, tree: Node) -> tuple:
    """Returns the tree that the proxies must accept, and an Offer or None."""
    protocols, is_at_start = tree.protocols(dialect), chance.random() < 0.5
    needed = frozenset(number for number in tree.cache_servers if protocols[number] == "redis")
    if needed and chance.random() < 0.3:
        return _safe_for_data(tree), Offer(tree, frozenset(), needed, "cache: true", is_at_start)
    if needed and chance.random() < 0.5:
        forgotten = frozenset(chance.choice([node.servers for node in tree.walk() if needed.intersection(node.servers)]))
        return tree, Offer(tree, needed - forgotten, forgotten, "cache: true", is_at_start)
    home = next(node for node in tree.at_start().walk() if node.servers)
    if dialect == "redis" and home.kind == "pool" and home.servers[0] not in needed and chance.random() < 0.5:
        grown = _replaced(tree, home, replace(home, servers=(*home.servers, len(protocols))))
        return tree, Offer(grown, needed, frozenset(home.servers), "pool resize", False)
    return tree, None


def _safe_for_data(node: Node) -> Node:
    if node.needs_caches:
        return _safe_for_data(node.children[0]) if node.children else Node("pool", servers=node.servers)
    return replace(node, children=tuple(map(_safe_for_data, node.children)))


def _replaced(node: Node, old: Node, new: Node) -> Node:
    return new if node == old else replace(node, children=tuple(_replaced(child, old, new) for child in node.children))


def _servers_that_may_fail(chance: random.Random, tree: Node) -> list:
    """The keys from before a route was added have no limit, so their server must not miss a write that others acknowledge."""
    spared = frozenset().union(*(node.children[0].all_servers for node in tree.walk()
                                 if node.is_late and node.kind in ("allfastest", "allmajority")))
    homes = [number for number in _homes(tree) if number not in spared]
    return homes if homes and chance.random() < 0.6 else sorted(tree.all_servers - spared)


class _Rounds:
    def __init__(self, chance: random.Random, fleet: Fleet):
        self._chance, self._fleet, self._serial = chance, fleet, itertools.count(1)
        self._queues = QUEUES if fleet.dialect == "redis" and not fleet.tree.has("bridge") else ()
        self._keys = STRINGS + COUNTERS + self._queues
        # A replaced value shows only if its key is then left alone.
        self._ends_of_writes = {key: chance.randint(3, BUSY_ROUNDS + 3) for key in self._keys}

    def added(self) -> Fleet:
        first = Round(tuple(self._request(0, "set", key, 0) for key in COUNTERS), 0)
        backlog = [self._request(job % CLIENTS, "push", key) for key in self._queues for job in range(BACKLOG)]
        rounds = [Round((*backlog, *(self._request(1, "set", key) for key in STRINGS)), 0)]
        rounds += [Round(self._busy(place), BUSY_PAUSE_MS, events) for place, events in enumerate(self._events())]
        rounds += [Round(self._reads(), QUIET_PAUSE_MS) for _ in range(self._fleet.bound_ms // QUIET_PAUSE_MS + 1)]
        # A replica wins a race only against a first server that lags.
        rounds.append(Round(self._reads() + self._reads(), 0, ("lag",)))
        # A server that has just returned refuses these until it serves its keys again.
        counts = [self._request(client, "incr", key, 0) for client in range(CLIENTS) for key in COUNTERS]
        last = Round((*counts, *self._reads(CLIENTS)), QUIET_PAUSE_MS // 2)
        return replace(self._fleet, first=first, rounds=tuple(rounds), last=last)

    def _events(self) -> list:
        chance, fleet = self._chance, self._fleet
        reloads = sorted(chance.sample(range(1, BUSY_ROUNDS - 2), 2))
        fails = chance.randrange(1, BUSY_ROUNDS - 4)
        # A proxy without the `failover` of the other one cannot know that a server has missed writes.
        if any(node.is_late and node.may_divert for node in fleet.tree.walk()):
            reloads, fails = (1, 3), max(fails, 4)
        times = {"reload 0": reloads[0], "reload 1": reloads[1], "fail": fails,
                 "return": min(fails + chance.choice((0, 2, 5, 5, 8, 8)), BUSY_ROUNDS - 1)}
        if fleet.offer and not fleet.offer.is_at_start:
            times["offer"] = 0
        return [tuple(event for event, time in times.items() if time == place) for place in range(BUSY_ROUNDS)]

    def _busy(self, place: int) -> tuple:
        """All clients use the same few keys."""
        chance = self._chance
        return tuple(self._request(client, self._verb(key, place), key) for key in chance.sample(self._keys, 4)
                     for client in range(CLIENTS) if chance.random() < 0.75)

    def _verb(self, key: str, place: int) -> str:
        read = "list" if key in QUEUES else "get"
        if place >= self._ends_of_writes[key] or self._chance.random() < 0.3:
            return read
        if key in STRINGS:
            return self._chance.choice(("set", "set", "set", "delete"))
        # The judge of data counts every increment and every job, so only caches have these replaced.
        if not self._fleet.holds_data and self._chance.random() < 0.2:
            return "set" if key in COUNTERS else "delete"
        return "incr" if key in COUNTERS else self._chance.choice(("push", "pop"))

    def _reads(self, clients: int = PROXIES) -> tuple:
        return tuple(self._request(client, "list" if key in QUEUES else "get", key)
                     for client in range(clients) for key in self._keys)

    def _request(self, client: int, verb: str, key: str, spelling: int = None) -> Request:
        spellings, value = SPELLINGS[self._fleet.dialect][verb], next(self._serial) * UNIT
        text = self._chance.choice(spellings) if spelling is None else spellings[spelling]
        text = text.replace("$k", key).replace("$v", str(value)).replace("$size", str(len(str(value))))
        return Request(client, verb, key, value, text)
