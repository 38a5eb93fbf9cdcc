"""The passwords of memcached's -Y, and what SIGHUP does to them and to certificates."""

import codecs

import pytest

from support.certificates import Authority, client_context
from support.kvferry import run
from support.process import wait_for
from support.wire import TlsWire, Wire, storage

UNAUTHENTICATED = b"CLIENT_ERROR unauthenticated\r\n"
NO_ROUTES = "function mcp_config_pools() return {} end\nfunction mcp_config_routes() end\n"
REDIS_ROUTE = r"""
function mcp_config_pools() return {} end
function mcp_config_routes()
    mcp.attach(mcp.RESP_ANY, function(req) return "+served\r\n" end)
end
"""


def logs_in(client: Wire, login: bytes) -> bool:
    with client:
        return client.ask_line(storage("set", "login", login)) == b"STORED\r\n"


@pytest.fixture
def passwords(tmp_path):
    file = tmp_path / "passwords"
    file.write_text("me:old\n")
    return file


@pytest.fixture(params=["store", "scripts"])
def start(request, memcached_mode, passwords, tmp_path):
    """start(*args) starts a server with -Y, once without scripts and once with them."""
    (tmp_path / "routes.lua").write_text(NO_ROUTES)
    scripts = ("-o", "proxy_config=%s" % (tmp_path / "routes.lua")) if request.param == "scripts" else ()
    return lambda *args: memcached_mode("-l", "127.0.0.1:0", "-Y", passwords, *scripts, *args)


def test_commands_before_the_login_get_an_error_and_the_connection_stays(start, wire):
    client = wire(start().port())
    for request in (b"get k\r\n", b"version\r\n", b"flush_all\r\n", b"nonsense\r\n", b"delete k noreply\r\n",
                    b"set k 0 0 2147483646\r\n", storage("add", "k", b"v" * 100_000)):
        client.ask(request, UNAUTHENTICATED)
    client.ask(storage("set", "k", b"value"), b"CLIENT_ERROR bad authentication token format\r\n")
    client.ask(storage("set", "k", b"me wrong"), b"CLIENT_ERROR authentication failure\r\n")
    client.ask(storage("set", "k", b"me old") + b"get k\r\n" + storage("set", "k", b"v" * 100_000),
               b"STORED\r\nEND\r\nSTORED\r\n")


def test_an_oversized_set_before_the_login_deletes_nothing(start, wire):
    port = start().port()
    owner = wire(port)
    owner.ask(storage("set", "login", b"me old") + storage("set", "k", b"v"), b"STORED\r\n" * 2)
    wire(port).ask(b"set k 0 0 2000000\r\n", b"CLIENT_ERROR auth token too long\r\n")
    owner.ask(b"mg k\r\n", b"HD\r\n")


def test_the_redis_protocol_is_no_way_around_the_login(scripted, passwords, wire):
    request = b"*2\r\n$3\r\nGET\r\n$1\r\nk\r\n"
    wire(scripted(REDIS_ROUTE).port()).ask(request, b"+served\r\n")
    wire(scripted(REDIS_ROUTE, "-Y", passwords).port()).ask(request, UNAUTHENTICATED * 5)


def test_sighup_replaces_the_passwords(start, passwords):
    server = start()
    passwords.write_text("me:new\n")
    server.reload()
    server.wait_log("configuration applied version=2")
    assert logs_in(Wire(server.port()), b"me new") and not logs_in(Wire(server.port()), b"me old")

    passwords.write_text("me:newer\nhunter2\n")
    server.reload()
    server.wait_log("reload failed.*line 2 must have the form user:password")
    assert logs_in(Wire(server.port()), b"me new") and not logs_in(Wire(server.port()), b"me newer")
    assert "hunter2" not in server.log()


def test_certificates_and_passwords_are_reloaded_independently(start, passwords, tmp_path):
    old, new = Authority(tmp_path, "old"), Authority(tmp_path, "new")
    files = old.issue("server")
    server = start("-Z", "-o", "ssl_chain_cert=%s,ssl_key=%s" % (files.cert, files.key))
    assert logs_in(TlsWire(server.port(), client_context(old)), b"me old")

    new.issue("server")
    passwords.unlink()
    server.reload()
    server.wait_log("configuration applied version=2")
    assert logs_in(TlsWire(server.port(), client_context(new)), b"me old")

    files.key.unlink()
    passwords.write_text("me:new\n")
    server.reload()
    wait_for(lambda: logs_in(TlsWire(server.port(), client_context(new)), b"me new"), 5, "the new password is in force")
    wait_for(lambda: not logs_in(TlsWire(server.port(), client_context(new)), b"me old"), 5, "the old password is refused")


def test_sighup_keeps_a_memory_limit_that_a_command_has_set(memcached_mode, passwords, wire):
    server = memcached_mode("-l", "127.0.0.1:0", "-Y", passwords)
    client = wire(server.port())
    client.ask(storage("set", "login", b"me old") + b"cache_memlimit 128\r\n", b"STORED\r\nOK\r\n")
    server.reload()
    server.wait_log("configuration applied version=2")
    client.ask(b"stats settings\r\n", b"STAT maxbytes %d\r\n" % (128 << 20))


@pytest.mark.parametrize("content", [codecs.BOM_UTF8 + b"me:one\r\nyou:two\r\n", b"\nme:one \t\n  \n\nyou:two ",
                                     "me:one\r\nyou:two".encode("utf-16"), b"me:one\ryou:two\r"],
                         ids=["byte order mark and CRLF", "blanks and empty lines", "UTF-16", "CR"])
def test_files_as_editors_save_them(memcached_mode, passwords, content):
    passwords.write_bytes(content)
    port = memcached_mode("-l", "127.0.0.1:0", "-Y", passwords).port()
    assert logs_in(Wire(port), b"me one") and logs_in(Wire(port), b"you two")
    assert not logs_in(Wire(port), b"me two")


def test_a_file_without_users_does_not_start(passwords):
    passwords.write_text("\n")
    done = run("memcached", "-l", "127.0.0.1:0", "-Y", passwords)
    assert done.returncode == 1 and "%s: there is no user" % passwords in done.stderr
