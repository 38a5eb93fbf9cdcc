"""Unmodified clients of Redis Cluster on a ring of `ring init --cluster`, with passwords and TLS."""

import os
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from support import clients
from support.converging_ring import PATIENCE_SECONDS
from support.faulty_ring import upgraded_in_place
from support.growing_ring import CLUSTER_PORT, GrowingRing
from support.kvferry import program
from support.ring_shapes import STORES
from support.sentinel_writers import acknowledged, start_writer, wait_for_writes
from support.trial_ring import THREE_HOSTS, numbered

LIBRARIES = ["redis_py.py", "ioredis.js", "node_redis.js", "phpredis.php"]
WRITES_IN_A_ROW = 20  # That many keys include some of every range.
OPTIONS = ("--cluster", "--passwords", "--client-tls")


def variables_of(ring) -> dict:
    return {"NODES": ",".join("%s:%d" % (node.peer_host, CLUSTER_PORT) for node in ring.nodes[:3]),
            "PASSWORD": ring.password, "CA_FILE": ring.ca_file}


def run_client(ring, *argv, **variables) -> str:
    done = subprocess.run(list(map(str, argv)), env={**os.environ, **variables_of(ring), **variables}, capture_output=True,
                          text=True, timeout=PATIENCE_SECONDS, check=False)
    assert done.returncode == 0, done.stdout[-2000:] + done.stderr[-2000:]
    return done.stdout


def wait_for_all_ranges(ring, writers: dict):
    def has_recovered(name):
        numbers = list(map(int, acknowledged(writers[name])[before[name]:][-WRITES_IN_A_ROW:]))
        return len(numbers) == WRITES_IN_A_ROW == numbers[-1] - numbers[0] + 1

    before = {name: len(acknowledged(writer)) for name, writer in writers.items()}
    for name in writers:
        ring.wait(lambda: has_recovered(name), "%s writes without errors" % name)


@pytest.mark.parametrize("store, count", [("durable", 4), *(pytest.param(store, 9, marks=pytest.mark.slow) for store in STORES)])
def test_libraries_lose_no_write_while_the_ring_grows_loses_a_leader_and_shrinks(tmp_path, io, cleanup, store, count):
    with GrowingRing(tmp_path, io, store, options=OPTIONS) as ring:
        ring.start_all()
        writers = {name: start_writer(name, tmp_path, "cluster", **variables_of(ring)) for name in LIBRARIES}
        for writer in writers.values():
            cleanup.add(writer.kill)
        wait_for_writes(writers)
        while len(ring.nodes) < count:
            ring.grow(THREE_HOSTS[len(ring.nodes) % 3])
            wait_for_writes(writers)
        assert not any("\nfailed " in writer.output() for writer in writers.values()), "growth causes no error"
        leader = ring.leader()
        ring.kill(leader)
        wait_for_all_ranges(ring, writers)
        ring.start(leader)
        ring.wait_healthy()
        for node in ring.nodes[3:][-3:]:
            ring.shrink(node)
            wait_for_writes(writers)
        wait_for_all_ranges(ring, writers)
        written = {"%s:%s" % (name, number): number.encode() for name in writers for number in acknowledged(writers[name])}
        for name, writer in writers.items():
            print(name, len(acknowledged(writer)), "acknowledged,", writer.output().count("\nfailed "), "failed")
            writer.kill()
        assert ring.read(ring.nodes[0], written) == written
        primaries = ring.wait_cluster_primaries()
        keys = ring.ask(ring.nodes[0], "KEYS", "*")
        assert sum(ring.ask_cluster_port(node, "DBSIZE") for node in primaries) == len(keys) >= len(written)


def start_upgradable(ring, folder) -> list:
    for number, node in enumerate(ring.nodes):
        node.edit("kvferry:\n", "kvferry:\n  takeover_socket: %s/t%d\n  takeover_timeout: 60s\n" % (folder, number))
    return ring.start_all().wait_cluster_primaries()


