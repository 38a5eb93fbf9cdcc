"""The dashboard in headless Chromium, against live processes."""

import copy
import re

import pytest

from support import flash
from support.admin_port import AdministeredRing, AdminPort, traffic
from support.converging_ring import Strings, name_of
from support.dashboard import check_first_screen, check_phone_layout, readout, save_screenshot
from support.dashboard import fixture_chromium, fixture_engine, fixture_kvferry, fixture_page  # noqa: F401
from support.growing_ring import GrowingRing
from support.kvferry import pool, store
from support.ports import free_port
from support.trial_ring import THREE_HOSTS

MARKUP_KEYS = ["<script>alert(1)</script>", "<img/src=x/onerror=alert(1)>"]


def seconds_of(text: str) -> float:
    words = text.split()
    return sum(float(number) * {"s": 1, "min": 60}[unit] for number, unit in zip(words[::2], words[1::2]))


def test_the_page_shows_the_digests_of_the_configuration_and_of_each_pool(page, kvferry, memcached, tmp_path):
    admin, ports = AdminPort(), [memcached().port for _ in range(2)]
    (tmp_path / "routes.lua").write_text('pools{ carts = { backends = { "127.0.0.1:%d" } } }\n' % ports[0]
                                         + 'routes{ default = route_direct{ child = "carts" } }')
    kvferry(pool("main", ports) + "kvferry:\n" + admin.settings
            + "  lua: { file: routelib, arg: %s, listen: 127.0.0.1:0 }\n" % (tmp_path / "routes.lua"))
    stats = admin.json("stats.json")
    digests = {each["pool"]: each["digest"] for each in stats["placements"]}
    page.driver.get(admin.url)
    page.wait_text("#facts", "configuration " + stats["process"]["config_digest"])
    page.wait_text("#pools", "placement " + digests["main"])
    page.wait_text("#pools", "lua:carts: placement " + digests["lua:carts"])
    save_screenshot(page, "digests")
    check_phone_layout(page, "digests")


def test_a_failing_backend_shows_in_every_section_and_recovers(page, kvferry, memcached, wire):
    admin, failing = AdminPort(), memcached()
    server = kvferry(pool("main", ["%s:1 steady" % memcached().address, "%s:1 failing" % failing.address], timeout=0)
                     + "kvferry:\n" + admin.settings)
    client = Strings(wire(server.port("main")))
    owners = {admin.json("explain?key=%dk" % number)["paths"][0]["backend"]["label"]: "%dk" % number for number in range(30)}
    assert client.set(owners["steady"], b"x")
    # Each step has one hit and one miss.
    with traffic(lambda: [client.get(key) for key in owners.values()]):
        page.driver.get(admin.url)
        page.wait(lambda: 40 < sum(readout(page, "hit-rate")) < 60, "half of the reads are hits")
        page.wait(lambda: all(readout(page, "requests") + readout(page, "latency")), "requests are counted and timed")
        page.wait(lambda: [row["Hit rate"] for row in page.rows("#pools").values()] == ["100%", "0%"], "one backend has the hits")
        assert readout(page, "errors") == [0, 0]
        page.submit("#key", owners["failing"])
        page.wait(lambda: page.text("#explanation .place").split() == ["failing", failing.address, "up"], "the key is placed")

        failing.kill()
        page.wait_text("#banners", "1 of 2 backends is not healthy")
        page.wait(lambda: all(readout(page, "errors")), "errors are counted")
        page.wait_text("#explanation .badge", "down")
        assert [(name, row["State"]) for name, row in page.rows("#pools").items()] == [("failing", "down"), ("steady", "up")]
        page.wait(lambda: page.rows("#listeners")["main"]["Errors/s"] != "0", "the listener has errors")
        assert page.run("return Chart.getChart(document.querySelector('#errors canvas')).data.datasets[0].data.some((p) => p.y)")
        check_first_screen(page, "#pools .remark", "Down since")
        for width, scheme in ((1280, "light"), (375, "dark")):
            page.emulate(width, 900, scheme)
            page.wait(lambda: page.run("const root = document.documentElement; return root.scrollWidth === root.clientWidth"),
                      "the page fits %d pixels" % width)
            save_screenshot(page, "failing-" + scheme)

        failing.start()
        page.wait(lambda: page.text("#banners") == "" and readout(page, "errors") == [0, 0], "the backend has recovered")
        page.wait(lambda: page.find("#requests").location["y"] < page.find("#pools").location["y"], "the charts are first again")
    loaded = page.run("return performance.getEntriesByType('resource').map((entry) => entry.name)")
    assert loaded and all(url.startswith(admin.url) for url in loaded)


