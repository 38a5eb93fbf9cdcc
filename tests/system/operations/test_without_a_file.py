"""kvferry as a store, a proxy and a dashboard from its command line alone."""

import os
import re
import signal
import subprocess
import urllib.error
import urllib.request

import pytest

from support.kvferry import ROOT, program, run, store
from support.ports import free_port
from support.process import Process, wait_for, wait_idle
from support.redis_cluster import RedisCluster
from support.redis_sentinel import SentinelSetup
from support.wire import Wire, storage

KEYS = ["user:%d" % number for number in range(1, 101)]


@pytest.fixture(name="serve")
def fixture_serve(tmp_path, cleanup):
    def serve(*args, port=None, **variables):
        port = port or free_port()
        process = Process([program(), "--listen", f"127.0.0.1:{port}", *args], tmp_path / f"{port}.log",
                          env={**os.environ, **variables})
        cleanup.add(process.kill)
        process.wait_listening(port)
        wait_for(lambda: "configuration applied" in process.output(), 20, "kvferry starts")
        assert "warning config" not in process.output()
        process.port = port
        return process
    return serve


def url(server, login="", database=""):
    return f"redis://{login}127.0.0.1:{server.port}{database}"


def refusal(*backends):
    done = run("--listen", "127.0.0.1:0", "--backend", *backends)
    assert done.returncode == 1, done.stderr
    return done.stderr


def page(port, path="/"):
    with urllib.request.urlopen(f"http://127.0.0.1:{port}{path}", timeout=10) as response:
        return response.read().decode()


def test_memcached_backends_share_the_keys_in_any_order(serve, memcached, wire):
    servers = [memcached(), memcached()]
    one, two = (f"127.0.0.1:{server.port}" for server in servers)
    writer, reader = wire(serve("--backend", one, two).port), wire(serve("--backend", two, "--backend", one).port)
    for key in map(str.encode, KEYS):
        writer.ask(b"set %s 0 0 1\r\nx\r\n" % key, b"STORED\r\n")
        reader.ask(b"mg %s\r\n" % key, b"HD\r\n")
    direct = wire(servers[0].port)
    assert 20 <= sum(direct.ask_line(b"mg %s\r\n" % key.encode()).startswith(b"HD") for key in KEYS) <= 80


@pytest.mark.parametrize("login, variables", [(":p%40ss%22%20%23@", {}), ("", {"REDISCLI_AUTH": 'p@ss" #'})])
def test_redis_backends_use_the_password_and_the_database(serve, redis_server, redis_wire, login, variables):
    servers = [redis_server(), redis_server()]
    direct = [redis_wire(server.port) for server in servers]
    for connection in direct:
        assert connection.value("SELECT", 3) == connection.value("CONFIG", "SET", "requirepass", 'p@ss" #') == b"OK"
    proxy = serve("--backend", *(url(server, login, "/3") for server in servers), **variables)
    client = redis_wire(proxy.port)
    assert client.command("GET", "a").startswith(b"-NOAUTH")
    assert client.value("AUTH", 'p@ss" #') == b"OK"
    assert all(client.value("RPUSH", key, "x") == 1 for key in KEYS)
    assert all(20 <= connection.value("DBSIZE") <= 80 for connection in direct)
    assert "p@ss" not in proxy.output()


def test_a_cluster_is_recognised_although_one_seed_is_down(serve, redis_wire, tmp_path):
    with RedisCluster(tmp_path) as cluster:
        client = redis_wire(serve("--backend", f"redis://127.0.0.1:{free_port()}", url(cluster.owner_of("a"))).port)
        assert all(client.value("SET", key, key) == b"OK" for key in KEYS)
        assert all(cluster.owner_of(key).run("EXISTS", key) == 1 for key in KEYS[:10])


@pytest.mark.parametrize("sentinel_password", ["", "secret"])
def test_a_sentinel_is_recognised(serve, redis_wire, tmp_path, sentinel_password):
    with SentinelSetup(tmp_path, replicas=0, password="secret", sentinel_password=sentinel_password) as setup:
        client = redis_wire(serve("--backend", url(setup.sentinels[0], ":secret@")).port)
        assert client.value("AUTH", "secret") == client.value("SET", "a", 1) == b"OK"
        assert setup.primary().run("EXISTS", "a") == 1


