#!/usr/bin/python3
"""Checks the form of src/ against docs/internals/style.md: which module includes which, sizes, and a few forbidden words.

Usage: check_layers.py [ROOT]

The rules about includes are read from the table between the markers "layers: begin" and "layers: end" in
docs/internals/style.md, so that the document cannot drift from the check. Every problem is one line: file:line: what is wrong.
Exit status 0 when there is none. Notes (long files) do not fail.
"""

import graphlib
import re
import sys
from collections.abc import Iterator
from pathlib import Path

FILE_LINES_MAX = 1000
FILE_LINES_GOOD = 500
FOLDER_FILES_MAX = 60
SOURCE_SUFFIXES = {".h", ".cc"}
# Folders whose C++ files get the checks that do not depend on modules.
CODE_FOLDERS = ["include", "src", "tests", "fuzz", "bench"]
# In these modules no include may run in a circle.
LAYERED_MODULES = ["proxy/front", "proxy/backend"]

INCLUDE = re.compile(r'^\s*#\s*include\s+"([^"]+)"')
PUBLIC_INCLUDE = re.compile(r"^\s*#\s*include\s+<kvferry/")
# An installed header may include its siblings and the standard library, whose headers have no suffix.
FOREIGN_INCLUDE = re.compile(r"^\s*#\s*include\s+(?!<kvferry/\w+\.h>|<\w+>)")
PUBLIC_MODULES = {"server/embed", "server/cli"}  # These may include the installed headers.
USING_NAMESPACE = re.compile(r"^\s*using\s+namespace\b")
# An open end needs the number of an issue right behind it.
OPEN_END = re.compile(r"\b(?:TODO|FIXME|XXX)\b(?!\(#\d+\))")
CODE_SPAN = re.compile(r"`([^`]+)`")
UNNAMED_NAMESPACE = re.compile(r"^namespace \{\n(.*?)^\}  // namespace$", re.S | re.M)
# In formatted code a declaration begins in the first column. Aliases may be repeated: the compiler compares them.
DECLARATION = re.compile(r"^(?!template|static_assert|namespace|using)[A-Za-z\[].*", re.M)
TEMPLATE_ARGUMENTS = re.compile(r"<[^(]*>")
DECLARED_NAME = re.compile(r"^(?:struct|class|enum class|enum) (\w+)|(?<![:\w])(\w+)(?:\[\w*\])?(?:\(| =|\{|;)")


class TableError(Exception):
    """The table of modules is missing or cannot be read."""


def read_table(text):
    """Returns {module: set of names}, in the order of the table; a name is a module, a group, a header or "all"."""
    begin, end = text.find("<!-- layers: begin -->"), text.find("<!-- layers: end -->")
    if begin < 0 or end < begin:
        raise TableError("docs/internals/style.md: no table between the markers 'layers: begin' and 'layers: end'")
    table = {}
    for line in text[begin:end].splitlines():
        cells = [cell.strip() for cell in line.strip().strip("|").split("|")]
        if not line.startswith("| `") or len(cells) < 2:
            continue
        module = CODE_SPAN.findall(cells[0])[0]
        if module in table:
            raise TableError(f"docs/internals/style.md: module {module} has two rows")
        table[module] = {"all"} if cells[1] == "all" else set(CODE_SPAN.findall(cells[1]))
    if not table:
        raise TableError("docs/internals/style.md: the table of modules has no rows")
    return table


def find_cycle(table):
    """Returns the modules of one cycle of the table, or an empty list. A single header counts as its module."""
    def below(module):
        names = set(table) - {module} if "all" in table[module] else table[module]
        return {other for name in names for other in table
                if other != module and (covers(name, other, table) or (name not in table and other == module_of(name, table)))}

    done, path = set(), []

    def visit(module):
        if module in path:
            return path[path.index(module):] + [module]
        if module in done:
            return []
        path.append(module)
        for other in sorted(below(module)):
            cycle = visit(other)
            if cycle:
                return cycle
        path.pop()
        done.add(module)
        return []

    for module in table:
        cycle = visit(module)
        if cycle:
            return cycle
    return []


