"""Behind Lua routes, a client gets what one server would answer or an error, and cannot harm other clients."""

import threading

import pytest

from support.lua_routes import FORWARD, FUNCTION, PATHS, RUN, pool_of, start_path
from support.process import wait_for
from support.wire import storage, value_reply

BAD_FORMAT = b"CLIENT_ERROR bad command line format\r\n"
COMMAND_AS_VALUE = b"\r\ndelete other\r\n"
# memcached 1.6.18 refuses each of these lines and reads the 12 bytes behind it as a command.
REFUSED_LINES = (
    (b"set note 0 1.5 12", BAD_FORMAT),
    (b"add note x 0 12", BAD_FORMAT),
    (b"set note 0 1.5 12 noreply", BAD_FORMAT),
    (b"cas note 0 0 12", BAD_FORMAT),
    (b"append note 0 0 12 two words", BAD_FORMAT),
    (b"set note\0 0 0 12", BAD_FORMAT),
    (b"ms note 12 c f h I k l P L s t u v T0 F0 O1 N0 R0", b"CLIENT_ERROR options flags are too long\r\n"),
)
HIT = value_reply("other", b"v") + b"END\r\n"


def yaml_with_script(folder, script: str, port: int) -> str:
    (folder / "routes.lua").write_text(script)
    return ("kvferry: {workers: 1, lua: {file: %s, listen: [{address: '127.0.0.1:0', admin: true}]}}\n"
            "items: {protocol: memcache, timeout: 20s, servers: ['127.0.0.1:%d']}\n" % (folder / "routes.lua", port))


@pytest.mark.parametrize("path", PATHS + ("yaml",))
def test_the_value_of_a_refused_line_is_not_run(scripted, kvferry, memcached, wire, path):
    server = memcached()
    if path == "yaml":
        proxy = kvferry("items: {protocol: memcache, listen: '127.0.0.1:0', servers: ['%s']}\n" % server.address)
    else:
        proxy = start_path(scripted, path, server.port)
    client = wire(proxy.port())
    client.ask(storage("set", "other", b"v"), b"STORED\r\n")
    for line, error in REFUSED_LINES:
        is_silent = path == "yaml" and line.endswith(b" noreply")
        client.ask(line + COMMAND_AS_VALUE + b"get other\r\n", HIT if is_silent else error + HIT)


@pytest.mark.parametrize("edit", ['req:token(4, "1.5")', 'req = mcp.request("set note 0 1.5 12\\r\\n", req)'])
@pytest.mark.parametrize("is_named", [False, True])
def test_a_line_is_checked_as_the_script_leaves_it(tmp_path, scripted, kvferry, memcached, wire, edit, is_named):
    server = memcached()
    body = 'if req:key() == "note" then %s end %s' % (edit, FORWARD)
    if is_named:
        proxy = kvferry(yaml_with_script(tmp_path, FUNCTION % ('mcp.named_pool("items")', body), server.port))
    else:
        proxy = scripted(FUNCTION % (pool_of(server.port), body))
    client = wire(proxy.port())
    client.ask(storage("set", "other", b"v"), b"STORED\r\n")
    client.ask(b"set note 0 0 12" + COMMAND_AS_VALUE + b"get other\r\n", BAD_FORMAT + HIT)


def test_a_script_may_repair_a_line(scripted, memcached, wire):
    proxy = scripted(FUNCTION % (pool_of(memcached().port), 'req:flag_del("Z"); ' + FORWARD))
    wire(proxy.port()).ask(b"ms k 1 Zeast\r\nv\r\nmg k v\r\n", b"HD\r\nVA 1\r\nv\r\n")


