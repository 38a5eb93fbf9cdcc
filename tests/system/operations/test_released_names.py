"""Dashboards and operators' scripts rely on the metrics and admin routes of a release, so none of them may disappear.

The lists in tests/data/released were taken from the released program with the configurations below. Add the new names to them at
each release, and never remove a line.
"""

import json
import re
import urllib.request
from pathlib import Path

import pytest

from support.certificates import Authority, client_context, listener
from support.kvferry import pool
from support.ports import free_port
from support.process import wait_for
from support.seeded_ring import PATIENCE_SECONDS, SeededRing, wait_replicated
from support.wire import TlsWire, storage

RELEASED = Path(__file__).resolve().parents[2] / "data" / "released"
PROXY = """\
kvferry:
  workers: 1
  admin: {listen: 127.0.0.1:%d}
  routes:
    - {name: front, listen: 127.0.0.1:0, default: {nearcache: {child: items, ttl: 1s, stats_name: near}}}
own: {protocol: store, listen: 127.0.0.1:%d}
"""
# The values of these labels name a figure, as the name of a metric does.
NAMING_LABELS = ("name", "event", "kind", "state", "mode", "result", "which")
ADDRESS = re.compile(r"127\.0\.0\.1:\d+")
SAMPLE = re.compile(r"^(kvferry_\w+)(?:\{(.*)\})? ", re.MULTILINE)
LABEL = re.compile(r'(\w+)="((?:[^"\\]|\\.)*)"')


def ask(port: int, path: str, method: str = "GET") -> str:
    request = urllib.request.Request("http://127.0.0.1:%d%s" % (port, path), method=method)
    with urllib.request.urlopen(request, timeout=20) as answer:
        return answer.read().decode()


def metric_names(text: str) -> set:
    """Returns each family with its type, and each sample with its labels."""
    names = {"%s %s" % pair for pair in re.findall(r"^# TYPE (\w+) (\w+)", text, re.MULTILINE)}
    for name, labels in SAMPLE.findall(text):
        shown = sorted(label + "=" + value if label in NAMING_LABELS else label for label, value in LABEL.findall(labels))
        names.add("%s{%s}" % (name, ",".join(shown)))
    return names


def json_paths(value, path: str) -> set:
    if isinstance(value, dict):
        return set().union(*(json_paths(each, path + "." + ADDRESS.sub("ADDRESS", key)) for key, each in value.items()))
    if isinstance(value, list):
        return set().union(*(json_paths(each, path + "[]") for each in value))
    return {path}


def names_at(port: int, *json_routes) -> set:
    """Returns the metrics, the routes and the JSON keys of an HTTP port."""
    routes = set(re.findall(r"^(?:GET|POST) /\S*", ask(port, "/"), re.MULTILINE))
    keys = (json_paths(json.loads(ask(port, route)), route + " ") for route in json_routes)
    return metric_names(ask(port, "/metrics")).union(routes, *keys)


def assert_all_exist(file: str, find_names):
    """Workers report some figures only once a second."""
    released = set((RELEASED / file).read_text().splitlines())
    assert released
    try:
        wait_for(lambda: released <= find_names(), PATIENCE_SECONDS, "all released names exist")
    except AssertionError:
        pytest.fail("these released names are gone:\n" + "\n".join(sorted(released - find_names())))


@pytest.fixture(name="admin_port")
def fixture_admin_port(tmp_path, kvferry, memcached, redis_server, wire, redis_wire):
    """The admin port of a proxy with every kind of pool, each of which has served a request."""
    admin_port, own_port, tls_port, items_port = (free_port() for _ in range(4))
    authority = Authority(tmp_path / "certificates")
    server = kvferry(PROXY % (admin_port, own_port)
                     + pool("items", [memcached().port], items_port, timeout="30s")
                     + pool("objects", [redis_server().port], protocol="redis", timeout="30s")
                     + listener(authority.issue("proxy"), pool("unreachable", [free_port()], restart_wait="0s"), tls_port),
                     ports=[own_port, tls_port, items_port])
    for port in (own_port, items_port, server.port("front")):
        wire(port).ask(storage("set", "k", b"v") + b"get other\r\n", b"STORED\r\nEND\r\n")
    with TlsWire(tls_port, client_context(authority)) as client:
        assert client.ask_line(storage("set", "k", b"v")).startswith(b"SERVER_ERROR")
    client = redis_wire(server.port("objects"))
    assert client.value("SET", "k", "v") == b"OK"
    assert client.command("LPOP", "k").startswith(b"-WRONGTYPE")
    assert client.value("SUBSCRIBE", "news") == [b"subscribe", b"news", 1]
    return admin_port


@pytest.fixture(name="node")
def fixture_node(tmp_path, io):
    """A ring node with a seed provider, one peer that runs, and one that misses its writes."""
    seeds = tmp_path / "seeds"
    with SeededRing(tmp_path, io, "file", {"file": seeds}) as ring:
        node, peer, _ = ring.nodes
        seeds.write_text("\n".join(each.seed for each in ring.nodes))
        ring.start(node)
        ring.start(peer)
        wait_replicated(node, peer)
        yield node


def test_a_proxy_has_all_released_metrics_and_routes(admin_port):
    assert_all_exist("proxy.txt", lambda: names_at(admin_port, "/stats.json"))
    ask(admin_port, "/healthz")
    assert ask(admin_port, "/reload", "POST") == "reloaded\n"


def test_a_ring_node_has_all_released_metrics_and_routes(node):
    assert_all_exist("ring_node.txt", lambda: names_at(node.console_port, "/stats.json", "/info", "/cluster_describe"))
    for path in (RELEASED / "ring_commands.txt").read_text().split():
        ask(node.console_port, path)  # Any status but success raises an error.
