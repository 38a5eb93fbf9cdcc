"""Upgrades in place: a new process takes the listeners, the clients and the embedded store over from the running one."""

import contextlib
import os
import signal
import socket
import stat
import struct
import subprocess
import tempfile
import urllib.request
from pathlib import Path

import pytest
import redis
from pymemcache.client.base import Client as MemcacheClient

from support import binary
from support.certificates import Authority, client_context, listener
from support.converging_ring import ConvergingRing
from support.kvferry import pool, program, store, uring_refusal
from support.lua_routes import FORWARD, FUNCTION, pool_of
from support.ports import free_port
from support.process import is_listening, wait_for
from support.redis import RedisWire, ReplyError, bulk, request
from support.upgrades import PATIENCE_SECONDS, Lineage, Traffic
from support.wire import TlsWire, Wire, storage, value_reply

PATIENT = {"seconds": PATIENCE_SECONDS}
BACKEND_KEYS = {"timeout": "60s", "connect_timeout": "60s"}
STEPS = ["hello", "listeners", "prepared", "items", "client", "end"]
USERS = '["user default on nopass ~* &* +@all", "user ann on >secret ~* &* +@all"]'
BIG = bytes(range(256)) * 1200  # Large enough to be streamed.


@pytest.fixture(name="lineage")
def fixture_lineage(tmp_path, cleanup, io):
    def start(pools, *args, **keys):
        lineage = Lineage(tmp_path, io, pools, *args, **keys)
        cleanup.add(lineage.stop)
        return lineage.wait_started()
    return start


def redis_pool(name: str, server, port: int, **keys) -> str:
    return pool(name, [server.port], port=port, protocol="redis", **BACKEND_KEYS, **keys)


def memcache_counter(port: int, name: str):
    """A step that fails if a write is lost or repeated, a deleted item returns, or the library has reconnected."""
    client = MemcacheClient(("127.0.0.1", port), timeout=PATIENCE_SECONDS, default_noreply=False)
    assert client.set(name, b"0")
    connection = client.sock

    def step(number):
        assert client.incr(name, 1) == number
        assert client.set("%s:%d" % (name, number), b"%d" % number)
        assert number == 1 or client.delete("%s:%d" % (name, number - 1))
        assert client.get("%s:%d" % (name, number - 2)) is None
        assert client.sock is connection
    return step


def redis_counter(port: int, name: str, database: int = 0):
    """The same with a login, a name and a transaction."""
    client = redis.Redis(port=port, db=database, username="ann", password="secret", client_name=name,
                         socket_timeout=PATIENCE_SECONDS)
    address = client.client_info()["addr"]

    def step(number):
        assert client.pipeline(transaction=True).incr(name).get(name).execute() == [number, b"%d" % number]
        info = client.client_info()
        assert (info["addr"], info["user"], info["db"], info["name"]) == (address, "ann", database, name)
    return step


def deep_pipeline(port: int):
    """Keeps input waiting in the process, and cuts a request in two."""
    client = Wire(port, **PATIENT)
    client.ask(storage("set", "deep", b"0"), b"STORED\r\n")
    client.send(b"incr de")

    def step(number):
        client.ask(b"ep 1\r\n" + b"incr deep 1\r\n" * 1999 + b"incr de",
                   b"".join(b"%d\r\n" % count for count in range(number * 2000 - 1999, number * 2000 + 1)))
    return step


def large_values(port: int):
    client = Wire(port, **PATIENT)

    def step(number):
        value = b"%d" % number + BIG
        client.ask(storage("set", "big", value) + b"get big\r\n", b"STORED\r\n" + value_reply("big", value) + b"END\r\n")
    return step


def new_connections(port: int):
    def step(_number):
        with Wire(port, **PATIENT) as client:
            client.expect_in_step()
            client.reset()  # This leaves no port in TIME_WAIT.
    return step


