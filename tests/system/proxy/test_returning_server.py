"""A server that returns with its old data serves no value that any proxy has replaced meanwhile."""

import contextlib
import socket
import threading

import pytest

from support.admin_port import AdminPort
from support.kvferry import Kvferry, pool, run, store
from support.ports import free_port
from support.process import IS_SANITIZED, wait_for
from support.redis import RedisWire, request
from support.wire import Wire, storage

PATIENCE_SECONDS = 60
KEYS = ["%d:key" % (number * 7919 % 100_000) for number in range(60)]
# A server settles for about a second, and `server_retry_timeout` plays no part.
QUICK = {"hash": "murmur", "timeout": "60s", "restart_wait": 0, "server_failure_limit": 1, "server_retry_timeout": "1h",
         "check_interval": "50ms", "check_timeout": "500ms", "rise": 1, "delete_log_size": "64kb"}
ENDLESS_SETTLING = {"check_timeout": "1h"}
GUTTER = {"on_down": "pool", "gutter": "spare", "gutter_ttl": "1h"}


class Cable:
    """Relays connections to a server, which keeps its data while the cable is cut."""

    def __init__(self, server):
        self.server, self.port = server, free_port()
        self.address = "127.0.0.1:%d" % self.port
        self._lock, self._sockets = threading.Lock(), []
        self.mend()

    def mend(self):
        listener = socket.create_server(("127.0.0.1", self.port))
        self._sockets = [listener]
        threading.Thread(target=self._accept, args=(listener, self._sockets), daemon=True).start()

    def cut(self):
        with self._lock:
            while self._sockets:
                with self._sockets.pop() as each, contextlib.suppress(OSError):
                    each.shutdown(socket.SHUT_RDWR)

    def _accept(self, listener, sockets):
        with contextlib.suppress(OSError):
            while True:
                ends = [listener.accept()[0], socket.create_connection(("127.0.0.1", self.server.port))]
                with self._lock:
                    is_cut = not sockets
                    sockets += [] if is_cut else ends
                for source, sink in (ends, reversed(ends)):
                    if is_cut:
                        source.close()
                    else:
                        threading.Thread(target=self._copy, args=(source, sink), daemon=True).start()

    @staticmethod
    def _copy(source, sink):
        with contextlib.suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(1 << 16):
                sink.sendall(data)
            sink.shutdown(socket.SHUT_WR)


class Client:
    """One connection of either protocol."""

    def __init__(self, port: int, protocol: str):
        self.is_redis = protocol == "redis"
        self.wire = (RedisWire if self.is_redis else Wire)(port, seconds=PATIENCE_SECONDS)

    def get(self, key: str):
        """Returns the value, None, or the error line."""
        line = self.wire.ask_line(request("GET", key) if self.is_redis else b"mg %s v\r\n" % key.encode())
        if line in (b"$-1\r\n", b"EN\r\n"):
            return None
        return (self.wire.receive_line() if line.startswith((b"$", b"VA")) else line).strip().decode()

    def set(self, key: str, value: str) -> bool:
        line = self.wire.ask_line(request("SET", key, value) if self.is_redis else storage("set", key, value.encode()))
        return line in (b"+OK\r\n", b"STORED\r\n")

    def delete(self, key: str) -> bool:
        line = self.wire.ask_line(request("DEL", key) if self.is_redis else b"delete %s\r\n" % key.encode())
        return line.startswith((b":", b"DELETED", b"NOT_FOUND"))

    def insist(self, key: str, value):
        """Writes `value`, or deletes the key for None, until that is acknowledged."""
        wait_for(lambda: self.delete(key) if value is None else self.set(key, value), PATIENCE_SECONDS, "the write succeeds")


