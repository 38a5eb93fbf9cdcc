"""No web page can read the admin server or a ring's console, while probes, Prometheus and the dashboard can."""

import http.client
import socket

import pytest

from support import namespaces
from support.kvferry import program
from support.process import Process, wait_for

ADMIN, CONSOLE = 9115, 22222
BROWSER = {"User-Agent": "Mozilla/5.0", "Accept-Language": "en"}
FOREIGN = ["rebound.example", "rebound.example:9115", "127.0.0.1.rebound.example", "localhost.rebound.example:80"]
OWN = ["127.0.0.1:9115", "[::1]:9115", "LocalHost:8080", "dashboard.localhost", "192.0.2.1", socket.gethostname()]


@pytest.fixture(name="hosts")
def fixture_hosts(cleanup):
    if refusal := namespaces.refusal():
        pytest.skip(f"no namespaces can be made here ({refusal})")
    network = namespaces.Network(2)
    cleanup.add(network.close)
    return network.hosts


@pytest.fixture(name="start")
def fixture_start(tmp_path, cleanup, hosts):
    def start(address: str, token: str = ""):
        """Returns a function that sends a request to the node, by default from its own host, and returns the status."""
        (tmp_path / "node.yml").write_text(
            "ring: {datacenter: dc1, rack: a, tokens: '0', listen: '127.0.0.1:8102', dyn_listen: '127.0.0.1:8101',\n"
            f"  stats_listen: '{address}:{CONSOLE}', convergence: on, store: memory}}\nmemory: {{protocol: store}}\n"
            f"kvferry: {{workers: 1, admin: {{listen: '{address}:{ADMIN}'{token and ', token: ' + token}}}}}\n")
        with hosts[0].entered():
            node = Process([program(), "-c", tmp_path / "node.yml"], tmp_path / "log")
        cleanup.add(node.kill)
        wait_for(lambda: "configuration applied" in node.output(), 60, "the node runs")

        def ask(port: int, line: str, fields: dict, source=hosts[0]) -> int:
            with source.entered():
                connection = http.client.HTTPConnection(address, port, timeout=60)
                connection.request(*line.split(), headers=fields)
                with connection.getresponse() as response:
                    connection.close()
                    return response.status
        return ask
    return start


def test_a_port_on_loopback_answers_only_to_its_own_names(start):
    ask = start("127.0.0.1")
    for port in (ADMIN, CONSOLE):
        for client in ({}, BROWSER):
            assert {ask(port, "GET /stats.json", {"Host": name, **client}) for name in FOREIGN} == {403}
            assert {ask(port, "GET /stats.json", {"Host": name, **client}) for name in OWN} == {200}
        assert ask(port, "GET /healthz", {"Host": FOREIGN[0]}) == 200


def test_a_public_port_serves_prometheus_under_any_name_but_no_browser(start, hosts):
    ask = start(hosts[0].address)
    for port in (ADMIN, CONSOLE):
        assert ask(port, "GET /metrics", {"Host": "cache.example", "User-Agent": "Prometheus/3.0"}, hosts[1]) == 200
        assert ask(port, "GET /metrics", {"Host": "cache.example", **BROWSER}, hosts[1]) == 403
        assert ask(port, "GET /metrics", BROWSER, hosts[1]) == 200


def test_a_page_of_another_site_may_link_to_the_server_but_not_fetch_from_it(start):
    ask = start("127.0.0.1")
    for port in (ADMIN, CONSOLE):
        for site, mode, status in [("cross-site", "no-cors", 403), ("same-site", "cors", 403), ("cross-site", "navigate", 200),
                                   ("same-origin", "cors", 200)]:
            assert ask(port, "GET /stats.json", {"Sec-Fetch-Site": site, "Sec-Fetch-Mode": mode, **BROWSER}) == status


def test_the_token_opens_a_port_under_any_name(start):
    ask, fields = start("127.0.0.1", "sesame"), {"Host": FOREIGN[0], **BROWSER}
    assert ask(ADMIN, "GET /dashboard/main.js", fields) == 200
    assert [ask(port, "GET /stats.json", fields) for port in (ADMIN, CONSOLE)] == [401, 403]
    assert [ask(port, "GET /stats.json", {**fields, "Authorization": "Bearer sesame"}) for port in (ADMIN, CONSOLE)] == [200, 200]


def test_an_admin_server_without_a_token_takes_commands_only_from_its_own_host(start, hosts):
    ask = start(hosts[0].address)
    assert [ask(ADMIN, "POST /reload", {}, source) for source in hosts] == [200, 403]
    assert ask(CONSOLE, "GET /loglevelup", {}, hosts[1]) == 200, "the tools of Dynomite have no token"
