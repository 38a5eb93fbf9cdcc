"""Whether kvferry answers a request of Redis as a server does: byte for byte, but for what is each server's own, and for what
tests/DIFFERENCES.md lists as meant."""

import re
from pathlib import Path

from support.redis import AGGREGATES, COUNTED

DOCUMENT = Path(__file__).resolve().parents[1] / "DIFFERENCES.md"
HEADING = "## Requests that are answered otherwise"

# What is each server's own.

NUMBER = re.compile(rb"(?<=:)\d+(?=\r\n)")
FAR_APART = 5000  # Milliseconds, or less of what is counted in seconds.


def reply_end(data: bytes, at: int) -> int:
    """Where the reply that begins at `at` ends."""
    left = 1
    while left:
        left -= 1
        end = data.index(b"\r\n", at) + 2
        kind, rest = data[at:at + 1], data[at + 1:end - 2]
        if kind in AGGREGATES:
            left += max(int(rest), 0) * AGGREGATES[kind]
        elif kind in COUNTED and int(rest) >= 0:
            end += int(rest) + 2
        at = end
    return at


def parts_of(reply: bytes):
    """The first line of an aggregate, and its elements; pairs of a map are one."""
    at = reply.index(b"\r\n") + 2
    parts, step = [reply[:at]], AGGREGATES.get(reply[:1], 1)
    while at < len(reply):
        end = at
        for _ in range(step):
            end = reply_end(reply, end)
        parts.append(reply[at:end])
        at = end
    return parts


def is_of_a_kind(wanted: bytes, got: bytes) -> bool:
    """Both are values of the same type, or errors."""
    return wanted[:1] == got[:1]


def is_as_long(wanted: bytes, got: bytes) -> bool:
    return is_of_a_kind(wanted, got) and len(wanted) == len(got)


def is_near(wanted: bytes, got: bytes) -> bool:
    """Numbers that a clock makes are near to each other, all else is equal."""
    if NUMBER.sub(b"", wanted) != NUMBER.sub(b"", got):
        return False
    return all(abs(int(one) - int(other)) < FAR_APART for one, other in zip(NUMBER.findall(wanted), NUMBER.findall(got)))


def is_in_any_order(wanted: bytes, got: bytes) -> bool:
    if wanted[:1] not in AGGREGATES or wanted[:1] != got[:1]:
        return False
    one, other = parts_of(wanted), parts_of(got)
    return one[0] == other[0] and sorted(one[1:]) == sorted(other[1:])


def sorted_inside(reply: bytes) -> bytes:
    """The same with the elements of every aggregate in order."""
    if reply[:1] not in AGGREGATES:
        return reply
    parts = parts_of(reply)
    return parts[0] + b"".join(sorted(map(sorted_inside, parts[1:])))


def is_in_any_order_inside(wanted: bytes, got: bytes) -> bool:
    return sorted_inside(wanted) == sorted_inside(got)


def has_the_fields(wanted: bytes, got: bytes) -> bool:
    """Lines of name=value: at least the names of the server, in its order."""
    theirs, ours = (re.findall(rb"([\w-]+)=", reply.split(b"\n")[1]) for reply in (wanted, got))
    return wanted[:1] == got[:1] and theirs == [name for name in ours if name in theirs]


def is_same_page(wanted: bytes, got: bytes) -> bool:
    """Of a SCAN: the same elements, or a part of them on either side."""
    if wanted[:1] != b"*" or got[:1] != b"*":
        return False
    (_, cursor, page), (_, other_cursor, other_page) = parts_of(wanted), parts_of(got)
    is_all = b"$1\r\n0\r\n"
    return cursor != is_all or other_cursor != is_all or is_in_any_order(page, other_page)


def masks(pattern: bytes):
    """Equal once each match of `pattern` is taken away."""
    finder = re.compile(pattern)
    return lambda wanted, got: finder.sub(b"", wanted) == finder.sub(b"", got)


LIKENESS = {
    "acl|genpass": is_as_long, "client|id": is_of_a_kind, "slowlog|len": is_of_a_kind, "lolwut": is_of_a_kind, "randomkey": is_of_a_kind, "memory|usage": is_of_a_kind,
    "client|info": has_the_fields, "client|list": has_the_fields,
    **dict.fromkeys(("info", "acl|log", "slowlog|get", "latency|histogram"), is_of_a_kind),
    "hello": masks(rb"(?<=\$2\r\nid\r\n):\d+"), "monitor": masks(rb"\d+\.\d{6} \[\d+ [\d.:]+\]"), "dump": is_as_long,
    # A clock.
    **dict.fromkeys(("ttl", "pttl", "object|idletime", "xpending", "xinfo|consumers", "xinfo|stream", "expiretime", "pexpiretime", "lastsave"), is_near),
    "time": masks(rb"\$\d+\r\n\d+"),
    # Tables whose order each server chooses for itself when it starts.
    **dict.fromkeys(("keys", "smembers", "sunion", "sdiff", "sinter", "hgetall", "hkeys", "hvals", "sort", "sort_ro", "acl|cat", "command|list",
                     "pubsub|channels", "pubsub|shardchannels", "config|get"), is_in_any_order),
    "command": is_in_any_order_inside, "command|info": is_in_any_order_inside, "command|docs": is_in_any_order_inside,
    **dict.fromkeys(("scan", "sscan", "hscan", "zscan"), is_same_page),
}


def is_alike(name: str, wanted: bytes, got: bytes) -> bool:
    return wanted == got or (name in LIKENESS and wanted != b"" != got and LIKENESS[name](wanted, got))


# What is meant to differ.

class Difference:
    """A row of the table: for which commands, and what kvferry says to them."""

    def __init__(self, names, templates):
        self.names = names
        self._patterns = [re.compile(b".*".join(re.escape(part.encode()) for part in text.split("...")) + rb"\r\n", re.DOTALL) for text in templates]

    def covers(self, wanted: bytes, got: bytes) -> bool:
        """Without a template: its own figures or words, in the form that a server has."""
        if not self._patterns:
            return is_of_a_kind(wanted, got)
        return any(pattern.fullmatch(got) for pattern in self._patterns)


def intended_differences(heading=HEADING):
    """The rows of tests/DIFFERENCES.md by the name of the command: `config set` there is "config|set"."""
    section = DOCUMENT.read_text(encoding="utf-8").split(heading + "\n")[1].split("\n#")[0]
    found = {}
    for line in section.splitlines():
        cells = [cell.strip() for cell in line.strip("|").split("|")]
        names = [name.replace(" ", "|") for name in re.findall(r"`([^`]+)`", cells[0])]
        if line.startswith("| `"):
            difference = Difference(names, re.findall(r"`([^`]+)`", cells[1]))
            assert not found.keys() & names, "two rows for one of %s" % names
            found.update(dict.fromkeys(names, difference))
    return found
