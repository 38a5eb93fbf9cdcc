"""The admin routes behind the dashboard: its files, /explain and /ring.json."""

import re
import urllib.parse

import pytest

from support.admin_port import AdministeredRing, AdminPort, traffic
from support.converging_ring import Strings
from support.kvferry import ROOT, pool, run, store
from support.process import wait_for

KEYS = ["key:%d" % number for number in range(30)]
BROWSER_ACCEPTS = "text/html,application/xhtml+xml,*/*;q=0.8"


def paths_of(admin, key) -> list:
    return admin.json("explain?key=" + urllib.parse.quote(key, safe=""))["paths"]


def test_browsers_get_the_page_and_other_clients_the_list_of_routes(kvferry):
    admin = AdminPort()
    kvferry(store() + "kvferry:\n" + admin.settings)
    for headers in ({}, {"Accept": "*/*"}):
        assert admin.request("", **headers)[2].startswith("kvferry admin\n\nGET /  this list\n")
    status, fields, page = admin.request("", Accept=BROWSER_ACCEPTS)
    assert (status, fields.get_content_type()) == (200, "text/html")
    assert page == (ROOT / "src/server/dashboard/web/index.html").read_text()
    policy = fields["Content-Security-Policy"]
    assert policy.startswith("default-src 'none';") and not re.search(r"unsafe|\*|https?:|data:", policy)


def test_only_the_files_need_no_token(kvferry):
    admin = AdminPort("s3cret")
    kvferry(store() + "kvferry:\n" + admin.settings)
    assert admin.request("", Accept=BROWSER_ACCEPTS)[0] == 200
    files = [file for file in (ROOT / "src/server/dashboard/web").iterdir() if file.suffix in (".js", ".css", ".svg")]
    assert files
    for file in files:
        assert admin.request("dashboard/" + file.name)[::2] == (200, file.read_text())
    for path in ("stats.json", "metrics", "ring.json", "topology.json", "explain?key=a", "hotkeys", "bigkeys", "slowlog",
                 "dashboard/", "dashboard/missing.js", "dashboard/../stats.json"):
        assert admin.request(path, Accept=BROWSER_ACCEPTS)[0] == 401, path
    assert admin.request("")[0] == 401
    assert admin.request("dashboard/main.js", method="POST")[0] == 401


def test_explain_agrees_with_the_command_line_and_follows_a_reload(kvferry, memcached):
    admin, ports = AdminPort(), [memcached().port for _ in range(3)]
    server = kvferry(pool("main", ports, hash_tag='"{}"') + "kvferry:\n" + admin.settings)
    keys = [key.encode() for key in KEYS] + [b"a{tag}b", b"\x00\xff &=+%"]
    rows = run("explain", "-c", server.file, "--tsv", "--hex", *[key.hex() for key in keys]).stdout.splitlines()
    assert len(rows) == len(keys)
    for key, row in zip(keys, rows):
        [path] = paths_of(admin, key)
        assert [path["hash"], path["backend"]["label"]] == row.split("\t")[2::2]
    server.write(pool("other", ports[:1]) + "kvferry:\n" + admin.settings)
    assert admin.request("reload", method="POST")[0] == 200
    assert [path["pool"] for path in paths_of(admin, "a")] == ["other"]


@pytest.mark.parametrize("query", ["", "?keys=a", "?key=%4"])
def test_explain_without_a_valid_key_shows_its_usage(kvferry, query):
    admin = AdminPort()
    kvferry(store() + "kvferry:\n" + admin.settings)
    assert admin.request("explain" + query)[::2] == (400, "write /explain?key=KEY, with KEY percent-encoded\n")


@pytest.mark.parametrize("on_down", ["keep", "rehash", "pool"])
def test_explain_names_where_a_key_is_really_written_after_a_failure(kvferry, memcached, wire, on_down):
    admin, failing, healthy, spare = AdminPort(), memcached(), memcached(), memcached()
    gutter = {"gutter": "spare"} if on_down == "pool" else {}
    server = kvferry(pool("main", ["%s:1 failing" % failing.address, "%s:1 healthy" % healthy.address], on_down=on_down, **gutter)
                     + "spare: { protocol: memcache, servers: ['%s:1 spare'] }\n" % spare.address * len(gutter)
                     + "kvferry:\n" + admin.settings)
    client = Strings(wire(server.port("main")))
    key = next(key for key in KEYS if paths_of(admin, key)[0]["backend"]["label"] == "failing")
    failing.kill()
    with traffic(lambda: client.get(key)):
        admin.wait_state("failing", "down" if on_down == "keep" else "ejected")
    label, state, holder = {"keep": ("failing", "down", None), "rehash": ("healthy", "up", healthy),
                            "pool": ("spare", "up", spare)}[on_down]
    wait_for(lambda: paths_of(admin, key)[-1]["backend"]["label"] == label, 20, "the key goes to " + label)
    assert paths_of(admin, key)[-1]["backend"]["state"] == state
    if holder:
        wait_for(lambda: client.set(key, b"x"), 20, "the key is written")
        assert Strings(wire(holder.port)).get(key) == b"x"


def test_explain_follows_routes(kvferry, memcached):
    admin = AdminPort()
    kvferry("main: { protocol: memcache, servers: ['%s:1 one'] }\nlocal: { protocol: store }\n" % memcached().address
            + "kvferry:\n" + admin.settings + "  routes:\n    - name: front\n      listen: 127.0.0.1:0\n"
            + "      map: { 'a:': { failover: { children: [main, local] } } }\n")
    assert [(path["listener"], path["steps"], path["target"]) for path in paths_of(admin, "a:1")] == [
        ("front", 'map "a:" > failover child 1', "backend"), ("front", 'map "a:" > failover child 2', "store")]
    assert [path["target"] for path in paths_of(admin, "b:1")] == ["route"]
    assert admin.json("ring.json") == {"nodes": []}


def test_explain_names_the_nodes_that_hold_a_key(tmp_path, io):
    with AdministeredRing(tmp_path, io, {"dc/a": 2, "dc/b": 1}) as ring:
        first = ring.wait_serving().nodes[0]
        nodes = {node.address: node for node in ring.nodes}
        for key, value in ring.fill(first, 8).items():
            [path] = paths_of(first.admin, key)
            assert [(each["rack"], each["state"]) for each in path["replicas"]] == [("a", "serving"), ("b", "serving")]
            ring.wait_stored({key: value}, [nodes[each["address"]] for each in path["replicas"]])
        assert first.admin.json("stats.json")["ring_now"]["store_pool"] == "dyn_o_mite"
        shown = first.admin.json("ring.json")
        assert {node["address"]: (node["self"], node["share_ppm"]) for node in shown["nodes"]} == {
            node.address: (node is first, share) for node, share in zip(ring.nodes, (500_000, 500_000, 1_000_000))}
        assert {member["address"] for member in shown["report"]["members"]} == set(nodes)
