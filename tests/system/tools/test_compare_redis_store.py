"""`bench/compare redis-store` runs against a real server. The tests check what is reported, not how fast it is."""

import csv
import os
import subprocess
import sys

import pytest

from support import load
from support.kvferry import program

REDIS = "redis=redis-server --port {port} --bind 127.0.0.1 --save ''"


def compare(tmp_path, *words):
    argv = [sys.executable, load.ROOT / "bench" / "compare", "redis-store", *words]
    return subprocess.run([str(word) for word in argv], cwd=tmp_path, capture_output=True, text=True, timeout=300)


def test_measures_the_store_and_the_named_server(tmp_path):
    cores = sorted(os.sched_getaffinity(0))
    done = compare(tmp_path, "--server", REDIS, "--binary", program(), "--load", load.binary(), "--reps", 1, "--seconds", 0.5,
                   "--ops", "get", "--connections", 2, "--max-foreign", 1000, "--proxy-core", cores[0], "--load-core", cores[-1])
    assert done.returncode == 0, done.stdout + done.stderr
    assert "Divided by redis" in done.stdout
    with open(tmp_path / "compare-redis-store.csv", newline="") as file:
        rows = list(csv.DictReader(file))
    assert [(row["system"], row["misses"]) for row in rows] == [("redis", "0"), ("kvferry-auto", "0")]


@pytest.mark.parametrize("servers, message", [
    (["redis-server --port {port}"], "write NAME=COMMAND"),
    (["redis=redis-server --port 6379"], "write NAME=COMMAND"),
    (["other=no-such-server {port}"], "there is no program no-such-server"),
    (["kvferry-auto=redis-server --port {port}"], "choose another"),
    ([REDIS, REDIS], "a name of its own"),
])
def test_explains_a_wrong_server(tmp_path, servers, message):
    done = compare(tmp_path, *(word for server in servers for word in ("--server", server)))
    assert done.returncode != 0 and message in done.stderr
