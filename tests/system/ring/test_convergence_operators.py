"""What operators see and command of a ring that converges: `kvferry ring status` and its siblings, /convergence and the metrics.

A scripted console plays the situations that a real node shows only briefly, or never.
"""

import copy
import http.server
import json
import os
import pty
import socketserver
import subprocess
import threading
import urllib.error
import urllib.request

import pytest

from support.kvferry import ROOT, program
from support.ports import free_port
from support.process import wait_for
from support.redis import request
from support.ring import Ring

SECONDS = 120
KEYS = 200
CONVERGING = {"convergence": "on", "read_consistency": "DC_QUORUM", "write_consistency": "DC_QUORUM"}
SERVING = json.loads((ROOT / "fuzz/corpus/convergence_report/on").read_text())
SERVING.update({job: {"running": False, "done": 0, "total": 0, "runs": 0} for job in ("repair", "recovery", "scrub", "handover")})
SILENCE = object()


def ring_command(*words, **options):
    options = {"stdout": subprocess.PIPE, **options}
    return subprocess.run([program(), "ring", *map(str, words)], stderr=subprocess.PIPE, text=True, timeout=SECONDS, **options)


def address_of(node) -> str:
    return "127.0.0.1:%d" % node.console_port


def post(node, path: str, **headers):
    """Returns the status and the body."""
    posted = urllib.request.Request("http://" + address_of(node) + path, method="POST", headers=headers)
    try:
        with urllib.request.urlopen(posted, timeout=SECONDS) as response:
            return response.status, response.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()


def report(**changes) -> dict:
    return {**copy.deepcopy(SERVING), **changes}


def running(done: int, total: int) -> dict:
    return {"running": True, "done": done, "total": total, "runs": 0}


class ScriptedConsole(http.server.BaseHTTPRequestHandler):
    """Answers each GET with the next of the server's `reports`, and repeats the last one."""

    def do_GET(self):
        reports = self.server.reports
        body = reports.pop(0) if len(reports) > 1 else reports[0]
        if body is SILENCE:
            self.rfile.read()  # It ends when the client gives up.
            return
        self.answer(*(body if isinstance(body, tuple) else (200, json.dumps(body))))

    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.server.posts.append(self.path)
        self.answer(*self.server.verdict)

    def answer(self, status: int, body: str):
        self.wfile.write(b"HTTP/1.0 %d Scripted\r\n\r\n%s" % (status, body.encode()))


@pytest.fixture
def console(cleanup):
    """console(*reports) starts a scripted console. A report is a dictionary, a status and a body, or SILENCE."""
    def start(*reports, verdict=(200, "OK\r\n"), path=None):
        if path:
            server = socketserver.UnixStreamServer(str(path), ScriptedConsole)
        else:
            server = socketserver.TCPServer(("127.0.0.1", 0), ScriptedConsole)
        server.address = str(path) if path else "127.0.0.1:%d" % server.server_address[1]
        server.reports, server.verdict, server.posts = list(reports), verdict, []
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        cleanup.add(server.server_close)
        cleanup.add(server.shutdown)
        return server
    return start


def test_the_exit_status_of_status_is_the_health(console):
    done = ring_command("status", console(SERVING).address)
    assert (done.returncode, done.stderr) == (0, "")
    assert done.stdout.splitlines()[1].split()[:6] == ["dc1/a/0", "*", "127.0.0.1:8101", "serving", "1.5", "s"]
    blocked = report(state="recovering", blocked_by="start dc1/b/0")
    done = ring_command("status", console(blocked).address)
    assert done.returncode == 1 and "\nblocked: start dc1/b/0\nnext: " in done.stdout
    done = ring_command("status", "--json", console(blocked).address)
    assert done.returncode == 1 and json.loads(done.stdout) == blocked


def test_the_console_may_be_a_unix_socket(console, tmp_path_factory):
    assert ring_command("status", console(SERVING, path=tmp_path_factory.mktemp("unix") / "console").address).returncode == 0


@pytest.mark.parametrize("answer, cause", [((404, "no such path\nand more"), "status 404: no such path;"),
                                           ((200, "<html>"), "not a JSON object"), (report(state=7), "no valid 'state'")])
def test_another_kind_of_server_gets_no_command(console, answer, cause):
    server = console(answer)
    done = ring_command("leave", server.address)
    assert done.returncode == 3 and server.posts == []
    assert cause in done.stderr and server.address in done.stderr and "stats_listen" in done.stderr


def test_a_node_that_is_not_running_is_reported():
    done = ring_command("status", "127.0.0.1:%d" % free_port())
    assert done.returncode == 3
    assert "Connection refused" in done.stderr and "check that the node is running" in done.stderr


