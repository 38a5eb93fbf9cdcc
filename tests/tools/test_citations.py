"""tools/check_docs.py finds the citations in code whose page or section does not exist."""

import sys
from pathlib import Path

import pytest

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "tools"))

import check_docs  # noqa: E402

PAGE = "# One\n\n## Two `words`\n\n```sh\n# Fenced\n```\n"


def problems(root, files):
    links = "".join(f"[page]({name})\n" for name in ["docs/a.md", *files] if name.endswith(".md"))
    for name, text in {"README.md": links, "docs/a.md": PAGE, **files}.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
        if text.startswith("#!"):
            (root / name).chmod(0o755)
    return check_docs.check_tree(root)


@pytest.mark.parametrize("name", [
    "src/x.cc", "include/x.h", "src/lua/x.lua", "tests/x.py", "tools/x.sh", "bench/script", "fuzz/CMakeLists.txt",
    "cmake/x.cmake", "packaging/x.js"])
def test_a_missing_page_is_reported_in_each_kind_of_code(tmp_path, name):
    found = problems(tmp_path, {name: "#!/bin/sh\n# See docs/a.md and docs/b.md.\n"})
    assert found == [f"{name}:2: cites docs/b.md, which does not exist"]


@pytest.mark.parametrize("folder", ["src/net/tls/", "src/net/", "", "docs/"])
def test_a_page_is_found_beside_the_file_above_it_or_in_docs(tmp_path, folder):
    assert problems(tmp_path, {"src/net/tls/x.h": "// notes/b.md\n", folder + "notes/b.md": ""}) == []


def test_the_nearest_page_of_a_name_must_have_the_section(tmp_path):
    found = problems(tmp_path, {"src/x.h": '// a.md, "One"\n', "src/a.md": "# Other\n"})
    assert found == ['src/x.h:1: cites "One", which is no heading of src/a.md']


@pytest.mark.parametrize("code", [
    '// docs/a.md, "%s".',
    '/// docs/a.md,\n/// "%s".',
    '-- docs/a.md, "One" and\n-- "%s".',
    '# docs/a.md, "Two\n#   words", "One", or "%s".',
    'fail("see docs/a.md, \\"%s\\"");',
    'fail("see [this](a.md#%s)");'])
def test_a_cited_section_must_be_a_heading(tmp_path, code):
    assert problems(tmp_path, {"src/x.cc": code % "two-words"}) == []
    assert problems(tmp_path, {"src/x.cc": code % "Fenced"}) == ['src/x.cc:1: cites "Fenced", which is no heading of docs/a.md']


@pytest.mark.parametrize("code", [
    "https://example.org/b.md", '"/usr/share/b.md"', '"$root/b.md"', 'f"{name}/b.md"', '"%s.md"', '"docs/*.md"',
    "hashlib.md5()", 'document_block("docs/a.md", "name")'])
def test_urls_computed_paths_and_arguments_are_not_citations(tmp_path, code):
    assert problems(tmp_path, {"tools/x.py": code}) == []


@pytest.mark.parametrize("name", ["tests/tools/test_x.py", "tools/web/node_modules/x.js", "tests/data/x.txt"])
def test_tool_tests_foreign_code_and_data_are_not_read(tmp_path, name):
    assert problems(tmp_path, {name: "docs/b.md"}) == []
