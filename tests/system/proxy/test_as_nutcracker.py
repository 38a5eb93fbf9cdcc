"""kvferry in nutcracker's place: its defaults, options, signals and statistics."""

import json
import os
import re
import signal
import socket
import subprocess
from pathlib import Path

import pytest

from support import namespaces
from support.kvferry import pool, program, run
from support.mounts import with_folders
from support.ports import free_port
from support.process import Process, is_listening, wait_for
from support.wire import Wire, storage, value_reply


def link(folder, name="nutcracker"):
    (folder / name).symlink_to(program())
    return folder / name


def call(*argv, **options):
    return subprocess.run(list(map(str, argv)), capture_output=True, text=True, timeout=20, check=False, **options)


def read_stats(port) -> dict:
    with Wire(port) as client:
        return json.loads(client.receive_all())


def shape(value):
    return {key: shape(each) for key, each in value.items()} if isinstance(value, dict) else type(value)


def pool_file(port, servers, more="") -> str:
    return "alpha:\n  listen: 127.0.0.1:%d\n  timeout: 5000\n%s  servers:\n%s" % (
        port, more, "".join("   - %s\n" % server for server in servers))


@pytest.fixture(name="debian")
def fixture_debian(tmp_path, cleanup):
    """The folders of Debian's package, and a network in which the default ports are free."""
    if namespaces.refusal():
        pytest.skip("no network namespace can be made here (%s)" % namespaces.refusal())
    folders = {"/etc/nutcracker": tmp_path / "etc", "/var/log": tmp_path / "log", "/run": tmp_path / "run"}
    for folder in ("etc", "log/nutcracker", "run"):
        (tmp_path / folder).mkdir(parents=True)
    (tmp_path / "etc/nutcracker.yml").write_text(pool_file(22121, ["127.0.0.1:11211:1 one"]))
    network = namespaces.Namespace()
    cleanup.add(network.close)
    with network.entered():
        yield with_folders(folders, [link(tmp_path)])


def test_debians_unit_serves_debians_file(debian, tmp_path, cleanup, memcached, wire):
    memcached(port=11211)
    process = Process(debian, tmp_path / "stderr")
    cleanup.add(process.kill)
    process.wait_listening(22121)
    wire(22121).ask(storage("set", "k", b"v"), b"STORED\r\n")
    wire(11211).ask(b"get k\r\n", value_reply("k", b"v") + b"END\r\n")
    assert read_stats(22222)["alpha"]["one"]["requests"] == 1
    assert process.terminate() == 0
    assert "listening address=127.0.0.1:22121" in (tmp_path / "log/nutcracker/nutcracker.log").read_text()


def test_debians_init_script_finds_the_pid_file(debian, tmp_path):
    (tmp_path / "run/nutcracker").mkdir()
    pid_file = tmp_path / "run/nutcracker/nutcracker.pid"
    checked = call(*debian, "-t", "-d")
    assert (checked.returncode, checked.stderr) == (
        0, "nutcracker: configuration file '/etc/nutcracker/nutcracker.yml' syntax is ok\n")
    assert call(*debian, "-d").returncode == 0
    pid = int(pid_file.read_text())
    try:
        assert is_listening(22121)
    finally:
        os.kill(pid, signal.SIGTERM)
    wait_for(lambda: not pid_file.exists(), 20, "the daemon ends")


@pytest.mark.parametrize("name", ["nutcracker", "dynomite"])
def test_without_a_file_the_link_fails_and_a_source_tree_has_its_default(name, tmp_path):
    if Path("/etc/%s/%s.yml" % (name, name)).exists():
        pytest.skip("this machine has a configuration of " + name)
    path = link(tmp_path, name)
    missing = call(path, "-t", cwd=tmp_path)
    assert missing.returncode == 1 and "/etc/%s/%s.yml" % (name, name) in missing.stderr
    (tmp_path / "conf").mkdir()
    (tmp_path / "conf" / (name + ".yml")).write_text(pool_file(22121, ["127.0.0.1:1:1"]))
    assert "%s: configuration file 'conf/%s.yml' syntax is ok" % (name, name) in call(path, "-t", cwd=tmp_path).stderr


def test_long_options_of_nutcracker_and_dynomite(tmp_path):
    file = tmp_path / "pool.yml"
    file.write_text(pool_file(22121, ["127.0.0.1:1:1"]))
    done = run("--test-conf", "--conf-file", file, "--daemonize", "--verbose=5", "--verbosity=5", "--output=log",
               "--stats-port=22223", "--stats-addr=127.0.0.1", "--stats-interval=1000", "--mbuf-size=512", "--gossip",
               "--max-msgs=100000", "--admin-operation=0", "--admin-param=0", "--pid-file=pid")
    assert done.returncode == 0, done.stderr
    path = link(tmp_path)
    for port in ("0", "65536", "x"):
        refused = call(path, "-t", "-c", file, "-s", port)
        assert refused.returncode == 1 and "-s must be a port" in refused.stderr


