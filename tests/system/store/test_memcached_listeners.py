"""Where `kvferry memcached` listens, and what the prefixes of -l do."""

import socket
import ssl

import pytest

from support import binary
from support.binary import BinaryClient
from support.certificates import Authority, client_context
from support.kvferry import run
from support.ports import free_port
from support.wire import TlsWire

ANSWERS_EVERYTHING = r"""
function mcp_config_pools() return {} end
function mcp_config_routes()
    mcp.attach(mcp.CMD_ANY_STORAGE, function(req) return "SERVER_ERROR from the script\r\n" end)
end
"""


def test_port_0_starts_without_a_listener_and_warns(memcached_mode):
    server = memcached_mode("-p", 0)
    assert server.tcp_listeners() == set()
    assert "no client can connect" in (server.folder / "kvferry.log").read_text()


@pytest.mark.parametrize("has_address", [False, True], ids=["-p", "-p and -l"])
def test_a_unix_socket_turns_tcp_off_unless_an_address_is_named(memcached_mode, tmp_path, has_address):
    port = free_port()
    server = memcached_mode("-s", tmp_path / "socket", "-p", port, *(("-l", "127.0.0.1") if has_address else ()))
    with socket.socket(socket.AF_UNIX) as client:
        client.settimeout(5)
        client.connect(str(tmp_path / "socket"))
        client.sendall(b"mn\r\n")
        assert client.recv(100) == b"MN\r\n"
    assert server.tcp_listeners() == ({port} if has_address else set())
    server.wait_log("TCP addresses of -l are served beside -s" if has_address else "-s turns TCP off")


def test_repeated_addresses_names_and_semicolons(memcached_mode, wire):
    first, second = free_port(), free_port()
    server = memcached_mode("-p", first, "-l", "localhost", "-l", "127.0.0.1", "-l", "127.0.0.1;127.0.0.1:%d;" % second)
    assert server.tcp_listeners() == {first, second}
    for port in (first, second):
        wire(port).ask(b"mn\r\n", b"MN\r\n")


def test_an_address_cannot_have_two_meanings():
    done = run("memcached", "-p", free_port(), "-l", "proto[ascii]:127.0.0.1,proto[binary]:127.0.0.1")
    assert done.returncode == 1 and "twice with different prefixes" in done.stderr


def test_each_listener_has_its_own_protocol(memcached_mode, wire):
    text, packets, both = free_port(), free_port(), free_port()
    memcached_mode("-B", "binary",
                   "-l", "proto[ascii]:127.0.0.1:%d,127.0.0.1:%d,proto[negotiating]:127.0.0.1:%d" % (text, packets, both))
    for port in (text, both):
        wire(port).ask(b"mn\r\n", b"MN\r\n")
    refused = wire(packets)
    refused.send(b"mn\r\n")
    refused.expect_closed()
    for port in (text, packets, both):
        with BinaryClient(port) as client:
            assert (client.call("noop").status == binary.OK) == (port != text)


def test_a_listener_with_a_protocol_reaches_the_store_behind_the_scripts(memcached_mode, wire, tmp_path):
    (tmp_path / "routes.lua").write_text(ANSWERS_EVERYTHING)
    proxy, direct = free_port(), free_port()
    memcached_mode("-o", "proxy_config=%s" % (tmp_path / "routes.lua"),
                   "-l", "proto[proxy]:127.0.0.1:%d,proto[ascii]:127.0.0.1:%d" % (proxy, direct))
    wire(proxy).ask(b"mg k\r\n", b"SERVER_ERROR from the script\r\n")
    wire(direct).ask(b"mg k\r\nflush_all\r\n", b"EN\r\nOK\r\n")


def is_served(port: int, context: ssl.SSLContext) -> bool:
    try:
        with TlsWire(port, context) as client:
            client.send(b"mn\r\n")
            return client.socket.recv(100) == b"MN\r\n"
    except (ssl.SSLError, ConnectionError):
        return False


@pytest.mark.parametrize("verify_mode", [0, 2])
def test_tls_prefixes_take_precedence_over_the_verify_mode(memcached_mode, wire, tmp_path, verify_mode):
    authority = Authority(tmp_path)
    own, clients = authority.issue("server"), authority.issue("client")
    ports = {prefix: free_port() for prefix in ("", "btls:", "mtls:", "notls:")}
    memcached_mode("-Z", "-o", "ssl_chain_cert=%s,ssl_key=%s,ssl_ca_cert=%s" % (own.cert, own.key, authority.cert),
                   "-o", "ssl_verify_mode=%d" % verify_mode, "-l", ",".join("%s127.0.0.1:%d" % each for each in ports.items()))
    wire(ports["notls:"]).ask(b"mn\r\n", b"MN\r\n")
    for prefix, serves_anonymous in (("", verify_mode == 0), ("btls:", True), ("mtls:", False)):
        assert is_served(ports[prefix], client_context(authority, clients)), prefix
        assert is_served(ports[prefix], client_context(authority)) == serves_anonymous, prefix