@pytest.mark.parametrize("path", PATHS)
def test_a_mistake_in_one_request_fails_no_other(scripted, memcached, wire, path):
    proxy = start_path(scripted, path, memcached().port)
    for client in [wire(proxy.port()) for _ in range(8)]:  # Some of them reach the second worker.
        client.ask(storage("set", "other", b"v"), b"STORED\r\n")
        for request, error in ((b"incr other 1", b"CLIENT_ERROR cannot increment or decrement non-numeric value\r\n"),
                               (b"touch other x", b"CLIENT_ERROR invalid exptime argument\r\n"),
                               (b"mg other z", b"CLIENT_ERROR invalid flag\r\n"),
                               (b"delete other noreply\0", BAD_FORMAT),
                               (b"get \0 other", BAD_FORMAT + HIT)):
            client.ask(request + b"\r\nget other\r\n", error + HIT)


@pytest.mark.parametrize("path", PATHS)
def test_a_pipeline_stays_on_one_of_several_connections(scripted, fake_backend, wire, path):
    released = threading.Event()

    def serve(connection):
        while True:
            if connection.read_request() == b"version\r\n":
                connection.send(b"VERSION 1.6.45\r\n")
            elif len(connection.seen) > 2 or released.is_set():
                released.wait()
                connection.send(b"STORED\r\nDELETED\r\n")

    def requests():
        return [connection.seen[1:] for connection in backend.connections if connection.seen[1:]]

    backend = fake_backend(serve)
    client = wire(start_path(scripted, path, backend.port, "connections = 2, readtimeout = 30").port())
    client.send(storage("set", "k", b"v"))
    wait_for(requests, 5, "the set has arrived")
    client.send(b"delete k\r\n")
    wait_for(lambda: sum(map(len, requests())) == 2, 5, "the delete has arrived")
    assert requests() == [[storage("set", "k", b"v"), b"delete k\r\n"]]
    released.set()
    client.expect(b"STORED\r\nDELETED\r\n")


def test_clients_of_different_workers_use_idle_connections(scripted, fake_backend, wire):
    released = threading.Event()

    def serve(connection):
        while True:
            if connection.read_request() == b"version\r\n":
                connection.send(b"VERSION 1.6.45\r\n")
            else:
                released.wait(30)
                connection.send(b"END\r\n")

    def depths():
        return [len(connection.seen[1:]) for connection in backend.connections]

    backend = fake_backend(serve)
    port = start_path(scripted, "iothread", backend.port, "connections = 6, readtimeout = 30").port()
    clients = [wire(port) for _ in range(6)]
    for sent, client in enumerate(clients, 1):
        client.send(b"get k\r\n")
        wait_for(lambda sent=sent: sum(depths()) == sent, 5, "the request has arrived")
    assert depths() == [1] * 6
    released.set()
    for client in clients:
        client.expect(b"END\r\n")


@pytest.mark.parametrize("path", ["function", "native", "any", "named"])
def test_commands_for_the_whole_cache_are_refused_in_front_of_pools(tmp_path, scripted, kvferry, memcached, wire, path):
    server = memcached()
    if path == "named":
        proxy = kvferry(yaml_with_script(tmp_path, FUNCTION % ('mcp.named_pool("items")', RUN), server.port))
    elif path == "any":
        proxy = scripted((FUNCTION % (pool_of(server.port), RUN)).replace("CMD_ANY_STORAGE", "CMD_ANY"))
    else:
        proxy = start_path(scripted, path, server.port)
    client = wire(proxy.port())
    client.ask(storage("set", "other", b"v"), b"STORED\r\n")
    for line in (b"flush_all", b"flush_all 10", b"verbosity 1", b"cache_memlimit 100"):
        client.ask(line + b"\r\n", b"ERROR\r\n")
    client.ask(b"flush_all noreply\r\nget other\r\n", HIT)
    client.send(b"lru_crawler metadump all\r\n")
    client.expect_closed(b"ERROR\r\n")


