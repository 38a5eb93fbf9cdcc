"""The alert rules and the Grafana dashboard in monitoring/, checked by promtool and by a real Prometheus."""

import contextlib
import json
import re
import subprocess
import time
import urllib.error
import urllib.parse
import urllib.request

import pytest

from support import flash
from support.admin_port import AdministeredRing, AdminPort, traffic
from support.certificates import Authority, listener
from support.converging_ring import Strings
from support.kvferry import ROOT, Kvferry, pool, run, store
from support.lua_routes import FUNCTION, RUN, pool_of
from support.memcached import Memcached
from support.ports import free_port
from support.process import Process, wait_for
from support.redis import RedisServer, RedisWire
from support.ring import engine_in_turn
from support.seeded_ring import SeededRing
from support.wire import Wire

MONITORING = ROOT / "monitoring"
DASHBOARD = json.loads((MONITORING / "grafana-dashboard.json").read_text())
PATIENCE_SECONDS = 60
POLL_SECONDS = 0.2
SELECTOR = re.compile(r"\bkvferry_\w+(?:\{[^}]*\})?")
GRAFANA_VARIABLES = {"$job": ".*", "$instance": ".*", "$__rate_interval": "1m"}


def promtool(*arguments):
    done = subprocess.run(["promtool", *arguments], cwd=MONITORING, capture_output=True, text=True, timeout=300, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


class Prometheus:
    """Scrapes the given ports, and has the alert rules."""

    def __init__(self, folder, ports):
        self.port = free_port()
        targets = ["127.0.0.1:%d" % port for port in ports]
        (folder / "prometheus.yml").write_text(json.dumps({
            "global": {"scrape_interval": "1s"}, "rule_files": [str(MONITORING / "alerts.yml")],
            "scrape_configs": [{"job_name": "kvferry", "static_configs": [{"targets": targets}]}]}))
        self.process = Process(["prometheus", "--config.file", folder / "prometheus.yml", "--storage.tsdb.path", folder / "tsdb",
                                "--web.listen-address", "127.0.0.1:%d" % self.port], folder / "prometheus.log")

    def wait_ready(self):
        wait_for(lambda: "ready to receive web requests" in self.process.output(), PATIENCE_SECONDS, "Prometheus is ready")

    def get(self, path: str, **parameters):
        url = "http://127.0.0.1:%d/api/v1/%s?%s" % (self.port, path, urllib.parse.urlencode(parameters))
        try:
            with urllib.request.urlopen(url, timeout=PATIENCE_SECONDS) as response:
                return json.load(response)["data"]
        except urllib.error.HTTPError as error:
            raise AssertionError("%s: %s" % (parameters, error.read().decode())) from None

    def wait_series(self, query: str) -> list:
        """Returns the labels of the query's results, once there are any."""
        results = wait_for(lambda: self.get("query", query=query)["result"] or time.sleep(POLL_SECONDS),
                           PATIENCE_SECONDS, "there is a result of " + query)
        return [result["metric"] for result in results]


@pytest.fixture(name="prometheus", scope="module")
def fixture_prometheus(tmp_path_factory):
    """Watches two kinds of ring node, and a busy proxy with TLS, a script, all stores, and healthy and failing pools."""
    folder, io, admin = tmp_path_factory.mktemp("monitoring"), engine_in_turn(0), AdminPort()
    with contextlib.ExitStack() as ends:
        ring = ends.enter_context(AdministeredRing(folder, io, {"dc/a": 1, "dc/b": 1}, kind="embedded-redis")).wait_serving()
        assert run("ring", "backup", "127.0.0.1:%d" % ring.nodes[0].console_port, folder / "ring.kvb").returncode == 0
        seeded = ends.enter_context(SeededRing(folder, io, "file", {"file": folder / "seeds"}))
        (folder / "seeds").write_text(seeded.nodes[0].seed)
        seeded.start(seeded.nodes[0])
        backend = Memcached(folder)
        ends.callback(backend.stop)
        full = RedisServer(folder, "--maxmemory", "1")
        ends.callback(full.stop)
        (folder / "routes.lua").write_text(FUNCTION % (pool_of(free_port()), RUN))
        secure = listener(Authority(folder).issue("proxy"), pool("secure", [backend.port]), free_port())
        ports = {name: free_port() for name in ("healthy", "failing", "cache", "orders", "script")}
        proxy = Kvferry(folder, pool("healthy", [backend.port], ports["healthy"]) + store("cache", ports["cache"]) + secure
                        + pool("cluster", [free_port()], protocol="redis_cluster") + pool("full", [full.port], protocol="redis")
                        + "watched: {protocol: redis_sentinel, sentinels: ['127.0.0.1:%d'], masters: [main], " % free_port()
                        + "listen: '127.0.0.1:%d'}\n" % free_port()
                        + store("orders", ports["orders"]) + "  durable: %s\n" % (folder / "orders")
                        + pool("failing", [free_port()], ports["failing"]) + "kvferry:\n" + admin.settings
                        + "  hot_keys: { sampling: 1 }\n  store: { flash: %s }\n" % flash.mapping(folder / "flash")
                        + "  lua: { file: %s, listen: 127.0.0.1:%d }\n" % (folder / "routes.lua", ports["script"]),
                        io, ports=ports.values())
        ends.callback(proxy.stop)
        assert ends.enter_context(RedisWire(proxy.port("full"))).command("SET", "a", "x").startswith(b"-OOM")
        clients = [Strings(ends.enter_context(Wire(port, seconds=PATIENCE_SECONDS))) for port in ports.values()]
        ends.enter_context(traffic(lambda: [(client.set("a", b"x"), client.get("a")) for client in clients]))
        prometheus = Prometheus(folder, [admin.port, ring.nodes[0].admin.port, seeded.nodes[0].console_port])
        ends.callback(prometheus.process.kill)
        prometheus.wait_ready()
        yield prometheus


def test_promtool_accepts_the_rules():
    promtool("check", "rules", "--lint-fatal", "alerts.yml")


def test_each_rule_has_a_unit_test_that_passes():
    promtool("test", "rules", "alerts_test.yml")
    defined = set(re.findall(r"- alert: (\w+)", (MONITORING / "alerts.yml").read_text()))
    assert defined == set(re.findall(r'alertname="(\w+)"', (MONITORING / "alerts_test.yml").read_text()))


def test_the_readme_lists_each_rule():
    defined = set(re.findall(r"- alert: Kvferry(\w+)", (MONITORING / "alerts.yml").read_text()))
    assert defined == set(re.findall(r"`([A-Z]\w+)`", (MONITORING / "README.md").read_text().split("| Part |")[1]))


def test_each_metric_and_label_of_the_rules_exists(prometheus):
    rules = [rule for group in prometheus.get("rules")["groups"] for rule in group["rules"]]
    assert rules
    for rule in rules:
        selectors = SELECTOR.findall(rule["query"]) or ["up"]
        labels = {label for selector in selectors for series in prometheus.wait_series(selector) for label in series}
        text = " ".join(rule["annotations"].values())
        assert set(re.findall(r"\$labels\.(\w+)", text)) <= labels, rule["name"]
        for name in SELECTOR.findall(text):
            assert "`%s`" % name in (ROOT / "docs/reference/metrics.md").read_text()


def test_each_query_of_the_grafana_dashboard_has_results_with_the_labels_of_its_legend(prometheus):
    targets = [target for panel in DASHBOARD["panels"] for target in panel.get("targets", [])]
    assert targets
    for target in targets:
        query = re.sub(r"\$\w+", lambda variable: GRAFANA_VARIABLES[variable[0]], target["expr"])
        for selector in SELECTOR.findall(query):
            prometheus.wait_series(selector)
        for series in prometheus.wait_series(query):
            assert set(re.findall(r"\{\{(\w+)\}\}", target["legendFormat"])) <= set(series), query
    for variable in DASHBOARD["templating"]["list"][1:]:
        metric, label = re.fullmatch(r"label_values\((\w+).*, (\w+)\)", variable["query"]).groups()
        assert label in prometheus.wait_series(metric)[0]
