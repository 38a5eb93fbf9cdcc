"""Runs the program as an account that has access to none of a test's files."""

import os
import subprocess

import pytest

from support.kvferry import program

NOBODY = 65534


def need_root():
    if os.geteuid() != 0:
        pytest.skip("only root can act as another account")


def run_as_nobody(*words, groups=()) -> subprocess.CompletedProcess:
    need_root()
    with open(program(), "rb") as file:  # That account may be unable to reach the program's folder.
        return subprocess.run([f"/proc/self/fd/{file.fileno()}", *map(str, words)], pass_fds=[file.fileno()], user=NOBODY,
                              group=NOBODY, extra_groups=groups, cwd="/", env={}, capture_output=True, text=True, timeout=60,
                              check=False)
