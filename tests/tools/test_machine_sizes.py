"""The build and the tests adapt to a machine with little memory, many CPUs or no root."""

import contextlib
import os
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
GIB = 1 << 30


def write(folder: Path, files: dict):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text("%s\n" % text)
        (folder / name).chmod(0o755)


@pytest.mark.parametrize("files, jobs", [
    ({}, 64),
    ({"proc/meminfo": "MemTotal: 99999999 kB\nMemAvailable:    4194304 kB"}, 2),
    ({"proc/meminfo": "MemAvailable: 1000 kB"}, 1),
    ({"sys/fs/cgroup/memory.max": "max"}, 64),
    ({"sys/fs/cgroup/memory.max": 6 * GIB, "proc/self/cgroup": "0::/"}, 3),
    ({"sys/fs/cgroup/a/memory.max": 8 * GIB, "sys/fs/cgroup/a/b/memory.max": "max", "proc/self/cgroup": "0::/a/b"}, 4),
    ({"sys/fs/cgroup/memory/a/memory.limit_in_bytes": 10 * GIB, "proc/self/cgroup": "5:cpu:/b\n4:memory:/a"}, 5)])
def test_the_lowest_memory_limit_decides_the_number_of_jobs(tmp_path, files, jobs):
    write(tmp_path, files)
    assert int(subprocess.check_output([ROOT / "tools/jobs.sh", "2048", "64", tmp_path])) == jobs


def test_the_workers_of_64_cpus_get_ports_of_their_own():
    code = "from support.ports import free_port; print(free_port(), flush=True); open(0).read()"
    with contextlib.ExitStack() as ends:
        workers = [ends.enter_context(subprocess.Popen(
            [sys.executable, "-BS", "-c", code], cwd=ROOT / "tests", env={"PYTEST_XDIST_WORKER_COUNT": "66"},
            stdin=subprocess.PIPE, stdout=subprocess.PIPE)) for _ in range(66)]
        assert len({int(worker.stdout.readline()) for worker in workers}) == len(workers)


@pytest.mark.parametrize("missing, status", [("librocksdb-dev", 0), ("libyaml-dev", 1)])
def test_without_root_only_a_required_package_stops_the_build(tmp_path, missing, status):
    scripts = {"id": "echo 1000", "uname": "", "apt-get": "exit 9", "dpkg-query": '[ "$4" = %s ] || echo installed' % missing}
    write(tmp_path, {name: "#!/bin/sh\n" + text for name, text in scripts.items()})
    done = subprocess.run([ROOT / "tools/install.sh", "run"], env={"PATH": os.fspath(tmp_path)},
                          capture_output=True, text=True, check=False)
    assert done.returncode == status and done.stderr.endswith("--no-install-recommends %s\n" % missing)