def test_an_upgrade_redirects_cluster_clients_first_and_a_failed_one_takes_that_back(tmp_path, io):
    with GrowingRing(tmp_path, io, "memory", THREE_HOSTS, OPTIONS) as ring, ThreadPoolExecutor() as threads:
        (leader,) = start_upgradable(ring, tmp_path)
        socket = tmp_path / ("t%d" % ring.nodes.index(leader))
        with ring.client(leader, port=CLUSTER_PORT) as client:
            assert ring.ask(leader, "CLIENT", "PAUSE", 600000, "WRITE") == b"OK"
            upgrade = threads.submit(subprocess.run, [program(), "upgrade", socket], capture_output=True, text=True, check=False)
            ring.wait(lambda: "MOVED" in str(client.value("GET", "key")), "the node redirects")
            assert "CLIENT PAUSE is in force" in upgrade.result().stderr
            assert ring.ask(leader, "CLIENT", "UNPAUSE") == b"OK"
            assert ring.wait_cluster_primaries()
            ring.wait(lambda: client.value("SET", "key", 1) == b"OK", "the node leads again")


@pytest.mark.parametrize("count", [3, pytest.param(6, marks=pytest.mark.slow)])
def test_a_rolling_restart_and_upgrades_in_place_cause_no_error(tmp_path, io, cleanup, count):
    with GrowingRing(tmp_path, io, "managed", (THREE_HOSTS * 2)[:count], OPTIONS) as ring:
        start_upgradable(ring, tmp_path)
        writers = {name: start_writer(name, tmp_path, "cluster", **variables_of(ring))
                   for name in ("lazy_map.py", "redis_py.py", "ioredis.js", "node_redis.js")}
        for writer in writers.values():
            cleanup.add(writer.kill)
        wait_for_writes(writers)
        for node in ring.leader_first():
            ring.terminate(node)
            wait_for_writes(writers)
            ring.start(node)
            ring.wait_healthy()
        for node in ring.nodes:
            with upgraded_in_place(ring, node):
                wait_for_writes(writers)
            ring.wait_healthy()
        failures = {name: re.findall("\nfailed .*", writer.output())[:3] for name, writer in writers.items()}
        assert not any(failures.values()), failures
        for writer in writers.values():
            writer.kill()


@pytest.fixture(scope="module", name="ring")
def fixture_ring(tmp_path_factory, io):
    with GrowingRing(tmp_path_factory.mktemp("ring"), io, "managed", THREE_HOSTS * 2, OPTIONS) as ring:
        assert len(ring.start_all().wait_cluster_primaries()) == 2
        yield ring


@pytest.mark.parametrize("name", LIBRARIES)
def test_a_scan_finds_each_key_once(ring, name):
    values = ring.write(ring.nodes[0], numbered("scanned", 300))
    found = run_client(ring, *clients.program_of(clients.FOLDER / "cluster" / name, ring.folder), SCAN="1").split()
    assert sorted(key for key in found if key.startswith("scanned")) == sorted(values)


@pytest.mark.parametrize("tag", ["a", "b"])  # These are in different ranges.
def test_tagged_bullmq_queues_run(ring, tag):
    assert run_client(ring, *clients.program_of(clients.FOLDER / "bullmq.js", ring.folder), "cluster", tag) == ""


@pytest.mark.parametrize("adapter", ["createAdapter", "createShardedAdapter"])
def test_socket_io_counts_its_servers(ring, adapter):
    run_client(ring, *clients.program_of(clients.FOLDER / "frameworks" / "socket_io.js", ring.folder), adapter)


def test_redis_benchmark_runs(ring):
    run_client(ring, "redis-benchmark", "--cluster", "-h", ring.nodes[0].peer_host, "-p", CLUSTER_PORT, "-a", ring.password,
               "--tls", "--cacert", ring.ca_file, "-c", 4, "-n", 400, "-t", "set,get,incr", "-q")
    counters = ring.ask(ring.nodes[0], "KEYS", "counter:*")
    assert sum(map(int, ring.read(ring.nodes[0], counters).values())) >= 400


def test_a_cluster_pool_serves_the_ring(ring, kvferry, redis_wire):
    proxy = kvferry("main:\n  listen: 127.0.0.1:0\n  protocol: redis_cluster\n  timeout: 60s\n  servers: [%(NODES)s]\n"
                    "  server_auth: '%(PASSWORD)s'\n  tls: {ca: %(CA_FILE)s}\n" % variables_of(ring))
    client, values = redis_wire(proxy.port(), seconds=PATIENCE_SECONDS), numbered("pooled", 50)
    assert {client.value("SET", *item) for item in values.items()} == {b"OK"}
    assert dict(zip(values, client.value("MGET", *values))) == ring.read(ring.nodes[0], values) == values
    assert client.value("DBSIZE") == ring.ask(ring.nodes[0], "DBSIZE")
