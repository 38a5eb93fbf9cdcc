"""tools/check_layers.py finds what it claims to find, and nothing else."""

import sys
from pathlib import Path

import pytest

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "tools"))

import check_layers  # noqa: E402

TABLE = """
<!-- layers: begin -->

| module | may include | must not know |
|---|---|---|
| `base` | | everything |
| `protocol/memcache` | `base` | |
| `call` | `base` `protocol` | |
| `pool` | `base` `call` | |
| `config` | `base` `pool/options.h` | |
| `app` | all | |

<!-- layers: end -->
"""
MODULES = ["base", "protocol/memcache", "call", "pool", "config", "app"]


@pytest.fixture
def tree(tmp_path):
    """A small tree without problems; tests add one and look for it."""
    (tmp_path / "docs/internals").mkdir(parents=True)
    (tmp_path / "docs/internals/style.md").write_text(TABLE)
    for module in MODULES:
        folder = tmp_path / "src" / module
        folder.mkdir(parents=True)
        (folder / "README.md").write_text("# module\n")
    (tmp_path / "src/protocol/README.md").write_text("# protocol\n")
    return tmp_path


def put(tree, path, text):
    file = tree / path
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(text)


def problems(tree):
    return check_layers.check_tree(tree)[0]


def test_a_clean_tree_has_no_problem(tree):
    put(tree, "src/pool/x.h", '#pragma once\n#include <vector>\n#include "base/a.h"\n#include "pool/y.h"\n')
    put(tree, "src/call/x.cc", '#include "call/x.h"\n#include "protocol/memcache/request.h"\n')
    put(tree, "src/config/x.cc", '#include "pool/options.h"\n')
    put(tree, "src/app/main.cc", '#include "config/x.h"\n#include "protocol/memcache/request.h"\n')
    assert problems(tree) == []


@pytest.mark.parametrize("path, include, count", [
    ("include/kvferry/a.h", "<kvferry/b.h>", 0),
    ("include/kvferry/a.h", "<string_view>", 0),
    ("include/kvferry/a.h", '"base/result.h"', 1),
    ("include/kvferry/a.h", "<fmt/format.h>", 1),
    ("src/pool/a.h", "<kvferry/b.h>", 1),
])
def test_public_headers_and_internal_ones_stay_apart(tree, path, include, count):
    put(tree, path, f"#pragma once\n#include {include}\n")
    assert len(problems(tree)) == count


@pytest.mark.parametrize("path, include", [
    ("src/base/x.cc", "call/call.h"),                # upwards
    ("src/pool/x.cc", "protocol/memcache/request.h"),  # not listed
    ("src/protocol/memcache/x.cc", "call/call.h"),
    ("src/config/x.cc", "pool/pool.h"),              # only one header is allowed
])
def test_a_forbidden_include_is_named_with_its_line(tree, path, include):
    put(tree, path, f'#include "base/a.h"\n#include "{include}"\n')
    found = problems(tree)
    assert len(found) == 1
    assert found[0].startswith(f"{path}:2: ") and include in found[0] and "may include: " in found[0] \
        or "nothing of ours" in found[0]


def test_an_include_without_its_module_is_a_problem(tree):
    put(tree, "src/base/x.cc", '#include "a.h"\n')
    assert "by its path below src/" in problems(tree)[0]


@pytest.mark.parametrize("text, words", [
    ("int x;\n", "pragma once"),
    ("#pragma once\nusing namespace std;\n", "no using namespace"),
    ("#pragma once\nitems.shrink_to_fit();\n", "use base::shrink"),
    ("#pragma once\n// TODO: later\n", "needs an issue"),
    ("#pragma once\n// FIXME later\n", "needs an issue"),
])
def test_forbidden_forms(tree, text, words):
    put(tree, "src/base/x.h", text)
    assert len(problems(tree)) == 1 and words in problems(tree)[0]


def test_an_open_end_with_its_issue_is_allowed(tree):
    put(tree, "src/base/x.h", "#pragma once\n// TODO(#12): later\n")
    assert problems(tree) == []


