#!/usr/bin/python3
"""Compiles each new or changed header of src/ and include/ alone, which finds a missing include.

A header has changed if its code or its includes differ from the commit that tools/tidy.py compares with.

Most of the time would go into the standard library. Headers that include the same large parts of it therefore share a
precompiled copy of just those parts, which cannot hide a missing include.
"""

import argparse
import os
import re
import subprocess
import sys
import tempfile
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import tidy
from lint import changes
from lint.cpp_tokens import without_comments
from lint.units import Unit

COMPILER = "clang++-22"
LARGE_INCLUDE = re.compile(r"^#include <(?:algorithm|chrono|filesystem|functional|map|memory|mutex|string|vector)>\n",
                           re.MULTILINE)


def select_headers(root: Path, is_all: bool) -> list[str]:
    names = [name for name in changes.all_files(root) if name.endswith(".h") and name.startswith(("src/", "include/"))]
    base = None if is_all else changes.find_base(root)
    if base is None:
        return names
    return [name for name in names if without_comments((root / name).read_text(errors="replace"))
            != without_comments(changes.git(root, "show", f"{base}:{name}") or "")]


def large_includes(root: Path, unit: Unit) -> str:
    """Returns the lines by which `unit` includes large standard headers, directly or through the project's headers."""
    # An include that follows an #if may be inactive.
    texts = ((root / name).read_text(errors="replace").partition("#if")[0] for name in unit.inputs)
    return "".join(sorted({line for text in texts for line in LARGE_INCLUDE.findall(text)}))


def make_groups(root: Path, units: list[Unit]) -> list[list[Unit]]:
    """Groups the units that can share a precompiled header. The largest group comes first."""
    groups: dict[tuple[tuple[str, ...], str], list[Unit]] = defaultdict(list)
    for unit in units:
        groups[unit.command.flags, large_includes(root, unit)].append(unit)
    return sorted(groups.values(), key=len, reverse=True)


def errors_of(root: Path, group: list[Unit]) -> list[str]:
    """Returns a message for each header that does not compile."""
    command, errors = [COMPILER, *group[0].command.flags], []
    with tempfile.TemporaryDirectory(prefix="kvferry-headers-") as scratch:
        if len(group) > 1:
            shared = Path(scratch, "shared.h")
            shared.write_text(large_includes(root, group[0]))
            subprocess.run([*command, "-fpch-instantiate-templates", "-x", "c++-header", shared, "-o", f"{shared}.pch"],
                           check=True)
            command += ["-include-pch", f"{shared}.pch"]
        for unit in group:
            result = subprocess.run([*command, "-fsyntax-only", "-x", "c++", "-"],
                                    input=f'#include "{root / unit.name}"\n', capture_output=True, text=True, check=False)
            if result.returncode != 0:
                errors.append(f"{unit.name} does not compile alone:\n{result.stderr}")
    return errors


def main(arguments: list[str], root: Path = tidy.ROOT) -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--all", action="store_true", help="compile every header")
    names = select_headers(root, parser.parse_args(arguments).all)
    failures = 0
    if names:
        project = tidy.configure(root)
        units = [unit for name in names if (unit := project.unit(name))]
        with ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
            for errors in filter(None, pool.map(lambda group: errors_of(root, group), make_groups(root, units))):
                failures += len(errors)
                print(*errors, sep="\n", flush=True)
    print(f"check_headers: {len(names)} headers, {failures} failed")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
