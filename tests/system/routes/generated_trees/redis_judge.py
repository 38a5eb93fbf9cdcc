"""Repeats a Redis client's requests on the reference server, and compares the replies."""

import re
import time

from generated_trees.judge import Judge, is_same_ttl, show
from generated_trees.network import Client, Error, Failure, encode
from generated_trees.redis_recipes import BODIES, Transaction, commands_of
from generated_trees.refusals import refuser
from support.redis_requests import name_of

UNORDERED = {"keys", "smembers", "sdiff", "sinter", "sunion", "hkeys", "hvals", "pubsub|channels", "pubsub|shardchannels"}
# These replies describe one server, so only their type counts.
OF_ONE_SERVER = {"dump", "memory|usage", "object|encoding", "object|freq", "object|idletime", "object|refcount", "lastsave",
                 "lolwut", "module|list", "function|list", "function|dump", "function|stats", "script|exists", "vinfo", "vlinks",
                 "vrandmember", "vsim", "arinfo"}
WITH_IDLE_TIMES = {"xinfo|stream", "xinfo|consumers"}
# The units in a second, and whether the time counts from 1970.
EXPIRY = {"ttl": (1, False), "pttl": (1000, False), "expiretime": (1, True), "pexpiretime": (1000, True)}
# A random choice must be among the replies of these commands.
CHOICES = {"srandmember": "SMEMBERS %s", "hrandfield": "HKEYS %s", "zrandmember": "ZRANGE %s 0 -1", "randomkey": "KEYS *"}
SCANS = {"scan": 1, "sscan": 1, "hscan": 2, "zscan": 2}
# Removes the members that SPOP has returned, and returns 1 if SPOP with that count could have returned them.
POP = """local count = math.min(ARGV[1], redis.call('SCARD', KEYS[1]))
return count == #ARGV - 1 and redis.call('SREM', KEYS[1], unpack(ARGV, 2)) == count"""
FAILED_EVERYWHERE = re.compile(r"^PARTIAL .* finished on 0 of .* first failure: ")
KEY = re.compile(r"\{[abc]\}[a-z]\d")


def is_noscript(reply) -> bool:
    return isinstance(reply, Error) and reply.startswith("NOSCRIPT")


def _refuser(reply) -> str:
    return "script cache" if is_noscript(reply) else refuser(reply) if isinstance(reply, Error) else ""


def _as_list(reply) -> list:
    return reply if isinstance(reply, list) else [] if reply is None else [reply]


def _grouped(items: list, size: int) -> set:
    return set(zip(*[iter(items)] * size))


def _without_numbers(reply):
    return [_without_numbers(each) for each in reply] if isinstance(reply, list) else 0 if isinstance(reply, int) else reply


