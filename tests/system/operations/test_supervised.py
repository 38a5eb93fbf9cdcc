"""The program under a service manager or an orchestrator: notifications, the watchdog, /readyz, shutdown_delay and run_as."""

import ctypes
import os
import pwd
import signal
import socket
import subprocess
import tempfile
import urllib.error
import urllib.request
from pathlib import Path

import pytest

from support.kvferry import program, run, store
from support.ports import free_port
from support.process import Process, is_listening, wait_for

WAIT_SECONDS = 30
PR_SET_CHILD_SUBREAPER = 36
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="only root can change its user")

# A get of "block" opens a FIFO, which holds its worker until the test opens the other end.
BLOCKING_SCRIPT = """
function mcp_config_pools() return {} end
function mcp_config_routes()
    mcp.attach(mcp.CMD_GET, function(request)
        if request:key() == "block" then io.open("%s"):close() end
        return "END\\r\\n"
    end)
end
"""


class Manager:
    """The socket on which a service manager receives notifications."""

    def __init__(self, name: str):
        self.name = name
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.bind(name.replace("@", "\0", 1))

    def next(self) -> bytes:
        self.socket.settimeout(WAIT_SECONDS)
        return self.socket.recv(4096)

    def pending(self) -> list:
        self.socket.setblocking(False)
        messages = []
        try:
            while True:
                messages.append(self.socket.recv(4096))
        except BlockingIOError:
            return messages


@pytest.fixture
def manager(cleanup, monkeypatch):
    with tempfile.TemporaryDirectory() as folder:  # The path of a socket must be short.
        def start(is_abstract=False):
            listener = Manager(("@" if is_abstract else "") + folder + "/notify")
            cleanup.add(listener.socket.close)
            monkeypatch.setenv("NOTIFY_SOCKET", listener.name)
            return listener
        yield start


def wait_for_child_of(pid: int) -> int:
    return int(wait_for(lambda: "".join(file.read_text() for file in Path(f"/proc/{pid}/task").glob("*/children")),
                        WAIT_SECONDS, f"process {pid} has a child"))


def probe(port, path):
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{port}{path}", timeout=WAIT_SECONDS) as answer:
            return answer.status, answer.read()
    except urllib.error.HTTPError as answer:
        return answer.code, answer.read()


@pytest.mark.parametrize("is_abstract", [False, True])
def test_the_manager_learns_of_the_start_and_the_stop(kvferry, manager, is_abstract):
    listener = manager(is_abstract)
    server = kvferry(store())
    assert listener.next() == b"READY=1"
    server.stop()
    assert listener.pending() == [b"STOPPING=1"]


def test_the_manager_is_asked_to_wait_for_long_timeouts(kvferry, manager, tmp_path):
    listener = manager()
    kvferry(store() + "kvferry: {drain_timeout: 100s, store: {snapshot: %s/items, snapshot_timeout: 200s}}\n" % tmp_path).stop()
    assert listener.pending() == [b"EXTEND_TIMEOUT_USEC=230000000", b"READY=1", b"STOPPING=1", b"EXTEND_TIMEOUT_USEC=330000000"]


def test_a_successor_is_the_managers_child_when_it_becomes_the_main_process(kvferry, manager, cleanup):
    """systemd kills any other main process at a stop, without waiting for its drain or its snapshot."""
    prctl = ctypes.CDLL(None).prctl
    assert prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) == 0
    cleanup.add(lambda: prctl(PR_SET_CHILD_SUBREAPER, 0, 0, 0, 0))
    listener = manager()
    server = kvferry(store() + "kvferry: {takeover_socket: %s.takeover, takeover_timeout: 30s}\n" % listener.name)
    assert listener.next() == b"READY=1"
    server.process.child.send_signal(signal.SIGUSR2)
    successor = int(next(notice for notice in iter(listener.next, None) if notice.startswith(b"MAINPID="))[len("MAINPID="):])
    parent = int(Path(f"/proc/{successor}/stat").read_text().rpartition(")")[2].split()[1])
    assert server.process.child.wait(WAIT_SECONDS) == 0
    os.kill(successor, signal.SIGTERM)
    assert os.waitpid(successor, 0)[1] == 0
    assert parent == os.getpid()


def test_an_upgrade_is_refused_if_systemd_would_stop_the_service_with_the_old_process(kvferry, manager, monkeypatch):
    path = manager().name + ".takeover"
    monkeypatch.delenv("NOTIFY_SOCKET")
    kvferry(store() + "kvferry: {takeover_socket: %s}\n" % path, prefix=["sh", "-c", 'SYSTEMD_EXEC_PID=$$ exec "$@"', "sh"])
    done = run("upgrade", path)
    assert done.returncode == 1 and "set Type=notify" in done.stderr