def module_of(path: str, table: dict[str, set[str]]) -> str:
    """Returns the innermost module that holds a path relative to src/, or "" for what lies in none."""
    return max((module for module in table if path.startswith(module + "/")), key=len, default="")


def covers(name: str, module: str, table: dict[str, set[str]]) -> bool:
    """A name of the table stands for one module, or else for all modules in that folder."""
    return module == name or (name not in table and module.startswith(name + "/"))


def is_allowed(module, included, table):
    """Tells whether a file of `module` may include the header `included` (a path relative to src/)."""
    allowed = table[module]
    target = module_of(included, table)
    return "all" in allowed or target == module or included in allowed or any(covers(name, target, table) for name in allowed)


def check_includes(path, lines, table):
    module = module_of(path, table)
    if not module:
        yield 1, "lies in no module of the table in docs/internals/style.md"
        return
    for number, line in enumerate(lines, 1):
        if PUBLIC_INCLUDE.match(line) and module not in PUBLIC_MODULES:
            yield number, f"{module} lies below the public interface, and may not include it"
        match = INCLUDE.match(line)
        if not match:
            continue
        target = module_of(match[1], table)
        if not target:
            yield number, f'include "{match[1]}" by its path below src/, or with <> when it is not ours'
        elif not is_allowed(module, match[1], table):
            allowed = " ".join(sorted(table[module])) or "nothing of ours"
            yield number, f'{module} may not include "{match[1]}"; it may include: {allowed}'


def check_public_includes(lines: list[str]) -> Iterator[tuple[int, str]]:
    for number, line in enumerate(lines, 1):
        if FOREIGN_INCLUDE.match(line):
            yield number, "a public header may include only <kvferry/...> and the standard library"


def check_text(path, lines):
    """Checks that hold for every C++ file."""
    if len(lines) > FILE_LINES_MAX:
        yield len(lines), f"{len(lines)} lines; the limit is {FILE_LINES_MAX}"
    if path.endswith(".h") and not any(line.strip() == "#pragma once" for line in lines):
        yield 1, "a header needs #pragma once"
    for number, line in enumerate(lines, 1):
        if USING_NAMESPACE.match(line):
            yield number, "no using namespace"
        if "shrink_to_fit" in line:
            yield number, "shrink_to_fit() does nothing without exceptions; use base::shrink()"
        if OPEN_END.search(line):
            yield number, "an open end needs an issue: TODO(#123): ..."


def private_names(text):
    """Yields (line number, name) of what a source declares in its unnamed namespaces."""
    for block in UNNAMED_NAMESPACE.finditer(text):
        for line in DECLARATION.finditer(text, *block.span(1)):
            if found := DECLARED_NAME.search(TEMPLATE_ARGUMENTS.sub("", line[0])):
                yield text.count("\n", 0, line.start()) + 1, found[1] or found[2]


def joint_units(root):
    """Maps the folder of each library to its name, or to its line of cmake/KvferryUnits.cmake if it shares a unit."""
    lines = [line for file in root.glob("cmake/KvferryUnits.cmake") for line in re.findall(r'^  "([a-z_ ]+)"', file.read_text(), re.M)]
    libraries = {file.parent: found[1] for file in (root / "src").rglob("CMakeLists.txt")
                 if (found := re.search(r"kvferry_library\((\w+)", file.read_text()))}
    return {folder: next((line for line in lines if name in line.split()), name) for folder, name in libraries.items()}


def check_private_names(root, table):
    """Sources of a module are compiled in batches, where two functions of one name would be overloads of each other."""
    owners, units = {}, joint_units(root)
    for file in sorted((root / "src").rglob("*.cc")):
        module = module_of(file.relative_to(root / "src").as_posix(), table)
        module = next((units[folder] for folder in file.parents if folder in units), module)
        for number, name in private_names(file.read_text(encoding="utf-8")):
            owner = owners.setdefault((module, name), file)
            if owner != file:
                yield f"{file.relative_to(root)}:{number}: {owner.name} has a {name} too; share it, or rename one"


