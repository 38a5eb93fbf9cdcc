"""Scripts on kvferry's own stores are atomic, isolated from the machine and from each other, and bound by their user's rules."""

import contextlib
import os
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from support import flash
from support.converging_ring import ConvergingRing
from support.durable import PATIENCE_SECONDS, connect, durable_pool, pipeline
from support.faulty_ring import FaultyRing
from support.kvferry import Kvferry, store as cache_pool
from support.ports import free_port
from support.process import IS_SANITIZED, wait_for
from support.redis import RedisWire, ReplyError, request
from support.ring import engine_in_turn
from support.script_stores import STORES, running_store
from support.wire import Wire

RING_KINDS = ["embedded-redis", "durable-redis"]
WORKERS = "kvferry:\n  workers: 4\n"
ACCOUNTS = ["account:%d" % number for number in range(20)]
INCREMENT_ALL = "local last for i = 0, %d do last = redis.call('INCR', 'account:' .. i) end return last" % (len(ACCOUNTS) - 1)


@pytest.fixture(name="store", scope="module", params=STORES)
def fixture_store(request, tmp_path_factory, io):
    with running_store(request.param, tmp_path_factory.mktemp(request.param), io) as store:
        yield store


@pytest.fixture(name="client")
def fixture_client(store):
    with store.client() as client:
        yield client


def error_of(client, script: str, *words) -> str:
    reply = client.value("EVAL", script, *(words or [0]))
    assert isinstance(reply, ReplyError), (script, reply)
    return str(reply)


def run_together(*actions):
    with ThreadPoolExecutor(len(actions)) as threads:
        for outcome in [threads.submit(action) for action in actions]:
            outcome.result()


# Atomicity

@pytest.mark.parametrize("is_durable", [False, True])
def test_no_client_of_either_protocol_gets_between_the_calls_of_a_script(kvferry, tmp_path, is_durable):
    """The script adds 1 in two steps, and passes through a value that nobody may see. It declares its key only half the time."""
    script = """local old = redis.call('GET', 'count') redis.call('SET', 'count', 'unfinished') redis.call('DEL', 'mark')
                for i = 1, 2000 do end
                redis.call('SET', 'mark', 'set') return redis.call('SET', 'count', old + 1)"""
    port = kvferry((durable_pool(tmp_path / "data", durable_fsync="no") if is_durable else cache_pool()) + WORKERS).port()
    rounds = 400

    def run_scripts(*keys):
        with RedisWire(port, seconds=PATIENCE_SECONDS) as client:
            for _ in range(rounds):
                assert client.value("EVAL", script, len(keys), *keys) == b"OK"

    def use_redis():
        with RedisWire(port, seconds=PATIENCE_SECONDS) as client:
            for _ in range(rounds):
                client.ask(request("INCR", "count"), b":{n}\r\n")
                client.ask(request("GET", "mark"), b"$3\r\nset\r\n")

    def use_memcached():
        with Wire(port, seconds=PATIENCE_SECONDS) as client:
            for _ in range(rounds):
                client.ask(b"incr count 1\r\n", b"{n}\r\n")
                client.ask(b"get mark\r\n", b"VALUE mark 0 3\r\nset\r\nEND\r\n")

    with RedisWire(port, seconds=PATIENCE_SECONDS) as client:
        assert client.value("MSET", "count", 0, "mark", "set") == b"OK"
        run_together(run_scripts, lambda: run_scripts("count"), lambda: run_scripts("other"), use_redis, *[use_memcached] * 2)
        assert int(client.value("GET", "count")) == 6 * rounds


def test_readers_of_all_nodes_see_a_script_whole(store):
    done = threading.Event()

    def write():
        try:
            with store.client() as client:
                assert [client.value("EVAL", INCREMENT_ALL, 0) for _ in range(50)] == list(range(1, 51))
        finally:
            done.set()

    def read(number):
        script = "return redis.call('MGET', unpack(ARGV))"
        with store.client(number) as client:
            while not done.is_set():
                assert len(set(client.value("EVAL_RO", script, 0, *ACCOUNTS))) == 1
                assert len(set(client.value("MGET", *ACCOUNTS))) == 1

    run_together(write, *(lambda number=number: read(number) for number in range(3)))


