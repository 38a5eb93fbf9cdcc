"""Backends that are given by name. Each test has its own network, name server, resolv.conf and hosts file."""

import socket

import pytest

from support.certificates import Authority
from support.kvferry import pool
from support.lua_routes import FORWARD, FUNCTION, pool_of
from support.named_site import PORT, WAIT_SECONDS, named_site
from support.process import wait_for
from support.ring import Ring
from support.wire import Wire

KEYS = [b"key%d" % number for number in range(40)]


@pytest.fixture(name="site")
def fixture_site(tmp_path, cleanup, kvferry):
    with named_site(tmp_path, cleanup, kvferry) as site:
        yield site


def start_script(site, kvferry, folder, lua_pool: str, prelude: str = ""):
    """Starts a proxy whose Lua route leads to `lua_pool`, with cache.test as the host of its backend."""
    script = folder / "routes.lua"
    text = FUNCTION % (lua_pool.replace("127.0.0.1", "cache.test"), FORWARD)
    script.write_text(text.replace("return mcp.pool", prelude + " return mcp.pool"))
    return kvferry("kvferry:\n  workers: 2\n  lua: {file: '%s', listen: '127.0.0.1:0'}\n" % script, prefix=site.files.prefix)


def wait_served_by(client, host: str):
    def is_served():
        if not client.ask_line(b"mg where v\r\n").startswith(b"VA "):
            return False
        return client.receive_line() == host.encode() + b"\r\n"
    wait_for(is_served, WAIT_SECONDS, "requests go to " + host)


def states(client) -> list:
    client.send(b"stats proxybe\r\n")
    return [line.split()[2].decode() for line in iter(client.receive_line, b"END\r\n") if b":state " in line]


def test_the_ttl_of_a_cname_counts(site):
    for host in ("127.0.0.2", "127.0.0.3"):
        site.memcached(host)
    site.dns.addresses.update({"old.test": (300, ["127.0.0.2"]), "new.test": (300, ["127.0.0.3"])})
    site.dns.aliases.update({"cache.test": (300, "primary.test"), "primary.test": (1, "old.test")})
    _, client = site.start("cache.test")
    wait_served_by(client, "127.0.0.2")
    site.dns.aliases["primary.test"] = (1, "new.test")
    wait_served_by(client, "127.0.0.3")


def test_an_answer_with_ttl_0_is_not_kept(site):
    for host in ("127.0.0.2", "127.0.0.3"):
        site.memcached(host)
    site.dns.addresses["cache.test"] = (0, ["127.0.0.2"])
    _, client = site.start("cache.test")
    wait_served_by(client, "127.0.0.2")
    site.dns.addresses["cache.test"] = (0, ["127.0.0.3"])
    wait_served_by(client, "127.0.0.3")


def test_a_changed_resolv_conf_is_used(site):
    for host in ("127.0.0.2", "127.0.0.3"):
        site.memcached(host)
    other = site.name_server("127.0.0.54")
    site.dns.addresses["cache.test"] = (1, ["127.0.0.2"])
    other.addresses["cache.test"] = (1, ["127.0.0.3"])
    _, client = site.start("cache.test")
    wait_served_by(client, "127.0.0.2")
    site.files.use(other)
    wait_served_by(client, "127.0.0.3")


@pytest.mark.parametrize("on_down", ["keep", "rehash"])
def test_the_other_addresses_of_a_name_are_tried(site, on_down):
    site.memcached("127.0.0.4")
    site.files.hosts.write_text("".join("127.0.0.%d cache.test\n" % number for number in (2, 3, 4)))
    proxy, client = site.start("cache.test", on_down=on_down, server_failure_limit=1, server_retry_timeout="1h")
    wait_served_by(client, "127.0.0.4")
    proxy.wait_log(r"using another address of a backend.*address=\"?127\.0\.0\.4")


@pytest.mark.parametrize("has_tls", [False, True])
def test_a_lua_backend_starts_at_the_address_that_works(site, kvferry, wire, tmp_path, has_tls):
    options, prelude = [], ""
    if has_tls:
        authority = Authority(tmp_path / "certificates")
        certificate = authority.issue("back", names="DNS:cache.test")
        options = ["-Z", "-o", "ssl_chain_cert=%s,ssl_key=%s" % (certificate.cert, certificate.key)]
        prelude = 'mcp.init_tls({ ca = "%s" })' % authority.cert
    site.memcached("127.0.0.4", *options)
    site.files.hosts.write_text("".join("127.0.0.%d cache.test\n" % number for number in (2, 3, 4)))
    proxy = start_script(site, kvferry, tmp_path, pool_of(PORT, "tls = true" if has_tls else ""), prelude)
    wire(proxy.port()).ask(b"mg k\r\n", b"EN\r\n")
    proxy.wait_log(r"using another address of a backend.*address=\"?127\.0\.0\.4")


