#!/usr/bin/python3
"""Measures job queues on a managed ring of three racks beside Redis, and the CPU time that blocked clients cost an idle ring.

Redis runs as one server, and as a primary with two replicas, whose producers send no WAIT or one after each job. All servers have
`appendfsync always`. KVFERRY_BINARY names the program. `./test --full` installs the frameworks.
"""

import argparse
import contextlib
import json
import resource
import statistics
import sys
import tempfile
import time
from pathlib import Path
from typing import NamedTuple

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))

from support import clients  # noqa: E402
from support.frameworks import JobQueue  # noqa: E402
from support.managed_ring import ManagedRing  # noqa: E402
from support.process import Process, wait_for  # noqa: E402
from support.redis import RedisServer, RedisWire, request, value_of  # noqa: E402
from support.trial_ring import CLIENT_PORT, TrialRing  # noqa: E402

# A new ring has finished its first comparisons of keys within this time.
SETTLING_SECONDS = 3.0
WARM_UP_JOBS = 200
PRODUCERS = {"bullmq": "bullmq_producers.js", "sidekiq": "sidekiq_producers.rb"}


def spread(values: list[float], digits: int) -> str:
    return f"{statistics.median(values):,.{digits}f} ({min(values):,.{digits}f}-{max(values):,.{digits}f})"


class System(NamedTuple):
    """`processes` are all that run on the servers' side. The producers wait for `awaited_replicas` after each job."""

    title: str
    host: str
    port: int
    processes: list[Process]
    awaited_replicas: int = 0


class BenchQueue(JobQueue):  # type: ignore[misc]  # tests/support has no types
    """Has the worker of the tests, and the producers of the folder `producers`."""

    def __init__(self, framework: str, folder: Path, system: System, producers: int) -> None:
        super().__init__(framework, folder, f"redis://{system.host}:{system.port}/0", PRODUCERS=str(producers),
                         AWAITED_REPLICAS=str(system.awaited_replicas), NODE_PATH=str(clients.FOLDER / "node_modules"),
                         BULLMQ_OPTIONS=json.dumps({"concurrency": producers}))
        self.system = system
        self.start_worker()
        self._program = clients.program_of(Path(__file__).with_name("producers") / PRODUCERS[framework], folder)

    def measure(self, count: int) -> tuple[float, float]:
        """Returns the jobs per second until the worker has run the last one, and the servers' CPU microseconds for each."""
        began, before = time.time(), cpu_seconds(self.system.processes)
        self.submit(count)
        self.wait(lambda: self.job_log.read_bytes().count(b"\n") >= self.submitted, "all jobs have run")
        used = cpu_seconds(self.system.processes) - before
        if sorted(self.runs()) != list(range(self.submitted)):
            sys.exit("a job was lost, or has run twice")
        return count / (self.job_log.stat().st_mtime - began), 1e6 * used / count


def cpu_seconds(processes: list[Process]) -> float:
    return float(sum(process.cpu_seconds() for process in processes))


def processes_of(ring: TrialRing) -> list[Process]:
    return [part.process for node in ring.nodes for part in (node.server, node.store)]


def start_primary(ends: contextlib.ExitStack, title: str, replicas: int, awaited_replicas: int = 0) -> System:
    servers: list[RedisServer] = []
    for _ in range(1 + replicas):
        role = ["--replicaof", "127.0.0.1", servers[0].port] if servers else ["--repl-diskless-sync-delay", 0]
        folder = Path(ends.enter_context(tempfile.TemporaryDirectory()))
        servers.append(RedisServer(folder, "--appendonly", "yes", "--appendfsync", "always", *role))
        ends.callback(servers[-1].stop)
    with servers[0].client() as client:
        wait_for(lambda: client.value("INFO", "replication").count(b"state=online") == replicas, 60, "the replicas are online")
    return System(title, "127.0.0.1", servers[0].port, [server.process for server in servers], awaited_replicas)


