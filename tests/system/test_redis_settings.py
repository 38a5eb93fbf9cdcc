"""CONFIG GET and INFO report what is true of a pool's servers, or nothing."""

import pytest

from support.kvferry import pool

OPTIONS = ("--maxmemory", "50mb", "--maxmemory-policy", "allkeys-lru", "--notify-keyspace-events", "Egx")


@pytest.mark.parametrize("count", [1, 2])
def test_config_get_asks_the_servers(kvferry, redis_server, redis_wire, count):
    servers = [redis_server(*OPTIONS) for _ in range(count)]
    port = kvferry(pool("main", [server.port for server in servers], protocol="redis", client_idle_timeout="90s")).port()
    for version in (2, 3):
        ours, theirs = (redis_wire(each, version=version) for each in (port, servers[0].port))
        for name in ("maxmemory", "maxmemory-policy", "notify-keyspace-events", "save", "appendonly"):
            assert ours.command("CONFIG", "GET", name) == theirs.command("CONFIG", "GET", name)
    everything = ours.value("CONFIG", "GET", "*")
    assert (everything[b"maxmemory-policy"], everything[b"timeout"]) == (b"allkeys-lru", b"90")
    assert b"requirepass" not in everything
    assert b"a setting of the servers" in ours.command("CONFIG", "SET", "notify-keyspace-events", "")
    info = ours.value("INFO")
    assert not any(line in info for line in (b"maxmemory", b"aof_enabled", b"evicted_keys", b"db0:"))


def test_a_setting_that_is_not_known_for_all_servers_is_left_out(kvferry, redis_server, redis_wire):
    servers = [redis_server(*OPTIONS), redis_server("--maxmemory", "50mb")]
    client = redis_wire(kvferry(pool("main", [server.port for server in servers], protocol="redis", restart_wait="0s")).port())
    assert client.value("CONFIG", "GET", "maxmemory*") == [b"maxmemory", b"52428800"]
    servers[1].kill()
    assert client.value("CONFIG", "GET", "maxmemory*", "databases") == [b"databases", b"16"]
