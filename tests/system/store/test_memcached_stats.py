"""What `kvferry memcached` reports to operators through `stats`, `watch` and its port file."""

import re
import socket

from support.ports import free_port
from support.process import wait_for
from support.wire import storage


def stats(client, words: bytes = b"") -> dict:
    client.send(b"stats %s\r\n" % words)
    return dict(line.decode().rstrip().split(" ", 2)[1:] for line in iter(client.receive_line, b"END\r\n"))


def test_the_flash_tier_has_an_empty_list(memcached_mode, wire):
    wire(memcached_mode("-l", "127.0.0.1:0").port()).ask(b"stats extstore\r\n", b"END\r\n")


def test_scripts_may_ask_for_the_flash_tier(scripted, tmp_path):
    result = tmp_path / "result"
    scripted("""
function mcp_config_pools()
    mcp.register_cron("look", { every = 1, func = function()
        local is_good = pcall(mcp.server_stats, "extstore")
        local file = io.open("%s", "w")
        file:write(tostring(is_good))
        file:close()
    end })
end
function mcp_config_routes() end
""" % result)
    assert wait_for(lambda: result.exists() and result.read_text(), 10, "the cron function has run") == "true"


def test_settings_show_the_command_line(memcached_mode, wire, tmp_path):
    port = free_port()
    addresses = "unix:%s,127.0.0.1:%d" % (tmp_path / "socket", port)
    memcached_mode("-l", addresses, "-a", "660", "-e", tmp_path / "items")
    wanted = {"tcpport": str(port), "inter": addresses, "domain_socket": str(tmp_path / "socket"), "umask": "660",
              "memory_file": str(tmp_path / "items")}
    assert wanted.items() <= stats(wire(port), b"settings").items()


def test_idle_clients_that_are_closed_are_counted(memcached_mode, wire):
    port = memcached_mode("-l", "127.0.0.1:0", "-o", "idle_timeout=1").port()
    idle = wire(port)
    assert stats(idle)["idle_kicks"] == "0"
    idle.expect_closed()
    assert stats(wire(port))["idle_kicks"] == "1"


def test_a_pipeline_yields_after_as_many_requests_as_r_allows(memcached_mode, wire):
    client = wire(memcached_mode("-l", "127.0.0.1:0", "-R", 2).port())
    client.ask(b"get k\r\n" * 10, b"END\r\n" * 10)
    assert stats(client)["conn_yields"] == "4"


def test_gets_are_the_sum_of_hits_and_misses(memcached_mode, wire):
    client = wire(memcached_mode("-l", "127.0.0.1:0").port())
    client.ask(b"ms k 0\r\n\r\ngat 0 absent\r\nmg k T0\r\nmg absent T0\r\nmg k\r\n", b"HD\r\nEND\r\nHD\r\nEN\r\nHD\r\n")
    wanted = {"cmd_get": "2", "get_hits": "1", "get_misses": "1", "cmd_touch": "2", "touch_hits": "1", "touch_misses": "1"}
    assert wanted.items() <= stats(client).items()


def test_connections_show_their_idle_time(memcached_mode, wire):
    port = memcached_mode("-l", "127.0.0.1:0").port()
    wire(port).ask(b"mn\r\n", b"MN\r\n")
    client = wire(port)
    assert len([name for name in stats(client, b"conns") if name.endswith(":secs_since_last_cmd")]) == 2


def connection_rows(client, suffix: str) -> list:
    return sorted(value for name, value in stats(client, b"conns").items() if name.endswith(suffix))


def test_connections_show_their_state(memcached_mode, wire):
    port = memcached_mode("-l", "127.0.0.1:0").port()
    operator, idle, sender, watcher = (wire(port) for _ in range(4))
    deaf = wire(port, receive_buffer=4096)

    def await_clients(*states):
        wanted = sorted(("conn_listening", "conn_parse_cmd", *states))
        wait_for(lambda: sorted(set(connection_rows(operator, ":state"))) == wanted, 5, "the states are %s" % wanted)

    stats(idle)
    sender.send(b"set k 0 0 4\r\nha")
    watcher.ask(b"watch evictions\r\n", b"OK\r\n")
    deaf.ask(storage("set", "large", b"x" * 30000), b"STORED\r\n")
    deaf.send(b"get large\r\n" * 1000)
    await_clients("conn_read", "conn_nread", "conn_watch", "conn_mwrite")
    sender.ask(b"lf\r\n", b"STORED\r\n")
    for client in (idle, watcher, deaf):
        client.close()
    await_clients("conn_read")


def test_clients_of_a_unix_socket_show_their_idle_time(memcached_mode, wire, tmp_path):
    port = free_port()
    memcached_mode("-l", "unix:%s,127.0.0.1:%d" % (tmp_path / "socket", port))
    operator = wire(port)

    def idle_seconds():
        rows = stats(operator, b"conns")
        local = [name.partition(":")[0] for name, value in rows.items() if name.endswith(":listen_addr") and "unix:" in value]
        return int(rows[local[0] + ":secs_since_last_cmd"]) if local else 0

    with socket.socket(socket.AF_UNIX) as client:
        client.connect(str(tmp_path / "socket"))
        wait_for(lambda: idle_seconds() >= 2, 10, "the idle time grows")

        def is_reset_by_a_command():
            client.sendall(b"mn\r\n")
            return idle_seconds() < 2

        wait_for(is_reset_by_a_command, 10, "a command resets the idle time")


def test_a_flushed_item_is_counted_by_a_get_or_by_the_crawler(memcached_mode, wire):
    client = wire(memcached_mode("-l", "127.0.0.1:0").port())
    for _ in range(20):
        client.ask(storage("set", "k", b"v") + b"flush_all\r\nget k\r\n", b"STORED\r\nOK\r\nEND\r\n")
    rows = stats(client)
    assert int(rows["get_flushed"]) > 0
    assert int(rows["get_flushed"]) + int(rows["crawler_reclaimed"]) == 20


def test_x_hides_the_prefixes_of_keys(memcached_mode, wire):
    client = wire(memcached_mode("-l", "127.0.0.1:0", "-X", "-D", ":").port())
    client.ask(b"stats detail dump\r\n", b"CLIENT_ERROR stats detail not allowed\r\n")


def test_a_protocol_error_is_the_reason_of_a_close(memcached_mode, wire):
    port = memcached_mode("-l", "127.0.0.1:0").port()
    watcher = wire(port)
    watcher.ask(b"watch connevents\r\n", b"OK\r\n")
    for request, reason in ((b"GET / HTTP/1.1\r\n", b"error"), (b"quit\r\n", b"normal")):
        wire(port).send(request)
        closed = next(line for line in iter(watcher.receive_line, None) if b"type=conn_close" in line)
        assert re.search(rb"reason=(\w+)", closed).group(1) == reason


def test_the_port_file_names_the_port_that_was_free(memcached_mode, tmp_path):
    file = tmp_path / "ports"
    server = memcached_mode("-l", "127.0.0.1", "-p", "-1", env={"MEMCACHED_PORT_FILENAME": str(file)})
    wait_for(file.exists, 5, "the port file appears")
    assert file.read_text() == "TCP INET: %d\n" % server.port()
