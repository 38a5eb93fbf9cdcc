"""`bench/compare latency` and `bystander` run against real servers. The tests check what is reported, not how fast it is."""

import csv
import os
import subprocess
import sys
from xml.etree import ElementTree

import pytest

from support import load
from support.kvferry import program

pytestmark = pytest.mark.slow

HEAD = ("system,distance_ms,load_percent,rate,rep,offered,ops,ops_s,p50_us,p99_us,p999_us,late_p50_us,late_p99_us,"
        "refused,wrong,unanswered,cpu_us,load_cpu_s,foreign\n")


def compare(*words):
    argv = [sys.executable, load.ROOT / "bench" / "compare", *words]
    return subprocess.run([str(word) for word in argv], capture_output=True, text=True, timeout=300)


def measure(tmp_path, *words):
    """Returns the rows of the CSV file."""
    load.built_tool("kvferry-delay", load.RELAY_SOURCES)
    cores = sorted(os.sched_getaffinity(0))
    done = compare(*words, "--binary", program(), "--load", load.binary(), "--reps", 1, "--out", tmp_path / "runs.csv",
                   "--proxy-core", cores[0], "--load-core", cores[-1])
    assert done.returncode == 0, done.stdout + done.stderr
    with open(tmp_path / "runs.csv", newline="") as file:
        return list(csv.DictReader(file))


def write_runs(path, runs):
    """Each run is (system, repetition, answered of 1,000 requests, every latency)."""
    path.write_text(HEAD + "".join(f"{system},0,50,1000,{rep},1000,{ops},{ops},{us},{us},{us},1,2,0,0,0,5,0.1,0\n"
                                   for system, rep, ops, us in runs))
    return path


def test_latency_measures_every_system_behind_the_relay(tmp_path):
    rows = measure(tmp_path, "latency", "--peak", 2000, "--loads", 50, "--distances", 5, "--seconds", 0.5,
                   "--variant", "other", "io=epoll", "workers=2")
    assert [row["system"] for row in rows] == ["direct", "nutcracker", "kvferry-auto", "kvferry-other"]
    assert {row["rate"] for row in rows} == {"1000"} and len({row["offered"] for row in rows}) == 1
    assert all(float(row["p50_us"]) > 5000 for row in rows)


def test_the_keys_of_a_variant_reach_kvferry(tmp_path):
    with pytest.raises(AssertionError, match="(?s)kvferry-odd ended at once.*no_such_key"):
        measure(tmp_path, "latency", "--peak", 100, "--distances", 0, "--variant", "odd", "no_such_key=1")


def test_bystander_measures_beside_a_frozen_server(tmp_path):
    rows = measure(tmp_path, "bystander", "--scenarios", "frozen", "--no-direct", "--seconds", 0.5)
    assert [row["system"] for row in rows] == ["nutcracker", "kvferry-auto"]
    assert all(float(row["quiet_p50_us"]) > 0 and float(row["loaded_p50_us"]) > 0 for row in rows)


def test_ratios_are_paired_by_repetition_and_overload_is_marked(tmp_path):
    runs = [("nutcracker", 1, 1000, 100), ("nutcracker", 2, 1000, 200), ("nutcracker", 3, 1000, 400),
            ("kvferry", 3, 900, 100), ("kvferry", 2, 900, 400), ("kvferry", 1, 900, 50)]
    done = compare("latency", "--from-csv", write_runs(tmp_path / "runs.csv", runs))
    cells = [cell.strip() for cell in done.stdout.splitlines()[3].split("|")]
    assert cells[3:7] == ["kvferry", "900 *", "100", "0.500 (0.250-2.000)"]


def test_the_plot_is_reproducible_and_keeps_its_text(tmp_path):
    runs = write_runs(tmp_path / "runs.csv", [("nutcracker", 1, 1000, 100), ("kvferry", 1, 1000, 50)])
    for name in ("first.svg", "second.svg"):
        done = compare("latency", "--from-csv", runs, "--plot", tmp_path / name)
        assert done.returncode == 0, done.stderr
    text = (tmp_path / "first.svg").read_text()
    assert text == (tmp_path / "second.svg").read_text() and str(tmp_path) not in text
    assert {"nutcracker", "kvferry", "p99.9"} <= set(ElementTree.fromstring(text).itertext())


@pytest.mark.parametrize("words, message", [
    (["--loads", "0"], "not a positive number"),
    (["--distances", "-1"], "not a positive number"),
    (["--variant", "batching=off"], "takes a name"),
    (["--variant", "a", "--variant", "a"], "choose another"),
    (["--no-nutcracker"], "--peak"),
    (["--from-csv", __file__], "cannot read"),
], ids=["load", "distance", "nameless variant", "same variant twice", "no peak", "not a CSV file"])
def test_wrong_options_are_refused(words, message):
    done = compare("latency", *words)
    assert done.returncode != 0 and message in done.stderr
