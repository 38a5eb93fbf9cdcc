"""How much other work in the same worker slows a lone client of a healthy pool."""

import argparse
import os
import select
import shutil
import signal
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, replace
from pathlib import Path

from comparison.convergent_ring import wait_until
from comparison.memory import connect, receive_until
from comparison.runs import (ERROR_COUNTS, ForeignUse, Row, exit_status, fill, grouped, in_turn, median, print_table, run_load,
                             start_load, start_relay, with_spread, write_rows)
from comparison.servers import Field, Server, free_port
from comparison.variants import Variant, variants_of

CLIENTS, FROZEN_DEPTH, SATURATING_DEPTH = 50, 16, 32
SETTLE_SECONDS = 0.05
# The other load lasts this much longer than the lone client measures.
OVERHANG_SECONDS = 0.2
FAR_HOST = "127.0.0.2"
POOL = """{name}:
  listen: 127.0.0.1:{port}
  timeout: 60000
  preconnect: true
  servers:
   - 127.0.0.1:{server}:1
"""
NODE = """dyn_o_mite:
  datacenter: {datacenter}
  rack: rack
  tokens: '0'
  listen: 127.0.0.1:{port}
  dyn_listen: {peer_address}
  stats_listen: 127.0.0.1:{console}
  read_consistency: DC_ONE
  write_consistency: DC_ONE
  servers: ["127.0.0.1:{store}:1"]
  dyn_seeds: ["{seed}:0"]
"""


@dataclass(frozen=True)
class System:
    name: str
    lone_port: int
    other_port: int
    proxy: Server


def lower_priority(pid: int) -> None:
    """Lets the lone client and its server preempt this process, so that their shared core does not become the result."""
    for task in Path(f"/proc/{pid}/task").iterdir():
        os.sched_setscheduler(int(task.name), os.SCHED_IDLE, os.sched_param(0))


class Scenario:
    """Each proxy serves the healthy pool and one other listener, on which disturb() keeps work in flight."""

    def __init__(self, field: Field) -> None:
        self.field, self.options = field, field.options
        field.start_backends()
        self.healthy, self.other = field.backends
        fill(field, self.healthy.port)

    def start_systems(self) -> list[System]:
        systems = [self.start_kvferry(variant) for variant in variants_of(self.options)]
        # The control bypasses the proxy while the first kvferry carries the other work.
        direct = [replace(systems[0], name="direct", lone_port=self.healthy.port)] if self.options.direct else []
        return direct + self.start_nutcracker() + systems

    def other_section(self, variant: Variant | None, port: int) -> str:
        return POOL.format(name="other", port=port, server=self.other.port)

    def start_proxy(self, name: str, variant: Variant | None, argv: Callable[[Path], Sequence[object]]) -> System:
        lone_port, other_port, file = free_port(), free_port(), self.field.folder / f"{name}.yml"
        healthy = POOL.format(name="healthy", port=lone_port, server=self.healthy.port)
        file.write_text((variant.section() if variant else "") + healthy + self.other_section(variant, other_port))
        return System(name, lone_port, other_port, self.field.start(name, argv(file), self.options.proxy_core, other_port))

    def start_kvferry(self, variant: Variant) -> System:
        return self.start_proxy(variant.name, variant, variant.argv)

    def start_nutcracker(self) -> list[System]:
        if not self.options.nutcracker:
            return []
        if not shutil.which("nutcracker"):
            print("nutcracker is not installed; kvferry is measured alone", file=sys.stderr)
            return []
        words = ["nutcracker", "-a", "127.0.0.1", "-s", free_port(), "-v", "4"]
        return [self.start_proxy("nutcracker", None, lambda file: [*words, "-c", file])]

    def other_load(self) -> dict[str, object]:
        """Returns the load generator's settings for the other listener."""
        raise NotImplementedError

    @contextmanager
    def disturb(self, system: System) -> Iterator[Row]:
        """Yields a dictionary that holds the result of the other load once the context has ended."""
        result: Row = {}
        with start_load(self.field, system.other_port, connections=CLIENTS, marks=True,
                        seconds=self.options.seconds + OVERHANG_SECONDS, **self.other_load()) as load:
            lower_priority(load.child.pid)
            load.wait_mark()
            yield result
            if select.select([load.output], [], [], 0)[0]:
                print(f"note: the other load on {system.name} ended before the lone client; the machine is too busy",
                      file=sys.stderr)
            result.update(load.finish())


class FrozenServer(Scenario):
    @contextmanager
    def disturb(self, system: System) -> Iterator[Row]:
        with ExitStack() as stack:
            clients = [stack.enter_context(connect(system.other_port)) for _ in range(CLIENTS)]
            self.other.child.send_signal(signal.SIGSTOP)
            try:
                os.waitid(os.P_PID, self.other.child.pid, os.WSTOPPED)
                for client in clients:
                    client.sendall(b"get absent\r\n" * FROZEN_DEPTH)
                time.sleep(SETTLE_SECONDS)
                yield {}
                if select.select(clients, [], [], 0)[0]:
                    raise RuntimeError(f"{system.name} did not keep the requests for the frozen server waiting")
            finally:
                self.other.child.send_signal(signal.SIGCONT)
            for client in clients:
                receive_until(client, b"END\r\n" * FROZEN_DEPTH)


