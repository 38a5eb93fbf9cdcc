"""tools/test_changed.py selects the tests of a changed module and of every module that depends on it."""

import sys
from pathlib import Path

import pytest

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "tools"))

from test_changed import Target, affected_targets  # noqa: E402


def target(name, folder, *dependencies):
    return Target(name, name if name.endswith("_test") else "", frozenset([folder]), frozenset(dependencies))


TARGETS = [
    target("kvf_base", "src/base"), target("base_test", "tests/unit/base", "kvf_base"),
    target("kvf_lua", "src/lua", "kvf_base"), target("lua_test", "tests/unit/lua", "kvf_lua", "kvf_base"),
    target("kvf_embed", "src/server/embed", "kvf_base"), target("embed_test", "tests/unit/embed", "kvf_embed", "kvf_base"),
]
EVERY_TEST = ["base_test", "lua_test", "embed_test"]


@pytest.mark.parametrize("paths, expected", [
    (["src/base/clock.h"], EVERY_TEST),
    (["src/lua/routelib/pools.lua"], ["lua_test"]),
    (["tests/unit/base/clock_test.cc"], ["base_test"]),
    (["include/kvferry/client.h"], ["embed_test"]),
    (["tests/support/loop_rig.h"], EVERY_TEST),
    (["cmake/KvferryOptions.cmake"], EVERY_TEST),
    (["src/base/README.md", "tests/support/ring.py", "docs/internals/style.md"], []),
    (["docs/reference/metrics.md"], EVERY_TEST),
    (None, EVERY_TEST),
])
def test_a_change_selects_its_module_and_the_dependants(paths, expected):
    assert [each.name for each in affected_targets(TARGETS, paths) if each.program] == expected
