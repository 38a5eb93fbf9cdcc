"""A disk whose synchronisations and reads can be held back."""

import contextlib
import os
import subprocess
from pathlib import Path
from typing import Iterator

from support.durable import PATIENCE_SECONDS
from support.process import wait_for


class SlowDisk:
    """Controls the processes that run with `prefix`. With `delay_ms`, a held call goes on after that time."""

    def __init__(self, folder: Path, delay_ms: int = 0):
        self.folder, library = folder, folder / "slow_disk.so"
        subprocess.run(["gcc", "-shared", "-fPIC", "-o", library, Path(__file__).with_suffix(".c")], check=True)
        self.prefix = ["env", "LD_PRELOAD=%s" % library, "KVFERRY_DISK_FOLDER=%s" % folder,
                       "ASAN_OPTIONS=%s:verify_asan_link_order=0" % os.environ.get("ASAN_OPTIONS", "")]
        if delay_ms:
            self.prefix.append("KVFERRY_DISK_DELAY_MS=%d" % delay_ms)

    @contextlib.contextmanager
    def holding(self, call: str) -> Iterator[None]:
        """`call` is "sync" or "read", or "brief" to shorten the delay of the held calls."""
        (self.folder / call).touch()
        try:
            yield
        finally:
            (self.folder / call).unlink()

    def wait_held(self, call: str) -> None:
        wait_for(lambda: (self.folder / call).stat().st_size > 0, PATIENCE_SECONDS, "a %s waits for the disk" % call)
