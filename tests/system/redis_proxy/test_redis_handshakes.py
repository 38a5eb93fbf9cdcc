"""What client libraries say when they connect, recorded, in 200 sessions at once: kvferry answers as a server does, before servers that know
version 3 of the protocol and before such that do not; then each session is served, in its own version and database."""

import pytest

from support.kvferry import pool
from support.redis import DATA, RedisWire, request, words_of
from support.redis_comparison import intended_differences, is_alike
from support.redis_requests import name_of

SESSIONS = 200
INTENDED = intended_differences()
WITHOUT_VERSION_3 = ("--rename-command", "HELLO", "")


def read_handshakes():
    """Pairs of a library's name, and the pieces that it sends: lists of requests."""
    found = []
    for line in (DATA / "handshakes.txt").read_text(encoding="utf-8").splitlines():
        if line.startswith("## "):
            found.append((line[3:], [[]]))
        elif line == "..":
            found[-1][1].append([])
        elif line and not line.startswith("#"):
            found[-1][1][-1].append(words_of(line))
    return [(name, [piece for piece in pieces if piece]) for name, pieces in found]


def is_served(words, wanted: bytes, got: bytes) -> bool:
    name = name_of(words)
    return is_alike(name, wanted, got) or (name in INTENDED and INTENDED[name].covers(wanted, got))


@pytest.mark.parametrize("options", [(), WITHOUT_VERSION_3], ids=["version 3", "version 2 only"])
def test_sessions_of_many_libraries(kvferry, redis_server, redis_wire, options):
    handshakes = read_handshakes()
    assert len(handshakes) >= 20
    direct = redis_server().port
    servers = [redis_server(*options) for _ in range(2)]
    port = kvferry(pool("main", [server.port for server in servers], protocol="redis", databases=16, timeout=20000)).port()
    wanted = {}
    for name, pieces in handshakes:
        with RedisWire(direct) as client:
            wanted[name] = [client.command(*words) for piece in pieces for words in piece]
    sessions = [(redis_wire(port, seconds=20), number, *handshakes[number % len(handshakes)], []) for number in range(SESSIONS)]
    for step in range(max(len(pieces) for _, pieces in handshakes)):
        here = [(client, pieces[step], got) for client, _, _, pieces, got in sessions if step < len(pieces)]
        for client, piece, _ in here:
            client.send(b"".join(request(*words) for words in piece))
        for client, piece, got in here:
            got += [client.receive_reply() for _ in piece]
    for client, number, name, pieces, got in sessions:
        asked = [words for piece in pieces for words in piece]
        wrong = [each for each in zip(asked, wanted[name], got) if not is_served(*each)]
        assert not wrong, "%s: %r" % (name, wrong[:3])
        key = "%d:session" % (number * 7919 % 100_000)
        assert client.value("SET", key, name) == b"OK" and client.value("GET", key) == name.encode()
    for client, *_ in sessions:
        client.expect_in_step()
