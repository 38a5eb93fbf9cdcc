"""How a node with `managed` chooses, starts, watches and stops its server. These rings have one node."""

import os
import re
import shutil
import signal
import subprocess
import tarfile
from pathlib import Path

import pytest

from support.converging_ring import PATIENCE_SECONDS
from support.faulty_ring import store_frozen, upgraded_in_place
from support.kvferry import ROOT, program, run
from support.managed_ring import ManagedRing, ServerProcess, processes_in, server_program
from support.process import Process, wait_for
from support.trial_node import without_cluster_clients

ONE_HOST = ("a:dc1",)
STARTED = "started the server"


@pytest.fixture(name="ring")
def fixture_ring(tmp_path, io):
    with ManagedRing(tmp_path, io, ONE_HOST) as ring:
        yield ring


@pytest.fixture(name="node")
def fixture_node(ring):
    return ring.nodes[0]


def configure(node, *lines):
    node.edit("  managed:", "  managed_config: [%s]\n  managed:" % ", ".join(lines))


def start_with_a_job(ring):
    ring.start_all()
    assert ring.insist(ring.nodes[0], "RPUSH", "jobs", "first") == 1
    ring.wait(lambda: STARTED in ring.nodes[0].log(), "the log has the start, which a kill could otherwise lose")


def has_the_job(ring) -> bool:
    return ring.insist(ring.nodes[0], "LRANGE", "jobs", 0, -1) == [b"first"]


def setting(node, name: str) -> str:
    with node.store.client() as store:
        return store.value("CONFIG", "GET", name)[1].decode()


def wait_reported(ring, node, text: str):
    ring.wait(lambda: text in node.log() and text in ring.status(node).stdout, "the log and the status have %r" % text)


def test_the_server_is_durable_private_and_apart_from_its_node(ring, node):
    configure(node, "maxmemory 64mb")
    ring.start(node, prefix=["sh", "-c", 'exec "$@" 9<"$0"', node.file])
    ring.wait_healthy()
    wanted = {"appendonly": "yes", "appendfsync": "always", "no-appendfsync-on-rewrite": "no", "save": "", "port": "0",
              "maxmemory-policy": "noeviction", "maxmemory": str(64 << 20), "dir": str(node.data)}
    assert {name: setting(node, name) for name in wanted} == wanted
    assert [path.stat().st_mode & 0o777 for path in (node.data, node.data / "server.sock")] == [0o700, 0o600]
    pid = node.store.process.pid
    assert os.getsid(pid) != os.getsid(node.server.process.pid)
    assert re.search(r"SigBlk:\s+0+\n", Path("/proc/%d/status" % pid).read_text())
    files = [name for name in node.store.process.open_files() if name.startswith(str(node.home))]
    assert files and all(name.startswith(str(node.data)) for name in files), files


def test_a_deep_directory_with_odd_characters_works_through_a_reload_and_a_crash(tmp_path, io):
    deep = tmp_path / ("d" * 120) / "a [b] \"c\" #é"
    deep.mkdir(parents=True)
    with ManagedRing(deep, io, ONE_HOST) as ring:
        node, = ring.nodes
        start_with_a_job(ring)
        node.server.reload()
        ring.wait(lambda: node.log().count("configuration applied") == 2, "the node has reloaded")
        node.store.kill()
        assert has_the_job(ring)
        ring.wait(lambda: "was ended by signal 9" in node.log(), "the log names the signal")


def test_a_node_adopts_the_server_of_its_killed_process_and_watches_it(ring, node):
    start_with_a_job(ring)
    before = node.store.pids()
    ring.kill(node)
    ring.start(node)
    assert has_the_job(ring) and node.store.pids() == before
    node.store.kill()
    assert has_the_job(ring)
    ring.wait(lambda: node.log().count(STARTED) == 2, "the log has exactly one more start")


def test_a_frozen_server_is_neither_killed_nor_replaced_and_a_stop_waits_for_it(ring, node):
    start_with_a_job(ring)
    before = node.store.pids()
    with store_frozen(ring, node):
        ring.kill(node)
        ring.start(node)
        ring.wait(lambda: "the store cannot be used" in ring.report(node)["blocked_by"], "the node misses its store")
        node.server.process.child.terminate()
        node.server.wait_log("stopping the server", PATIENCE_SECONDS)
        assert node.store.pids() == before and node.server.process.is_alive()
    ring.terminate(node)
    assert node.log().count(STARTED) == 1


