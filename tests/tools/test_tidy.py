"""tools/tidy.py selects the files whose code changed, and reports their findings at the right lines."""

import json
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "tools"))

import check_headers  # noqa: E402
import tidy  # noqa: E402
from lint import changes  # noqa: E402
from lint.cpp_tokens import significant_tokens  # noqa: E402
from lint.units import Project, read_commands  # noqa: E402

CONFIG = """Checks: '-*,modernize-use-nullptr,misc-unused-using-decls,clang-analyzer-core.DivideZero'
WarningsAsErrors: '*'
HeaderFilterRegex: '.*'
"""
LINK = '#include "pool/link.h"\nnamespace app::pool {\nint size(const Link& link) { return link.size; }\n}\n'


class Repository:
    def __init__(self, root):
        self.root = root

    def write(self, name, text):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    def git(self, *arguments):
        identity = ["-c", "user.name=test", "-c", "user.email=test@example.invalid", "-c", "commit.gpgsign=false"]
        return subprocess.check_output(["git", *identity, *arguments], cwd=self.root, text=True).strip()

    def commit(self):
        self.git("add", "--all")
        self.git("commit", "--quiet", "--allow-empty", "--message=change")
        return self.git("rev-parse", "HEAD")

    def changed(self):
        return changes.changed_files(self.root, changes.find_base(self.root))

    def tidy(self, *arguments):
        return tidy.main(list(arguments), self.root)


def configure_without_cmake(root):
    database = root.parent / "compile_commands.json"
    database.write_text(json.dumps([
        {"directory": str(root / "build"), "file": str(path),
         "command": f"c++ -I{root}/src -Wall -Werror -std=c++23 -o all.dir/{path.name}.o -c {path}"}
        for path in [*root.rglob("*.cc"), root / "build" / "not_generated_yet.cc"] if path.name != "unlisted.cc"]))
    return Project(root, read_commands(root, database))


@pytest.fixture
def repository(tmp_path, monkeypatch):
    monkeypatch.delenv("KVFERRY_TIDY_BASE", raising=False)
    monkeypatch.delenv("CI", raising=False)
    monkeypatch.setenv("KVFERRY_TIDY_CACHE", str(tmp_path / "cache"))
    monkeypatch.setattr(tidy, "configure", configure_without_cmake)
    made = Repository(tmp_path / "clone")
    made.write(".clang-tidy", CONFIG)
    made.write("src/pool/link.h", "#pragma once\nnamespace app::pool {\nstruct Link { int size; };\n}\n")
    made.write("src/pool/link.cc", LINK)
    made.git("init", "--quiet")
    with monkeypatch.context() as patch:
        patch.setenv("GIT_COMMITTER_DATE", "2020-01-01T00:00:00Z")
        made.first = made.commit()
    made.commit()
    return made


def is_same(before, after):
    namespaces = {"app", "pool", "backend"}
    return significant_tokens(before, namespaces) == significant_tokens(after, namespaces)


@pytest.mark.parametrize("before, after", [
    ('#include "pool/a.h"\nint a;', '#include <map>\n#include "backend/a.h"  // Why.\nint a;'),
    ("#pragma once\nnamespace app::pool { int a; }", "#pragma once\nnamespace app::backend {\nint a;\n}  // namespace"),
    ("int a;", "namespace app::pool { class A; template <class T> struct B; enum class C : std::uint8_t; } int a;"),
    ("void f() { g(); }", "using pool::g;\nnamespace b = app::backend;\nvoid f() { using app::pool::A; g(); }"),
    ("pool::Link a; Link b;", "app::backend::Link a; backend::Link b;"),
    ('f("one two");', 'f(\n"one "\n"two"); /* Why. */'),
    ("#define A(x) f(x, 1'000)", "#define A(x) \\\n  f(x, 1'000)"),
])
def test_what_a_move_rewrites_is_not_a_change(before, after):
    assert is_same(before, after)


