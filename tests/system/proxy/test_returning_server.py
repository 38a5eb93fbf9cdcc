"""A server that returns with its old data serves no value that any proxy has replaced meanwhile."""

import contextlib
import os
import re
import socket
import subprocess
import threading

import pytest

from support.admin_port import AdminPort
from support.kvferry import Kvferry, pool, program, run, store
from support.ports import free_port
from support.process import IS_SANITIZED, wait_for, wait_idle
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
        self.kind = {"protocol": protocol, **({"cache": True} if protocol == "redis" else {})}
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
        return pool("main", servers, **{**self.kind, **QUICK, **keys}) + spare

    def start(self, config: str, listener: str = "main", settings: str = "", folder=None) -> Client:
        self._starts += 1
        folder = folder or self.folder / ("proxy%d" % self._starts)
        folder.mkdir(exist_ok=True)
        (folder / "kvferry.log").unlink(missing_ok=True)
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


@pytest.mark.parametrize("event", ["reload", "stop", "kill"])
def test_the_keys_outlast_the_proxy_by_default(make_site, event):
    site = make_site("memcache")
    config = site.pool(on_down="next")
    client = site.start(config)
    untouched, *written = site.own_keys
    site.eject()
    for key in written:
        client.insist(key, "first")
    if event != "reload":
        proxy = site.proxies.pop()
        (proxy.stop if event == "stop" else proxy.process.kill)()
        client = site.start(config, folder=proxy.folder)
        site.cable.mend()
    else:
        site.proxies[0].reload("kvferry:\n  workers: 2\n" + site.pool(on_down="next", timeout="59s"))
        site.wait_log("configuration applied", 2)
        assert {client.get(key) for key in written} == {"first"}
        site.cable.mend()
    wait_settled([client], untouched, dict.fromkeys(written, "first"))
    wait_for(lambda: {site.other.get(key) for key in written} == {None}, PATIENCE_SECONDS, "the substitute has no leftovers")


@pytest.mark.parametrize("keys", [{"on_down": "next"}, GUTTER], ids=lambda keys: keys["on_down"])
def test_a_server_that_replaces_an_absent_one_gets_its_deletes(site, keys):
    config = site.pool(**keys)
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


