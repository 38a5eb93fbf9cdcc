"""kvferry's flash tier beside memcached's extstore, with the same options."""

import argparse
import itertools
import os
import re
import shutil
import statistics
import tempfile
import time
from pathlib import Path

from comparison.runs import Row, run_load, start_load
from comparison.servers import Field, Server, free_port
from comparison.stores import stats_of

REFERENCE = "memcached"
HOT_KEYS = {"keys": 2000, "key-bytes": 24, "value-bytes": 100}
SETTLE_SECONDS = 1.5
FIGURES = {
    "write": "CPU per value written to flash, µs",
    "amplification": "bytes written per byte stored",
    "lost": "values that did not read back, %",
    "cached_read": "CPU per read from the page cache, µs",
    "disk_read": "CPU per read from the disk, µs",
    "p99": "p99 of hits in memory beside a busy disk, µs",
    "rss": "peak resident memory, MiB",
}

Samples = dict[tuple[str, str], list[float]]  # By figure and system.


def add_flash_options(parser: argparse.ArgumentParser) -> None:
    parser.set_defaults(run=compare_flash)
    parser.add_argument("--memcached", default="memcached", help="a memcached that was built with extstore")
    parser.add_argument("--folder", help="where the flash files go; the default is the temporary folder")
    parser.add_argument("--megabytes", type=int, default=64, help="-m")
    parser.add_argument("--data-megabytes", type=int, default=512, help="the file is twice as large")
    parser.add_argument("--value-bytes", type=int, default=20000)
    parser.add_argument("--write-rate", type=int, default=1500, help="sets, and as many gets, per second beside the hits")
    parser.add_argument("--seconds", type=float, default=0.5, help="length of one window of hits in memory")
    parser.add_argument("--windows", type=int, default=10, help="windows of each server in one repetition")
    parser.add_argument("--reps", type=int, default=3, help="repetitions; medians are taken over them")


class FlashRun:
    """One fresh server with a fresh file."""

    def __init__(self, field: Field, name: str, file: Path) -> None:
        options = field.options
        self.field, self.file = field, file
        self.count: int = (options.data_megabytes << 20) // options.value_bytes
        self.large = {"keys": self.count, "value-bytes": options.value_bytes}
        self.seeds = itertools.count(2)
        port = free_port()
        own = [options.binary, "memcached", "-o", "io=" + name.partition("-")[2]]
        program = [options.memcached] if name == REFERENCE else own
        user = ["-u", "root"] if os.geteuid() == 0 else []
        argv = [*program, "-l", "127.0.0.1", "-p", port, "-U", 0, "-t", 1, "-m", options.megabytes, *user,
                "-o", f"ext_path={file}:{2 * options.data_megabytes}m,ext_page_size=16"]
        self.server: Server = field.start(name, argv, options.proxy_core, port)

    def stat(self, name: str) -> int:
        return int(stats_of(self.server)[name])

    def load(self, **settings: object) -> Row:
        return run_load(self.field, self.server.port, **settings)

    def drop_page_cache(self) -> None:
        with open(self.file, "rb") as opened:
            os.fsync(opened.fileno())
            os.posix_fadvise(opened.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    def measure_writes(self) -> Row:
        """The kernel counts the bytes that the process has sent to the disk, whichever system call wrote them."""
        before = self.server.cpu_seconds()
        self.load(op="fill", connections=1, depth=1, stall=60, **self.large)
        time.sleep(SETTLE_SECONDS)
        used = self.server.cpu_seconds() - before
        written = re.search(r"^write_bytes: (\d+)", Path(f"/proc/{self.server.child.pid}/io").read_text(encoding="ascii"), re.M)
        stored = max(self.stat("extstore_objects_used"), 1)
        device_bytes = max(int(written[1]) if written else 0, self.stat("extstore_bytes_written"))
        return {"write": used / stored * 1e6, "amplification": device_bytes / (stored * self.field.options.value_bytes)}

    def measure_reads(self, requests: int) -> tuple[float, Row]:
        before, reads = self.server.cpu_seconds(), self.stat("get_extstore")
        result = self.load(op="get", connections=8, depth=4, requests=requests, warmup=0, seconds=600, verify=True, **self.large)
        if result["wrong"]:
            raise RuntimeError(f"{self.server.name} has returned a wrong value")
        return (self.server.cpu_seconds() - before) / max(self.stat("get_extstore") - reads, 1) * 1e6, result

    def measure_hits(self) -> float:
        """Returns the p99 of one window."""
        options, port = self.field.options, self.server.port
        self.load(op="fill", connections=1, depth=16, **HOT_KEYS)
        self.drop_page_cache()
        before = {name: self.stat(name) for name in ("get_extstore", "extstore_objects_written")}
        busy = {"connections": 4, "rate": options.write_rate, "seconds": options.seconds + 30, "warmup": 0.05,
                "marks": True, **self.large}
        with (start_load(self.field, port, op="set", seed=next(self.seeds), **busy) as sets,
              start_load(self.field, port, op="get", seed=next(self.seeds), **busy) as gets):
            sets.wait_mark()
            gets.wait_mark()
            hits = self.load(op="get", connections=4, rate=5000, warmup=0.05, seconds=options.seconds, **HOT_KEYS)
        if any(self.stat(name) == count for name, count in before.items()):
            raise RuntimeError(f"{self.server.name} has not both read and written flash; raise --seconds or --write-rate")
        return float(hits["p99_us"])

    def measure(self) -> Row:
        row = self.measure_writes()
        row["cached_read"], result = self.measure_reads(self.count)
        row["lost"] = 100 * result["misses"] / result["ops"]
        self.drop_page_cache()
        row["disk_read"], _ = self.measure_reads(self.count // 4)  # Few keys come twice.
        return row


def measure_together(options: argparse.Namespace, names: list[str], samples: Samples) -> None:
    """The servers take turns in short windows of hits, so that a disturbance of the machine affects all of them."""
    with tempfile.TemporaryDirectory(dir=options.folder) as folder, Field(options) as field:
        runs = {name: FlashRun(field, name, Path(folder) / name) for name in names}
        for name, run in runs.items():
            for figure, value in run.measure().items():
                samples[figure, name].append(value)
        for window in range(options.windows):
            for name in names[::-1] if window % 2 else names:
                samples["p99", name].append(runs[name].measure_hits())
        for name, run in runs.items():
            samples["rss", name].append(run.server.peak_rss_kb() / 1024)


def compare_flash(options: argparse.Namespace) -> int:
    if shutil.which(options.memcached) is None:
        raise SystemExit(f"there is no program {options.memcached}; name one with --memcached")
    names = [REFERENCE] + ["kvferry-" + engine for engine in options.io.split(",")]
    samples: Samples = {(figure, name): [] for figure in FIGURES for name in names}
    for repetition in range(options.reps):
        measure_together(options, names[::-1] if repetition % 2 else names, samples)
    print("| figure | system | median | times memcached | quartiles of that |\n|---|---|--:|--:|---|")
    for figure, title in FIGURES.items():
        for name in names:
            ratios = [own / other for own, other in zip(samples[figure, name], samples[figure, REFERENCE]) if other]
            shown = " | "
            if ratios and name != REFERENCE:
                low, middle, high = statistics.quantiles(ratios, method="inclusive") if len(ratios) > 1 else ratios * 3
                shown = f"{middle:.2f} | {low:.2f}-{high:.2f}"
            print(f"| {title} | {name} | {statistics.median(samples[figure, name]):.3f} | {shown} |")
    return 0
