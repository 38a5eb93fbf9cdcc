"""Names and keys from users stay text: in no report or error can they end a line or start a field."""

import json
import re

import pytest

from support.admin_port import AdminPort
from support.kvferry import store
from support.ports import free_port

NAME = "a\r\nforged:1 \x1b[31m"
CONTROL = re.compile(rb"[\x00-\x1f\x7f]")


def assert_only_text(report: bytes, line_end: bytes = b"\r\n"):
    assert b"forged" in report
    for line in report.split(line_end):
        assert not CONTROL.search(line) and not line.startswith(b"forged"), line


def stats_reply(client, words: bytes) -> bytes:
    client.send(b"stats %s\r\n" % words)
    return b"".join(iter(client.receive_line, b"END\r\n"))


@pytest.mark.parametrize("protocol", ["redis", "memcache"])
def test_a_pool_name_stays_text(kvferry, wire, redis_wire, protocol):
    admin, port, store_port = AdminPort(), free_port(), free_port()
    server = kvferry("%s: {protocol: %s, listen: '127.0.0.1:%d', servers: ['127.0.0.1:%d'], restart_wait: 0s}\n"
                     "cache: {protocol: store, listen: '127.0.0.1:%d'}\nkvferry:\n%s"
                     % (json.dumps(NAME), protocol, port, free_port(), store_port, admin.settings), ports=[port, store_port])
    error = redis_wire(port).command("GET", "k") if protocol == "redis" else wire(port).ask_line(b"get k\r\n")
    assert_only_text(error)
    operator = redis_wire(store_port)
    assert_only_text(operator.value("INFO", "all"))
    assert_only_text(operator.value("INFO", "serverlatency", NAME))
    rows = stats_reply(wire(store_port), b"proxybe")
    assert_only_text(rows)
    assert {len(row.split()) for row in rows.splitlines()} == {3}
    assert_only_text(admin.request("metrics")[2].encode(), b"\n")
    assert_only_text(server.log().encode(), b"\n")
    assert [backend["pool"] for backend in admin.json("stats.json")["backends"]] == [NAME]


def test_a_key_stays_text(kvferry, wire, redis_wire):
    port = kvferry(store()).port()
    assert redis_wire(port).value("SET", NAME, "v") == b"OK"
    assert_only_text(stats_reply(wire(port), b"cachedump 1 0"))
