"""Every command of the table, to a redis-server and to kvferry before another one of the same contents: the replies are equal byte for byte.

Each row of src/core/protocol/redis_commands/commands.csv gets requests that are written down (tests/data/redis/arguments.txt), ones with wrong counts, and
ones by chance; in both versions of the protocol, in one piece, byte by byte and as lines. Then comes a mixture of all in pipelines.
What is meant to differ is read from tests/DIFFERENCES.md: any other difference is a failure, and so is a row there without one.
The same runs through a ring of three nodes, with requests in one piece and a fifth of the mixture.

KVFERRY_DIFFERENTIAL_SEED      repeats a run (1)
KVFERRY_DIFFERENTIAL_COMMANDS  how many requests the mixture has (20,000)
"""

import contextlib
import os
import random
import threading
import time

import pytest

from support.faulty_ring import FaultyRing
from support.kvferry import Kvferry, pool
from support.redis import RedisServer, RedisWire, inline, request
from support.redis_comparison import is_alike, parts_of
from support.redis_pair import Pair, RING_INTENDED, SEED, converse, differences_of, told, whole
from support.redis_requests import CONTAINERS, NEWER, ROWS, WRITTEN, Mix, name_of, requests_for
from support.refusals import form_of, listed_refusals, text_of
from support.ways import REDIS, WAYS

MIX_COMMANDS = int(os.environ.get("KVFERRY_DIFFERENTIAL_COMMANDS", "20000"))
MIX_SECONDS = 30.0
FEW = 12  # Requests that are also sent byte by byte, and as lines.
BYTE_PAUSE_SECONDS = 1e-5  # Bytes that follow at once are read together.
BATCHES = (1, 1, 2, 10, 100, 400)
PIECES = (1, 3, 20, 1000, 70_000)


# Ways to send requests.


def byte_by_byte(client, requests):
    for byte in b"".join(request(*words) for words in requests):
        client.send(bytes([byte]))
        time.sleep(BYTE_PAUSE_SECONDS)


def as_lines(client, requests):
    client.send(b"".join(inline(*words) for words in requests))


@pytest.fixture(name="pair", scope="module", params=[
    pytest.param((kind, version), id="%s%d" % (kind, version), marks=pytest.mark.xdist_group("differential_%s%d" % (kind, version)))
    for kind in ("pool", "ring") for version in (2, 3)])
def fixture_pair(request, io, tmp_path_factory):
    (kind, version), folder = request.param, tmp_path_factory.mktemp("differential")
    with contextlib.ExitStack() as ends:
        def running(program):
            ends.callback(program.stop)
            return program

        server = running(RedisServer(folder))
        if kind == "ring":
            ring = running(FaultyRing(folder, io, repair_interval=None)).start_all()
            node = ring.leader() if version == 2 else ring.others(ring.leader())[0]
            port, direct = node.client_port, ring.client(node)
        else:
            backend = running(RedisServer(folder))
            # A busy machine must not look like a dead server.
            proxy = running(Kvferry(folder, pool("main", [backend.port], protocol="redis", databases=16, timeout=30000), io))
            port, direct = proxy.port(), backend.client()
        yield Pair((server.port, port), [ends.enter_context(each) for each in (server.client(), direct)], version, kind == "ring")
        if kind == "ring":
            ring.wait_equal()


def judge(intended, name: str, differences, count: int):
    """Only what is meant to differ does, and does it."""
    unmeant = [each for each in differences if each[0] not in intended or not intended[each[0]].covers(*each[2:])]
    assert not unmeant, told(unmeant, count)
    assert name not in intended or any(each[0] == name for each in differences), "tests/DIFFERENCES.md names a difference that is none"