def test_servers_that_do_not_make_one_pool_are_refused(tmp_path):
    with SentinelSetup(tmp_path, masters=("one", "two")) as setup:
        primary, replica = map(url, setup.servers["one"])
        assert "choose with 'masters'" in refusal(url(setup.sentinels[0]))
        assert "is a replica" in refusal(primary, replica)
        assert "list one kind" in refusal(primary, url(setup.sentinels[0]))


@pytest.mark.parametrize("backends, message", [
    (["redis://:secret@ADDRESS", "ADDRESS"], "write address 2 as redis://"),
    (["redis://:secret@ADDRESS", "redis://ADDRESS"], "the same user, password and database"),
    (["rediss://:secret@ADDRESS"], "the key 'tls'"),
    (["redis://:env:secret@ADDRESS"], "REDISCLI_AUTH"),
    (["redis://:secret@ADDRESS"], "Connection refused"),
    (["127.0.0.1:port"], "127.0.0.1:port")])
def test_a_wrong_address_is_explained(backends, message):
    text = refusal(*(backend.replace("ADDRESS", f"127.0.0.1:{free_port()}") for backend in backends))
    assert message in text and "secret" not in text


@pytest.mark.parametrize("command", [[], ["config", "convert"]])
@pytest.mark.parametrize("backends, message", [
    (["127.0.0.1:1", "127.0.0.1:port", "127.0.0.1:2"], "--backend 127.0.0.1:port: error: port must be"),
    (["127.0.0.1:1,2", "127.0.0.1"], "--backend 127.0.0.1: error: server must be"),
    (["127.0.0.1:1", "127.0.0.1:1"], "--backend 127.0.0.1:1: error: server name '127.0.0.1:1' is used twice. Names"),
    (["memcached://app:secret@127.0.0.1:x"], "--backend memcached://***@127.0.0.1:x: error: port must be"),
    (["app:secret@127.0.0.1:1"], "--backend ***@127.0.0.1:1: write a login as"),
    (["memcached://:secret@127.0.0.1:1"], "write a login as"),
    (["memcached://app:secret@127.0.0.1:1", "127.0.0.1:2"], "--backend 127.0.0.1:2: all addresses must have the same user")])
def test_a_mistake_quotes_its_flag_and_no_file(command, backends, message):
    done = run(*command, "--listen", "127.0.0.1:0", "--backend", *backends)
    assert done.returncode == 1 and message in done.stderr, done.stderr
    assert not re.search(r"secret|configuration:|pool '| \| ", done.stderr), done.stderr


@pytest.mark.parametrize("words, message", [
    (["--password-file", "/missing"], "--password-file /missing: error: cannot read"),
    (["--data-dir", "/dev/null/data", "--memory", "1kb"], "--memory: error: --memory must be a size from 8mb"),
    (["mcrouter", "-p", "0", "-f", "a.json", "--admin", "here"], "--admin needs host:port"),
    (["mcrouter", "-p", "0", "-f", "a.json", "--io", "fast"], "--io needs auto"),
    (["mcrouter", "-p", "1,1", "--config-str", '{"route": "NullRoute"}', "--validate-config"], "the command line: error")])
def test_other_flags_that_stand_for_a_file_are_quoted_too(words, message):
    done = run(*words)
    assert done.returncode != 0 and message in done.stderr, done.stderr


def test_warnings_quote_their_flags(cleanup, tmp_path):
    (tmp_path / "pw").write_text("secret\n")
    (tmp_path / "pw").chmod(0o644)
    port = free_port()
    for words, expected in ((["--password-file", "pw"], 'at="--password-file pw" code=W40'),
                            (["--backend", f"127.0.0.1:{port}"], "own --listen address.* at=--backend code=W31"),
                            (["-p", "6379"], "-p 6379 writes the process id .* write --listen 127.0.0.1:6379")):
        process = Process([program(), "--workers", "1", "--listen", f"127.0.0.1:{port}", *words], tmp_path / words[0],
                          cwd=tmp_path)
        cleanup.add(process.kill)
        wait_for(lambda: "configuration applied" in process.output(), 20, "kvferry starts")
        assert re.search(expected, process.output()), process.output()
        if words[0] == "-p":
            wait_for((tmp_path / "6379").exists, 20, "the pid file is written")
        process.kill()