@pytest.mark.parametrize("lines, count, notes", [(500, 0, 0), (501, 0, 1), (1000, 0, 1), (1001, 1, 0)])
def test_limits_of_size(tree, lines, count, notes):
    put(tree, "src/base/x.cc", "\n" * lines)
    assert tuple(map(len, check_layers.check_tree(tree))) == (count, notes)


def test_a_readme_is_there(tree):
    (tree / "src/base/README.md").unlink()
    assert "is missing" in problems(tree)[0]


def test_modules_and_rows_match(tree):
    put(tree, "src/extra/README.md", "# extra\n")
    assert "src/extra:1: has no row" in problems(tree)[0]


def test_a_module_inside_another_has_its_own_row(tree):
    (tree / "docs/internals/style.md").write_text(TABLE.replace("| `app` |", "| `pool/redis` | `pool` | |\n| `app` |"))
    put(tree, "src/pool/redis/README.md", "# redis\n")
    put(tree, "src/pool/redis/x.cc", '#include "pool/a.h"\n')
    assert problems(tree) == []
    put(tree, "src/pool/x.cc", '#include "pool/redis/a.h"\n')
    assert 'pool may not include "pool/redis/a.h"' in problems(tree)[0]


def test_a_row_without_a_module_is_a_problem(tree):
    (tree / "docs/internals/style.md").write_text(TABLE.replace("| `app` | all | |", "| `app` | all | |\n| `gone` | `base` | |"))
    assert "names module gone" in problems(tree)[0]


def test_a_cycle_of_the_table_is_found(tree):
    (tree / "docs/internals/style.md").write_text(TABLE.replace("| `base` | |", "| `base` | `pool` |"))
    assert "cycle" in problems(tree)[0]


def test_a_missing_table_is_a_problem(tree):
    (tree / "docs/internals/style.md").write_text("no table\n")
    assert "no table" in problems(tree)[0]


def test_tests_are_checked_for_words_but_not_for_includes(tree):
    put(tree, "tests/unit/base/x_test.cc", '#include "pool/pool.h"\nusing namespace std;\n')
    assert len(problems(tree)) == 1


@pytest.mark.parametrize("declaration", [
    "int twice(int number) {", "constexpr std::array<int, 2> twice = {1, 2};", "struct twice {", "constexpr int twice[] = {1};"])
def test_a_private_name_is_one_of_its_module(tree, declaration):
    text = f"namespace {{\n{declaration}\n}}  // namespace\n"
    put(tree, "src/pool/a.cc", text)
    put(tree, "src/call/a.cc", text)
    assert problems(tree) == []
    put(tree, "src/pool/b.cc", text)
    assert problems(tree) == ["src/pool/b.cc:2: a.cc has a twice too; share it, or rename one"]


def test_a_sub_folder_belongs_to_its_module(tree):
    private = "namespace {\nint twice = 2;\n}  // namespace\n"
    put(tree, "src/pool/a.cc", '#include "pool/redis/b.h"\n' + private)
    put(tree, "src/pool/redis/b.cc", '#include "config/x.h"\n' + private)
    missing, repeated, upward = problems(tree)
    assert missing == "src/pool/redis/README.md:1: is missing"
    assert "a.cc has a twice too" in repeated
    assert 'pool may not include "config/x.h"' in upward


def test_a_folder_holds_at_most_sixty_files(tree):
    for number in range(59):
        put(tree, f"src/pool/{number}.cc", "")
    assert problems(tree) == []
    put(tree, "src/pool/last.cc", "")
    assert problems(tree) == ["src/pool:1: 61 files; the limit is 60, so split the folder"]


def test_a_circle_through_a_source_is_found(tree):
    put(tree, "src/pool/a.h", '#include "pool/b.h"\n')
    put(tree, "src/pool/a.cc", '#include "pool/a.h"\n')
    put(tree, "src/pool/b.cc", '#include "pool/b.h"\n#include "base/c.h"\n')
    assert not list(check_layers.check_circles(tree / "src", "pool"))
    put(tree, "src/pool/b.cc", '#include "pool/a.h"\n')
    assert list(check_layers.check_circles(tree / "src", "pool")) == ["src/pool:1: includes run in a circle: pool/a -> pool/b -> pool/a"]
