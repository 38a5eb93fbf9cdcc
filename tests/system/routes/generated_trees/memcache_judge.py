"""Repeats a memcached client's requests on the reference server, and compares the replies."""

from generated_trees.judge import Judge, is_same_ttl
from generated_trees.network import Client, Failure
from generated_trees.refusals import refuser

RETRIEVALS = ("get", "gets", "gat", "gats")
ERRORS = ("ERROR", "CLIENT_ERROR", "SERVER_ERROR")
UNUSED_CAS = "999999999999"
# A rate limit may also answer as a cache that has lost the item or does not store it.
THROTTLED = ("END", "EN", "NOT_STORED", "NS")


def _words(request: str) -> list:
    return request.partition("\r\n")[0].split()


def _is_quiet(words: list) -> bool:
    return len(words[0]) == 2 and "q" in words[2:]


class MemcacheJudge(Judge):
    """A reply is a list with the words of each line, and with a text for each block of data."""

    def __init__(self, tree, counts, connect_to_reference):
        super().__init__(tree, counts)
        self._reference = connect_to_reference()
        self._cas = {}  # For each key, the last CAS value of the reference server and that of the routes.
        self._sent = {}  # For each request on its way, the reference server's CAS value at the time when it was sent.

    def forget_servers(self):
        self._cas.clear()

    def encode(self, request: str) -> str:
        self._sent[request], cas = self._cas.get(_words(request)[1], (UNUSED_CAS, UNUSED_CAS))
        return self._with_cas(request, cas)

    @staticmethod
    def _with_cas(request: str, cas: str) -> str:
        return request.replace("$cas", cas) + "\r\n" + "mn\r\n" * _is_quiet(_words(request))

    @staticmethod
    def receive(client: Client, request: str) -> list:
        words, reply = _words(request), []
        while words[-1] != "noreply":
            line = client.line().split() or [""]
            if line == ["MN"] and _is_quiet(words):
                break
            reply.append(line)
            if line[0] in ("VALUE", "VA"):
                reply.append(client.block(int(line[3 if line[0] == "VALUE" else 1])))
            if not _is_quiet(words) and not (line[0] == "VALUE" and words[0] in RETRIEVALS):
                break
        return reply

    @staticmethod
    def expect_in_step(client: Client):
        client.send("mn\r\n")
        if (line := client.line()) != "MN":
            raise Failure("a reply is left over", line)

    def judge(self, client: int, request: str, got: list):
        self._counts["requests"] += 1
        words, last = _words(request), got[-1] if got else [""]
        if reason := isinstance(last, list) and last[0] in ERRORS and refuser(" ".join(last)):
            self._note_refusal(reason, words[0], True, got)
            return
        if self._tree.is_throttled and self._may_be_throttled(words, got):
            self._counts["refused by rate limit"] += 1
            return
        self._reference.send(self._with_cas(request, self._sent[request]))
        wanted = self.receive(self._reference, request)
        if len(wanted) != len(got) or not all(self._is_same_line(words[1], *lines) for lines in zip(wanted, got)):
            raise self._differ(request, wanted, got)

    @staticmethod
    def _may_be_throttled(words: list, got: list) -> bool:
        return got[0][0] in THROTTLED if got else words[0] == "mg"

    def _is_same_line(self, key: str, wanted, got) -> bool:
        if isinstance(wanted, str) or isinstance(got, str):
            return wanted == got
        if wanted[0] in ERRORS or wanted[0] != got[0]:
            return wanted[0] == got[0]
        if wanted[0] == "VALUE" and len(wanted) == len(got) == 5:
            self._cas[wanted[1]] = wanted[4], got[4]
            return wanted[:4] == got[:4]
        if len(wanted[0]) != 2:
            return wanted == got
        return len(wanted) == len(got) and all(self._is_same_flag(key, *flags) for flags in zip(wanted, got))

    def _is_same_flag(self, key: str, wanted: str, got: str) -> bool:
        if wanted[0] == got[0] == "c":
            if wanted != "c0":  # A write that has failed has no CAS value.
                self._cas[key] = wanted[1:], got[1:]
            return True
        return is_same_ttl(int(wanted[1:]), int(got[1:]), self._tree) if wanted[0] == got[0] == "t" else wanted == got

    @staticmethod
    def values(request: str, got: list) -> list:
        """Returns the pairs of a key and its value that the reply has. An item that was not asked for gets the first key."""
        keys = _words(request)[1:]
        return [(line[1] if line[0] == "VALUE" and line[1] in keys else keys[0], data)
                for line, data in zip(got, got[1:]) if isinstance(data, str)]
