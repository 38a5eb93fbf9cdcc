#!/usr/bin/python3
"""Runs flake8 on every Python file, and mypy --strict on those outside tests/.

The files in tools/lint/python_exempt.txt are older than this check and are left out. That list only shrinks.
"""

import os
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
EXEMPT = "tools/lint/python_exempt.txt"
GENERATED_FOLDERS = {"build", "node_modules", "__pycache__"}


def is_python(path: Path) -> bool:
    if path.suffix or not os.access(path, os.X_OK):
        return path.suffix == ".py"
    with path.open("rb") as file:
        line = file.readline(200)
    return line.startswith(b"#!") and b"python" in line


def python_files(root: Path) -> set[str]:
    found: set[str] = set()
    for folder, subfolders, names in os.walk(root):
        subfolders[:] = [name for name in subfolders
                         if name not in GENERATED_FOLDERS and (name == ".ci" or not name.startswith("."))]
        found.update(str(Path(folder, name).relative_to(root)) for name in names if is_python(Path(folder, name)))
    return found


def run_module(root: Path, module: str, names: list[str]) -> bool:
    return not names or subprocess.run([sys.executable, "-m", module, *names], cwd=root, check=False).returncode == 0


def main(root: Path = ROOT) -> int:
    files = python_files(root)
    exempt = {line for line in (root / EXEMPT).read_text().splitlines() if line and not line.startswith("#")}
    stale = sorted(exempt - files)
    for name in stale:
        print(f"{EXEMPT}: {name} no longer exists; remove its line")
    names = sorted(files - exempt)
    print(f"lint_python: {len(names)} files", flush=True)
    passed = [run_module(root, "flake8", names),
              run_module(root, "mypy", [name for name in names if not name.startswith("tests/")])]
    return 0 if all(passed) and not stale else 1


if __name__ == "__main__":
    sys.exit(main())
