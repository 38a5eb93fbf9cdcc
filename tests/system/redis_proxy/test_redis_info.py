"""The fields of INFO from which redis_exporter's standard dashboard draws its panels."""

import pytest

from support.kvferry import pool, store
from support.process import wait_for

EVERYWHERE = {"uptime_in_seconds", "connected_clients", "blocked_clients", "used_memory", "total_system_memory",
              "total_commands_processed", "total_net_input_bytes", "total_net_output_bytes", "cmdstat_get"}
OF_A_STORE = {"maxmemory", "expired_keys", "evicted_keys", "db0"}


def info(client) -> dict:
    pairs = [line.split(":", 1) for line in client.value("INFO", "all").decode().splitlines() if ":" in line]
    assert len(dict(pairs)) == len(pairs), "a field appears twice"
    return dict(pairs)


def lookups(client) -> list:
    fields = info(client)
    return [int(fields["keyspace_hits"]), int(fields["keyspace_misses"])]


@pytest.mark.parametrize("kind", ["pool", "embedded", "durable"])
def test_info_counts_hits_and_misses(kvferry, redis_server, redis_wire, tmp_path, kind):
    if kind == "pool":
        config = pool("main", ["%s:1 one" % redis_server().address], protocol="redis", timeout=0)
    else:
        config = store() + ("  durable: %s\n" % (tmp_path / "data") if kind == "durable" else "")
    client = redis_wire(kvferry(config).port())
    for command in ("SET a 1", "SET kept 1", "GET a", "GET b", "MGET a b c", "GETEX a EX 100", "GETDEL a"):
        client.value(*command.split())
    wait_for(lambda: lookups(client) == [4, 3], 20, "four hits and three misses are counted")
    assert set(info(client)) >= EVERYWHERE | (set() if kind == "pool" else OF_A_STORE)
    if kind != "durable":
        assert client.value("CONFIG", "RESETSTAT") == b"OK"
        assert lookups(client) == [0, 0]


def test_info_counts_expired_keys_that_were_read(kvferry, redis_wire):
    client = redis_wire(kvferry(store()).port())
    assert [client.value(*command.split()) for command in ("SET a 1", "GET a", "PEXPIRE a 50")] == [b"OK", b"1", 1]
    wait_for(lambda: client.value("GET", "a") is None, 20, "the key expires")
    assert info(client)["expired_keys"] == "1"
