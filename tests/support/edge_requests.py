"""Malformed and near-limit requests of memcached's text protocol, and what one of them does to a server.

Each request is a valid one with a single change: one field has an edge value, or one word is missing, doubled or added.
"""

import dataclasses
import re

from support.wire import Wire

KEY_BYTES_MAX = 250
ITEM_BYTES_MAX = 1 << 20
META_WORDS_MAX = 20
OLD_VALUE = b"41"

NOT_NUMBERS = (b"x", b"1x", b"0x10", b"1.0", b"1e3", b"-", b"--1", b"\xff", b"9" * 30)
ODD_NUMBERS = (b"0", b"-0", b"+1", b"-1", b"007")


def around(*limits):
    return tuple(b"%d" % (limit + step) for limit in limits for step in (-1, 0, 1))


# The edge values of each kind of field. The first one is the ordinary value.
FIELDS = {
    b"key": (b"k", b"k" * (KEY_BYTES_MAX - 1), b"k" * KEY_BYTES_MAX, b"k" * (KEY_BYTES_MAX + 1), b"k" * 1500,
             b"noreply", b"\x01\x7f", b"\xc3\xa9\xff", b"a\tb", b"a\rb"),
    b"flags": (b"5", *NOT_NUMBERS, *ODD_NUMBERS, *around(1 << 31, 1 << 32)),
    b"ttl": (b"100000", *NOT_NUMBERS, *(each for each in ODD_NUMBERS if each not in (b"+1", b"007")), b"+100000", b"00100000",
             *around(30 * 86400, -(1 << 31), 1 << 31)),
    b"length": (b"2", *NOT_NUMBERS, b"0", b"1", b"3", b"-1", b"-2", b"+2", b"002", *around(1 << 31, 1 << 32)),
    b"number": (b"3", *NOT_NUMBERS, *ODD_NUMBERS, *around(1 << 63, 1 << 64)),
    # No server hands out such CAS values by itself.
    b"cas": (b"999999999", *NOT_NUMBERS, b"0", b"-1", b"+999999999", *around(1 << 64)),
    b"opaque": (b"o", b"", b"o" * 30, b"o" * 31, b"o" * 32, b"\xff"),
    b"mode": (b"S", b"", b"s", b"E", b"R", b"A", b"P", b"I", b"D", b"+", b"-", b"X", b"SS"),
    b"encoded": (b"aw==", b"aw", b"aw=", b"aw===", b"a", b"====", b"a!==", b"AAAA", b"a2tr" * 62, b"a2tr" * 63),
}

WITH_VALUE = (
    *(verb + b" <key> <flags> <ttl> <length>" for verb in (b"set", b"add", b"replace", b"append", b"prepend")),
    b"set <key> <flags> <ttl> <length> noreply", b"cas <key> <flags> <ttl> <length> <cas>",
    b"ms <key> <length> F<flags> T<ttl> O<opaque> k",
    b"ms k 2 M<mode>", b"ms k 2 M<mode> C<cas>", b"ms k 2 MA C<cas>", b"ms <encoded> 2 b k", b"ms k 2 q F<flags>",
)
WITHOUT_VALUE = (
    b"get <key>", b"get k <key> k", b"gat <ttl> <key>", b"touch <key> <ttl>", b"touch k <ttl> noreply", b"incr <key> <number>",
    b"decr <key> <number>", b"incr k <number> noreply", b"delete <key>", b"delete <key> noreply", b"mg <key> v f k O<opaque>",
    b"mg k v T<ttl>", b"mg k v N<ttl>", b"mg <encoded> b v", b"md <key> k O<opaque>", b"md k C<cas>", b"md k I T<ttl>",
    b"md <encoded> b", b"ma <key> D<number> v O<opaque>", b"ma k M<mode> v", b"ma k N0 J<number> v", b"ma k C<cas>", b"mn",
)
FIELD = re.compile(rb"<(\w+)>")


def filled(template: bytes, field: bytes = b"", value: bytes = b"") -> bytes:
    return FIELD.sub(lambda found: value if found.group(1) == field else FIELDS[found.group(1)][0], template)


def lines_of(template: bytes):
    for field in FIELD.findall(template):
        yield from (filled(template, field, value) for value in FIELDS[field])
    words = filled(template).split()
    for place in range(1, len(words)):
        yield b" ".join(words[:place])
        yield b" ".join(words[:place + 1] + words[place:])
    line = b" ".join(words)
    yield from (line, line + b" ", line.replace(b" ", b"   "), line.replace(b" ", b"\t"))
    yield from (line + b" extra", line + b" 0 0 0", line.upper())


