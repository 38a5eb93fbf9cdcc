"""A process replaces a running one only if it is its successor. Any other leaves its process, ports and data alone."""

from pathlib import Path
from typing import Any

import pytest

from support.kvferry import program, store
from support.ports import free_port
from support.process import Process
from support.trial_node import PATIENCE_SECONDS, client_of, init_ring, start_node, trial_host, wait_healthy
from support.upgrades import Lineage

HOST = trial_host(1)
OWN_PORTS = {":9115": ":9116", ":22222": ":22223"}
REFUSAL = "which has another configuration file and other listeners"


def edit(file: Path, changes: dict[str, str]) -> None:
    text = file.read_text()
    for old, new in changes.items():
        assert old in text
        text = text.replace(old, new)
    file.write_text(text)


def write_ring(folder: Path, port: int, socket: str = "takeover.sock") -> Path:
    """All rings of a host get one takeover socket, as with the paths of the package."""
    advice = init_ring(folder, "--store", "durable", f"{HOST}:{port}:a:dc1")
    assert ("If another ring runs on these hosts" in advice) == (port != 8101)
    file = folder / HOST / "kvferry.yml"
    edit(file, {"kvferry:\n": f"kvferry:\n  takeover_socket: {folder.parent / socket}\n"})
    return file


@pytest.fixture(name="first")
def fixture_first(tmp_path: Path, io: str, cleanup: Any) -> Process:
    node = start_node(write_ring(tmp_path / "first", 8101), io)
    cleanup.add(node.kill)
    wait_healthy(HOST)
    assert client_of(HOST).set("key", "first")
    return node


@pytest.mark.parametrize("port, socket, changes, message", [
    (8201, "takeover.sock", {}, REFUSAL),
    (8201, "takeover.sock", {"/second/": "/first/"}, REFUSAL),
    (8100, "takeover.sock", {}, REFUSAL),
    (8102, "takeover.sock", {}, REFUSAL),
    (8201, "own.sock", {}, f"cannot listen on {HOST}:9115"),
    (8201, "own.sock", {":9115": ":9116"}, f"cannot listen on {HOST}:22222"),
    (8201, "own.sock", {**OWN_PORTS, f"/second/{HOST}/data": f"/first/{HOST}/data"}, f"first/{HOST}/data"),
    (8201, "own.sock", {**OWN_PORTS, f"/second/{HOST}/hints": f"/first/{HOST}/hints"}, "has locked hint_dir"),
], ids=["socket", "all paths", "port below", "port above", "admin", "console", "data", "hints"])
def test_a_second_ring_is_refused_what_the_first_one_has(first: Process, tmp_path: Path, io: str, cleanup: Any, port: int,
                                                         socket: str, changes: dict[str, str], message: str) -> None:
    file = write_ring(tmp_path / "second", port, socket)
    edit(file, changes)
    second = start_node(file, io)
    cleanup.add(second.kill)
    assert second.child.wait(PATIENCE_SECONDS) == 1 and message in second.output(), second.output()
    wait_healthy(HOST)
    assert first.is_alive() and client_of(HOST).get("key") == b"first" and (tmp_path / "takeover.sock").is_socket()


def test_a_second_ring_runs_with_its_own_ports_and_paths(first: Process, tmp_path: Path, io: str, cleanup: Any) -> None:
    file = write_ring(tmp_path / "second", 8201, "own.sock")
    edit(file, OWN_PORTS)
    cleanup.add(start_node(file, io).kill)
    wait_healthy(HOST, 22223)
    assert client_of(HOST, 8202).set("key", "second")
    assert first.is_alive() and client_of(HOST).get("key") == b"first"


def test_a_node_is_replaced_from_another_file_with_its_ports(first: Process, tmp_path: Path, io: str, cleanup: Any) -> None:
    file = tmp_path / "copy.yml"
    file.write_text((tmp_path / "first" / HOST / "kvferry.yml").read_text())
    cleanup.add(start_node(file, io).kill)
    assert first.child.wait(PATIENCE_SECONDS) == 0
    wait_healthy(HOST)
    assert client_of(HOST).get("key") == b"first"


@pytest.mark.parametrize("name, keeps_port, is_successor", [
    ("kvferry.yml", False, True),
    ("other.yml", True, True),
    ("other.yml", False, False),
], ids=["edited file", "same listener", "neither"])
def test_a_successor_has_the_same_file_or_a_listener(tmp_path: Path, io: str, cleanup: Any, name: str, keeps_port: bool,
                                                     is_successor: bool) -> None:
    port = free_port()
    server = Lineage(tmp_path, io, store("cache", port))
    cleanup.add(server.stop)
    old = server.wait_started().current
    assert client_of("127.0.0.1", port).set("key", "value")
    new_port = port if keeps_port else free_port()
    (tmp_path / name).write_text(server.file.read_text().replace(f":{port}", f":{new_port}"))
    new = Process([program(), "-c", name, "--io", io], tmp_path / "new.log", cwd=tmp_path)
    cleanup.add(new.kill)
    if is_successor:
        assert old.child.wait(PATIENCE_SECONDS) == 0
    else:
        assert new.child.wait(PATIENCE_SECONDS) == 1 and f"process {old.pid}, {REFUSAL}" in new.output(), new.output()
    assert client_of("127.0.0.1", new_port if is_successor else port).get("key") == b"value"


def test_the_upgrade_command_may_change_every_listener(tmp_path: Path, io: str, cleanup: Any) -> None:
    port = free_port()
    server = Lineage(tmp_path, io, store("cache", port))
    cleanup.add(server.stop)
    server.wait_started()
    assert client_of("127.0.0.1", port).set("key", "value")
    for port in (free_port(), free_port()):
        server.pools = store("cache", port)
        server.write()
        done = server.ask_for_upgrade()
        assert done.returncode == 0, done.stderr
        assert client_of("127.0.0.1", port).get("key") == b"value"
