"""Runs of the load generator, which compares every reply with what belongs to its key."""

import json
import os
import signal
import subprocess
from pathlib import Path

from support.process import wait_for

ROOT = Path(__file__).resolve().parents[2]
SOURCES = ["load_generator.cc", *sorted("load/" + path.name for path in (ROOT / "bench" / "load").glob("*.cc"))]
RELAY_SOURCES = ["delay_relay.cc", "load/poller.cc", "load/socket.cc"]


def binary() -> Path:
    """KVFERRY_LOAD, or one compiled here when the sources are newer than it."""
    given = os.environ.get("KVFERRY_LOAD")
    return Path(given) if given else built_tool("kvferry-load", SOURCES)


def built_tool(tool: str, sources: list, base: Path = ROOT / "bench", headers: str = "load/*.h") -> Path:
    """`sources`, `headers` and the includes are relative to `base`."""
    built = ROOT / "build" / "tools" / tool
    inputs = [base / name for name in sources] + list(base.glob(headers))
    if not built.exists() or built.stat().st_mtime < max(path.stat().st_mtime for path in inputs):
        built.parent.mkdir(parents=True, exist_ok=True)
        fresh = built.with_name("%s.%d" % (tool, os.getpid()))
        subprocess.run(["g++", "-std=c++23", "-O2", "-iquote", str(base), "-o", str(fresh)]
                       + [str(base / name) for name in sources], check=True)
        fresh.rename(built)
    return built


class Load:
    """Load on 127.0.0.1:port that runs beside the test until finish()."""

    def __init__(self, port: int, **options):
        argv = [str(binary()), "--port", str(port)]
        for name, value in options.items():
            argv.append("--" + name.replace("_", "-"))
            if value is not True:
                argv.append(str(value))
        self.child = subprocess.Popen(argv, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)

    def wait_started(self):
        """Returns when all connections are open and requests flow. The load needs the options marks=True and warmup=0."""
        assert self.child.stdout.readline() == '{"mark":"start"}\n', self.child.stderr.read()

    def freeze(self):
        self.child.send_signal(signal.SIGSTOP)

    def thaw(self):
        self.child.send_signal(signal.SIGCONT)

    def finish(self, seconds: float = 60) -> dict:
        output, errors = self.child.communicate(timeout=seconds)
        assert self.child.returncode == 0, "load ended with %d: %s%s" % (self.child.returncode, errors, output[:1500])
        return json.loads(output.splitlines()[-1])

    def kill(self):
        if self.child.poll() is None:
            self.child.kill()
        self.child.wait(10)


def run_load(port: int, **options) -> dict:
    return Load(port, **options).finish()


def run_load_during(action, port: int, **options) -> dict:
    """Calls `action` once requests flow, and returns the result of the load."""
    running = Load(port, **{**options, "marks": True, "warmup": 0})
    try:
        running.wait_started()
        action()
        return running.finish()
    finally:
        running.kill()


def run_load_until_recovered(port: int, **options) -> list:
    """Repeats the load until one whole run has no error reply, and returns the results of all runs."""
    results = []

    def is_recovered():
        results.append(run_load(port, warmup=0, **options))
        return results[-1]["ops"] > 0 and results[-1]["refused"] == 0
    wait_for(is_recovered, 60, "a run of the load has no error reply")
    return results


def assert_clean(result: dict):
    """No error of any kind, and work was done."""
    for name in ("refused", "wrong", "closed", "connect_failures", "lost", "unanswered"):
        assert result[name] == 0, result
    assert result["ops"] > 0, result
