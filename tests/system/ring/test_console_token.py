"""A node with an admin token obeys only those who have it, and the commands hand it to nobody else."""

import http.server
import os
import socket
import tempfile
import threading
import urllib.error
import urllib.request
from pathlib import Path

import pytest

from support import namespaces
from support.accounts import NOBODY, need_root, run_as_nobody
from support.kvferry import program, run
from support.ports import free_port
from support.process import Process
from support.releases import OLD_BINARY, needs_release

TOKEN = "sesame-of-the-admin"
WAIT_SECONDS = 60
CHANGES = ["/setloglevel/7", "/loglevelup", "/logleveldown", "/historeset", "/set_consistency/read/dc_one", "/state/standby",
           "/peer/reset/all", "/set_timeout_factor/2", "/read_repairs/disable", "/convergence/repair",
           "/convergence/forced_leave", "/convergence/forced_failover/dc1", "/convergence/data/1/profile"]


class Node:
    """A ring of one node. Its token is in the file `token`, in the variable TOKEN, or wherever `source` says."""

    def __init__(self, folder, cleanup, source="file:token", console=None, binary=None):
        self.console, self.token_file = console or f"127.0.0.1:{free_port()}", folder / "token"
        self.token_file.write_text(TOKEN + "\n")
        self.token_file.chmod(0o600)
        (folder / "node.yml").write_text(
            f"ring: {{datacenter: dc1, rack: a, tokens: '0', listen: '127.0.0.1:{free_port()}', convergence: on,\n"
            f"  dyn_listen: '127.0.0.1:{free_port()}', stats_listen: '{self.console}', store: memory}}\n"
            "memory: {protocol: store}\n"
            f"kvferry: {{workers: 1, admin: {{listen: '127.0.0.1:0', token: '{source}'}}}}\n")
        self.process = Process([binary or program(), "-c", "node.yml"], folder / "log", {"TOKEN": TOKEN}, cwd=folder)
        cleanup.add(self.process.kill)
        done = run("ring", "status", "--wait", WAIT_SECONDS, self.console, seconds=2 * WAIT_SECONDS)
        assert done.returncode == 0, self.process.output()

    def status_of(self, path: str, body=None, token="") -> int:
        fields = {"Authorization": "Bearer " + token} if token else {}
        try:
            with urllib.request.urlopen(urllib.request.Request(f"http://{self.console}{path}", body, fields)) as response:
                return response.status
        except urllib.error.HTTPError as error:
            return error.code


def succeeds(*words):
    done = run("ring", *words, seconds=WAIT_SECONDS)
    assert done.returncode == 0, done.stderr


def test_each_change_needs_the_token_and_a_local_read_does_not(tmp_path, cleanup):
    node = Node(tmp_path, cleanup)
    assert {node.status_of(path, b"{}", token) for path in CHANGES for token in ("", "wrong")} == {401}
    assert {node.status_of(path) for path in CHANGES if not path.startswith("/convergence")} == {401}
    assert {node.status_of(path) for path in ("/ping", "/info", "/metrics", "/convergence", "/state/get_state")} == {200}
    assert node.status_of("/loglevelup", token=TOKEN) == 200


@pytest.mark.parametrize("source", ["file:token", "env:TOKEN", TOKEN])
@pytest.mark.parametrize("is_unix", [False, True])
def test_the_commands_find_the_token(tmp_path, cleanup, source, is_unix):
    node = Node(tmp_path, cleanup, source, str(tmp_path / "c") if is_unix else None)
    succeeds("repair", node.console)
    succeeds("backup", node.console, tmp_path / "ring.kvb")
    succeeds("restore", node.console, tmp_path / "ring.kvb")


def test_the_commands_find_the_token_in_force_before_and_after_a_reload(tmp_path, cleanup):
    node = Node(tmp_path, cleanup)
    node.token_file.write_text("the-next-token\n")
    succeeds("repair", node.console)
    assert "not this node's" in run("ring", "repair", "--token-file", node.token_file, node.console).stderr
    assert run("reload", node.process.pid).returncode == 0
    succeeds("repair", node.console)
    assert node.status_of("/loglevelup", token=TOKEN) == 401


