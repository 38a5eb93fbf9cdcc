"""`check` names plausible mistakes in files and scripts, and the passwords that it recommends keep clients out."""

import os
import subprocess

import pytest

from support.kvferry import program, run
from support.ports import free_port

STORE = "cache: {protocol: store, listen: '127.0.0.1:22121'%s}\n"
USERS = 'users: ["user default on >secret ~* &* +@all"]'


def check(folder, config, *flags):
    (folder / "a.yml").write_text(config)
    return run("check", *flags, folder / "a.yml")


def check_script(folder, script):
    (folder / "a.lua").write_text(script)
    return check(folder, "kvferry: {lua: {file: routelib, arg: %s/a.lua, listen: '127.0.0.1:22121'}}\n" % folder)


@pytest.mark.parametrize("config, words", [
    (STORE % ", durable: DIR/a.yml", "Not a directory"),
    (STORE % ", durable: DIR", "is not a durable store"),
    (STORE % ", durable: DIR/d" + "b: {protocol: store, listen: '127.0.0.1:22122', durable: DIR/./d/}", "also the path of"),
    (STORE % "" + "kvferry: {store: {snapshot: DIR/./f, flash: {path: DIR/f, size: 1g}}}", "also the path of 'snapshot'"),
    (STORE % "" + "kvferry: {store: {snapshot: DIR/kvferry.flash, flash: {path: DIR, size: 1g}}}", "also the path of"),
    (STORE % "" + "kvferry: {store: {snapshot: DIR}}", "is a directory; name a file"),
    (STORE % "" + "kvferry: {log: {file: DIR}}", "is a directory; name a file"),
], ids=lambda value: value[:24])
def test_what_would_fail_on_this_machine_is_a_warning_and_a_strict_error(config, words, tmp_path):
    config = config.replace("DIR", str(tmp_path))
    done = check(tmp_path, config)
    assert done.returncode == 0 and words in done.stderr, done.stderr
    assert check(tmp_path, config, "--strict").returncode == 1


@pytest.mark.parametrize("user", sorted({os.geteuid(), os.geteuid() or 65534}))
def test_an_unknown_run_as_user_is_a_strict_error_only_for_root(user, tmp_path):
    """The package's unit runs this check as its own user before a reload, and the key has no effect there."""
    (tmp_path / "a.yml").write_text(STORE % "" + "kvferry: {run_as: no-such-user}")
    tmp_path.chmod(0o755)
    with open(program(), "rb") as executable:  # The other user may be unable to enter its folder.
        done = subprocess.run(["/proc/self/fd/%d" % executable.fileno(), "check", "--strict", "a.yml"], user=user, cwd=tmp_path,
                              pass_fds=[executable.fileno()], capture_output=True, text=True, check=False)
    assert done.returncode == (1 if user == 0 else 0) and "there is no user 'no-such-user'" in done.stderr, done.stderr


def test_check_names_cache_settings_beside_a_durable_store(tmp_path):
    done = check(tmp_path, STORE % (", durable: %s/data" % tmp_path) + "kvferry: {store: {memory: 1Gi}}")
    assert done.returncode == 0 and "'memory' has no effect" in done.stderr


@pytest.mark.parametrize("config", [
    "kvferry: {workers: 1}\ncache: {protocol: store, redis_auth: secret, listen: {address: 'LISTEN', protocol: redis}}",
    "kvferry: {workers: 1, %s}\ncache: {protocol: redis, listen: 'LISTEN', servers: ['redis://SERVER']}" % USERS,
    "kvferry: {workers: 1, %s}\nring: {listen: 'LISTEN', stats_listen: DIR/s, rack: a, servers: ['redis://SERVER']}" % USERS,
], ids=["store", "pool", "ring"])
def test_the_recommended_password_keeps_clients_out(config, kvferry, redis_server, redis_wire, tmp_path):
    port = free_port()
    config = config.replace("LISTEN", "127.0.0.1:%d" % port).replace("SERVER", redis_server().address)
    kvferry(config.replace("DIR", str(tmp_path)), ports=[port])
    client = redis_wire(port)
    assert client.command("SET", "k", "v").startswith(b"-NOAUTH")
    assert client.command("AUTH", "wrong").startswith(b"-WRONGPASS")
    assert client.command("AUTH", "secret") == b"+OK\r\n"
    assert client.command("SET", "k", "v") == b"+OK\r\n"


def test_a_listener_of_routes_denies_commands(kvferry, redis_wire):
    port = free_port()
    kvferry("kvferry:\n  workers: 1\n  routes:\n"
            "  - {listen: {address: '127.0.0.1:%d', deny: [del]}, protocol: redis, default: cache}\n"
            "cache: {protocol: store}\n" % port, ports=[port])
    client = redis_wire(port)
    assert client.command("SET", "k", "v") == b"+OK\r\n"
    assert client.command("DEL", "k").startswith(b"-")
    assert client.value("GET", "k") == b"v"


def test_scripts_take_units_and_addresses_with_a_scheme(tmp_path):
    script = """
        settings{ backend_read_timeout = "500ms", buffer_memory_limit = "1.5gb" }
        pools{ a = { backends = { "memcached://127.0.0.1" }, backend_options = { connecttimeout = "0.5s" } },
               b = { protocol = "redis", backends = { "redis://127.0.0.1:6380/0 one" } } }
        routes{ default = route_nearcache{ child = "a", ttl = "%s", memory = "%s" } }
    """
    done = check_script(tmp_path, script % ("1m", "512MiB"))
    assert done.returncode == 0 and "warning" not in done.stderr, done.stderr
    assert "seconds, not 7200" in check_script(tmp_path, script % ("2h", "1g")).stderr
    assert "bytes, not 1536" in check_script(tmp_path, script % ("1m", "1.5k")).stderr


def test_the_mistakes_of_a_script_are_named(tmp_path):
    done = check_script(tmp_path, """
        pools{ a = { backends = { "127.0.0.1:11212,127.0.0.1:11213" }, backend_options = { read_timeout = 1, mine = 1 },
                     options = { timeout = 1 }, option = {} } }
        routes{ map = { ["user:*"] = route_direct{ child = "a" } }, defualt = route_null{} }
    """)
    assert done.returncode == 0 and "mine" not in done.stderr
    for words in ("is read as the label", "did you mean 'readtimeout'?", "the option 'timeout' has no effect",
                  "there is no field option", "there is no field defualt", "user:* is a prefix and not a pattern"):
        assert words in done.stderr


def test_allow_in_a_ring_for_memcached_clients_says_that_it_has_no_effect(tmp_path):
    done = check(tmp_path, "ring: {dialect: dynomite, listen: h:1, servers: [h:2:1], data_store: memcache, allow: [keys]}\n")
    assert done.returncode == 0 and "'allow' has no effect on memcached clients" in done.stderr, done.stderr


@pytest.mark.parametrize("keys, is_refused", [("redis_auth: secret, redis_db: 10", True), ("redis_db: 10", False),
                                              ("redis_auth: secret, redis_db: 0", False),
                                              ("redis_auth: secret, redis_db: 10, dialect: kvferry", False)])
def test_a_database_that_twemproxy_ignores_is_refused(keys, is_refused, tmp_path):
    done = check(tmp_path, "a: {listen: '127.0.0.1:22121', redis: true, timeout: 400, servers: ['h:6379:1'], %s}\n" % keys)
    assert (done.returncode != 0) == ("twemproxy ignores 'redis_db'" in done.stderr) == is_refused, done.stderr
