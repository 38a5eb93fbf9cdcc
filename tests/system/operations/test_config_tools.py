"""`check` reports what does not start, `explain` follows routes, and `config show` prints what loads."""

import json
import re

import pytest

from support.kvferry import run
from support.ports import free_port

POOLS = "function mcp_config_pools() return %s end\n"
ROUTES = "function mcp_config_routes(pool) %s end\n"
ATTACH = ROUTES % "mcp.attach(mcp.CMD_ANY_STORAGE, function(request) return pool(request) end)"
NO_SUCH_HOST = "x" * 64 + ".invalid"  # The resolver refuses so long a label without a query.


@pytest.fixture(name="write")
def fixture_write(tmp_path):
    def write(text, name="a.yml"):
        (tmp_path / name).write_text(text)
        return tmp_path / name
    return write


def with_script(write, script, keys="file: %s"):
    return write("kvferry: {lua: {%s, listen: '127.0.0.1:0'}}\nown: {protocol: store}\n" % (keys % write(script, "a.lua")))


def assert_check_and_start_fail(file, cause):
    for words in (["check", file], ["-t", "-c", file], ["--workers", 1, "-c", file]):
        done = run(*words)
        assert done.returncode == 1 and cause in done.stderr, (words, done.stderr)


@pytest.mark.parametrize("script, cause", [
    ("function (", "a.lua:1:"),
    ("", "missing 'mcp_config_pools'"),
    (POOLS % "mcp.named_pool('gone')" + ATTACH, "gone"),
    (POOLS % "mcp.named_pool('own')" + ROUTES % "error('in the routes')", "in the routes"),
], ids=["syntax", "no pools", "unknown pool", "routes"])
def test_check_refuses_a_script_that_does_not_start(write, script, cause):
    assert_check_and_start_fail(with_script(write, script), cause)


@pytest.mark.parametrize("text, cause", [
    ("kvferry: {lua: {file: GONE, listen: '127.0.0.1:0'}}", "gone"),
    ("kvferry: {lua: {file: routelib, arg: GONE, listen: '127.0.0.1:0'}}", "gone"),
    ("kvferry: {lua: {file: GONE.lua, listen: '127.0.0.1:0'}}\n"
     "a: {protocol: redis, server_auth: 'file:GONE', servers: ['127.0.0.1:PORT']}", "gone"),
    ("kvferry: {admin: {listen: '127.0.0.1:0', token: 'file:GONE'}}", "gone"),
    ("a: {protocol: redis, listen: '127.0.0.1:0', redis_auth: 'env:KVFERRY_UNSET', servers: ['127.0.0.1:PORT']}",
     "KVFERRY_UNSET"),
    ("ring: {listen: '127.0.0.1:PORT', stats_listen: '127.0.0.1:PORT', store: own,"
     " secure_server_option: all, pem_key_file: GONE}\n"
     "own: {protocol: store}", "pem_key_file"),
    ("a: {protocol: store, listen: '%s:0'}" % NO_SUCH_HOST, "cannot find the address"),
], ids=["script", "library script", "password beside a script", "token", "password", "ring key", "listener name"])
def test_what_this_machine_lacks_is_a_warning_unless_check_is_strict(write, tmp_path, text, cause):
    text = re.sub("PORT", lambda _: str(free_port()), text).replace("GONE", str(tmp_path / "gone"))
    write(POOLS % "mcp.named_pool('a')" + ROUTES % "", "gone.lua")
    file = write(text)
    for words, status in [(["check"], 0), (["-t", "-c"], 0), (["check", "--strict"], 1), (["--workers", 1, "-c"], 1)]:
        done = run(*words, file)
        assert done.returncode == status and cause in done.stderr, (words, done.stderr)
        assert status == 1 or re.search("warning: .*a start on this machine would fail", done.stderr)


def test_check_warns_of_a_memory_limit_that_is_too_small_for_the_workers(write):
    done = run("check", write("kvferry: {workers: 32, memory_limit: 16mb}\na: {protocol: store, listen: '127.0.0.1:0'}"))
    assert done.returncode == 0 and "warning: workers: 'memory_limit' is too small for 32 workers" in done.stderr


def test_check_passes_native_routes_of_a_script(write):
    script = ("pools{ main = { backends = { '127.0.0.1:%d' } } }\n" % free_port()
              + "routes{ default = route_nearcache{ ttl = 1, child = route_coalesce{ child = 'main' } } }\n")
    done = run("check", "--json", with_script(write, script, "file: routelib, arg: %s"))
    assert (done.returncode, json.loads(done.stdout)) == (0, [])


