"""Sends the same commands to kvferry and to Redis, and describes the differences."""

import os

from support.redis import RedisWire, bulk, request
from support.redis_comparison import intended_differences, is_alike
from support.redis_requests import CONTENTS, name_of
from support.wire import shorten

SEED = int(os.environ.get("KVFERRY_DIFFERENTIAL_SEED", "1"))
INTENDED = intended_differences()
RING_INTENDED = intended_differences("## Requests that a ring answers otherwise")


def whole(client, requests):
    client.send(b"".join(request(*words) for words in requests))


# The last requests of a conversation, which also end what the others have begun.
END = (("RESET",), ("PING", "the end of the row"))


def converse(port: int, version: int, requests, send):
    """All replies on a connection of its own."""
    with RedisWire(port, version=version) as client:
        try:
            send(client, [*requests, *END])
        except OSError:
            pass  # QUIT was among them.
        return client.replies_before(bulk(END[-1][1].encode()))


class Pair:
    """A server, and a kvferry before another one or in a ring. `directs` are the clients that fill them."""

    def __init__(self, ports, directs, version: int, is_ring: bool):
        self.ports, self._directs, self.version, self.is_ring = ports, directs, version, is_ring
        self.intended = {**INTENDED, **RING_INTENDED} if is_ring else INTENDED

    def fill(self):
        """Both servers hold the same, and nothing else."""
        # After FLUSHALL a ring elects its leaders again, which is slow.
        by_database = [("SELECT", 1), ("FLUSHDB",), ("SELECT", 0), ("FLUSHDB",)]
        for direct, flush in zip(self._directs, ([("FLUSHALL",)], by_database if self.is_ring else [("FLUSHALL",)])):
            requests = [*flush, ("SCRIPT", "FLUSH"), ("FUNCTION", "FLUSH"), *CONTENTS]
            direct.send(b"".join(request(*words) for words in requests))
            replies = [direct.receive_reply() for _ in requests]
            assert not [reply for reply in replies if reply.startswith(b"-")], replies

    def ask(self, requests, send):
        self.fill()
        return converse(self.ports[0], self.version, requests, whole), converse(self.ports[1], self.version, requests, send)


def differences_of(name: str, requests, theirs, ours):
    """Tuples of a name, a request and both replies. Where replies are no longer one for each request, all count as the row's."""
    requests = [*requests, END[0]]
    if len(theirs) != len(ours):
        return [(name, [shorten(b" ".join(str(word).encode() for word in words)) for words in requests],
                 b"".join(theirs), b"".join(ours))]
    names = [name_of(words) for words in requests] if len(theirs) == len(requests) else [name] * len(theirs)
    asked = requests if len(theirs) == len(requests) else [name] * len(theirs)
    return [each for each in zip(names, asked, theirs, ours) if not is_alike(each[0], *each[2:])]


def told(differences, count: int) -> str:
    return "%d of %d differ:\n%s" % (len(differences), count, "\n".join(
        "%s: server %s, kvferry %s" % (shorten(repr(words).encode()), shorten(wanted), shorten(got))
        for _, words, wanted, got in differences[:10]))
