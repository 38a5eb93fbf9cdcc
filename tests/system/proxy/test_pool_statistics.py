"""What a proxy reports about its pools, and what reporting costs."""

import json
import urllib.request

from support.kvferry import pool, store
from support.ports import free_port
from support.process import IS_SANITIZED, wait_idle
from support.wire import storage

ADMIN = "kvferry: {workers: 1, admin: {listen: '127.0.0.1:%d'}}\n"
REQUESTS = [storage("set", "%d-key" % number, b"1") for number in range(6)] + [
    b"get 0-key\r\n", b"get none\r\n", b"gets 1-key 1-key none\r\n", b"get %s\r\n" % b" ".join(b"%d-key" % n for n in range(20)),
    b"mg 0-key v\r\n", b"mg none v q\r\n", b"touch 0-key 0\r\n", b"touch none 0\r\n", b"incr 0-key 1\r\n", b"incr none 1\r\n",
    b"decr none 1\r\n", b"cas 0-key 0 0 1 99999\r\nx\r\n", b"cas none 0 0 1 1\r\nx\r\n", b"add 0-key 0 0 1 noreply\r\nx\r\n",
    b"delete 0-key\r\n", b"delete none\r\n"]
COUNTS = ["cmd_get", "cmd_set", "cmd_touch", "get_hits", "get_misses", "delete_hits", "delete_misses", "incr_hits", "incr_misses",
          "decr_hits", "decr_misses", "cas_hits", "cas_misses", "cas_badval", "touch_hits", "touch_misses"]


def stats_of(client) -> dict:
    client.send(b"stats\r\n")
    return dict(line.decode().split()[1:3] for line in iter(client.receive_line, b"END\r\n"))


def page(port, path) -> bytes:
    with urllib.request.urlopen("http://127.0.0.1:%d%s" % (port, path), timeout=60) as response:
        return response.read()


def test_a_pool_counts_what_its_servers_count(kvferry, memcached, wire):
    servers, admin = [memcached(), memcached()], free_port()
    client = wire(kvferry(ADMIN % admin + pool("main", [each.port for each in servers])).port("main"))
    client.send(b"".join(REQUESTS) + b"mn\r\n")
    list(iter(client.receive_line, b"MN\r\n"))
    ours, theirs = stats_of(client), [stats_of(wire(each.port)) for each in servers]
    assert {name: int(ours[name]) for name in COUNTS} == {name: sum(int(each[name]) for each in theirs) for name in COUNTS}
    assert (ours["get_hits"], ours["get_misses"]) == ("10", "17")
    assert not {"curr_items", "bytes", "limit_maxbytes", "evictions", "get_expired", "slabs_moved"} & set(ours)
    backends = json.loads(page(admin, "/stats.json"))["backends"]
    assert [sum(each[name] for each in backends) for name in ("hits", "misses")] == [10, 17]
    assert page(admin, "/metrics").count(b"\nkvferry_backend_lookups_total{") == 4
    client.ask(b"stats reset\r\n", b"RESET\r\n")
    assert stats_of(client)["cmd_get"] == "0"


def test_the_store_and_the_pools_add_up(kvferry, memcached, wire):
    server = kvferry(pool("main", [memcached().port]) + store())
    for name in ("main", "store"):
        wire(server.port(name)).ask(b"get k\r\n", b"END\r\n")
    stats = stats_of(wire(server.port("main")))
    assert (stats["get_misses"], stats["curr_items"]) == ("2", "0")


def test_a_scrape_of_a_thousand_pools_takes_memory_in_proportion(kvferry, memcached, tmp_path):
    backend, admin = memcached(), free_port()
    server = kvferry(ADMIN % admin + "".join("p%d: {listen: '%s/%d', timeout: 400, servers: ['%s:1']}\n"
                                             % (number, tmp_path, number, backend.address) for number in range(1000)))
    wait_idle(server)
    server.process.reset_peak_rss()
    before = server.process.peak_rss_kb()
    text = page(admin, "/metrics")
    assert text.count(b"\nkvferry_backend_request_duration_seconds_count{") == 1000
    assert len(json.loads(page(admin, "/stats.json"))["listeners"]) == 1000
    assert page(admin, "/metrics").count(b"\n") == text.count(b"\n")
    # The resident memory moves in steps of 2 MiB, and an idle server may just have returned one such step.
    assert IS_SANITIZED or (server.process.peak_rss_kb() - before - 2048) * 1024 <= 3 * len(text)