class RedisJudge(Judge):
    def __init__(self, tree, counts, connect_to_reference):
        super().__init__(tree, counts)
        self._references = [connect_to_reference(), connect_to_reference()]
        self._is_in_database_0 = [True, True]

    @staticmethod
    def encode(request) -> str:
        return "".join(map(encode, commands_of(request)))

    @staticmethod
    def receive(client: Client, request):
        return [client.redis_reply() for _ in commands_of(request)] if isinstance(request, Transaction) else client.redis_reply()

    @staticmethod
    def expect_in_step(client: Client):
        if (reply := client.call("ECHO", "in step")) != "in step":
            raise Failure("a reply is left over", repr(reply))

    def forget_servers(self):
        """A Redis client holds nothing that belongs to one server."""

    def judge(self, client: int, request, got):
        self._counts["requests"] += 1
        for words in commands_of(request):
            if words[0] == "SELECT":
                self._is_in_database_0[client] = words[1] == "0"
        if isinstance(request, Transaction):
            self._judge_transaction(self._references[client], request, got)
        elif reason := _refuser(got):
            is_plain = self._is_in_database_0[client] and len(KEY.findall(" ".join(request))) == 1
            self._note_refusal(reason, name_of(request), is_plain, got)
        else:
            words, agrees = self._stand_in(request, got)
            if not agrees(wanted := self._references[client].call(*words)):
                raise self._differ(request, wanted, got)

    def _judge_transaction(self, reference: Client, request: Transaction, got: list):
        results = got[-1]
        if reason := next(filter(None, map(_refuser, got)), ""):
            if request.end == "EXEC" and not isinstance(results, Error):
                raise Failure("a refused transaction has run", "%s gets %r" % (show(request), got))
            self._note_refusal(reason, "multi", False, got)
            reference.call("UNWATCH")
            return
        has_run = isinstance(results, list) and len(results) == len(request.commands)
        pairs = [self._stand_in(words, result) for words, result in zip(request.commands, results if has_run else [None] * 99)]
        wanted = reference.pipeline(commands_of(Transaction(tuple(words for words, _ in pairs), request.end)))
        if has_run and isinstance(wanted[-1], list):
            agrees = got[:-1] == wanted[:-1] and all(each(result) for (_, each), result in zip(pairs, wanted[-1]))
        else:
            agrees = self._is_equal(wanted, got)
        if not agrees:
            raise self._differ(request, wanted, got)

    def _stand_in(self, words: tuple, got):
        """Returns the command that has the same effect on the reference server, and a function that judges its reply there."""
        name = name_of(words)
        if is_noscript(got):
            return ("PING",), lambda _: True
        if name in ("evalsha", "evalsha_ro"):
            words = (words[0].replace("SHA", ""), BODIES[words[1]], *words[2:])
        elif got and not isinstance(got, Error):
            if name == "spop":
                return ("EVAL", POP, "1", words[1], (words + ("1",))[2], *_as_list(got)), lambda wanted: wanted == 1
            if name == "xadd" and "*" in words and isinstance(got, str):
                words = tuple(got if word == "*" else word for word in words)
            if name in CHOICES:
                chosen, count = set(_as_list(got)), int(words[2]) if words[2:] else 1
                return (CHOICES[name].replace("%s", "".join(words[1:2])).split(),
                        lambda wanted: chosen <= set(_as_list(wanted)) and len(chosen) == min(count, len(wanted)))
        return words, lambda wanted: self._agrees(name, wanted, got)

    def _agrees(self, name: str, wanted, got) -> bool:
        if type(wanted) is not type(got) or wanted is None or isinstance(wanted, Error):
            return self._is_equal(wanted, got)
        if name in UNORDERED:
            return sorted(wanted) == sorted(got)
        if name[0] == "h" and name[1:] in EXPIRY:
            return len(wanted) == len(got) and all(self._agrees(name[1:], *pair) for pair in zip(wanted, got))
        if name in EXPIRY:
            units, is_absolute = EXPIRY[name]
            return is_same_ttl(*(each if each < 0 else each / units - time.time() * is_absolute for each in (wanted, got)),
                               self._tree)
        if name in SCANS:
            whole, page = _grouped(wanted[1], SCANS[name]), _grouped(got[1], SCANS[name])
            return page == whole if got[0] == "0" else page <= whole
        if name in WITH_IDLE_TIMES:
            return _without_numbers(wanted) == _without_numbers(got)
        if name == "xpending" and wanted and isinstance(wanted[0], list):
            return [entry[:2] + entry[3:] for entry in wanted] == [entry[:2] + entry[3:] for entry in got]
        return name in OF_ONE_SERVER or (name == "persist" and self._tree.limits_ttls) or wanted == got

    def _is_equal(self, wanted, got) -> bool:
        """Of an error, only the first word counts."""
        if isinstance(wanted, list) and isinstance(got, list):
            return len(wanted) == len(got) and all(map(self._is_equal, wanted, got))
        if isinstance(wanted, Error) and isinstance(got, Error):
            return wanted.split()[0] == FAILED_EVERYWHERE.sub("", got).split()[0]
        return type(wanted) is type(got) and wanted == got

    @staticmethod
    def values(request, got) -> list:
        """Returns the pairs of a key and its value that the reply to one of the recipes for faults has."""
        if request[0] == "MGET" and isinstance(got, list) and len(got) == len(request) - 1:
            pairs = zip(request[1:], got)
        elif request[0].startswith(("GET", "MGET")):
            pairs = [(request[1], got)]
        else:
            pairs = [] if got in ("OK", 0, 1) else [(request[1], got)]
        return [(key, str(value)) for key, value in pairs if value is not None and not isinstance(value, Error)]
