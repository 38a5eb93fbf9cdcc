"""Redis servers that want a password, or that restrict the pool's user."""

import pytest

from support.kvferry import one_worker, pool
from support.process import wait_for

CHECKS = {"cache": True, "check_interval": "20ms", "fall": 1, "on_down": "rehash"}
REFUSAL = b"-UNAVAIL kvferry: could not connect to backend: credentials rejected (pool main)\r\n"


def start(kvferry, server, **keys):
    return kvferry(one_worker(pool("main", [server.port], protocol="redis", **keys)))


@pytest.mark.parametrize("first", [("GET", "a"), ("MGET", *"abcdefghijkl"), ("EVAL", "return 1", 1, "a"), ("BLPOP", "a", 1)])
def test_a_missing_password_is_named_to_the_client_and_in_the_log(kvferry, redis_server, redis_wire, first):
    proxy = start(kvferry, redis_server("--requirepass", "secret"))
    client = redis_wire(proxy.port())
    assert client.command(*first) == REFUSAL
    assert [client.command("GET", "a") for _ in range(3)] == [REFUSAL] * 3
    proxy.wait_log("backend failed.*credentials rejected")


def test_a_server_that_wants_a_password_is_shown_as_down(kvferry, redis_server, redis_wire):
    proxy = start(kvferry, redis_server("--requirepass", "secret"), check_interval="20ms")
    proxy.wait_log("backend does not answer.*reason=.*NOAUTH", 20)
    client = redis_wire(proxy.port())
    assert client.command("GET", "a") == REFUSAL
    assert b"state=down" in client.value("INFO", "backends")


def test_an_error_of_a_script_does_not_close_the_connection(kvferry, redis_server, redis_wire):
    client = redis_wire(start(kvferry, redis_server()).port())
    assert client.value("GET", "a") is None
    assert client.command("EVAL", "return redis.error_reply('NOAUTH made up')", 1, "a") == b"-NOAUTH made up\r\n"
    assert client.value("GET", "a") is None


def test_a_user_who_may_not_ping_is_healthy(kvferry, redis_server, redis_wire):
    server = redis_server()
    direct = redis_wire(server.port)
    assert direct.value("ACL", "SETUSER", "app", "on", ">secret", "allkeys", "+@read", "+@write") == b"OK"
    proxy = start(kvferry, server, redis_user="app", redis_auth="secret", **CHECKS)

    def refused_pings():
        lines = direct.value("INFO", "commandstats").decode().splitlines()
        return sum(int(line.split("rejected_calls=")[1].split(",")[0]) for line in lines if line.startswith("cmdstat_ping:"))
    wait_for(lambda: refused_pings() >= 3 or "backend ejected" in proxy.log(), 20, "the server is checked")
    assert "backend ejected" not in proxy.log()
    assert redis_wire(proxy.port(), "secret").value("SET", "a", "1") == b"OK"