@pytest.mark.parametrize("words, hint", [
    (["--port", "6379"], "--listen 127.0.0.1:PORT"), (["--workers", "1", "--port=6379"], "--listen 127.0.0.1:PORT"),
    (["--requirepass", "x"], "--password-file FILE"), (["pools.yml"], "kvferry -c pools.yml"), (["chek"], ""), (["--other"], "")])
def test_a_word_of_another_program_gets_a_hint(words, hint):
    done = run(*words)
    assert done.returncode == 2 and hint in done.stderr and ("hint:" in done.stderr) == bool(hint), done.stderr


def test_backends_and_a_file_exclude_each_other():
    done = run("-c", ROOT / "examples/pools.yml", "--backend", "127.0.0.1:1")
    assert done.returncode == 2 and "either --backend or -c" in done.stderr


def test_a_check_does_not_pass_backends_unseen():
    done = run("-t", "--backend", "127.0.0.1:port")
    assert done.returncode == 2 and "-t checks only files" in done.stderr


def test_a_configuration_may_have_the_name_of_a_script(tmp_path):
    (tmp_path / "pools.lua").write_text(store())
    assert run("check", tmp_path / "pools.lua").returncode == 0


def test_a_reload_keeps_the_backends(serve, redis_server, redis_wire):
    proxy = serve("--backend", url(redis_server()))
    assert redis_wire(proxy.port).value("RPUSH", "a", "x") == 1
    os.kill(proxy.pid, signal.SIGHUP)
    wait_for(lambda: "configuration applied version=2" in proxy.output(), 20, "kvferry reloads")
    assert redis_wire(proxy.port).value("RPUSH", "a", "x") == 2


def test_the_admin_flag_opens_the_dashboard(serve):
    port = free_port()
    serve("--admin", f"127.0.0.1:{port}")
    assert "kvferry_" in page(port, "/metrics") and "kvferry" in page(port)


def test_the_admin_flag_replaces_the_address_of_a_file_but_keeps_its_token(kvferry):
    port = free_port()
    server = kvferry(store() + "kvferry: {admin: {listen: '127.0.0.1:0', token: secret}}\n", "--admin", f"127.0.0.1:{port}")
    server.wait_port(port)
    with pytest.raises(urllib.error.HTTPError, match="401"):
        page(port, "/metrics")


def test_abbreviations_of_dynomites_flags_keep_their_meaning(serve):
    assert "have no effect: -x -y" in serve("--admin-o", "1", "--admin-p", "2").output()


def test_redis_benchmark_runs_on_the_shared_port(serve):
    done = subprocess.run(["redis-benchmark", "-p", str(serve().port), "-t", "ping,set,get", "-n", "200", "--csv"],
                          capture_output=True, text=True, timeout=60, check=True)
    assert re.findall(r'^"([A-Z_]+)"', done.stdout, re.MULTILINE) == ["PING_INLINE", "PING_MBULK", "SET", "GET"]


@pytest.mark.parametrize("rest, reply", [(b"NG\r\n", b"+PONG\r\n"), (b"E\r\n", b"-ERR unknown command 'PIE'")])
def test_a_first_word_that_arrives_in_pieces_selects_the_protocol(kvferry, wire, rest, reply):
    server = kvferry(store())
    client = wire(server.port())
    client.send(b"PI")
    wait_idle(server)
    client.ask(rest, reply)


def test_help_and_version_are_commands_too():
    for words, flags in ((["help"], ["--help"]), (["version"], ["-V"]), (["help", "check"], ["check", "--help"])):
        done = run(*words)
        assert done.returncode == 0 and done.stdout == run(*flags).stdout != ""


def test_check_takes_lua_files(tmp_path):
    timed, routes = ROOT / "examples/lua/migrate_by_time.lua", tmp_path / "routes.lua"
    assert run("check", "--arg", "switch_1:done_2", timed).returncode == 0
    assert "proxy_arg must say" in run("check", timed).stderr
    assert run("check", routes).returncode == 1
    for child, status in (("main", 0), ("other", 1)):
        routes.write_text('pools{main = {backends = {"127.0.0.1:1"}}}\nroutes{default = route_direct{child = "%s"}}\n' % child)
        assert run("check", routes).returncode == status
    routes.write_text("function mcp_config_pools()\n  return = 1\nend\n")
    assert "routes.lua:2" in run("check", routes).stderr
    assert run("check", routes, ROOT / "examples/pools.yml").returncode == 2


