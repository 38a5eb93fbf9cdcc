"""Runs of the load generator, the delay relay, and the statistics of paired runs."""

import csv
import json
import resource
import statistics
import subprocess
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any, TypeVar

from comparison.servers import Field, Server, built_tool, free_port, load_generator
from comparison.speed import busy_seconds

RELAY_SOURCES = ("delay_relay.cc", "load/poller.cc", "load/socket.cc")
ERROR_COUNTS = ("refused", "wrong", "unanswered")

Row = dict[str, Any]
Item = TypeVar("Item")


@dataclass(frozen=True)
class Endpoint:
    port: int


class ForeignUse:
    """Measures the CPU use of everything but this script, its servers and its loads. No load may run at either end."""

    def __init__(self, field: Field) -> None:
        self.field = field
        self.began, self.used = time.monotonic(), self._cpu_seconds()

    def _cpu_seconds(self) -> float:
        loads = resource.getrusage(resource.RUSAGE_CHILDREN)
        servers = sum(server.cpu_seconds() for server in self.field.servers)
        return float(busy_seconds() - servers - loads.ru_utime - loads.ru_stime - time.process_time())

    def cores(self) -> float:
        return round(max(0.0, self._cpu_seconds() - self.used) / (time.monotonic() - self.began), 3)


class Load:
    """A running load generator."""

    def __init__(self, child: "subprocess.Popen[str]") -> None:
        assert child.stdout
        self.child, self.output = child, child.stdout

    def wait_mark(self) -> None:
        """Returns when the measured time starts, and on the second call when it ends."""
        line = self.output.readline()
        if not line.startswith('{"mark"'):
            raise RuntimeError(f"the load ended early with status {self.child.wait()}: {line}")

    def finish(self) -> Row:
        output = self.output.read()
        if self.child.wait() != 0:
            raise RuntimeError(f"the load failed with status {self.child.returncode}: {output}")
        return dict(json.loads(output.splitlines()[-1]))


@contextmanager
def start_load(field: Field, port: int, **settings: object) -> Iterator[Load]:
    """Each setting is an option of the load generator; True and False switch a flag on and off."""
    argv = [str(load_generator(field.options.load)), "--port", str(port)]
    for name, value in settings.items():
        if value is not False:
            argv += [f"--{name}"] if value is True else [f"--{name}", str(value)]
    with subprocess.Popen(argv, stdout=subprocess.PIPE, text=True) as child:
        try:
            yield Load(child)
        finally:
            child.kill()


def run_load(field: Field, port: int, **settings: object) -> Row:
    with start_load(field, port, **settings) as load:
        return load.finish()


def fill(field: Field, port: int, resp: bool = False) -> None:
    run_load(field, port, op="fill", connections=4, depth=64, resp=resp)


def start_relay(field: Field, name: str, distance_ms: float, ports: Sequence[int],
                host: str = "127.0.0.1") -> tuple[Server, list[Endpoint]]:
    """Returns the relay, and for each port an endpoint that reaches it with a round trip of `distance_ms`."""
    endpoints = [Endpoint(free_port()) for _ in ports]
    argv = [built_tool("kvferry-delay", RELAY_SOURCES, "load/*.h"), round(distance_ms * 1000), host,
            *(f"{endpoint.port}:{port}" for endpoint, port in zip(endpoints, ports))]
    return field.start(name, argv, field.options.load_core, endpoints[-1].port, host), endpoints


def in_turn(systems: Sequence[Item], rep: int) -> Sequence[Item]:
    """Reverses the order in every other repetition, so that a drift of the machine favours no system."""
    return systems if rep % 2 else systems[::-1]


def grouped(rows: Sequence[Row], column: str) -> dict[Any, list[Row]]:
    groups: dict[Any, list[Row]] = {}
    for row in rows:
        groups.setdefault(row[column], []).append(row)
    return groups


def median(rows: Sequence[Row], column: str) -> float:
    return float(statistics.median(row[column] for row in rows))


def with_spread(ratios: Sequence[float]) -> str:
    if not ratios:
        return "-"
    return f"{statistics.median(ratios):.3f}" + (f" ({min(ratios):.3f}-{max(ratios):.3f})" if len(ratios) > 1 else "")


def print_table(head: Sequence[str], lines: Sequence[Sequence[str]]) -> None:
    """Prints a Markdown table whose columns also line up in a terminal."""
    widths = [max(3, *map(len, column)) for column in zip(head, *lines)]
    for line in (head, ["-" * (width - 1) + ":" for width in widths], *lines):
        print("| " + " | ".join(cell.rjust(width) for cell, width in zip(line, widths)) + " |")


def write_rows(rows: Sequence[Row], path: str) -> None:
    with open(path, "w", newline="", encoding="utf-8") as file:
        writer = csv.DictWriter(file, list(rows[0]), lineterminator="\n")
        writer.writeheader()
        writer.writerows(rows)


def exit_status(rows: Sequence[Row]) -> int:
    if any(row[count] for row in rows for count in ERROR_COUNTS):
        print("Some requests got an error, a wrong reply or no reply; the CSV file has the counts.")
        return 1
    return 0
