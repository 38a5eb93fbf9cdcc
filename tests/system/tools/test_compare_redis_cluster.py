"""`bench/compare redis-cluster` runs against a real cluster. The test checks what is reported, not how fast it is."""

import csv
import os
import subprocess
import sys

from support import load
from support.kvferry import program


def test_measures_a_static_pool_and_a_cluster_pool(tmp_path):
    cores = sorted(os.sched_getaffinity(0))
    argv = [sys.executable, load.ROOT / "bench" / "compare", "redis-cluster", "--binary", program(), "--load", load.binary(),
            "--reps", 1, "--seconds", 0.5, "--ops", "get", "--depths", 1, "--connections", 2, "--max-foreign", 1000,
            "--proxy-core", cores[0], "--load-core", cores[-1]]
    done = subprocess.run([str(word) for word in argv], cwd=tmp_path, capture_output=True, text=True, timeout=300)
    assert done.returncode == 0, done.stdout + done.stderr
    with open(tmp_path / "compare-redis-cluster.csv", newline="") as file:
        rows = list(csv.DictReader(file))
    assert [(row["system"], row["misses"]) for row in rows] == [("kvferry-static", "0"), ("kvferry-cluster", "0")]