class SaturatedPool(Scenario):
    def __init__(self, field: Field) -> None:
        super().__init__(field)
        fill(field, self.other.port)
        lower_priority(self.other.child.pid)

    def other_load(self) -> dict[str, object]:
        return {"op": "get", "depth": SATURATING_DEPTH, "warmup": SETTLE_SECONDS}


class DistantDatacenter(Scenario):
    def start_nutcracker(self) -> list[System]:
        return []  # Nutcracker has no ring.

    def other_section(self, variant: Variant | None, port: int) -> str:
        """Starts the far datacenter, and returns the section of the near node."""
        assert variant
        field, name, core = self.field, variant.name, self.options.load_core
        near_store, far_store = (field.start_redis(f"{name}-{place}-store", core) for place in ("near", "far"))
        near_peer, far_peer, far_port = free_port(), free_port(), free_port()
        file = field.folder / f"{name}-far.yml"
        file.write_text(variant.section() + NODE.format(
            datacenter="far", port=far_port, peer_address=f"{FAR_HOST}:{far_peer}", console=free_port(), store=far_store.port,
            seed=f"127.0.0.1:{near_peer}:rack:near"))
        far_node = field.start(f"{name}-far", variant.argv(file), core, far_peer, FAR_HOST)
        relay, (distant,) = start_relay(field, f"{name}-relay", self.options.distance, [far_peer], FAR_HOST)
        self.far_store = far_store
        self.helpers = [near_store, far_store, far_node, relay]
        return NODE.format(datacenter="near", port=port, peer_address=f"127.0.0.1:{near_peer}", console=free_port(),
                           store=near_store.port, seed=f"{FAR_HOST}:{distant.port}:rack:far")

    def start_kvferry(self, variant: Variant) -> System:
        system = super().start_kvferry(variant)
        with connect(system.other_port) as near, connect(self.far_store.port) as far:
            def is_forwarding() -> bool:
                near.sendall(b"SET ready yes\r\n")
                receive_until(near, b"\r\n")
                far.sendall(b"EXISTS ready\r\n")
                return bool(receive_until(far, b"\r\n") == b":1\r\n")
            wait_until(is_forwarding, f"a write through {system.name} reaches the far datacenter")
        for helper in self.helpers:
            lower_priority(helper.child.pid)
        return system

    def other_load(self) -> dict[str, object]:
        # By Little's law, the writes in flight are the rate times the round trip.
        round_trip = self.options.distance / 1000
        return {"op": "set", "resp": True, "rate": self.options.in_flight / round_trip, "warmup": SETTLE_SECONDS + round_trip}


SCENARIOS = {"frozen": FrozenServer, "ring": DistantDatacenter, "saturated": SaturatedPool}


def measure(scenario: Scenario, system: System) -> Row:
    options = scenario.options

    def lone_client() -> Row:
        result = run_load(scenario.field, system.lone_port, op="get", connections=1, rate=options.lone_rate or False,
                          warmup=SETTLE_SECONDS, seconds=options.seconds)
        if result["ops"] == 0:
            raise RuntimeError(f"{system.name} did not answer the lone client in the measured time: raise --seconds")
        return result

    foreign = ForeignUse(scenario.field)
    quiet = lone_client()
    with scenario.disturb(system) as other:
        cpu, began = system.proxy.cpu_seconds(), time.monotonic()
        loaded = lone_client()
        busy = (system.proxy.cpu_seconds() - cpu) / (time.monotonic() - began)
    return {"system": system.name, "quiet_p50_us": quiet["p50_us"], "loaded_p50_us": loaded["p50_us"],
            "quiet_p99_us": quiet["p99_us"], "loaded_p99_us": loaded["p99_us"], "other_ops_s": other.get("ops_s", 0),
            "proxy_busy": round(busy, 3), "foreign": foreign.cores(),
            **{count: quiet[count] + loaded[count] + other.get(count, 0) for count in ERROR_COUNTS}}


def table_line(runs: Sequence[Row]) -> list[str]:
    line = [runs[0]["scenario"], runs[0]["system"]]
    for quiet, loaded in (("quiet_p50_us", "loaded_p50_us"), ("quiet_p99_us", "loaded_p99_us")):
        ratios = [row[loaded] / row[quiet] for row in runs]
        line += [f"{median(runs, quiet):.0f}", f"{median(runs, loaded):.0f}", with_spread(ratios)]
    return line + [f"{median(runs, 'other_ops_s'):.0f}", f"{median(runs, 'proxy_busy'):.2f}", f"{median(runs, 'foreign'):.2f}"]


def compare_bystander(options: argparse.Namespace) -> int:
    rows: list[Row] = []
    for name in options.scenarios:
        with Field(options) as field:
            scenario = SCENARIOS[name](field)
            systems = scenario.start_systems()
            for rep in range(1, options.reps + 1):
                rows += [{"scenario": name, "rep": rep, **measure(scenario, system)} for system in in_turn(systems, rep)]
                write_rows(rows, options.out)
                print(f"{name}, repetition {rep} done", file=sys.stderr)
    print_table(["scenario", "system", "quiet p50 us", "loaded", "ratio", "quiet p99 us", "loaded", "ratio", "other requests/s",
                 "proxy busy", "foreign"],
                [table_line(runs) for part in grouped(rows, "scenario").values() for runs in grouped(part, "system").values()])
    print(f"\nMedians of {options.reps}. Ratios are medians of loaded divided by quiet, with their range.")
    return int(exit_status(rows))