@pytest.mark.parametrize("words, message", [
    (["remove"], "give the member to remove"), (["status", "nowhere"], "ADDRESS must be host:port"),
    (["status", "--no-wait", "a:1"], "no option '--no-wait'"), (["repair", "--json", "a:1"], "no option '--json'"),
    (["leave", "a:1", "b:1"], "unexpected argument 'b:1'"), (["remove", "127.0.0.1:22222"], "give the member to remove")])
def test_a_wrong_command_line_is_explained(tmp_path, words, message):
    done = ring_command(*words, cwd=tmp_path)
    assert done.returncode == 2 and message in done.stderr and "usage:" in done.stderr
    assert done.stderr.count("\n") == 2, "the cause, and one line of usage"


def test_a_file_may_have_the_name_of_a_command(console, tmp_path):
    (tmp_path / "status").write_text((ROOT / "examples/ring/a1.yml").read_text())
    for more in ([], [ROOT / "examples/ring/b1.yml"], ["--remove", "127.0.0.2:8101"]):
        done = ring_command("status", *more, cwd=tmp_path)
        assert done.returncode == 0 and done.stdout.startswith("3 nodes, 2 racks"), done.stderr
    assert ring_command("status", "--json", console(SERVING).address, cwd=tmp_path).stdout.startswith("{")


# The command polls five times a second, and names an obstacle that has lasted for two seconds.
REPAIR = [SERVING, *[report(repair=running(1, 4), blocked_by="dc1/b/0 is down \x1b[2J")] * 12, (503, ""),
          report(repair=running(3, 4)), report(repair={**running(4, 4), "running": False, "runs": 1})]


def test_progress_is_plain_lines_in_a_pipe(console):
    server = console(*REPAIR)
    done = ring_command("repair", server.address)
    assert (done.returncode, server.posts) == (0, ["/convergence/repair"])
    lines = done.stdout.splitlines()
    progress = "repair: 25 % (1 of 4 segments), keys copied: 0"
    assert lines[:3] == [progress, "blocked: dc1/b/0 is down \\x1b[2J", progress + " (blocked)"]
    assert lines[-1] == "repair: finished; keys copied to dc1/a/0: 0"
    assert "\x1b" not in done.stdout


def test_progress_is_one_line_on_a_terminal(console, cleanup):
    screen, terminal = pty.openpty()
    cleanup.add(lambda: os.close(screen))
    cleanup.add(lambda: os.close(terminal))
    assert ring_command("repair", console(*REPAIR).address, stdout=terminal, env={**os.environ, "TERM": "xterm"}).returncode == 0
    shown = b""
    while not shown.endswith(b"dc1/a/0: 0\r\n"):
        shown += os.read(screen, 4096)
    assert b"\r\x1b[Krepair: 75 % (3 of 4 segments)" in shown
    assert shown.count(b"\n") == 2


def test_a_command_waits_for_a_node_that_pauses(console):
    """Two requests without an answer take ten seconds, which a DEL of a million keys can take on a busy machine."""
    done = ring_command("repair", console(*REPAIR[:2], SILENCE, SILENCE, *REPAIR[2:]).address)
    assert (done.returncode, done.stderr) == (0, "") and "repair: the node does not answer" in done.stdout


def test_a_refusal_is_passed_on(console):
    server = console(SERVING, verdict=(409, "dc1/b/0 is leaving; wait until it has left\n"))
    done = ring_command("remove", server.address, "dc 1/a/0")
    assert (done.returncode, server.posts) == (1, ["/convergence/remove/dc%201/a/0"])
    assert done.stderr.endswith(" refused the command: dc1/b/0 is leaving; wait until it has left\n")


def test_no_wait_returns_while_the_job_runs(console):
    server = console(SERVING, report(state="leaving"))
    done = ring_command("leave", "--no-wait", server.address)
    assert (done.returncode, server.posts) == (0, ["/convergence/leave"])
    assert "kvferry ring status " + server.address in done.stdout


@pytest.mark.parametrize("state, posts", [("recovering", []), ("left", ["/convergence/join"])])
def test_join_sends_its_command_only_to_a_node_that_is_no_member(console, state, posts):
    server = console(report(state=state), report(state="recovering", recovery=running(1, 2)), SERVING)
    done = ring_command("join", server.address)
    assert (done.returncode, server.posts) == (0, posts)
    assert done.stdout == "join: recovering, 50 % (1 of 2 segments), records: 1\njoin: dc1/a/0 is serving; records: 1\n"


