"""`delete_log`: a server that returns with its old data serves no key whose delete it has missed."""

import resource
import shutil
import signal
import time

import pytest

from support.admin_port import AdminPort
from support.kvferry import ROOT, Kvferry, pool, run, store
from support.ports import free_port
from support.process import wait_for
from support.redis import RedisWire, request
from support.upgrades import PATIENCE_SECONDS, Lineage, Traffic
from support.wire import Wire, storage

PATIENT = {"seconds": PATIENCE_SECONDS}
QUICK_RETURN = {"timeout": "60s", "restart_wait": 0, "server_retry_timeout": "100ms", "server_failure_limit": 1}
KEPT = ["kept%d" % number for number in range(40)]
MANY = ["key%d" % number for number in range(10000)]
FEW = MANY[:400]


def replies(port: int, requests) -> list:
    """Returns the reply line of each request."""
    lines = []
    with Wire(port, **PATIENT) as client:
        for start in range(0, len(requests), 500):
            batch = requests[start:start + 500]
            client.send(b"".join(batch))
            lines += [client.receive_line() for _ in batch]
    return lines


def fill(port: int, keys):
    assert set(replies(port, [storage("set", key, b"old") for key in keys])) == {b"STORED\r\n"}


def delete(port: int, keys):
    replies(port, [b"delete %s\r\n" % key.encode() for key in keys])


def served(port: int, keys) -> list:
    lines = replies(port, [b"mg %s\r\n" % key.encode() for key in keys])
    return [key for key, line in zip(keys, lines) if line.startswith(b"HD")]


def leave(server):
    """Stops a memcached so that it has its items at the next start."""
    server.process.child.send_signal(signal.SIGUSR1)
    server.process.child.wait(PATIENCE_SECONDS)
    second = int(time.time())  # memcached discards its items if it starts in the second in which it has stopped.
    wait_for(lambda: int(time.time()) > second, PATIENCE_SECONDS, "the next second")


def expect_clean_return(port: int, deleted):
    """Reads throughout the return, on new connections that reach all workers. The last deletes are replayed last."""
    def is_back():
        assert served(port, deleted[-100:]) == []
        return served(port, KEPT) == KEPT
    wait_for(is_back, PATIENCE_SECONDS, "the server serves its other keys")
    assert served(port, deleted) == []


class Proxy:
    """A kvferry whose pool `main` has a delete log. It keeps its ports when it is started again."""

    def __init__(self, folder, io: str):
        self.folder, self.io, self.logs = folder, io, folder / "deletes"
        self.port, self.admin = free_port(), AdminPort()
        self.config, self.running, self._starts = "", None, 0

    def pool(self, servers, name="main", **keys) -> str:
        return pool(name, ["%s:1 s%d" % (server.address, number) for number, server in enumerate(servers)], self.port,
                    **{**QUICK_RETURN, "hash": "md5", "delete_log": self.logs, **keys})

    def configure(self, servers, more="", **keys):
        self.config = "kvferry:\n  workers: 3\n" + self.admin.settings + self.pool(servers, **keys) + more
        return self

    def start(self):
        self._starts += 1
        folder = self.folder / ("run%d" % self._starts)
        folder.mkdir()
        self.running = Kvferry(folder, self.config, self.io, ports=[self.port])

    def kill(self):
        self.running.process.kill()
        self.running = None

    def stop(self):
        if self.running:
            self.running.stop()

    def file(self, server, suffix=""):
        return self.logs / ("127.0.0.1-%d%s.deletes" % (server.port, suffix))

    def figures(self, label="s0") -> dict:
        return next(each for each in self.admin.json("stats.json")["backends"] if each["label"] == label)

    def wait_log(self, pattern: str):
        self.running.wait_log(pattern, PATIENCE_SECONDS)

    def wait_replayed(self):
        wait_for(lambda: not self.figures()["withheld"], PATIENCE_SECONDS, "the log is replayed")


@pytest.fixture(name="proxy")
def fixture_proxy(tmp_path, cleanup, io):
    proxy = Proxy(tmp_path, io)
    cleanup.add(proxy.stop)
    return proxy