def test_a_killed_durable_store_has_whole_scripts_and_all_that_it_acknowledged(tmp_path, io):
    acknowledged = [0]

    def write_until_killed(client):
        with client, contextlib.suppress(OSError, AssertionError):
            while True:
                acknowledged.extend(pipeline(client, [["EVAL", INCREMENT_ALL, 0]] * 5))

    for life in range(5):
        (tmp_path / str(life)).mkdir()
        server = Kvferry(tmp_path / str(life), durable_pool(tmp_path / "data") + WORKERS, io)
        with ThreadPoolExecutor() as threads:
            try:
                with connect(server) as client:
                    count, = set(client.value("MGET", *ACCOUNTS))
                assert int(count or 0) >= max(acknowledged)
                goal = len(acknowledged) + 100
                for _ in range(3):
                    threads.submit(write_until_killed, connect(server))
                wait_for(lambda: len(acknowledged) > goal, PATIENCE_SECONDS, "scripts are acknowledged")
            finally:
                server.process.kill()
    assert len(set(acknowledged)) == len(acknowledged)


def test_a_script_breaks_the_watch_of_a_key_that_it_has_not_declared(store, client):
    with store.client(1) as other:
        assert client.value("WATCH", "watched") == b"OK"
        assert other.value("EVAL", "return redis.call('INCR', 'watched')", 0) == 1
    assert pipeline(client, [["MULTI"], ["INCR", "watched"], ["EXEC"]])[-1] is None


@pytest.mark.parametrize("value, calls", [
    (None, [["SET", "passing", 1], ["DEL", "passing"]]),
    (None, [["APPEND", "passing", 1], ["GETDEL", "passing"]]),
    (None, [["INCR", "passing"], ["PEXPIRE", "passing", -1]]),
    (b"1", [["SET", "passing", 1]]),
    (b"1", [["INCR", "passing"], ["DECR", "passing"]])])
def test_a_script_breaks_the_watch_of_a_key_that_ends_as_it_began(store, client, value, calls):
    client.command(*(["SET", "passing", value] if value else ["DEL", "passing"]))
    script = " ".join("redis.call(%s)" % ", ".join(map(repr, words)) for words in calls)
    with store.client(1) as other:
        assert client.value("WATCH", "passing") == b"OK"
        assert other.value("EVAL", script, 1, "passing") is None
    assert pipeline(client, [["MULTI"], ["INCR", "passing"], ["EXEC"]])[-1] is None
    assert client.value("GET", "passing") == value


def test_a_message_of_a_script_arrives_once_unless_the_script_is_stopped(store, client):
    with store.client(1) as subscriber:
        assert subscriber.value("SUBSCRIBE", "news") == [b"subscribe", b"news", 1]
        assert "was stopped" in error_of(client, "redis.call('PUBLISH', 'news', 'never') string.rep('x', 2^30)")
        assert client.value("EVAL", "redis.call('PUBLISH', 'news', 'first') redis.call('PUBLISH', 'news', 'second')", 0) is None
        subscriber.expect(request("message", "news", "first") + request("message", "news", "second"))
        client.command("PUBLISH", "news", "third")
        subscriber.expect(request("message", "news", "third"))


@pytest.mark.parametrize("declares", [False, True])
def test_a_script_reads_and_changes_values_on_flash(kvferry, redis_wire, tmp_path, declares):
    script = """redis.call('INCR', 'runs') redis.call('PUBLISH', 'runs', 'once') redis.call('APPEND', ARGV[1], '!')
                return redis.call('MGET', unpack(ARGV))"""
    port = kvferry(cache_pool() + "kvferry:\n  store: {flash: %s}\n" % flash.mapping(tmp_path / "flash")).port()
    client, subscriber = (redis_wire(port, seconds=PATIENCE_SECONDS) for _ in range(2))
    subscriber.command("SUBSCRIBE", "runs")
    flash.put_on_flash(port, ACCOUNTS)
    first, *others = map(flash.value_for, ACCOUNTS)
    keys = ["runs", *ACCOUNTS] * declares
    assert client.value("EVAL", script, len(keys), *keys, *ACCOUNTS) == [first + b"!", *others]
    assert client.value("GET", "runs") == b"1"
    client.command("PUBLISH", "runs", "end")
    subscriber.expect(request("message", "runs", "once") + request("message", "runs", "end"))


