"""The dashboard claims no more than it knows when little happens, and stays readable during an outage."""

import contextlib

import pytest

from support.admin_port import AdministeredRing, AdminPort, traffic
from support.converging_ring import Strings, name_of
from support.dashboard import check_first_screen, check_phone_layout, readout, save_screens, save_screenshot
from support.dashboard import fixture_chromium, fixture_engine, fixture_kvferry, fixture_page  # noqa: F401
from support.growing_ring import GrowingRing
from support.kvferry import pool, store
from support.ports import free_port
from support.process import wait_for
from support.redis import ReplyError, request

PATIENCE_SECONDS = 60

# Returns how many pixels of a chart have the colour of its first line.
INKED_PIXELS = """
const canvas = document.querySelector(arguments[0]);
const color = Chart.getChart(canvas)?.data.datasets[0]?.borderColor;
const pixels = new Uint32Array(canvas.getContext("2d").getImageData(0, 0, canvas.width, canvas.height).data.buffer);
return color ? pixels.filter((pixel) => pixel === parseInt("ff" + color.match(/\\w\\w/g).reverse().join(""), 16)).length : 0;
"""
# Returns the ports of the page and the numbers of its IP addresses, and whether each is spread over several lines.
ADDRESS_PARTS = """
const walker = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT), parts = [];
while (walker.nextNode()) {
  for (const { 0: text, index } of walker.currentNode.data.matchAll(/:\\d{4,5}|\\d+\\./g)) {
    const range = new Range();
    range.setStart(walker.currentNode, index);
    range.setEnd(walker.currentNode, index + text.length);
    parts.push([text, new Set([...range.getClientRects()].map(({ top }) => top)).size > 1]);
  }
}
return parts;
"""


def states(page) -> dict:
    return {name: row["State"] for name, row in page.rows("#pools").items()}


def test_a_server_that_nobody_checks_is_not_called_healthy(page, kvferry, memcached, wire):
    admin, idle, watched = AdminPort(), memcached(), memcached()
    checked = pool("checked", ["%s:1 watched" % watched.address], check_interval="1s", check_timeout="1m")
    server = kvferry(pool("main", ["%s:1 idle" % idle.address], timeout=0) + checked + "kvferry:\n" + admin.settings)
    client = Strings(wire(server.port("main")))
    assert client.get("a") is None
    idle.freeze()
    page.driver.get(admin.url)
    page.wait(lambda: any(readout(page, "memory")), "the page has two readings")
    assert states(page) == {"idle": "unchecked", "watched": "up"}
    assert page.text("#verdict") == "1 backend unchecked" and "check_interval: 1s" in page.text("#pools")
    assert sorted(page.texts("#pools tbody th > :first-child")) == ["1 of 1 healthy", "1 unchecked"]
    page.submit("#key", "a")
    page.wait(lambda: sorted(page.texts("#explanation .badge")) == ["unchecked", "up"], "the key's places have the same states")
    save_screens(page, "unchecked")

    idle.thaw()
    assert client.get("a") is None
    page.wait_text("#verdict", "healthy")
    assert states(page) == {"idle": "up", "watched": "up"} and "check_interval" not in page.text("#pools")


