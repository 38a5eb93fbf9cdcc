"""`kvferry mcrouter`: its flags, reloads, and the other commands on its files."""

import json
import os
import re
import socket
import subprocess
from pathlib import Path

import pytest
from support.certificates import Authority
from support.kvferry import program
from support.mcrouter_mode import pools
from support.ports import free_port
from support.process import wait_for
from support.wire import has_input, storage, value_reply

EXAMPLE = Path(__file__).resolve().parents[3] / "examples" / "mcrouter.json"


def run(*args, status=0, path=None) -> subprocess.CompletedProcess:
    done = subprocess.run([path or program(), *map(str, args)], capture_output=True, text=True, timeout=60)
    assert done.returncode == status, done.stderr
    return done


def one_pool(servers) -> dict:
    return {"pools": pools(a=servers), "route": "PoolRoute|a"}


def test_validation_through_a_link_has_no_side_effects(tmp_path):
    link = tmp_path / "mcrouter"
    link.symlink_to(program())
    with socket.create_server(("127.0.0.1", 0)) as server:
        port = server.getsockname()[1]
        text = json.dumps({"pools": {"a": {"servers": ["127.0.0.1:%d" % port]}}, "route": "PoolRoute|a"})
        done = run("--validate-config", "--config-str", text, "-a", tmp_path / "spool", "--stats-root=x", path=link)
        assert not has_input(server, 0) and not (tmp_path / "spool").exists()
    assert "--stats-root has no effect" in done.stderr and "is valid" in done.stderr


@pytest.mark.parametrize("text, message", [
    ('{\n"macros": {},\n"route": "@a()"}', "a.json:2:1: error: kvferry does not support 'macros'"),
    ('{"route":\n"NullRoute"\n"pools": {}}', "a.json:3:7: error: cannot read JSON"),
    ('{"route": ' + "[" * 500000, "nested deeper than 64 levels"),
    ('{"route": "NullRoute"}' + " " * (1 << 20), "larger than"),
], ids=["macros", "comma", "depth", "size"])
def test_every_command_names_the_problem(tmp_path, text, message):
    file = tmp_path / "a.json"
    file.write_text(text)
    for command in (["mcrouter", "--validate-config", "-f"], ["check"], ["config", "convert", "-c"], ["explain", "k", "-c"]):
        assert message in run(*command, file, status=1).stderr


def test_the_example_converts_to_the_same_configuration(tmp_path):
    assert "warning" not in run("check", EXAMPLE).stderr
    converted = tmp_path / "a.yml"
    converted.write_text(run("config", "convert", "-c", EXAMPLE).stdout)
    unnamed = re.sub(r'(?m)^    - "(\S+) \S+"$', r"    - \1", run("config", "show", "-c", converted).stdout)
    assert unnamed == run("config", "show", "-c", EXAMPLE).stdout
    assert "ch3: bucket 1 of 2" in run("explain", "-c", EXAMPLE, "/././user:582|#|x").stdout
    assert "run 'kvferry mcrouter" in run("-t", "-c", EXAMPLE, status=1).stderr


@pytest.mark.parametrize("members, key", [({"upgradingL1Exptime": 0}, "ttl"), ({"ncacheExptime": 0}, "miss_ttl"), ({}, None)])
def test_converted_levels_load_or_name_the_limit_that_they_lack(tmp_path, members, key):
    route = {"type": "L1L2CacheRoute", "l1": "PoolRoute|a", "l2": "PoolRoute|b", "upgradingL1Exptime": 9, "ncacheExptime": 5,
             "ncacheUpdatePeriod": 3, **members}
    (tmp_path / "a.json").write_text(json.dumps({"pools": {name: {"servers": [name + ":1"]} for name in "ab"}, "route": route}))
    converted = run("config", "convert", "-c", tmp_path / "a.json")
    (tmp_path / "a.yml").write_text(converted.stdout)
    checked = run("check", tmp_path / "a.yml", status=1 if key else 0)
    if key:
        assert "needs these seconds as '%s'" % key in converted.stdout and "such as %s: " % key in checked.stderr
    else:
        assert "warning" not in converted.stdout