def test_hits_of_the_embedded_store_are_counted(page, kvferry, wire):
    admin = AdminPort()
    client = Strings(wire(kvferry(store() + "kvferry:\n" + admin.settings).port("store")))
    assert client.set("a", b"x")
    with traffic(lambda: [client.get(key) for key in "aaab"]):
        page.driver.get(admin.url)
        page.wait(lambda: 70 < sum(readout(page, "hit-rate")) < 80, "three of four reads are hits")
    assert page.rows("#stores")["Embedded store"]["Items"] == "1"
    assert page.text("#verdict") == "healthy"


def test_only_the_roles_of_the_process_have_cards(page, kvferry, memcached):
    optional = {"Evictions per second", "Pools and backends", "Stores", "Ring", "Ranges"}
    admin, proxy = AdminPort(), pool("main", [memcached().port])
    settings = "kvferry:\n" + admin.settings

    def wait_cards(*titles):
        page.wait(lambda: any(readout(page, "memory")) and page.text("#slow-log")
                  and optional.intersection(page.texts("h2")) == set(titles), "the cards are %s" % (titles,))

    server = kvferry(proxy + settings)
    page.driver.get(admin.url)
    wait_cards("Pools and backends")
    server.stop()
    kvferry(store() + settings)
    wait_cards("Stores", "Evictions per second")
    save_screenshot(page, "store")
    check_phone_layout(page, "store")


def test_a_durable_store_and_a_flash_tier_are_shown(page, kvferry, wire, tmp_path):
    admin = AdminPort()
    server = kvferry(store("orders") + "  durable: %s\n" % (tmp_path / "data") + store() + "kvferry:\n" + admin.settings
                     + "  store: { flash: %s }\n" % flash.mapping(tmp_path / "flash"))
    client = Strings(wire(server.port("orders")))
    assert client.set("a", b"x") and client.set("b", b"x")
    with traffic(lambda: [client.get(key) for key in "ac"]):
        page.driver.get(admin.url)
        page.wait(lambda: 40 < sum(readout(page, "hit-rate")) < 60, "half of the reads are hits")
    rows = page.rows("#stores")
    assert [rows["orders"][title] for title in ("Kind", "State", "Items")] == ["durable", "serving", "2"]
    assert rows["Flash tier"]["State"] == "serving"
    save_screenshot(page, "stores")
    check_phone_layout(page, "stores")


def test_redis_hits_and_errors_are_counted(page, kvferry, redis_server, redis_wire):
    admin = AdminPort()
    config = pool("main", [redis_server().port], protocol="redis", timeout=0)
    client = redis_wire(kvferry(config + "kvferry:\n" + admin.settings).port("main"))
    assert client.value("SET", "a", "text") == b"OK"
    with traffic(lambda: [client.value(*command) for command in (["GET", "a"], ["GET", "b"], ["INCR", "a"])]):
        page.driver.get(admin.url)
        page.wait(lambda: 40 < sum(readout(page, "hit-rate")) < 60, "half of the reads are hits")
        page.wait(lambda: 0.25 < readout(page, "errors")[0] / (readout(page, "requests")[0] or 1) < 0.4, "a third fails")


def test_roles_and_failing_topologies_are_shown(page, kvferry, redis_server):
    admin, first, second = AdminPort(), redis_server(), redis_server()
    groups = "pairs:\n  protocol: redis\n  listen: 127.0.0.1:0\n  groups: [{name: g1, servers: [%s, %s]}]\n" % (
        first.address, second.address)
    kvferry(groups + pool("nodes", [first.port], protocol="redis_cluster") + "kvferry:\n" + admin.settings)
    page.driver.get(admin.url)
    for text in ("primary of g1", "replica of g1", "nodes (cluster): the topology is not known yet. The latest refresh failed"):
        page.wait_text("#pools", text)