class Site:
    """Two servers with the value `old` in each key. The first can be cut off."""

    def __init__(self, folder, io: str, cleanup, protocol: str, start_server):
        self.folder, self.io, self.cleanup, self.protocol = folder, io, cleanup, protocol
        self.servers = [start_server(), start_server()]
        self.cable = Cable(self.servers[0])
        cleanup.add(self.cable.cut)
        self.owner, self.other = [self.connect(server.port) for server in self.servers]
        self.own_keys, self.other_keys, self.proxies, self._starts = [], [], [], 0

    def connect(self, port: int) -> Client:
        client = Client(port, self.protocol)
        self.cleanup.add(client.wire.close)
        return client

    def pool(self, **keys) -> str:
        servers = [self.cable.address + ":1 owner", self.servers[1].address + ":1 other"]
        spare = store("spare") if "gutter" in keys else ""
        return pool("main", servers, protocol=self.protocol, **{**QUICK, **keys}) + spare

    def start(self, config: str, listener: str = "main", settings: str = "") -> Client:
        self._starts += 1
        folder = self.folder / ("proxy%d" % self._starts)
        folder.mkdir()
        proxy = Kvferry(folder, "kvferry:\n  workers: 2\n" + settings + config, self.io)
        self.proxies.append(proxy)
        self.cleanup.add(lambda: proxy in self.proxies and proxy.stop())
        client = self.connect(proxy.port(listener))
        if not self.own_keys:
            assert all(client.set(key, "old") for key in KEYS)
            self.own_keys = [key for key in KEYS if self.owner.get(key)]
            self.other_keys = [key for key in KEYS if key not in self.own_keys]
        return client

    def eject(self, times: int = 1):
        self.cable.cut()
        self.wait_log("backend ejected", times)

    def bring_back(self, times: int = 1):
        self.cable.mend()
        self.wait_log("backend is back", times)

    def wait_log(self, text: str, times: int):
        wait_for(lambda: all(proxy.log().count(text) >= times for proxy in self.proxies), PATIENCE_SECONDS, text)


@pytest.fixture(name="make_site")
def fixture_make_site(tmp_path, io, cleanup, memcached, redis_server):
    return lambda protocol: Site(tmp_path, io, cleanup, protocol, redis_server if protocol == "redis" else memcached)


@pytest.fixture(name="site", params=["memcache", "redis"])
def fixture_site(request, make_site):  # pylint: disable=redefined-outer-name
    return make_site(request.param)


def wait_settled(clients, untouched: str, replaced: dict):
    """Reads throughout the return. `replaced` has the last value that was written to each key."""
    def serves_again():
        for client in clients:
            assert not {client.get(key) for key in replaced} & ({"old", "first", "second"} - set(replaced.values()))
        return all(client.get(untouched) == "old" for client in clients)
    wait_for(serves_again, PATIENCE_SECONDS, "the server serves its other keys")
    assert serves_again()


@pytest.mark.parametrize("keys", [{"on_down": "next"}, {"on_down": "rehash", "distribution": "modula"}, GUTTER],
                         ids=lambda keys: keys["on_down"])
def test_no_proxy_reads_a_replaced_value_in_two_outages(site, keys):
    writer, idle = site.start(site.pool(**keys)), site.start(site.pool(**keys))
    untouched, deleted, *written = site.own_keys
    site.eject()
    writer.insist(deleted, None)
    for key in written:
        writer.insist(key, "first")
    assert [writer.get(key) for key in written] == ["first"] * len(written)
    assert {writer.get(key) for key in site.other_keys} == {"old"}
    site.cable.mend()
    wait_settled([writer, idle], untouched, {deleted: None, **dict.fromkeys(written, "first")})
    for key in written:
        idle.insist(key, "second")
    site.eject(2)
    wait_for(lambda: {writer.get(key) for key in written} == {None}, PATIENCE_SECONDS, "the substitute has no leftovers")


def test_a_healthy_pool_deletes_nothing_and_misses_nothing(site):
    client = site.start(site.pool(on_down="next", check_timeout="60s"))
    site.proxies[0].reload()
    site.wait_log("configuration applied", 2)
    assert all(client.set(key, "new") and client.get(key) == "new" for key in KEYS)
    assert {site.owner.get(key) for key in site.own_keys} == {site.other.get(key) for key in site.other_keys} == {"new"}


