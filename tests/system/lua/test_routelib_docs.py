"""The Lua blocks of docs/reference/routelib.md and examples/api/routelib.lua, each a whole file for the route library, and what their comments say.

The comments are those of test_lua_docs.py. A block may hold two files, each begun by `-- file: NAME`; the last is the user's.
"""

import re
from pathlib import Path

import pytest

from support import lua_docs
from support.memcached import Memcached
from support.redis import request

DOCUMENT = Path(__file__).resolve().parents[3] / "docs/reference/routelib.md"
FILE = re.compile(r"^-- file: .*\n", re.MULTILINE)
README_PORTS = {"a": "11215", "b": "11216"}  # Its reader starts these servers, perhaps beside the package's service.


def blocks():
    return lua_docs.blocks_of(DOCUMENT, DOCUMENT.parents[2] / "README.md", lua_docs.LIBRARY_EXAMPLES)


@pytest.fixture(scope="module")
def servers(tmp_path_factory):
    folder = tmp_path_factory.mktemp("servers")
    running = {name: Memcached(folder) for name in lua_docs.PORTS}
    yield running
    for server in running.values():
        server.stop()


redis_servers = lua_docs.redis_servers


@pytest.mark.parametrize("block", blocks())
def test_block(block, servers, redis_servers, scripted, wire, redis_wire):  # pylint: disable=redefined-outer-name
    for name, port in lua_docs.REDIS_PORTS.items():
        redis_servers[name].client().ask(request("FLUSHALL"), b"+OK\r\n")
        block = block.replace(port, str(redis_servers[name].port))
    for name, port in lua_docs.PORTS.items():
        wire(servers[name].port).ask(b"flush_all\r\n", b"OK\r\n")
        block = re.sub(r"\b(%s|%s)\b" % (port, README_PORTS[name]), str(servers[name].port), block)
    files = [text for text in FILE.split(block) if text]
    steps = lua_docs.STEP.findall(block)
    assert steps, "nothing is asked"
    if steps[0][0] == "fails":
        with pytest.raises(AssertionError, match=re.escape(steps[0][1])):
            scripted(files, library=True)
        return
    run = lua_docs.Steps(scripted(files, library=True), servers, redis_servers, wire, redis_wire)
    for step, text in steps:
        run.run(step, text)
    run.end()


def test_there_are_blocks():
    assert len(list(blocks())) > 10
