"""What real deployments expect of `kvferry mcrouter`: exporters, probes, flags, and failing servers."""

import hashlib
import json
import subprocess
import zlib

import pytest
from support.kvferry import program
from support.mcrouter_mode import pools
from support.process import wait_for
from support.wire import storage, value_reply

KEYS = ["key%d" % number for number in range(20)]
GET_ALL = b"get %s\r\n" % " ".join(KEYS).encode()


def stats(client, words: str) -> dict:
    client.send(b"stats %s\r\n" % words.encode())
    return dict(line.decode().rstrip().split(" ", 2)[1:] for line in iter(client.receive_line, b"END\r\n"))


def service(client, name: str) -> str:
    size = int(client.ask_line(b"get __mcrouter__.%s\r\n" % name.encode()).split()[3])
    value = client.receive(size)
    client.expect(b"\r\nEND\r\n")
    return value.decode()


def validate(tmp_path, config: dict, *flags):
    file = tmp_path / "config.json"
    file.write_text(json.dumps(config, indent=1))
    return subprocess.run([program(), "mcrouter", "-f", file, "--validate-config", *flags], capture_output=True, text=True,
                          check=False)


def test_the_exporter_finds_its_figures(mcrouter, memcached, wire):
    server = memcached()
    client = wire(mcrouter({"pools": pools(a=server), "route": "PoolRoute|a"}, "--proxy-threads=auto",
                           "--connection-limit=9").port())
    client.ask(storage("set", "k", b"v") + b"get k\r\nget none\r\n", b"STORED\r\n" + value_reply("k", b"v") + b"END\r\nEND\r\n")
    figures = stats(client, "all")
    assert figures.pop("version").startswith("kvferry ") and "--proxy-threads=auto" in figures.pop("commandargs")
    numbers = {name: float(value) for name, value in figures.items()}
    assert [numbers[name] for name in ("cmd_get_count", "cmd_set_count", "num_servers_up", "config_failures")] == [2, 1, 1, 0]
    assert numbers["cmd_get"] > 0
    (name, line), = stats(client, "servers").items()
    assert name == server.address + ":ascii:plain:notcompressed-60000"
    assert line.startswith("avg_latency_us:") and line.endswith("; found:1 notfound:1 stored:1")


def test_the_exporter_sees_a_dead_server_that_failover_hides_from_clients(mcrouter, memcached, wire):
    dead, spare = memcached(), memcached()
    dead.kill()
    route = {"type": "FailoverRoute", "children": ["PoolRoute|a", "PoolRoute|b"]}
    client = wire(mcrouter({"pools": pools(a=dead, b=spare), "route": route}).port())
    before = stats(client, "all")
    results = ["busy", "connect_error", "connect_timeout", "data_timeout", "error", "local_error", "tko"]
    names = ["result_" + result + suffix for result in results for suffix in ("", "_count", "_all", "_all_count")]
    names += ["cmd_" + command + suffix for command in ("get", "lease_get") for suffix in ("", "_count", "_out", "_out_all")]
    names += ["asynclog_requests", "asynclog_requests_rate", "dev_null_requests", "fibers_allocated", "proxy_reqs_waiting"]
    assert {float(before[name]) for name in names} == {0} and int(before["ps_vsize"]) > int(before["ps_rss"])
    for _ in range(10):
        client.ask(b"get k\r\n", b"END\r\n")
    after = {name: float(value) for name, value in stats(client, "all").items() if name not in ("version", "commandargs")}
    assert after["result_tko_count"] > 0 and after["result_tko"] > 0 and after["request_error_count"] == 0
    assert after["result_tko_all_count"] + after["result_connect_error_all_count"] == after["result_error_all_count"] == 10
    assert after["cmd_get_out_all_count"] == 10
    client.ask_line(b"delete k\r\n")
    assert stats(client, "all")["asynclog_requests"] == "1"


