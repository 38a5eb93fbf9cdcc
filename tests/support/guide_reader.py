"""Follows the ring's guides as an operator would."""

import re

from support.kvferry import ROOT
from support.packaged_hosts import PackagedHosts

GUIDE = ROOT / "docs/ring.md"
REFERENCE = ROOT / "docs/reference/ring.md"
RUNBOOK = ROOT / "docs/ring-runbook.md"


class Reader:
    def __init__(self, site: PackagedHosts):
        self.site, self.definitions = site, ""

    def type(self, command: str) -> str:
        output = self.site.run(self.definitions + command)
        if re.match("export ", command):
            self.definitions += command + "\n"
        return output

    def edit(self, diff: str):
        """Applies a diff block to ring/shared.yml. Its lines of context and its removed lines must be there in one piece."""
        file = self.site.folder / "ring/shared.yml"
        old, new = ("".join(line[1:] + "\n" for line in diff.splitlines() if line[0] != mark) for mark in "+-")
        assert "\n" + old in file.read_text(), file.read_text()
        file.write_text(file.read_text().replace("\n" + old, "\n" + new, 1))

    def follow(self, block: str, normalized=str):
        """Types each line that begins with "$". In its output, a line with "..." stands for any lines."""
        for step in re.split(r"(?m)^\$ ", block)[1:]:
            command, _, shown = step.partition("\n")
            output = self.type(command)
            pattern = "(.*\n)*".join(map(re.escape, normalized(shown).split("...\n")))
            assert re.fullmatch(pattern, normalized(output)), f"$ {command}\n{output}"