def test_another_account_operates_the_node_only_if_it_can_read_the_token(cleanup):
    need_root()
    folder = tempfile.TemporaryDirectory()  # Other accounts cannot enter the folders of pytest.
    cleanup.add(folder.cleanup)
    os.chmod(folder.name, 0o755)
    node = Node(Path(folder.name), cleanup)
    assert run_as_nobody("ring", "status", node.console).returncode == 0
    done = run_as_nobody("ring", "scrub", node.console)
    assert done.returncode == 1 and "needs its admin token" in done.stderr
    os.chown(node.token_file, 0, 4242)
    node.token_file.chmod(0o640)
    assert run_as_nobody("ring", "scrub", node.console, groups=[4242]).returncode == 0


def test_another_host_must_be_given_the_token_even_to_read(tmp_path, cleanup):
    if refusal := namespaces.refusal():
        pytest.skip(f"no namespaces can be made here ({refusal})")
    network = namespaces.Network(2)
    cleanup.add(network.close)
    with network.hosts[0].entered():
        node = Node(tmp_path, cleanup, console=network.hosts[0].address + ":22222")
        succeeds("repair", node.console)
    with network.hosts[1].entered():
        assert [node.status_of(path) for path in ("/ping", "/convergence", "/token_files")] == [200, 401, 401]
        for verb in ("status", "repair"):
            assert "--token-file" in run("ring", verb, node.console).stderr
            succeeds(verb, "--token-file", node.token_file, node.console)


class FalseConsole(http.server.BaseHTTPRequestHandler):
    """Demands a token, names the server's `files` for it, and records what arrives."""

    def do_GET(self):  # pylint: disable=invalid-name
        self.server.received.append(str(self.headers))
        is_list = self.path == "/token_files"
        body = self.server.files.encode() if is_list else b""
        self.send_response(200 if is_list else 401)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


def start_false_console(account: int, files: str, cleanup):
    server = http.server.HTTPServer(("127.0.0.1", 0), FalseConsole, bind_and_activate=False)
    server.socket.close()
    os.seteuid(account)  # A socket belongs to the account that has made it.
    try:
        server.socket = socket.create_server(("127.0.0.1", 0))
    finally:
        os.seteuid(0)
    server.files, server.received = files, []
    threading.Thread(target=server.serve_forever, args=(0.01,)).start()
    cleanup.add(server.server_close)
    cleanup.add(server.shutdown)
    return server


@pytest.mark.parametrize("account, is_named, knows_file, gets_token", [
    (0, False, True, True), (0, True, False, True),
    pytest.param(0, False, False, False, id="a tunnel to another host"),
    pytest.param(NOBODY, False, True, False, id="another account names the file"),
    pytest.param(NOBODY, True, False, False, id="another account holds the port")])
def test_the_token_goes_only_to_a_port_whose_owner_could_read_it(tmp_path, cleanup, account, is_named, knows_file, gets_token):
    need_root()
    file = tmp_path / "token"
    file.write_text(TOKEN)
    file.chmod(0o644)
    status = file.stat()
    seconds, nanos = divmod(status.st_ctime_ns + (not knows_file), 10**9)
    server = start_false_console(account, f"{status.st_ino}:{seconds}.{nanos} {file}\n", cleanup)
    done = run("ring", "repair", *["--token-file", file] * is_named, "127.0.0.1:%d" % server.socket.getsockname()[1])
    assert done.returncode != 0 and (TOKEN in "".join(server.received)) == gets_token, done.stderr
    assert ("belongs to user %d" % NOBODY in done.stderr) == (account == NOBODY)


@needs_release()
def test_the_commands_operate_a_node_of_the_previous_release(tmp_path, cleanup):
    node = Node(tmp_path, cleanup, binary=OLD_BINARY)
    succeeds("repair", node.console)
    succeeds("backup", "--token-file", node.token_file, node.console, tmp_path / "ring.kvb")