def failover_site(site, route: str, **keys) -> str:
    pools = "".join(pool(name, [address], **{**site.kind, **QUICK, **keys})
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


def increment(client: Client, key: str) -> bytes:
    return client.wire.ask_line(request("INCR", key) if client.is_redis else b"ma %s N0 J1 v\r\n" % key.encode())


def counts(client: Client, key: str) -> bool:
    """Whether a write that needs the old value succeeds."""
    line = increment(client, key)
    return bool(client.wire.receive_line()) if line.startswith(b"VA") else line.startswith(b":")


@pytest.mark.parametrize("way", ["on_down", "failover"])
def test_an_outage_shorter_than_restart_wait_fails_diverts_and_hides_nothing(site, way):
    patient = {"restart_wait": "1h", "fall": 1, **ENDLESS_SETTLING}
    if way == "on_down":
        config, listener = site.pool(on_down="next", **patient), "main"
    else:
        config, listener = failover_site(site, "{failover: {children: [main, spare]}}", **patient), "front"
    busy, idle = site.start(config, listener), site.start(config, listener)
    counter, untouched = site.own_keys[:2]
    assert busy.delete(counter) and idle.get(untouched) == "old"
    site.cable.cut()
    wait_idle(*site.proxies)  # They have seen their connections end, so the next write is not sent.
    counting = []
    thread = threading.Thread(target=lambda: counting.append(counts(busy, counter)))
    thread.start()
    site.proxies[0].wait_log("backend failed", PATIENCE_SECONDS)
    site.cable.mend()
    thread.join()
    assert counting == [True] and counts(idle, counter) and counts(busy, counter)
    assert [site.owner.get(counter), site.other.get(counter)] == ["3", None]
    assert busy.get(untouched) == idle.get(untouched) == "old"


def test_requests_wait_for_the_replay_of_a_write_that_a_restart_has_cut_off(make_site):
    site = make_site("redis")
    writer = site.start(site.pool(on_down="next", restart_wait="1h"))
    site.owner.wire.command("CLIENT", "PAUSE", 600_000, "WRITE")
    writer.wire.send(request("SET", site.own_keys[0], "new"))
    wait_for(lambda: b"blocked_clients:1" in site.owner.wire.command("INFO", "clients"), PATIENCE_SECONDS, "the SET waits")
    site.cable.cut()
    assert writer.wire.receive_reply().startswith(b"-UNAVAIL")
    site.owner.wire.command("CLIENT", "KILL", "TYPE", "normal")
    site.owner.wire.command("CLIENT", "UNPAUSE")
    writer.wire.send(request("GET", site.own_keys[0]) + request("GET", site.own_keys[1]))
    site.cable.mend()
    assert [writer.wire.receive_reply() for _ in range(2)] == [b"$-1\r\n", b"$3\r\nold\r\n"]


def test_an_outage_longer_than_restart_wait_diverts_the_keys_and_every_proxy_settles(site):
    busy, idle = [site.start(site.pool(on_down="next", restart_wait="300ms", fall=1000)) for _ in range(2)]
    untouched, *written = site.own_keys
    site.cable.cut()
    for key in written:
        busy.insist(key, "first")
    assert {site.other.get(key) for key in written} == {"first"}
    wait_for(lambda: idle.get(untouched) is None, PATIENCE_SECONDS, "the idle proxy has noticed")
    site.cable.mend()
    wait_settled([busy, idle], untouched, dict.fromkeys(written, "first"))


def test_a_failovers_owning_children_wait_by_default_but_not_until_their_timeout(tmp_path):
    file = tmp_path / "show.yml"
    file.write_text("kvferry: {routes: [{listen: '127.0.0.1:1', default: {failover: {children: [first, hasty, last]}}}]}\n"
                    "first: {protocol: memcache, timeout: 5s, servers: ['127.0.0.1:2']}\n"
                    "hasty: {protocol: memcache, timeout: 1s, servers: ['127.0.0.1:4']}\n"
                    "last: {protocol: memcache, servers: ['127.0.0.1:3']}\n")
    assert re.findall(r"restart_wait: (\w+)", run("config", "show", file).stdout) == ["1s", "750ms", "0s"]


def test_another_route_to_a_failovers_first_pool_does_not_wait_for_its_settling(site):
    route = ("{split: {child_a: main, child_b: spare, percent: 5, writes_only: true}},"
             " map: {'s:': {failover: {children: [main, spare]}}}")
    client = site.start(failover_site(site, route, **ENDLESS_SETTLING), "front")
    site.cable.cut()
    site.wait_log("backend does not answer", 1)
    site.bring_back()
    wait_for(lambda: client.set("s:key", "back") and site.owner.get("s:key") == "back", PATIENCE_SECONDS, "the worker uses it")
    assert b"has just returned" in increment(client, "s:counter")
    assert client.get(KEYS[0]) == "old" and counts(client, "counter")


def test_a_first_child_that_has_never_answered_does_not_settle(site):
    """The proxy starts with keys in its log, and its checks do not take the child out."""
    site.own_keys = KEYS
    site.cable.cut()
    config = failover_site(site, "{failover: {children: [main, spare]}}", server_failure_limit=10**6, fall=1000,
                           **ENDLESS_SETTLING)
    site.start(config, "front").insist("earlier", "v")
    proxy = site.proxies.pop()
    proxy.stop()
    client = site.start(config, "front", folder=proxy.folder)
    assert counts(client, "counter")
    if client.is_redis:
        client.wire.ask(request("SET", "k", "v") + request("GET", "k"), b"+OK\r\n$1\r\nv\r\n")
    else:
        client.wire.ask(storage("add", "k", b"v") + b"mg k v\r\n", b"STORED\r\nVA 1\r\nv\r\n")


def test_a_server_that_starts_just_after_the_proxy_does_not_settle(site):
    site.own_keys = KEYS
    site.cable.cut()
    client = site.start(site.pool(on_down="next", restart_wait="1h", **ENDLESS_SETTLING))
    site.wait_log("backend has never answered", 1)
    site.cable.mend()
    site.wait_log("backend has answered for the first time", 1)
    assert all(counts(client, key) for key in KEYS)


@pytest.mark.parametrize("on_down, restart_wait", [("keep", "1h"), ("next", "1h"), ("next", "0s")])
def test_with_on_return_flush_a_restarted_redis_serves_nothing_of_its_snapshot(make_site, on_down, restart_wait):
    site = make_site("redis")
    site.own_keys = KEYS
    client = site.start(site.pool(on_down=on_down, on_return="flush", restart_wait=restart_wait, server_retry_timeout="50ms"))
    assert all(client.set(key, "old") for key in KEYS)
    own = [key for key in KEYS if site.owner.get(key)]
    site.owner.wire.command("SAVE")
    assert all(client.set(key, "new") for key in KEYS)
    site.cable.cut()
    site.servers[0].restart()
    owner = site.connect(site.servers[0].port)
    wait_for(lambda: owner.get(own[0]) == "old", PATIENCE_SECONDS, "the server has loaded its snapshot")
    if restart_wait == "0s":
        site.wait_log("backend ejected", 1)
    site.cable.mend()

    def serves_again():
        assert "old" not in {client.get(key) for key in own[1:]}
        return client.set(own[0], "back") and client.get(own[0]) == "back" and owner.get(own[0]) == "back"
    wait_for(serves_again, PATIENCE_SECONDS, "the server is used again")
    assert {owner.get(key) for key in own[1:]} == {None} and site.other.wire.value("DBSIZE") >= len(KEYS) - len(own)


def test_the_keys_of_a_discovered_shard_outlast_the_proxy(make_site):
    site = make_site("redis")
    config = ("  routes: [{name: front, listen: '127.0.0.1:0', protocol: redis,"
              " default: {failover: {children: [main, spare]}}}]\n"
              "main: {protocol: redis, cache: true, restart_wait: 0s, delete_log_size: 64kb,"
              " groups: [{name: a, servers: ['%s']}]}\n"
              "spare: {protocol: redis, cache: true, servers: ['%s']}\n" % (site.cable.address, site.servers[1].address))
    client = site.start(config, "front")
    site.cable.cut()
    client.insist(KEYS[0], "first")
    proxy = site.proxies.pop()
    proxy.stop()
    site.cable.mend()
    wait_settled([site.start(config, "front", folder=proxy.folder)], KEYS[1], {KEYS[0]: "first"})


def test_without_a_state_directory_a_pool_that_diverts_keys_needs_a_delete_log(tmp_path):
    def call(*words, **keys):
        (tmp_path / "check.yml").write_text(pool("main", [free_port()], **keys))
        return subprocess.run([program(), *words, "check.yml"], cwd=tmp_path, env={**os.environ, "STATE_DIRECTORY": ""},
                              capture_output=True, text=True, timeout=PATIENCE_SECONDS, check=False)
    for done in call("check", on_down="next"), call("-c", on_down="next"):
        assert done.returncode == 1 and "'delete_log: ./deletes'" in done.stderr
    assert call("check", on_down="next", delete_log="./deletes").returncode == call("check").returncode == 0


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
    file.write_text(pool("main", [free_port()], protocol="redis", cache=True, auth_mode="passthrough", on_down="next"))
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
    # Two logs hold each key on disk, and the index of each takes at most 22 bytes of memory for it.
    assert (process.rss_kb() - before_kb) * 1024 < 2 * 22 * 1.2 * count + (8 << 20) or IS_SANITIZED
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
