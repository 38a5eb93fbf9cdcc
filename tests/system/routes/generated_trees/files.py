"""Writes a tree as kvferry's YAML, in the subset that is JSON, or as mcrouter's JSON."""

import json

from generated_trees.redis_recipes import KEYS
from generated_trees.trees import TO_ALL, TTL_LIMIT, Node

COPY_TTL = 3000  # The limit of the copies in `l1`, in seconds. The recipes' TTLs lie between it and TTL_LIMIT.
CHUNK_BYTES = 200
TIGHT_LIMIT = 20
SECOND_GROUP = "{b}"  # A `prefixes` route sends these keys to its second child.
MIGRATION_STARTS = {"before": 8_000_000_000, "after": 1000}
# The variants of a pool. The second server of `gutter` forms a pool of its own.
POOL_SETTINGS = {"next": {"on_down": "next"}, "rehash": {"on_down": "rehash"}, "gutter": {"on_down": "pool", "gutter_ttl": "1s"},
                 "flush": {"on_return": "flush"}, "log": {}}


def shown_address(protocol: str, number: int, is_direct: bool) -> str:
    """Returns what stands for a server's address in a report."""
    return "%s%d:1" % (protocol, number)


class _File:
    """`address(protocol, number, is_direct)` returns a server's address. Unless it is direct, it may be that of a relay."""

    def __init__(self, protocol: str, address):
        self._protocol, self._address, self._pools = protocol, address, {}

    @staticmethod
    def _mirrored(prefix: str) -> list:
        return [prefix + key for key in KEYS if key.endswith("1")]


class YamlFile(_File):
    """Every pool gets `settings`. The Redis pools of the servers in `caches` are declared as caches."""

    def __init__(self, protocol: str, address, settings: dict, caches: frozenset, log_folder):
        super().__init__(protocol, address)
        self._settings, self._caches, self._log_folder, self._logged = settings, caches, str(log_folder), frozenset()

    def text(self, tree: Node, version: int) -> str:
        """Successive versions have other routes without effect at the top, so that a reload builds the tree again."""
        self._logged = frozenset().union(*(node.all_servers for node in tree.walk() if node.may_divert))
        entry = {"listen": "127.0.0.1:0", "protocol": self._protocol, "default": self._route(tree, "")}
        if tree.kind == "prefixes":
            entry.update(entry["default"]["prefixes"])
        if version:
            entry["default"] = {"commands": {"all": entry["default"]}} if version % 2 else {"direct": {"child": entry["default"]}}
        lines = ["kvferry:", "  routes:", "    - " + json.dumps(entry)]
        return "\n".join(lines + ["%s: %s" % (name, json.dumps(pool)) for name, pool in self._pools.items()]) + "\n"

    def _pool(self, servers, protocol: str, suffix: str = "", **settings) -> str:
        name = "pool%d%s" % (servers[0], suffix)
        entries = ["%s:1 s%d" % (self._address(protocol, number, suffix == "b"), number) for number in servers]
        pool = self._pools[name] = {"protocol": protocol, **self._settings, **settings, "servers": entries}
        if len(servers) > 1:
            pool.update(hash="murmur", hash_tag="{}", distribution="modula")
        if protocol == "redis" and servers[0] in self._caches:
            pool.update(cache=True)
        if servers[0] in self._logged and (protocol == "memcache" or servers[0] in self._caches):
            pool.update(delete_log=self._log_folder, delete_log_size="1mb")
        return name

    def _pool_of(self, node: Node) -> str:
        servers, settings = node.servers, dict(POOL_SETTINGS.get(node.variant, {}))
        if node.variant == "gutter":
            servers, settings["gutter"] = servers[:1], self._pool(servers[1:], self._protocol)
        if node.variant == "log":
            settings["delete_log"] = self._log_folder
        return self._pool(servers, self._protocol, **settings)

    def _route(self, node: Node, prefix: str):
        if node.kind == "pool":
            return self._pool_of(node)
        if node.kind in ("random", "same_data"):
            ways = {"children": [self._pool(node.servers, self._protocol, suffix) for suffix in "ab"]}
            return {"random": ways} if node.kind == "random" else {"failover": {**ways, "same_data": True}}
        if node.kind == "bridge" and self._protocol == "redis":
            return {"bridge": {"child": self._pool(node.servers, "memcache")}}
        if node.kind == "bridge":
            return {"bridge": {"child": self._pool(node.servers, "redis"), "flags": "prefix"}}
        inner = node.variant + prefix if node.kind == "rename" else prefix
        return {node.kind: self._arguments(node, [self._route(child, inner) for child in node.children], prefix)}

    def _arguments(self, node: Node, children: list, prefix: str) -> dict:
        first, last, variant = children[0], children[-1], node.variant
        options = {"worst": {"reply": "worst"}, "miss": {"miss": True}}.get(variant, {})
        scripts = {"scripts": "trusted"} if self._protocol == "redis" and node.trusts_scripts else {}
        match node.kind:
            case kind if kind in TO_ALL:
                return {"children": children, "ttl": node.ttl, **options}
            case "failover":
                return {"children": children, **options}
            case "hash":
                return {"children": children, "hash": "murmur", "distribution": "modula"}
            case "zfailover":
                zones = {"zone%d" % place: child for place, child in enumerate(children)}
                return {"children": zones, "local_zone": "zone0", **options}
            case "split":
                shares = {"writes": {"writes_only": True}, "percent": {"percent": 50}, "keys": {"keys": self._mirrored(prefix)},
                          "async": {"child_b": {"allasync": {"children": [last], "ttl": 0}}}}
                return {"child_a": first, "child_b": last, **shares.get(variant, {})}
            case "readwrite" if variant == "one":
                return {"read": first, "write": first}
            case "readwrite":
                writer = {"allfirst" if variant == "allfirst" else "allsync": {"children": children, "ttl": node.ttl}}
                return {"read": last if variant == "last" else first, "write": writer}
            case "commands":
                return {"del" if (variant, self._protocol) == ("delete", "redis") else variant: first, "all": first}
            case "prefixes":
                return {"map": {prefix + SECOND_GROUP: last}, "default": first}
            case "warmup":
                return {"warm": first, "cold": last, "ttl": node.ttl, **scripts}
            case "levels":
                return {"l2": first, "l1": last, "ttl": node.ttl or COPY_TTL}
            case "migrate":
                old, new = (first, last) if variant == "before" else (last, first)
                return {"from": old, "to": new, "start": MIGRATION_STARTS[variant]}
        return {"child": first, **{
            "rename": {"from": "", "to": variant, **scripts}, "ttl": {"ttl": TTL_LIMIT, "mode": "max"},
            "chunks": {"size": CHUNK_BYTES},
            "nearcache": {"ttl": "%ds" % (node.ttl or 3600), "memory": "1mb", "mode": variant or "ttl"},
            "ratelim": {"limit": TIGHT_LIMIT if variant else 1_000_000, "tickrate": 3_600_000}}.get(node.kind, {})}