def test_twenty_upgrades_under_load(lineage, memcached, redis_server, redis_wire, io):
    """The number of workers changes each time, and some generations use the other I/O engine."""
    items, sharded, proxied = free_port(), free_port(), free_port()
    server = lineage(store(port=items) + pool("sharded", [memcached().port], port=sharded, **BACKEND_KEYS)
                     + redis_pool("proxied", redis_server(), proxied), users=USERS)
    idle = redis_wire(proxied, "ann", "secret", version=3, **PATIENT)
    assert idle.value("SELECT", 5) == idle.value("SET", "where", "five") == idle.value("CLIENT", "SETNAME", "idle") == b"OK"
    idle_id = idle.value("CLIENT", "ID")
    reader = MemcacheClient(("127.0.0.1", items), timeout=PATIENCE_SECONDS, default_noreply=False)
    values = {"item%d" % number: b"%d" % number * 20 for number in range(1000)}
    assert reader.set_many(values, expire=3600) == []
    cas = reader.gets("item7")[1]
    other_engine = "epoll" if io == "uring" or uring_refusal() else "uring"

    with Traffic(memcache_counter(items, "a"), memcache_counter(sharded, "b"), redis_counter(items, "c"),
                 redis_counter(proxied, "d", database=3), deep_pipeline(items), deep_pipeline(sharded), large_values(items),
                 large_values(sharded), new_connections(items)) as traffic:
        for number in range(20):
            traffic.wait_progress()
            server.keys["workers"] = [3, 1, 2][number % 3]
            server.io = other_engine if number % 5 == 2 else io
            server.upgrade()
        traffic.wait_progress()

    assert reader.get_many(list(values)) == values
    assert reader.cas("item7", b"new", cas)
    assert idle.command("GET", "absent") == b"_\r\n"
    assert idle.value("GET", "where") == b"five"
    assert (idle.value("ACL", "WHOAMI"), idle.value("CLIENT", "GETNAME")) == (b"ann", b"idle")
    assert idle.value("CLIENT", "ID") == idle_id < redis_wire(proxied).value("CLIENT", "ID")


def test_killing_the_new_process_at_each_step_loses_nothing(lineage, tmp_path, io):
    port, admin = free_port(), tmp_path / "admin.sock"
    server = lineage(store(port=port), users=USERS, admin="{listen: '%s'}" % admin, store="{snapshot: '%s/items'}" % tmp_path)
    server.keys["workers"] = 3
    server.io = "epoll" if io == "uring" or uring_refusal() else "uring"
    with Traffic(memcache_counter(port, "a"), redis_counter(port, "b"), deep_pipeline(port), new_connections(port)) as traffic:
        for step in STEPS:
            server.launch(stop_at=step).kill()
            traffic.wait_progress()
            assert admin.exists() and server.socket.exists() and (tmp_path / "items.lock").exists(), step
        server.upgrade()
        traffic.wait_progress()


@pytest.mark.parametrize("step", ["prepared", "end"])
def test_a_new_process_that_hangs_cannot_take_over_later(lineage, tmp_path, step):
    port, admin = free_port(), tmp_path / "admin.sock"
    server = lineage(store(port=port), takeover_timeout="1500ms", admin="{listen: '%s'}" % admin)
    with Traffic(memcache_counter(port, "a"), new_connections(port)) as traffic:
        late = server.launch(stop_at=step)
        server.wait_log(server.current, "keeps serving.*made no progress")
        traffic.wait_progress()
        late.thaw()
        assert late.child.wait(PATIENCE_SECONDS) == 1
        assert "cannot take over from the running process" in late.output()
        traffic.wait_progress()
    assert admin.exists() and server.socket.exists()


def test_only_one_process_takes_over_at_a_time(lineage, wire):
    port = free_port()
    server = lineage(store(port=port))
    client = wire(port, **PATIENT)
    first = server.launch(stop_at="listeners")
    second = server.launch()
    assert second.child.wait(PATIENCE_SECONDS) == 1 and "another upgrade is under way" in second.output()
    client.expect_in_step()
    first.thaw()
    assert server.current.child.wait(PATIENCE_SECONDS) == 0
    server.current = first
    client.expect_in_step()