def test_a_probe_sees_the_digest_of_the_file_in_use(mcrouter, memcached, wire):
    config = {"pools": pools(a=memcached()), "route": "PoolRoute|a"}
    router = mcrouter(config)
    client = wire(router.port())
    assert service(client, "version").startswith("kvferry ") and int(service(client, "config_age")) < 60
    assert service(client, "config_file") == str(router.file) and service(client, "other") == "ERROR: unknown command: other"
    router.write(json.dumps(config, indent=1).replace("\n", "\r\n"))
    digest = hashlib.md5(router.file.read_bytes()).hexdigest()
    wait_for(lambda: service(client, "config_md5_digest") == digest, 10, "the digest follows the file")
    router.write("{")
    wait_for(lambda: stats(client, "all")["config_failures"] != "0", 10, "the failure is counted")
    assert service(client, "config_md5_digest") == digest


def test_the_route_of_a_key_follows_its_command(mcrouter, memcached, wire):
    a, b = memcached(), memcached()
    both = ["PoolRoute|a", "PoolRoute|b"]
    route = {"type": "OperationSelectorRoute", "default_policy": {"type": "AllSyncRoute", "children": both},
             "operation_policies": {"get": {"type": "FailoverRoute", "children": both}}}
    client = wire(mcrouter({"pools": pools(a=a, b=b), "route": route}).port())
    assert service(client, "route(get,a,b)") == a.address
    assert service(client, "route(set,k)") == service(client, "route(delete,k)") == a.address + "\r\n" + b.address
    assert all(service(client, "route" + rest).startswith("ERROR: ") for rest in ("", "(get)", "(get,)", "(version,k)"))
    wire(a.port).ask(b"get k\r\n", b"END\r\n")


def test_flush_all_needs_its_flag(mcrouter, memcached, wire):
    a, b = memcached(), memcached()
    config = {"pools": pools(a=a, b=b), "route": {"type": "AllSyncRoute", "children": ["PoolRoute|a", "PoolRoute|b"]}}
    wire(mcrouter(config).port()).ask(storage("set", "k", b"v") + b"flush_all\r\n", b"STORED\r\nERROR\r\n")
    client = wire(mcrouter(config, "--enable-flush-cmd").port())
    client.ask(b"flush_all\r\n", b"OK\r\n")
    for server in (a, b):
        wire(server.port).ask(b"get k\r\n", b"END\r\n")
    b.kill()
    assert client.ask_line(b"flush_all noreply\r\nflush_all\r\n").startswith(b"SERVER_ERROR")
    client.expect_in_step()


@pytest.mark.parametrize("route", ["PoolRoute|both", {"type": "AllInitialRoute", "children": ["PoolRoute|both", "NullRoute"]}])
def test_a_failed_multi_key_get_is_one_error_or_has_misses(mcrouter, memcached, wire, route):
    living, dead = memcached(), memcached()
    config = {"pools": pools(both=[living, dead]), "route": route}
    strict, lenient = wire(mcrouter(config).port()), wire(mcrouter(config, "--miss-on-get-errors").port())
    strict.ask(b"".join(storage("set", key, b"v") for key in KEYS), b"STORED\r\n" * len(KEYS))
    dead.kill()
    assert strict.ask_line(GET_ALL).startswith(b"SERVER_ERROR")
    strict.expect_in_step()
    direct = wire(living.port)
    direct.send(GET_ALL)
    lenient.ask(GET_ALL, b"".join(iter(direct.receive_line, b"END\r\n")) + b"END\r\n")


def test_a_hung_server_gets_no_request_until_a_probe_succeeds(mcrouter, memcached, wire):
    main, gutter = memcached(), memcached()
    route = {"type": "FailoverRoute", "children": ["PoolRoute|main", "PoolRoute|gutter"], "failover_errors": ["tko"]}
    router = mcrouter({"pools": pools(main=main, gutter=gutter), "route": route}, "--server-timeout", 200, "-r", 500)
    client = wire(router.port())
    main.freeze()
    wait_for(lambda: client.ask_line(storage("set", "k", b"v")) == b"STORED\r\n", 20, "the gutter takes over")
    router.wait_log("backend ejected")
    assert "soft_tko" in stats(client, "servers")[main.address + ":ascii:plain:notcompressed-200"]
    for key in KEYS:
        client.ask(storage("set", key, b"v"), b"STORED\r\n")
    main.thaw()
    router.wait_log("backend is back")
    wait_for(lambda: client.ask_line(b"delete key0\r\n") == b"NOT_FOUND\r\n" and stats(client, "all")["num_servers_down"] == "0",
             10, "it returns")
    wire(main.port).ask(GET_ALL, b"END\r\n")


