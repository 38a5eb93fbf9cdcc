"""Listeners take host names, serve both address families on ":::port", and apply `tcpkeepalive` to clients."""

import socket
from pathlib import Path

import pytest

from support.kvferry import run
from support.ports import free_port
from support.process import wait_for

STORE = "kvferry: {workers: 1}\ncache: {protocol: store, listen: '%s:%d'%s}\n"
KEEPALIVE_TIMER = "02"


def answers(host, port):
    with socket.create_connection((host, port), 5) as client:
        client.sendall(b"version\r\n")
        return client.recv(100).startswith(b"VERSION")


def test_listeners_may_have_host_names(kvferry):
    # Only "localhost" in small letters is answered without the resolver.
    port, admin, node, peer, stats = (free_port() for _ in range(5))
    host = socket.getaddrinfo("LocalHost", port, type=socket.SOCK_STREAM)[0][4][0]
    kvferry("kvferry: {workers: 1, admin: {listen: 'LocalHost:%d'}}\ncache: {protocol: store, listen: 'LocalHost:%d'}\n"
            "ring: {listen: 'LocalHost:%d', dyn_listen: 'LocalHost:%d', stats_listen: 'LocalHost:%d',"
            " store: cache, data_store: 1}\n"
            % (admin, port, node, peer, stats))
    assert answers(host, port) and answers(host, node)
    for other in (admin, peer, stats):
        socket.create_connection((host, other), 5).close()


def test_three_colons_stand_for_both_families(tmp_path):
    def addresses(text):
        (tmp_path / "a.yml").write_text(text)
        shown = run("config", "show", "-c", tmp_path / "a.yml").stdout
        return shown.count('address: "[::]:22121"'), shown.count("address: 0.0.0.0:22121")

    assert addresses(STORE % ("::", 22121, "")) == (1, 1)
    assert addresses(STORE % ("[::]", 22121, "")) == (1, 0)
    assert addresses(STORE % ("::", 22121, "") + "other: {protocol: store, listen: '127.0.0.1:22121'}") == (1, 0)


def test_three_colons_serve_clients_of_both_families(kvferry):
    try:
        with socket.socket(socket.AF_INET6) as probe:
            probe.bind(("::1", 0))
    except OSError:
        pytest.skip("this host has no IPv6 loopback address")
    port = free_port()
    kvferry(STORE % ("::", port, ""))
    assert answers("127.0.0.1", port) and answers("::1", port)


def timer_of_accepted_socket(port):
    """Returns the kind of timer that runs on the proxy's end of a new connection."""
    with socket.create_connection(("127.0.0.1", port), 5) as client:
        client.sendall(b"version\r\n")
        client.recv(100)
        ends = ["0100007F:%04X" % port, "0100007F:%04X" % client.getsockname()[1]]

        def idle_timer():
            rows = [line.split() for line in Path("/proc/net/tcp").read_text().splitlines()]
            return next((row[5][:2] for row in rows if row[1:3] == ends and row[5][:2] in ("00", KEEPALIVE_TIMER)), None)
        return wait_for(idle_timer, 5, "the reply is acknowledged")


def test_tcpkeepalive_applies_to_clients_and_follows_a_reload(kvferry):
    port = free_port()
    server = kvferry(STORE % ("127.0.0.1", port, ", tcpkeepalive: false"))
    assert timer_of_accepted_socket(port) != KEEPALIVE_TIMER
    server.reload(STORE % ("127.0.0.1", port, ", tcpkeepalive: true"))
    wait_for(lambda: timer_of_accepted_socket(port) == KEEPALIVE_TIMER, 5, "new clients have keepalive")