def test_a_lua_backend_moves_when_its_address_stops_working(site, kvferry, wire, tmp_path):
    first = site.memcached("127.0.0.2")
    site.memcached("127.0.0.3")
    site.files.hosts.write_text("127.0.0.2 cache.test\n127.0.0.3 cache.test\n")
    client = wire(start_script(site, kvferry, tmp_path, pool_of(PORT, "retrywaittime = 1")).port())
    wait_served_by(client, "127.0.0.2")
    first.kill()
    wait_served_by(client, "127.0.0.3")


def test_the_other_addresses_of_a_peer_are_tried(site, kvferry, tmp_path, io):
    site.files.hosts.write_text("".join("127.0.0.%d peer.test\n" % number for number in (2, 3, 4)))
    with Ring(tmp_path, io, {"dc/a": 1, "dc/b": 1}, played=(0, 1), write_consistency="DC_QUORUM") as ring:
        node, peer = ring.nodes
        peer.peer_host = "127.0.0.4"
        ring.start(peer)
        server = kvferry(ring.config(node).replace("127.0.0.4", "peer.test"), ports=[node.client_port], prefix=site.files.prefix)
        with node.client() as client, peer.store.client() as replica:
            wait_for(lambda: client.command("SET", "k", "v") == b"+OK\r\n", WAIT_SECONDS, "a write reaches both racks")
            assert replica.value("GET", "k") == b"v"
        server.wait_log(r"using another address of a node.*address=\"?127\.0\.0\.4")


def test_a_backend_without_an_address_is_ejected_until_it_has_one(site):
    for host in ("127.0.0.2", "127.0.0.3"):
        site.memcached(host)
    proxy, client = site.start("late.test", "127.0.0.3", on_down="rehash", server_retry_timeout="1h")
    wait_for(lambda: all(client.ask_line(b"mg %s\r\n" % key) == b"EN\r\n" for key in KEYS), WAIT_SECONDS, "all keys are served")
    assert sorted(states(client)) == ["ejected", "up"]
    proxy.wait_log("cannot resolve the name of a backend.*late.test")
    site.dns.addresses["late.test"] = (300, ["127.0.0.2"])
    wait_for(lambda: states(client) == ["up", "up"], WAIT_SECONDS, "the backend is back")


def test_a_backend_without_an_address_is_shown_as_down(site):
    _, client = site.start("gone.test")
    wait_for(lambda: states(client) == ["down"], WAIT_SECONDS, "the backend is down")
    assert b"the name of the backend has no address" in client.ask_line(b"get k\r\n")


def test_a_tls_backend_whose_name_ends_in_a_dot(site, tmp_path):
    authority = Authority(tmp_path / "certificates")
    certificate = authority.issue("back", names="DNS:cache.test")
    site.memcached("127.0.0.2", "-Z", "-o", "ssl_chain_cert=%s,ssl_key=%s" % (certificate.cert, certificate.key))
    site.dns.addresses["cache.test"] = (300, ["127.0.0.2"])
    _, client = site.start("cache.test.", tls="{ca: %s, verify: full}" % authority.cert)
    wait_for(lambda: client.ask_line(b"get k\r\n") == b"END\r\n", WAIT_SECONDS, "the backend is reached")


def test_after_an_upgrade_in_place_clients_wait_for_the_first_lookup(site, kvferry, tmp_path):
    site.memcached("127.0.0.2")
    site.dns.addresses["cache.test"] = (300, ["127.0.0.2"])
    config = "kvferry: {workers: 1, takeover_socket: %s/takeover.sock, takeover_timeout: 60s}\n" % tmp_path
    config += pool("main", ["cache.test:%d:1" % PORT], port=PORT + 1, timeout="60s")
    old = kvferry(config, prefix=site.files.prefix)
    with Wire(PORT + 1, WAIT_SECONDS) as moved:
        wait_served_by(moved, "127.0.0.2")
        site.dns.stop()
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as silent:
            silent.bind((site.dns.host, 53))
            kvferry(config, prefix=site.files.prefix)
            assert old.process.child.wait(WAIT_SECONDS) == 0
            fresh = Wire(PORT + 1, WAIT_SECONDS)
            for client in (moved, fresh):
                client.send(b"mg where v\r\n")
            moved.expect_silence()
        site.name_server(site.dns.host).addresses.update(site.dns.addresses)  # The resolver asks again.
        with fresh:
            for client in (moved, fresh):
                client.expect(b"VA 9\r\n127.0.0.2\r\n")
