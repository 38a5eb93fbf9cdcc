#!/usr/bin/python3
"""Counts the instructions that kvferry executes for each request, with callgrind, and compares programs with the first one.

One client sends batches of pipelined requests to a whole server on epoll, in front of real backends. The count covers every
thread of every kvferry process, and no time in the kernel.
"""

import argparse
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path
from typing import Any, NamedTuple

ROOT = Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT / "tests"))

from support.converging_ring import ConvergingRing  # noqa: E402
from support.durable import durable_pool  # noqa: E402
from support.kvferry import Kvferry, ScriptedKvferry, one_worker, pool, store  # noqa: E402
from support.mcrouter_mode import McrouterMode, pools  # noqa: E402
from support.memcached import Memcached  # noqa: E402
from support.redis import RedisServer, request  # noqa: E402
from support.redis_cluster import RedisCluster  # noqa: E402
from support.ring import Ring  # noqa: E402
from support.wire import Wire, storage, value_reply  # noqa: E402

KEYS = ["key:%d" % number for number in range(100)]
VALUE = b"v" * 32
TIMEOUT_MS = 30000
WINDOWS = 4  # The lowest count is reported. Warm-up, timers and replies that arrive in pieces only add instructions.
THREE_RACKS = {"dc/a": 1, "dc/b": 1, "dc/c": 1}
LUA_ROUTE = """
function mcp_config_pools() return mcp.pool({ mcp.backend("one", "127.0.0.1", %d) }) end
function mcp_config_routes(pool)
  local generator = mcp.funcgen_new()
  local handle = generator:new_handle(pool)
  generator:ready({ f = function(rctx) return function(req) return rctx:enqueue_and_wait(req, handle) end end })
  mcp.attach(mcp.CMD_ANY_STORAGE, generator)
end
"""
LUA_CHOICE = LUA_ROUTE.replace("return rctx:", 'if req:key() == "closed" then return "END\\r\\n" end\n    return rctx:')


class Batch(NamedTuple):
    requests: bytes
    replies: bytes


MEMCACHE = {"set": Batch(b"".join(storage("set", key, VALUE) for key in KEYS), b"STORED\r\n" * len(KEYS)),
            "get": Batch(b"".join(b"get %s\r\n" % key.encode() for key in KEYS),
                         b"".join(value_reply(key, VALUE) + b"END\r\n" for key in KEYS))}
NOREPLY = {"noreply set": Batch(b"".join(storage("set", key, VALUE, tail="noreply") for key in KEYS) + b"mn\r\n", b"MN\r\n"),
           "get": MEMCACHE["get"]}
REDIS = {"SET": Batch(b"".join(request("SET", key, VALUE) for key in KEYS), b"+OK\r\n" * len(KEYS)),
         "GET": Batch(b"".join(request("GET", key) for key in KEYS), b"$%d\r\n%s\r\n" % (len(VALUE), VALUE) * len(KEYS))}


class Setup:
    """Starts servers, which end with `stack`. Each public method returns the port for the client."""

    def __init__(self, folder: Path, stack: ExitStack) -> None:
        self._folder, self._stack = folder, stack
        self.pids: list[int] = []

    def _keep(self, server: Any) -> Any:
        self._stack.callback(server.stop)
        return server

    def _watch(self, server: Any) -> int:
        self.pids.append(self._keep(server).process.pid)
        return int(server.port())

    def _serve(self, config: str) -> int:
        return self._watch(Kvferry(self._folder, one_worker(config), "epoll"))

    def _pool_of(self, kind: Any, protocol: str) -> int:
        ports = [self._keep(kind(self._folder)).port for _ in range(2)]
        names = ["127.0.0.1:%d:1 server%d" % (port, number) for number, port in enumerate(ports)]
        return self._serve(pool("main", names, protocol=protocol, timeout=TIMEOUT_MS))

    def _join(self, ring: Any) -> int:
        self._keep(ring).wait_connected()
        self.pids += [node.server.process.pid for node in ring.nodes]
        return int(ring.nodes[0].client_port)

    def memcached_pool(self) -> int:
        return self._pool_of(Memcached, "memcache")

    def redis_pool(self) -> int:
        return self._pool_of(RedisServer, "redis")

    def cluster(self) -> int:
        ports = [node.port for node in self._keep(RedisCluster(self._folder)).nodes]
        return self._serve(pool("main", ports, protocol="redis_cluster", timeout=TIMEOUT_MS))

    def store(self) -> int:
        return self._serve(store())

    def durable(self) -> int:
        return self._serve(durable_pool(self._folder / "data"))

    def lua(self, script: str = LUA_ROUTE) -> int:
        return self._watch(ScriptedKvferry(self._folder, script % self._keep(Memcached(self._folder)).port, "epoll"))

    def route(self) -> int:
        server = self._keep(Memcached(self._folder))
        return self._serve("kvferry:\n  routes:\n    - {listen: 127.0.0.1:0, default: main}\n"
                           "main: {protocol: memcache, timeout: 30s, servers: ['%s']}\n" % server.address)

    def mcrouter(self) -> int:
        config = {"pools": pools(main=self._keep(Memcached(self._folder))), "route": "PoolRoute|main"}
        return self._watch(McrouterMode(self._folder, config, "epoll"))

    def ring(self) -> int:
        return self._join(Ring(self._folder, "epoll", THREE_RACKS, timeout=TIMEOUT_MS,
                               read_consistency="DC_QUORUM", write_consistency="DC_QUORUM"))

    def converging_ring(self) -> int:
        ring = ConvergingRing(self._folder, "epoll", timeout=TIMEOUT_MS, repair_interval=None)
        port = self._join(ring)
        ring.wait_serving()
        return port