def check_modules(src, table):
    """Checks that the modules of the tree are those of the table."""
    groups = {parent for module in table for parent in Path(module).parents if parent.as_posix() not in table}
    folders = {path.relative_to(src) for group in groups for path in (src / group).glob("*") if path.is_dir()} - groups
    for module in sorted({folder.as_posix() for folder in folders} - set(table)):
        yield f"src/{module}:1: has no row in the table of docs/internals/style.md"
    for module in sorted(module for module in table if not (src / module).is_dir()):
        yield f"docs/internals/style.md:1: the table names module {module}, which does not exist"


def check_folders(root):
    """Checks that every folder below src/ has a short README.md and few enough files to survey."""
    for folder in sorted(path for path in (root / "src").rglob("*") if path.is_dir()):
        name = folder.relative_to(root).as_posix()
        readme = folder / "README.md"
        if not readme.is_file():
            yield f"{name}/README.md:1: is missing"
        if (count := sum(path.is_file() for path in folder.iterdir())) > FOLDER_FILES_MAX:
            yield f"{name}:1: {count} files; the limit is {FOLDER_FILES_MAX}, so split the folder"


def check_circles(src: Path, module: str) -> Iterator[str]:
    """Checks that the files of `module` can be read in an order. A header and its source count as one."""
    order: graphlib.TopologicalSorter[str] = graphlib.TopologicalSorter()
    for file in sorted(path for path in (src / module).rglob("*") if path.suffix in SOURCE_SUFFIXES):
        name = file.relative_to(src).with_suffix("").as_posix()
        lines = file.read_text(encoding="utf-8").splitlines()
        order.add(name, *sorted({match[1].removesuffix(".h") for match in map(INCLUDE.match, lines) if match} - {name}))
    try:
        order.prepare()
    except graphlib.CycleError as error:
        yield f"src/{module}:1: includes run in a circle: {' -> '.join(reversed(error.args[1]))}"


def check_tree(root):
    """Returns (problems, notes), each a list of lines."""
    problems, notes = [], []
    try:
        table = read_table((root / "docs/internals/style.md").read_text(encoding="utf-8"))
    except (OSError, TableError) as error:
        return [str(error)], []
    cycle = find_cycle(table)
    if cycle:
        problems.append(f"docs/internals/style.md:1: the table of modules has a cycle: {' -> '.join(cycle)}")
    problems += check_modules(root / "src", table)
    problems += check_folders(root)
    problems += [problem for module in LAYERED_MODULES for problem in check_circles(root / "src", module)]
    problems += check_private_names(root, table)
    for folder in CODE_FOLDERS:
        for file in sorted((root / folder).rglob("*")):
            if file.suffix not in SOURCE_SUFFIXES or "node_modules" in file.parts:
                continue
            name = file.relative_to(root).as_posix()
            lines = file.read_text(encoding="utf-8").splitlines()
            found = list(check_text(name, lines))
            if folder == "src":
                found += check_includes(file.relative_to(root / "src").as_posix(), lines, table)
            elif folder == "include":
                found += check_public_includes(lines)
            problems += [f"{name}:{number}: {text}" for number, text in found]
            if FILE_LINES_GOOD < len(lines) <= FILE_LINES_MAX:
                notes.append(f"{name}: {len(lines)} lines (good: at most {FILE_LINES_GOOD})")
    return problems, notes


def main(arguments):
    root = Path(arguments[1]) if len(arguments) > 1 else Path(__file__).resolve().parent.parent
    problems, notes = check_tree(root)
    for note in notes:
        print(f"note: {note}")
    for problem in problems:
        print(problem)
    print(f"check_layers: {len(problems)} problems, {len(notes)} notes")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv))