def test_the_token_guards_the_data(page, kvferry):
    admin = AdminPort("sécret")
    kvferry(store() + "kvferry:\n" + admin.settings)
    page.driver.get(admin.url)
    page.wait_text("#sign-in", "needs its admin token")
    page.submit("#token", "wrong")
    page.wait_text("#sign-in", "refused this token")
    save_screenshot(page, "sign-in")
    assert page.texts("#data") == [] and page.text("#facts") == "127.0.0.1:%d" % admin.port
    page.submit("#token", admin.token)
    page.wait_text("#stores", "Embedded store")
    page.driver.refresh()
    page.wait_text("#stores", "Embedded store")
    assert page.driver.current_url == admin.url
    page.find("#sign-out").click()
    page.wait_text("#sign-in", "needs its admin token")
    assert "Embedded store" not in page.driver.page_source and "refused" not in page.text("#sign-in")
    assert page.run("return Object.values(sessionStorage).join('')") == "", "the token and the history are gone"


def test_markup_in_an_explained_key_and_a_reload_error_stays_text(page, kvferry, memcached):
    admin = AdminPort()
    config = pool("main", [memcached().port]) + "kvferry:\n" + admin.settings
    server = kvferry(config)
    server.write(config + "  <script>: 1\n")
    assert admin.request("reload", method="POST")[0] == 409
    page.driver.get(admin.url)
    page.wait_text("#banners", "<script>")
    for typed, shown in [*zip(MARKUP_KEYS, MARKUP_KEYS), ("é &%+\\x41\\xff", "é &%+A\\xff")]:
        page.submit("#key", typed)
        page.wait(lambda: page.text("#explanation code") == shown, "the key %s is explained" % typed)
    assert page.run("return document.querySelectorAll('main script, main img').length") == 0


def test_markup_in_the_keys_of_clients_stays_text(page, kvferry, memcached, wire):
    admin = AdminPort()
    server = kvferry(pool("main", [memcached().port], timeout=0) + "kvferry:\n" + admin.settings
                     + "  hot_keys: { sampling: 1 }\n  expose_keys: true\n  slowlog_us: 0\n")
    client = Strings(wire(server.port("main")))
    assert all([client.set(key, b"x" * 4096) for key in MARKUP_KEYS])
    with traffic(lambda: [client.get(key) for key in MARKUP_KEYS]):
        page.driver.get(admin.url)
        for section in ("#hot-keys", "#big-keys"):
            page.wait(lambda: set(page.rows(section)) == set(MARKUP_KEYS), section + " lists both keys")
        page.wait(lambda: {"get " + key for key in MARKUP_KEYS} <= set(page.texts("#slow-log code")), "both reads are slow")
        # A refresh may reorder the rows at any time, so one script finds the key and clicks it.
        clicked = page.run("const key = document.querySelector('#hot-keys button'); key.click(); return key.textContent")
        page.wait(lambda: page.text("#explanation code") == clicked, "the key that was clicked is explained")
        save_screenshot(page, "keys")
        check_phone_layout(page, "keys")
    assert page.run("return document.querySelectorAll('main script, main img').length") == 0


def test_what_is_off_or_hidden_names_its_setting(page, kvferry, wire):
    admin = AdminPort()
    config = store() + "kvferry:\n" + admin.settings
    server = kvferry(config + "  slowlog_us: -1\n")
    client = Strings(wire(server.port("store")))
    page.driver.get(admin.url)
    for section, advice in (("#hot-keys", "hot_keys: { sampling: 0.01 }"), ("#big-keys", "hot_keys: { sampling: 0.01 }"),
                            ("#slow-log", "slowlog_us: 10000")):
        page.wait_text(section, advice)
    server.reload(config + "  slowlog_us: 0\n  hot_keys: { sampling: 1 }\n")
    page.wait_text("#hot-keys", "No key is hot")
    with traffic(lambda: client.get("private-key")):
        for section in ("#hot-keys", "#slow-log"):
            page.wait_text(section, "expose_keys: true")
    assert "private-key" not in page.driver.page_source


def test_a_lost_connection_is_reported_until_the_server_is_back(page, kvferry):
    admin = AdminPort()
    config = store() + "kvferry:\n" + admin.settings
    first = kvferry(config)
    page.driver.get(admin.url)
    page.wait_text("#connection", "live")
    first.stop()
    page.wait_text("#banners", "Check that kvferry is running")
    assert page.text("#connection") == "disconnected"
    save_screenshot(page, "disconnected")
    kvferry(config)
    page.wait(lambda: page.text("#connection") == "live" and page.text("#banners") == "", "the page is live again")


