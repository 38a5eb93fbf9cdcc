"""Describes each C++ file as clang-tidy sees it: its flags, its includes and its configuration."""

import hashlib
import json
import os
import re
import shlex
from dataclasses import dataclass
from pathlib import Path

# The public headers are included with angle brackets.
INCLUDE = re.compile(r'^[ \t]*#[ \t]*include[ \t]*(?:"|<(?=kvferry/))([^">]+)[">]', re.MULTILINE)


@dataclass(frozen=True)
class Command:
    """The way in which CMake compiles a source."""

    target: str
    flags: tuple[str, ...]


@dataclass(frozen=True)
class Unit:
    """One file to lint. All paths are relative to the root of the project."""

    name: str
    command: Command
    inputs: frozenset[str]  # The file itself and the project headers that it includes, directly or not.
    configs: tuple[str, ...]  # The .clang-tidy files that apply to it, outermost first.


def read_commands(root: Path, database: Path) -> dict[str, Command]:
    """Reads compile_commands.json without the generated sources. A source that is compiled twice keeps its first command."""
    commands: dict[str, Command] = {}
    for entry in json.loads(database.read_text()):
        name = os.path.relpath(entry["file"], root)
        words = shlex.split(entry["command"])
        output = words.index("-o")
        if name.endswith(".cc") and not Path(entry["file"]).is_relative_to(entry["directory"]):
            commands.setdefault(name, Command(words[output + 1].partition(".dir/")[0], tuple(words[1:output])))
    return commands


class Project:
    """The files below `root`. Each file is read once, so an instance does not see later edits."""

    def __init__(self, root: Path, commands: dict[str, Command]) -> None:
        self._root = root
        self._commands = commands
        self._digests: dict[str, str] = {}
        self._includes: dict[tuple[str, tuple[str, ...]], list[str]] = {}
        self._source_inputs: dict[str, frozenset[str]] = {}

    def unit(self, name: str) -> Unit | None:
        """Returns None for a source that no target compiles."""
        command = self._commands.get(self._nearest_user(name) if name.endswith(".h") else name)
        if command is None:
            return None
        configs = (str(folder / ".clang-tidy") for folder in reversed(Path(name).parents))
        return Unit(name, command, self._inputs(name, command),
                    tuple(config for config in configs if (self._root / config).is_file()))

    def cache_key(self, unit: Unit, tool: str) -> str:
        """Returns a hash of all that decides the findings in `unit`. The location of the clone is not part of it."""
        flags = [flag.replace(str(self._root), "") for flag in unit.command.flags]
        contents = [(name, self._digest(name)) for name in sorted(unit.inputs.union(unit.configs))]
        return hashlib.sha256(json.dumps([tool, unit.name, flags, contents]).encode()).hexdigest()

    def _nearest_user(self, header: str) -> str:
        """Returns the source whose flags suit `header`: the closest one that includes it, else the closest one."""
        if not self._source_inputs:
            self._source_inputs = {name: self._inputs(name, command) for name, command in self._commands.items()}
        users = [name for name, inputs in self._source_inputs.items() if header in inputs]
        return max(sorted(users or self._commands), key=lambda name: len(os.path.commonprefix([name, header])), default="")

    def _inputs(self, name: str, command: Command) -> frozenset[str]:
        flags = command.flags
        folders = tuple([flag[2:] for flag in flags if flag.startswith("-I")]
                        + [folder for flag, folder in zip(flags, flags[1:]) if flag == "-iquote"])
        found, pending = {name}, [name]
        while pending:
            for header in self._direct_includes(pending.pop(), folders):
                if header not in found:
                    found.add(header)
                    pending.append(header)
        return frozenset(found)

    def _direct_includes(self, name: str, folders: tuple[str, ...]) -> list[str]:
        if (name, folders) not in self._includes:
            path = self._root / name
            headers: list[str] = []
            for included in INCLUDE.findall(path.read_text(errors="replace")):
                candidates = (os.path.join(folder, included) for folder in (str(path.parent), *folders))
                headers += [os.path.relpath(each, self._root) for each in candidates if os.path.isfile(each)][:1]
            self._includes[name, folders] = headers
        return self._includes[name, folders]

    def _digest(self, name: str) -> str:
        if name not in self._digests:
            self._digests[name] = hashlib.sha256((self._root / name).read_bytes()).hexdigest()
        return self._digests[name]