def test_flush_all_works_while_scripts_have_no_pool(scripted, memcached, wire):
    proxy = scripted((FUNCTION % ("nil", RUN)).replace("new_handle(pool)", "new_handle(mcp.internal_handler)"))
    client = wire(proxy.port())
    client.ask(storage("set", "k", b"v") + b"flush_all\r\nget k\r\n", b"STORED\r\nOK\r\nEND\r\n")
    with_pool = FUNCTION % (pool_of(memcached().port), RUN)
    assert not proxy.reload_and_wait(with_pool.replace("local fgen", 'error("no"); local fgen'))
    client.ask(b"flush_all\r\n", b"OK\r\n")
    assert proxy.reload_and_wait(with_pool)
    wait_for(lambda: client.ask_line(b"flush_all\r\n") == b"ERROR\r\n", 5, "the new routes are in force")


def test_an_unattached_flushall_is_refused_in_front_of_redis_pools(scripted, redis_server, redis_wire):
    pool = pool_of(redis_server().port, 'protocol = "redis"', 'protocol = "redis"')
    script = (FUNCTION % (pool, RUN)).replace("mcp.CMD_ANY_STORAGE,", "mcp.RESP_GET, fgen) mcp.attach(mcp.RESP_SET,")
    client = redis_wire(scripted(script).port())
    assert client.value("SET", "k", "v") == b"OK"
    for command in ("FLUSHALL", "FLUSHDB"):
        assert client.command(command).startswith(b"-ERR kvferry: no route for this command")
    assert client.value("GET", "k") == b"v"


def test_a_pattern_that_backtracks_is_stopped(scripted, wire):
    proxy = scripted("""
        function mcp_config_pools() end
        function mcp_config_routes()
            mcp.attach(mcp.CMD_MG, function(req)
                return req:key():match("^(.*):(.*):(.*):(.*):(.*):(.*):v1$") and "HD\\r\\n" or "EN\\r\\n"
            end)
        end""")
    client = wire(proxy.port(), seconds=120)
    client.ask(b"mg " + b":" * 240 + b"\r\nmg a:b:c:d:e:f:v1\r\n", b"SERVER_ERROR lua failure\r\nHD\r\n")
    proxy.wait_log("instruction budget of this request is used up")


def test_a_linear_pass_over_a_large_text_is_discounted_and_backtracking_is_not(scripted, wire):
    proxy = scripted("""
        function mcp_config_pools() mcp.run_instruction_limit(3000000) end
        function mcp_config_routes()
            local text = (("x"):rep(99) .. ";"):rep(60000)
            mcp.attach(mcp.CMD_MG, function(req)
                return "HD s" .. #text:gsub(req:key(), "") .. "\\r\\n"
            end)
        end""")
    client = wire(proxy.port(), seconds=120)
    client.ask(b"mg ;\r\n", b"HD s5940000\r\n")
    client.ask(b"mg .-y\r\n", b"SERVER_ERROR lua failure\r\n")


@pytest.mark.parametrize("route", ["native", "function", "named"])
def test_a_wide_get_through_a_failover_returns_every_hit(tmp_path, scripted, kvferry, memcached, wire, route):
    first, second = memcached(), memcached()
    keys = ["k%d" % number for number in range(20000)]
    wire(first.port, seconds=60).ask(b"".join(storage("set", key, b"v", tail="noreply") for key in keys) + b"mn\r\n", b"MN\r\n")
    miss_on_failure = 'local res = rctx:enqueue_and_wait(req, handle); return res:ok() and res or "END\\r\\n"'
    if route == "native":
        proxy = scripted('settings{ backend_depth_limit = 100, backend_read_timeout = 30 }\n'
                         'pools{ a = { backends = { "%s" } }, b = { backends = { "%s" } } }\n'
                         'routes{ default = route_failover{ children = { "a", "b" } } }' % (first.address, second.address),
                         library=True)
    elif route == "function":
        proxy = scripted(FUNCTION % (pool_of(first.port, "depthlimit = 100, readtimeout = 30"), miss_on_failure))
    else:
        proxy = kvferry(yaml_with_script(tmp_path, FUNCTION % ('mcp.named_pool("items")', miss_on_failure), first.port))
    hits = b"".join(value_reply(key, b"v") for key in keys)
    wire(proxy.port(), seconds=60).ask(b"get %s\r\n" % " ".join(keys).encode(), hits + b"END\r\n")
