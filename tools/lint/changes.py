"""Finds the C++ files that differ from the commit at which the present change began."""

import os
import re
import subprocess
from pathlib import Path

from lint.cpp_tokens import significant_tokens

CPP_FOLDERS = ("include", "src", "tests", "fuzz", "bench")
CPP_SUFFIXES = (".cc", ".h")
# A clone of one branch does not show where that branch began. Its commits were made or rebased shortly before
# the last one, so CI lints all commits of this period.
BRANCH_HOURS = 12
# The project opens these namespaces only to specialize templates.
FOREIGN_NAMESPACES = {"std", "fmt", "testing", "nlohmann"}


def git(root: Path, *arguments: str) -> str | None:
    """Returns the output of git, or None if git fails."""
    result = subprocess.run(["git", *arguments], cwd=root, capture_output=True, check=False)
    return result.stdout.decode(errors="replace") if result.returncode == 0 else None


def resolve(root: Path, revision: str) -> str | None:
    commit = git(root, "rev-parse", "--quiet", "--verify", revision + "^{commit}")
    return commit.strip() if commit else None


def commit_before_branch(root: Path) -> str | None:
    """Returns the latest ancestor of HEAD that is BRANCH_HOURS older, or None if there is none."""
    head_time = int(git(root, "log", "-1", "--format=%ct") or 0)
    older = git(root, "rev-list", "-1", "--first-parent", f"--min-age={head_time - BRANCH_HOURS * 3600}", "HEAD")
    return (older or "").strip() or None


def find_base(root: Path) -> str | None:
    """Returns the commit to compare with, or None if the history has none."""
    requested = os.environ.get("KVFERRY_TIDY_BASE")
    if requested:
        commit = resolve(root, requested)
        if commit is None:
            raise SystemExit(f"tidy: KVFERRY_TIDY_BASE={requested} is not a commit")
        return commit
    merge_base = (git(root, "merge-base", "HEAD", "origin/main") or "").strip()
    if merge_base and merge_base != resolve(root, "HEAD"):
        return merge_base
    return commit_before_branch(root) if os.environ.get("CI") else resolve(root, "HEAD^")


def latest_of(root: Path, base: str, commits: set[str]) -> str:
    """Returns the latest of `commits` that lies between `base` and HEAD, or else `base`."""
    history = (git(root, "rev-list", "--first-parent", f"{base}..HEAD") or "").split()
    return next((commit for commit in history if commit in commits), base)


def unedited_head(root: Path) -> str | None:
    """Returns HEAD, unless the work tree differs from it."""
    return resolve(root, "HEAD") if git(root, "status", "--porcelain") == "" else None


def all_files(root: Path) -> list[str]:
    paths = (path for folder in CPP_FOLDERS for path in (root / folder).rglob("*"))
    return sorted(str(path.relative_to(root)) for path in paths
                  if path.suffix in CPP_SUFFIXES and "node_modules" not in path.parts)


def changed_files(root: Path, base: str) -> list[str]:
    """Returns the C++ files of the work tree whose code is not in `base`, at the same path or at one that was given up."""
    namespaces = _own_namespaces(root, base)

    def identity(name: str, text: str) -> tuple[str, ...]:
        # The top folder and the suffix decide which checks apply, so a move that changes either one is a change.
        return (Path(name).parts[0], Path(name).suffix, *significant_tokens(text, namespaces))

    difference = git(root, "diff", "--name-only", "--no-renames", "-z", base)
    listing = git(root, "ls-tree", "-r", "--name-only", "-z", base)
    if difference is None or listing is None:
        raise SystemExit(f"tidy: git cannot compare the work tree with {base}")
    touched, in_base = set(difference.split("\0")), set(listing.split("\0"))
    old = {identity(name, git(root, "show", f"{base}:{name}") or "")
           for name in touched & in_base if name.endswith(CPP_SUFFIXES)}
    return [name for name in all_files(root) if (name in touched or name not in in_base)
            and identity(name, (root / name).read_text(errors="replace")) not in old]


def _own_namespaces(root: Path, base: str) -> set[str]:
    search = ("-h", "-o", "-E", "^namespace [A-Za-z0-9_:]+")
    patterns = [f"*{suffix}" for suffix in CPP_SUFFIXES]
    before = git(root, "grep", *search, base, "--", *patterns) or ""
    now = git(root, "grep", "--untracked", *search, "--", *patterns) or ""
    return set(re.findall(r"\w+", before + now)) - FOREIGN_NAMESPACES - {"namespace"}
