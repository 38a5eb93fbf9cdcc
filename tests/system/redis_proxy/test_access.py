"""No listener and no command leads around a login, a user's rules or a refused SELECT."""

import pytest

from support.durable import pipeline
from support.kvferry import pool, run, store
from support.ports import free_port
from support.process import wait_for
from support.redis import ReplyError, request

LOGIN = "user default on >secret ~* &* +@all"
GUARDED = "guarded: {protocol: redis, cache: true, redis_auth: secret, servers: ['127.0.0.1:2']}\n"


def is_refused(reply, text: str) -> bool:
    return isinstance(reply, ReplyError) and text in str(reply)


def users(*lines: str, more: str = "") -> str:
    return "kvferry: {users: %s%s}\n" % (list(lines), more)


@pytest.fixture(name="check")
def fixture_check(tmp_path):
    """check(text) returns the errors of a configuration, or an empty text."""
    def errors_of(text: str) -> str:
        (tmp_path / "checked.yml").write_text(text)
        done = run("check", tmp_path / "checked.yml")
        return done.stdout + done.stderr if done.returncode != 0 else ""
    return errors_of


# Commands that cover the process

@pytest.fixture(name="mixed")
def fixture_mixed(kvferry, redis_server, tmp_path):
    """An open cache beside a durable store and a pool that share a password, and a pool with another one."""
    server = redis_server("--requirepass", "secret")
    ports = {name: free_port() for name in ("cache", "orders", "sessions", "other")}
    proxy = kvferry(
        users("user default on nopass ~* &* +@all", "user ops on >ops ~* &* +@all",
              more=", slowlog_us: 0, expose_keys: true, hot_keys: {sampling: 1}")
        + store(port=ports["cache"])
        + "orders: {protocol: store, durable: %s/data, redis_auth: secret, listen: {address: '127.0.0.1:%d', protocol: redis}}\n"
        % (tmp_path, ports["orders"])
        + pool("sessions", [server.address + " one"], ports["sessions"], protocol="redis", redis_auth="secret")
        + pool("other", [server.address + " two"], ports["other"], protocol="redis", redis_auth="second", server_auth="secret"),
        ports=ports.values())
    return proxy, ports


def test_monitor_and_the_slow_log_show_only_pools_that_the_caller_has_logged_in_to(mixed, redis_wire):
    _, ports = mixed
    callers = {("cache",): {"cache"}, ("other", "second"): {"cache", "other"},
               ("orders", "secret"): {"cache", "orders", "sessions"}, ("cache", "ops", "ops"): set(ports)}
    monitors = {caller: redis_wire(ports[caller[0]], *caller[1:]) for caller in callers}
    assert all(monitor.value("MONITOR") == b"OK" for monitor in monitors.values())
    for name, *login in (("orders", "secret"), ("sessions", "secret"), ("other", "second"), ("cache",)):
        assert redis_wire(ports[name], *login).value("SET", "of-" + name, 1) == b"OK"
    for caller, reached in callers.items():
        shown = b""
        while b"of-cache" not in shown:
            shown += monitors[caller].receive_reply()
        client = redis_wire(ports[caller[0]], *caller[1:])
        logged, listed = client.command("SLOWLOG", "GET", -1), client.value("CLIENT", "LIST")
        for name, port in ports.items():
            key = b"of-" + name.encode()
            assert (key in shown) == (key in logged) == (b":%d fd=" % port in listed) == (name in reached), (caller, name)


