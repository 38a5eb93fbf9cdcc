"""Runs clang-tidy on several files of one target at once.

clang-tidy spends seconds of every run in the standard library and GoogleTest, and a batch pays for that once. The
sources are concatenated rather than included, because the static analyzer and several checks look at the main file only.
"""

import os
import re
import shutil
import subprocess
import tempfile
from collections import defaultdict
from dataclasses import dataclass
from pathlib import Path

from lint.units import Command, Unit

PROGRAM = "clang-tidy-22"
# Compiler warnings are reported as checks. As compiler errors they would stop the analyzer and hide its findings.
OPTIONS = ("--quiet", "--checks=clang-diagnostic-*", "--extra-arg=-Wno-error", "--extra-arg=-ferror-limit=0")
HEADLINE = re.compile(r"^(?:(?P<file>[^\s:][^:\n]*):\d+:\d+: )?(?:error|warning): .*$", re.MULTILINE)
# Two sources that are each correct can cause these findings by sharing a translation unit.
CLASH = re.compile(r"\[(clang-diagnostic-(error|shadow|macro-redefined)|readability-redundant-declaration"
                   r"|misc-confusable-identifiers|bugprone-forward-declaration-namespace)\b")


@dataclass(frozen=True)
class Finding:
    file: str  # Relative to the root for a file of the project; empty if the finding has no location.
    headline: str
    text: str  # The headline, the source excerpt and the notes.


def make_batches(units: list[Unit], sources_max: int) -> list[list[Unit]]:
    """Groups the units that share a target and a configuration. Headers join the first batch of their group."""
    groups: dict[tuple[Command, tuple[str, ...]], list[Unit]] = defaultdict(list)
    for unit in units:
        groups[unit.command, unit.configs].append(unit)
    batches = []
    for group in groups.values():
        sources = [unit for unit in group if not unit.name.endswith(".h")]
        parts = [sources[start:start + sources_max] for start in range(0, len(sources), sources_max)] or [[]]
        parts[0] += [unit for unit in group if unit.name.endswith(".h")]
        batches += parts
    return batches


def lint(root: Path, batch: list[Unit]) -> list[Finding]:
    """Returns the findings of `batch`. If its files may clash, each half is linted separately."""
    findings = _run(root, batch)
    if len(batch) > 1 and any(CLASH.search(finding.headline) for finding in findings):
        middle = len(batch) // 2
        return lint(root, batch[:middle]) + lint(root, batch[middle:])
    return findings


def clean_units(batch: list[Unit], findings: list[Finding]) -> list[Unit]:
    """Returns the units that cannot have caused any of `findings`."""
    files = {finding.file for finding in findings}
    if not files <= {name for unit in batch for name in unit.inputs}:
        return []
    return [unit for unit in batch if not unit.inputs & files]


def _run(root: Path, batch: list[Unit]) -> list[Finding]:
    text = b""
    origins: list[str] = []  # "file:line" for each line of the text.
    for unit in batch:
        path = root / unit.name
        lines = [b'#include "%s"' % bytes(path)] if unit.name.endswith(".h") else path.read_bytes().splitlines()
        text += b"".join(line + b"\n" for line in lines)
        origins += [f"{unit.name}:{number + 1}" for number in range(len(lines))]

    with tempfile.TemporaryDirectory(prefix="kvferry-tidy-") as scratch:
        # clang-tidy looks for its configuration in the folders above the main file.
        main = Path(scratch, batch[0].name).with_name("batch.cc")
        main.parent.mkdir(parents=True, exist_ok=True)
        main.write_bytes(text)
        for config in batch[0].configs:
            shutil.copy(root / config, Path(scratch, config))
        own_folder = ("-iquote", str((root / batch[0].name).parent))
        result = subprocess.run([PROGRAM, *OPTIONS, str(main), "--", *batch[0].command.flags, *own_folder],
                                capture_output=True, text=True, errors="replace", check=False)

    output = re.sub(re.escape(str(main)) + r":(\d+)", lambda at: origins[min(int(at[1]), len(origins)) - 1], result.stdout)
    findings = _parse(output.replace(f"{root}/", ""))
    if result.returncode < 0 or (result.returncode > 0 and not findings):
        headline = f"error: {PROGRAM} ended with status {result.returncode} on {' '.join(unit.name for unit in batch)}"
        findings.append(Finding("", headline, f"{headline}\n{result.stderr}"))
    return findings


def _parse(output: str) -> list[Finding]:
    headlines = list(HEADLINE.finditer(output))
    ends = [headline.start() for headline in headlines[1:]] + [len(output)]
    return [Finding(os.path.normpath(headline["file"]) if headline["file"] else "", headline[0],
                    output[headline.start():end].rstrip())
            for headline, end in zip(headlines, ends)]
