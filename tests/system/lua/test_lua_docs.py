"""The Lua blocks of docs/lua.md and the examples of examples/api, each loaded by the program and asked what its comments say.

A block is a whole configuration, or begins with a comment that says where it stands:

  -- pools:      it is the body of mcp_config_pools; every command goes to the pool that it returns
  -- routes:     it is the body of mcp_config_routes(pools); pools.a and pools.b have one memcached each
  -- function:   it is the body of a generator function f(rctx); a, b and cache are handles of both pools and the local cache
  -- redis routes:, -- redis function:   the same as two of these, with a redis-server behind pools a and b

A routes block may call forward(pool), which the first block of the document defines.
In a document, all these comments are hidden above their block, between the lines `<!-- test` and `-->`.

Comments at the left edge say what happens then, in this order from top to bottom:

  -- start: OPTIONS        options of the command line, and of the test: proxy_arg=TEXT, workers=N
  -- fails: TEXT           the configuration is refused, and standard error has this text
  -- watch: STREAMS        a client watches log streams
  -- send: BYTES           to kvferry, with \\r and \\n
  -- answer: BYTES         exactly what comes back; {n} stands for any number
  -- ask a: BYTES          to the memcached behind pool a, or b
  -- line: TEXT            the watching client gets a line with this text
  -- stat: WHAT NAME VALUE a row of `stats WHAT`
  -- redis: WORDS          a client of Redis sends a command; "redis a:" asks the server behind pool a
  -- reply: BYTES          exactly what it gets
"""

import re

import pytest

from support.lua_docs import (DOCUMENT, EXAMPLES, LIBRARY_EXAMPLES, PORTS, REDIS_PORTS, STEP, Steps, blocks_of,  # noqa: F401
                              redis_servers)
from support.memcached import Memcached
from support.redis import request


TWO_POOLS = """
function mcp_config_pools()
    local function one(label, port)
        return mcp.pool({ mcp.backend(label, "127.0.0.1", port) })
    end
    return { a = one("a", 11311), b = one("b", 11312) }
end
"""
FORWARD = """
function mcp_config_routes(pool)
    local fgen = mcp.funcgen_new()
    local handle = fgen:new_handle(pool)
    fgen:ready({ n = "all", f = function(rctx)
        return function(req) return rctx:enqueue_and_wait(req, handle) end
    end })
    mcp.attach(mcp.CMD_ANY_STORAGE, fgen)
end
"""
TWO_REDIS_POOLS = """
function mcp_config_pools()
    local function one(label, port)
        return mcp.pool({ mcp.backend({ label = label, host = "127.0.0.1", port = port, protocol = "redis" }) }, { protocol = "redis" })
    end
    return { a = one("a", 6311), b = one("b", 6312) }
end
"""
ONE_FUNCTION = """
function mcp_config_routes(pools)
    local fgen = mcp.funcgen_new()
    local a, b, cache = fgen:new_handle(pools.a), fgen:new_handle(pools.b), fgen:new_handle(mcp.internal_handler)
    fgen:ready({ n = "example", u = 4, f = function(rctx)
%s
    end })
    mcp.attach(mcp.CMD_ANY_STORAGE, fgen)
end
"""


def blocks():
    return blocks_of(DOCUMENT, *sorted(set(EXAMPLES.glob("*.lua")) - {LIBRARY_EXAMPLES}))


def forward_function():
    return re.search(r"^local function forward\(.*?^end\n", DOCUMENT.read_text(), re.DOTALL | re.MULTILINE)[0]


def configuration(block: str) -> str:
    """The block with its surroundings."""
    kind = block.splitlines()[0].partition(":")[0]
    if kind == "-- pools":
        return "function mcp_config_pools()\n%s\nend\n%s" % (block, FORWARD)
    if kind == "-- routes":
        return "%s\nfunction mcp_config_routes(pools)\n%s\nend\n" % (TWO_POOLS + forward_function(), block)
    if kind == "-- function":
        return TWO_POOLS + ONE_FUNCTION % block
    if kind == "-- redis routes":
        return "%s\nfunction mcp_config_routes(pools)\n%s\nend\n" % (TWO_REDIS_POOLS + forward_function(), block)
    if kind == "-- redis function":
        return TWO_REDIS_POOLS + (ONE_FUNCTION % block).replace("CMD_ANY_STORAGE", "RESP_ANY")
    assert "function mcp_config_pools()" in block and "function mcp_config_routes(" in block, "neither whole nor marked:\n" + block
    return block