@pytest.fixture(name="server")
def fixture_server(tmp_path, memcached):
    return memcached("-m", "16", "-f", "4", "-e", tmp_path / "items")


def miss_deletes(port: int, server, keys):
    fill(port, keys + KEPT)
    leave(server)
    delete(port, keys)


def test_without_a_log_the_server_serves_the_deleted_keys(kvferry, server):
    port = kvferry(pool("main", [server.port], **QUICK_RETURN)).port()
    miss_deletes(port, server, FEW)
    server.start()
    wait_for(lambda: served(port, FEW) == FEW, PATIENCE_SECONDS, "the stale keys are served")


@pytest.mark.parametrize("event", ["nothing", "kill", "reload"])
def test_a_server_serves_none_of_10000_keys_whose_deletes_it_missed(proxy, server, event):
    proxy.configure([server]).start()
    miss_deletes(proxy.port, server, MANY)
    if event == "kill":
        proxy.kill()
    elif event == "reload":
        proxy.running.reload(proxy.configure([server], name="renamed").config)
        proxy.wait_log("(?s)configuration applied.*configuration applied")
    server.start()
    if event == "kill":
        assert served(server.port, MANY) == MANY
        proxy.start()
    expect_clean_return(proxy.port, MANY)
    assert served(server.port, MANY) == []
    figures = proxy.figures()
    assert figures["deletes_missed"] == (0 if event == "kill" else len(MANY))
    assert figures["deletes_replayed"] >= len(MANY) and figures["delete_log_bytes"] == 0
    assert "kvferry_backend_withheld{" in proxy.admin.request("metrics")[2]
    proxy.wait_log("missed deletes replayed")


@pytest.mark.parametrize("keys", [{"on_down": "next"}, {"on_down": "rehash", "distribution": "modula"},
                                  {"on_down": "pool", "gutter": "spare", "more": store("spare")}],
                         ids=lambda keys: keys["on_down"])
def test_deletes_that_were_routed_elsewhere_reach_their_server(proxy, server, memcached, keys):
    proxy.configure([server, memcached(), memcached()], **keys).start()
    fill(proxy.port, FEW + KEPT)
    leave(server)
    reads = [b"mg %s\r\n" % key.encode() for key in FEW]
    wait_for(lambda: b"ERROR" not in b"".join(replies(proxy.port, reads)), PATIENCE_SECONDS, "the keys have moved")
    delete(proxy.port, FEW)
    assert proxy.figures("s1")["deletes_missed"] == 0 < proxy.figures("s0")["deletes_missed"]
    proxy.kill()
    proxy.start()
    proxy.admin.wait_state("s0", "ejected")
    server.start()
    expect_clean_return(proxy.port, FEW)


@pytest.mark.parametrize("on_down, size", [("keep", "1gb"), ("next", "16mb")])
def test_a_server_returns_while_deletes_keep_coming(proxy, server, memcached, on_down, size):
    proxy.configure([server, memcached()], on_down=on_down, delete_log_size=size).start()
    miss_deletes(proxy.port, server, FEW)
    with Traffic(*[lambda _: delete(proxy.port, MANY[-1000:])] * 2):
        server.start()
        expect_clean_return(proxy.port, FEW)


def test_a_delete_that_a_route_fails_over_is_replayed(kvferry, proxy, server):
    routes = "kvferry:\n  routes:\n    - name: front\n      listen: 127.0.0.1:0\n"
    routes += "      default: {failover: {children: [main, spare]}}\n"
    port = kvferry(routes + proxy.pool([server]) + store("spare")).port("front")
    miss_deletes(port, server, FEW)
    assert replies(port, [b"get key1\r\n"]) == [b"END\r\n"]
    server.start()
    expect_clean_return(port, FEW)


def test_every_form_of_delete_is_replayed(proxy, server, wire):
    proxy.configure([server]).start()
    keys = ["key1", "key2", "key3", "key4", "noreply"]
    fill(proxy.port, keys + KEPT)
    leave(server)
    client = wire(proxy.port, **PATIENT)
    client.send(b"md !!! b\r\ndelete key1 noreply\r\nmd a2V5Mg== b\r\nmd key3 q\r\nmd key4 I T30\r\ndelete noreply 0\r\nmn\r\n")
    assert all(b"ERROR" in line for line in iter(client.receive_line, b"MN\r\n"))
    server.start()
    expect_clean_return(proxy.port, keys)