@pytest.mark.parametrize("before, after", [
    ("int a = 1;", "int a = 2;"),
    ('f("pool::a");', 'f("backend::a");'),
    ('f("http://a");', 'f("http://b");'),
    ('f(R"x(" // a)x");', 'f(R"x(" // b)x");'),
    ("f('\"', 1); // \"", "f('\"', 2); // \""),
    ("std::move(a);", "move(a);"),
    ("Link::open();", "open();"),
    ("struct A : B { using B::B; };", "struct A : B { };"),
    ("struct A { struct B; };", "struct A { };"),
    ("using A = pool::B;", "using A = pool::C;"),
    ("namespace { int a; }", "int a;"),
    ("int* a = 0;  // NOLINT(modernize-use-nullptr)", "int* a = 0;"),
])
def test_other_edits_are_changes(before, after):
    assert not is_same(before, after)


def test_a_fresh_clone_lints_its_last_commit_and_ci_lints_the_whole_branch(repository, monkeypatch):
    for name in ("bench/a.cc", "fuzz/b.cc", "tests/c.h"):
        repository.write(name, "int a;\n")
        repository.commit()
    repository.git("update-ref", "refs/remotes/origin/main", "HEAD")
    repository.write("src/untracked.cc", "int a;\n")
    assert repository.changed() == ["src/untracked.cc", "tests/c.h"]
    monkeypatch.setenv("CI", "1")
    assert repository.changed() == ["bench/a.cc", "fuzz/b.cc", "src/untracked.cc", "tests/c.h"]


def test_a_finding_in_an_early_commit_of_a_branch_fails_ci(repository, monkeypatch):
    repository.write("src/a.cc", "int* a = 0;\n")
    repository.commit()
    repository.git("update-ref", "refs/remotes/origin/main", repository.commit())
    monkeypatch.setenv("CI", "1")
    assert repository.tidy() == 1


def test_ci_skips_only_the_commits_that_have_passed_it(repository, monkeypatch, capsys):
    def selection():
        capsys.readouterr()
        assert repository.tidy("--list") == 0
        return capsys.readouterr().out.split()

    monkeypatch.setenv("CI", "1")
    repository.write("src/a.cc", "int* a = 0;\n")
    repository.commit()
    assert repository.tidy() == 1 and repository.tidy(str(repository.root / "src/pool/link.cc")) == 0
    repository.write("src/a.cc", "int* a = nullptr;\n")
    assert repository.tidy() == 0
    repository.git("checkout", "--", "src/a.cc")
    assert selection() == ["src/a.cc"], "a correction that is not committed does not clear the commit"

    repository.write("src/a.cc", "int* a = nullptr;\n")
    repository.commit()
    assert repository.tidy() == 0
    repository.write("src/b.cc", "int* b = 0;\n")
    repository.commit()
    assert selection() == ["src/b.cc"] and repository.tidy() == 1


def test_the_variable_overrides_the_merge_base_which_overrides_the_parent(repository, monkeypatch):
    fork = repository.commit()
    repository.git("update-ref", "refs/remotes/origin/main", fork)
    repository.commit()
    head = repository.commit()
    assert changes.find_base(repository.root) == fork
    monkeypatch.setenv("KVFERRY_TIDY_BASE", "HEAD")
    assert changes.find_base(repository.root) == head
    monkeypatch.setenv("KVFERRY_TIDY_BASE", "missing")
    with pytest.raises(SystemExit, match="not a commit"):
        changes.find_base(repository.root)


def test_a_moved_file_is_unchanged_until_its_code_changes(repository):
    repository.git("mv", "src/pool/link.cc", "src/size.cc")
    moved = LINK.replace("app::pool", "app::backend").replace("Link&", "pool::Link&")
    repository.write("src/size.cc", moved)
    assert repository.changed() == []
    repository.write("src/size.cc", moved.replace("link.size", "link.size + 1"))
    assert repository.changed() == ["src/size.cc"]


def test_a_changed_header_is_linted_without_its_includers(repository, capsys):
    repository.write("src/pool/link.h", "#pragma once\ninline int* none() { return 0; }\n")
    assert repository.changed() == ["src/pool/link.h"]
    assert repository.tidy() == 1
    output = capsys.readouterr().out
    assert "src/pool/link.h:2:29: error: use nullptr" in output and "tidy: 1 findings" in output