def test_a_ring_shows_how_far_a_failed_node_is_behind(page, tmp_path, engine):
    with AdministeredRing(tmp_path, engine) as ring:
        first, second, third = ring.wait_serving().nodes
        ring.fill(first, 20)
        page.driver.get(first.admin.url)
        page.wait(lambda: [row["State"] for row in page.rows("#ring").values()] == ["serving"] * 3, "all nodes serve")
        page.wait(lambda: page.rows("#ring")[name_of(third)]["Repaired"].endswith(" s"), "the third node has been compared")
        ring.take_down(third)

        def is_behind():
            rows = page.rows("#ring")
            healthy, failed = [seconds_of(rows[name_of(node)]["Compared"]) for node in (second, third)]
            return rows[name_of(third)]["State"] == "down" and failed > healthy + 2

        page.wait(is_behind, "the failed node falls behind")
        rows = page.rows("#ring")
        assert seconds_of(rows.pop(name_of(third))["Repaired"]) > 1
        assert [row["Repaired"] for row in rows.values()] == ["–", "–"], "the healthy nodes are not behind"
        assert "1 of 3 ring nodes cannot serve" in page.text("#banners")
        check_first_screen(page, "#ring tbody tr", name_of(third))
        assert page.rows("#ring")["dc/a/0 (this node)"]["Address"] == first.address
        page.wait(lambda: any(row["Leader"] in ("dc/a/0", "dc/b/0") and "dc/c/0 down" in row["Followers (entries behind)"]
                              for row in page.rows("#ranges").values()), "the range has a leader and a failed follower")
        page.submit("#key", "key:1")
        page.wait(lambda: page.texts("#explanation .badge") == ["serving", "serving", "down"], "the key has three replicas")
        assert page.texts("#explanation .place b") == ["dc/a/0", "dc/b/0", "dc/c/0"]
        save_screenshot(page, "ring")
        check_phone_layout(page, "ring")


def test_a_node_without_its_store_does_not_show_its_peers_as_behind(page, tmp_path, engine):
    with AdministeredRing(tmp_path, engine) as ring:
        first, *peers = ring.wait_serving().nodes
        page.driver.get(first.admin.url)
        first.store.kill()
        page.wait_text("#ring", "store down")
        rows = page.rows("#ring")
        assert [rows[name_of(peer)][title] for peer in peers for title in ("Compared", "Repaired")] == ["–"] * 4
        check_first_screen(page, "#stores .badge", "down")
        assert "Pools and backends" not in page.texts("h2") and "not healthy" not in page.text("#banners")


def test_a_ring_without_convergence_shows_missed_writes(page, tmp_path, engine):
    with AdministeredRing(tmp_path, engine, convergence=None, repair_interval=None) as ring:
        first, _, third = ring.nodes
        ring.wait_connected()
        ring.kill(third)
        ring.fill(first, 5)
        page.driver.get(first.admin.url)
        page.wait(lambda: page.rows("#ring").get(third.address, {}).get("Missed writes") == "5", "five writes were missed")
        assert "convergence: on" in page.text("#ring")
        check_first_screen(page, "#ring tbody", third.address)


class SmallRing(AdministeredRing):
    """Its nodes have little memory, and a durable store beside the ring."""

    def config(self, node, **more) -> str:
        text = super().config(node, **more).replace("kvferry:\n", "kvferry:\n  store: { memory: 4mb }\n")
        return text + store("orders") + "  durable: %s\n" % (self.folder / ("data%d" % node.client_port))


@pytest.mark.parametrize(("kind", "evicting"), [
    ("embedded-redis", ["ring store"]), ("durable-redis", []), ("redis", ["ring store"])])
def test_the_store_of_a_ring_is_listed_once(page, tmp_path, engine, kind, evicting):
    with SmallRing(tmp_path, engine, {"dc/a": 1}, kind=kind) as ring:
        node, = ring.wait_serving().nodes
        ring.fill(node, 3)
        page.driver.get(node.admin.url)
        page.wait(lambda: any(readout(page, "memory")) and page.rows("#stores")["Ring store"]["Items"] == "3",
                  "the keys are counted")
        assert list(page.rows("#stores")) == ["Ring store", "orders"]
        assert page.texts("#evictions small") == evicting
        assert "Pools and backends" not in page.texts("h2")


