"""TLS of Redis pools: Python's ssl and redis-cli as clients, redis-server --tls-port as servers."""

import re
import ssl
import subprocess
import threading
import time

import pytest
import redis

from support import kvferry as kvferry_support
from support.certificates import Authority, client_context, listener
from support.kvferry import pool
from support.ports import free_port
from support.process import wait_for
from support.redis import RedisWire, request
from support.wire import TlsWire

BIG = bytes(range(256)) * 12000  # 3 MB, streamed in both directions.
KEYS = ["%d-key-%d" % (number * number * 7919, number * 104729) for number in range(60)]


class RedisTlsWire(RedisWire, TlsWire):
    """A raw client of Redis over TLS: RedisTlsWire(port, *login, context=...)."""


@pytest.fixture(name="authority", scope="module")
def fixture_authority(tmp_path_factory):
    return Authority(tmp_path_factory.mktemp("certificates"))


@pytest.fixture(name="secure_server")
def fixture_secure_server(redis_server, authority):
    """secure_server(certificate, *options) starts a server that speaks TLS alone. It asks for no certificate unless told to."""
    def start(certificate, *options):
        port = free_port()
        return redis_server("--port", 0, "--tls-port", port, "--tls-cert-file", certificate.cert, "--tls-key-file", certificate.key,
                            "--tls-ca-cert-file", authority.cert, "--tls-auth-clients", "no", *options, port=port)
    return start


def secure_pool(servers, authority, port: int = 0, tls: str = "", **keys) -> str:
    keys = {"timeout": "5s", "connect_timeout": "5s", **keys}  # Handshakes take long where many tests run.
    return pool("main", [server.port for server in servers], port=port, protocol="redis", tls="{ca: %s%s}" % (authority.cert, tls), **keys)


def assert_serves(client, key: str = "k"):
    assert client.value("SET", key, "value") == b"OK"
    assert client.value("GET", key) == b"value" and client.value("GET", "none") is None


def reload_and_wait(proxy, config=None):
    before = proxy.log().count("configuration applied")
    proxy.reload(config)
    wait_for(lambda: proxy.log().count("configuration applied") > before, 5, "the log tells of the reload")


# Clients.


def test_clients_are_served_over_tls(authority, redis_server, kvferry, cleanup):
    port = free_port()
    proxy = kvferry(listener(authority.issue("front"), pool("main", [redis_server().port], protocol="redis"), port), ports=[port])
    for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
        context = client_context(authority, maximum_version=version, minimum_version=version)
        client = RedisTlsWire(port, context=context, version=3)
        cleanup.add(client.close)
        assert_serves(client)
        assert client.value("SET", "big", BIG) == b"OK" and client.value("GET", "big") == BIG
        client.send(request("GET", "k") * 3000)
        client.expect(b"$5\r\nvalue\r\n" * 3000)
    with redis.Redis(port=port, ssl=True, ssl_ca_certs=str(authority.cert)) as library:
        assert library.set("a", "b") and library.get("a") == b"b"
    done = subprocess.run(["redis-cli", "-p", str(port), "--tls", "--cacert", authority.cert, "-3", "get", "a"], capture_output=True, timeout=20,
                          check=True)
    assert done.stdout == b"b\n"
    assert "TLS with" not in proxy.log()


def test_clients_need_a_certificate(authority, redis_server, kvferry, tmp_path):
    port = free_port()
    text = listener(authority.issue("front"), pool("main", [redis_server().port], protocol="redis"), port, ca=authority.cert, verify="required")
    proxy = kvferry(text, ports=[port])
    with RedisTlsWire(port, context=client_context(authority, authority.issue("client"))) as client:
        assert_serves(client)
    for certificate in (None, Authority(tmp_path / "strangers", "stranger").issue("client")):
        with pytest.raises((ssl.SSLError, ConnectionError, AssertionError)):
            with RedisTlsWire(port, context=client_context(authority, certificate)) as client:
                client.value("PING")
    proxy.wait_log(r"TLS with a client failed .*kind=verify")


# Servers.


def test_servers_are_spoken_to_over_tls(authority, secure_server, kvferry, redis_wire):
    servers = [secure_server(authority.issue("back%d" % index), "--requirepass", "secret") for index in range(2)]
    proxy = kvferry(secure_pool(servers, authority, redis_auth="secret"))
    client = redis_wire(proxy.port(), "secret")
    assert client.value("MSET", *(word for key in KEYS for word in (key, "v" + key))) == b"OK"
    assert client.value("MGET", *KEYS) == [b"v" + key.encode() for key in KEYS]
    assert client.value("DBSIZE") == len(KEYS)
    assert client.value("SET", "big", BIG) == b"OK" and client.value("GET", "big") == BIG
    client.send(b"".join(request("GET", key) for key in KEYS * 50))
    client.expect(b"".join(b"$%d\r\nv%s\r\n" % (len(key) + 1, key.encode()) for key in KEYS * 50))
    # Lanes of their own, each with a handshake and a greeting.
    assert client.value("SELECT", 3) == b"OK" and client.value("GET", KEYS[0]) is None
    assert redis_wire(proxy.port(), "secret", version=3).value("GET", KEYS[0]) == b"v" + KEYS[0].encode()
    for server in servers:
        with RedisTlsWire(server.port, "secret", context=client_context(authority)) as direct:
            assert direct.value("DBSIZE") > 0
    assert "TLS with" not in proxy.log()


def test_tls_on_both_sides(authority, secure_server, kvferry):
    certificate, port = authority.issue("both"), free_port()
    kvferry(listener(certificate, secure_pool([secure_server(certificate)], authority), port), ports=[port])
    with RedisTlsWire(port, context=client_context(authority)) as client:
        assert_serves(client)
        assert client.value("SET", "big", BIG) == b"OK" and client.value("GET", "big") == BIG


