"""Web pages cannot change a server, and every administrative command is in the log."""

import http.client
import os
import re

import pytest

from support.ports import free_port

BROWSERS = [
    {"Referer": "http://other.example/"},
    {"Origin": "http://other.example"},
    {"Sec-Fetch-Site": "same-origin"},
    {"User-Agent": "Mozilla/5.0"},
    {"User-Agent": "curl/8.0", "Accept-Language": ""},
]
TOOLS = [{}, {"User-Agent": "curl/8.0"}, {"User-Agent": "Apache-HttpClient/4.5"},
         {"User-Agent": "Mozilla/5.0 (Windows NT 10.0; en-US) WindowsPowerShell/5.1"},
         {"User-Agent": "node", "Accept-Language": "*", "Sec-Fetch-Mode": "cors"}]


def ask(port, line, fields=None):
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=10)
    connection.request(*line.split(), headers=fields or {})
    response = connection.getresponse()
    result = response.status, response.read().decode()
    connection.close()
    return result


def logged(server, via):
    return re.findall(r'administrative command via=%s client=\S+ command="?([^"\n]*)' % via, server.log())


@pytest.fixture(name="node")
def fixture_node(kvferry):
    ports = [free_port() for _ in range(4)]
    node = kvferry("kvferry: {admin: {listen: '127.0.0.1:%d'}}\nmemory: {protocol: store}\n"
                   "node:\n  tokens: '0'\n  store: memory\n  stats_listen: 127.0.0.1:%d\n  listen: 127.0.0.1:%d\n"
                   "  dyn_listen: 127.0.0.1:%d\n" % tuple(ports))
    node.admin, node.console = ports[:2]
    return node


def test_browsers_can_read_but_change_nothing(node):
    for fields in BROWSERS:
        for line in ("GET /state/standby", "POST /state/standby", "HEAD /logleveldown", "GET /set_timeout_factor/3",
                     "GET /peer/reset/all", "GET /historeset", "GET /read_repairs/disable", "POST /convergence/repair"):
            assert ask(node.console, line, fields)[0] == 403, (line, fields)
        assert ask(node.admin, "POST /reload", fields)[0] == 403
        assert ask(node.console, "GET /state/get_state", fields) == (200, "State: NORMAL\n")
        assert ask(node.admin, "GET /metrics", fields)[0] == 200


def test_tools_can_change_a_node_and_no_log_level_hides_that(node):
    lines = ["GET /setloglevel/0"] + ["GET /state/standby"] * len(TOOLS)
    for line, fields in zip(lines, [{}] + TOOLS):
        assert ask(node.console, line, fields)[0] == 200
    assert ask(node.console, "GET /state/get_state")[1] == "State: STANDBY\n"
    assert ask(node.admin, "POST /reload")[0] == 200
    node.wait_log("POST /reload")
    assert logged(node, "http") == lines + ["POST /reload"]
    node.reload()
    node.wait_log("via=signal client=pid:%d command=SIGHUP" % os.getpid())


def test_commands_of_clients_are_logged_without_secrets(kvferry, wire, redis_wire):
    server = kvferry("cache:\n  protocol: store\n  listen: 127.0.0.1:0\n")
    text = wire(server.port())
    changes = ["cache_memlimit 100", "verbosity 0", "flush_all", "stats reset", "stats detail on"]
    for line in ["version", "cache_memlimit 1"] + changes:
        text.ask_line(line.encode() + b"\r\n")
    client = redis_wire(server.port())
    for line in ("ACL LOG", "CONFIG GET maxclients", "ACL SETUSER ann on >hunter2", "CONFIG SET requirepass hunter2",
                 "KVFERRY BACKEND b AUTH hunter2", "KVFERRY BACKEND b info", "PROXY EJECT b", "FLUSHALL", "SLOWLOG RESET"):
        client.command(*line.split())
    server.wait_log("SLOWLOG RESET")
    assert logged(server, "memcached") == changes
    assert logged(server, "redis") == ["ACL SETUSER ann ...", "CONFIG SET requirepass (redacted)", "KVFERRY BACKEND b AUTH ...",
                                       "kvferry EJECT b", "FLUSHALL", "SLOWLOG RESET"]
    assert "hunter2" not in server.log()
