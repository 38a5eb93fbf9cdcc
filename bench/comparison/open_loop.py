"""Latency at fixed arrival rates and backend distances, beside nutcracker and the direct connection."""

import argparse
import csv
import importlib.util
import shutil
import statistics
import sys
from collections.abc import Sequence
from dataclasses import dataclass

from comparison.runs import (ERROR_COUNTS, ForeignUse, Row, exit_status, fill, grouped, in_turn, median, print_table, run_load,
                             start_load, start_relay, with_spread, write_rows)
from comparison.servers import Field, Server

PEAK_RUNS = 3
WARMUP_SECONDS = 0.1
# A system that answers less than this share of the offered requests in the measured time has not kept up.
KEPT_UP_SHARE = 0.97
FIGURES = {"p50_us": "p50 us", "p99_us": "p99 us", "p999_us": "p99.9 us", "cpu_us": "CPU us"}
LOAD_COLUMNS = ("offered", "ops", "ops_s", "p50_us", "p99_us", "p999_us", "late_p50_us", "late_p99_us", *ERROR_COUNTS)
NUMBER_COLUMNS = ("distance_ms", "load_percent", "rate", "rep", *LOAD_COLUMNS, "cpu_us", "load_cpu_s", "foreign")


@dataclass(frozen=True)
class System:
    name: str
    port: int
    proxy: Server | None = None

    def cpu_seconds(self) -> float:
        return float(self.proxy.cpu_seconds()) if self.proxy else 0.0


def start_systems(field: Field, distance_ms: float) -> list[System]:
    options = field.options
    if options.redis:
        field.backends = [field.start_redis(f"redis{number}", options.load_core) for number in (1, 2)]
    else:
        field.start_backends()
    # Both servers get every key, so that the direct connection, which uses only the first, has no misses either.
    for backend in field.backends:
        fill(field, backend.port, options.redis)
    if distance_ms:
        _, field.backends = start_relay(field, "relay", distance_ms, [backend.port for backend in field.backends])
    field.start_proxies("  redis: true\n" if options.redis else "")
    direct = [System("direct", field.backends[0].port)] if options.direct else []
    return direct + [System(proxy.name, proxy.port, proxy) for proxy in field.proxies]


def find_peak(options: argparse.Namespace) -> float:
    """Returns nutcracker's closed-loop rate on loopback, with one request in flight on each connection."""
    if not options.nutcracker or not shutil.which("nutcracker"):
        sys.exit("the loads are shares of nutcracker's highest rate: measure with nutcracker, or give a rate with --peak")
    with Field(options) as field:
        port = next(system.port for system in start_systems(field, 0) if system.name == "nutcracker")
        foreign = ForeignUse(field)
        peak = float(statistics.median(
            run_load(field, port, op=options.op, resp=options.redis, connections=options.connections, warmup=WARMUP_SECONDS,
                     seconds=options.seconds / 2)["ops_s"] for _ in range(PEAK_RUNS)))
        print(f"nutcracker's highest rate is {peak:.0f} requests per second, with {foreign.cores():.2f} cores in foreign use",
              file=sys.stderr)
        return peak


def measure(field: Field, system: System, cell: Row) -> Row:
    options = field.options
    foreign = ForeignUse(field)
    # This script shares a core with the load, so between the marks it reads nothing but the proxy's CPU time.
    with start_load(field, system.port, op=options.op, resp=options.redis, connections=options.connections, rate=cell["rate"],
                    seed=cell["rep"], warmup=WARMUP_SECONDS + 2 * cell["distance_ms"] / 1000, seconds=options.seconds,
                    marks=True) as load:
        load.wait_mark()
        cpu = system.cpu_seconds()
        load.wait_mark()
        cpu = system.cpu_seconds() - cpu
        result = load.finish()
    if result["ops"] == 0:
        raise RuntimeError(f"{system.name} answered nothing in the measured time: raise --seconds or the load")
    return {**cell, "system": system.name, **{column: result[column] for column in LOAD_COLUMNS},
            "cpu_us": round(cpu / result["ops"] * 1e6, 4), "load_cpu_s": result["cpu_s"], "foreign": foreign.cores()}


def measure_all(options: argparse.Namespace) -> list[Row]:
    peak = options.peak or find_peak(options)
    rows: list[Row] = []
    for distance_ms in options.distances:
        with Field(options) as field:
            systems = start_systems(field, distance_ms)
            for rep in range(1, options.reps + 1):
                for percent in options.loads:
                    cell = {"protocol": "redis" if options.redis else "memcached", "op": options.op, "distance_ms": distance_ms,
                            "load_percent": percent, "rate": max(1, round(peak * percent / 100)), "rep": rep}
                    rows += [measure(field, system, cell) for system in in_turn(systems, rep)]
                    write_rows(rows, options.out)
                print(f"{distance_ms:g} ms, repetition {rep} done", file=sys.stderr)
    return rows


def table_line(runs: Sequence[Row], reference_runs: Sequence[Row]) -> list[str]:
    first, theirs = runs[0], {row["rep"]: row for row in reference_runs}
    has_kept_up = statistics.median(row["ops"] / max(1, row["offered"]) for row in runs) >= KEPT_UP_SHARE
    line = [f"{first['distance_ms']:g}", f"{first['load_percent']:g}", first["system"],
            f"{median(runs, 'ops_s'):.0f}" + ("" if has_kept_up else " *")]
    for column in FIGURES:
        value = median(runs, column)
        ratios = [row[column] / theirs[row["rep"]][column] for row in runs
                  if row[column] and row["rep"] in theirs and theirs[row["rep"]][column] and runs is not reference_runs]
        line += [f"{value:.{2 if column == 'cpu_us' else 0}f}" if value else "-", with_spread(ratios)]
    return line + [f"{median(runs, 'late_p99_us'):.0f}", f"{median(runs, 'foreign'):.2f}"]


def report(rows: Sequence[Row], reference: str) -> None:
    lines = []
    for at_distance in grouped(rows, "distance_ms").values():
        for cell in grouped(at_distance, "load_percent").values():
            systems = grouped(cell, "system")
            lines += [table_line(runs, systems.get(reference, [])) for runs in systems.values()]
    figures = [word for title in FIGURES.values() for word in (title, "ratio")]
    print_table(["ms", "load %", "system", "requests/s", *figures, "late p99 us", "foreign"], lines)
    print(f"\nMedians of {len(grouped(rows, 'rep'))}. Ratios are medians of paired ratios to {reference}, with their range. "
          "A * marks a system that did not keep up.")


def read_rows(path: str) -> list[Row]:
    try:
        with open(path, newline="", encoding="utf-8") as file:
            rows: list[Row] = [{"system": row["system"], **{column: float(row[column]) for column in NUMBER_COLUMNS}}
                               for row in csv.DictReader(file)]
    except (OSError, KeyError, TypeError, ValueError) as error:
        sys.exit(f"cannot read {path} as the CSV file of `compare latency`: {error!r}")
    return rows or sys.exit(f"{path} holds no runs")


def compare_latency(options: argparse.Namespace) -> int:
    if options.plot and not importlib.util.find_spec("matplotlib"):
        sys.exit("--plot needs matplotlib; install python3-matplotlib")
    rows = read_rows(options.from_csv) if options.from_csv else measure_all(options)
    report(rows, options.reference)
    if options.plot:
        from comparison.latency_plot import draw  # Only the plot needs matplotlib.
        draw(rows, options.plot)
    return int(exit_status(rows))