def test_check_warns_of_a_narrow_hash_in_yaml_and_in_lua(write):
    pool = ("mcp.pool({mcp.backend('a', '127.0.0.1', 1), mcp.backend('b', '127.0.0.1', 2)},"
            " {dist = mcp.dist_ring_hash, hash = mcp.hash_crc32})")
    in_yaml = write("a: {listen: '127.0.0.1:22121', hash: crc32, servers: ['127.0.0.1:1:1', '127.0.0.1:2:1']}", "b.yml")
    for file in (in_yaml, with_script(write, POOLS % pool + ATTACH)):
        done = run("check", file)
        assert done.returncode == 0 and re.search("warning: .*crc32 has only 15 bits", done.stderr), done.stderr


def test_check_warns_of_a_missing_directory(write, tmp_path):
    done = run("check", write("kvferry: {log: {file: %s/gone/log}}\na: {protocol: store, listen: '127.0.0.1:0'}" % tmp_path))
    assert done.returncode == 0 and "warning: log: there is no directory" in done.stderr


ROUTED = """\
kvferry:
  routes:
    - name: front
      listen: 127.0.0.1:22122
      protocol: redis
      map:
        "a:": one
        "a:long:": {failover: {children: [two, one]}}
        "old:": {rename: {from: "old:", to: "new:", child: two}}
        "half:": {split: {child_a: one, child_b: two, percent: 50}}
        "none:": {error: {text: closed}}
one: {protocol: redis, cache: true, servers: ["127.0.0.1:%d"]}
two: {protocol: redis, cache: true, servers: ["127.0.0.1:%d"]}
"""


def pools_of(file, *words):
    done = run("explain", "-c", file, *words)
    assert done.returncode == 0, done.stderr
    return re.findall(r"(?m)^  pool +(\w+)", done.stdout)


def test_explain_shows_the_pools_that_a_key_can_reach(write):
    file = write(ROUTED % (1, 2))
    assert pools_of(file, "a:1") == ["one"]
    assert pools_of(file, "a:long:1") == ["two", "one"]
    assert pools_of(file, "none:1") == pools_of(file, "other") == []
    assert pools_of(file, "--pool", "two", "a:1") == ["two"]
    assert '  routes   front: map "old:" > rename\n  renamed  "new:1"\n' in run("explain", "-c", file, "old:1").stdout
    counted = run("explain", "-c", file, "--keys", write("a:1\na:2\n\na:long:1\nother\n", "keys")).stdout
    assert "pool one: 3 keys" in counted and "pool two: 1 keys" in counted


def test_explain_agrees_with_the_server_on_a_split(kvferry, redis_server, wire):
    one, two = redis_server(), redis_server()
    server = kvferry(ROUTED.replace("22122", "0") % (one.port, two.port), "--workers", 1)
    keys = ["half:%d" % number for number in range(12)]
    client = wire(server.port())
    for key in [*keys, "old:last"]:  # The last write follows all copies on the connection to `two`.
        client.send(b"*3\r\n$3\r\nSET\r\n$%d\r\n%s\r\n$1\r\nv\r\n" % (len(key), key.encode()))
        assert client.receive_line() == b"+OK\r\n"
    direct = wire(two.port)
    copied = []
    for key in keys:
        direct.send(b"EXISTS %s\r\n" % key.encode())
        copied.append(direct.receive_line() == b":1\r\n")
    assert set(copied) == {False, True}
    assert ["two" in pools_of(server.file, key) for key in keys] == copied


def test_explain_follows_routes_in_the_file_of_a_ring_node(write):
    file = write("kvferry: {routes: [{listen: '127.0.0.1:22122', protocol: redis, map: {'a:': side}, default: ring}]}\n"
                 "ring: {listen: '127.0.0.1:8102', dyn_listen: '127.0.0.1:8101', tokens: '0', servers: ['127.0.0.1:1:1']}\n"
                 "side: {protocol: redis, servers: ['127.0.0.1:2']}\n")
    assert pools_of(file, "a:1") == ["ring", "side"]  # The ring has a listener of its own.
    assert run("explain", "-c", file, "b:1").stdout.count("  replica  127.0.0.1:8101") == 2


def test_show_prints_values_that_load_again(write):
    file = write("a: {listen: '127.0.0.1:22121', redis: true, redis_db: 2147483647, gutter_ttl: 7s, servers: ['127.0.0.1:1:1']}")
    assert "'gutter_ttl' has no effect without 'gutter'" in run("check", file).stderr
    shown = run("config", "show", "-c", file).stdout
    assert "  gutter_ttl: 7s\n" in shown and "  db_base: 2147483647\n" in shown
    assert run("config", "show", "-c", write(shown)).stdout == shown


def test_a_clamped_value_is_the_one_in_use(write):
    file = write("a: {listen: '127.0.0.1:22121', server_connections: 100, server_failure_limit: 0, servers: ['127.0.0.1:1:1']}")
    assert "'server_connections' is 100, but kvferry supports 1 to 64; it uses 64" in run("check", file).stderr
    shown = run("config", "show", "-c", file).stdout
    assert "  server_connections: 64\n" in shown and "  server_failure_limit: 1\n" in shown
    assert run("check", write(file.read_text().replace("{", "{protocol: memcache, "))).returncode == 1
