"""Runs the tools of the system."""

import shutil
import subprocess


def call(*argv, **options) -> str:
    assert shutil.which(argv[0]), f"{argv[0]} is missing; run tools/install.sh test"
    done = subprocess.run([str(word) for word in argv], capture_output=True, text=True, timeout=600, check=False, **options)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout + done.stderr