def value_requests():
    """Values with wrong ends, and values and joins on both sides of the largest item."""
    for head in (b"set k 0 0 %d", b"append k 0 0 %d", b"ms k %d", b"ms k %d q", b"set k 0 0 %d noreply"):
        for end in (b"\n\n", b"\r\r", b"\n\r", b"xx"):
            yield from (head % size + b"\r\n" + b"v" * size + end for size in (0, 2, 70_000))
    for head in (b"set k 0 0 %d", b"add k 0 0 %d", b"replace k 0 0 %d", b"append k 0 0 %d", b"set k 0 0 %d noreply",
                 b"ms k %d", b"ms k %d MR", b"ms k %d MA", b"ms aw== %d b"):
        for size in (65_535, 65_536, 65_537, ITEM_BYTES_MAX - 200, ITEM_BYTES_MAX, ITEM_BYTES_MAX + 1):
            yield head % size + b"\r\n" + b"v" * size + b"\r\n"
    half = b"v" * (ITEM_BYTES_MAX // 2 + 1)
    for head in (b"append k 0 0 %d", b"prepend k 0 0 %d", b"ms k %d MA", b"ms k %d MP O1"):
        yield (head % len(half) + b"\r\n" + half + b"\r\n") * 2


def requests():
    """All requests, each once and in a fixed order."""
    made = []
    for templates, value in ((WITH_VALUE, b"12\r\n"), (WITHOUT_VALUE, b"")):
        for template in templates:
            made += [line + b"\r\n" + value for line in lines_of(template)] + [filled(template) + b"\n" + value]
    letters = [bytes([letter]) for letter in b"fkstuvqPLO"]
    made += [b"mg k " + b" ".join((letters * 2)[:count]) + b"\r\n" for count in range(META_WORDS_MAX - 3, META_WORDS_MAX + 1)]
    # The flags c, l and t are left out because they return what is each server's own.
    made += [b"mg k %c\r\n" % byte for byte in range(1, 256) if byte not in b"\nclt"]
    made += [b"get" + b" k" * count + b"\r\n" for count in (23, 24, 25, 254, 255, 256, 1021, 1022, 1023, 20_000)]
    return list(dict.fromkeys(made + list(value_requests())))


@dataclasses.dataclass(frozen=True)
class Outcome:
    reply: bytes  # All that the server sent before it closed the connection.
    item: bytes   # What the key "k" holds afterwards.

    def is_refusal_of(self, request: bytes) -> bool:
        """Whether the reply is an error, or may be one that noreply has suppressed or that awaits the rest of a value."""
        is_silent = self.reply == b"" or (self.reply == b"MN\r\n" and request.partition(b"\r\n")[0].endswith(b" noreply"))
        return is_silent or re.match(rb"(CLIENT_|SERVER_)?ERROR\b", self.reply) is not None


def outcome_of(control: Wire, port: int, request: bytes, has_item: bool) -> Outcome:
    """Sends `request` on a connection of its own. `control` is a connection to the same server."""
    keys = (b"k", *FIELDS[b"key"][1:3], *FIELDS[b"key"][5:])
    clear = b"".join(b"md %s\r\n" % key for key in keys) + b"".join(b"md %s b\r\n" % key for key in (b"AAAA", b"a2tr" * 62))
    control.send(clear + (b"ms k 2 F9\r\n%s\r\n" % OLD_VALUE if has_item else b"") + b"mn\r\n")
    while control.receive_line() != b"MN\r\n":
        pass
    with Wire(port) as client:
        client.send(request + b"mn\r\n")
        client.half_close()
        reply = client.receive_all()
    item = control.ask_line(b"mg k f v\r\n")
    if item.startswith(b"VA "):
        item += control.receive(int(item.split()[1]) + 2)
    return Outcome(reply, item)


def untouched(has_item: bool) -> bytes:
    return b"VA 2 f9\r\n%s\r\n" % OLD_VALUE if has_item else b"EN\r\n"


# Requests that memcached executes, at least in part, and that kvferry refuses without touching the item.
STRICTER = re.compile(rb"""
      [ ][A-Z]?(\+\d+|-0|-)[ \r]                               # A number with a plus sign, a negative zero, a lone minus sign.
    | [ ][A-Z]?(429496729[67]|214748364[89]|-2147483649)[ \r]  # A number that memcached truncates to 32 bits.
    | ^gat[ ]\d+\r                                             # No key.
    | ^delete[ ]k.*[ ]0[ ]0[ ]0\r                              # More words than any form of delete has.
    | ^ma[ ].*[ ]Oo{32}\r                                      # memcached changes the number before it refuses the opaque.
    | ^ms[ ]k[ ]1048576[ ]M[AR]\r                              # memcached deletes the item that it cannot replace.
""", re.VERBOSE)

# Requests that some releases of memcached refuse, and that others and kvferry execute.
LENIENT = re.compile(rb"""
      [ ]0[ ]0[ ]0\r | noreply[ ](extra|noreply)\r | [ ](2[ ]2|3[ ]3|k[ ]k|100000[ ]100000)[ ]noreply\r  # Surplus words.
    | ^delete[ ](k[ ]k|k[ ]extra|noreply)\r
    | [ ]MSS[ \r] | ^mg[ ]k[ ][Mx]\r | ^mn\n
""", re.VERBOSE)


def disagreement(request: bytes, has_item: bool, theirs: Outcome, ours: Outcome) -> bool:
    """Whether the outcomes differ in more than the wording of an error or one of the two lists above."""
    if theirs == ours:
        return False
    if ours.is_refusal_of(request):
        if theirs.is_refusal_of(request) and theirs.item == ours.item:
            return False
        if ours.item == untouched(has_item) and STRICTER.search(request[:2000]):
            return False
    return not (LENIENT.search(request[:2000]) and theirs.item == untouched(has_item))
