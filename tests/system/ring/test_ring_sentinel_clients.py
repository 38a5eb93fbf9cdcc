"""Clients that are set up for Sentinel leave a failed node by themselves, and lose no acknowledged write."""

import contextlib
import json
import os

import pytest

from support import namespaces
from support.faulty_ring import cannot_accept, cut_off, frozen, killed, unplugged
from support.frameworks import JobQueue
from support.kvferry import run
from support.process import wait_for
from support.ring import engine_in_turn
from support.ring_shapes import ShapedRing, on_shapes
from support.sentinel_ring import SentinelRing
from support.sentinel_writers import REPLAYS, acknowledged, start_writer, wait_for_writes
from support.trial_node import PATIENCE_SECONDS, init_ring, start_node, trial_host, wait_healthy
from support.job_queues import POPPED_JOBS_MAX, drain, run_jobs_through, stores_are_equal

PROGRAMS = ["ioredis.js", "node_redis.js", "redis_py.py", "redis.rb", "predis.php"]
JOBS = 10000 if os.environ.get("KVFERRY_SLOW") else 200


def check_clients_through(fault, role: str, ring):
    with ring, contextlib.ExitStack() as ends:
        primary = ring.start_all().wait_preferred_leaders().wait_primary()
        victim = primary if role == "primary" else ring.others(primary)[0]
        writers = {}
        for name in PROGRAMS + REPLAYS:
            with ring.outside():
                writers[name] = start_writer(name, ring.folder, SENTINELS=ring.sentinels(first=victim),
                                             TIMEOUTS="1" if fault in (frozen, unplugged) else "")
            ends.callback(writers[name].kill)
        wait_for_writes(writers)
        # Lettuce's plain connection leaves a node only when the connection closes, and the kernel keeps that of a frozen one.
        movers = {name: writer for name, writer in writers.items() if (name, fault, role) != ("lettuce", frozen, "primary")}
        with fault(ring, victim):
            print("seconds until the clients wrote again:", wait_for_writes(movers))
            if fault in (cut_off, cannot_accept):
                # By now the node has sent every message that could mislead a client.
                ring.wait(lambda: ring.refusal_of(victim), "the node turns clients away")
                wait_for_writes(movers)
        ring.wait_healthy().wait_preferred_leaders()
        wait_for_writes(writers)
        with ring.client(victim) as client:
            for name, writer in writers.items():
                keys = ["%s:%s" % (name, number) for number in acknowledged(writer)]
                assert client.value("EXISTS", *keys) == len(keys), name


@on_shapes()
def test_clients_write_while_their_primary_is_killed(tmp_path, shape):
    check_clients_through(killed, "primary", ShapedRing(tmp_path, shape, workers=2))


@pytest.mark.parametrize("fault, role, has_primary_port", [
    (frozen, "primary", True), (cut_off, "primary", True), (cut_off, "follower", True), (killed, "primary", False),
    *(pytest.param(*case, True, marks=pytest.mark.slow)
      for case in [(killed, "follower"), (frozen, "follower"), (cannot_accept, "primary"), (cannot_accept, "follower"),
                   (unplugged, "primary"), (unplugged, "follower")])])
def test_clients_write_while_their_first_sentinel_fails(tmp_path, fault, role, has_primary_port):
    """These cases take no shape, because they vary how a library notices a failure, in which the store has no part."""
    has_network = fault not in (killed, frozen)
    if has_network and (refusal := namespaces.refusal()):
        pytest.skip("no namespaces can be made here (%s)" % refusal)
    check_clients_through(fault, role, SentinelRing(tmp_path, engine_in_turn(len(fault.__name__)), has_primary_port,
                                                    has_network=has_network))


def leader_among(hosts: list) -> str:
    """Returns an empty text during an election, such as that of a new ring's handover to its preferred leader."""
    report = json.loads(run("ring", "status", "--json", hosts[0] + ":22222").stdout)
    addresses = {member["name"]: member["address"] for member in report["members"]}
    return addresses.get(report["ranges"][0]["leader"], "").split(":")[0]


@pytest.mark.parametrize("options", [[], ["--passwords", "--client-tls"],
                                     pytest.param(["--passwords"], marks=pytest.mark.slow),
                                     pytest.param(["--client-tls"], marks=pytest.mark.slow)], ids=" ".join)
def test_predis_reads_writes_and_fails_over_on_a_new_ring(tmp_path, cleanup, options):
    hosts, files = [trial_host(number) for number in (1, 2, 3)], tmp_path / "ring"
    init_ring(files, "--store", "durable", *options, *("%s:%s:dc1" % pair for pair in zip(hosts, "abc")))
    nodes = {host: start_node(files / host / "kvferry.yml", engine_in_turn(len(options))) for host in hosts}
    for node in nodes.values():
        cleanup.add(node.kill)
    for host in hosts:
        wait_healthy(host)
    leader = wait_for(lambda: leader_among(hosts), PATIENCE_SECONDS, "a node leads")
    variables = {"SENTINELS": ",".join(host + ":8103" for host in sorted(hosts, key=leader.__ne__))}
    if "--passwords" in options:
        variables["PASSWORD"] = (files / "app.pw").read_text().strip()
    if "--client-tls" in options:
        variables["CA_FILE"] = str(files / "ca.crt")
    writer = start_writer("predis.php", tmp_path, **variables)
    cleanup.add(writer.kill)
    wait_for_writes({"predis": writer})
    nodes[leader].kill()
    print("seconds until Predis wrote again:", wait_for_writes({"predis": writer}))


@pytest.mark.parametrize("framework", ["sidekiq", "bullmq"])
def test_a_job_queue_survives_the_loss_of_its_node(tmp_path, framework):
    with SentinelRing(tmp_path, engine_in_turn(len(framework)), has_primary_port=True) as ring:
        ring.start_all().wait_preferred_leaders().wait_primary()
        with JobQueue(framework, tmp_path, "redis://ring", SENTINELS=ring.sentinels()) as queue:
            queue.start_worker()
            drain(queue, 0)
            for _ in range(2):
                missing = len(queue.missing())
                run_jobs_through(killed(ring, ring.wait_preferred_leaders().wait_primary()), ring, queue, JOBS // 2)
                drain(queue, missing + POPPED_JOBS_MAX[framework])
            # Sidekiq's producer gets errors during a failover, and must submit those jobs again.
            missing = len(queue.missing())
            queue.submit(max(JOBS + missing - len(queue.acknowledged()), 0))
            drain(queue, missing)
            assert len(set(queue.runs())) >= JOBS
        ring.wait(lambda: stores_are_equal(ring), "all stores hold the same data")