def test_an_open_port_cannot_use_or_change_a_protected_pool(mixed, redis_wire, wire):
    _, ports = mixed
    anybody, owner = redis_wire(ports["cache"]), redis_wire(ports["sessions"], "secret")
    assert owner.value("SET", "key", "private") == b"OK"
    assert is_refused(anybody.value("KVFERRY", "BACKEND", "sessions/one", "GET", "key"), "no server")
    assert is_refused(anybody.value("INFO", "backend", "one"), "no server")
    assert owner.value("KVFERRY", "BACKEND", "sessions/one", "GET", "key") == b"private"
    assert b"sessions" not in anybody.value("INFO", "pools", "backends") and b"sessions" in owner.value("INFO", "pools")
    assert b"sessions" not in anybody.command("KVFERRY", "HOTKEYS") + anybody.command("KVFERRY", "BIGKEYS")
    assert is_refused(anybody.value("KVFERRY", "HOTKEYS", "sessions"), "no listener")
    assert anybody.value("CLIENT", "KILL", "ID", owner.value("CLIENT", "ID")) == 0
    assert is_refused(anybody.value("CLIENT", "TRACKING", "on", "REDIRECT", owner.value("CLIENT", "ID")), "")
    operator = redis_wire(ports["cache"], "ops", "ops")
    for line in ("ACL SETUSER mine on nopass ~* +@all", "ACL LIST", "ACL LOG", "KVFERRY CONFIG", "KVFERRY EJECT sessions/one",
                 "KVFERRY RELOAD", "CONFIG SET maxclients 100", "CLIENT PAUSE 1", "SLOWLOG RESET"):
        assert is_refused(anybody.value(*line.split()), "concerns all pools"), line
        assert is_refused(owner.value(*line.split()), "concerns all pools"), line
        assert not isinstance(operator.value(*line.split()), ReplyError), line
    memcached = wire(ports["cache"])
    for line in (b"stats conns", b"stats reset", b"verbosity 2"):
        memcached.send(line + b"\r\n")
        assert b"needs a login" in memcached.receive_line()
    wire(ports["cache"]).ask(b"watch fetchers\r\n", b"OK\r\n")
    assert anybody.value("FLUSHALL") == b"OK"


def test_each_store_has_its_own_channels(mixed, redis_wire):
    _, ports = mixed
    listeners = redis_wire(ports["cache"]), redis_wire(ports["orders"], "secret")
    assert all(listener.value("SUBSCRIBE", "news")[2] == 1 for listener in listeners)
    owner = redis_wire(ports["orders"], "secret")
    assert owner.value("PUBLISH", "news", "private") == 1
    assert owner.value("EVAL", "return redis.call('PUBLISH', 'news', 'private')", 0) == 1
    assert redis_wire(ports["cache"]).value("PUBLISH", "news", "public") == 1
    assert b"public" in listeners[0].receive_reply()
    assert all(b"private" in listeners[1].receive_reply() for _ in range(2))


def test_a_running_monitor_does_not_see_a_pool_that_a_reload_adds(kvferry, redis_server, redis_wire):
    cache, port = store(port=free_port()), free_port()
    proxy = kvferry(cache)
    monitor = redis_wire(proxy.port())
    assert monitor.value("MONITOR") == b"OK"
    client = redis_wire(proxy.port())
    server = redis_server("--requirepass", "secret")
    proxy.reload(cache + pool("added", [server.port], port, protocol="redis", redis_auth="secret"))
    wait_for(lambda: proxy.log().count("configuration applied") == 2, 10, "the pool is added")
    assert redis_wire(port, "secret").value("SET", "private", 1) == client.value("SET", "public", 1) == b"OK"
    assert b"public" in monitor.receive_reply()


def test_a_memcached_pool_does_not_show_a_protected_cache(kvferry, memcached, wire):
    port = free_port()
    kvferry("cache: {protocol: store, redis_auth: secret, listen: {address: '127.0.0.1:%d', protocol: redis}}\n" % free_port()
            + "main: {protocol: memcache, listen: {address: '127.0.0.1:%d', admin: true}, servers: ['%s']}\n"
            % (port, memcached().address), ports=[port])
    for line in (b"stats cachedump 1 0", b"stats detail dump", b"watch mutations"):
        client = wire(port)
        client.send(line + b"\r\n")
        assert b"needs a login" in client.receive_line()


def test_one_password_reaches_the_whole_process(kvferry, redis_server, redis_wire):
    server = redis_server("--requirepass", "secret")
    proxy = kvferry("".join(pool(name, [server.address + " s"], protocol="redis", redis_auth="secret") for name in "ab"))
    client = redis_wire(proxy.port("a"), "secret")
    assert client.value("KVFERRY", "BACKEND", "b/s", "PING") == b"PONG" and client.value("ACL", "SETUSER", "new") == b"OK"


