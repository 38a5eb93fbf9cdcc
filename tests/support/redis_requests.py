"""Requests for each row of the table of commands: written ones, wrong counts of arguments, and arguments by chance."""

import collections
import random
import re

from support.redis import DATA, command_rows, words_of

# A key of every type. Sets hold numbers, and random commands find one element, so that order and choice are not each server's own.
CONTENTS = (
    ("SET", "string", "some text"), ("SET", "number", "41"), ("SET", "bytes", b"\x00\xff\r\n"), ("SET", "empty", ""),
    ("RPUSH", "list", "a", "b", "c", "b"), ("HSET", "hash", "f", "v", "n", "7", "x", "1.5"), ("HSET", "hash1", "f", "v"),
    ("SADD", "set", "1", "2", "3"), ("SADD", "set1", "only"), ("ZADD", "zset", "1", "a", "2.5", "b", "-3", "c", "2.5", "d"), ("ZADD", "zset1", "1", "a"),
    ("XADD", "stream", "1-1", "f", "v"), ("XADD", "stream", "2-1", "f", "w", "g", "x"), ("XGROUP", "CREATE", "stream", "group", "0"),
    ("GEOADD", "geo", "13.361389", "38.115556", "Palermo", "15.087269", "37.502669", "Catania"), ("PFADD", "hll", "a", "b", "c"),
    ("SET", "lasting", "v", "EXAT", "4000000000"), ("SET", "key with \r\n", "v"),
)
KEYS = sorted({words[2] if words[0] == "XGROUP" else words[1] for words in CONTENTS}) + ["none", ""]
WORDS = ("0", "1", "-1", "2", "10", "f", "n", "a", "abc", "", "1.5", "-0.5", "nan", "inf", "1e400", " 1", "01", "9223372036854775807", "-9223372036854775809",
         "(1", "[a", "-", "+", "*", "-inf", "+inf", "1-1", "2-1", "group", "WITHSCORES", "LIMIT", "COUNT", "NX", "XX", "GT", "BEFORE", "m", b"\x00\r\n", "x" * 300)
ANY_WORDS = WORDS + tuple(KEYS)
LISTS_BY_CHANCE = 3  # For each command, and for each key where it has one.
LARGE_BYTES = (65_535, 65_536, 65_537, 200_000)  # Around the size from which on arguments are passed on while they come.

# Without those of kvferry's own, which no server knows.
ROWS = {row["name"]: row for row in command_rows() if row["name"].partition("|")[0] not in ("kvferry", "proxy")}
# The reference server, Redis 7.0, takes no option after the member.
ROWS.update({name: {**ROWS[name], "arity": "3"} for name in ("zrank", "zrevrank")})
NEWER = {name for name, row in ROWS.items() if row["since"] >= "7.2"}  # The reference server does not have these.
CONTAINERS = {name.partition("|")[0] for name in ROWS if "|" in name}
# Results by chance: from keys with several elements, or always.
IS_RANDOM = {"sscan": {"set1"}, "hrandfield": {"hash"}, "spop": {"set"}, "srandmember": {"set"}, "zrandmember": {"zset", "geo"}}


def name_of(words) -> str:
    """The row of a request: "config|get" for CONFIG GET."""
    first = _letters(words[0])
    whole = "%s|%s" % (first, _letters(words[1])) if first in CONTAINERS and len(words) > 1 else first
    return whole if whole in ROWS else first


def _letters(word) -> str:
    return (word if isinstance(word, str) else word.decode("latin-1")).lower()


Written = collections.namedtuple("Written", "requests is_hopeless")


BETWEEN = re.compile(r"(?<= )\|(?= )")


def _read_written():
    """What tests/data/redis/arguments.txt says of each row."""
    found = {}
    for line in (DATA / "arguments.txt").read_text(encoding="utf-8").splitlines():
        if not line or line.startswith("#"):
            continue
        name, _, lists = line.partition(":")
        name = name.removesuffix("!")
        assert name in ROWS and name not in found, "arguments.txt: %s" % line
        parts = [part.strip() for part in BETWEEN.split(" " + lists + " ")]
        head = [word.encode() for word in name.split("|")]
        requests = [words_of(part[1:]) if part.startswith("> ") else head + words_of(part) for part in parts]
        found[name] = Written(requests, line.startswith(name + "!"))
    return found


WRITTEN = _read_written()


def with_wrong_counts(name: str):
    """The row's command with too few arguments, and with one too many."""
    head, arity = name.split("|"), int(ROWS[name]["arity"])
    made = [head + ["string"] * (count - len(head)) for count in range(len(head), abs(arity))]
    return made + ([head + ["string"] * (arity + 1 - len(head))] if arity > 0 else [])