def test_a_signal_to_every_process_of_the_program_does_not_fail_an_upgrade(kvferry, manager, monkeypatch):
    """Log rotation with pkill also reaches the process that waits for the detached successor."""
    monkeypatch.setenv("KVFERRY_TEST_HOOKS", "1")
    monkeypatch.setenv("KVFERRY_TAKEOVER_STOP", "end")
    listener = manager()
    server = kvferry(store() + "kvferry: {takeover_socket: %s.takeover, takeover_timeout: 30s}\n" % listener.name)
    server.process.child.send_signal(signal.SIGUSR2)
    waiting = wait_for_child_of(server.process.pid)
    successor = wait_for_child_of(waiting)
    wait_for(lambda: "T (stopped)" in Path(f"/proc/{successor}/status").read_text(), WAIT_SECONDS, "it is about to commit")
    try:
        os.kill(waiting, signal.SIGUSR1)
        os.kill(successor, signal.SIGCONT)
        assert server.process.child.wait(WAIT_SECONDS) == 0
    finally:
        os.kill(successor, signal.SIGKILL)


@needs_root
@pytest.mark.parametrize("is_main", [True, False], ids=["its child", "an orphan"])
def test_an_upgrade_is_refused_only_for_the_main_child_of_an_init(is_main, cleanup, manager, monkeypatch, tmp_path):
    path = manager().name + ".takeover"
    monkeypatch.delenv("NOTIFY_SOCKET")
    namespace = ["unshare", "--pid", "--fork", "--kill-child", "--mount-proc"]
    if subprocess.run([*namespace, "true"], capture_output=True, check=False).returncode != 0:
        pytest.skip("no PID namespace with its own /proc can be made here")
    (tmp_path / "tini").symlink_to("/bin/sh")
    (tmp_path / "a.yml").write_text(store() + "kvferry: {takeover_socket: %s, takeover_timeout: 30s}\n" % path)
    script = ("" if is_main else "sleep infinity & ") + '"$@" & wait'
    container = Process([*namespace, tmp_path / "tini", "-c", script, "tini", program(), "-c", tmp_path / "a.yml"],
                        tmp_path / "log")
    cleanup.add(container.kill)
    wait_for(lambda: "configuration applied" in container.output() and os.path.exists(path), WAIT_SECONDS, "kvferry has started")
    done = run("upgrade", path)
    assert ("replace the container" in done.stderr, done.returncode) == (is_main, int(is_main)), done.stderr


def test_a_repeated_sigterm_does_not_cost_the_snapshot(kvferry, wire, tmp_path):
    config = store() + "kvferry: {store: {snapshot: %s/items}}\n" % tmp_path
    server = kvferry(config)
    client = wire(server.port(), seconds=WAIT_SECONDS)
    client.ask(b"".join(b"set k%d 0 0 100000 noreply\r\n%s\r\n" % (number, b"v" * 100_000) for number in range(200))
               + b"mn\r\n", b"MN\r\n")
    wait_for(lambda: server.process.child.terminate() or not server.process.is_alive(), WAIT_SECONDS, "the server ends")
    wire(kvferry(config).port()).ask(b"mg k0\r\nmg k199\r\n", b"HD\r\nHD\r\n")


@needs_root
def test_process_1_does_not_lose_a_sigterm_during_its_start(cleanup, tmp_path):
    fifo = tmp_path / "kvferry.yml"
    os.mkfifo(fifo)
    container = Process(["unshare", "--pid", "--fork", "--kill-child", program(), "-c", fifo], tmp_path / "log")
    cleanup.add(container.kill)

    def open_fifo():
        try:
            return os.open(fifo, os.O_WRONLY | os.O_NONBLOCK)
        except OSError:
            if container.output().startswith("unshare:"):
                pytest.skip("no PID namespace can be made here (%s)" % container.output().strip())
            return None
    with open(wait_for(open_fifo, WAIT_SECONDS, "kvferry reads its configuration"), "w") as file:
        os.kill(int(Path(f"/proc/{container.pid}/task/{container.pid}/children").read_text()), signal.SIGTERM)
        file.write(store())
    assert container.child.wait(WAIT_SECONDS) == 0, container.output()


def test_a_failed_start_is_not_reported_as_ready(manager):
    listener = manager()
    with socket.create_server(("127.0.0.1", 0)) as taken:
        assert run("--listen", "127.0.0.1:%d" % taken.getsockname()[1]).returncode == 1
    assert listener.pending() == []


def test_a_missing_socket_is_logged(kvferry, monkeypatch, tmp_path):
    monkeypatch.setenv("NOTIFY_SOCKET", str(tmp_path / "none"))
    kvferry(store()).wait_log("cannot notify the service manager.*NOTIFY_SOCKET")


def test_keep_alives_stop_while_one_worker_is_stuck(scripted, manager, wire, tmp_path):
    listener, fifo = manager(), tmp_path / "fifo"
    os.mkfifo(fifo)
    server = scripted(BLOCKING_SCRIPT % fifo, workers=2, env={"WATCHDOG_USEC": "400000"})
    assert [listener.next() for _ in range(3)] == [b"READY=1", b"WATCHDOG=1", b"WATCHDOG=1"]

    client = wire(server.port(), seconds=WAIT_SECONDS)
    client.send(b"get block\r\n")

    def is_silent():
        """On a busy machine a healthy worker may miss a round too, so this waits for several."""
        listener.socket.settimeout(1)
        try:
            return not listener.socket.recv(4096)
        except TimeoutError:
            return True
    try:
        wait_for(is_silent, WAIT_SECONDS, "the keep-alives stop")
        server.wait_log("a worker does not respond", WAIT_SECONDS)
    finally:
        fifo.write_bytes(b"")
    client.expect(b"END\r\n")
    assert listener.next() == b"WATCHDOG=1"