def settle(site, **keys) -> Client:
    """Returns a client of a proxy in which the owner settles until the test ends."""
    client = site.start(site.pool(on_down="next", **ENDLESS_SETTLING, **keys))
    site.eject()
    site.bring_back()
    probe = site.own_keys.pop()
    wait_for(lambda: client.set(probe, "back") and site.owner.get(probe) == "back", PATIENCE_SECONDS, "the worker uses it")
    return client


def test_an_overwrite_of_a_settling_key_also_deletes_it_on_the_substitute(site):
    client = settle(site)
    overwritten, deleted, large = site.own_keys[:3]
    assert all(site.other.set(key, "of another proxy") for key in site.own_keys[:3])
    assert client.set(overwritten, "new") and client.delete(deleted) and client.set(large, "x" * 200_000)
    assert [site.owner.get(overwritten), site.owner.get(deleted), site.owner.get(large)] == ["new", None, "x" * 200_000]
    assert {each.get(key) for key in site.own_keys[:3] for each in (site.other, client)} == {None}


def test_memcached_commands_on_a_settling_key(make_site):
    site = make_site("memcache")
    wire = settle(site).wire
    own, other = site.own_keys[0].encode(), site.other_keys[0].encode()
    wire.ask(b"get %s %s %s\r\n" % (own, other, own), b"VALUE %s 0 3\r\nold\r\nEND\r\n" % other)
    wire.ask(b"gat 0 %s\r\nmg %s v k O7\r\nmg %s v q\r\nmn\r\n" % (own, own, own), b"END\r\nEN k%s O7\r\nMN\r\n" % own)
    for line in (b"incr %s 1", b"touch %s 1", b"append %s 0 0 1\r\nx", b"add %s 0 0 1\r\nx", b"ms %s 1 C1\r\nx", b"mg %s N30"):
        assert b"has just returned" in wire.ask_line(line % own + b"\r\n"), line
    assert site.owner.get(own.decode()) == "old"


def test_redis_commands_on_a_settling_key(make_site):
    site = make_site("redis")
    wire = settle(site).wire
    own, other = site.own_keys[0], site.other_keys[0]
    assert wire.value("MGET", own, other, own, site.other_keys[1]) == [None, b"old", None, b"old"]
    assert [wire.value("EXISTS", own, other), wire.value("STRLEN", own), wire.value("HGETALL", own)] == [1, 0, []]
    for words in (("INCR", own), ("SET", own, 1, "NX"), ("EXPIRE", own, 9), ("WATCH", own), ("BLPOP", own, 1),
                  ("EVAL", "return redis.call('GET', KEYS[1])", 1, own)):
        assert b"has just returned" in wire.command(*words), words
    wire.command("MULTI")
    wire.command("APPEND", own, "x")
    assert b"has just returned" in wire.command("EXEC")
    assert site.owner.get(own) == "old"
    assert wire.value("MSET", own, "new", other, "new") == b"OK" and site.owner.get(own) == "new"


def test_every_form_of_redis_write_is_remembered_in_its_database(make_site):
    site = make_site("redis")
    site.owner.wire.command("SELECT", 2)
    client = site.start(site.pool(on_down="next", db_base=2, databases=2))
    wire = client.wire
    wire.command("SELECT", 1)
    site.owner.wire.command("SELECT", 3)
    untouched, *keys = site.own_keys[:8]
    assert all(site.owner.set(key, "old") for key in [untouched, *keys])
    site.eject()
    client.insist(keys[0], "first")
    wire.command("MSET", keys[1], "first", site.other_keys[0], "first")
    wire.command("APPEND", keys[2], "first")
    wire.command("EVAL", "return redis.call('SET', KEYS[1], 'first')", 1, keys[3])
    wire.command("SET", keys[4], "x" * 200_000)
    for words in (("MULTI",), ("SET", keys[5], "first"), ("EXEC",), ("WATCH", keys[6]), ("MULTI",), ("SET", keys[6], "first")):
        wire.command(*words)
    assert wire.value("EXEC") == [b"OK"]
    site.cable.mend()
    wait_settled([client], untouched, dict.fromkeys(keys, "first"))
    site.other.wire.command("SELECT", 3)
    wait_for(lambda: site.other.wire.value("EXISTS", *keys) == 0, PATIENCE_SECONDS, "the substitute has no leftovers")


