"""Reads what the servers of a tree hold, and checks that replicas and caches agree."""

import collections

from generated_trees.judge import is_same_ttl
from generated_trees.memcache_judge import MemcacheJudge
from generated_trees.network import Failure
from generated_trees.plan import Plan
from generated_trees.redis_recipes import KEYS, keys_of
from generated_trees.stage import REFERENCE, Stage
from generated_trees.trees import ANSWERING_EARLY, REPLICATING, WITH_SPARES, Node

Item = collections.namedtuple("Item", "value ttl")  # The value is None if a route stores it in a form of its own.
MEMCACHE_KEYS = keys_of("snw")
# Returns the database, name, value and TTL of each key, without what each server chooses for itself.
LIST_KEYS = """
local function fields(flat) local map = {} for i = 1, #flat, 2 do map[flat[i]] = flat[i + 1] end return map end
local read = {}
function read.string(key) return (redis.call('GET', key):gsub('^HYLL............', 'HYLL')) end
function read.list(key) return redis.call('LRANGE', key, 0, -1) end
function read.hash(key) return redis.call('HGETALL', key) end
function read.zset(key) return redis.call('ZRANGE', key, 0, -1, 'WITHSCORES') end
function read.set(key) local members = redis.call('SMEMBERS', key) table.sort(members) return members end
function read.stream(key)
  local value = {redis.call('XRANGE', key, '-', '+'), fields(redis.call('XINFO', 'STREAM', key))['last-generated-id']}
  for _, group in ipairs(redis.call('XINFO', 'GROUPS', key)) do
    group = fields(group)
    local pending = redis.call('XPENDING', key, group.name, '-', '+', 1000)
    for _, entry in ipairs(pending) do table.remove(entry, 3) end
    table.insert(value, {group.name, group['last-delivered-id'], pending})
  end
  return value
end
local found = {}
for database = 0, 1 do
  redis.call('SELECT', database)
  for _, key in ipairs(redis.call('KEYS', '*')) do
    local kind = redis.call('TYPE', key).ok
    table.insert(found, {database, key, {kind, read[kind] and read[kind](key) or ''}, redis.call('TTL', key)})
  end
end
return found"""


def check_contents(stage: Stage, plan: Plan, has_grown: bool):
    reader = _Reader(stage, plan)
    held = reader.contents(plan.tree if has_grown else plan.tree.at_start(), "")
    reader.compare("the servers hold other data", "the routes' servers", reader.server(plan.protocol, REFERENCE, ""), held)


class _Reader:
    """Contents map a database and the client's name of a key to an Item."""

    def __init__(self, stage: Stage, plan: Plan):
        self._stage, self._plan = stage, plan

    def server(self, protocol: str, number: int, prefix: str) -> dict:
        client = self._stage.client(protocol, number)
        if protocol == "redis":
            return {(database, key[len(prefix):] if key.startswith(prefix) else "outside the prefix: " + key): Item(value, ttl)
                    for database, key, value, ttl in client.call("EVAL", LIST_KEYS, "0")}
        client.send("".join("mg %s%s t f v\r\n" % (prefix, key) for key in MEMCACHE_KEYS))
        replies = {key: MemcacheJudge.receive(client, "mg " + key) for key in MEMCACHE_KEYS}
        return {(0, key): Item([reply[0][3], reply[1]], int(reply[0][2][1:])) for key, reply in replies.items() if reply[1:]}

    def contents(self, node: Node, prefix: str, is_cache: bool = False) -> dict:
        """`is_cache` says that the node is part of the `l1` of `levels`."""
        if node.kind == "bridge":
            other = "memcache" if self._plan.protocol == "redis" else "redis"
            return {key: Item(None, item.ttl) for key, item in self.server(other, node.servers[0], prefix).items()
                    if key[1] in KEYS}  # The others are chunks.
        if node.servers:
            return self._joined(node, [self.server(self._plan.protocol, number, prefix) for number in node.servers])
        if node.kind == "rename" and not (self._plan.dialect == "mcrouter" and prefix.startswith(node.variant)):
            prefix = node.variant + prefix
        # A mirror promises nothing, and a replica that was added late lacks the earlier writes.
        if node.kind == "split" or (node.kind in REPLICATING and node.is_late and self._plan.protocol != "redis"):
            return self.contents(node.children[0], prefix, is_cache)
        first, *others = [self.contents(child, prefix, is_cache or (node.kind, place) == ("levels", 1))
                          for place, child in enumerate(node.children)]
        if node.kind in ("prefixes", "hash"):
            return self._joined(node, [first, *others])
        if node.kind == "warmup":
            return {**first, **others[0]}
        if node.kind == "chunks":
            return {key: Item(None, item.ttl) if key[1][-2] == "w" else item for key, item in first.items()}
        if is_cache and node.kind in ANSWERING_EARLY:
            # A lagging invalidation may delete a newer copy on one replica, which costs only a miss. `levels` checks all copies.
            for other in others:
                common = first.keys() & other.keys()
                self._check_other_child(node, prefix, *({key: each[key] for key in common} for each in (first, other)))
            return {key: item for each in (*others, first) for key, item in each.items()}
        for other in others:
            self._check_other_child(node, prefix, first, other)
        return first

    def _check_other_child(self, node: Node, prefix: str, first: dict, other: dict):
        if node.kind in WITH_SPARES:
            self.compare("a spare has data", node, {}, other)
        elif node.kind == "levels":
            copies = {key: Item(item.value, first[key].ttl if key in first else -1) for key, item in other.items()}
            self.compare("a cache has old data", node, {key: first[key] for key in other if key in first}, copies)
        elif self._plan.protocol == "redis":  # A write that is not safe to repeat deletes its keys on the further children.
            self.compare("a replica has old data", node, {key: first[key] for key in other if key in first}, other)
        else:
            self.compare("replicas differ", node, first, other)

    @staticmethod
    def _joined(node: Node, shards: list) -> dict:
        joined = {key: item for shard in shards for key, item in shard.items()}
        if len(joined) != sum(map(len, shards)):
            raise Failure("a key is on two shards", "%s: %s" % (node, [sorted(shard) for shard in shards]))
        return joined

    def compare(self, kind: str, place, wanted: dict, got: dict):
        for key in sorted(wanted.keys() | got.keys()):
            one, other = wanted.get(key), got.get(key)
            if not (one and other and self._is_same(one, other)):
                raise Failure(kind, "%s in database %d of %s\n  wanted: %.700r\n  found:  %.700r"
                              % (key[1], key[0], place, one, other))

    def _is_same(self, one: Item, other: Item) -> bool:
        tree = self._plan.tree
        is_same_value = one.value == other.value or None in (one.value, other.value)
        return is_same_value and (is_same_ttl(one.ttl, other.ttl, tree) or is_same_ttl(other.ttl, one.ttl, tree))
