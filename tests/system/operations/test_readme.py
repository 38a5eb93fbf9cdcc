"""The commands of README.md, and those of the manual that run from the repository, as they stand there.

They use fixed ports, so they run in a network namespace of their own, where nothing else listens. Where the kernel does
not let us make one, they run on the host if its ports are free.
"""

import contextlib
import functools
import os
import re
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from support.process import is_listening, wait_for

ROOT = Path(__file__).resolve().parents[3]
README = ROOT / "README.md"
PROXY = ROOT / "docs/proxy.md"
LUA = ROOT / "docs/lua.md"
STORE = ROOT / "docs/store.md"
sys.path.insert(0, str(ROOT / "tools"))

from check_docs import document_block  # noqa: E402

PORTS = [9115, 9116, 11211, 11212, 11213, 11214, 11215, 11216, 11321, 11322, 11341, 11342, 22121, 22122]
# Who is not root needs a user namespace as well. They stay who they are in it, as memcached behaves differently for root.
AS_USER = [] if os.geteuid() == 0 else ["--map-current-user", "--keep-caps"]
ENTER = ["unshare", "--net", *AS_USER, "--pid", "--fork", "--kill-child"]
LOOPBACK_UP = (
    "import fcntl, os, socket, struct, sys\n"
    "probe = socket.socket()\n"
    "up = struct.pack('16sh14s', b'lo', 1, b'')\n"
    "fcntl.ioctl(probe, 0x8914, up)\n"  # SIOCSIFFLAGS, IFF_UP
    "probe.close()\n"
    "os.execvp(sys.argv[1], sys.argv[1:])\n")


def enter(*command):
    return [*ENTER, "/usr/bin/python3", "-c", LOOPBACK_UP, *command]


@functools.cache
def has_namespaces() -> bool:
    return subprocess.run(enter("true"), capture_output=True, timeout=60).returncode == 0


def taken_ports() -> list:
    return [port for port in PORTS if is_listening(port)]


@pytest.fixture(scope="module", autouse=True)
def needs():
    if os.environ.get("KVFERRY_BUILD", "release") != "release":
        pytest.skip("README.md runs the release build")
    if not (ROOT / "build" / "release" / "kvferry").exists():
        pytest.skip("no release build; the commands would build one")
    if shutil.which("nc") is None:
        pytest.skip("no nc")
    if not has_namespaces() and taken_ports():
        pytest.skip("there is no network namespace, and other programs listen on %s" % taken_ports())


def run_script(script: str, seconds: float = 120) -> str:
    """Runs a script in a fresh namespace; what it started there ends with it."""
    argv = ["bash", "-c", script]
    child = subprocess.Popen(enter(*argv) if has_namespaces() else argv, cwd=ROOT, stdin=subprocess.DEVNULL,
                             stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, start_new_session=True)
    try:
        output, _ = child.communicate(timeout=seconds)
    except subprocess.TimeoutExpired:
        os.killpg(child.pid, signal.SIGKILL)
        output, _ = child.communicate()
        pytest.fail("the commands did not end:\n" + output)
    if not has_namespaces():
        with contextlib.suppress(ProcessLookupError):
            os.killpg(child.pid, signal.SIGKILL)
        wait_for(lambda: not taken_ports(), 60, "the servers have ended")
    assert child.returncode == 0, output
    return output


def wait_port(port: int) -> str:
    return "for _ in $(seq 300); do nc -z 127.0.0.1 %d && break; sleep 0.1; done\n" % port


def check_session(servers: str, block: str):
    """Types the lines of `block` that begin with "$", and expects the others as their output. "..." stands for any lines."""
    commands = "".join(re.findall(r"(?m)^\$ (.*\n)", block))
    shown = re.sub(r"(?m)^\$ .*\n", "", block)
    as_on_a_terminal = 'redis-cli() { command %s --no-raw "$@"; }\n' % (shutil.which("redis-cli") or "valkey-cli")
    output = run_script(as_on_a_terminal + servers + once_connected(commands), 600)
    assert re.fullmatch("(.*\n)*".join(map(re.escape, shown.split("...\n"))), output), output


def start(commands: str, log: str, *ports: int) -> str:
    """Returns a script that runs `commands` in the background and waits until all `ports` accept connections."""
    return "(%s) >build/readme-%s.log 2>&1 &\n" % (commands, log) + "".join(wait_port(port) for port in ports)


def set_and_get(port: int) -> str:
    return "printf 'set a 0 0 1\\r\\nx\\r\\nget a\\r\\nquit\\r\\n' | nc 127.0.0.1 %d\n" % port


def once_connected(client: str) -> str:
    """Returns a script that repeats `client` while it gets errors, and prints its last output.

    A worker that starts before its backend or peer listens refuses requests until it has reconnected.
    """
    return 'for _ in $(seq 300); do answer=$(%s); [[ $answer == *ERR* || $answer == *"(error)"* ]] || break; sleep 0.1; done\necho "$answer"\n' % client


def test_the_quick_start_answers_what_it_says():
    check_session(start(document_block(README, "quick-start"), "quick-start", 11211), document_block(README, "quick-start-client"))


def test_the_proxy_of_the_example_stores_and_reads():
    output = run_script(start(document_block(PROXY, "proxy"), "proxy", 11212, 11213, 22121) + set_and_get(22121))
    assert output.splitlines() == ["STORED", "VALUE a 0 1", "x", "END"]


