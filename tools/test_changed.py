#!/usr/bin/python3
"""Builds and runs the unit tests that a change can affect: those of the changed modules and of their dependants.

With --system it prints the changed files of tests/system instead. A change is what differs from the commit that
tools/tidy.py compares with, and includes uncommitted files.
"""

import argparse
import json
import os
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

from lint import changes

ROOT = Path(__file__).resolve().parents[1]
BUILD = ROOT / "build" / "release"
# Any unit test may read or include these.
SHARED_INPUTS = ("CMakeLists.txt", "CMakePresets.json", "cmake/", "tests/data/", "tests/support/", "examples/",
                 "docs/reference/configuration.md", "docs/reference/metrics.md")


@dataclass(frozen=True)
class Target:
    name: str
    program: str  # The path of an executable below the build folder, or empty for a library.
    folders: frozenset[str]  # The folders of its sources.
    dependencies: frozenset[str]  # All targets that it needs, directly or not.


def changed_paths(root: Path) -> list[str] | None:
    """Returns None if the history has no commit to compare with."""
    base = changes.find_base(root)
    if base is None:
        return None
    tracked = changes.git(root, "diff", "--name-only", "--no-renames", "-z", base) or ""
    untracked = changes.git(root, "ls-files", "--others", "--exclude-standard", "-z") or ""
    return [name for name in (tracked + untracked).split("\0") if name]


def read_targets() -> list[Target]:
    """Configures the release build with its tests, and reads its targets from CMake's file API."""
    api = BUILD / ".cmake" / "api" / "v1"
    (api / "query").mkdir(parents=True, exist_ok=True)
    (api / "query" / "codemodel-v2").touch()
    subprocess.run(["cmake", "--preset", "test"], cwd=ROOT, stdout=subprocess.DEVNULL, check=True)
    targets = []
    for file in (api / "reply").glob("target-*.json"):
        data = json.loads(file.read_text())
        program = data["artifacts"][0]["path"] if data["type"] == "EXECUTABLE" else ""
        sources = [source["path"] for source in data["sources"] if source["path"].endswith(".cc")]
        targets.append(Target(data["name"], program, frozenset(os.path.dirname(source) for source in sources),
                              frozenset(each["id"].partition("::")[0] for each in data.get("dependencies", []))))
    return targets


def affected_targets(targets: list[Target], paths: list[str] | None) -> list[Target]:
    """A file belongs to the targets that have sources in its folder, or else in the nearest folder above it."""
    inputs = [path for path in paths or [] if not path.endswith(("README.md", ".py"))]
    if paths is None or any(path.startswith(SHARED_INPUTS) for path in inputs):
        return targets
    known = {folder for target in targets for folder in target.folders}
    inputs = [path.replace("include/kvferry/", "src/server/embed/") for path in inputs]
    folders = {next((str(parent) for parent in Path(path).parents if str(parent) in known), "") for path in inputs}
    changed = {target.name for target in targets if target.folders & folders}
    return [target for target in targets if target.name in changed or target.dependencies & changed]


def run_unit_tests(paths: list[str] | None) -> int:
    programs = sorted(target.name for target in affected_targets(read_targets(), paths)
                      if target.program and target.name.endswith(("_test", "_fuzz")))
    print(f"test_changed: {' '.join(programs) or 'the change affects no unit test'}", flush=True)
    if not programs:
        return 0
    build = ["cmake", "--build", "--preset", "test", "--target", *programs, "--", "--quiet"]
    run = ["ctest", "--preset", "test", "-j", str(len(os.sched_getaffinity(0))), "--progress", "--no-tests=error",
           "--label-regex", f"^({'|'.join(programs)})$"]
    return subprocess.run(build, cwd=ROOT, check=False).returncode or subprocess.run(run, cwd=ROOT, check=False).returncode


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--system", action="store_true", help="print the changed files of tests/system")
    is_system = parser.parse_args(arguments).system
    paths = changed_paths(ROOT)
    if not is_system:
        return run_unit_tests(paths)
    for file in sorted((ROOT / "tests" / "system").glob("*/test_*.py")):
        name = str(file.relative_to(ROOT))
        if paths is None or name in paths:
            print(name)
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
