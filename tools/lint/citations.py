"""Checks that the pages and sections which the code cites exist, for tools/check_docs.py.

A citation is the path of a Markdown file in a comment or a string. It can name sections in two forms:

    docs/reference/routelib.md, "Requests" and "Responses"
    docs/reference/routelib.md#requests
"""

import os
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

CODE_FOLDERS = ("src", "include", "tests", "tools", "bench", "fuzz", "cmake", "packaging")
CODE_SUFFIXES = {".c", ".cc", ".h", ".lua", ".py", ".sh", ".cmake", ".js", ".mjs"}
FOREIGN_FOLDERS = {"build", "node_modules", "third_party"}
# The tests of the tools create their own trees, so the pages that they name are not those of the project.
TOOL_TESTS = "tests/tools"

COMMENT_MARKER = re.compile(r"^[ \t]*(?://+|#+|--+|\*)", re.MULTILINE)
HEADING = re.compile(r'\\?"([^"\\]+)\\?"')  # The quotes are escaped inside a string.
# A path must start a word. That leaves out URLs, absolute paths, and paths that the code computes, as in "$root/name".
CITATION = re.compile(rf"""
    (?<![\w./$%*}}-]) (?P<page> (?:\.\.?/)* \w[\w./-]* \.md ) (?!\.?\w)
    (?: \# (?P<anchor> [\w-]+ )
      | , \s+ (?P<headings> {HEADING.pattern} (?: (?: , | ,? \s+ (?:and|or) ) \s+ {HEADING.pattern} )* ) )?
    """, re.VERBOSE)


@dataclass(frozen=True)
class Citation:
    line: int
    page: str
    sections: tuple[str, ...]  # Headings, or one anchor without its "#".


def is_code(file: Path) -> bool:
    if file.suffix or not os.access(file, os.X_OK):
        return file.suffix in CODE_SUFFIXES or file.name == "CMakeLists.txt"
    with file.open("rb") as stream:
        return stream.read(2) == b"#!"


def code_files(root: Path) -> Iterator[Path]:
    for top in CODE_FOLDERS:
        for folder, subfolders, names in os.walk(root / top):
            subfolders[:] = sorted(name for name in subfolders
                                   if name not in FOREIGN_FOLDERS and Path(folder, name) != root / TOOL_TESTS)
            yield from filter(is_code, (Path(folder, name) for name in sorted(names)))


def find_citations(code: str) -> Iterator[Citation]:
    if ".md" not in code:  # Most files cite nothing, and this test is much faster than the patterns.
        return
    # Without the markers, a citation that wraps over two comment lines contains only additional white space.
    text = COMMENT_MARKER.sub("", code)
    for match in CITATION.finditer(text):
        headings = tuple(" ".join(heading.split()) for heading in HEADING.findall(match["headings"] or ""))
        yield Citation(text.count("\n", 0, match.start()) + 1, match["page"],
                       (match["anchor"],) if match["anchor"] else headings)


def find_page(root: Path, file: Path, page: str) -> Path | None:
    """Looks for `page` in the folder of `file`, then in each parent folder up to `root`, docs/ and docs/reference/."""
    folders = [*(root / parent for parent in file.relative_to(root).parents), root / "docs", root / "docs/reference"]
    return next((folder / page for folder in folders if (folder / page).is_file()), None)


def check_citations(root: Path, anchors: Callable[[str], set[str]], slug: Callable[[str], str]) -> Iterator[str]:
    """Yields one line for each missing page or section.

    `anchors` returns the anchors in the text of a page, and `slug` returns the anchor of a heading.
    """
    for file in code_files(root):
        for citation in find_citations(file.read_text(encoding="utf-8", errors="replace")):
            place = f"{file.relative_to(root)}:{citation.line}"
            page = find_page(root, file, citation.page)
            if page is None:
                yield f"{place}: cites {citation.page}, which does not exist"
                continue
            for section in citation.sections:
                if slug(section) not in anchors(page.read_text(encoding="utf-8")):
                    yield f'{place}: cites "{section}", which is no heading of {page.relative_to(root)}'