def test_describe_stats_names_what_nutcracker_names(tmp_path):
    ours, theirs = (call(path, "-D") for path in (link(tmp_path), "nutcracker"))
    assert ours.returncode == 0 and ours.stderr.startswith("This is nutcracker-0.5.0\n")
    names = re.compile(r'^(\w+ stats:|  \w+(?= +"))', re.MULTILINE)
    assert names.findall(ours.stderr) == names.findall(theirs.stderr) != []


def test_the_stats_port_agrees_with_nutcracker(tmp_path, cleanup, memcached, io):
    reports = []
    for name, argv in (("theirs", ["nutcracker"]), ("ours", [link(tmp_path), "--io", io])):
        port, stats_port, file = free_port(), free_port(), tmp_path / (name + ".yml")
        servers = [memcached(), memcached()]
        file.write_text(pool_file(port, ["%s:1 s%d" % (each.address, number) for number, each in enumerate(servers)]))
        process = Process([*argv, "-c", file, "-s", stats_port, "-a", "127.0.0.1", "-i", 10, "-o", file.with_suffix(".log"),
                           "-p", file.with_suffix(".pid")], file.with_suffix(".err"))
        cleanup.add(process.kill)
        process.wait_listening(port)  # This connection is the one that `client_eof` counts.
        with Wire(port) as client:
            def settled():
                report = read_stats(stats_port)
                alpha = report["alpha"]
                return alpha["s0"]["responses"] + alpha["s1"]["responses"] == 20 and alpha["client_eof"] == 1 and report

            for number in range(20):
                client.ask(storage("set", "%d-key" % number, b"value"), b"STORED\r\n")
            reports.append(wait_for(settled, 20, "%s counts all requests" % name))
    theirs, ours = reports
    assert shape(ours) == shape(theirs)
    assert ours["alpha"] == theirs["alpha"]
    assert all(ours[key] == theirs[key] for key in ("service", "source", "version", "total_connections", "curr_connections"))


def test_the_stats_port_counts_failures_and_queues(kvferry, memcached, wire):
    servers, port, stats_port = [memcached(), memcached()], free_port(), free_port()
    entries = ["%s:1 s%d" % (each.address, number) for number, each in enumerate(servers)]
    ejecting = "  auto_eject_hosts: true\n  server_failure_limit: 1\n"
    kvferry(pool_file(port, entries, ejecting), "-s", stats_port, "-a", "127.0.0.1")

    def total(name):
        alpha = read_stats(stats_port)["alpha"]
        return alpha[name] if name in alpha else alpha["s0"][name] + alpha["s1"][name]

    client = wire(port, seconds=20)
    client.ask(b"get %s\r\n" % b" ".join(b"%d-key" % number for number in range(20)), b"END\r\n")
    assert total("fragments") == 2
    for server in servers:
        server.freeze()
    client.send(b"incr k 1\r\n")
    wait_for(lambda: (total("out_queue"), total("out_queue_bytes")) == (1, 10), 20, "the request is in the queue")
    for server in servers:
        server.kill()
    assert client.receive_line().startswith(b"SERVER_ERROR")
    assert total("forward_error") == 1 and total("server_eof") >= 1
    wait_for(lambda: client.ask_line(b"get k\r\n") and total("server_ejects") and total("server_ejected_at"), 20, "an ejection")
    client.reset()
    wait_for(lambda: total("client_err") == 1, 20, "the reset is counted")


def test_a_stats_port_that_is_taken_is_logged_and_the_pools_are_served(kvferry, wire):
    with socket.create_server(("127.0.0.1", 0)) as taken:
        server = kvferry(pool("main", [1]), "-s", taken.getsockname()[1])
    server.wait_log("serving without the stats port")
    assert wire(server.port()).ask_line(b"version\r\n").startswith(b"VERSION")


def test_signals_of_nutcracker(kvferry, wire):
    server = kvferry(pool("main", [1]), "-v", "5")
    for number, line in [(signal.SIGPIPE, ""), (signal.SIGUSR2, "command=SIGUSR2"), (signal.SIGTTIN, "log level changed to=info"),
                         (signal.SIGTTOU, "log level changed to=notice"), (signal.SIGTTOU, "log level changed to=warning")]:
        server.process.child.send_signal(number)
        server.wait_log(line)
        assert wire(server.port()).ask_line(b"version\r\n").startswith(b"VERSION")