def test_time_stands_still_within_a_script(client):
    script = """redis.call('SET', 'brief', 1, 'PX', 1) local before = table.concat(redis.call('TIME'), '.')
                for i = 1, 2e5 do end
                return {redis.call('PTTL', 'brief'), table.concat(redis.call('TIME'), '.') == before}"""
    assert client.value("EVAL", script, 0) == [1, 1]
    client.command("DEL", "brief")


# Rings

@pytest.mark.parametrize("kind", RING_KINDS)
def test_a_ring_runs_a_script_once_and_replicates_its_effects(tmp_path, kind):
    script = """local value = table.concat(redis.call('TIME'), '.') .. ' ' .. math.random() .. ' ' .. tostring({})
                redis.call('SET', ARGV[1], value, 'PX', math.random(1e8, 1e9)) redis.call('INCR', 'runs')
                return value"""
    with FaultyRing(tmp_path, engine_in_turn(RING_KINDS.index(kind)), kind=kind) as ring:
        values = {}
        for number, node in enumerate(ring.start_all().nodes * 3):
            with ring.client(node) as client:
                values["key:%d" % number] = client.value("EVAL", script, 0, "key:%d" % number)
        assert len(set(values.values())) == len(values)
        ring.wait_stored({**values, "runs": b"%d" % len(values)})
        expiries = []
        for node in ring.nodes:
            with ring.replica(node) as replica:
                expiries.append(pipeline(replica.wire, [["PEXPIRETIME", key] for key in values]))
        assert expiries == [expiries[0]] * len(ring.nodes)


def test_a_script_on_a_ring_with_several_ranges_keeps_to_the_range_of_its_keys(tmp_path):
    script = "redis.call('INCR', KEYS[1]) return redis.call('INCR', ARGV[1])"
    with FaultyRing(tmp_path, engine_in_turn(0), {"dc/a": 2, "dc/b": 1, "dc/c": 1}, "durable-redis") as ring:
        for turn, node in enumerate(ring.start_all().nodes):
            with ring.client(node) as client:
                for key in ACCOUNTS[:8]:
                    assert client.value("EVAL", script, 1, key, "{%s}:beside" % key) == turn + 1
                    assert "has not declared the key" in error_of(client, script, 1, key, "elsewhere")
                    assert client.value("MGET", key, "{%s}:beside" % key) == [b"%d" % (2 * turn + 2), b"%d" % (turn + 1)]
                assert "hash tag" in error_of(client, "return 1", len(ACCOUNTS), *ACCOUNTS)
                assert client.value("GET", "elsewhere") is None


def test_a_ring_without_convergence_refuses_scripts(tmp_path):
    with ConvergingRing(tmp_path, engine_in_turn(0), kind="embedded-redis", convergence="off", repair_interval=None) as ring:
        ring.wait_connected()
        with ring.client(ring.nodes[0]) as client:
            assert "convergence" in error_of(client, "return redis.call('INCR', KEYS[1])", 1, "runs")
            assert client.value("GET", "runs") is None


# Isolation

def test_a_script_reaches_no_file_or_process(client, tmp_path):
    file = tmp_path / "file.lua"
    file.write_text("return 'read'")
    for call in ("io.open(ARGV[1])", "os.remove(ARGV[1])", "os.execute('true')", "dofile(ARGV[1])", "loadfile(ARGV[1])",
                 "require('io')", "package.loadlib", "module('x')", "debug.getregistry()", "print(1)", "getfenv(0).io"):
        assert "nonexistent global variable" in error_of(client, "return " + call, 0, file)
    assert file.exists()
    assert client.value("EVAL", "return (loadstring(string.dump(function() end)))", 0) is None, "bytecode has been loaded"