def test_the_converted_file_places_keys_as_the_flags_do(serve, tmp_path):
    backends = ["127.0.0.1:%d" % serve().port for _ in range(2)]
    with Wire(serve("--backend", *backends).port) as client:
        for key in KEYS:
            client.ask(storage("set", key, b"v"), b"STORED\r\n")
    port = free_port()
    (tmp_path / "proxy.yml").write_text(run("config", "convert", "--listen", f"127.0.0.1:{port}", "--backend", *backends).stdout)
    serve("-c", tmp_path / "proxy.yml", port=port)
    with Wire(port) as client:
        assert {client.ask_line(b"touch %s 0\r\n" % key.encode()) for key in KEYS} == {b"TOUCHED\r\n"}


def test_the_port_of_redis_without_its_scheme_gets_a_warning(serve):
    assert "write redis://127.77.0.1:6379" in serve("--backend", "127.77.0.1:6379").output()


def test_a_listener_may_leave_out_its_host(serve):
    port = free_port()
    assert f"listening address=0.0.0.0:{port}" in serve("--listen", f":{port}", port=port).output()


def test_a_data_directory_serves_both_protocols_and_outlives_a_kill(serve, redis_wire, tmp_path):
    first = serve("--data-dir", tmp_path / "a: #store", "--memory", "32mb")
    with Wire(first.port) as client:
        client.ask(storage("set", "k", b"v"), b"STORED\r\n")
    first.kill()
    assert redis_wire(serve("--data-dir", tmp_path / "a: #store").port).value("GET", "k") == b"v"


def test_a_password_file_keeps_out_memcached_clients_too(serve, redis_wire, tmp_path):
    (tmp_path / "pw").write_text("secret\n")
    (tmp_path / "pw").chmod(0o600)
    port = serve("--password-file", tmp_path / "pw").port
    client = redis_wire(port)
    assert client.command("SET", "k", "v").startswith(b"-NOAUTH")
    assert client.value("AUTH", "secret") == client.value("SET", "k", "v") == b"OK"
    with Wire(port) as other:
        assert other.ask_line(b"get k\r\n").startswith(b"-NOAUTH")


@pytest.mark.parametrize("words, status, message", [
    (["--password-file", "/missing"], 1, "/missing"), (["--password-file", "/dev/null"], 1, "/dev/null"),
    (["--password-file", ""], 2, "must be a path"), (["--data-dir", ""], 2, "must be a path"),
    (["--data-dir", "/dev/null/data"], 1, "/dev/null"), (["--data-dir", "data", "-c", "a.yml"], 2, "'durable'"),
    (["--password-file", "pw", "--backend", "127.0.0.1:1"], 2, "neither with --backend"),
    (["--data-dir", "data", "-t"], 2, "only files")])
def test_a_store_does_not_start_without_its_disk_or_its_password(words, status, message):
    done = run("--listen", "127.0.0.1:0", *words)
    assert done.returncode == status and message in done.stderr, done.stderr


@pytest.mark.parametrize("words", [["--da"], ["--p", "pid"], ["--de"]])
def test_abbreviations_of_older_flags_keep_their_meaning(words):
    assert run(*words, "--version").returncode == 0


def test_a_mistyped_ring_command_gets_a_suggestion():
    done = run("ring", "stauts", "127.0.0.1:1")
    assert done.returncode == 2 and "did you mean 'status'?" in done.stderr


def test_valkey_is_a_word_for_the_protocol(tmp_path):
    listen = "{address: '127.0.0.1:1', protocol: valkey}"
    (tmp_path / "a.yml").write_text("a: {protocol: valkey, listen: " + listen + ", servers: ['127.0.0.1:2']}\n")
    assert "\n  protocol: redis\n" in run("config", "convert", "--config", tmp_path / "a.yml").stdout
    assert "127.0.0.1:2" in run("explain", "--config", tmp_path / "a.yml", "key").stdout