def test_a_ring_that_evicts_is_not_healthy(page, tmp_path, engine):
    with SmallRing(tmp_path, engine, {"dc/a": 1}, kind="embedded-redis") as ring:
        node, = ring.wait_serving().nodes
        page.driver.get(node.admin.url)
        page.wait_text("#verdict", "healthy")
        with ring.strings(node) as client:
            assert all(client.set("key:%d" % number, b"x" * 50_000) for number in range(120))
        page.wait_text("#banners", "This node's store has evicted")
        assert "problem" in page.text("#verdict")
        assert page.rows("#stores")["Ring store"]["Evictions"] != "0"
        save_screenshot(page, "evicting")
        check_phone_layout(page, "evicting")


# Each row has a path in /stats.json, a value for it, and a part of the title of the problem that the page must then report.
PROBLEMS = [
    ("process.open_descriptors", 10 ** 12, "descriptors"),
    ("certificates.main", 0, "certificate of main"),
    ("listeners.0.connections_rejected", 1, "rejects connections"),
    ("listeners.0.errors.login", 1, "refuses or disconnects clients"),
    ("listeners.0.redis_errors.OOM", 1, "refused with OOM"),
    ("backends", [{"state": "up", "circuit_open": True}], "not healthy"),
    ("failing_script_backends", [{"label": "b"}], "marked bad"),
    ("pubsub.0.gaps", 1, "missed messages"),
    ("topologies", [{"error": "", "shards": 1, "slots_covered": 1}], "owns"),
    ("topologies", [{"error": "", "shards_without_primary": 1}], "without a primary"),
    ("topologies", [{"error": "", "shards_without_replica": 1, "servers_down": 1}], "without a usable replica"),
    ("topologies", [{"error": "", "replicas_unusable": 1}], "unusable replica"),
    ("topologies", [{"error": "", "sentinels": 3, "sentinels_down": 1}], "1 of 3 Sentinels"),
    ("store.store_no_memory", 1, "lack of memory"),
    ("store.extstore_failing", 1, "failing"),
    ("store.extstore_stalled", 1, "no progress"),
    ("store.badcrc_from_extstore", 1, "disk errors"),
    ("durable_stores.0.writable", False, "orders refuses writes"),
    ("durable_stores.0.full", True, "orders is full"),
    ("durable_stores.0.damaged", True, "orders has damaged"),
    ("durable_stores.0.disk_bytes", 10 ** 18, "of room left"),
    ("ring_now.spare_replicas.write", -1, "cannot serve these requests for some keys: writes"),
    ("ring_now.missing_replicas.dc", 1, "missing in dc"),
    ("gossip.refused_clock", 1, "refuses gossip"),
    ("seeds", {"state": {"up": False}}, "seed provider"),
    ("ring_store.refuses_writes", True, "store refuses writes"),
    ("ring_store.bytes", 10 ** 12, "of its limit"),
    ("ring_store.disk_warning", "the server has failed to rewrite", "volumes may fill up"),
    ("ring_store.memory_warning", "this node's host has 1 MiB left", "Memory is running out"),
    ("convergence.backup_age_seconds", 100_000, "The last backup"),
    ("ring_store.copy_shortage", "lacks 1 MiB", "copy would fail"),
    ("convergence.transfers", "dc/b/0 has 5 % of the key", "copying a large key"),
    ("convergence.state", "store_down", "cannot serve"),
    ("convergence.state", "foreign", "belongs to another ring"),
    ("convergence.state", "replaced", "has replaced this node"),
    ("convergence.state", "proposed", "not a member"),
    ("convergence.blocked_by", "a reason", "blocked"),
    ("convergence.notices", "a notice", "needs attention"),
    ("convergence.writes_without_quorum", 10 ** 6, "no quorum"),
    ("convergence.unrepairable_keys", 1, "cannot be repaired"),
    ("convergence.ranges.without_leader", 2, "no leader for 2 ranges"),
    ("convergence.ranges.copying_replicas", 1, "far behind"),
    ("convergence.ranges.behind_entries_max", 1001, "far behind"),
    ("convergence.store_resets", 9, "lost its data"),
    ("convergence.refills.clock", 1, "clock was stepped"),
    ("convergence.hints.dropped", 1, "loses hints"),
    ("convergence.content_mismatches", 1, "differ"),
    ("ring_peers.0.state", "foreign", "1 of 2 ring nodes cannot serve"),
    ("ring_peers.0.state", "stranger", "1 of 2 ring nodes cannot serve"),
    ("ring_peers.0.state", "mismatched", "1 of 2 ring nodes cannot serve"),
    ("ring_peers.0.refuses_writes", True, "dc/b/0 refuses writes"),
    ("ring_peers.0.synced_age_seconds", 301, "not compared"),
    ("ring_peers.0.clock_offset_seconds", -2, "clock of dc/b/0"),
]