class McrouterFile(_File):
    def __init__(self, address, timeout_ms: int):
        super().__init__("memcache", address)
        self._timeout_ms = timeout_ms

    def text(self, tree: Node, version: int) -> str:
        route = self._route(tree, "")
        if version:
            route = {"type": "PrefixSelectorRoute", "policies": {"unused%d" % version: "NullRoute"}, "wildcard": route}
        return '{"route": %s,\n "pools": %s}\n' % (json.dumps(route), json.dumps(self._pools))

    def _pool(self, servers, suffix: str = "") -> str:
        name = "pool%d%s" % (servers[0], suffix)
        self._pools[name] = {"servers": [self._address("memcache", number, False) for number in servers],
                             "server_timeout": self._timeout_ms}
        return "PoolRoute|" + name

    def _route(self, node: Node, prefix: str):
        if node.kind == "pool":
            return self._pool(node.servers)
        if node.kind == "random":
            return {"type": "RandomRoute", "children": [self._pool(node.servers, suffix) for suffix in "ab"]}
        # ModifyKeyRoute leaves a key alone that already has the prefix.
        inner = node.variant + prefix if node.kind == "rename" and not prefix.startswith(node.variant) else prefix
        kind, members = self._members(node, [self._route(child, inner) for child in node.children], prefix)
        return {"type": kind + "Route", **members}

    def _members(self, node: Node, children: list, prefix: str) -> tuple:
        first, last, variant = children[0], children[-1], node.variant
        match node.kind:
            case "split":
                share = {"keys_to_shadow": self._mirrored(prefix)} if variant == "keys" else {
                    "index_range": [0, 1], "key_fraction_range": [0, 0.5 if variant == "percent" else 1]}
                target = {"type": "AllAsyncRoute", "children": [last]} if variant == "async" else last
                shadowed = {"type": "ShadowRoute", "children": [first], "shadows": [{"target": target, **share}]}
                return "Hash", {"children": shadowed}  # A ShadowRoute is a list of routes.
            case "readwrite":
                writer = {"type": "AllInitialRoute" if variant == "allfirst" else "AllSyncRoute", "children": children}
                return "OperationSelector", {"operation_policies": {"get": last if variant == "last" else first},
                                             "default_policy": writer}
            case "commands":
                return "OperationSelector", {"operation_policies": {variant: first}, "default_policy": first}
            case "prefixes":
                return "PrefixSelector", {"policies": {prefix + SECOND_GROUP: last}, "wildcard": first}
            case "rename":
                return "ModifyKey", {"target": first, "ensure_key_prefix": variant}
            case "ttl":
                return "ModifyExptime", {"target": first, "exptime": TTL_LIMIT, "action": "min"}
            case "migrate":
                old, new = (first, last) if variant == "before" else (last, first)
                return "Migrate", {"from": old, "to": new, "start_time": MIGRATION_STARTS[variant]}
            case "fallback" if variant == "warmup":
                return "WarmUp", {"cold": first, "warm": last}
            case "fallback":
                return "L1L2Cache", {"l1": first, "l2": last, "upgradingL1Exptime": COPY_TTL}
        names = {"allsync": "AllSync", "allfirst": "AllInitial", "allfastest": "AllFastest", "allmajority": "AllMajority",
                 "hash": "Hash", "failover": "MissFailover" if variant else "Failover"}
        return names[node.kind], {"children": children}