def test_the_table_names_the_server_that_refuses_writes(page, kvferry, redis_server, redis_wire):
    admin, servers = AdminPort(), {"roomy": redis_server(), "full": redis_server("--maxmemory", "1")}
    server = kvferry(pool("main", ["%s:1 %s" % (each.address, name) for name, each in servers.items()], protocol="redis",
                          timeout=0) + "kvferry:\n" + admin.settings)
    client = redis_wire(server.port("main"))
    owners = {admin.json("explain?key=%dkey" % number)["paths"][0]["backend"]["label"]: "%dkey" % number for number in range(50)}
    with traffic(lambda: [client.value("SET", owners[name], 1) for name in servers]):
        page.driver.get(admin.url)
        page.wait(lambda: sum(readout(page, "errors")) > 0, "the errors are counted")
        page.wait(lambda: list(states(page).items()) == [("full", "refuses writes"), ("roomy", "up")], "one server refuses")
        assert "out of memory" in page.text("#pools .remark") and "1 of 2 healthy" in page.text("#pools")
        title, = [each for each in page.texts("#banners b") if "OOM" in each]
        assert title == "Backend full of pool main refuses writes with OOM."
        save_screens(page, "refuses-writes")
        check_first_screen(page, "#pools .badge", "refuses writes")

    # An old refusal is only a remark.
    stats = admin.json("stats.json")
    for backend in stats["backends"]:
        backend.update(checked=True, last_refusal_age_seconds=60)
    assert page.run("return Promise.all(['backend_state', 'pools'].map((name) => import(`./dashboard/${name}.js`)))"
                    ".then(([{ judgeBackends }, { showPools }]) => {"
                    " judgeBackends(arguments[0], null); showPools(arguments[0], null);"
                    " return [...document.querySelectorAll('#pools :is(.badge, .remark)')].map((each) => each.innerText) })",
                    stats) == ["up", "up", "It last refused a request with OOM 1 min ago."]


def test_the_table_of_a_ring_names_the_node_that_refuses_writes(page, tmp_path, engine, redis_wire):
    with AdministeredRing(tmp_path, engine, kind="redis") as ring:
        full, peer, _ = ring.wait_serving().nodes
        assert redis_wire(full.store.port).value("CONFIG", "SET", "maxmemory", 1) == b"OK"
        for node in (full, peer):
            page.driver.get(node.admin.url)
            page.wait(lambda: [row["State"] for row in page.rows("#ring").values()] == ["refuses writes", "serving", "serving"],
                      "only the first node refuses writes")


@pytest.mark.parametrize(("options", "commands", "code"), [
    (["--maxmemory", "1"], [["EVAL", "return redis.call('SET', KEYS[1], 1)", 1, "a"]], "OOM"),
    (["--maxmemory", "1"], [["WATCH", "a"], ["MULTI"], ["SET", "a", 1], ["EXEC"]], "OOM"),
    (["--min-replicas-to-write", "1"], [["SET", "a", 1]], "NOREPLICAS"),
    ([], [["SET", "a", "text"], ["LPUSH", "a", 1], ["RESTORE", "a", 0, "x"]], None),
], ids=["script", "transaction", "replicas", "own-fault"])
def test_a_refusal_is_recorded_for_its_redis_server(kvferry, redis_server, redis_wire, options, commands, code):
    admin = AdminPort()
    server = kvferry(pool("main", [redis_server(*options).port], protocol="redis", timeout=0) + "kvferry:\n" + admin.settings)
    client = redis_wire(server.port("main"))
    assert isinstance([client.value(*command) for command in commands][-1], ReplyError)
    backend, = admin.json("stats.json")["backends"]
    assert backend.get("last_refusal") == code
    assert (backend.get("last_refusal_age_seconds", PATIENCE_SECONDS) < PATIENCE_SECONDS) == (code is not None)


def test_a_refusal_is_recorded_for_a_full_memcached_server(kvferry, memcached, wire):
    admin = AdminPort()
    server = kvferry(pool("main", [memcached("-M", "-m", "2").port], timeout=0) + "kvferry:\n" + admin.settings)
    client = wire(server.port("main"))
    assert any(client.ask_line(b"set k%d 0 0 50000\r\n%s\r\n" % (number, b"x" * 50_000)).startswith(b"SERVER_ERROR")
               for number in range(200))
    assert admin.json("stats.json")["backends"][0]["last_refusal"] == "OOM"


def test_a_short_burst_stays_visible_in_the_charts(page, kvferry, memcached, wire):
    admin = AdminPort()
    server = kvferry(pool("main", [memcached().port], timeout=0) + "kvferry:\n" + admin.settings)
    client = Strings(wire(server.port("main")))
    assert client.set("a", b"x")
    page.driver.get(admin.url)
    page.wait(lambda: any(readout(page, "memory")), "the page has two readings")
    assert client.get("a") == b"x"
    page.wait(lambda: readout(page, "hit-rate") == [100], "the read is counted")
    page.wait(lambda: page.texts("#hit-rate b") == ["–"], "the burst is over")
    assert all(page.run(INKED_PIXELS, "#%s canvas" % chart) > 5 for chart in ("hit-rate", "latency"))
    assert "No reads since" in page.text("#hit-rate") and "Nothing served since" in page.text("#latency")
    save_screens(page, "burst")