def test_each_problem_changes_the_verdict(page, tmp_path, engine):
    """Most of these states are hard to cause, so the test edits a reading of a healthy node."""
    with SmallRing(tmp_path, engine, {"dc/a": 1, "dc/b": 1}, kind="embedded-redis") as ring:
        admin = ring.wait_serving().nodes[0].admin
        page.driver.get(admin.url)

        def titles(before, now):
            return page.run("return import('./dashboard/health.js').then(({ findProblems }) => "
                            "findProblems(arguments[0], arguments[1], null).map(({ title }) => title))", before, now)

        healthy = page.wait(lambda: titles(None, stats := admin.json("stats.json")) == [] and stats, "the node is healthy")
        assert titles(healthy, healthy) == []
        for path, value, title in PROBLEMS:
            *parents, last = [int(step) if step.isdigit() else step for step in path.split(".")]
            holder = edited = copy.deepcopy(healthy)
            for step in parents:
                holder = holder[step]
            holder[last] = value
            assert [title in each for each in titles(healthy, edited)] == [True], path

        # A failed node causes no further banners about lag, whether it is this node or its peer.
        for failed in (lambda stats: stats["convergence"], lambda stats: stats["ring_peers"][0]):
            edited = copy.deepcopy(healthy)
            edited["convergence"]["ranges"]["behind_entries_max"] = edited["ring_peers"][0]["synced_age_seconds"] = 5000
            failed(edited)["state"] = "store_down"
            assert titles(healthy, edited) == ["1 of 2 ring nodes cannot serve: %s." % failed(edited).get("name", "this node")]

        # Each notice appears once and as text, and a replaced node does not blame the members.
        notices = ["a reason", *MARKUP_KEYS]
        healthy["convergence"].update(state="replaced", blocked_by=notices[0], notices="\n".join(notices * 2))
        healthy["ring_peers"][0]["state"] = "down"
        shown = page.run("return Promise.all([import('./dashboard/health.js'), import('./dashboard/widgets.js')])"
                         ".then(([{ findProblems }, { banner }]) => findProblems(null, arguments[0], null)"
                         ".map(({ tone, title, advice }) => banner(tone, title, ...advice).lastChild.textContent))", healthy)
        assert shown == notices


def test_any_node_shows_the_whole_managed_ring(page, tmp_path, engine):
    with GrowingRing(tmp_path, engine, "managed", THREE_HOSTS * 2, ["--cluster"]) as ring:
        for node in ring.nodes:
            node.edit("  managed:", "  managed_config: [maxmemory 256mb]\n  managed:")
        idle, busy, *_ = ring.nodes
        address = "127.0.0.1:%d" % free_port()  # The browser reaches no other host.
        idle.edit(idle.local_host + ":9115", address)
        ring.start_all()
        page.driver.get("http://%s/" % address)
        with ring.client(busy) as client:
            def shows_requests():
                for _ in range(50):
                    client.value("SET", "key", 1)
                return page.rows("#ring").get(name_of(busy), {}).get("Requests/s", "0") not in ("0", "–")

            page.wait(shows_requests, "the other node's requests are shown")
            page.wait(lambda: all(row["Memory"].endswith(" of 256 MiB") and " of " in row["Disk"]
                                  for row in page.rows("#ring").values()), "each node's store is shown")
            assert page.rows("#ring")[name_of(busy)]["Clients"] == "1"
            page.wait(lambda: shows_requests() and readout(page, "ring")[0] > 0, "the page begins with the ring's load")
            check_first_screen(page, "#ring .readout", "lead")
            page.wait(lambda: "managed server" in page.text("#memory"), "the chart has the server")
            save_screenshot(page, "managed-ring")
        assert re.fullmatch(r"managed, (Redis|Valkey) [\d.]+", page.rows("#stores")["Ring store"]["Kind"])
        assert sorted(page.rows("#ranges")) == ["slots 0-8191", "slots 8192-16383"]
        assert [row["Address"][-4:] for row in page.rows("#ports").values()] == ["8102", "8103", "8104", "8105"]
        assert "No client has used this node" in page.text("#commands")
        check_phone_layout(page, "managed-ring")
