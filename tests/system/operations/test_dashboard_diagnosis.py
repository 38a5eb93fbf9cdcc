"""The parts of the dashboard that explain a problem: outages, history, memory, commands and the slow log."""

import itertools
import re
import time

from support.admin_port import AdminPort, traffic
from support.converging_ring import Strings
from support.dashboard import check_phone_layout, readout, save_screenshot
from support.dashboard import fixture_chromium, fixture_engine, fixture_kvferry, fixture_page  # noqa: F401
from support.kvferry import pool, store
from support.ports import free_port


def down_since(admin) -> int:
    """Returns when the first backend went down, or 0."""
    return admin.json("stats.json")["backends"][0].get("down_since", 0)


def plotted(page, chart: str) -> list:
    """Returns the points of a chart's first series that are above zero."""
    return page.run("return Chart.getChart(document.querySelector(arguments[0]))?.data.datasets[0]?.data"
                    ".filter(({ y }) => y).map(({ x, y }) => [x, y]) ?? []", "#%s canvas" % chart)


def test_an_outage_has_a_reason_and_a_start(page, kvferry, memcached, wire):
    admin, backend = AdminPort(), memcached()
    server = kvferry(pool("main", [backend.port], timeout=0) + "kvferry:\n" + admin.settings)
    client = Strings(wire(server.port("main")))
    with traffic(lambda: client.get("a")):
        killed_at = int(time.time())
        backend.kill()
        since = page.wait(lambda: down_since(admin), "the backend is down")
        assert killed_at <= since <= time.time()
        page.wait(lambda: time.time() > since + 1, "a later start would differ")
        server.reload()
        page.driver.get(admin.url)
        page.wait_text("#pools .remark", "cannot connect: Connection refused")
        assert re.match(r"Down since .*%s \(" % time.strftime("%M:%S", time.localtime(since)), page.text("#pools .remark"))

        backend.start()
        page.wait(lambda: page.texts("#pools .remark") == [], "the backend has recovered")
        backend.kill()
        page.wait(lambda: down_since(admin) > since, "the next outage has its own start")


def test_each_kind_of_outage_is_named(page, kvferry, memcached, redis_server, wire, redis_wire):
    admin, frozen, guarded = AdminPort(), memcached(), redis_server("--requirepass", "right")
    server = kvferry(pool("frozen", [frozen.port], timeout=50)
                     + pool("login", [guarded.port], protocol="redis", redis_auth="hunter2", timeout=0)
                     + pool("checked", [guarded.port], protocol="redis", redis_auth="hunter2", check_interval="100ms")
                     + pool("manual", ["%s:1 spare" % guarded.address], protocol="redis", redis_auth="hunter2",
                            server_auth="right")
                     + "kvferry:\n" + admin.settings)
    frozen.freeze()
    operator, refused = redis_wire(server.port("manual"), "hunter2"), redis_wire(server.port("login"), "hunter2")
    assert operator.value("KVFERRY", "EJECT", "manual/spare") == b"OK"
    waiting = Strings(wire(server.port("frozen")))
    with traffic(lambda: [waiting.get("a"), refused.value("GET", "a")]):
        page.driver.get(admin.url)
        for reason in ("no reply within 50 ms", "credentials rejected", "answered with -WRONGPASS", "an operator has ejected it"):
            page.wait_text("#pools .remark", reason)
    save_screenshot(page, "outages")
    assert "hunter2" not in str(admin.json("stats.json"))


def test_the_history_survives_a_reload(page, kvferry, wire):
    admin = AdminPort()
    client = Strings(wire(kvferry(store() + "kvferry:\n" + admin.settings).port("store")))
    with traffic(lambda: client.get("a")):
        page.driver.get(admin.url)
        before = page.wait(lambda: plotted(page, "requests"), "requests are plotted")
    page.driver.refresh()
    page.wait(lambda: plotted(page, "requests")[:len(before)] == before, "the same points are plotted")

    expired = '[{"atMs": 1, "values": {"requests/per second": 5}}]'
    for stored in ("{", "[null]", expired):
        page.run("addEventListener('pagehide', () => sessionStorage.setItem('kvferry-history-1:/', arguments[0]))", stored)
        page.driver.refresh()
        page.wait(lambda: plotted(page, "memory"), "the charts start anew")
        assert plotted(page, "requests") == []


def test_memory_and_evictions_are_charted(page, kvferry, wire):
    admin, numbers = AdminPort(), itertools.count()
    client = Strings(wire(kvferry(store() + "kvferry:\n  store: { memory: 4mb }\n" + admin.settings).port("store")))
    assert client.set("a", b"x")
    page.driver.get(admin.url)
    page.wait(lambda: page.texts("#evictions .readout b") == ["0"], "nothing is evicted")
    with traffic(lambda: client.set("key:%d" % next(numbers), b"x" * 50_000)):
        page.wait(lambda: plotted(page, "evictions"), "the full store evicts")
    assert page.texts("#memory small") == ["process", "embedded store"]
    assert page.texts("#memory b")[1].endswith("MiB") and 1 < readout(page, "memory")[1] <= 4