def test_the_proxy_of_the_example_spreads_similar_keys_over_both_servers():
    servers = start(document_block(PROXY, "proxy"), "spread", 11212, 11213, 22121)
    write = r"{ printf 'set %s 0 0 1\r\nx\r\n' user:{1..100}; printf 'quit\r\n'; } | nc 127.0.0.1 22121"
    count = r"for port in 11212 11213; do printf 'stats\r\nquit\r\n' | nc 127.0.0.1 $port; done"
    output = run_script(servers + once_connected(write) + count)
    items = [int(number) for number in re.findall(r"STAT curr_items (\d+)", output)]
    assert len(items) == 2 and sum(items) == 100 and min(items) >= 40, items


def test_the_quick_start_has_a_dashboard_even_if_its_port_is_taken():
    servers = "nc -lk 127.0.0.1 9115 >/dev/null 2>&1 &\n" + wait_port(9115)
    servers += start(document_block(README, "quick-start"), "dashboard", 9116)
    assert "200 OK" in run_script(servers + "printf 'GET / HTTP/1.0\\r\\n\\r\\n' | nc 127.0.0.1 9116\n")
    assert "http://127.0.0.1:9116/" in (ROOT / "build" / "readme-dashboard.log").read_text()


def test_the_proxy_without_a_file_stores_and_reads():
    servers = start(document_block(README, "backends"), "backends", 11212, 11213, 22121, 9116)
    check_session(servers, document_block(README, "backends-client"))


def test_the_route_answers_what_it_says():
    servers = start(document_block(README, "route"), "route", 11215, 11216, 22122)
    check_session(servers, document_block(README, "route-client"))
    _, printed = (ROOT / "examples/routes.lua").read_text().split("\n", 1)
    assert "```lua\n%s```" % printed in README.read_text()


@pytest.mark.parametrize("flag", ["", "-c"])
@pytest.mark.parametrize("script", ["routes.lua", "lua/zone_failover.lua"])
def test_a_script_in_place_of_a_configuration_prints_the_command_that_runs_it(tmp_path, flag, script):
    file = shutil.copy(ROOT / "examples" / script, tmp_path / "my script.lua")
    said = run_script("! build/release/kvferry %s '%s'" % (flag, file))
    command = "build/release/" + re.search(r"write (kvferry .*)", said)[1] + ",proxy_arg=east" * (script != "routes.lua")
    assert "password" not in said
    assert run_script(start(command, "advice", 22122) + r"printf 'mn\r\nquit\r\n' | nc 127.0.0.1 22122") == "MN\n"


def test_the_durable_store_answers_what_it_says(tmp_path):
    command = document_block(README, "durable").replace("build/data", str(tmp_path / "data"))
    check_session(start(command, "durable", 11214), document_block(README, "durable-client"))
    assert os.listdir(tmp_path / "data")


def test_the_lua_example_stores_and_reads():
    servers = start(document_block(LUA, "lua"), "lua", 11341, 11342, 11321, 11322, 22122)
    output = run_script(servers + once_connected(set_and_get(22122)))
    assert output.splitlines() == ["STORED", "VALUE a 0 1", "x", "END"]


def start_trial(folder: Path) -> str:
    """Returns a script that starts the trial ring in its own process group, as a terminal does, and waits for its addresses."""
    command = document_block(README, "ring").strip()
    return (f"set -m; TMPDIR={folder} {command} >{folder}/out 2>&1 &\n"
            "set +m; trap 'kill -INT -- -$! && wait $!' EXIT\n"
            f"until grep -qs 'files and logs' {folder}/out; do kill -0 $! || exit 1; sleep 0.1; done\n")


def test_the_ring_example_answers_what_it_says(tmp_path):
    check_session(start_trial(tmp_path), document_block(README, "ring-client"))


def test_the_trial_ring_has_a_dashboard_and_ctrl_c_leaves_nothing_even_of_a_killed_node(tmp_path):
    # A server holds the lock on its directory for as long as it runs.
    output = run_script(start_trial(tmp_path) + f"""
        cd {tmp_path}; set -e
        printf 'GET / HTTP/1.0\\r\\n\\r\\n' | nc $(sed -n 's|.*http://\\(.*\\):\\(.*\\)/|\\1 \\2|p' out)
        exec 5<$(echo */*.11/data) 6<$(echo */*.12/data) 7<$(echo */*.13/data)
        locks() {{ for each in 5 6 7; do flock -n $each && echo -n 'free ' || echo -n 'held '; done; }}
        kill -KILL $(awk '/process ids/ {{ print $3 }}' out)
        locks; trap - EXIT; kill -INT -- -$!; wait $!; locks""")
    assert "200 OK" in output and output.endswith("held held held free free free "), output[-300:]
    assert os.listdir(tmp_path) == ["out"] and "127.0.0.12:8102" in (tmp_path / "out").read_text()


def test_the_job_queue_prints_what_it_says():
    check_session("", document_block(README, "ring-jobs"))


def test_the_store_example_stores_and_reads():
    output = run_script(start(document_block(STORE, "store"), "store", 11214) + set_and_get(11214))
    assert output.splitlines() == ["STORED", "VALUE a 0 1", "x", "END"]


def test_check_and_explain_answer():
    output = run_script("set -e\n" + document_block(PROXY, "explain"))
    assert "user:42" in output and "user:43" in output
    assert "alpha" in output and "beta" in output