def test_no_server_starts_while_a_fork_of_the_last_one_writes(ring, node):
    start_with_a_job(ring)
    server = node.store.process
    with node.store.client() as store:
        assert store.value("CONFIG", "SET", "rdb-key-save-delay", 600_000_000) == b"OK"
        assert b"started" in store.value("BGREWRITEAOF")
    fork, = set(processes_in(node.data)) - {server.pid}
    server.kill()
    wait_reported(ring, node, "holds the lock")
    assert processes_in(node.data) == [fork]
    ServerProcess(fork).kill()
    assert has_the_job(ring)


def test_a_stop_ends_a_server_that_has_no_socket_yet(ring, node, tmp_path):
    gate, slow = tmp_path / "gate", tmp_path / "slow-server"
    slow.write_text('#!/bin/sh\n[ "$1" = --version ] || { cd "$3"; until [ -e %s ]; do sleep 0.05; done; }\nexec %s "$@"\n'
                    % (gate, ring.program))
    slow.chmod(0o755)
    node.edit(ring.program, str(slow))
    ring.start(node)
    node.server.process.child.terminate()
    node.server.wait_log("stopping the server", PATIENCE_SECONDS)
    gate.touch()
    ring.terminate(node)
    assert "ready to exit" in (node.data / "server.log").read_text()


def test_upgrades_and_failed_successors_keep_the_server(ring, node, tmp_path):
    node.edit("kvferry:\n", "kvferry:\n  takeover_socket: %s/t\n  takeover_timeout: 60s\n" % tmp_path)
    start_with_a_job(ring)
    before = node.store.pids()
    failing = Process([program(), "-c", node.file, "--workers", 1], tmp_path / "failing.log",
                      {**os.environ, "KVFERRY_TEST_HOOKS": "1", "KVFERRY_TAKEOVER_STOP": "end"})
    try:
        wait_for(lambda: set(failing.thread_states()) == {"T"}, PATIENCE_SECONDS, "the successor is about to commit")
        failing.child.send_signal(signal.SIGTERM)
        failing.thaw()
        assert failing.child.wait(PATIENCE_SECONDS) == 1
    finally:
        failing.kill()
    configure(node, "maxmemory 64mb")
    for _ in range(2):
        with upgraded_in_place(ring, node):
            assert has_the_job(ring) and node.store.pids() == before
    ring.wait(lambda: "'managed_config' has no effect on the running server" in node.log(), "the log has the warning")
    assert reload(node).returncode == 0 and setting(node, "maxmemory") == str(64 << 20)


def test_a_second_process_of_the_same_file_leaves_the_server_alone(ring, node):
    start_with_a_job(ring)
    before = node.store.pids()
    assert run("-c", node.file).returncode == 1
    assert has_the_job(ring) and node.store.pids() == before


def test_a_failed_start_leaves_no_server(node):
    node.edit("stats_listen: %s:22222" % node.local_host, "stats_listen: %s/none/s" % node.home)
    assert run("-c", node.file).returncode == 1
    assert not list(node.data.iterdir())


def reload(node):
    return run("reload", node.server.process.pid, seconds=PATIENCE_SECONDS)


def test_a_reload_sets_and_resets_what_a_running_server_can_change(ring, node):
    start_with_a_job(ring)
    names = ("maxmemory", "client-output-buffer-limit", "notify-keyspace-events")
    plain, defaults, before = node.file.read_text(), [setting(node, name) for name in names], node.store.pids()
    configure(node, "maxmemory 64mb", "client-output-buffer-limit pubsub 1 2 3", "client-output-buffer-limit normal 0 0 4",
              "notify-keyspace-events Ex")
    assert reload(node).returncode == 0 and node.store.pids() == before
    changed = [setting(node, name) for name in names]
    assert changed[0] == str(64 << 20) and "pubsub 1 2 3" in changed[1] and "normal 0 0 4" in changed[1] and changed[2] == "xE"
    node.store.kill()
    assert has_the_job(ring) and [setting(node, name) for name in names] == changed
    node.file.write_text(plain)
    assert reload(node).returncode == 0 and [setting(node, name) for name in names] == defaults


@pytest.mark.parametrize("line, status, message", [("databases 20", 4, "cannot change 'databases' while it runs; restart"),
                                                   ("hz fast", 1, "'hz fast'")])
