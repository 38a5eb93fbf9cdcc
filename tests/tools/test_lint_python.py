"""tools/lint_python.py checks new Python files and leaves the exempt ones alone."""

import shutil
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tools"))

import lint_python  # noqa: E402

UNTYPED = "def twice(number):\n    return 2 * number\n"


def write(root, name, text):
    (root / name).parent.mkdir(parents=True, exist_ok=True)
    (root / name).write_text(text)


@pytest.fixture
def tree(tmp_path):
    for name in (".flake8", "mypy.ini"):
        shutil.copy(ROOT / name, tmp_path)
    write(tmp_path, lint_python.EXEMPT, "# A comment.\ntools/old.py\n")
    write(tmp_path, "tools/old.py", "import os\n" + UNTYPED)
    return tmp_path


def test_exempt_files_and_untyped_tests_pass(tree):
    write(tree, "tests/test_new.py", UNTYPED)
    write(tree, "build/generated.py", "import os\n")
    assert lint_python.main(tree) == 0


def test_one_run_reports_both_tools_and_covers_scripts_without_a_suffix(tree, capfd):
    write(tree, "tests/test_new.py", "import os\n")
    write(tree, "bench/script", "#!/usr/bin/python3\n" + UNTYPED)
    (tree / "bench/script").chmod(0o755)
    assert lint_python.main(tree) == 1
    output = capfd.readouterr().out
    assert "tests/test_new.py:1:1: F401" in output and "bench/script:2: error: Function is missing a type" in output


def test_an_exemption_of_a_deleted_file_fails(tree, capfd):
    (tree / "tools/old.py").unlink()
    assert lint_python.main(tree) == 1
    assert "tools/old.py no longer exists" in capfd.readouterr().out
