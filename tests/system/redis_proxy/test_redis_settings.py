"""CONFIG GET and INFO report what is true of a pool's servers, or nothing."""

import pytest

from support.kvferry import pool
from support.process import wait_for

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
    assert not any(line in ours.value("INFO") for line in (b"evicted_keys", b"db0:"))


def data_fields(client, *sections) -> dict:
    pairs = [line.split(":", 1) for line in client.value("INFO", *sections).decode().splitlines() if ":" in line]
    return {name: value for name, value in pairs if name in ("maxmemory", "maxmemory_human", "maxmemory_policy", "aof_enabled")}


@pytest.mark.parametrize("is_routed", [False, True])
def test_info_has_the_fields_on_which_the_servers_agree(kvferry, redis_server, redis_wire, is_routed):
    servers = [redis_server(*OPTIONS) for _ in range(2)]
    routes = "kvferry:\n  routes:\n    - {listen: 127.0.0.1:0, protocol: redis, default: main}\n"
    proxy = kvferry(routes + pool("main", [server.port for server in servers], protocol="redis"))
    client, direct = redis_wire(proxy.port("routes" if is_routed else "main")), redis_wire(servers[0].port)
    wait_for(lambda: data_fields(client) == data_fields(direct), 60, "the servers have answered")
    assert data_fields(client, "Memory") == data_fields(direct, "Memory")
    if not is_routed:
        direct.value("CONFIG", "SET", "maxmemory-policy", "noeviction")
        wait_for(lambda: set(data_fields(client, "memory")) == {"maxmemory", "maxmemory_human"}, 60, "the policy is left out")


def test_a_setting_that_is_not_known_for_all_servers_is_left_out(kvferry, redis_server, redis_wire):
    servers = [redis_server(*OPTIONS), redis_server("--maxmemory", "50mb")]
    client = redis_wire(kvferry(pool("main", [server.port for server in servers], protocol="redis", restart_wait="0s")).port())
    assert client.value("CONFIG", "GET", "maxmemory*") == [b"maxmemory", b"52428800"]
    servers[1].kill()
    assert client.value("CONFIG", "GET", "maxmemory*", "databases") == [b"databases", b"16"]
