"""`kvferry mcrouter` with a JSON file, on a free port of the loopback interface."""

import json
from pathlib import Path

from support.kvferry import Kvferry, program
from support.process import Process, START_SECONDS, wait_for


def pools(**servers) -> dict:
    """The value of "pools". Each argument is a server, or a list of them."""
    return {name: {"servers": ["127.0.0.1:%d" % server.port for server in (each if isinstance(each, list) else [each])]}
            for name, each in servers.items()}


class McrouterMode(Kvferry):
    """A running `kvferry mcrouter`, whose delete log is in its folder."""

    def __init__(self, folder: Path, config: dict, io: str, *args):
        self.folder = Path(folder)
        self.file = self.folder / "mcrouter.json"
        self.write(json.dumps(config))
        self._expected = 1
        argv = [program(), "mcrouter", "-f", self.file, "-p", 0, "--listen-addresses", "127.0.0.1", "--io", io,
                "--async-dir", self.folder / "spool", "--server-timeout", 60000, *args]
        self.process = Process(argv, self.folder / "kvferry.log")
        try:
            wait_for(self._has_started, START_SECONDS, "kvferry logs its listener")
        except BaseException:
            self.process.kill()
            raise