def test_a_script_leaves_nothing_behind_for_the_next(client):
    """One connection stays with one interpreter, so it would see whatever another client's script could."""
    inspection = """return {rawget(_G, 'left') == nil, redis.left == nil, ('').left == nil, math.left == nil, cjson.left == nil,
                            bit.left == nil, table.left == nil, coroutine.left == nil, KEYS.left == nil, ARGV.left == nil,
                            cjson.encode(1 / 3), cjson.encode({{1}}), ('a'):upper(), type(1), redis.call('GET', 'none') == false,
                            getmetatable(KEYS) == nil, getmetatable(1) == nil, (pcall(function() return undefined end))}"""
    tables = ["_G", "redis", "string", "math", "cjson", "bit", "table", "coroutine", "KEYS", "ARGV", "getmetatable('')",
              "getmetatable('').__index", "getmetatable(_G)", "select(2, pairs(string))", "rawget(_G, 'string')",
              "rawget(_G, '_G')"]
    changes = ["t.left = 1", "rawset(t, 'left', 1)", "setmetatable(t, {__index = {left = 1}})", "t.__index = {left = 1}",
               "getmetatable(t).__index = {left = 1}", "getmetatable(t).__index.left = 1", "t.upper, t.type = nil"]
    scripts = ["local t = %s %s" % (table, change) for table in tables for change in changes]
    scripts += ["left = 1", "loadstring('left = 1')()", "setfenv(0, {left = 1})", "redis.setresp(3)",
                "cjson.encode_number_precision(2)", "cjson.encode_max_depth(1)",
                "for _, t in pairs(_G) do pcall(rawset, t, 'left', 1) end"]
    untouched = client.value("EVAL", inspection, 0)
    assert untouched == [1] * 10 + [b"0.33333333333333", b"[[1]]", b"A", b"number", 1, 1, 1, None]
    for script in scripts:
        assert pipeline(client, [["EVAL", script, 0], ["EVAL", inspection, 0]])[1] == untouched, script
    draws = pipeline(client, [["EVAL", "math.randomseed(1)", 0], ["EVAL", "return tostring(math.random())", 0]] * 2)
    assert draws[1] != draws[3]


# Rules

REFUSAL = "The user executing the script can't"


def test_a_script_obeys_the_rules_of_its_user(store):
    """Each node has its own user, so the leader of a ring knows only one of them."""
    for number in range(len(store.addresses)):
        user = "shop%d" % number
        with store.client(number) as admin:
            rules = ["on", ">secret", "~shop:*", "%R~prices", "&shop:*", "+@all", "-append", "-@dangerous"]
            store.set_user(number, user, *rules)
            assert admin.value("MSET", "prices", 5, "private", "kept") == b"OK"
            with store.client(number, user, "secret") as client:
                assert client.value("EVAL", "return redis.call('SET', 'shop:a', redis.call('GET', 'prices'))", 0) == b"OK"
                for call in ("'GET', 'private'", "'SET', 'private', 1", "'MGET', 'shop:a', 'private'", "'INCR', 'prices'",
                             "'RENAME', 'shop:a', 'private'", "'APPEND', 'shop:a', 1", "'PUBLISH', 'news', 1", "'KEYS', '*'",
                             "'FLUSHALL'"):
                    script = "return redis.call(%s)" % call
                    assert REFUSAL in error_of(client, script)
                    assert REFUSAL in str(pipeline(client, [["MULTI"], ["EVAL", script, 0], ["EXEC"]]))
                    assert client.value("EVAL", "return redis.acl_check_cmd(%s)" % call, 0) is None
                assert "can't access" in str(client.value("EVAL_RO", "return redis.call('GET', 'private')", 0))
                assert error_of(client, "return 1", 1, "private").startswith("NOPERM")
                store.set_user(number, user, *rules, "-get")
                assert "can't run this command" in error_of(client, "return redis.call('GET', 'shop:a')")
            assert admin.value("MGET", "prices", "private", "shop:a") == [b"5", b"kept", b"5"]


@pytest.mark.parametrize("listener, user, refused", [
    ("deny: [del]", "", ["DEL", "kept"]), ("deny: ['@write']", "", ["SET", "kept", "x"]),
    ("admin: true", "role=read", ["DEL", "kept"]), ("admin: true", "role=write", ["FLUSHALL"])])
