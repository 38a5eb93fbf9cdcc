#!/usr/bin/python3
"""Runs clang-tidy on the new and changed C++ files, and reports all findings. docs/internals/testing.md describes the rules.

KVFERRY_TIDY_BASE   the commit to compare with
KVFERRY_TIDY_CACHE  the folder that records clean results (default: ~/.cache/kvferry/tidy)
"""

import argparse
import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor, as_completed
from pathlib import Path

from lint import batches, changes
from lint.units import Project, Unit, read_commands

ROOT = Path(__file__).resolve().parents[1]
BATCH_SOURCES = 12
# The commits in these files have passed CI's lint, which a new machine has no record of.
PASSED_COMMIT_LISTS = ("tools/releases.txt", "tools/lint/passed_commit.txt")


def cache_folder() -> Path:
    caches = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
    return Path(os.environ.get("KVFERRY_TIDY_CACHE") or caches / "kvferry" / "tidy")


def tool_identity() -> str:
    version = subprocess.run([batches.PROGRAM, "--version"], capture_output=True, text=True, check=True).stdout
    return " ".join([line for line in version.splitlines() if "version" in line] + list(batches.OPTIONS))


def configure(root: Path) -> Project:
    subprocess.run(["cmake", "--preset", "tidy", "-DKVFERRY_BENCH=ON"], cwd=root, stdout=subprocess.DEVNULL, check=True)
    return Project(root, read_commands(root, root / "build" / "tidy" / "compile_commands.json"))


def lint_files(root: Path, project: Project, names: list[str], jobs: int, batch_sources: int) -> bool:
    """Prints each finding once, and returns whether there was none."""
    cache, tool = cache_folder(), tool_identity()
    cache.mkdir(parents=True, exist_ok=True)
    reported: set[str] = set()
    stamps: dict[Unit, Path] = {}
    for name in names:
        unit = project.unit(name)
        if unit is None:
            reported.add(name)
            print(f"{name}: error: no target compiles this file; add it to a CMakeLists.txt")
        else:
            stamps[unit] = cache / project.cache_key(unit, tool)
    pending = [unit for unit, stamp in stamps.items() if not stamp.exists()]
    work = batches.make_batches(pending, batch_sources)
    # The largest batches start first, so that no processor idles for long at the end.
    work.sort(key=lambda batch: -sum((root / unit.name).stat().st_size for unit in batch))
    print(f"tidy: {len(names)} files, {len(stamps) - len(pending)} cached as clean, {len(work)} batches to run", flush=True)

    pool = ThreadPoolExecutor(jobs)
    try:
        running = {pool.submit(batches.lint, root, batch): batch for batch in work}
        for count, done in enumerate(as_completed(running), 1):
            batch, findings = running[done], done.result()
            print(f"[{count}/{len(work)}] {Path(batch[0].name).parent}: {len(batch)} files", flush=True)
            for finding in findings:
                if finding.headline not in reported:
                    reported.add(finding.headline)
                    print(finding.text, flush=True)
            now = Project(root, {})  # A file that was edited during the run is not known to be clean.
            for unit in batches.clean_units(batch, findings):
                if now.cache_key(unit, tool) == stamps[unit].name:
                    stamps[unit].touch()
    finally:
        pool.shutdown(cancel_futures=True)
    print(f"tidy: {len(reported)} findings")
    return not reported


def passed_commits_folder() -> Path | None:
    """Returns the folder that names the commits which have passed CI's lint on this machine, or None outside CI."""
    if not os.environ.get("CI") or os.environ.get("KVFERRY_TIDY_BASE"):
        return None
    folder = cache_folder() / "commits"
    folder.mkdir(parents=True, exist_ok=True)
    return folder


def select_files(root: Path, options: argparse.Namespace) -> list[str]:
    if options.files:
        names = [os.path.relpath(Path(file).resolve(), root) for file in options.files]
        unknown = sorted(set(names) - set(changes.all_files(root)))
        if unknown:
            raise SystemExit(f"tidy: not a C++ file of the project: {' '.join(unknown)}")
        return sorted(set(names))
    if options.all:
        return changes.all_files(root)
    base = changes.find_base(root)
    if base is None:
        print("tidy: the history has no commit to compare with, so nothing is linted; name files, or give --all", file=sys.stderr)
        return []
    if folder := passed_commits_folder():
        listed = {word for name in PASSED_COMMIT_LISTS for file in root.glob(name) for word in file.read_text().split()}
        base = changes.latest_of(root, base, listed | {entry.name for entry in folder.iterdir()})
    print(f"tidy: comparing with {base[:12]}", file=sys.stderr)
    return changes.changed_files(root, base)


def main(arguments: list[str], root: Path = ROOT) -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("files", nargs="*", default=[], metavar="FILE", help="lint these sources and headers")
    mode.add_argument("--all", action="store_true", help="lint every file")
    parser.add_argument("--list", action="store_true", help="print the selected files and stop")
    parser.add_argument("--jobs", type=int, default=len(os.sched_getaffinity(0)), help="batches to run at once")
    parser.add_argument("--batch", type=int, default=BATCH_SOURCES, help="sources in one batch (default: %(default)s)")
    options = parser.parse_args(arguments)
    if options.jobs < 1 or options.batch < 1:
        parser.error("--jobs and --batch must be at least 1")

    head = changes.unedited_head(root)
    names = select_files(root, options)
    if options.list:
        sys.stdout.writelines(name + "\n" for name in names)
        return 0
    if not names:
        print("tidy: no file to lint")
    elif not lint_files(root, configure(root), names, options.jobs, options.batch):
        return 1
    folder = passed_commits_folder()
    if folder and head and not options.files and head == changes.unedited_head(root):
        (folder / head).touch()
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