def test_a_write_that_has_failed_on_the_owner_is_remembered(make_site):
    site = make_site("redis")
    client = site.start(site.pool(on_down="next", server_failure_limit=1000, check_interval="1h"))
    site.owner.wire.command("CLIENT", "PAUSE", 600_000, "WRITE")
    client.wire.send(request("SET", site.own_keys[0], "new"))
    wait_for(lambda: b"blocked_clients:1" in site.owner.wire.command("INFO", "clients"), PATIENCE_SECONDS, "the SET waits")
    site.owner.wire.command("CLIENT", "KILL", "TYPE", "normal")
    assert client.wire.receive_reply().startswith(b"-UNAVAIL")
    site.owner.wire.command("CLIENT", "UNPAUSE")
    wait_settled([client], site.own_keys[1], {site.own_keys[0]: "new"})


@pytest.mark.parametrize("event", ["reload", "kill"])
def test_the_keys_outlast_a_reload_and_with_a_delete_log_a_kill(make_site, tmp_path, event):
    site = make_site("memcache")
    config = site.pool(on_down="next", **({"delete_log": tmp_path / "deletes"} if event == "kill" else {}))
    client = site.start(config)
    untouched, *written = site.own_keys
    site.eject()
    for key in written:
        client.insist(key, "first")
    if event == "kill":
        site.proxies.pop().process.kill()
        site.cable.mend()
        client = site.start(config)
    else:
        site.proxies[0].reload("kvferry:\n  workers: 2\n" + site.pool(on_down="next", timeout="59s"))
        site.wait_log("configuration applied", 2)
        assert {client.get(key) for key in written} == {"first"}
        site.cable.mend()
    wait_settled([client], untouched, dict.fromkeys(written, "first"))
    wait_for(lambda: {site.other.get(key) for key in written} == {None}, PATIENCE_SECONDS, "the substitute has no leftovers")


@pytest.mark.parametrize("keys", [{"on_down": "next"}, GUTTER], ids=lambda keys: keys["on_down"])
@pytest.mark.parametrize("has_files", [False, True])
def test_a_server_that_replaces_an_absent_one_gets_its_deletes(site, tmp_path, keys, has_files):
    config = site.pool(**keys, **({"delete_log": tmp_path / "deletes"} if has_files else {}))
    client = site.start(config)
    untouched, *written = site.own_keys
    site.eject()
    for key in written:
        client.insist(key, "first")
    # The new address leads to the same data, as if proxies with the new file had written it there.
    site.proxies[0].reload("kvferry:\n  workers: 2\n" + config.replace(site.cable.address, site.servers[0].address))
    wait_settled([client], untouched, dict.fromkeys(written, "first"))
    assert {site.owner.get(key) for key in written} == {None}


def overfill(client: Client) -> list:
    return [client.set("filler:%d" % number, "v") for number in range(1000)]


def test_a_full_log_fails_writes_of_further_keys(site):
    client = site.start(site.pool(on_down="next", delete_log_size="4kb"))
    untouched, written, *refused = site.own_keys[:5]
    site.eject()
    client.insist(written, "first")
    assert not all(overfill(client))
    # One short key may still fit.
    assert any(not client.set(key, "first") and not client.delete(key) for key in refused)
    assert client.set(written, "second") and client.set(site.other_keys[0], "second")
    site.cable.mend()
    wait_settled([client], untouched, {written: "second"})


