"""Servers that control finds to be down, where their keys go meanwhile, and how they come back."""

import pytest

from support.admin_port import AdminPort
from support.kvferry import pool
from support.process import wait_for

NAMES = ["%d:key" % (number * 7919 % 100_000) for number in range(100)]
# A frozen server is found by checks alone: nobody asks it for anything.
CHECKS = {"timeout": "2s", "check_interval": "100ms", "check_timeout": "200ms", "server_retry_timeout": "300ms"}


def redis_pool(servers, **keys) -> str:
    return pool("main", [server.port for server in servers], protocol="redis", **{**CHECKS, **keys})


def keys_on(server):
    with server.client() as direct:
        return set(direct.value("KEYS", "*"))


@pytest.fixture
def three(redis_server):
    return [redis_server() for _ in range(3)]


def fill(client):
    assert client.value("MSET", *(word for name in NAMES for word in (name, "old"))) == b"OK"


def test_keys_of_a_server_that_is_down_go_to_the_next(kvferry, three, redis_wire):
    proxy = kvferry(redis_pool(three, cache=True, on_down="next"))
    client = redis_wire(proxy.port())
    fill(client)
    before = [keys_on(server) for server in three]
    three[1].freeze()
    proxy.wait_log("backend ejected", 20)
    wait_for(lambda: client.value("MSET", *(word for name in NAMES for word in (name, "new"))) == b"OK", 20, "all keys are served")
    after = [keys_on(three[0]), keys_on(three[2])]
    assert before[0] <= after[0] and before[2] <= after[1], "keys moved that need not"
    assert after[0] | after[1] == {name.encode() for name in NAMES}
    three[1].thaw()
    proxy.wait_log("backend is back", 20)
    wait_for(lambda: None in client.value("MGET", *NAMES), 20, "the server is used again")
    assert set(client.value("MGET", *NAMES)) == {None, b"new"} and not keys_on(three[1])
    client.expect_in_step()


def test_a_server_is_emptied_before_it_is_used_again(kvferry, three, redis_wire):
    proxy = kvferry(redis_pool(three, cache=True, on_return="flush", databases=2))
    client = redis_wire(proxy.port())
    fill(client)
    with three[1].client() as direct:
        assert direct.value("SELECT", 1) == b"OK" and direct.value("SET", "a", "1") == b"OK"
        assert direct.value("SELECT", 2) == b"OK" and direct.value("SET", "not ours", "1") == b"OK"
    own = min(keys_on(three[1]))
    three[1].freeze()
    proxy.wait_log("backend ejected", 20)
    assert client.command("SET", own, "missed").startswith(b"-")
    three[1].thaw()
    proxy.wait_log("backend is back", 20)
    with three[1].client() as direct:
        assert direct.value("DBSIZE") == 0
        assert direct.value("SELECT", 1) == b"OK" and direct.value("DBSIZE") == 0
        assert direct.value("SELECT", 2) == b"OK" and direct.value("DBSIZE") == 1
    assert b"old" in client.value("MGET", *NAMES), "the other servers have been emptied too"


def test_a_server_that_the_breaker_spares_is_suspect(kvferry, redis_server, redis_wire):
    server = redis_server()
    proxy = kvferry(pool("main", [server.port], protocol="redis", breaker=True, timeout="20ms", stall_timeout="60s",
                         check_interval="1h", server_failure_limit=100_000))
    client = redis_wire(proxy.port())

    def has_state(state):
        client.value("GET", "key")
        return "state=" + state in client.value("INFO", "backends").decode()

    assert has_state("up")
    server.freeze()
    wait_for(lambda: has_state("suspect"), 30, "it is spared")
    server.thaw()
    wait_for(lambda: has_state("up"), 30, "it is used again")


def test_a_server_that_requests_found_down_is_up_once_its_checks_pass(kvferry, redis_server, redis_wire):
    server, admin = redis_server(), AdminPort()
    keys = {**CHECKS, "fall": 1000, "server_failure_limit": 1}  # Checks alone never find it down.
    proxy = kvferry("kvferry:\n" + admin.settings + pool("main", [server.address + ":1 only"], protocol="redis", **keys))
    client = redis_wire(proxy.port())
    assert client.command("SET", "key", "value") == b"+OK\r\n"
    server.kill()
    assert client.command("GET", "key").startswith(b"-")
    admin.wait_state("only", "down")
    server.start()
    admin.wait_state("only", "up")