def test_tls_subscribed_and_blocked_clients_drain(lineage, redis_server, redis_wire, tmp_path):
    authority = Authority(tmp_path)
    plain, secure = free_port(), free_port()
    backend = redis_server()
    server = lineage(redis_pool("plain", backend, plain)
                     + listener(authority.issue("server"), redis_pool("secure", backend, secure), secure))
    subscriber, blocked, moved = (redis_wire(plain, **PATIENT) for _ in range(3))
    assert subscriber.value("SUBSCRIBE", "news") == [b"subscribe", b"news", 1]
    blocked.send(request("BLPOP", "jobs", 0))
    wait_for(lambda: b"blocked_clients:1" in backend.client().value("INFO", "clients"), PATIENCE_SECONDS, "BLPOP blocks")
    with TlsWire(secure, client_context(authority), **PATIENT) as encrypted:
        encrypted.ask(request("PING"), b"+PONG\r\n")
        old = server.replace()
        encrypted.expect_closed()
    subscriber.expect_closed()
    assert old.is_alive()
    assert moved.value("RPUSH", "jobs", "one") == 1
    blocked.expect_closed(b"*2\r\n" + bulk(b"jobs") + bulk(b"one"))
    assert old.child.wait(PATIENCE_SECONDS) == 0
    assert "moved=1 draining=3" in old.output()
    with TlsWire(secure, client_context(authority), **PATIENT) as encrypted:
        encrypted.ask(request("PING"), b"+PONG\r\n")


def test_clients_that_the_successor_would_mislead_are_closed(lineage, redis_wire):
    """The first two may rely on their script from now on, and the third believes that it is in another database."""
    port = free_port()
    server = lineage(store(port=port))
    plain, queued, misplaced, careful = (redis_wire(port, **PATIENT) for _ in range(4))
    assert plain.value("EVAL", "return 1", 0) == 1
    assert [queued.value(*words) for words in (["MULTI"], ["EVAL", "return 1", 0], ["EXEC"])][-1] == [1]
    assert isinstance(misplaced.value("SELECT", 99), ReplyError)
    assert careful.value("EVALSHA", careful.value("SCRIPT", "LOAD", "return 2"), 0) == 2
    server.upgrade()
    for client in (plain, queued, misplaced):
        client.expect_closed()
    assert careful.value("PING") == b"PONG"


def test_a_client_that_stays_behind_gets_no_acknowledgement_for_a_lost_write(lineage, wire, tmp_path):
    authority = Authority(tmp_path)
    plain, secure = free_port(), free_port()
    server = lineage(store(port=plain) + listener(authority.issue("server"), store("secure", secure), secure))
    with TlsWire(secure, client_context(authority), **PATIENT) as encrypted:
        encrypted.ask(storage("set", "key", b"early"), b"STORED\r\n")
        old, server.current = server.current, server.launch(stop_at="end")
        encrypted.send(storage("set", "key", b"late"))  # The store has been copied by now.
        server.current.thaw()
        encrypted.expect_closed()
    assert old.child.wait(PATIENCE_SECONDS) == 0
    wire(plain, **PATIENT).ask(b"get key\r\n", value_reply("key", b"early") + b"END\r\n")


def test_an_unfinished_transaction_is_closed_and_never_runs(lineage, redis_wire):
    port = free_port()
    server = lineage(store(port=port), takeover_timeout="1500ms")
    client = redis_wire(port, **PATIENT)
    assert (client.value("MULTI"), client.value("SET", "key", 1)) == (b"OK", b"QUEUED")
    server.upgrade()
    client.expect_closed()
    assert redis_wire(port, **PATIENT).value("GET", "key") is None


def test_logins_move_and_strangers_stay_out(lineage, redis_server, redis_wire):
    guarded, passed = free_port(), free_port()
    backend = redis_server("--requirepass", "main", "--user", "bob", "on", ">builder", "~b*", "+@all")
    server = lineage(redis_pool("guarded", backend, guarded, redis_auth="main")
                     + redis_pool("passed", backend, passed, redis_auth="main", auth_mode="passthrough"), users=USERS)
    strangers = [redis_wire(port, **PATIENT) for port in (guarded, passed)]
    for stranger in strangers:
        assert stranger.command("GET", "b").startswith(b"-NOAUTH")
    known, removed = redis_wire(guarded, "main", **PATIENT), redis_wire(guarded, "ann", "secret", **PATIENT)
    bob = redis_wire(passed, "bob", "builder", **PATIENT)
    del server.keys["users"]
    server.upgrade()
    server.upgrade()
    for stranger in strangers:
        assert stranger.command("GET", "b").startswith(b"-NOAUTH")
    assert known.value("SET", "a", 1) == bob.value("SET", "b", 1) == b"OK"
    assert bob.command("GET", "a").startswith(b"-NOPERM")
    removed.expect_closed()
    assert not any("builder" in process.output() for process in server.processes)