# Files that would open a door

def cache(name: str, port: int, keys: str = "", protocol: str = "redis") -> str:
    return "%s: {protocol: store, listen: {address: '127.0.0.1:%d', protocol: %s}%s}\n" % (name, port, protocol, keys)


def routes(keys: str, child: str = "guarded") -> str:
    return "routes: [{listen: '127.0.0.1:1', %sdefault: %s}]" % (keys, child)


RING = ("ring: {datacenter: d, rack: a, tokens: '1', listen: '127.0.0.1:1', dyn_listen: '127.0.0.1:3', data_store: 0, "
        "store: guarded}\n")
GUTTERED = ("main: {protocol: redis, listen: '127.0.0.1:1', servers: ['127.0.0.1:3'], cache: true, on_down: pool, "
            "gutter: guarded%s}\n")
LISTENING = GUARDED.replace("{", "{listen: '127.0.0.1:3', ")
NO_PASSWORD = "asks for no password, but leads to pool 'guarded'"
DOORS = {
    "two caches": (cache("a", 1, ", redis_auth: x") + cache("b", 2), "are one cache",
                   cache("a", 1, ", redis_auth: x") + cache("b", 2, ", redis_auth: x")),
    "both protocols": (users(LOGIN) + cache("a", 1, protocol="auto"), "cannot log in", users(LOGIN) + cache("a", 1)),
    "second listener": (users(LOGIN) + cache("a", 1) + cache("b", 2, protocol="memcache"), "cannot log in",
                        users(LOGIN) + cache("a", 1, ", durable: data") + cache("b", 2, protocol="memcache")),
    "memcached route": (users(LOGIN, more=", " + routes("", "a")) + cache("a", 2), "cannot log in",
                        users(LOGIN, more=", " + routes("protocol: redis, ", "a")) + cache("a", 2)),
    "only memcached": (users(LOGIN) + pool("a", [2], 1), "users have no effect", pool("a", [2], 1)),
    "deny": (cache("a", 1, ", deny: [del]", "auto"), "'deny' would not restrict", cache("a", 1, ", deny: [del]")),
    "no default user": (users("user app on >x") + cache("a", 1).replace("127.0.0.1", "0.0.0.0"), "'default' is not defined",
                        users("user app on >x") + cache("a", 1)),
    "route": ("kvferry: {%s}\n" % routes("protocol: redis, ") + GUARDED, NO_PASSWORD,
              "kvferry: {%s}\n" % routes("protocol: redis, redis_auth: own, ") + GUARDED),
    "route with users": (users("user app on >x", more=", " + routes("protocol: redis, ")) + GUARDED, NO_PASSWORD,
                         users(LOGIN, more=", " + routes("protocol: redis, ")) + GUARDED),
    "bridge": ("kvferry: {%s}\n" % routes("", "{bridge: {child: guarded}}") + GUARDED, NO_PASSWORD,
               "kvferry: {%s}\n" % routes("", "{bridge: {child: guarded}}") + GUARDED.replace("redis_auth", "server_auth")),
    "gutter": (GUTTERED % "" + GUARDED, NO_PASSWORD, GUTTERED % ", redis_auth: own" + GUARDED),
    "ring": (RING + GUARDED, NO_PASSWORD, RING + GUARDED + users(LOGIN)),
    "user's pool": (users("user default on nopass ~* +@all pool=guarded") + cache("a", 1) + LISTENING, NO_PASSWORD,
                    users("user app on >x ~* +@all pool=guarded") + cache("a", 1) + LISTENING),
}


@pytest.mark.parametrize("name", DOORS)
def test_a_file_that_leads_around_a_login_is_refused(check, name):
    wrong, error, right = DOORS[name]
    assert error in check(wrong)
    assert check(right) == ""


