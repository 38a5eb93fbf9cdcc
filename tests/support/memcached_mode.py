"""`kvferry memcached` with a command line that the test chooses freely."""

import os
import re
from pathlib import Path

from support.kvferry import Kvferry, program
from support.process import Process, START_SECONDS, wait_for


class MemcachedMode(Kvferry):
    """A running `kvferry memcached`. The arguments must say where it listens."""

    def __init__(self, folder: Path, io: str, *args, env=None):
        # pylint: disable=super-init-not-called
        self.folder = Path(folder)
        self._expected = 0
        argv = [program(), "memcached", "-t", 2, "-o", "io=" + io, *args]
        self.process = Process(argv, self.folder / "kvferry.log", env={**os.environ, **(env or {})})
        try:
            wait_for(self._has_started, START_SECONDS, "kvferry has applied its configuration")
        except BaseException:
            self.process.kill()
            raise

    def tcp_listeners(self) -> set:
        """The ports on which the process has a listening TCP socket, according to the kernel."""
        proc = Path("/proc/%d" % self.process.pid)
        inodes = set(re.findall(r"socket:\[(\d+)]", " ".join(os.path.realpath(each) for each in (proc / "fd").iterdir())))
        rows = [line.split() for table in proc.glob("net/tcp*") for line in table.read_text().splitlines()[1:]]
        return {int(row[1].rpartition(":")[2], 16) for row in rows if row[3] == "0A" and row[9] in inodes}