class Scenario(NamedTuple):
    start: Callable[[Setup], int]
    batches: dict[str, Batch]
    rounds: int = 60


SCENARIOS = {
    "memcached-pool": Scenario(Setup.memcached_pool, MEMCACHE),
    "redis-pool": Scenario(Setup.redis_pool, REDIS),
    "redis-cluster": Scenario(Setup.cluster, REDIS),
    "store": Scenario(Setup.store, MEMCACHE | REDIS),
    "durable": Scenario(Setup.durable, REDIS, 20),
    "lua": Scenario(Setup.lua, MEMCACHE),
    "lua-choice": Scenario(lambda setup: setup.lua(LUA_CHOICE), MEMCACHE),
    "route": Scenario(Setup.route, NOREPLY),
    "mcrouter": Scenario(Setup.mcrouter, NOREPLY),
    "ring": Scenario(Setup.ring, REDIS),
    "converging-ring": Scenario(Setup.converging_ring, REDIS, 20),
}


def control(pids: list[int], option: str) -> None:
    subprocess.run(["callgrind_control", option, *map(str, pids)], capture_output=True, check=True)


def take_dumps(folder: Path) -> int:
    """Returns the instructions in all of callgrind's dumps, and removes them."""
    total = 0
    for dump in folder.glob("callgrind.*.*"):
        total += sum(map(int, re.findall(r"^totals: (\d+)", dump.read_text(errors="replace"), re.MULTILINE)))
        dump.unlink()
    return total


def measure(program: Path, scenario: Scenario) -> dict[str, float]:
    """Returns the instructions per request of each batch."""
    counts = {}
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        wrapper = folder / "kvferry"
        command = ["valgrind", "--tool=callgrind", "--instr-atstart=no", f"--callgrind-out-file={folder}/callgrind.%p", program]
        wrapper.write_text('#!/bin/sh\nexec %s "$@"\n' % shlex.join(map(str, command)))
        wrapper.chmod(0o755)
        os.environ["KVFERRY_BINARY"] = str(wrapper)
        setup = Setup(folder, stack)
        port = scenario.start(setup)
        control(setup.pids, "--instr=on")
        for name, batch in scenario.batches.items():
            totals = []
            with Wire(port, seconds=TIMEOUT_MS / 1000) as client:
                for _ in range(WINDOWS):
                    for _ in range(scenario.rounds):
                        client.ask(batch.requests, batch.replies)
                    control(setup.pids, "--dump")
                    totals.append(take_dumps(folder))
            counts[name] = min(totals) / (scenario.rounds * len(KEYS))
    return counts


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", nargs="+", type=Path, metavar="PROGRAM", help="a release build of kvferry")
    parser.add_argument("--only", action="append", choices=SCENARIOS, help="run this scenario; may be repeated")
    options = parser.parse_args()
    if not shutil.which("callgrind_control"):
        parser.error("callgrind is missing; install the package valgrind")
    for name in options.only or SCENARIOS:
        first, *others = (measure(program.resolve(), SCENARIOS[name]) for program in options.programs)
        for batch, count in first.items():
            columns = "".join(f" {other[batch]:9.0f} ({other[batch] / count:.3f})" for other in others)
            print(f"{name:16} {batch:4} {count:9.0f}{columns}", flush=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())