def test_each_pool_shows_its_own_hottest_and_biggest_keys(page, kvferry, memcached, wire):
    admin, backend = AdminPort(), memcached()
    server = kvferry(pool("busy", [backend.port], timeout=0) + pool("quiet", [backend.port], timeout=0)
                     + "kvferry:\n  hot_keys: { sampling: 1 }\n  expose_keys: true\n" + admin.settings)
    busy, quiet = Strings(wire(server.port("busy"))), Strings(wire(server.port("quiet")))
    with traffic(lambda: [quiet.set("cart:42", b"x" * 2000), *(busy.set("page:%d" % (n % 12), b"x" * 4000) for n in range(36))]):
        page.driver.get(admin.url)
        for section in ("#hot-keys", "#big-keys"):
            page.wait(lambda: len(page.rows(section)) > 1 and "cart:42" in page.rows(section), section + " has both pools")
            assert page.texts(section + " tbody th") == ["busy", "quiet"]
        assert page.rows("#hot-keys")["cart:42"]["Share of pool"] == "100%"
        page.run("document.querySelector('#hot-keys tbody:last-child button').lastElementChild.click()")
        page.wait_text("#explanation code", "cart:42")
        save_screens(page, "pools-keys")
        assert [key["pool"] for key in admin.json("hotkeys?count=2")["keys"]] == ["busy"] * 2
    assert admin.request("hotkeys?per=server")[::2] == (400, "write per=pool, or leave it out\n")


def test_a_key_that_was_sampled_once_has_no_rate(page, kvferry, redis_wire):
    admin = AdminPort()
    server = kvferry(store() + "kvferry:\n  hot_keys: { sampling: 0.01 }\n  expose_keys: true\n" + admin.settings)
    client, numbers = redis_wire(server.port("store")), iter(range(10 ** 9))

    def read_each_key_once():
        client.ask(b"".join(request("GET", "rare:%d" % next(numbers)) for _ in range(100)), b"$-1\r\n" * 100)

    with traffic(read_each_key_once):
        keys = wait_for(lambda: admin.json("hotkeys")["keys"], PATIENCE_SECONDS, "a key is sampled")
        assert all(key["samples"] == 1 and key["requests_per_second"] <= 1 for key in keys)
        page.driver.get(admin.url)
        rows = page.wait(lambda: page.rows("#hot-keys"), "a key is listed")
        assert {(row["Samples"], row["Requests/s"], row["Share of pool"]) for row in rows.values()} == {("1", "–", "–")}
        page.wait_text("#hot-keys", "A rate needs 10 samples")
    with traffic(lambda: [read_each_key_once(), client.ask(request("GET", "hot") * 200, b"$-1\r\n" * 200)]):
        page.wait(lambda: page.rows("#hot-keys").get("hot", {}).get("Requests/s", "–") != "–", "a hot key has a rate")
        save_screens(page, "few-samples")