def test_a_client_whose_select_was_refused_does_not_move_into_database_0(lineage, redis_server, redis_wire):
    port = free_port()
    server = lineage(redis_pool("main", redis_server(), port, databases=2))
    client = redis_wire(port, **PATIENT)
    assert client.command("SELECT", 5).startswith(b"-ERR")
    server.upgrade()
    client.expect_closed()


def test_binary_and_silent_clients_move(lineage, wire):
    port = free_port()
    server = lineage(store(port=port))
    silent = wire(port, **PATIENT)
    with binary.BinaryClient(port, **PATIENT) as client:
        assert client.ask_packet(binary.storage("set", b"key", b"value")).status == 0
        server.upgrade()
        assert client.call("get", b"key").value == b"value"
    silent.ask(request("GET", "key"), bulk(b"value"))


def test_a_delayed_flush_and_expiry_times_move(lineage, wire):
    port = free_port()
    server = lineage(store(port=port))
    client = wire(port, **PATIENT)
    client.ask(storage("set", "key", b"1", ttl=3600), b"STORED\r\n")
    server.upgrade()
    assert 3000 < int(client.ask_line(b"mg key t\r\n")[4:]) <= 3600
    client.ask(b"flush_all 2\r\n", b"OK\r\n")
    server.upgrade()
    wait_for(lambda: client.ask_line(b"mg key\r\n") == b"EN\r\n", PATIENCE_SECONDS, "the flush happens")


def test_items_that_no_longer_fit_refuse_the_upgrade(lineage, wire):
    port = free_port()
    server = lineage(store(port=port))
    client = wire(port, **PATIENT)
    client.ask(storage("set", "big", BIG), b"STORED\r\n")
    server.keys["store"] = "{item_size_max: 64kb}"
    server.write()
    refused = server.ask_for_upgrade()
    assert refused.returncode == 1 and "1 items do not fit" in refused.stderr
    client.ask(b"get big\r\n", value_reply("big", BIG) + b"END\r\n")


def test_evictions_for_a_smaller_store_are_logged(lineage, wire):
    port = free_port()
    server = lineage(store(port=port))
    client = wire(port, **PATIENT)
    for number in range(300):
        client.ask(storage("set", "key%d" % number, b"x" * 10_000), b"STORED\r\n")
    server.keys["store"] = "{memory: 1mb}"
    server.upgrade()
    assert "evicted items that did not fit" in server.current.output()


def test_check_warns_of_a_missing_directory_for_the_socket(tmp_path):
    (tmp_path / "kvferry.yml").write_text("kvferry: {takeover_socket: %s}\n" % (tmp_path / "none" / "socket") + store())
    done = subprocess.run([program(), "check", tmp_path / "kvferry.yml"], capture_output=True, text=True, timeout=60)
    assert done.returncode == 0 and "takeover_socket: there is no directory" in done.stderr


def test_listeners_are_added_and_dropped(lineage, wire):
    kept, dropped, added = free_port(), free_port(), free_port()
    server = lineage(store("kept", kept) + store("dropped", dropped))
    staying, leaving = wire(kept, **PATIENT), wire(dropped, **PATIENT)
    leaving.ask(storage("set", "key", b"1"), b"STORED\r\n")
    server.pools = store("kept", kept) + store("added", added)
    server.upgrade()
    leaving.expect_closed()
    for client in (staying, wire(added, **PATIENT)):
        client.ask(b"get key\r\n", value_reply("key", b"1") + b"END\r\n")
    wait_for(lambda: not is_listening(dropped), PATIENCE_SECONDS, "the dropped port is closed")


def test_files_and_the_main_pid_pass_to_the_successor(lineage, tmp_path):
    path, admin, pid_file, snapshot = (tmp_path / name for name in ("client.sock", "admin.sock", "pid", "items"))
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager, socket.socket(socket.AF_UNIX) as client:
        manager.bind(str(tmp_path / "notify"))
        manager.settimeout(PATIENCE_SECONDS)
        server = lineage("cache: {protocol: store, listen: '%s'}\n" % path, "-p", pid_file, admin="{listen: '%s'}" % admin,
                         store="{snapshot: '%s'}" % snapshot, env={"NOTIFY_SOCKET": str(tmp_path / "notify")})
        client.settimeout(PATIENCE_SECONDS)
        client.connect(str(path))
        client.sendall(storage("set", "key", b"1"))
        assert client.recv(100) == b"STORED\r\n"
        files = [path, admin, server.socket, tmp_path / "items.lock"]
        inodes = [file.stat().st_ino for file in files]

        server.current.child.send_signal(signal.SIGUSR2)
        notices = iter(lambda: manager.recv(100), None)
        successor = int(next(notice for notice in notices if notice.startswith(b"MAINPID=")).partition(b"=")[2])
        server.follow(successor)
        assert server.current.child.wait(PATIENCE_SECONDS) == 0
        client.sendall(b"mg key v\r\n")
        assert client.recv(100) == b"VA 1\r\n1\r\n"
        assert int(pid_file.read_text()) == successor
        assert [file.stat().st_ino for file in files] == inodes and not snapshot.exists()
        assert stat.S_IMODE(server.socket.stat().st_mode) == 0o600
        server.stop()
    assert snapshot.exists() and not any(file.exists() for file in [pid_file, *files[1:]])


