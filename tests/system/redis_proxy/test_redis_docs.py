"""What docs/reference/commands.md says is refused is answered so, and does no harm."""

import pytest

from support.kvferry import pool


@pytest.fixture(name="client")
def fixture_client(kvferry, redis_server, redis_wire):
    servers = [redis_server(), redis_server()]
    return redis_wire(kvferry(pool("main", [server.port for server in servers], protocol="redis")).port())


@pytest.mark.parametrize("words", [("DEBUG", "SLEEP", 0), ("SHUTDOWN", "NOSAVE"), ("REPLICAOF", "NO", "ONE"), ("SAVE",), ("SWAPDB", 0, 1), ("WAIT", 1, 0)],
                         ids=lambda words: words[0])
def test_what_is_refused_is_told_and_does_no_harm(client, words):
    reply = client.command(*words)
    assert reply.startswith(b"-ERR kvferry: '%s' is refused by the proxy" % words[0].lower().encode()), reply
    client.expect_in_step()