def test_the_latency_of_the_cache_is_measured(kvferry, wire, redis_wire):
    """The replies of a long pipeline wait for each other, so they cannot all take less than a microsecond."""
    admin = AdminPort()
    server = kvferry("kvferry:\n" + admin.settings + store())
    wire(server.port("store")).ask(b"get a\r\n" * 1000, b"END\r\n" * 1000)
    redis_wire(server.port("store")).ask(b"GET a\r\n" * 1000, b"$-1\r\n" * 1000)
    listener, = admin.json("stats.json")["listeners"]
    for name in ("get", "redis:get"):
        latency = listener["commands"][name]["latency_us"]
        assert latency["count"] == 1000 and latency["sum"] > 0


def test_commands_are_added_up_over_the_listeners(page, kvferry, memcached, redis_server, wire, redis_wire):
    admin, backend = AdminPort(), memcached()
    server = kvferry(pool("one", [backend.port], timeout=0) + pool("two", [backend.port], timeout=0)
                     + pool("three", [redis_server().port], protocol="redis", timeout=0) + "kvferry:\n" + admin.settings)
    page.driver.get(admin.url)
    page.wait_text("#commands", "No client has sent a command yet")
    assert all(Strings(wire(server.port(name))).set("a", b"x") for name in ("one", "two", "two"))
    client = redis_wire(server.port("three"))
    client.value("CLIENT", "ID")
    with traffic(lambda: client.value("INCR", "a")):
        rows = page.wait(lambda: (rows := page.rows("#commands")).get("INCR", {}).get("Share") == "100%"
                         and rows["INCR"]["Mean latency"].endswith("s") and rows, "only INCR is sent")
    assert list(rows) == ["INCR", "set", "CLIENT ID"]
    assert [rows["set"][title] for title in ("Protocol", "Requests/s", "Total")] == ["memcached", "0", "3"]


def test_the_slow_log_names_pool_and_backend(page, kvferry, memcached, redis_server, wire, redis_wire):
    admin = AdminPort()
    server = kvferry(pool("pages", ["%s:1 m1" % memcached().address], timeout=0)
                     + pool("carts", ["%s:1 r1" % redis_server().address], protocol="redis", timeout=0)
                     + "kvferry:\n  slowlog_us: 0\n" + admin.settings)
    strings, client = Strings(wire(server.port("pages"))), redis_wire(server.port("carts"))
    # The log is so short that the last requests reuse the entries of the first.
    assert client.value("CONFIG", "SET", "slowlog-max-len", 8) == b"OK"
    digest = client.value("SCRIPT", "LOAD", "return 1")
    for command in (["EVALSHA", digest, 1, "a"], ["MULTI"], ["RPUSH", "a", 1], ["EXEC"], ["BLPOP", "a", 0], ["GET", "a"]):
        client.value(*command)
    assert strings.set("a", b"x" * 200_000) and strings.get("a")
    page.driver.get(admin.url)
    page.wait_text("#slow-log", "m1")
    rows = {tuple(row.split("\t")[1:4]) for row in page.texts("#slow-log tbody tr")}
    assert rows >= {("get", "pages", "m1"), ("set", "pages", "m1"),
                    *((name, "carts", "r1") for name in ("EVALSHA", "exec", "BLPOP", "GET"))}


def test_long_names_fit_a_phone(page, kvferry, memcached, wire):
    admin, name, label = AdminPort(), "customer_sessions_production_eu", "sessions0001.cache.eu_central.internal.example.com"
    server = kvferry(pool(name, ["%s:1 %s" % (memcached().address, label)], timeout=0)
                     + pool("failed", ["127.0.0.1:%d:1 %s" % (free_port(), label)], check_interval="100ms")
                     + "kvferry:\n  hot_keys: { sampling: 1 }\n  expose_keys: true\n  slowlog_us: 0\n" + admin.settings)
    client = Strings(wire(server.port(name)))
    with traffic(lambda: client.set("session:" + "0123456789" * 6, b"x" * 4096)):
        page.driver.get(admin.url)
        for section, text in (("#pools", "cannot connect"), ("#hot-keys", name), ("#big-keys", name), ("#commands", "set")):
            page.wait_text(section, text)
        save_screenshot(page, "long-names")
        check_phone_layout(page, "long-names")
        page.wait_text("#slow-log", "%s → %s" % (name, label))


def test_without_chart_js_the_page_says_so_and_keeps_its_figures(page, kvferry, cleanup):
    admin = AdminPort()
    kvferry(store() + "kvferry:\n" + admin.settings)
    hidden = page.driver.execute_cdp_cmd("Page.addScriptToEvaluateOnNewDocument",
                                         {"source": "Object.defineProperty(globalThis, 'Chart', { set() {} })"})
    cleanup.add(lambda: page.driver.execute_cdp_cmd("Page.removeScriptToEvaluateOnNewDocument", hidden))
    page.driver.get(admin.url)
    page.wait_text("#memory .plot", "built without Chart.js")
    page.wait_text("#memory .readout", "MiB")
    save_screenshot(page, "without-charts")
