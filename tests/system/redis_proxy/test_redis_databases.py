"""A pool with `db_base` and `databases` translates every database number, and reaches no other database."""

import pytest

from support.kvferry import pool
from support.redis import value_of

OUT_OF_RANGE = b"-ERR DB index is out of range\r\n"


def run_plain(client, *words):
    return client.command(*words)


def run_watching(client, *words):
    assert client.value("WATCH", "{k}a") == b"OK"
    reply = client.command(*words)
    assert client.value("UNWATCH") == b"OK"
    return reply


def run_queued(client, *words):
    assert [client.value("MULTI"), client.value("EXISTS", "{k}a"), client.value(*words)] == [b"OK", b"QUEUED", b"QUEUED"]
    return client.command("EXEC").split(b"\r\n", 2)[2]


def keys_by_database(servers):
    found = {}
    for server in servers:
        with server.client() as direct:
            for database in range(8):
                direct.command("SELECT", database)
                for key in direct.value("KEYS", "*"):
                    found.setdefault(database, set()).add(key)
    return found


@pytest.mark.parametrize("run,mode", [(run_plain, "buffered"), (run_watching, "buffered"),
                                      (run_queued, "buffered"), (run_queued, "session")])
def test_move_and_copy(kvferry, redis_server, redis_wire, run, mode):
    servers = [redis_server() for _ in range(2)]
    config = pool("main", [server.port for server in servers], protocol="redis", db_base=4, databases=2,
                  hash_tag='"{}"', transactions=mode)
    client = redis_wire(kvferry(config).port())
    assert client.value("SET", "{k}a", "mine") == b"OK"
    assert run(client, "MOVE", "{k}a", 2) == OUT_OF_RANGE
    assert run(client, "MOVE", "{k}a", -4) == OUT_OF_RANGE
    assert run(client, "COPY", "{k}a", "{k}b", "DB", 2) == OUT_OF_RANGE
    assert run(client, "MOVE", "{k}a", "x").startswith(b"-ERR value is not an integer")
    assert value_of(run(client, "COPY", "{k}a", "{k}b", "REPLACE", "db", 0)) == 1
    assert value_of(run(client, "COPY", "{k}a", "{k}c", "DB", 0, "DB", 1)) == 1
    assert value_of(run(client, "MOVE", "{k}a", 1)) == 1
    assert keys_by_database(servers) == {4: {b"{k}b"}, 5: {b"{k}a", b"{k}c"}}


@pytest.mark.parametrize("count,databases,left", [(1, 2, {0, 3, 6}), (2, 2, {0, 3, 6}), (1, 16, {0, 3})])
def test_flushall_empties_only_the_databases_of_the_pool(kvferry, redis_server, redis_wire, count, databases, left):
    servers = [redis_server() for _ in range(count)]
    for server in servers:
        with server.client() as direct:
            for database in (0, 3, 4, 5, 6):
                assert [direct.value("SELECT", database), direct.value("SET", "k", 1)] == [b"OK", b"OK"]
    config = pool("main", [server.port for server in servers], protocol="redis", db_base=4, databases=databases)
    client = redis_wire(kvferry(config).port())
    assert client.command("FLUSHALL", "nonsense").startswith(b"-ERR syntax error")
    assert client.value("FLUSHALL", "ASYNC") == b"OK"
    assert client.value("SET", "after", 1) == b"OK"
    assert keys_by_database(servers) == {4: {b"after"}, **{database: {b"k"} for database in left}}