def test_the_watchdog_of_another_process_is_not_served(kvferry, manager, monkeypatch, wire):
    listener = manager()
    monkeypatch.setenv("WATCHDOG_USEC", "4000")
    monkeypatch.setenv("WATCHDOG_PID", str(os.getpid()))
    server = kvferry(store())
    wire(server.port()).expect_silence()
    server.stop()
    assert listener.pending() == [b"READY=1", b"STOPPING=1"]


def test_a_stopping_server_turns_unready_first_and_keeps_serving(kvferry, wire):
    admin = free_port()
    server = kvferry(store() + "kvferry:\n  shutdown_delay: 1h\n  admin: {listen: 127.0.0.1:%d, token: t}\n" % admin)
    assert probe(admin, "/readyz") == (200, b"ready\n")
    assert probe(admin, "/metrics")[0] == 401

    server.process.child.send_signal(signal.SIGTERM)
    wait_for(lambda: probe(admin, "/readyz") == (503, b"stopping\n"), WAIT_SECONDS, "/readyz fails")
    assert probe(admin, "/healthz") == (200, b"ok\n")
    client = wire(server.port())
    client.ask(b"get k\r\nset k 0 0 2\r\na", b"END\r\n")

    # The second signal ends only the delay, so the unfinished request still gets its reply.
    server.process.child.send_signal(signal.SIGTERM)
    wait_for(lambda: not is_listening(server.port()), WAIT_SECONDS, "the listener closes")
    assert probe(admin, "/healthz") == (503, b"draining\n")
    assert probe(admin, "/readyz")[0] == 503
    client.ask(b"b\r\n", b"STORED\r\n")
    assert server.process.child.wait(WAIT_SECONDS) == 0


def test_the_delay_ends_by_itself(kvferry):
    server = kvferry(store() + "kvferry: {shutdown_delay: 100ms}\n")
    server.stop()
    assert server.log().index("not ready") < server.log().index("draining")


@needs_root
def test_run_as_drops_root_before_any_file_is_made(kvferry, wire):
    nobody = pwd.getpwnam("nobody")
    with tempfile.TemporaryDirectory() as folder:
        os.chown(folder, nobody.pw_uid, nobody.pw_gid)
        server = kvferry(store() + "kvferry: {run_as: nobody, store: {snapshot: %s/items}}\n" % folder)
        wire(server.port()).ask(b"set k 0 0 1\r\nv\r\n", b"STORED\r\n")
        for thread in Path(f"/proc/{server.process.pid}/task").iterdir():
            status = dict(line.split(":", 1) for line in (thread / "status").read_text().splitlines())
            assert set(status["Uid"].split()) == {str(nobody.pw_uid)}
            assert set(status["Gid"].split()) == {str(nobody.pw_gid)}
            assert (status["Groups"].split(), int(status["CapPrm"], 16)) == ([], 0)
        server.stop()
        assert {file.stat().st_uid for file in Path(folder).iterdir()} == {nobody.pw_uid}
        assert "has no effect" not in server.log()


@needs_root
@pytest.mark.parametrize("is_memcached", [False, True], ids=["run_as", "memcached -u"])
def test_the_pid_file_is_written_in_a_folder_of_roots(is_memcached):
    with tempfile.TemporaryDirectory() as folder:
        os.chmod(folder, 0o755)
        pid_file, config = Path(folder, "pid"), Path(folder, "a.yml")
        config.write_text(store() + "kvferry: {run_as: nobody}\n")
        flags = ["memcached", "-l", "127.0.0.1:-1", "-u", "nobody", "-P"] if is_memcached else ["-c", config, "-p"]
        done = run(*flags, pid_file, "-d")
        assert done.returncode == 0 and "cannot write" not in done.stderr
        os.kill(int(pid_file.read_text()), signal.SIGTERM)
        wait_for(lambda: pid_file.read_text() == "", WAIT_SECONDS, "the daemon empties the file that it cannot remove")


@needs_root
def test_run_as_refuses_an_unknown_user(tmp_path):
    file = tmp_path / "a.yml"
    file.write_text(store() + "kvferry: {run_as: no-such-user}\n")
    done = run("-c", file)
    assert (done.returncode, done.stderr) == (1, "kvferry: run_as: there is no user 'no-such-user'\n")


def test_run_as_needs_a_restart(kvferry):
    server = kvferry(store())
    server.reload(store() + "kvferry: {run_as: nobody}\n")
    server.wait_log("'run_as' cannot change", WAIT_SECONDS)