def test_a_script_obeys_roles_and_listeners(kvferry, redis_wire, listener, user, refused):
    open_port, port = free_port(), free_port()
    kvferry(cache_pool(port=open_port) + "limited:\n  protocol: store\n  listen: {address: 127.0.0.1:%d, protocol: redis, %s}\n"
            "kvferry:\n  users: ['user app on >secret allkeys +@all %s']\n" % (port, listener, user), ports=[open_port, port])
    admin, client = redis_wire(open_port), redis_wire(port, "app", "secret")
    assert admin.value("SET", "kept", "value") == b"OK"
    assert isinstance(client.value(*refused), ReplyError)
    error = error_of(client, "return redis.call(unpack(ARGV))", 0, *refused)
    assert error.startswith("NOPERM" if user == "role=read" else "ERR " + REFUSAL)
    assert client.value("EVAL_RO", "return redis.call('GET', 'kept')", 0) == b"value"


# Limits

TIME, MEMORY = "of CPU time", "of memory"
# A slow machine may reach the limit of time before another one.
GREEDY_SCRIPTS = {
    "growing string": ("local s = 'x' while true do s = s .. s end", [MEMORY, TIME]),
    "loop in pcall": ("while true do pcall(function() while true do end end) end", [TIME]),
    "pattern": ("return string.find(string.rep('a', 100), string.rep('a*', 50) .. 'b')", [TIME]),
    "string.rep": ("return pcall(string.rep, 'x', 2^31 - 1)", [MEMORY]),
    "growing table": ("local t, s = {}, ('x'):rep(1e5) while true do pcall(function() t[#t + 1] = s .. #t end) end",
                      [MEMORY, TIME]),
    "reply of shared strings": ("local s, t = string.rep('x', 1e6), {} for i = 1, 1e5 do t[i] = s end return t", [MEMORY, TIME]),
    "reply of shared tables": ("local t = {} for i = 1, 60 do t = {t, t} end return t", [MEMORY, TIME]),
    "many writes": ("for i = 1, math.huge do redis.pcall('SET', 'many:' .. i % 1e4, i) end", [TIME]),
    "large writes": ("local s = ('x'):rep(5e5) for i = 1, 1e9 do redis.call('SET', 'large:' .. i, s) end", ["may add", TIME]),
}
RARER_GREEDY_SCRIPTS = {
    "loop": ("while true do end", [TIME]),
    "loop in an error handler": ("local function f() while true do end end while true do xpcall(f, f) end", [TIME]),
    "loop in a coroutine": ("while true do coroutine.resume(coroutine.create(function() while true do end end)) end", [TIME]),
    "JSON of shared tables": ("local t = {} for i = 1, 60 do t = {t, t} end return cjson.encode(t)", [MEMORY, TIME]),
    "tail calls": ("local function f() return f() end return f()", [TIME]),
    "loop in a metamethod": ("return setmetatable({}, {__index = function() while true do end end}).field", [TIME]),
    "plain search": ("local s = ('a'):rep(2e6) local t = s:sub(1e6) .. 'b' while not s:find(t, 1, true) do end", [TIME]),
    "replacement": ("local s = string.rep('a', 1e6) return s:gsub('.', s)", [MEMORY, TIME]),
    "comparisons of long strings": ("local s = string.rep('a', 1e7) local t = s .. 'b' while s < t do end", [TIME]),
    "garbage collection": ("local t = {} for i = 1, 2e5 do t[i] = {} end while true do collectgarbage() end", [TIME]),
    "nested tables": ("local t while true do t = {t} end", [MEMORY, TIME]),
    "reply of a cycle": ("local t = {} t[1], t[2] = t, t return t", [MEMORY, TIME]),
    "moves in a table": ("local t = {} for i = 1, 4095 do t['k' .. i] = 1 end table.insert(t, -1e7, 1)", [TIME]),
    "many reads": ("while true do redis.call('GET', 'kept') end", [TIME]),
}
ALL_GREEDY_SCRIPTS = {**GREEDY_SCRIPTS, **RARER_GREEDY_SCRIPTS}


