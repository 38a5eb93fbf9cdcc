"""Starts the clients that find a ring's nodes through the protocol of Sentinel or of Redis Cluster."""

import os
import time

from support import clients
from support.process import Process, wait_for
from support.trial_node import PATIENCE_SECONDS

REPLAYS = ["jedis", "lettuce", "lettuce-master-replica", "go-redis", "rueidis", "stackexchange", "redis-rs"]


def start_writer(name: str, folder, kind="sentinel", **variables) -> Process:
    program = clients.program_of(clients.FOLDER / kind / ("replay.py" if name in REPLAYS else name), folder)
    return Process([*program, name], folder / (name + ".log"), {**os.environ, **variables})


def acknowledged(writer: Process) -> list:
    assert writer.is_alive(), "%s\n%s" % (writer.output()[-2000:], writer.child)
    return [line.split()[1] for line in writer.output().split("\n")[:-1] if line.startswith("acknowledged")]


def wait_for_writes(writers: dict) -> dict:
    """Returns the seconds until each client has written again. One reply may have been on its way already."""
    began, seconds = time.monotonic(), {}
    before = {name: len(acknowledged(writer)) for name, writer in writers.items()}

    def all_have_written():
        for name, writer in writers.items():
            if len(acknowledged(writer)) > before[name] + 2:
                seconds.setdefault(name, round(time.monotonic() - began, 1))
        return len(seconds) == len(writers) or time.sleep(0.1)

    try:
        wait_for(all_have_written, PATIENCE_SECONDS, "all clients write")
    finally:
        print("\n".join(name + ": " + writers[name].output()[-1000:] for name in writers if name not in seconds), end="")
    return seconds
