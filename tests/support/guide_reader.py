"""Follows the ring's guides as an operator would."""

import re

from support.kvferry import ROOT
from support.packaged_hosts import PackagedHosts

GUIDE = ROOT / "docs/ring.md"
REFERENCE = ROOT / "docs/cluster-reference.md"
RUNBOOK = ROOT / "docs/ring-runbook.md"


class Reader:
    def __init__(self, site: PackagedHosts):
        self.site, self.definitions = site, ""

    def type(self, command: str) -> str:
        output = self.site.run(self.definitions + command)
        if re.match(r"export |\w+\(\)", command):
            self.definitions += command + "\n"
        return output

    def follow(self, block: str, normalized=str):
        """Types each line that begins with "$". In its output, a line with "..." stands for any lines."""
        for step in re.split(r"(?m)^\$ ", block)[1:]:
            command, _, shown = step.partition("\n")
            output = self.type(command)
            pattern = "(.*\n)*".join(map(re.escape, normalized(shown).split("...\n")))
            assert re.fullmatch(pattern, normalized(output)), f"$ {command}\n{output}"