def assert_stopped_and_undone(store, client, name: str):
    script, limits = ALL_GREEDY_SCRIPTS[name]
    assert client.value("SET", "kept", "value", "EXAT", 4_000_000_000) == client.value("SET", "stays", 1) == b"OK"
    client.command("DEL", "moved")
    keys = set(client.value("KEYS", "*"))
    error = error_of(client, "redis.call('SET', 'kept', 'changed') redis.call('RENAME', 'stays', 'moved') " + script)
    assert "the script was stopped" in error and any(limit in error for limit in limits), (name, error)
    with store.client(1) as other:
        assert pipeline(other, [["MGET", "kept", "stays"], ["EXPIRETIME", "kept"]]) == [[b"value", b"1"], 4_000_000_000]
        assert set(other.value("KEYS", "*")) == keys
    assert client.value("EVAL", "return redis.call('INCR', 'stays')", 0) == 2


def test_each_store_stops_a_greedy_script_and_undoes_it(store, client):
    for name in GREEDY_SCRIPTS if store.name == "cache" else ["loop in pcall", "string.rep", "large writes"]:
        assert_stopped_and_undone(store, client, name)


def test_the_scripts_of_a_transaction_share_their_time(client):
    first, *others = pipeline(client, [["MULTI"], *[["EVAL", "while true do end", 0]] * 20, ["EXEC"]])[-1]
    assert "the script was stopped" in str(first) and all("has not run" in str(other) for other in others)


@pytest.mark.slow
@pytest.mark.parametrize("name", ALL_GREEDY_SCRIPTS)
def test_every_kind_of_greedy_script_is_stopped(store, client, name):
    assert_stopped_and_undone(store, client, name)


@pytest.mark.parametrize("script", [
    "local function f() return 1 + f() end return f()",
    "local function f() return string.gsub('a', 'a', f) end return f()",
    "local function f() return coroutine.wrap(f)() end return f()",
    "local t = setmetatable({}, {}) getmetatable(t).__index = function(_, key) return t[key] + 1 end return t.x",
    "return string.find(string.rep('a', 3e5), string.rep('a?', 3e5))",
    "return unpack({}, -2^31, 2^31 - 1)",
    "return cjson.decode(string.rep('[', 1e6))",
    "cjson.decode_max_depth(1e9) return cjson.decode(string.rep('[', 1e6))",
    "cjson.encode_max_depth(1e9) local t = {} t[1] = t return cjson.encode(t)",
    "return assert(loadstring('return ' .. string.rep('(', 1e5)))",
    "error({})"])
def test_a_script_that_would_exhaust_the_stack_gets_an_error(client, script):
    error_of(client, script)
    assert client.value("EVAL", "return 1", 0) == 1


@pytest.mark.skipif(os.environ.get("KVFERRY_BUILD") == "tsan", reason="under ThreadSanitizer, the CPU limit can come first")
def test_a_script_can_publish_only_so_much(kvferry, redis_wire):
    client = redis_wire(kvferry(cache_pool()).port(), seconds=PATIENCE_SECONDS)
    script = "local text = string.rep('x', 1e5) for i = 1, 1000 do redis.call('PUBLISH', 'nobody', text) end"
    assert "can publish at most" in error_of(client, script)


def test_a_reply_that_is_nested_too_deeply_ends_with_an_error(client):
    reply = client.command("EVAL", "local t = {} for i = 1, 3000 do t = {t} end return t", 0)
    assert reply.replace(b"*1\r\n", b"") == b"-ERR reached lua stack limit\r\n"
    client.expect_in_step()


@pytest.mark.slow
def test_distinct_scripts_do_not_fill_the_memory(store, client):
    def send_scripts(numbers):
        for number in numbers:
            assert client.value("EVAL", "return %d + #'%s%d' * 0" % (number, "x" * 500_000, number), 0) == number

    send_scripts(range(100))
    before_kb = store.processes[0].rss_kb()
    send_scripts(range(100, 300))
    assert IS_SANITIZED or store.processes[0].rss_kb() - before_kb < 50_000


# What the store lacks

@pytest.mark.parametrize("script", ["redis.call('HSET', 'a', 'b', 'c')", "redis.call('LPUSH', 'a', 'b')",
                                    "return redis.pcall('ZADD', 'a', 1, 'b')", "cmsgpack.pack(1)", "struct.pack('b', 1)"])
def test_an_error_says_what_has_a_missing_command_or_library(client, script):
    assert "ring init --store managed" in error_of(client, script)


def test_an_error_says_what_has_functions(client):
    assert "ring init --store managed" in str(client.value("FCALL", "name", 0))
