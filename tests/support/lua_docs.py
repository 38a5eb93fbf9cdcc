"""Finds the examples in the Lua pages, and runs the steps in their comments."""

import re
from pathlib import Path

import pytest

from support.process import wait_for
from support.redis import RedisServer, request

DOCUMENT = Path(__file__).resolve().parents[2] / "docs" / "lua.md"
EXAMPLES = DOCUMENT.parents[1] / "examples" / "api"
LIBRARY_EXAMPLES = EXAMPLES / "routelib.lua"  # test_routelib_docs.py runs these.
EXAMPLE = re.compile(r"^-- Example: [^\n]*\n(.*?)(?=^-- Example: |\Z)", re.DOTALL | re.MULTILINE)
BLOCK = re.compile(r"^(?:<!-- test\n((?:-- [^\n]*\n)*)-->\n)?```lua\n(.*?)^```$", re.DOTALL | re.MULTILINE)
STEP = re.compile(r"^-- (start|fails|watch|send|answer|ask a|ask b|line|stat|redis|redis a|redis b|reply): (.*)$", re.MULTILINE)
# Ports of the two memcached in the document, and of the two redis-server.
PORTS = {"a": "11311", "b": "11312"}
REDIS_PORTS = {"a": "6311", "b": "6312"}


def blocks_of(*files):
    """The Lua blocks of documents and the examples of .lua files, each named by its file and line."""
    for file in files:
        text = file.read_text()
        found = list((BLOCK if file.suffix == ".md" else EXAMPLE).finditer(text))
        assert found, "%s has no example" % file
        for each in found:
            yield pytest.param("".join(each.groups("")), id="%s-%d" % (file.name, text.count("\n", 0, each.start()) + 1))


def unescape(text: str) -> bytes:
    return text.encode().replace(b"\\r", b"\r").replace(b"\\n", b"\n")


@pytest.fixture(scope="module")
def redis_servers(tmp_path_factory):
    folder = tmp_path_factory.mktemp("redis")
    running = {name: RedisServer(folder) for name in REDIS_PORTS}
    yield running
    for server in running.values():
        server.stop()


class Steps:
    """Runs the steps of one block, top to bottom."""

    def __init__(self, server, servers, redis_servers, wire, redis_wire):
        self._server, self._servers, self._redis_servers = server, servers, redis_servers
        self._wire, self._connect_redis = wire, redis_wire
        self._redis = None  # The client of Redis, once there is one.
        self._asked = None  # Whom the next reply is from.
        self._client = self._last = wire(server.port())
        self._watcher = None

    def run(self, step, text):
        if step == "watch":
            self._watcher = self._wire(self._server.port())
            self._watcher.ask(b"watch " + text.encode() + b"\r\n", b"OK\r\n")
        elif step == "send":
            self._last = self._client
            self._last.send(unescape(text))
        elif step.startswith("ask"):
            self._last = self._wire(self._servers[step.split()[1]].port)
            self._last.send(unescape(text))
        elif step.startswith("redis"):
            if step == "redis":
                self._redis = self._redis or self._connect_redis(self._server.port())
                self._asked = self._redis
            else:
                self._asked = self._connect_redis(self._redis_servers[step.split()[1]].port)
            self._asked.send(request(*text.split()))
        elif step == "reply":
            self._asked.expect(unescape(text))
        elif step == "answer":
            self._last.expect(unescape(text))
        elif step == "line":
            wait_for(lambda: text.encode() in self._watcher.receive_line(), 5, "a line with %s" % text)
        else:
            what, name, value = text.split(" ", 2)
            wait_for(lambda: self._server.stats("" if what == "-" else what).get(name) == value, 5, "stat " + text)

    def end(self):
        self._client.expect_in_step()
