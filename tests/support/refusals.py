"""Sends each command to a way of starting kvferry and to a server, and keeps the list of refusals in tests/DIFFERENCES.md.

A refusal is an error that the server does not give to the same request. Any other difference must be one that the page explains.
"""

import collections
import functools
import random
import re

from support.memcached import Memcached
from support.process import wait_for
from support.redis import RedisServer, RedisWire, ReplyError, request
from support.redis_comparison import DOCUMENT, intended_differences, is_alike, reply_end
from support.redis_requests import CONTAINERS, CONTENTS, ROWS, WRITTEN, by_chance, has_keys, name_of
from support.ways import REDIS, WAIT_SECONDS, WAYS
from support.wire import Wire, shorten

TRIES = 20  # Random requests for each type of key, among which a server accepts one.
KEYS_OF_EACH_TYPE = ("number", "list", "hash1", "set1", "zset1", "stream", "geo", "hll")
# These have the same form as a server's, but name kvferry's own users and their password hashes.
ABOUT_USERS = {"acl|list", "acl|getuser"}
MEMCACHED_REQUESTS = (
    "set k 5 0 2\r\n41", "add k 0 0 1\r\nx", "replace k 5 0 2\r\n42", "append k 0 0 1\r\n0", "prepend k 0 0 1\r\n1", "incr k 2",
    "decr k 1", "get k none", "gets k", "gat 100 k", "gats 100 k", "touch k 100", "cas k 0 0 1 999999999\r\nx", "delete k",
    "ms k 1 F3\r\n7", "ma k v", "mg k v f s", "ms k 1 C999999999\r\n8", "md k", "me none", "mn", "version", "verbosity 0",
    "stats", "stats settings", "stats items", "stats slabs", "flush_all", "cache_memlimit 64", "slabs automove 1",
    "lru mode segmented", "lru_crawler metadump all", "extstore drop_unread 0", "refresh_certs", "watch evictions", "shutdown",
    "debugtime", "debugitem", "misbehave", "quit")
MEMCACHED_ERROR = re.compile(rb"(CLIENT_|SERVER_)?ERROR")

# `refusals` maps a command to the form of its error. `differences` describes the replies that nothing explains.
Survey = collections.namedtuple("Survey", "refusals differences errors")


def text_of(word) -> str:
    return word.decode("latin-1") if isinstance(word, bytes) else word


def form_of(name: str, reply: bytes) -> str:
    """Returns an error without the command's name and arguments."""
    text = reply.decode().strip().lstrip("-")
    text = re.sub(r"unknown command '[^']*', with args beginning with: ('.*' )?", "unknown command NAME ", text)
    return text.replace(f"'{name}'", "NAME").replace("<label> " + name.upper().replace("|", " "), "<label> NAME").strip()


class RedisSurvey:
    """Every key gets one hash tag, so that a pool has them all on one server."""

    def __init__(self, running, server_port: int):
        login = [running.password] if running.password else []
        self._connects = (functools.partial(RedisWire, server_port, *login, seconds=60), running.redis)
        self._clients = [connect() for connect in self._connects]
        self._server = self._clients[0]
        self._has_only_strings = running.setup.way.has_only_strings
        self._intended = intended_differences()
        self._of_same_form = ABOUT_USERS | ({"object|encoding"} if self._has_only_strings else set())
        if running.setup.way.store:
            self._intended.update(intended_differences("## Requests that a ring answers otherwise"))
            self._of_same_form.add("acl|users")  # Only the server has taken ACL SETUSER.

    def run(self) -> Survey:
        found = Survey({}, [], [])
        with self._clients[0], self._clients[1]:
            self._remove_keys(1)
            for name, row in ROWS.items():
                if name not in CONTAINERS or row["arity"] == "-1":  # Most containers run only with a subcommand.
                    self._send_row(name, found)
        return found

    def _keys_of(self, words) -> set:
        keys = self._server.value("COMMAND", "GETKEYS", *words)
        return set() if isinstance(keys, ReplyError) else set(map(text_of, keys))

    def _contents_for(self, requests):
        """A server that is compared with a store gets only strings too, unless a command would then block."""
        keys = set().union(*map(self._keys_of, requests))
        gets_all = not self._has_only_strings or "blocking" in ROWS[name_of(requests[-1])]["flags"]
        wanted = [words for words in CONTENTS if words[2 if words[0] == "XGROUP" else 1] in keys]
        return [words for words in wanted if gets_all or words[0] == "SET"]

    def _tagged(self, words):
        keys, head = self._keys_of(words), len(name_of(words).split("|"))
        return [*words[:head], *("{t}" + text_of(word) if text_of(word) in keys else word for word in words[head:])]

    def _candidates_for(self, name: str):
        """Yields requests for the command, each behind the requests that prepare it."""
        head, preparing = name.split("|"), []
        if name == "exec":
            yield [("MULTI",), ("INCR", "number"), ("EXEC",)]
        for words in WRITTEN[name].requests if name in WRITTEN else ():
            if name_of(words) != name:
                preparing.append(words)
            elif name != "eval" or self._keys_of(words):  # An ordinary script has keys.
                yield [*preparing, words]
        if has_keys(name) and self._server.value("COMMAND", "INFO", name) != [None]:
            chosen = random.Random(name)
            yield from ([by_chance(name, key, chosen)] for _ in range(TRIES) for key in KEYS_OF_EACH_TYPE)
        yield [head + ["x"] * (abs(int(ROWS[name]["arity"])) - len(head))]

    def _converse(self, side: int, requests):
        """Returns the replies of the server (0) or kvferry (1) on a new connection. Only the keys of `requests` exist."""
        self._run_all(side, [self._tagged(words) for words in self._contents_for(requests)])
        with self._connects[side]() as client:
            client.send(b"".join(request(*words) for words in [*map(self._tagged, requests), ("QUIT",)]))
            data, replies = client.receive_all(), []
        self._remove_keys(side)
        while data:
            end = reply_end(data, 0)
            replies, data = replies + [data[:end]], data[end:]
        return replies[:-1] if name_of(requests[-1]) != "quit" else replies

    def _remove_keys(self, side: int):
        """A flush would make a ring elect its leader again, which takes longer."""
        self._run_all(side, [("DEL", key) for key in self._clients[side].value("KEYS", "*")])

    def _run_all(self, side: int, requests):
        self._clients[side].send(b"".join(request(*words) for words in requests))
        for _ in requests:
            self._clients[side].receive_reply()

    def _choose(self, name: str):
        """Returns the first candidate that the server accepts, or else the first of all, and the server's replies."""
        first = None
        for requests in self._candidates_for(name):
            if ROWS[name]["routing"] == "refused":
                return requests, [b""]  # It could harm the server.
            theirs = self._converse(0, requests)
            first = first or (requests, theirs)
            if not theirs[-1].startswith(b"-") and "" not in self._keys_of(requests[-1]):
                return requests, theirs
        return first

    def _send_row(self, name: str, found: Survey):
        requests, theirs = self._choose(name)
        ours = self._converse(1, requests)
        wanted, got = theirs[-1], ours[-1]
        found.errors.extend(reply for reply in ours if reply.startswith(b"-"))
        if is_alike(name, wanted, got) or (name in self._of_same_form and wanted[:1] == got[:1]):
            return
        if got.startswith(b"-"):
            found.refusals[name] = form_of(name, got)
        elif name not in self._intended or not self._intended[name].covers(wanted, got):
            found.differences.append(f"{requests}: the server says {shorten(wanted)}, and kvferry {shorten(got)}")