@pytest.mark.parametrize("more", [{}, {"shadows": []}], ids=["prefix removed first", "prefix removed last"])
def test_only_one_routing_prefix_is_removed(mcrouter, memcached, wire, more):
    servers = [memcached() for _ in range(3)]
    route = {"type": "PrefixSelectorRoute", "wildcard": "ErrorRoute",
             "policies": {"/shop/": {"type": "PoolRoute", "pool": "a", "hash": "Crc32", **more}}}
    client = wire(mcrouter({"pools": pools(a=servers), "route": route}).port())
    for key in ("/shop/%d/price" % number for number in range(12)):
        client.ask(storage("set", "/././" + key, b"v"), b"STORED\r\n")
        owner = servers[(zlib.crc32(key.encode()) & 0x7FFFFFFF) % 3]
        wire(owner.port).ask(b"get %s\r\n" % key.encode(), value_reply(key, b"v") + b"END\r\n")


@pytest.mark.parametrize("kind, dead, start", [
    ("L1L2CacheRoute", "front", b"VALUE k"), ("L1L2CacheRoute", "back", b"SERVER_ERROR"),
    ("WarmUpRoute", "front", b"SERVER_ERROR"), ("WarmUpRoute", "back", b"END"),
])
def test_gets_and_gat_with_one_pool_down(mcrouter, memcached, wire, kind, dead, start):
    servers = {"front": memcached(), "back": memcached()}
    wire(servers["back"].port).ask(storage("set", "k", b"v"), b"STORED\r\n")
    members = {"l1": "PoolRoute|front", "l2": "PoolRoute|back", "upgradingL1Exptime": 60}
    if kind == "WarmUpRoute":
        members = {"cold": "PoolRoute|front", "warm": "PoolRoute|back"}
    port = mcrouter({"pools": pools(**servers), "route": {"type": kind, **members}}).port()
    servers[dead].kill()
    for command in (b"gets", b"gat 9", b"gats 9"):
        assert wire(port).ask_line(command + b" k\r\n").startswith(start), command


def many_failovers(count: int) -> dict:
    errors = {group: ["tko"] for group in ("gets", "updates", "deletes")}
    policies = {"k%d:" % number: {"type": "FailoverRoute", "failover_errors": errors,
                                  "children": ["PoolRoute|p%d" % (number + step) for step in range(3)]}
                for number in range(count)}
    return {"pools": {"p%d" % number: {"servers": ["127.0.0.1:%d" % (2000 + number)]} for number in range(count + 2)},
            "route": {"type": "PrefixSelectorRoute", "wildcard": "NullRoute", "policies": policies}}


def test_many_routes_are_accepted_and_a_limit_is_named_first(tmp_path):
    assert validate(tmp_path, many_failovers(250)).returncode == 0
    first = next(line for line in validate(tmp_path, many_failovers(1000)).stderr.splitlines() if "error:" in line)
    assert "more than 200000 values" in first or "up to 49999 routes" in first


def test_what_has_no_effect_gets_a_warning(tmp_path):
    route = {"type": "PoolRoute", "pool": "a", "slow_warmup": {"failoverTarget": "NullRoute"}}
    config = {"pools": {"a": {"servers": ["127.0.0.1:1"]}}, "route": route}
    done = validate(tmp_path, config, "--reqs-per-read=1", "--config=file:%s" % (tmp_path / "config.json"))
    assert done.returncode == 0
    assert all(words in done.stderr
               for words in ("'slow_warmup' has no effect", "'--reqs-per-read' has no", "--config takes precedence"))
    assert all(validate(tmp_path, config, flag).returncode != 0 for flag in ("--allow-only-gets", "--ssl-require-peer-cert5"))
