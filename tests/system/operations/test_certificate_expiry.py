"""Each certificate that kvferry loads has warning W41 and a metric, and a ring's certificates can be renewed."""

import json
import re
import shutil
import signal
import time
import urllib.request
from pathlib import Path
from typing import Any

import pytest

from support.certificates import Authority, client_context, listener, openssl
from support.kvferry import run, store
from support.ports import free_port
from support.process import wait_for
from support.trial_node import PATIENCE_SECONDS, client_of, init_ring, start_node, trial_host, wait_healthy
from support.wire import TlsWire

NODE = """ring:
  listen: 127.0.0.1:{port}
  dyn_listen: 127.0.0.1:{peer_port}
  stats_listen: 127.0.0.1:{console_port}
  datacenter: east
  rack: a
  tokens: '0'
  servers: ['127.0.0.1:{closed_port}:1']
"""
POOL = "cache:\n  listen: 127.0.0.1:{port}\n  timeout: 1s\n  servers: ['127.0.0.1:{closed_port}:1']\n"
SCRIPT = """function mcp_config_pools() mcp.init_tls({{cert = '{cert}', key = '{key}', ca = '{ca}'}}) return {{}} end
function mcp_config_routes() mcp.attach(mcp.CMD_GET, function() return 'END\\r\\n' end) end
"""


def days_left(admin: str) -> dict[str, int]:
    with urllib.request.urlopen(f"http://{admin}/metrics", timeout=PATIENCE_SECONDS) as answer:
        found = re.findall(r'^kvferry_tls_certificate_expires_seconds\{at="(.*)"\} (\d+)$', answer.read().decode(), re.MULTILINE)
    assert len(found) == len(dict(found)), found
    return {place: round((int(expiry) - time.time()) / 86400) for place, expiry in found}


def expiry_warnings(file: Path) -> list[dict[str, Any]]:
    done = run("check", "--strict", "--json", file)
    assert done.returncode == 0, done.stdout
    return [problem for problem in json.loads(done.stdout) if problem["code"] == "W41"]


def authorities_file(folder: Path, *days: int) -> Path:
    authority, file = Authority(folder / "bundle"), folder / "bundle.crt"
    file.write_text("".join(authority.issue("ca%d" % each, "ca%d" % each, days=each).cert.read_text() for each in days))
    return file


@pytest.mark.parametrize("text, place, keys", [
    ("cache:\n  protocol: store\n"
     "  listen: {{address: '127.0.0.1:{port}', tls: {{cert: {cert}, key: {key}, ca: {ca}, verify: required}}}}\n",
     "listener 127.0.0.1:{port}", ["cert", "ca"]),
    (POOL + "  tls: {{cert: {cert}, key: {key}, ca: {ca}}}\n", "pool cache", ["cert", "ca"]),
    (NODE + "  peer_tls_cert: {cert}\n  peer_tls_key: {key}\n  peer_tls_ca: {ca}\n", "peers", ["peer_tls_cert", "peer_tls_ca"]),
    (NODE + "  peer_tls_profiles: {{east: {{cert: {cert}, key: {key}, ca: {ca}}}}}\n",
     "peers in east", ["peer_tls_profiles"] * 2),
    (NODE + "  dyn_seed_provider: etcd_provider\n  dyn_seed_options:\n    endpoints: ['https://127.0.0.1:{closed_port}']\n"
     "    tls_cert: {cert}\n    tls_key: {key}\n    tls_ca: {ca}\n", "seeds", ["dyn_seed_options"] * 2),
    ("  lua: {{file: {script}, listen: '127.0.0.1:{port}'}}\n", "backends of scripts", ["lua"] * 2),
], ids=["listener", "pool", "peers", "profile", "etcd", "lua"])
def test_each_file_has_the_warning_and_the_metric(kvferry: Any, tmp_path: Path, text: str, place: str, keys: list[str]) -> None:
    own, admin = Authority(tmp_path).issue("own", days=3), f"127.0.0.1:{free_port()}"
    values = {"cert": own.cert, "key": own.key, "ca": authorities_file(tmp_path, 5), "script": tmp_path / "routes.lua",
              **{name: free_port() for name in ("port", "peer_port", "console_port", "closed_port")}}
    (tmp_path / "routes.lua").write_text(SCRIPT.format(**values))
    server = kvferry(f"kvferry:\n  workers: 1\n  admin: {{listen: '{admin}'}}\n" + text.format(**values))
    place = place.format(**values)
    assert days_left(admin) == {place: 3, place + " CA": 5}
    warnings = expiry_warnings(server.file)
    assert sorted(warning["key"] for warning in warnings) == sorted(keys)
    assert all(f"'{values[name]}' expires on" in str(warnings) for name in ("cert", "ca"))


