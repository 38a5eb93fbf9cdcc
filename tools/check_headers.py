#!/usr/bin/python3
"""Compiles each new or changed header of src/ and include/ alone, which finds a missing include.

A header has changed if its code or its includes differ from the commit that tools/tidy.py compares with.
"""

import argparse
import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import tidy
from lint import changes
from lint.cpp_tokens import without_comments
from lint.units import Unit

COMPILER = "clang++-19"


def select_headers(root: Path, is_all: bool) -> list[str]:
    names = [name for name in changes.all_files(root) if name.endswith(".h") and name.startswith(("src/", "include/"))]
    base = None if is_all else changes.find_base(root)
    if base is None:
        return names
    return [name for name in names if without_comments((root / name).read_text(errors="replace"))
            != without_comments(changes.git(root, "show", f"{base}:{name}") or "")]


def errors_of(root: Path, unit: Unit) -> str:
    result = subprocess.run([COMPILER, *unit.command.flags, "-fsyntax-only", "-x", "c++", "-"],
                            input=f'#include "{root / unit.name}"\n', capture_output=True, text=True, check=False)
    return f"{unit.name} does not compile alone:\n{result.stderr}" if result.returncode != 0 else ""


def main(arguments: list[str], root: Path = tidy.ROOT) -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--all", action="store_true", help="compile every header")
    names = select_headers(root, parser.parse_args(arguments).all)
    failures = 0
    if names:
        project = tidy.configure(root)
        units = [unit for name in names if (unit := project.unit(name))]
        with ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
            for errors in filter(None, pool.map(lambda unit: errors_of(root, unit), units)):
                failures += 1
                print(errors, flush=True)
    print(f"check_headers: {len(names)} headers, {failures} failed")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