def test_servers_ask_for_our_certificate(authority, secure_server, kvferry, redis_wire):
    server = secure_server(authority.issue("back"), "--tls-auth-clients", "yes")
    own = authority.issue("proxy", "proxy")
    assert_serves(redis_wire(kvferry(secure_pool([server], authority, tls=", cert: %s, key: %s" % (own.cert, own.key))).port()))
    without = kvferry(secure_pool([server], authority))
    reply = redis_wire(without.port()).command("GET", "k")
    assert reply.startswith(b"-UNAVAIL kvferry: "), reply
    without.wait_log(r"TLS with a backend failed .*kind=alert")


@pytest.mark.parametrize("fault, reason", [("name", "IP address mismatch"), ("expired", "certificate has expired"),
                                           ("stranger", "unable to get local issuer certificate")])
def test_a_server_that_cannot_be_trusted(authority, secure_server, kvferry, redis_wire, tmp_path, fault, reason):
    certificate = {"name": lambda: authority.issue("wrong", "other", "DNS:other.example"), "expired": lambda: authority.issue("old", days=-1),
                   "stranger": lambda: Authority(tmp_path / "strangers", "stranger").issue("back")}[fault]()
    server = secure_server(certificate)
    proxy = kvferry(secure_pool([server], authority))
    reply = redis_wire(proxy.port()).command("GET", "k")
    assert reply == b"-UNAVAIL kvferry: could not connect to backend: TLS failed (pool main)\r\n", reply
    log = proxy.wait_log(r"TLS with a backend failed .*").group(0)
    assert reason in log and 'at="pool main"' in log and "peer=%s" % server.address in log


def test_a_server_without_tls(authority, redis_server, kvferry, redis_wire):
    """It takes our greeting for a request, and waits for the end of the line unless there is one in it by chance."""
    proxy = kvferry(secure_pool([redis_server()], authority, timeout="500ms"))
    reply = redis_wire(proxy.port()).command("GET", "k")
    assert re.match(b"-UNAVAIL kvferry: could not connect to backend: TLS failed |-(UNAVAIL|TIMEOUT) kvferry: .* within 500 ms ", reply), reply


def test_a_server_that_comes_back(authority, secure_server, kvferry, redis_wire):
    server = secure_server(authority.issue("back"), "--requirepass", "secret")
    proxy = kvferry(secure_pool([server], authority, redis_auth="secret", cache=True, on_down="rehash", delete_log_size="64kb",
                                server_failure_limit=1))
    client = redis_wire(proxy.port(), "secret")
    assert_serves(client)
    server.kill()
    wait_for(lambda: client.command("GET", "k").startswith(b"-UNAVAIL"), 5, "the server is missed")
    server.start()
    # Found well again by a probe, which speaks TLS too.
    wait_for(lambda: client.command("EXPIRE", "k", 1) == b":0\r\n", 20, "the server is back, and has settled")
    assert_serves(client)


# Reloads.


class Clients(threading.Thread):
    """Clients that come, ask, and go, until they are told to stop."""

    def __init__(self, port: int, context: ssl.SSLContext):
        super().__init__()
        self.port, self.context = port, context
        self.is_stopping, self.done, self.failures = False, 0, []
        self.start()

    def run(self):
        while not self.is_stopping:
            try:
                with RedisTlsWire(self.port, context=self.context) as client:
                    for _ in range(20):
                        assert_serves(client)
                        self.done += 1
            except Exception as failure:  # pylint: disable=broad-except
                self.failures.append(repr(failure))

    def finish(self):
        self.is_stopping = True
        self.join(30)
        assert self.done > 0 and not self.failures, self.failures[:3]


def test_new_certificates_are_for_new_connections(authority, secure_server, kvferry):
    certificate, port = authority.issue("renewed"), free_port()
    proxy = kvferry(listener(certificate, secure_pool([secure_server(authority.issue("back"))], authority), port), ports=[port])
    running = [Clients(port, client_context(authority)) for _ in range(2)]
    serials = set()
    with RedisTlsWire(port, context=client_context(authority)) as old:
        for _ in range(3):
            authority.issue("renewed")
            reload_and_wait(proxy)
            with RedisTlsWire(port, context=client_context(authority)) as new:
                assert_serves(new)
                serials.add(new.socket.getpeercert()["serialNumber"])
            time.sleep(0.1)
        assert_serves(old)
    assert len(serials) == 3
    for each in running:
        each.finish()


def test_tls_comes_and_goes_with_a_reload(authority, secure_server, redis_server, kvferry, redis_wire):
    port, certificate = free_port(), authority.issue("front")
    clear, secure = redis_server(), secure_server(authority.issue("back"))
    in_clear = pool("main", [clear.port], port=port, protocol="redis")
    proxy = kvferry(in_clear, ports=[port])
    before = redis_wire(port)
    assert_serves(before)
    reload_and_wait(proxy, listener(certificate, secure_pool([secure], authority), port))
    assert_serves(before)
    with RedisTlsWire(port, context=client_context(authority)) as client:
        assert_serves(client)
    reload_and_wait(proxy, in_clear)
    assert_serves(before)


def test_the_check_names_what_is_missing(authority, tmp_path):
    file = tmp_path / "kvferry.yml"
    file.write_text(pool("main", [6379], protocol="redis", tls="{ca: %s}" % (tmp_path / "gone.crt")))
    done = kvferry_support.run("check", file)
    assert done.returncode != 0 and "cannot read '%s'" % (tmp_path / "gone.crt") in done.stdout + done.stderr
