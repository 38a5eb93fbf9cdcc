"""Commands about a whole server run inside a transaction if there is only one server."""

import pytest

from support.kvferry import pool, store

KEYLESS = [("DBSIZE",), ("KEYS", "*"), ("SCAN", 0, "COUNT", 1000000), ("FLUSHDB",), ("DBSIZE",)]


def transact(client, *commands):
    assert client.value("MULTI") == b"OK"
    assert [client.value(*words) for words in commands] == [b"QUEUED"] * len(commands)
    return client.value("EXEC")


def routed(server) -> str:
    return ("kvferry:\n  routes:\n    - {listen: 127.0.0.1:0, name: front, protocol: redis, default: a}\n"
            "a: {protocol: redis, servers: [%s]}\n" % server.address)


@pytest.mark.parametrize("target", ["buffered", "session", "route"])
def test_one_server_runs_them(kvferry, redis_server, redis_wire, target):
    server = redis_server()
    config = routed(server) if target == "route" else pool("main", [server.port], protocol="redis", transactions=target)
    client = redis_wire(kvferry(config).port())
    assert transact(client, ("SET", "a", 1), *KEYLESS) == [b"OK", 1, [b"a"], [b"0", [b"a"]], b"OK", 0]
    assert b"tcp_port:%d" % server.port in transact(client, ("INFO",))[0]
    digest = transact(client, ("GET", "a"), ("SCRIPT", "LOAD", "return 7"))[1]
    assert client.value("EVALSHA", digest, 0) == 7
    assert transact(client, ("GET", "a"), ("SCRIPT", "FLUSH")) == [None, b"OK"]
    assert client.command("EVALSHA", digest, 0).startswith(b"-NOSCRIPT")


def test_the_embedded_store_runs_them(kvferry, redis_wire):
    client = redis_wire(kvferry(store()).port())
    replies = transact(client, ("SET", "a", 1), ("DBSIZE",), ("SCAN", 0, "COUNT", 1000000), ("FLUSHDB",), ("GET", "a"))
    assert replies == [b"OK", 1, [b"0", [b"a"]], b"OK", None]


def test_several_servers_refuse_them(kvferry, redis_server, redis_wire):
    ports = [redis_server().port for _ in range(2)]
    proxy = kvferry(pool("main", ports[:1], protocol="redis"))
    client = redis_wire(proxy.port())
    assert [client.value("MULTI"), client.value("DBSIZE")] == [b"OK", b"QUEUED"]
    proxy.reload(pool("main", ports, protocol="redis", cache=True))
    proxy.wait_log("configuration applied version=2")
    assert client.command("EXEC").startswith(b"-EXECABORT"), "the pool has grown since DBSIZE was queued"
    assert client.value("MULTI") == b"OK" and client.command("SAVE") == b"-ERR Command not allowed inside a transaction\r\n"
    assert client.command("EXEC").startswith(b"-EXECABORT")
    for words in KEYLESS + [("INFO",)]:
        assert client.value("MULTI") == b"OK"
        assert b"is not allowed inside a transaction" in client.command(*words)
        assert client.command("EXEC").startswith(b"-EXECABORT")
