"""`cmake --install`, the manual pages and completions, and the Debian packages of tools/package."""

import configparser
import os
import re
import shutil
import subprocess

import pytest

from support.commands import call
from support.kvferry import ROOT, program, run
from support.ports import free_port
from support.process import IS_SANITIZED, Process

PACKAGING = ROOT / "packaging"


def subcommands() -> list:
    """Reads the words from the dispatcher, so that a new one cannot be missing from the documents unnoticed."""
    words = re.findall(r'word == "(\w+)"', (ROOT / "src/server/cli/program.cc").read_text())
    assert "check" in words
    return words


def long_options(text: str) -> set:
    return set(re.findall(r"--[a-z][a-z-]+", text.partition("without effect")[0]))


def documented_words() -> set:
    """Returns all subcommands, their actions and their long options. Two commands list theirs only in --help."""
    words = {*subcommands(), *long_options(run("--help").stdout)}
    for command in set(subcommands()) - {"mcrouter", "memcached"}:
        usage = run(command, "--help").stdout
        words |= long_options(usage)
        for actions in re.findall(rf"^(?:usage:)? +kvferry {command} ([a-z|]+)", usage, re.MULTILINE):
            words |= set(actions.split("|"))
    assert {"convert", "scrub", "--no-wait", "--workers"} <= words
    return words


def words_of(text: str) -> set:
    return set(re.findall(r"[\w-]+", text))


@pytest.fixture(scope="module")
def prefix(tmp_path_factory):
    """An installation from the program's own build folder, or from packaging/ if it has none."""
    folder = tmp_path_factory.mktemp("install")
    rules = program().parent
    if not (rules / "packaging/cmake_install.cmake").exists():
        rules = folder / "rules"
        call("cmake", "-S", PACKAGING, "-B", rules, "-G", "Ninja", f"-DKVFERRY_PROGRAM={program()}")
    call("cmake", "--install", rules, "--prefix", folder / "prefix")
    return folder / "prefix"


@pytest.fixture(scope="module")
def packages(tmp_path_factory):
    """Maps each package's name to its file."""
    if IS_SANITIZED:
        pytest.skip("a program with sanitizers is not packaged")
    folder = tmp_path_factory.mktemp("packages")
    call(ROOT / "tools/package", "--binary", program(), "--output", folder, "--fast")
    return {file.name.partition("_")[0]: file for file in folder.iterdir()}


@pytest.fixture(scope="module")
def unpacked(packages, tmp_path_factory):
    root = tmp_path_factory.mktemp("unpacked")
    for file in packages.values():
        call("dpkg-deb", "--extract", file, root)
    return root


def test_the_installed_program_serves_a_route_of_the_built_in_lua_library(prefix, memcached, wire, cleanup, tmp_path):
    port, routes = free_port(), tmp_path / "routes.lua"
    routes.write_text('pools{ main = { backends = { "127.0.0.1:%d" } } }\nroutes{ default = route_direct{ child = "main" } }\n'
                      % memcached().port)
    server = Process([prefix / "bin/kvferry", "memcached", "-l", f"127.0.0.1:{port}", "-t", "1", "-o",
                      f"proxy_config=routelib,proxy_arg={routes}"], tmp_path / "log", env={}, cwd="/")
    cleanup.add(server.kill)
    server.wait_listening(port)
    wire(port).ask(b"set k 0 0 1\r\nv\r\nget k\r\n", b"STORED\r\nVALUE k 0 1\r\nv\r\nEND\r\n")


def test_installed_examples_work_from_their_own_folder(prefix):
    documents = prefix / "share/doc/kvferry"
    call(prefix / "bin/kvferry", "check", "--strict", "examples/ring/embedded.yml", cwd=documents)
    assert os.access(documents / "examples/ring/demo", os.X_OK) and (documents / "docs/install.md").exists()
    assert (prefix / "share/kvferry/monitoring/alerts.yml").exists()