def test_the_upgrade_command_runs_the_program_that_is_installed_now(lineage, wire, tmp_path):
    port, admin, installed = free_port(), free_port(), tmp_path / "kvferry"
    installed.symlink_to(program())
    server = lineage(store(port=port), executable=installed, admin="{listen: '127.0.0.1:%d'}" % admin)
    client = wire(port, **PATIENT)

    installed.unlink()
    assert "cannot execute %s" % installed in server.ask_for_upgrade().stderr
    installed.write_text("#!/bin/sh\nexit 7\n")
    installed.chmod(0o755)
    failed = server.ask_for_upgrade()
    assert failed.returncode == 1 and "exited with status 7" in failed.stderr
    installed.unlink()
    installed.symlink_to(program())
    with socket.create_server(("127.0.0.1", 0)) as taken:
        server.file.write_text(server.file.read_text() + store("more", taken.getsockname()[1]))
        assert "cannot listen on" in server.ask_for_upgrade().stderr
    client.expect_in_step()

    server.write()
    for _ in range(2):
        assert server.ask_for_upgrade().returncode == 0
        client.expect_in_step()
        with urllib.request.urlopen("http://127.0.0.1:%d/healthz" % admin, timeout=PATIENCE_SECONDS) as health:
            assert health.status == 200
    server.stop()
    assert server.ask_for_upgrade().returncode == 3


def test_client_pause_refuses_an_upgrade(lineage, redis_wire):
    port = free_port()
    server = lineage(store(port=port))
    client = redis_wire(port, **PATIENT)
    assert client.value("CLIENT", "PAUSE", 600000, "WRITE") == b"OK"
    assert "CLIENT PAUSE is in force" in server.ask_for_upgrade().stderr
    client.expect_in_step()


@pytest.mark.parametrize("sent, reason", [
    (struct.pack("<IBQQ", 16, 1, 98, 99), b"speaks handover versions 1 to 1, and the new one 98 to 99"),
    (struct.pack("<IB", 0, 10), b"out of order"),
    (b"get key\r\n", b"malformed handover message")], ids=["version", "order", "text"])
def test_other_messages_are_refused(lineage, wire, sent, reason):
    port = free_port()
    server = lineage(store(port=port))
    with socket.socket(socket.AF_UNIX) as caller:
        caller.settimeout(PATIENCE_SECONDS)
        caller.connect(str(server.socket))
        caller.sendall(sent)
        assert reason in caller.recv(1000)
    wire(port, **PATIENT).expect_in_step()


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can run a command as another user")
def test_another_user_is_refused_whatever_the_mode(lineage):
    with tempfile.TemporaryDirectory() as folder:
        os.chmod(folder, 0o755)
        path = Path(folder) / "takeover.sock"
        server = lineage(store(port=free_port()), takeover_socket=path)
        with open(program(), "rb") as executable:  # The other user may be unable to enter its folder.
            for mode, reason in ((0o600, "Permission denied"), (0o666, "user 65534 may not use the takeover socket")):
                path.chmod(mode)
                done = subprocess.run(["/proc/self/fd/%d" % executable.fileno(), "upgrade", path], user=65534, text=True,
                                      pass_fds=[executable.fileno()], capture_output=True, timeout=PATIENCE_SECONDS, check=False)
                assert done.returncode == 1 and reason in done.stderr
        assert "started a successor" not in server.current.output()


def test_reuseport_lets_a_second_process_share_the_admin_port(kvferry):
    config = "kvferry: {workers: 1, admin: {listen: '127.0.0.1:%d'}}\n" % free_port()
    config += pool("cache", [free_port()], port=free_port(), reuseport=True)
    assert all(server.process.is_alive() for server in [kvferry(config), kvferry(config)])


