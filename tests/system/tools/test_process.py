"""kvferry as a process: the background, start errors, warnings, and a standard error that nobody reads."""

import json
import os
import signal
import socket
import subprocess
import urllib.request

import pytest

from support.kvferry import program, run
from support.ports import free_port
from support.process import is_listening, wait_for
from support.wire import Wire

USER = ["-u", "root"] if os.geteuid() == 0 else []
OPEN_TO_ALL = """kvferry:
  log: {file: "%s", format: json}
  users: ["user ops on >password allkeys +@all"]
cache: {protocol: store, listen: {address: "127.0.0.1:%d", protocol: redis}}
"""


@pytest.fixture(name="start")
def fixture_start(cleanup):
    def start(port, *args, **options):
        child = subprocess.Popen([program(), *map(str, args)], **options)
        cleanup.add(child.wait)
        cleanup.add(child.kill)
        wait_for(lambda: is_listening(port), 20, "kvferry listens")
        return child
    return start


def test_a_daemon_that_cannot_start_says_why_and_fails(tmp_path):
    log = tmp_path / "log"
    with socket.create_server(("127.0.0.1", 0)) as taken:
        address = "127.0.0.1:%d" % taken.getsockname()[1]
        for args in (["--listen", address, "-o", log], ["memcached", "-l", address, *USER]):
            done = run(*args, "-d")
            assert done.returncode == 1 and "in use" in done.stderr
    assert "in use" in log.read_text()
    done = run("-d", "-c", tmp_path / "none.yml", "-o", log)
    assert done.returncode == 1 and "none.yml" in done.stderr and "none.yml" in log.read_text()


def test_a_daemon_is_ready_when_the_command_returns(tmp_path):
    port, pid_file = free_port(), tmp_path / "pid"
    args = ["-d", "--listen", "127.0.0.1:%d" % port, "-p", pid_file]
    assert run(*args).returncode == 0
    pid = int(pid_file.read_text())
    try:
        assert is_listening(port)
        assert run(*args).returncode == 1 and int(pid_file.read_text()) == pid
    finally:
        os.kill(pid, signal.SIGTERM)
    wait_for(lambda: not pid_file.exists(), 20, "the daemon ends")


def test_a_pid_file_that_cannot_be_written_is_reported(kvferry, tmp_path):
    server = kvferry("cache: {protocol: store, listen: '127.0.0.1:0'}\n", "-p", tmp_path / "none" / "pid")
    server.wait_log("cannot write the pid file.*No such file")


def test_warnings_are_lines_of_the_log_at_the_start_and_at_a_reload(start, tmp_path):
    port, file, log = free_port(), tmp_path / "users.yml", tmp_path / "log"
    file.write_text(OPEN_TO_ALL % (log, port))
    child = start(port, "-c", file, stderr=subprocess.PIPE)
    child.send_signal(signal.SIGHUP)
    wait_for(lambda: log.read_text().count("W42") == 2, 20, "the log has the warning twice")
    child.terminate()
    assert child.communicate(timeout=20)[1] == b""
    warning = next(line for line in map(json.loads, log.read_text().splitlines()) if line.get("code") == "W42")
    assert warning["level"] == "warning" and warning["at"].startswith(str(file))


@pytest.mark.parametrize("reader", ["gone", "stalled"])
@pytest.mark.parametrize("log", [[], ["-o", "/dev/stderr"]], ids=["stderr", "file"])
def test_the_reader_of_the_log_cannot_stop_the_server(reader, log, start, tmp_path):
    port, admin, file = free_port(), free_port(), tmp_path / "store.yml"
    file.write_text("kvferry: {admin: {listen: '127.0.0.1:%d'}}\n"
                    "cache: {protocol: store, listen: '127.0.0.1:%d'}\n" % (admin, port))
    child = start(port, "-c", file, *log, stderr=subprocess.PIPE)
    if reader == "gone":
        child.stderr.close()

    def get(path):
        with urllib.request.urlopen("http://127.0.0.1:%d%s" % (admin, path), timeout=10) as response:
            return response.read()

    with Wire(port) as client:
        def loses_lines():
            # Each of these commands is logged, and together they fit into the log's queue.
            client.ask(b"verbosity 0\r\n" * 500, b"OK\r\n" * 500)
            return json.loads(get("/stats.json"))["process"]["log_lines_lost"] > 0
        wait_for(loses_lines, 60, "lines are lost")
    assert get("/healthz") == b"ok\n"
    child.terminate()
    assert child.wait(20) == 0
    child.stderr.close()


def test_a_slow_reader_gets_whole_lines(start):
    port = free_port()
    for log in ([], ["-o", "/dev/stderr"]):
        child = start(port, "--listen", "127.0.0.1:%d" % port, *log, stderr=subprocess.PIPE)
        with Wire(port) as client:
            client.ask(b"verbosity 0\r\n" * 3000, b"OK\r\n" * 3000)
        child.terminate()
        lines = child.communicate(timeout=20)[1].splitlines()
        assert sum(line.endswith(b'command="verbosity 0"') for line in lines) == 3000
        assert lines[-1].endswith(b"app: ended")


def test_closed_standard_streams_are_not_reused(start):
    port = free_port()
    child = start(port, "--listen", "127.0.0.1:%d" % port, preexec_fn=lambda: os.closerange(0, 3))
    assert [os.readlink("/proc/%d/fd/%d" % (child.pid, number)) for number in range(3)] == ["/dev/null"] * 3