def test_a_timeout_withholds_the_server_from_every_pool(proxy, server, wire):
    proxy.configure([server], timeout="200ms", more=pool("other", [server.port], delete_log=proxy.logs)).start()
    fill(server.port, FEW + KEPT)
    server.freeze()
    delete(proxy.port, FEW)
    for line in (b"get key1\r\n", b"get key1 key2\r\n", storage("set", "key1", b"x" * 200000)):
        assert b"has missed deletes" in wire(proxy.running.port("other"), **PATIENT).ask_line(line)
    server.thaw()
    expect_clean_return(proxy.port, FEW)


def test_a_read_behind_a_lost_delete_is_not_retried_before_the_replay(proxy, redis_server, redis_wire):
    server = redis_server()
    proxy.configure([server], protocol="redis", cache=True, restart_wait="60s", server_failure_limit=1000).start()
    client, direct = redis_wire(proxy.port, **PATIENT), redis_wire(server.port, **PATIENT)
    client.command("SET", "key", "old")
    direct.command("CLIENT", "PAUSE", 600000, "WRITE")
    client.send(request("DEL", "key") + request("GET", "key"))
    wait_for(lambda: b"blocked_clients:1" in direct.command("INFO", "clients"), PATIENCE_SECONDS, "the DEL waits")
    direct.command("CLIENT", "KILL", "TYPE", "normal")
    assert client.receive_reply().startswith(b"-UNAVAIL")
    assert client.receive_reply().startswith(b"-UNAVAIL")
    for words in (("GET", "key"), ("WATCH", "key"), ("BLPOP", "key", 1), ("EVAL", "return 1", 1, "key")):
        assert b"has missed deletes" in client.command(*words)
    direct.command("CLIENT", "UNPAUSE")
    proxy.wait_replayed()
    assert direct.value("GET", "key") is None


def test_the_log_survives_an_upgrade_in_place(tmp_path, cleanup, io, proxy, server):
    lineage = Lineage(tmp_path, io, proxy.pool([server]))
    cleanup.add(lineage.stop)
    lineage.wait_started()
    fill(proxy.port, MANY + KEPT)
    leave(server)
    deleted = []

    def step(_):
        keys = MANY[len(deleted):len(deleted) + 2]
        delete(proxy.port, keys)
        deleted.extend(keys)
    with Traffic(step) as traffic:
        lineage.upgrade()
        traffic.wait_progress()
    server.start()
    expect_clean_return(proxy.port, deleted)


def expect_flush(proxy):
    assert served(proxy.port, FEW) == []
    proxy.wait_log("backend flushed")
    proxy.wait_replayed()
    assert served(proxy.port, FEW + KEPT) == []


@pytest.mark.parametrize("fault", ["overflow", "record", "header", "tail"])
def test_a_lost_log_flushes_the_server_even_after_a_kill(proxy, server, fault):
    proxy.configure([server], delete_log_size=4096 if fault == "overflow" else "1mb").start()
    miss_deletes(proxy.port, server, FEW)
    proxy.kill()
    data = proxy.file(server).read_bytes()
    if fault == "overflow":
        assert len(data) <= 4096
    else:
        damaged = {"record": data.replace(b"key200", b"kez200"), "header": data[1:], "tail": data[:-1]}
        proxy.file(server).write_bytes(damaged[fault])
    server.start()
    assert served(server.port, FEW) == FEW
    proxy.start()
    expect_flush(proxy)


def test_a_failed_write_flushes_the_server(proxy, server):
    proxy.configure([server]).start()
    resource.prlimit(proxy.running.process.pid, resource.RLIMIT_FSIZE, (150000, 150000))
    miss_deletes(proxy.port, server, MANY)
    proxy.wait_log("a write has failed")
    server.start()
    expect_flush(proxy)


def test_a_log_of_format_1_is_replayed(proxy, server):
    fill(server.port, ["key1", "key2"] + KEPT)
    proxy.logs.mkdir()
    shutil.copy(ROOT / "tests/data/deletes/memcached-1.deletes", proxy.file(server))
    proxy.configure([server]).start()
    expect_clean_return(proxy.port, ["key1", "key2"])