def test_a_ring_keeps_its_leader_in_view_and_has_one_banner_without_a_majority(page, tmp_path, engine):
    with GrowingRing(tmp_path, engine, "durable") as ring:
        own, second, third = ring.nodes
        address = "127.0.0.1:%d" % free_port()  # The browser reaches no other host.
        own.edit(own.local_host + ":9115", address)
        ring.start_all()
        page.driver.get("http://%s/" % address)
        page.wait_text("#verdict", "healthy")
        ring.kill(third)
        page.wait_text("#banners", "1 of 3 ring nodes cannot serve")
        page.wait(lambda: page.texts("#ring .readout b")[-1] in (name_of(own), name_of(second)), "the ring has a leader")
        save_screens(page, "ring-one-down")
        check_first_screen(page, "#ring .readout", "leader")
        check_first_screen(page, "#ring tbody tr", name_of(third))

        def try_to_write():
            with contextlib.suppress(OSError, AssertionError), ring.client(own) as client:
                client.value("SET", "key", 1)

        ring.kill(second)
        with traffic(try_to_write):
            wait_for(lambda: "turns clients away" in own.log(), PATIENCE_SECONDS, "the node turns clients away")
            page.wait(lambda: page.texts("#ring .readout b")[-1] == "no", "the ring has no leader")
            page.wait_text("#banners", "The ring has no majority")
            points = "return JSON.parse(sessionStorage.getItem('kvferry-history-1:/')).length"
            seen = page.run(points)
            page.wait(lambda: page.run(points) > seen + 1, "a whole interval lies within the outage")
            save_screens(page, "ring-no-majority")
            banner, = page.texts("#banners p")
            assert "2 of 3 ring nodes cannot serve" in banner and "reads, writes, updates" in banner
            listener, = page.run("return fetch('stats.json').then((reply) => reply.json())")["listeners"]
            assert listener["connections_rejected"] == 0


def test_a_token_that_cannot_be_sent_does_not_lock_the_tab(page, kvferry):
    admin = AdminPort("secret")
    kvferry(store() + "kvferry:\n" + admin.settings)
    page.driver.get(admin.url)
    page.wait_text("#sign-in", "needs its admin token")
    for token, reason in (("sec\x1bret", "control character"), ("x" * 9000, "Check the token"),
                          ("sec\x00ret", "control character"), ("sec\u200bret", "refused this token"),
                          ("secret\x7f", "control character")):
        page.run("document.querySelector('#token').value = arguments[0];"
                 " document.querySelector('#sign-in').requestSubmit()", token)
        page.wait_text("#sign-in", reason)
        assert page.run("return Object.values(sessionStorage).join('')") == ""
    save_screens(page, "bad-token")
    page.submit("#token", admin.token)
    page.wait_text("#stores", "Embedded store")


def test_a_stale_page_says_so_wherever_it_is_scrolled(page, kvferry):
    admin = AdminPort()
    server = kvferry(store() + "kvferry:\n" + admin.settings)
    page.driver.get(admin.url)
    page.wait(lambda: any(readout(page, "memory")), "the page has figures")
    server.process.freeze()
    try:
        page.wait_text("#banners", "out of date")
        for width, scheme in ((1280, "light"), (390, "dark")):
            page.emulate(width, 600, scheme)
            page.wait(lambda: page.run("scrollTo(0, document.body.scrollHeight); return scrollY > 200"
                                       " && document.elementFromPoint(innerWidth / 2, 20).closest('#banners')"),
                      "the banner is in view at the end of the page")
            save_screenshot(page, "stale-%d" % width, is_whole_page=False)
    finally:
        server.process.thaw()
    page.wait(lambda: page.text("#connection") == "live" and page.text("#banners") == "", "the page is live again")


def test_no_address_breaks_inside_its_port_on_a_phone(page, kvferry, memcached):
    admin, port = AdminPort(), free_port()
    names = ["%s:11211" % "cachesessionsproductioneu"[:length] for length in range(5, 25)]
    kvferry(pool("main", ["127.100.200.250:%d" % port], check_interval="100ms")
            + pool("named", ["%s:1 %s" % (memcached().address, name) for name in names[:1]]
                   + ["127.0.0.1:%d:1 %s" % (free_port(), name) for name in names[1:]]) + "kvferry:\n" + admin.settings)
    page.driver.get(admin.url)
    page.wait_text("#pools", "cannot connect")
    page.submit("#key", "a")
    page.wait_text("#explanation", "127.100.200.250")
    check_phone_layout(page, "addresses")
    for width in (390, 360):
        page.emulate(width, 800)
        parts = page.run(ADDRESS_PARTS)
        assert [":%d" % port, False] in parts and [text for text, is_broken in parts if is_broken] == []
