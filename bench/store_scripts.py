#!/usr/bin/python3
"""Compares the CPU time that the cache and another server, such as Valkey, spend on the scripts of a lock and a rate limit.

Both servers use one thread, and take turns under the same pipelined requests. The locks are taken before the measurement,
so each release deletes its key. The exit status is 1 if the median ratio of a row is above 1.
"""

import argparse
import hashlib
import shutil
import statistics
import sys
import tempfile
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT / "tests"))

from support.ports import free_port  # noqa: E402
from support.process import Process  # noqa: E402
from support.redis import request  # noqa: E402
from support.wire import Wire  # noqa: E402

TOKEN = "3f2b8c1d9e7a4b6c8d0e1f2a3b4c5d6e"
RELEASE = "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0"
LIMIT = """local count = redis.call('incr', KEYS[1])
if count == 1 then redis.call('pexpire', KEYS[1], ARGV[2]) end
return count <= tonumber(ARGV[1]) and redis.call('pttl', KEYS[1]) > 0"""


class Load(NamedTuple):
    """The batches of `preparing` run before those of `measured`, and their time does not count."""

    preparing: list[bytes]
    measured: list[bytes]


def digest_of(script: str) -> str:
    return hashlib.sha1(script.encode()).hexdigest()


def loads_of(keys: int, depth: int) -> dict[str, Load]:
    def batches(before: list[str], prefix: str, after: list[str]) -> list[bytes]:
        requests = [request(*before, "%s:%d" % (prefix, number), *after) for number in range(keys)]
        return [b"".join(requests[first:first + depth]) for first in range(0, keys - depth + 1, depth)]

    locks = batches(["SET"], "lock", [TOKEN, "NX", "PX", "600000"])
    return {"release, EVALSHA": Load(locks, batches(["EVALSHA", digest_of(RELEASE), "1"], "lock", [TOKEN])),
            "release, EVAL": Load(locks, batches(["EVAL", RELEASE, "1"], "lock", [TOKEN])),
            "rate limit, EVALSHA": Load([], batches(["EVALSHA", digest_of(LIMIT), "1"], "rate", ["1000000", "600000"]))}


def cpu_nanoseconds(server: Process) -> int:
    return sum(int(task.read_text().split()[0]) for task in Path("/proc/%d/task" % server.pid).glob("*/schedstat"))


def measure(server: Process, client: Wire, load: Load, depth: int) -> float:
    """Returns the server's CPU time per script in microseconds."""
    for batch in load.preparing:
        client.ask(batch, b"+OK\r\n" * depth)
    before = cpu_nanoseconds(server)
    for batch in load.measured:
        client.ask(batch, b":1\r\n" * depth)
    return (cpu_nanoseconds(server) - before) / (len(load.measured) * depth) / 1000


def start(command: list[object], port: int, log: Path, stack: ExitStack) -> tuple[Process, Wire]:
    server = Process(command, log)
    stack.callback(server.kill)
    server.wait_listening(port)
    client = stack.enter_context(Wire(port))
    for script in (RELEASE, LIMIT):
        client.ask(request("SCRIPT", "LOAD", script), b"$40\r\n%s\r\n" % digest_of(script).encode())
    return server, client


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("--kvferry", default=ROOT / "build/release/kvferry", help="the program to measure")
    parser.add_argument("--server", default=ROOT / "build/servers/valkey9/bin/valkey-server", help="the other server")
    parser.add_argument("--keys", type=int, default=20_000, help="scripts per repetition, each with its own key")
    parser.add_argument("--depths", type=int, nargs="+", default=[1, 32], help="requests in flight")
    parser.add_argument("--reps", type=int, default=7, help="repetitions")
    options = parser.parse_args()
    for program in (options.kvferry, options.server):
        if shutil.which(program) is None:
            parser.error("there is no program %s" % program)
    print("%-20s %5s %14s %13s %6s %10s" % ("script", "depth", "kvferry CPU us", "server CPU us", "ratio", "spread"))
    is_as_cheap = True
    with ExitStack() as stack:
        folder, ours, theirs = Path(stack.enter_context(tempfile.TemporaryDirectory())), free_port(), free_port()
        (folder / "kvferry.yml").write_text("kvferry: {workers: 1}\ncache: {protocol: store, listen: '127.0.0.1:%d'}\n" % ours)
        sides = [start([options.kvferry, "-c", folder / "kvferry.yml"], ours, folder / "kvferry.log", stack),
                 start([options.server, "--port", theirs, "--bind", "127.0.0.1", "--dir", folder, "--save", ""], theirs,
                       folder / "server.log", stack)]
        for depth in options.depths:
            for name, load in loads_of(options.keys, depth).items():
                runs = [[measure(*side, load, depth) for side in sides] for _ in range(options.reps)]
                ratios = [our_time / their_time for our_time, their_time in runs]
                our_median, their_median = (statistics.median(column) for column in zip(*runs))
                print("%-20s %5d %14.2f %13.2f %6.2f %5.2f-%.2f"
                      % (name, depth, our_median, their_median, statistics.median(ratios), min(ratios), max(ratios)), flush=True)
                is_as_cheap = is_as_cheap and statistics.median(ratios) <= 1
    return 0 if is_as_cheap else 1


if __name__ == "__main__":
    sys.exit(main())