@pytest.mark.parametrize("name", [name for name, row in ROWS.items() if row["routing"] != "refused"])
def test_is_answered_alike(pair, name):
    requests = requests_for(name, random.Random("%d %s" % (SEED, name)))
    if pair.is_ring and name.startswith("acl|"):  # A ring refuses to create the user that such a row prepares.
        requests = [words for words in requests if name_of(words) in (name, "acl|deluser") or "judge" not in map(text_of, words)]
    differences, count, served = [], 0, 0
    for send, some in ((whole, requests), (byte_by_byte, requests[:FEW]), (as_lines, requests[:FEW]))[:1 if pair.is_ring else None]:
        theirs, ours = pair.ask(some, send)
        differences += differences_of(name, some, theirs, ours)
        count += len(some)
        served += sum(not reply.startswith(b"-") for reply in theirs[:-1])
    # Against requests that are all refused and prove nothing.
    assert served or name in NEWER or (name in WRITTEN and WRITTEN[name].is_hopeless)
    # WAIT need not differ: within its short timeout a ring may count no replica, like the server.
    judge(pair.intended, "" if pair.is_ring and name == "wait" else name, differences, count)


@pytest.mark.parametrize("name", [name for name, row in ROWS.items() if row["routing"] == "refused" and name not in CONTAINERS])
def test_is_refused(pair, name):
    """What would harm a server is not asked of one, unless the count is wrong."""
    head, least = name.split("|"), abs(int(ROWS[name]["arity"]))
    wrong = [] if name in NEWER else requests_for(name, random.Random(SEED))
    differences = differences_of(name, wrong, *pair.ask(wrong, whole))
    replies = converse(pair.ports[1], pair.version, [head + ["x"] * (least - len(head))], whole)
    assert not differences, told(differences, len(wrong))
    assert form_of(name, replies[0]) == listed_refusals(REDIS, WAYS["redis_ring" if pair.is_ring else "redis_pool"])[name]


class MixSide:
    """One end of the mixture, and what it has queued since MULTI."""

    def __init__(self, port: int, version: int):
        self.client = RedisWire(port, version=version, seconds=MIX_SECONDS)

    def ask(self, pieces, count: int):
        """Sends while it receives: neither end keeps all of a long pipeline."""
        sender = threading.Thread(target=lambda: [self.client.send(piece) for piece in pieces], daemon=True)
        sender.start()
        replies = [self.client.receive_reply() for _ in range(count)]
        sender.join()
        return replies


def is_mixed_alike(words, queued, wanted: bytes, got: bytes) -> bool:
    """`queued` are the names of what an EXEC has run."""
    if wanted[:1] != b"*" or got[:1] != b"*" or name_of(words) != "exec":
        return is_alike(name_of(words), wanted, got)
    theirs, ours = parts_of(wanted), parts_of(got)
    return theirs[0] == ours[0] and all(map(is_alike, queued, theirs[1:], ours[1:]))


def test_a_mixture_is_answered_alike(pair):
    pair.fill()
    mix, sides = Mix("%d %d" % (SEED, pair.version)), [MixSide(port, pair.version) for port in pair.ports]
    print("KVFERRY_DIFFERENTIAL_SEED=%d" % SEED)
    if pair.is_ring:
        # A store runs a batch as a transaction, which holds a second reference to the values that it sets.
        # PFCOUNT changes the value's header on the leader alone, and the leader changes after each FLUSHALL of the mixture.
        mix.names = [name for name in mix.names if name not in (*RING_INTENDED, "object|refcount", "pfcount")]
    queued = []
    while mix.count < (MIX_COMMANDS // 5 if pair.is_ring else MIX_COMMANDS):
        before = mix.count
        requests = mix.next(mix.chosen.choice(BATCHES))
        data = b"".join((inline if mix.chosen.random() < 0.05 and sum(map(len, words)) < 1000 else request)(*words) for words in requests)
        size = mix.chosen.choice(PIECES)
        pieces = [data[at:at + size] for at in range(0, len(data), size)] if len(data) < 3000 * size else [data]
        theirs, ours = sides[0].ask([data], len(requests)), sides[1].ask(pieces, len(requests))
        for number, (words, wanted, got) in enumerate(zip(requests, theirs, ours)):
            assert is_mixed_alike(words, queued, wanted, got), "KVFERRY_DIFFERENTIAL_SEED=%d, request %d, in pieces of %d bytes: %s" % (
                SEED, before + number, size, told([("", words, wanted, got)], 1))
            queued = [] if words[0] == "MULTI" else queued + [name_of(words)] if wanted == b"+QUEUED\r\n" else queued
    for side in sides:
        side.client.expect_in_step()
        side.client.close()