def by_chance(name: str, key: str, chosen: random.Random):
    """Any arguments, for commands with keys: the first is `key`, others may be one."""
    row, head = ROWS[name], name.split("|")
    least = max(abs(int(row["arity"])), len(head) + 1)
    words = WORDS if row["routing"] == "single-key" else ANY_WORDS
    extra = 0 if int(row["arity"]) > 0 or chosen.random() < 0.5 else chosen.randrange(1, 4)
    made = head + [key] + [chosen.choice(words) for _ in range(least - len(head) - 1 + extra)]
    # No id that the clock makes.
    return [word if word != "*" else "9-9" for word in made] if name == "xadd" else made


def has_keys(name: str) -> bool:
    """Whether it is about keys alone, and answers at once."""
    return ROWS[name]["routing"] in ("single-key", "multi-key-same-slot", "multi-key-split")


def requests_for(name: str, chosen: random.Random):
    """All that the row is asked. The written ones come first."""
    made = list(WRITTEN[name].requests) if name in WRITTEN else []
    # kvferry checks the arity of a newer command, whereas the reference server reports that it is unknown.
    made += [] if name in NEWER and has_keys(name) else with_wrong_counts(name)
    if has_keys(name):
        made += [by_chance(name, key, chosen) for key in KEYS if key not in IS_RANDOM.get(name, ()) for _ in range(LISTS_BY_CHANCE)]
    for words in made:
        name_as_is = words[0] if isinstance(words[0], str) else words[0].decode("latin-1")
        words[0] = chosen.choice((name_as_is, name_as_is.upper(), name_as_is.title()))
    return made


class Mix:
    """An endless mixture of requests on one connection, drawn from `seed`.

    Left out is what two servers of the same contents do each in its own way: choices by chance, and what a clock ends.
    """

    PAGES = {"sscan", "hscan", "zscan"}  # Each server has its own cursors, but for the first.
    BY_CHANCE = {"spop", "srandmember", "hrandfield", "zrandmember", "dump", "memory|usage", "object|freq", "xclaim", "xautoclaim"}
    TIMED = {"set", "setex", "psetex", "getex", "expire", "pexpire", "expireat", "pexpireat", "restore"}
    SOON = {word for word in WORDS if isinstance(word, str) and word.isdigit() and 0 < int(word) < 100}
    REFILL_EVERY = 1000

    def __init__(self, seed: str):
        self.chosen = random.Random(seed)
        self.names = [name for name in ROWS if has_keys(name) and name not in NEWER and name not in self.BY_CHANCE]
        self.count = 0

    def next(self, count: int):
        """As many requests, or a few more: transactions are not cut."""
        made = []
        while len(made) < count:
            made += self._next_few()
        self.count += len(made)
        return made

    def _next_few(self):
        if self.chosen.random() < 1 / self.REFILL_EVERY:
            return [["FLUSHALL"], *map(list, CONTENTS)]
        kind = self.chosen.random()
        if kind < 0.02:
            return [["MULTI"], *(self._one() for _ in range(self.chosen.randrange(5))), [self.chosen.choice(("EXEC", "EXEC", "EXEC", "DISCARD"))]]
        if kind < 0.03:
            return [["SELECT", self.chosen.choice(("0", "0", "1", "99", "x"))]]
        if kind < 0.04:
            return [["HELLO", self.chosen.choice("23")]]
        if kind < 0.06:
            return [self.chosen.choice((["PING"], ["ECHO", "x"], ["DBSIZE"], ["NOTHING", "a", "b"], ["EXEC"], ["GET"], ["TYPE", "string"]))]
        if kind < 0.062:
            return [[self.chosen.choice(("SET", "APPEND", "GETSET")), self.chosen.choice(KEYS), b"L" * self.chosen.choice(LARGE_BYTES)]]
        return [self._one()]

    def _one(self):
        while True:
            name = self.chosen.choice(self.names)
            written = [words for words in WRITTEN[name].requests if name_of(words) == name] if name in WRITTEN else []
            is_written = written and (name in self.PAGES or self.chosen.random() < 0.4)
            words = list(self.chosen.choice(written)) if is_written else None
            words = words or by_chance(name, self.chosen.choice(KEYS), self.chosen)
            if not (name in self.TIMED and self._hangs_on_the_clock(words)) and b"BLOCK" not in words:
                return words

    def _hangs_on_the_clock(self, words) -> bool:
        """Whether it lets a key end soon, or compares two ends that are counted from now."""
        return any(_letters(word) in self.SOON | {"gt", "lt"} for word in words[2:])