def test_a_node_without_convergence_names_the_key_that_turns_it_on(tmp_path, io):
    with Ring(tmp_path, io, {"dc1/a": 1}) as ring:
        node = ring.nodes[0]
        assert json.loads(node.console("/convergence"))["convergence"] == "off"
        assert "kvferry_ring_convergence_state" not in node.console("/metrics")
        status, body = post(node, "/convergence/repair")
        assert status == 409 and "convergence: on" in body
        for verb in ("status", "repair"):
            done = ring_command(verb, address_of(node))
            assert done.returncode == 3 and "convergence: on" in done.stderr


def succeed(*words) -> str:
    done = ring_command(*words)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def wait_healthy(ring):
    for node in ring.nodes:
        if node.server:
            wait_for(lambda: ring_command("status", address_of(node)).returncode == 0, SECONDS, "the ring is healthy")


def wait_state(node, member: str, state: str):
    def states():
        return {one["name"]: one["state"] for one in json.loads(node.console("/convergence"))["members"]}
    wait_for(lambda: states()[member] == state, SECONDS, "%s is %s" % (member, state))


def fill(ring):
    wait_healthy(ring)
    ring.nodes[0].client().ask(b"".join(request("SET", "key:%d" % n, "v") for n in range(KEYS)), b"+OK\r\n" * KEYS)


def kill(node):
    node.server.process.kill()
    node.server = None


def size_of(node) -> int:
    return node.store.client().value("DBSIZE")


def test_an_operator_watches_repairs_and_scrubs_a_ring(tmp_path, io):
    with Ring(tmp_path, io, {"dc1/a": 1, "dc1/b": 1, "dc1/c": 1}, **CONVERGING) as ring:
        first, _, last = ring.nodes
        fill(ring)
        assert "repair: finished" in succeed("repair", address_of(last))
        assert size_of(last) == KEYS
        last.store.client().value("SET", "key:0", "changed directly")
        assert "keys that differed: 1," in succeed("scrub", address_of(last))
        wait_for(lambda: last.store.client().value("GET", "key:0") == b"v", SECONDS, "the scrub has mended the key")

        metrics = last.metrics()
        assert metrics['kvferry_ring_convergence_state{state="serving"}'] == 1 and metrics["kvferry_ring_records"] == KEYS
        assert 'kvferry_ring_synced_age_seconds{peer="dc1/a/0"}' in metrics
        assert last.console("/read_repairs/disable") == "Read Repairs: DISABLED\r\n"
        wait_for(lambda: not json.loads(last.console("/convergence"))["read_repairs"], SECONDS, "read repair is off")
        assert last.console("/read_repairs/enable") == "Read Repairs: ENABLED\r\n"

        assert post(first, "/convergence/leave", Origin="http://" + address_of(first))[0] == 403
        assert post(first, "/convergence/force") == (409, "this node is not recovering\n")
        assert "use `leave`" in ring_command("remove", address_of(first), "dc1/c/0").stderr
        kill(last)
        wait_state(first, "dc1/c/0", "down")
        assert ring_command("status", address_of(first)).returncode == 1
        done = ring_command("repair", address_of(first))
        assert done.returncode == 1 and "dc1/c/0 is down and was not compared" in done.stderr


def test_an_operator_takes_a_node_out_and_back_and_removes_it_when_it_is_dead(tmp_path, io):
    with Ring(tmp_path, io, {"dc1/a": 2, "dc1/b": 1, "dc1/c": 1}, **CONVERGING) as ring:
        stays, goes = ring.nodes[:2]
        name = "dc1/a/%d" % goes.token
        fill(ring)
        assert name + " has left the ring" in succeed("leave", address_of(goes))
        assert (size_of(stays), size_of(goes)) == (KEYS, 0)
        assert goes.client().value("GET", "key:0") == b"v"

        assert name + " is serving" in succeed("join", address_of(goes))
        wait_for(lambda: 0 < size_of(goes) == KEYS - size_of(stays), SECONDS, "each key is on one node of the rack")

        kill(goes)
        wait_state(stays, name, "down")
        assert name + " is no longer a member" in succeed("remove", address_of(stays), name)
        assert size_of(stays) == KEYS
        wait_healthy(ring)


def test_an_operator_forces_a_recovery_that_lacks_a_replica(tmp_path, io):
    with Ring(tmp_path, io, {"dc1/a": 1, "dc1/b": 1, "dc1/c": 1}, **CONVERGING) as ring:
        first, emptied, dead = ring.nodes
        fill(ring)
        succeed("repair", address_of(first))
        kill(dead)
        emptied.store.restart()
        wait_for(lambda: "blocked: recovery needs dc1/c/0" in ring_command("status", address_of(emptied)).stdout, SECONDS,
                 "the status names the missing replica")
        succeed("force", address_of(emptied))
        assert size_of(emptied) == KEYS