@pytest.fixture(scope="module")
def servers(tmp_path_factory):
    folder = tmp_path_factory.mktemp("servers")
    running = {name: Memcached(folder) for name in PORTS}
    yield running
    for server in running.values():
        server.stop()


def start(scripted, script, options):
    """Starts kvferry with the options of a block's `start`."""
    words, own = [], {}
    for word in options.split():
        name, is_own, value = word.partition("=")
        if is_own and name in ("proxy_arg", "workers"):
            own[name] = value
        else:
            words.append(word)
    return scripted(script, *words, **own)


@pytest.mark.parametrize("block", blocks())
def test_block(block, servers, redis_servers, scripted, wire, redis_wire):  # noqa: F811
    script = configuration(block)
    for name, port in REDIS_PORTS.items():
        redis_servers[name].client().ask(request("FLUSHALL"), b"+OK\r\n")
        script = script.replace(port, str(redis_servers[name].port))
    for name, port in PORTS.items():
        wire(servers[name].port).ask(b"flush_all\r\n", b"OK\r\n")
        script = script.replace(port, str(servers[name].port))
    steps = STEP.findall(block)
    options = " ".join(text for step, text in steps if step == "start")
    refusals = [text for step, text in steps if step == "fails"]
    if refusals:
        with pytest.raises(AssertionError, match=re.escape(refusals[0])):
            start(scripted, script, options)
        return
    run = Steps(start(scripted, script, options), servers, redis_servers, wire, redis_wire)
    for step, text in steps:
        if step != "start":
            run.run(step, text)
    run.end()


def test_most_blocks_are_asked_something():
    texts = [each.values[0] for each in blocks()]
    asked = [text for text in texts if STEP.search(text)]
    assert len(texts) > 40 and len(asked) > len(texts) * 3 // 4


def table_of_names():
    return (DOCUMENT.parent / "reference/routelib.md").read_text().split("\n### All names\n")[1].split("\n#")[0]


def test_every_function_has_an_example():
    text = "\n".join(each.values[0] for each in blocks())
    # named_pool and ring need a YAML file beside the script: test_redis_lua_yaml.py, test_ring_lua.py.
    names = ["mcp." + name for name in re.findall(r"`([a-z_0-9]+)`", table_of_names()) if name not in ("mcp", "nil", "named_pool", "ring")]
    assert len(names) > 45
    methods = re.findall(r"`(?:req|res|rctx|fgen):([a-z_]+)", (DOCUMENT.parent / "reference/routelib.md").read_text())
    assert len(set(methods)) > 35
    missing = [name for name in names if not re.search(re.escape(name) + r"\b", text)]
    missing += [name for name in sorted(set(methods)) if ":" + name not in text]
    assert missing == []


def test_the_table_of_names_is_what_the_states_have(scripted, wire):
    """The table of names lists all functions of both states, and no others."""
    list_names = """
        local names = {}
        for name, value in pairs(mcp) do
            if not name:match("^%u") then names[#names + 1] = name end
        end
        table.sort(names)
    """
    script = """
        function mcp_config_pools()
            %s
            return table.concat(names, " ")
        end
        function mcp_config_routes(config)
            %s
            mcp.attach(mcp.CMD_MG, function() return "SERVER_ERROR " .. config .. "\\r\\n" end)
            mcp.attach(mcp.CMD_MD, function() return "SERVER_ERROR " .. table.concat(names, " ") .. "\\r\\n" end)
        end
    """ % (list_names, list_names)
    client = wire(scripted(script).port())
    config = set(client.ask_line(b"mg k\r\n").decode().split()[1:])
    worker = set(client.ask_line(b"md k\r\n").decode().split()[1:])
    section = table_of_names()
    rows = {row: set(re.findall(r"`([a-z_0-9]+)`", line)) for row in ("configuration", "workers", "both")
            for line in section.splitlines() if line.startswith("| %s |" % row)}
    assert config == rows["configuration"] | rows["both"]
    assert worker == rows["workers"] | rows["both"]