def compare_jobs(framework: str, producers: int, systems: list[System], options: argparse.Namespace) -> None:
    """The last of `systems` is the ring."""
    with contextlib.ExitStack() as ends:
        samples: dict[BenchQueue, list[tuple[float, float]]] = {}
        for system in systems:
            with RedisWire(system.port, host=system.host) as client:
                client.ask(request("FLUSHALL"), b"+OK\r\n")  # The previous worker may have left its last job unfinished.
            folder = Path(ends.enter_context(tempfile.TemporaryDirectory()))
            queue = ends.enter_context(BenchQueue(framework, folder, system, producers))
            queue.measure(min(WARM_UP_JOBS, options.jobs))
            samples[queue] = []
        for repetition in range(options.repetitions):
            for queue in list(samples)[::-1 if repetition % 2 else 1]:
                samples[queue].append(queue.measure(options.jobs))
    *_, ring = samples.values()
    for queue, own in samples.items():
        cells = [framework, str(producers), queue.system.title]
        for figure in range(2):
            ratios = [ours[figure] / theirs[figure] for ours, theirs in zip(ring, own)]
            cells += [spread([sample[figure] for sample in own], 0), "" if own is ring else spread(ratios, 2)]
        print(f"| {' | '.join(cells)} |", flush=True)


def idle_cost(ring: TrialRing, blocked: int, seconds: float) -> float:
    """Returns the milliseconds of CPU time that all nodes and stores use per second."""
    processes = processes_of(ring)
    with contextlib.ExitStack() as ends:
        waiters: dict[bytes, RedisWire] = {}
        for number in range(blocked):
            key = b"idle:%d" % number
            waiters[key] = ends.enter_context(ring.client(ring.nodes[number % len(ring.nodes)]))
            waiters[key].send(request("BLPOP", key, 0))
        time.sleep(1)
        before = cpu_seconds(processes)
        time.sleep(seconds)
        used = cpu_seconds(processes) - before
        producer = ends.enter_context(ring.client(ring.nodes[0]))
        for key, client in waiters.items():
            producer.command("RPUSH", key, "job")
            if (reply := value_of(client.receive_reply())) != [key, b"job"]:
                sys.exit(f"a blocked client received {reply!r} instead of its element")
    return 1000 * used / seconds


def compare_idle_costs(ring: TrialRing, options: argparse.Namespace) -> None:
    costs: dict[int, list[float]] = {0: [], options.blocked: []}
    for _ in range(options.repetitions):
        for blocked, samples in costs.items():
            samples.append(idle_cost(ring, blocked, options.idle_seconds))
    print("| Blocked clients | CPU time of the idle ring, ms per second |\n|--:|--:|")
    for blocked, samples in costs.items():
        print(f"| {blocked:,} | {spread(samples, 1)} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--frameworks", nargs="*", choices=PRODUCERS, default=list(PRODUCERS))
    parser.add_argument("--producers", nargs="+", type=int, default=[1, 20])
    parser.add_argument("--jobs", type=int, default=2000, help="jobs in each repetition")
    parser.add_argument("--blocked", type=int, default=1000, help="clients that wait in BLPOP")
    parser.add_argument("--idle-seconds", type=float, default=3)
    parser.add_argument("--repetitions", type=int, default=5)
    parser.add_argument("--io", choices=["epoll", "uring"], default="epoll")
    options = parser.parse_args()
    if min(options.blocked, options.idle_seconds, options.repetitions, options.jobs, *options.producers) <= 0:
        parser.error("all numbers must be positive")
    _, descriptors_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (descriptors_max, descriptors_max))
    with contextlib.ExitStack() as ends:
        folder = Path(ends.enter_context(tempfile.TemporaryDirectory()))
        ring = ends.enter_context(ManagedRing(folder, options.io)).start_all()
        time.sleep(SETTLING_SECONDS)
        compare_idle_costs(ring, options)
        systems = [start_primary(ends, "One server", 0), start_primary(ends, "Primary and two replicas", 2),
                   start_primary(ends, "The same with `WAIT 1`", 2, awaited_replicas=1),
                   System("Ring", ring.leader().peer_host, CLIENT_PORT, processes_of(ring))]
        print("\n| Queue | Producers | Servers | Jobs per second | Ring's ratio | CPU µs for each job | Ring's ratio |")
        print("|---|--:|---|--:|--:|--:|--:|")
        for framework in options.frameworks:
            for producers in options.producers:
                compare_jobs(framework, producers, systems, options)


if __name__ == "__main__":
    main()
