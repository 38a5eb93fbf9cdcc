"""./run on a system without apt. Scripts stand in for the build tools."""

import shutil
import subprocess
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


def run(folder, missing_modules="none", tools=("c++", "cmake", "ninja")):
    for name in ("run", "tools/install.sh", "tools/check_requirements.sh"):
        (folder / name).parent.mkdir(exist_ok=True)
        shutil.copy(ROOT / name, folder / name)
    scripts = {"build/release/kvferry": "echo started", "bin/pkg-config": "case $2 in %s) exit 1; esac" % missing_modules,
               **{"bin/" + tool: "" for tool in tools}}
    for name, text in scripts.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text("#!/bin/sh\n%s\n" % text)
        (folder / name).chmod(0o755)
    # With no other program on the PATH, an attempt to change the system would print an error.
    (folder / "bin/dirname").symlink_to(shutil.which("dirname"))
    return subprocess.run([folder / "run", "version"], env={"PATH": folder / "bin"}, capture_output=True, text=True,
                          timeout=60, check=False)


def test_it_goes_on_silently_if_all_is_there(tmp_path):
    done = run(tmp_path, "lua5.4|lua-5.4|lua54")
    assert (done.returncode, done.stdout, done.stderr) == (0, "started\n", "")


def test_it_names_only_the_missing_packages(tmp_path):
    done = run(tmp_path, "yaml-0.1", ("c++", "cmake"))
    assert (done.returncode, done.stdout) == (1, "")
    assert [line.split(maxsplit=1)[1] for line in done.stderr.splitlines()[1:]] == [
        "dnf install ninja-build libyaml-devel", "pacman -S --needed ninja libyaml", "apk add samurai yaml-dev"]


def test_it_names_the_toolchain_if_apt_has_all_packages_but_cmake_is_missing(tmp_path):
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin/dpkg-query").write_text("#!/bin/sh\necho installed\n")
    (tmp_path / "bin/dpkg-query").chmod(0o755)
    done = run(tmp_path, tools=("c++", "apt-get", "uname"))
    assert (done.returncode, done.stdout) == (1, "") and "tools/install_toolchain.sh" in done.stderr


def test_it_names_an_optional_package_and_goes_on(tmp_path):
    done = run(tmp_path, "rocksdb")
    assert done.stdout == "started\n" and "optional" in done.stderr and "apk add rocksdb-dev\n" in done.stderr
