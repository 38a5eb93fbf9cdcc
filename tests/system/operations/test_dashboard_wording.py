"""The dashboard shows each role only what applies to it, and nothing that looks like a fault while all is well."""

import pytest

from support.admin_port import AdministeredRing, AdminPort, traffic
from support.converging_ring import Strings
from support.dashboard import check_phone_layout, readout, save_screenshot
from support.dashboard import fixture_chromium, fixture_engine, fixture_kvferry, fixture_page  # noqa: F401
from support.kvferry import pool, store
from support.redis import ReplyError


@pytest.mark.parametrize("kind", ["redis", "durable-redis", pytest.param("embedded-redis", marks=pytest.mark.slow)])
def test_every_node_of_a_ring_shows_the_hit_rate_of_its_own_clients(page, tmp_path, engine, kind):
    with AdministeredRing(tmp_path, engine, {"dc/a": 1, "dc/b": 1}, kind=kind) as ring:
        lucky, unlucky = ring.wait_serving().nodes
        ring.fill(lucky, 1)
        with ring.strings(lucky) as one, ring.strings(unlucky) as other, traffic(lambda: [one.get("key:0"), other.get("x")]):
            for node, rate in ((lucky, "100%"), (unlucky, "0%")):
                page.driver.get(node.admin.url)
                page.wait(lambda: page.texts("#hit-rate .readout b") == [rate], "the hit rate is " + rate)


def test_a_healthy_ring_shows_nothing_alarming_until_a_store_loses_its_data(page, tmp_path, engine):
    with AdministeredRing(tmp_path, engine) as ring:
        node = ring.wait_serving().nodes[0]
        page.driver.get(node.admin.url)
        page.wait(lambda: list(page.rows("#ranges")) == ["all keys"], "the only range has no number")
        assert "not a replication lag" in page.text("#ring") and "Since this node started" not in page.text("#ring")
        assert "Keys owned" not in page.texts("#ring th") and page.texts("#ring progress") == []
        assert "Where does this key go?" in page.texts("h2")
        save_screenshot(page, "healthy-ring")
        ring.empty_store(node)
        page.wait_text("#ring", "Since this node started, its store has lost its data")


def test_the_nodes_of_a_rack_show_how_they_divide_the_keys(page, tmp_path, engine):
    with AdministeredRing(tmp_path, engine, {"dc/a": 2}, kind="embedded-redis") as ring:
        page.driver.get(ring.wait_serving().nodes[0].admin.url)
        page.wait(lambda: [row["Keys owned"] for row in page.rows("#ring").values()] == ["50%"] * 2, "each node owns half")
        assert page.texts("#ring progress") == []
        page.wait(lambda: [name.isdecimal() for name in page.rows("#ranges")] == [True] * 2, "both ranges have a number")


def test_a_store_shows_nothing_about_backends(page, kvferry, wire):
    admin = AdminPort()
    server = kvferry(store() + "kvferry:\n" + admin.settings + "  hot_keys: { sampling: 1 }\n  expose_keys: true\n")
    client = Strings(wire(server.port("store")))
    with traffic(lambda: client.get("a")):
        page.driver.get(admin.url)
        page.wait(lambda: "a" in page.rows("#hot-keys") and any(readout(page, "requests")), "the key is hot")
        assert "backend" not in page.text("body").lower()
        assert "Where does this key go?" not in page.texts("h2") and page.texts("#hot-keys button") == []
        save_screenshot(page, "only-store")
        check_phone_layout(page, "only-store")


@pytest.mark.parametrize("protocol", ["memcache", "redis"])
def test_requests_that_reach_no_server_have_no_latency(page, kvferry, memcached, redis_server, wire, redis_wire, protocol):
    admin, backend = AdminPort(), redis_server() if protocol == "redis" else memcached()
    server = kvferry(pool("main", [backend.port], protocol=protocol, timeout=0) + "kvferry:\n" + admin.settings)
    client = Strings((redis_wire if protocol == "redis" else wire)(server.port("main")))
    assert client.get("a") is None
    backend.kill()
    assert isinstance(client.get("a"), ReplyError)
    with traffic(lambda: client.get("a")):
        page.driver.get(admin.url)
        page.wait(lambda: sum(readout(page, "errors")) > 0 and page.texts("#latency .readout b") == ["–", "–"],
                  "the failures count as errors, and not as fast replies")


def test_times_are_written_as_people_write_them(page, kvferry):
    admin = AdminPort()
    kvferry(store() + "kvferry:\n" + admin.settings)
    page.driver.get(admin.url)
    texts = {0: "0 s", 2.34: "2.34 s", 59: "59 s", 60: "1 min", 88.2: "1 min 28 s", 3599: "59 min 59 s", 5400: "1 h 30 min",
             90_000: "1 d 1 h", None: "–"}
    script = "return import('./dashboard/format.js').then(({ seconds }) => arguments[0].map((value) => seconds(value)))"
    assert page.run(script, list(texts)) == list(texts.values())


def test_the_login_page_names_the_file_of_a_rings_token(page, kvferry):
    admin = AdminPort("secret")
    kvferry(store() + "kvferry:\n" + admin.settings)
    page.driver.get(admin.url)
    page.wait_text("#sign-in", "admin.pw")