def test_one_run_reports_all_findings_of_a_batch_at_their_own_lines(repository, capsys):
    repository.write("src/a.cc", "namespace n { int x; }\nusing n::x;")
    repository.write("src/b.cc", "int divide(int a) {\n  int unused;\n  int zero = 0;\n  return a / zero;\n}\n")
    repository.write("src/c.cc", "int fine;\n")
    repository.write("src/unlisted.cc", "int unlisted;\n")
    assert repository.tidy() == 1
    output = capsys.readouterr().out
    for expected in ("1 batches", "src/a.cc:2:10: error: using decl", "src/b.cc:2:7: error: unused variable",
                     "src/b.cc:4:12: error: Division by zero", "src/unlisted.cc: error: no target"):
        assert expected in output
    assert repository.tidy() == 1
    assert "4 files, 1 cached" in capsys.readouterr().out


def test_sources_that_clash_in_a_batch_are_linted_apart(repository):
    repository.write("src/a.cc", "int main() { return 0; }\n")
    repository.write("src/b.cc", "int main() { return 1; }\n")
    assert repository.tidy() == 0


def test_the_configuration_of_a_folder_applies(repository):
    repository.write("tests/.clang-tidy", "InheritParentConfig: true\nChecks: '-modernize-use-nullptr'\n")
    repository.write("tests/unit/a.cc", "int* a = 0;\n")
    assert repository.tidy() == 0


@pytest.mark.parametrize("edited", ["src/pool/link.cc", "src/pool/link.h", ".clang-tidy"])
def test_the_cache_serves_another_clone_until_an_input_changes(repository, tmp_path, capsys, edited):
    assert repository.tidy(str(repository.root / "src/pool/link.cc")) == 0
    other = Repository(shutil.copytree(repository.root, tmp_path / "other"))
    source = str(other.root / "src/pool/link.cc")
    assert other.tidy(source) == 0 and "1 cached" in capsys.readouterr().out
    other.write(edited, (other.root / edited).read_text() + "\n")
    assert other.tidy(source) == 0 and "0 cached" in capsys.readouterr().out


def test_a_header_is_compiled_alone_when_its_code_or_includes_change(repository, capsys):
    repository.write("src/pool/name.h", "#pragma once\n#include <cstddef>\nstd::size_t length();\n")
    repository.write("src/pool/broken.h", "#pragma once\nstd::size_t width();\n")
    repository.commit()
    repository.commit()
    repository.write("src/pool/broken.h", "// A comment is no change.\n#pragma once\nstd::size_t width();\n")
    assert check_headers.main([], repository.root) == 0
    assert check_headers.main(["--all"], repository.root) == 1
    assert "src/pool/broken.h does not compile alone" in capsys.readouterr().out

    repository.write("src/pool/name.h", "#pragma once\nstd::size_t length();\n")
    assert check_headers.main([], repository.root) == 1
    output = capsys.readouterr().out
    assert "src/pool/name.h does not compile alone" in output and "broken.h" not in output


def test_headers_that_share_a_precompiled_header_get_only_their_own_includes(repository, capsys):
    uses = "std::vector<std::string> names();\n"
    repository.write("src/pool/direct.h", "#include <string>\n#include <vector>\n" + uses)
    repository.write("src/pool/indirect.h", '#include "pool/direct.h"\n' + uses)
    repository.write("src/pool/missing.h", "#include <string>\n" + uses)
    repository.write("src/pool/inactive.h", "#include <string>\n#ifdef OPTION\n#include <vector>\n#endif\n" + uses)
    assert check_headers.main(["--all"], repository.root) == 1
    output = capsys.readouterr().out
    assert "missing.h does not compile alone" in output and "inactive.h does not compile alone" in output
    assert "5 headers, 2 failed" in output


def test_a_tree_without_history_lints_nothing_and_says_so(repository, capsys):
    (repository.root / ".git").rename(repository.root.parent / "history")
    assert repository.tidy("--list") == 0
    printed = capsys.readouterr()
    assert printed.out == "" and "nothing is linted" in printed.err


@pytest.mark.parametrize("name, line", [("tools/releases.txt", "0.1.0 %s\n"), ("tools/lint/passed_commit.txt", "%s\n")])
def test_ci_on_a_new_machine_lints_only_what_follows_the_latest_listed_commit(repository, capsys, monkeypatch, name, line):
    monkeypatch.setenv("CI", "1")
    repository.write("src/pool/released.cc", "int released;\n")
    repository.write(name, line % repository.commit())
    repository.write("src/pool/new.cc", "int added;\n")
    repository.commit()
    assert repository.tidy("--list") == 0 and capsys.readouterr().out == "src/pool/new.cc\n"