def test_the_installed_manual_links_only_to_installed_files(prefix):
    documents = prefix / "share/doc/kvferry"
    for page in [documents / "README.md", *documents.glob("docs/**/*.md")]:
        for target in re.findall(r"\]\(([\w./-]+)[#)]", page.read_text()):
            assert (page.parent / target).exists(), "%s links to %s" % (page.name, target)


def test_the_installed_unit_names_the_installed_program_and_has_a_user(prefix, tmp_path):
    unit = prefix / "lib/systemd/system/kvferry.service"
    assert set(re.findall(r"=(\S+/bin/kvferry) ", unit.read_text())) == {str(prefix / "bin/kvferry")}
    assert "kvferry.service" not in call("systemd-analyze", "verify", "--man=no", "--recursive-errors=no", unit)
    users = prefix / "lib/sysusers.d/kvferry.conf"
    assert "Creating user 'kvferry'" in call("systemd-sysusers", "--dry-run", "--root", tmp_path, users)


def test_help_names_every_subcommand_and_action():
    commands = run("--help").stdout.partition("Commands")[2].partition("\n\n")[0]
    assert {word for word in documented_words() if not word.startswith("--")} <= words_of(commands)
    assert all(run(command, "--help").returncode == 0 for command in subcommands())


def test_the_manual_names_every_subcommand_and_option(prefix):
    def rendered(page):
        return call("man", "--warnings", "--no-hyphenation", "-E", "ascii", "-l", prefix / "share/man" / page)
    manual, formats = rendered("man1/kvferry.1"), rendered("man5/kvferry.yml.5")
    assert documented_words() <= words_of(manual)
    assert "troff:" not in manual + formats


def test_the_file_format_page_has_real_keys_and_a_valid_example(tmp_path):
    page = (PACKAGING / "man/kvferry.yml.5").read_text()
    reference = run("config", "keys").stdout
    keys = re.findall(r"^\.TP\n\.BR? (\w+)", page, re.MULTILINE)
    assert keys and all(f"| `{key}` |" in reference for key in keys)
    (tmp_path / "a.yml").write_text(page.partition(".EX\n")[2].partition(".EE")[0].replace("\\-", "-"))
    assert run("check", tmp_path / "a.yml").returncode == 0


def test_bash_completes_every_subcommand_and_option(prefix):
    def offered(*words):
        script = 'source "$0"; COMP_WORDS=(kvferry "$@"); COMP_CWORD=$#; _kvferry; echo "${COMPREPLY[@]}"'
        return set(call("bash", "-c", script, prefix / "share/bash-completion/completions/kvferry", *words).split())
    assert offered("") == {*subcommands(), "help", "version"}
    assert offered("ring", "re") == {"repair", "remove", "restore"}
    assert offered("--io", "") == {"auto", "uring", "epoll"}
    assert offered("check", "") == set()  # bash then completes file names.
    for command in ("mcrouter", "memcached"):
        assert offered(command, "-") <= long_options(run(command, "--help").stdout)
    contexts = [[], *([command] for command in subcommands()), ["ring", "init"], ["ring", "status"], ["ring", "join"],
                ["ring", "restore"], ["ring", "add"], ["pool", "resize"]]
    assert documented_words() <= {word for context in contexts for start in ("", "-") for word in offered(*context, start)}


def test_zsh_completion_parses_and_names_every_subcommand_and_option(prefix):
    file = prefix / "share/zsh/site-functions/_kvferry"
    call("zsh", "-n", file)
    assert documented_words() <= words_of(file.read_text())


@pytest.mark.slow
def test_lintian_finds_no_error(packages):
    # The stand-ins come from one template.
    call("lintian", "--fail-on", "error", packages["kvferry"], packages["kvferry-nutcracker"])


def test_systemd_accepts_the_unit(unpacked, tmp_path):
    text = (unpacked / "lib/systemd/system/kvferry.service").read_text()
    unit = tmp_path / "kvferry.service"
    unit.write_text(text.replace("/usr/bin/kvferry", f"{unpacked}/usr/bin/kvferry"))
    # It exits with 0 after a misspelt setting, but names the unit.
    assert "kvferry.service" not in call("systemd-analyze", "verify", "--man=no", "--recursive-errors=no", unit)