class UpgradableRing(ConvergingRing):
    def config(self, node, **more) -> str:
        if self.keys["convergence"] == "on":
            more["hint_dir"] = self.folder / ("hints%d" % node.client_port)
        keys = "kvferry:\n  takeover_socket: %s/%d.sock\n  takeover_timeout: 30s\n" % (self.folder, node.client_port)
        return super().config(node, **more).replace("kvferry:\n", keys)

    def upgrade(self, node):
        old = node.server
        self.start(node)
        assert old.process.child.wait(PATIENCE_SECONDS) == 0
        node.server.wait_log("took over", PATIENCE_SECONDS)
        assert "hint_dir" not in node.server.log()


@pytest.mark.parametrize("kind, keys", [
    ("redis", {"convergence": "off", "repair_interval": None}), ("redis", {}), ("embedded-redis", {}),
    ("durable-redis", {"convergence": "off", "repair_interval": None}), ("durable-redis", {})],
    ids=["plain", "converging", "embedded", "durable-plain", "durable"])
def test_a_ring_is_upgraded_node_by_node(tmp_path, io, kind, keys):
    with UpgradableRing(tmp_path, io, kind=kind, **keys) as ring, contextlib.ExitStack() as clients:
        def wait_ready():
            ring.wait_connected()
            if not keys:
                ring.wait_serving()

        wait_ready()
        values = ring.fill(ring.nodes[0], 20)
        for node in ring.nodes:
            client = clients.enter_context(ring.client(node))

            def count(number, at=client, key="count%d" % node.client_port):
                assert at.value("SET", key, number) == b"OK"
                assert at.value("GET", key) == b"%d" % number

            with Traffic(count) as traffic:
                traffic.wait_progress()
                ring.upgrade(node)
                traffic.wait_progress()
            wait_ready()
            assert "may have lost data" not in node.server.log() or kind == "embedded-redis"
        ring.wait_stored(values)


def test_a_sole_embedded_replica_keeps_the_writes_of_other_nodes(tmp_path, io):
    """A write through the other node may fail during the upgrade, but none that is acknowledged may be lost."""
    with UpgradableRing(tmp_path, io, {"dc/a": 2}, kind="embedded-redis") as ring:
        ring.wait_serving()
        written = []
        with ring.client(ring.nodes[1]) as client:
            def write(number):
                if client.value("SET", "key%d" % number, number) == b"OK":
                    written.append(number)

            with Traffic(write) as traffic:
                wait_for(lambda: len(written) > 20, PATIENCE_SECONDS, "both nodes have items")
                ring.upgrade(ring.nodes[0])
                ring.wait_serving()
                traffic.wait_progress()
            assert [number for number in written if client.value("GET", "key%d" % number) != b"%d" % number] == []


def test_a_connection_keeps_its_consistency_level(tmp_path, io):
    with UpgradableRing(tmp_path, io, convergence="off", repair_interval=None, played=(1, 2), read_consistency="DC_ONE") as ring:
        node = ring.nodes[0]
        with ring.client(node, "DC_SAFE_QUORUM") as strict, RedisWire(node.client_port, **PATIENT) as lax:
            ring.upgrade(node)
            assert lax.value("GET", "key") is None
            assert isinstance(strict.value("GET", "key"), ReplyError)


def test_scripted_routes_keep_their_clients(lineage, memcached, tmp_path):
    port, script = free_port(), tmp_path / "routes.lua"
    script.write_text(FUNCTION % (pool_of(memcached().port, "readtimeout = 60, connecttimeout = 60"), FORWARD))
    server = lineage("", lua="{file: '%s', listen: '127.0.0.1:%d'}" % (script, port))
    with Traffic(memcache_counter(port, "a"), deep_pipeline(port)) as traffic:
        for _ in range(2):
            traffic.wait_progress()
            server.upgrade()
        traffic.wait_progress()


def test_a_shutdown_ends_an_upgrade_that_is_under_way(lineage):
    server = lineage(store(port=free_port()))
    successor = server.launch(stop_at="listeners")
    assert server.current.terminate() == 0
    successor.thaw()
    assert successor.child.wait(PATIENCE_SECONDS) == 1 and "is shutting down" in successor.output()