def line_unless_busy(client, line: str):
    """A memcached refuses a dump during a crawl of its own, such as the one after its start."""
    reply = client.ask_line(line.encode() + b"\r\n")
    return None if reply.startswith(b"BUSY") else reply


def memcached_reply(connect, line: str) -> bytes:
    """Returns the reply to one request, without the figures that each server has of its own."""
    with connect() as client:
        if line.startswith(("watch", "lru_crawler")):
            # These replies go on, and later versions of memcached begin a dump with OK.
            return wait_for(lambda: line_unless_busy(client, line), WAIT_SECONDS, "the crawler is free").replace(b"END", b"OK")
        client.send(line.encode() + b"\r\nquit\r\n")
        reply = client.receive_all()
    reply = re.sub(rb"(?m)^STAT .*\n", b"", reply)
    return re.sub(rb"(?m)(^VERSION) .*|(^VALUE \S+ \d+ \d+) \d+", rb"\1\2", reply)


def survey_memcached(running, server_port: int) -> Survey:
    found = Survey({}, [], [])
    for line in ("delete k", *MEMCACHED_REQUESTS):
        wanted = memcached_reply(functools.partial(Wire, server_port, seconds=60), line)
        got = memcached_reply(running.memcached, line)
        if got != wanted and MEMCACHED_ERROR.match(got):
            found.errors.append(got)
            found.refusals[line.split()[0]] = got.decode().strip()
        elif got != wanted:
            found.differences.append(f"{line}: the server says {wanted}, and kvferry {got}")
    return found


def survey(running, protocol: str) -> Survey:
    """Compares `running` with a fresh server of `protocol`."""
    if protocol == REDIS:
        server = RedisServer(running.folder, "--requirepass", running.password, kind="reference")
    else:
        server = Memcached(running.folder)
    try:
        return RedisSurvey(running, server.port).run() if protocol == REDIS else survey_memcached(running, server.port)
    finally:
        server.stop()


def _section(protocol: str):
    return re.compile(rf"(?<=<!-- {protocol} refusals: begin -->\n\n).*?(?=\n<!-- {protocol} refusals: end -->)", re.DOTALL)


def listed_refusals(protocol: str, way) -> dict:
    """Returns what the page lists for `way`, in the form of Survey.refusals."""
    listed = {}
    for line in _section(protocol).search(DOCUMENT.read_text())[0].splitlines()[2:]:
        ways, commands, form = line[2:-2].split(" | ")
        if ways == "all" or way.title in ways.split(", "):
            for name in re.findall("`(.*?)`", commands):
                listed[name.replace(" ", "|")] = form.strip("`")
    return listed


def write_refusals(protocol: str, refusals_by_way: dict):
    """Rewrites the page's table, with one row for the commands that the same ways refuse in the same words."""
    ways_of = collections.defaultdict(list)
    for way, refusals in refusals_by_way.items():
        for name, form in refusals.items():
            ways_of[name, form].append(way.title)
    rows = collections.defaultdict(list)
    every_way = [way.title for way in WAYS.values() if protocol in way.protocols]
    for (name, form), titles in sorted(ways_of.items()):
        rows["all" if titles == every_way else ", ".join(dict.fromkeys(titles)), form].append(
            "`%s`" % name.replace("|", " "))
    lines = ["| %s | %s | `%s` |\n" % (ways, " ".join(names), form) for (ways, form), names in sorted(rows.items())]
    table = "| Where | Commands | Error |\n|---|---|---|\n" + "".join(lines)
    DOCUMENT.write_text(_section(protocol).sub(lambda _: table, DOCUMENT.read_text()))