def test_a_purge_keeps_the_state_folder_unless_it_is_empty(tmp_path):
    script = re.sub(r"(?=/(var|run|etc)/)", str(tmp_path), (PACKAGING / "debian/postrm").read_text())
    stubs = "alias deb-systemd-helper=true dpkg-statoverride=true systemctl=true\n"
    data, log = tmp_path / "var/lib/kvferry/orders/CURRENT", tmp_path / "var/log/kvferry/kvferry.log.2.gz"
    for file in (data, log):
        file.parent.mkdir(parents=True)
        file.touch()
    assert "keeping the data in" in call("sh", "-c", stubs + script, "postrm", "purge")
    assert data.exists() and not log.parent.exists()
    shutil.rmtree(data.parent)
    assert call("sh", "-c", stubs + script, "postrm", "purge") == "" and not data.parent.parent.exists()


def test_logrotate_accepts_its_file(unpacked, tmp_path):
    rules = tmp_path / "rules"
    rules.write_text((unpacked / "etc/logrotate.d/kvferry").read_text().replace("su kvferry kvferry", ""))
    rules.chmod(0o644)
    assert "error" not in call("/usr/sbin/logrotate", "--debug", "--state", tmp_path / "state", rules)


def test_the_units_command_serves_the_default_configuration_on_loopback(unpacked, tmp_path, cleanup, wire, redis_wire):
    text = (unpacked / "etc/kvferry/kvferry.yml").read_text()
    assert set(re.findall(r"^[^#\n]*?([\d.]{7,}):\d+", text, re.MULTILINE)) == {"127.0.0.1"}
    ports = {port: free_port() for port in ("11311", "6479", "9115")}
    text = re.sub(r"(?<=:)(11311|6479|9115)\b", lambda match: str(ports[match[0]]), text)
    (tmp_path / "kvferry.yml").write_text(re.sub(r"/(var/\w+|run)/kvferry", str(tmp_path), text))
    unit = configparser.ConfigParser(strict=False, interpolation=None)
    unit.read(unpacked / "lib/systemd/system/kvferry.service")
    command = unit["Service"]["ExecStart"].replace("/usr", f"{unpacked}/usr").replace("/etc/kvferry", str(tmp_path))
    server = Process(command.split(), tmp_path / "output")
    cleanup.add(server.kill)
    server.wait_listening(ports["11311"])
    server.wait_listening(ports["6479"])
    wire(ports["11311"]).ask(b"set k 0 0 1\r\nv\r\n", b"STORED\r\n")
    assert redis_wire(ports["6479"]).command("GET", "k") == b"$1\r\nv\r\n"
    assert server.terminate() == 0


def test_the_stand_ins_are_links_that_take_the_other_programs_options(unpacked):
    assert "This is nutcracker" in call(unpacked / "usr/sbin/nutcracker", "--version")
    assert "--memory-limit" in call(unpacked / "usr/bin/memcached", "--help")
    assert "--async-dir" in call(unpacked / "usr/bin/mcrouter", "--help")
    assert (unpacked / "usr/sbin/dynomite").resolve() == (unpacked / "usr/bin/kvferry").resolve()


@pytest.mark.parametrize("arguments, status, message", [
    (["--build-dir", "/nonexistent"], 1, "there is no program at /nonexistent/kvferry"),
    (["--binary", "/bin/true"], 1, "does not print a version of kvferry"),
    (["--revision", "1 2"], 1, "a revision has only"),
    (["--glibc", "new"], 1, "a version of glibc has the form"),
    (["--colour"], 2, "unknown argument"),
])
def test_the_packaging_tool_explains_wrong_arguments(arguments, status, message):
    done = subprocess.run([ROOT / "tools/package", *arguments], capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == status and message in done.stderr