@pytest.mark.parametrize("keys, message", [
    ("hash_salt: s, servers: [h:1]", "'hash_salt' needs"),
    ("distribution: ch3, ch3_weights: [1], servers: [h:1, h:2]", "one fraction for each server"),
    ("distribution: ch3, servers: [h:1:2]", "the weight 1"),
    ("distribution: ch3, servers: [dns+h:1]", "a fixed list"),
])
def test_a_yaml_pool_must_fit_its_placement(tmp_path, keys, message):
    (tmp_path / "a.yml").write_text("a: {protocol: memcache, listen: 127.0.0.1:0, %s}" % keys)
    assert message in run("check", tmp_path / "a.yml", status=1).stderr


def test_the_printed_configuration_reads_the_same_large_value(mcrouter, kvferry, memcached, wire):
    flags = ["--big-value-split-threshold=500000", "--num-proxies=2", "-R", "/a/b/"]
    router, value = mcrouter(one_pool([memcached(), memcached()]), *flags), os.urandom(3 << 20)
    wire(router.port()).ask(storage("set", "/*/*/k", value), b"STORED\r\n")
    yaml = run("mcrouter", "--print-config", "--config", "file:%s" % router.file, "-p0", "--listen-addresses=127.0.0.1",
               "--asynclog-disable", "-t60000", *flags).stdout
    client, reply = wire(kvferry(yaml).port()), value_reply("/a/b/k", value) + b"END\r\n"
    client.send(b"get /a/b/k\r\n")
    assert client.receive(len(reply)) == reply


def test_a_changed_file_applies_and_a_broken_one_does_not(mcrouter, memcached, wire):
    router = mcrouter({"route": "ErrorRoute|first"}, "--fibers-stack-size", 1)
    router.wait_log("--fibers-stack-size has no effect")
    client = wire(router.port())
    router.write('{"route": "KeySplitRoute"}')
    router.wait_log("KeySplitRoute", 30)
    client.ask(b"delete k\r\n", b"SERVER_ERROR first\r\n")
    router.write(json.dumps(one_pool(memcached())))
    wait_for(lambda: client.ask_line(storage("set", "k", b"v")) == b"STORED\r\n", 30, "the new file applies")


def test_a_missed_delete_is_replayed_before_any_route_reads(mcrouter, memcached, wire):
    away = memcached()
    away.kill()
    route = {"type": "OperationSelectorRoute", "default_policy": "AllSyncRoute|Pool|a", "operation_policies": {
        "get": {"type": "PoolRoute", "pool": "a", "hash": {"hash_func": "WeightedCh3", "weights": [1, 0]}}}}
    router = mcrouter({"pools": pools(a=[away, memcached()]), "route": route}, "--probe-timeout-initial", 50)
    client = wire(router.port())
    assert client.ask_line(b"delete k\r\n").startswith(b"SERVER_ERROR")
    router.process.freeze()
    away.start()
    wire(away.port).ask(storage("set", "k", b"stale") + storage("set", "other", b"v"), b"STORED\r\n" * 2)
    router.process.thaw()

    def is_served():
        reply = client.ask_line(b"mg k\r\n")
        assert reply != b"HD\r\n"
        return reply == b"EN\r\n"
    wait_for(is_served, 30, "the server is used again")
    client.ask(b"mg other\r\n", b"HD\r\n")


def test_two_routers_talk_over_tls_and_a_unix_socket(mcrouter, wire, tmp_path, tmp_path_factory):
    authority, port, path = Authority(tmp_path), free_port(), tmp_path_factory.mktemp("s") / "s"
    own = authority.issue("router")
    files = ["--pem-cert-path", own.cert, "--pem-key-path", own.key, "--pem-ca-path", authority.cert]
    mcrouter({"route": "NullRoute"}, "--ssl-port", port, "--ssl-require-peer-certs", "--unix-domain-sock", path, *files)

    def reaches(address, *flags):
        router = mcrouter({"pools": {"a": {"servers": [address]}}, "route": "PoolRoute|a"}, *flags)
        return wire(router.port()).ask_line(b"get k\r\n") == b"END\r\n"
    tls = "127.0.0.1:%d:ascii:ssl" % port
    assert reaches("unix:%s" % path) and reaches(tls, "--ssl-verify-peers", *files)
    assert not reaches(tls)
    assert not reaches(tls, "--ssl-verify-peers", *files, "--pem-ca-path", Authority(tmp_path, "other").cert)