def test_with_on_return_flush_a_full_log_flushes_instead(site):
    client = site.start(site.pool(on_down="next", on_return="flush", delete_log_size="4kb"))
    site.eject()
    client.insist(site.own_keys[0], "first")
    assert all(overfill(client))
    site.bring_back()
    assert {site.owner.get(key) for key in site.own_keys} == {None}
    wait_for(lambda: site.other.get(site.own_keys[0]) is None, PATIENCE_SECONDS, "the substitute has no leftovers")


@pytest.mark.parametrize("on_down", ["keep", "next"])
def test_only_a_proxy_that_has_missed_a_write_flushes(site, on_down):
    client = site.start(site.pool(on_down=on_down, on_return="flush", server_retry_timeout="50ms"))
    site.eject()
    client.get(site.own_keys[0])
    site.bring_back()
    assert {site.owner.get(key) for key in site.own_keys} == {"old"}
    site.eject(2)
    client.set(site.own_keys[0], "first")
    site.bring_back(2)
    assert [site.owner.get(key) for key in site.own_keys[:2]] == [None, None if on_down == "keep" else "old"]


def failover_site(site, route: str) -> str:
    pools = "".join(pool(name, [address], protocol=site.protocol, **QUICK)
                    for name, address in (("main", site.cable.address), ("spare", site.servers[1].address)))
    return "  routes: [{name: front, listen: '127.0.0.1:0', protocol: %s, default: %s}]\n" % (site.protocol, route) + pools


@pytest.mark.parametrize("route", ["{failover: {children: [main, spare]}}",
                                   "{zfailover: {children: {here: main, there: spare}, local_zone: here}}"],
                         ids=["failover", "zfailover"])
def test_a_write_that_a_later_child_has_acknowledged_is_remembered(site, route):
    writer, idle = [site.start(failover_site(site, route), "front") for _ in range(2)]
    untouched, deleted, *written = KEYS[:10]
    site.cable.cut()
    writer.insist(deleted, None)
    for key in written:
        writer.insist(key, "first")
    # The idle proxy learns of the outage from its checks.
    wait_for(lambda: "backend does not answer" in site.proxies[1].log(), PATIENCE_SECONDS, "the checks fail")
    assert {client.get(key) for key in written for client in (writer, idle)} == {"first"}
    site.cable.mend()
    wait_settled([writer, idle], untouched, {deleted: None, **dict.fromkeys(written, "first")})
    wait_for(lambda: {site.other.get(key) for key in written} == {None}, PATIENCE_SECONDS, "the later child has no leftovers")


def test_a_failover_remembers_a_watched_transaction_but_no_refused_write(make_site):
    site = make_site("redis")
    route = "{failover: {children: [main, {rename: {child: spare, from: '', to: 'spare:'}}]}}"
    client = site.start(failover_site(site, route), "front")
    site.cable.cut()
    site.wait_log("backend does not answer", 1)
    wait_for(lambda: client.wire.value("WATCH", KEYS[0]) == b"OK", PATIENCE_SECONDS, "the later child watches")
    for words in (("MULTI",), ("SET", KEYS[0], "first")):
        client.wire.command(*words)
    assert client.wire.value("EXEC") == [b"OK"] and site.other.get("spare:" + KEYS[0]) == "first"
    assert client.wire.command("SET", KEYS[1], "first", "EX", 0).startswith(b"-ERR")
    site.cable.mend()
    wait_settled([client], KEYS[1], {KEYS[0]: "first"})
    wait_for(lambda: site.other.get("spare:" + KEYS[0]) is None, PATIENCE_SECONDS, "the later child has no leftovers")


def test_a_twemproxy_file_deletes_nothing(make_site):
    site = make_site("memcache")
    client = site.start("main:\n  listen: 127.0.0.1:%d\n  hash: murmur\n  auto_eject_hosts: true\n  server_failure_limit: 1\n"
                        "  server_retry_timeout: 100\n  servers: ['%s:1 owner', '%s:1 other']\n"
                        % (free_port(), site.cable.address, site.servers[1].address))
    site.cable.cut()
    client.insist(site.own_keys[0], "first")
    site.bring_back()
    wait_for(lambda: client.get(site.own_keys[0]) == "old", PATIENCE_SECONDS, "the server serves what it has")