@pytest.mark.parametrize("authorities, expected", [((90, -1, 20), 20), ((-1,), -1)])
def test_the_next_expiry_of_a_file_counts(kvferry: Any, tmp_path: Path, authorities: tuple[int, ...], expected: int) -> None:
    authority, port, admin = Authority(tmp_path), free_port(), f"127.0.0.1:{free_port()}"
    own = authority.issue("own", days=90)
    own.cert.write_text(own.cert.read_text() + authority.cert.read_text())
    kvferry(f"kvferry:\n  admin: {{listen: '{admin}'}}\n" +
            listener(own, store(), port, ca=authorities_file(tmp_path, *authorities), verify="required"))
    assert days_left(admin) == {f"listener 127.0.0.1:{port}": 30, f"listener 127.0.0.1:{port} CA": expected}


def test_the_metric_follows_a_reload_although_a_client_keeps_the_old_certificate(kvferry: Any, tmp_path: Path) -> None:
    authority, port, admin = Authority(tmp_path), free_port(), f"127.0.0.1:{free_port()}"
    process = f"kvferry:\n  admin: {{listen: '{admin}'}}\n"
    server = kvferry(process + listener(authority.issue("old", days=3), store(), port))
    renewed = process + listener(authority.issue("new", days=20), store(), port)
    with TlsWire(port, client_context(authority)) as client:
        client.ask(b"get key\r\n", b"END\r\n")
        server.reload(renewed + f"other:\n  protocol: store\n  listen: {tmp_path}/no/socket\n")
        server.wait_log("reload failed", PATIENCE_SECONDS)
        assert days_left(admin) == {f"listener 127.0.0.1:{port}": 3}
        server.reload(renewed)
        wait_for(lambda: days_left(admin) == {f"listener 127.0.0.1:{port}": 20}, PATIENCE_SECONDS, "the metric changes")


def test_ring_init_renews_expired_certificates_without_a_restart(tmp_path: Path, io: str, cleanup: Any) -> None:
    hosts, ring = [trial_host(number) for number in (1, 2)], tmp_path / "ring"
    init_ring(ring, "--store", "durable", "--tls", *(f"{host}:{rack}:dc1" for host, rack in zip(hosts, "ab")))
    nodes = []
    for host in hosts:
        request = openssl("req", "-new", "-key", ring / host / "node.key", "-subj", "/CN=node")
        openssl("x509", "-req", "-CA", ring / "ca.crt", "-CAkey", ring / "ca.key", "-set_serial", 7, "-days", -1,
                "-out", ring / host / "node.crt", stdin=request)
        assert "has expired on" in str(expiry_warnings(ring / host / "kvferry.yml"))
        nodes.append(start_node(ring / host / "kvferry.yml", io))
        cleanup.add(nodes[-1].kill)
    wait_for(lambda: all("certificate" in node.output() and "TLS with" in node.output() for node in nodes), PATIENCE_SECONDS,
             "the nodes refuse each other")
    init_ring(tmp_path / "next", "--from", ring)
    for host, node in zip(hosts, nodes):
        for name in ("node.crt", "node.key"):
            shutil.copy(tmp_path / "next" / host / name, ring / host)
        node.child.send_signal(signal.SIGHUP)
    for host in hosts:
        wait_healthy(host)
        assert days_left(f"{host}:9115")["peers"] > 1800 and not expiry_warnings(ring / host / "kvferry.yml")
    assert client_of(hosts[0]).set("key", "value") and client_of(hosts[1]).get("key") == b"value"
