"""Recipes for memcached's classic and meta commands.

A request is a line, and for a storage command also its data. `$data` becomes the length of the data, and `$cas` stays until the
request is sent: it is the CAS value that the last reply for the key had. ` ; ` separates requests, and `a|b` are alternatives, in
which a comma separates words.
"""

import itertools
import random
import re

from generated_trees.files import CHUNK_BYTES
from generated_trees.redis_recipes import GROUPS, keys_of, recipes
from generated_trees.trees import REPLICATING, Node

# The keys with the letter n are counters, whose length never changes, and those with w may hold wide values.
FOR_ANY_KEY = """
    get $K / get $K / get $K $k $k / gets $K / gets $K $k / gat $ttl $K / gats $ttl $K $k / touch $K $ttl |noreply
    set $K $flags 0|$ttl $data |noreply / set $K $flags 0|$ttl $data / add|replace $K $flags 0|$ttl $data |noreply
    delete $K |noreply / delete $K |noreply ; get $K / cas $K $flags 0|$ttl $data $cas |noreply / cas $K $flags 0 $data $cas
    mg $K |v |f |s |t |c |k |O$serial |q / mg $K v t / mg $K v c / mg $K |v T$ttl / md $K |k |q |C$cas
    ms $K $data |F$flags |T$ttl |k |c |q |ME|MR|C$cas"""
RECIPES = {
    "s": "append|prepend $K 0 0 $data |noreply / ms $K $data MA|MP / incr $K 1 / mg $K v N$ttl",
    "n": "incr|decr $K $delta |noreply / ma $K |v |MD D$delta |q / ma $K v N$ttl J5000000 D$delta",
    "w": "append $K 0 0 $data / get $K / mg $K s f",
}
FOR_FAULTS = "get $K / get $K $k $k / gets $K / mg $K v k / set $K 0 0 $data ; get $K / delete $K / ms $K $data"


class MemcacheRequests:
    """Draws the requests of one plan."""

    def __init__(self, chance: random.Random, tree: Node, has_faults: bool, is_mcrouter: bool):
        self._chance, self._has_faults, self._serial = chance, has_faults, itertools.count(10)
        self.letters = ["s"] if has_faults else sorted({"w" if tree.has("chunks") else "s", chance.choice("snnw")})
        self.groups = GROUPS[:2]
        barred = []
        if tree.is_throttled or tree.has("bridge"):  # The client could not see a refusal.
            barred.append("noreply")
        if tree.is_throttled:  # The limit could be reached between two keys.
            barred.append(r"^g.*\{.*\{")
        if tree.has("chunks") and tree.has(*REPLICATING):  # Only the replicas that have chunks would refuse it.
            barred.append(r"append \S+w")
        if is_mcrouter and tree.has(*REPLICATING):  # mcrouter sends one server's CAS value to all.
            barred.append(r"\$cas")
        if is_mcrouter and tree.has("readwrite", "fallback", "failover"):  # Its policy for `get` also gets these writes.
            barred.append(r"^mg .* [TN]\d")
        if any(node.is_late and node.kind == "warmup" for node in tree.walk()):  # A lease is not copied, but granted again.
            barred.append(r"^mg .* N\d")
        self._barred = re.compile("|".join(barred) or "^$")

    def keys(self) -> list:
        return keys_of(self.letters, self.groups)

    def fill(self) -> list:
        return [self.expand("set $K $flags 0|$ttl $data", key)[0] for key in self.keys() if self._chance.random() < 0.8]

    start = fill

    def read(self, key: str) -> str:
        return "get " + key

    def some(self, key: str = "", has_keys: bool = True) -> list:
        """Returns the requests of one recipe, which always have keys."""
        chance = self._chance
        key = key or chance.choice(self.keys())
        while True:
            text = FOR_FAULTS if self._has_faults else RECIPES[key[-2]] if chance.random() < 0.25 else FOR_ANY_KEY
            requests = self.expand(chance.choice(recipes(text)), key)
            if not any(map(self._barred.search, requests)):
                return requests

    def expand(self, recipe: str, key: str) -> list:
        return [self._request(each, key) for each in recipe.split(" ; ")]

    def _request(self, recipe: str, key: str) -> str:
        chance, serial = self._chance, next(self._serial)
        line = " ".join(word for choice in recipe.split() for word in chance.choice(choice.split("|")).split(",") if word)
        data = str(5_000_000 + serial * 1000) if key[-2] == "n" else "%s=v%d" % (key, serial)
        if key[-2] == "w" and chance.random() < 0.7:
            data = data.ljust(chance.choice((CHUNK_BYTES, CHUNK_BYTES + 1, 3 * CHUNK_BYTES + 7)), "w")
        values = {"K": key, "cas": "$cas", "data": len(data), "flags": chance.choice((0, 0, 7, 65536)), "serial": serial,
                  "ttl": 10_000 + serial * 37 % 4001 * 400, "delta": serial % 900 + 1}
        text = re.sub(r"\$(\w+)", lambda found: str(chance.choice(self.keys()) if found[1] == "k" else values[found[1]]), line)
        return text + "\r\n" + data if "$data" in line else text