@pytest.mark.parametrize("error", ["LOADING", "BUSY", "OOM"])
def test_a_twemproxy_file_ejects_a_server_that_answers_with_errors(kvferry, fake_backend, redis_server, redis_wire, error):
    def refuse(connection):
        while words := connection.read_redis_request():
            connection.send(b"-%s not now\r\n" % error.encode() if words[0].upper() == b"GET" else b"+PONG\r\n")
    proxy = kvferry("main:\n  listen: 127.0.0.1:%d\n  redis: true\n  hash: murmur\n  auto_eject_hosts: true\n"
                    "  servers: ['127.0.0.1:%d:1', '%s:1']\n" % (free_port(), fake_backend(refuse).port, redis_server().address))
    client = redis_wire(proxy.port())
    wait_for(lambda: {client.command("GET", key) for key in KEYS} == {b"$-1\r\n"}, PATIENCE_SECONDS, "no read fails")


def test_a_server_that_requests_found_down_is_checked_until_it_answers(make_site):
    site, admin = make_site("redis"), AdminPort()
    client = site.start(site.pool(check_interval=0), settings=admin.settings)
    site.cable.cut()
    wait_for(lambda: "could not connect" in client.get(site.own_keys[0]), PATIENCE_SECONDS, "a request fails")
    admin.wait_state("owner", "down")
    site.cable.mend()
    site.wait_log("backend is back", 1)
    admin.wait_state("owner", "up")


def test_a_pool_that_cannot_log_in_by_itself_may_not_divert_keys(tmp_path):
    file = tmp_path / "check.yml"
    file.write_text(pool("main", [free_port()], protocol="redis", auth_mode="passthrough", on_down="next"))
    done = run("check", file)
    assert done.returncode != 0 and "write on_down: keep" in done.stdout + done.stderr


@pytest.mark.parametrize("count", [40_000, pytest.param(1_000_000, marks=pytest.mark.slow)])
def test_many_keys_stay_within_the_limit_and_their_replay_holds_up_no_other_client(make_site, count):
    site, admin = make_site("redis"), AdminPort()
    limit = 32 * count
    client = site.start(site.pool(on_down="next", delete_log_size=limit, **ENDLESS_SETTLING), settings=admin.settings)
    site.eject()
    client.insist(site.own_keys[0], "first")
    process = site.proxies[0].process

    def write(numbers):
        for start in range(0, len(numbers), 1000):
            assert client.wire.value("MSET", *(word for number in numbers[start:start + 1000] for word in (number, 1))) == b"OK"

    def figures() -> dict:
        return next(each for each in admin.json("stats.json")["backends"] if each["label"] == "owner")
    write(range(1000))
    before_kb = process.rss_kb()
    write(range(2 * count))  # Half of them are the absent server's.
    assert figures()["deletes_missed"] > 0.8 * count and figures()["delete_log_bytes"] <= limit
    # Two logs hold each key, and the index of each takes at most 22 bytes for it.
    assert (process.rss_kb() - before_kb) * 1024 < 2 * (limit + 22 * 1.2 * count) + (8 << 20) or IS_SANITIZED
    # The owner answers its checks, but the replay cannot end.
    site.owner.wire.command("CLIENT", "PAUSE", 600_000, "WRITE")
    site.cable.mend()
    wait_for(lambda: b"blocked_clients:1" in site.owner.wire.command("INFO", "clients"), PATIENCE_SECONDS, "the replay waits")
    assert {client.get(key) for key in site.other_keys} == {"old"}
    site.owner.wire.command("CLIENT", "UNPAUSE")
    kept = site.other.wire.value("DBSIZE") - figures()["deletes_missed"]

    def is_clean():
        assert {client.get(key) for key in site.other_keys} == {"old"}
        return site.other.wire.value("DBSIZE") == kept
    wait_for(is_clean, 5 * PATIENCE_SECONDS, "the substitute has only its own keys")
    assert site.owner.get(site.own_keys[0]) is None