def test_a_reload_with_one_line_that_the_server_cannot_take_changes_nothing(ring, node, line, status, message):
    start_with_a_job(ring)
    configure(node, "maxmemory 64mb", line)
    done = reload(node)
    assert done.returncode == status and message in done.stderr and setting(node, "maxmemory") == "0", done.stderr


def test_check_warns_of_a_limit_above_the_memory_of_the_host(node):
    configure(node, "maxmemory 64mb")
    assert "maxmemory is" not in run("check", "--strict", node.file).stderr
    node.edit("64mb", "900000gb")
    done = run("check", "--strict", node.file)
    assert done.returncode == 0 and "but this host or container has only" in done.stderr


def test_the_servers_complaint_about_a_setting_is_reported(ring, node):
    configure(node, "maxmemroy 1gb")
    ring.start(node)
    wait_reported(ring, node, "'maxmemroy 1gb'")


def test_damaged_files_are_reported_and_kept(ring, node):
    start_with_a_job(ring)
    ring.terminate(node)
    file, = node.data.glob("appendonlydir/*.incr.aof")
    sound = file.read_bytes()
    file.write_bytes(b"?" + sound)
    ring.start(node)
    wait_reported(ring, node, "Bad file format")
    assert file.read_bytes() == b"?" + sound
    (node.home / "sound").write_bytes(sound)
    (node.home / "sound").replace(file)
    assert has_the_job(ring)


def test_a_missing_program_fails_the_start_and_the_strict_check(ring, node, tmp_path):
    node.edit("  managed_program: %s\n" % ring.program, "")
    for words in (["-c"], ["check", "--strict"]):
        done = subprocess.run([program(), *words, node.file], env={**os.environ, "PATH": str(tmp_path)}, capture_output=True,
                              text=True, timeout=PATIENCE_SECONDS, check=False)
        assert done.returncode == 1 and "install the package valkey-server or redis-server" in done.stderr, done.stderr
    assert not node.data.exists()


def test_valkey_is_preferred_unless_redis_has_written_the_files(ring, node):
    valkey, redis = server_program("valkey9"), server_program("reference")
    node.edit("  managed_program: %s\n" % ring.program, "")
    without_cluster_clients(node.home.parent)
    with tarfile.open(ROOT / "tests/data/managed/format1.tar.gz") as archive:
        archive.extractall(node.data)
    for expected, keys in ((redis, [b"jobs"]), (valkey, [])):
        ring.start(node, prefix=["env", "PATH=%s:%s" % (Path(valkey).parent, Path(redis).parent)])
        assert Path("/proc/%d/exe" % node.store.process.pid).samefile(expected)
        assert ring.insist(node, "KEYS", "*") == keys
        ring.terminate(node)
        for directory in (node.data, node.home / "hints"):
            shutil.rmtree(directory)


@pytest.mark.parametrize("line, problem", [("maxmemory 4Gi", "memory value"), ("databases 4", "database 15"),
                                           ("maxmemory 1kb", "OOM"), ("maxmemroy 1gb", "maxmemroy"), ("maxmemory 64mb", "")])
def test_check_lets_the_server_judge_its_lines(ring, node, line, problem):
    start_with_a_job(ring)
    pids = node.store.pids()
    configure(node, line)
    done = subprocess.run([program(), "check", "--strict", "-c", node.file], capture_output=True, text=True, cwd=node.home,
                          check=False)
    assert bool(done.returncode) == bool(problem) and problem in done.stdout + done.stderr, done.stdout + done.stderr
    assert has_the_job(ring) and node.store.pids() == pids


def test_a_launch_deletes_abandoned_rewrites_and_survives_a_missing_locale(ring, node):
    start_with_a_job(ring)
    ring.terminate(node)
    (node.data / "temp-rewriteaof-4711.aof").write_text("abandoned")
    ring.start(node, prefix=["env", "-u", "LC_ALL", "LANG=xx_XX.UTF-8"])
    assert has_the_job(ring) and not list(node.data.glob("temp-rewriteaof-4711*"))


def test_a_refused_change_of_notifications_is_logged_once_with_its_line(ring, node):
    start_with_a_job(ring)
    for _ in range(2):
        assert "managed_config" in str(ring.ask(node, "CONFIG", "SET", "notify-keyspace-events", "KEA"))
    ring.terminate(node)
    assert node.log().count("'notify-keyspace-events KEA'") == 1