@pytest.mark.parametrize("on_down", ["keep", "rehash"])
def test_redis_deletes_are_replayed_in_their_database(proxy, redis_server, redis_wire, on_down):
    servers = [redis_server("--requirepass", "secret", "--dbfilename", name) for name in ("a.rdb", "b.rdb")]
    proxy.configure(servers, protocol="redis", cache=True, redis_auth="secret", db_base=2, databases=2,
                    on_down=on_down).start()

    def connect(database: int) -> RedisWire:
        client = redis_wire(proxy.port, "secret", **PATIENT)
        client.command("SELECT", database)
        return client
    for database in (0, 1):
        client = connect(database)
        client.command("MSET", *[word for key in MANY + KEPT for word in (key, "old")])
    assert client.value("DEL", "absent", *KEPT, *KEPT) == len(KEPT)
    redis_wire(servers[0].port, "secret", **PATIENT).command("SAVE")
    servers[0].kill()
    assert client.command("DEL", *MANY[40:5000]).startswith(b"-PARTIAL")
    client.command("UNLINK", *MANY[5000:])
    for key in MANY[:40]:
        for words in (("MULTI",), ("DEL", key), ("EXEC",)):
            client.command(*words)
    assert proxy.figures("s1")["deletes_missed"] == 0
    proxy.kill()
    servers[0].start()
    proxy.start()
    client = connect(0)
    wait_for(lambda: client.command("EXISTS", *MANY) == b":10000\r\n", PATIENCE_SECONDS, "the other database is whole")
    client.command("SELECT", 1)
    assert client.value("EXISTS", *MANY) == 0


@pytest.mark.parametrize("rule", ["auto", "flush"])
def test_redis_is_flushed_only_on_request_and_otherwise_held(proxy, redis_server, redis_wire, rule):
    server = redis_server()
    proxy.configure([server], protocol="redis", cache=True, delete_log_size=4096, delete_log_overflow=rule).start()
    client, direct = redis_wire(proxy.port, **PATIENT), redis_wire(server.port, **PATIENT)
    client.command("SET", "kept", "old")
    direct.command("CONFIG", "SET", "min-replicas-to-write", 1)
    assert client.command("DEL", *FEW).startswith(b"-NOREPLICAS")
    direct.command("CONFIG", "SET", "min-replicas-to-write", 0)
    if rule == "auto":
        proxy.wait_log("remove the file to readmit it")
        assert b"has missed deletes" in client.command("GET", "kept")
        proxy.file(server, "-db0").unlink()
    proxy.wait_replayed()
    assert client.value("EXISTS", "kept") == (rule == "auto")
    assert proxy.figures()["delete_log_losses"] == 1


@pytest.mark.parametrize("keys, message", [
    ({"delete_log": "true"}, "must name a directory"),
    ({"distribution": "random"}, "any server may hold a key"),
    ({"protocol": "redis_cluster", "cache": True}, "fixed list of servers"),
    ({"protocol": "redis", "cache": True, "auth_mode": "passthrough"}, "bypass"),
])
def test_check_refuses_pools_that_cannot_keep_the_promise(tmp_path, keys, message):
    file = tmp_path / "check.yml"
    file.write_text(pool("main", [free_port()], **{"delete_log": tmp_path, **keys}))
    done = run("check", file)
    assert done.returncode != 0 and message in done.stdout + done.stderr


def test_check_predicts_that_an_unusable_log_fails_the_start(tmp_path, proxy, server):
    file = tmp_path / "check.yml"
    file.write_text(proxy.pool([server]))
    assert run("check", file).returncode == 0 and not proxy.logs.exists()

    def expect(message: str):
        checked, started = run("check", file), run("-c", file)
        assert message in checked.stdout + checked.stderr
        assert started.returncode != 0 and message in started.stderr
    proxy.logs.touch()
    expect("Not a directory")
    proxy.logs.unlink()
    proxy.logs.mkdir()
    proxy.file(server).write_bytes(b"KVFDELET\2\0\0\0")
    expect("format of a later version")
