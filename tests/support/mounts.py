"""A private view of the file system for one process, so that a test can supply files at fixed paths."""

import shlex
import subprocess

import pytest


def with_folders(folders: dict, argv) -> list:
    """Returns a command that runs `argv` with each value of `folders` mounted over its key. Skips the test if that is refused."""
    mounts = " && ".join(shlex.join(["mount", "--bind", str(source), target]) for target, source in folders.items())
    prefix = ["unshare", "--mount", "sh", "-c", mounts + ' && exec "$@"', "sh"]
    trial = subprocess.run([*prefix, "true"], capture_output=True, text=True, check=False)
    if trial.returncode != 0:
        pytest.skip("no private mounts can be made here (%s)" % trial.stderr.strip())
    return [*prefix, *map(str, argv)]