def test_a_lua_script_cannot_open_a_protected_pool(check, tmp_path):
    script = tmp_path / "routes.lua"
    script.write_text("function mcp_config_pools() return mcp.named_pool('guarded') end\nfunction mcp_config_routes(pool) end\n")
    lua = "lua: {file: %s, listen: '127.0.0.1:1'}" % script
    assert "asks its clients for a login" in check("kvferry: {%s}\n" % lua + GUARDED)
    assert check(users(LOGIN, more=", " + lua) + GUARDED) == ""
    assert "leads to pool 'a'" in check("kvferry: {%s}\n" % lua + cache("a", 2, ", redis_auth: x"))


def test_memcached_clients_are_refused_once_the_default_user_needs_a_login(kvferry, redis_wire, wire):
    port = kvferry(store()).port()
    wire(port).ask(b"get key\r\n", b"END\r\n")
    assert redis_wire(port).value("ACL", "SETUSER", "default", ">secret") == b"OK"
    client = wire(port)
    client.send(b"get key\r\n")
    assert b"only Redis clients can log in" in client.receive_line()


# Scripts on a pool

@pytest.mark.parametrize("rules, keys", [("+@read +eval", {}), ("+@all role=write", {}), ("+@all", {"deny": "[flushall]"})])
def test_a_pool_refuses_the_scripts_of_a_restricted_user_unless_they_are_trusted(kvferry, redis_server, redis_wire, rules, keys):
    port = kvferry(users("user app on >x ~* &* " + rules, "user trusted on >x ~* &* scripts=trusted " + rules)
                   + pool("main", [redis_server().port], protocol="redis", **keys)).port()
    owner, client = redis_wire(port), redis_wire(port, "app", "x")
    flush = ["EVAL", "return redis.call('FLUSHALL')", 1, "key"]
    assert owner.value("SET", "key", 1) == b"OK"
    assert is_refused(client.value(*flush), "scripts=trusted")
    pipeline(client, [["MULTI"], flush, ["EXEC"]])
    assert owner.value("GET", "key") == b"1"
    assert redis_wire(port, "trusted", "x").value(*flush) == b"OK"
    assert keys or owner.value(*flush) == b"OK"


# SELECT

@pytest.mark.parametrize("keys", [{"databases": 2}, {"deny": "[select]"}])
def test_after_a_refused_select_no_command_uses_the_previous_database(kvferry, redis_server, redis_wire, keys):
    client = redis_wire(kvferry(pool("main", [redis_server().port], protocol="redis", **keys)).port())
    assert client.value("SET", "key", "kept") == b"OK" and isinstance(client.value("SELECT", 5), ReplyError)
    for words in (["GET", "key"], ["SET", "key", "x" * 100_000], ["WATCH", "key"], ["EVAL", "return 1", 1, "key"], ["DBSIZE"]):
        assert is_refused(client.value(*words), "SELECT was refused"), words[0]
    assert is_refused(pipeline(client, [["MULTI"], ["DEL", "key"], ["EXEC"]])[-1], "EXECABORT")
    assert isinstance(client.value("SELECT", "none"), ReplyError) and is_refused(client.value("GET", "key"), "SELECT was refused")
    assert client.value("PING") == b"PONG" and client.value("PUBLISH", "news", 1) == 0
    assert client.value("RESET") == b"RESET" and client.value("GET", "key") == b"kept"


def test_a_select_that_redis_refuses_too_or_a_later_one_leaves_the_connection_usable(kvferry, redis_server, redis_wire):
    client = redis_wire(kvferry(pool("main", [redis_server().port], protocol="redis", databases=2)).port())
    assert isinstance(client.value("SELECT", 16), ReplyError) and client.value("SET", "key", 0) == b"OK"
    assert isinstance(client.value("SELECT", 5), ReplyError)
    client.ask(request("SELECT", 1) + request("GET", "key"), b"+OK\r\n$-1\r\n")
    assert isinstance(client.value("SELECT", 5), ReplyError)
    assert pipeline(client, [["MULTI"], ["SELECT", 0], ["EXEC"], ["GET", "key"]])[-1] == b"0"
