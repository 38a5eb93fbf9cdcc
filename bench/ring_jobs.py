#!/usr/bin/python3
"""Measures job queues on a ring of three racks beside one Redis server, and the CPU time that blocked clients cost an idle ring.

The ring has the files of `ring init --store redis`, and all Redis servers have `appendfsync always`. KVFERRY_BINARY names the
program. `./test --full` installs the frameworks.
"""

import argparse
import contextlib
import resource
import statistics
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))

from support.frameworks import QUEUES, JobQueue, url_of  # noqa: E402
from support.redis import RedisServer, RedisWire, request, value_of  # noqa: E402
from support.trial_ring import CLIENT_PORT, TrialRing  # noqa: E402

# A new ring has finished its first comparisons of keys within this time.
SETTLING_SECONDS = 3.0
WARM_UP_JOBS = 200


def spread(values: list[float], digits: int) -> str:
    return f"{statistics.median(values):,.{digits}f} ({min(values):,.{digits}f}-{max(values):,.{digits}f})"


def jobs_per_second(queue: JobQueue, count: int) -> float:
    """Times the jobs from their submission to the producer until the worker has run the last one."""
    began = time.time()
    queue.submit(count)
    queue.wait(lambda: queue.job_log.read_bytes().count(b"\n") >= queue.submitted, "all jobs have run")
    if sorted(queue.runs()) != list(range(queue.submitted)):
        sys.exit("a job was lost, or has run twice")
    return count / float(queue.job_log.stat().st_mtime - began)


def compare_rates(framework: str, urls: list[str], options: argparse.Namespace) -> None:
    """`urls` has that of the Redis server, and that of a node."""
    with contextlib.ExitStack() as ends:
        rates: dict[JobQueue, list[float]] = {}
        for url in urls:
            folder = Path(ends.enter_context(tempfile.TemporaryDirectory()))
            queue = ends.enter_context(JobQueue(framework, folder, url))
            queue.start_worker()
            jobs_per_second(queue, WARM_UP_JOBS)
            rates[queue] = []
        for repetition in range(options.repetitions):
            for queue in reversed(rates) if repetition % 2 else iter(rates):
                rates[queue].append(jobs_per_second(queue, options.jobs))
    server, ring = rates.values()
    ratios = [ours / theirs for ours, theirs in zip(ring, server)]
    print(f"| {framework} | {spread(server, 0)} | {spread(ring, 0)} | {spread(ratios, 2)} |", flush=True)


def idle_cost(ring: TrialRing, blocked: int, seconds: float) -> float:
    """Returns the milliseconds of CPU time that all nodes and stores use per second."""
    processes = [part.process for node in ring.nodes for part in (node.server, node.store)]
    with contextlib.ExitStack() as ends:
        clients: dict[bytes, RedisWire] = {}
        for number in range(blocked):
            key = b"idle:%d" % number
            clients[key] = ends.enter_context(ring.client(ring.nodes[number % len(ring.nodes)]))
            clients[key].send(request("BLPOP", key, 0))
        time.sleep(1)
        before = sum(process.cpu_seconds() for process in processes)
        time.sleep(seconds)
        used: float = sum(process.cpu_seconds() for process in processes) - before
        producer = ends.enter_context(ring.client(ring.nodes[0]))
        for key, client in clients.items():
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
    parser.add_argument("--frameworks", nargs="*", choices=QUEUES, default=["bullmq", "sidekiq"])
    parser.add_argument("--jobs", type=int, default=2000, help="jobs in each repetition")
    parser.add_argument("--blocked", type=int, default=1000, help="clients that wait in BLPOP")
    parser.add_argument("--idle-seconds", type=float, default=3)
    parser.add_argument("--repetitions", type=int, default=5)
    parser.add_argument("--io", choices=["epoll", "uring"], default="epoll")
    options = parser.parse_args()
    if min(options.blocked, options.idle_seconds, options.repetitions) <= 0 or options.jobs < WARM_UP_JOBS:
        parser.error(f"all numbers must be positive, and --jobs at least {WARM_UP_JOBS}")
    _, descriptors_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (descriptors_max, descriptors_max))
    with contextlib.ExitStack() as ends:
        folder = Path(ends.enter_context(tempfile.TemporaryDirectory()))
        ring = ends.enter_context(TrialRing(folder, options.io, "redis")).start_all()
        time.sleep(SETTLING_SECONDS)
        compare_idle_costs(ring, options)
        server = RedisServer(folder, "--appendonly", "yes", "--appendfsync", "always")
        ends.callback(server.stop)
        print("\n| Jobs per second | One Redis server | Ring | Ratio |\n|---|--:|--:|--:|")
        follower = ring.others(ring.leader())[0]
        for framework in options.frameworks:
            compare_rates(framework, [url_of(server.port), f"redis://{follower.peer_host}:{CLIENT_PORT}/0"], options)


if __name__ == "__main__":
    main()
