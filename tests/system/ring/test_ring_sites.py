"""Both sites of a ring keep serving across a slow link, as docs/datacenters.md promises."""

import os
import time

import pytest

from support.converging_ring import SILENCE_SECONDS, name_of
from support.distant_sites import TWO_SITES, DistantSites, needs_link
from support.growing_ring import GrowingRing
from support.kvferry import run
from support.next_step import type_commands, wait_step
from support.redis import ReplyError, request, value_of
from support.ring import engine_in_turn
from support.serial_history import STORE_FORMS, STRINGS, SerialClient, SerialWorkload
from support.trial_node import init_ring
from support.trial_ring import CONSOLE_PORT

ORDERED = ["--order-remote-writes"]
FETCHED = 'kvferry_ring_repaired_keys_total{cause="write"}'
LAG = 'kvferry_ring_datacenter_lag_seconds{datacenter="dc2"}'
BUCKET = "redis.call('HINCRBY', KEYS[1], 'n', 1) return redis.call('PEXPIRE', KEYS[1], ARGV[1])"
COUNTER = "redis.call('INCR', KEYS[1]) return redis.call(string.upper('pexpire'), KEYS[1], ARGV[1])"
WRITES = [*(command for command in STRINGS if command.split()[0] not in ("GET", "MGET", "EXISTS")),
          "EXPIRE s0 900", "EXPIRE n 900"]


def on_stores(*usual):
    """Only `./test --all` runs the other stores."""
    return pytest.mark.parametrize("store", [pytest.param(store, marks=[] if store in usual else pytest.mark.slow)
                                             for store in ("durable", "redis", "memory")])


def sites(folder, store, **options) -> DistantSites:
    return DistantSites(folder, engine_in_turn(len(store) // 2), store, **options)


def unordered(ring):
    for node in ring.nodes:
        node.edit("  convergence: on\n", "  convergence: on\n  order_remote_writes: false\n")
    return ring


def pipeline(client, *commands) -> list:
    client.send(b"".join(request(*words) for words in commands))
    replies = [value_of(client.receive_reply()) for _ in commands]
    assert not any(isinstance(reply, ReplyError) for reply in replies), replies
    return replies


def renewals(store: str, life_ms: int) -> list:
    """Returns the commands of rate limiters and sliding sessions."""
    commands = [("INCR", "rate"), ("PEXPIRE", "rate", life_ms), ("APPEND", "session", "x"), ("GETEX", "session", "PX", life_ms),
                ("EVAL", COUNTER, 1, "scripted", life_ms)]
    if store == "redis":
        commands += [("ZINCRBY", "window", 1, "user"), ("PEXPIRE", "window", life_ms), ("EVAL", BUCKET, 1, "bucket", life_ms)]
    return commands


@needs_link
@on_stores("durable", "redis")
def test_the_renewal_of_nearly_expired_keys_makes_no_follower_fetch_them(tmp_path, store):
    with sites(tmp_path, store) as ring, ring.start_all().client(ring.near[0]) as near, ring.client(ring.far[1]) as far:
        for count in range(1, 11):
            pipeline(near, *renewals(store, 30), *renewals(store, 90))
            assert pipeline(far, ("INCR", "visits"), ("GET", "visits")) == [count, b"%d" % count]
        pipeline(near, *renewals(store, 90), *renewals(store, 900_000), ("SET", "end", 1))
        ring.wait_far("end", b"1")
        reads = [("MGET", "rate", "session", "scripted"), ("PEXPIRETIME", "rate"), ("PEXPIRETIME", "bucket")]
        reads += [("ZSCORE", "window", "user"), ("HGETALL", "bucket")] if store == "redis" else []
        assert pipeline(far, *reads) == pipeline(near, *reads)
        assert [ring.metric(node, FETCHED) for node in ring.nodes] == [0] * len(ring.nodes)

        pipeline(near, ("MULTI",), ("SET", "large", "x" * 100_000, "PX", 90), ("EXPIRE", "large", 900), ("EXEC",))
        ring.wait_far("large", b"x" * 100_000)


@needs_link
@on_stores("durable")
def test_a_site_reads_while_it_catches_up_and_status_shows_its_lag(tmp_path, store):
    with unordered(sites(tmp_path, store)) as ring, ring.start_all().client(ring.near[0]) as near, \
            ring.client(ring.far[0]) as far:
        ring.write(ring.near[0], {"price": 5})
        ring.wait_far("price", b"5")
        assert "lag: dc2 is 0." in ring.status(ring.far[0]).stdout
        ring.cut()
        time.sleep(SILENCE_SECONDS)
        value = os.urandom(500_000)
        for number in range(150):  # The log's tail cannot hold these.
            pipeline(near, ("SET", "page:%d" % (number % 30), value))
        ring.link.rate = 1_000_000
        ring.network.heal()

        def are_all_copying():
            assert far.value("GET", "price") == b"5"
            return all("cannot continue this replica" in node.log() for node in ring.far)
        ring.wait(are_all_copying, "the distant replicas copy")
        assert [each["copy_cause"] for each in ring.report(ring.far[0])["ranges"]] == ["behind"]
        ring.link.rate = 400_000
        ring.wait(lambda: ring.metric(ring.far[0], "kvferry_ring_range_copying") == len(ring.far), "all know that they copy")
        for node in ring.near:  # The connections return one by one, and without a majority the error rightly names no copy.
            ring.wait_state(node, "serving", seen_by=ring.far[:1])
        assert "catching up" in str(far.value("INCR", "visits"))
        assert pipeline(far, ("GET", "price"), ("SET", "local", 1)) == [b"5", b"OK"]
        ring.wait(lambda: ring.metric(ring.near[1], LAG) > 5, "the lag shows")
        assert "check the link" in ring.status(ring.near[1]).stdout

        ring.link.rate = 0
        ring.wait_far("page:7", value)
        assert far.value("INCR", "visits") == 1


@needs_link
@on_stores("redis")
def test_a_write_crosses_the_link_once_even_after_the_relay_has_died(tmp_path, store):
    with sites(tmp_path, store, round_trip=0.02) as ring, ring.start_all().client(ring.near[0]) as near:
        def copies(value: bytes) -> float:
            ring.insist(ring.far[2], "INCR", "visits")
            before = ring.link.sent[0]
            pipeline(near, *(("SET", "page:%d" % number, value) for number in range(100)))
            ring.wait(lambda: ring.ask(ring.far[2], "GET", "page:99") == value, "the writes have arrived")
            ring.insist(ring.far[2], "INCR", "visits")
            return (ring.link.sent[0] - before) / 100 / len(value)
        assert copies(os.urandom(20_000)) < 1.5
        ring.take_down(ring.far[0])
        with ring.client(ring.far[2]) as far:
            for _ in range(30):  # These round trips outlast the silence after which the relay changes.
                pipeline(far, ("INCR", "visits"))
        assert copies(os.urandom(20_000)) < 1.5


@needs_link
@on_stores("durable")
def test_a_message_waits_for_another_site_only_if_that_has_subscribers(tmp_path, store):
    with sites(tmp_path, store, round_trip=0.2) as ring, ring.start_all().client(ring.near[0]) as near:
        def beats_the_link():
            began = time.monotonic()
            return near.value("PUBLISH", "news", "unheard") == 0 and time.monotonic() - began < ring.round_trip
        ring.wait(beats_the_link, "a reply comes before any could have crossed the link")
        with ring.client(ring.far[1]) as first, ring.client(ring.far[2]) as second:
            first.value("SUBSCRIBE", "results")
            near.value("PUBLISH", "results", "done")
            assert value_of(first.receive_reply()) == [b"message", b"results", b"done"]
            ring.wait(lambda: near.value("PUBLISH", "results", "again") == 1, "the subscriber counts")
            second.value("PSUBSCRIBE", "res*")
            assert near.value("PUBLISH", "results", "both") == 2


@needs_link
@on_stores("durable")
def test_ordered_writes_of_both_sites_are_serializable_through_faults(tmp_path, store):
    with sites(tmp_path, store, round_trip=0.04, options=ORDERED) as ring:
        near, far = ring.start_all().near[1], ring.far[1]
        for key in ("session:%d" % number for number in range(5)):
            ring.write(near, {key: "old"})
            assert (ring.ask(far, "DEL", key), ring.ask(near, "EXPIRE", key, 900), ring.ask(far, "GET", key)) == (1, 0, None)

        clients = [ring.serial_client(near, "DC_EACH_SAFE_QUORUM", STRINGS)]
        clients += [SerialClient(lambda node=node: ring.client(node), WRITES, name_of(node)) for node in (near, far, ring.far[2])]
        with SerialWorkload(clients, STORE_FORMS, pause_seconds=0.02) as history, history.disturbed():
            history.wait_successes(10)
            ring.crash(ring.far[0])
            history.wait_successes(10)
            ring.start_all([ring.far[0]])
            ring.cut()
            assert isinstance(ring.ask(far, "SET", "during", "the cut"), ReplyError)
            assert ring.ask(far, "GET", "session:0") is None
            history.wait_successes(10, clients[1:2])
            ring.network.heal()
            for target in ("dc2", "dc1"):
                ring.wait_healthy().operate(far, "failover", target)
                history.wait_successes(10)
        history.check()


@needs_link
@on_stores("durable")
def test_a_force_gives_up_a_site_that_has_only_just_stopped_but_none_that_runs(tmp_path, store):
    with sites(tmp_path, store) as ring:
        far = ring.start_all().far[0]
        assert "warning" not in ring.operate(far, "failover", "--force", "dc2")
        assert ring.wait_healthy().ask(ring.near[0], "INCR", "orders") == 1
        ring.cut()
        ring.crash(*ring.far)
        assert "warning: writes that dc2 acknowledged" in ring.operate(ring.near[0], "failover", "--force", "dc1")
        assert ring.insist(ring.near[1], "INCR", "orders") == 2


@on_stores("redis")
def test_the_commands_of_status_remove_a_lost_site_and_a_new_one_joins_after_a_failover(tmp_path, store):
    with GrowingRing(tmp_path, engine_in_turn(0), store, TWO_SITES) as ring:
        lost, survivor = ring.start_all().nodes[:3], ring.nodes[3]
        assert ring.ask(survivor, "INCR", "orders") == 1
        ring.operate(survivor, "failover", "dc2")
        for node in lost:
            ring.take_down(node)
        type_commands(wait_step(ring, "%s:%d" % (survivor.local_host, CONSOLE_PORT), "remove"))
        del ring.nodes[:3]
        ring.plan([], "--ordering-datacenter", "dc2", *(word for node in lost for word in ("--remove", node.peer_host)))
        ring.grow("a:dc3")
        assert ring.insist(ring.nodes[-1], "INCR", "orders") == 2


def test_status_warns_until_all_nodes_order_remote_writes(tmp_path):
    with GrowingRing(tmp_path, engine_in_turn(0), "durable", ["a:dc1", "a:dc2"]) as ring:
        def warnings(node):
            return [line for line in ring.operate(node, "status").splitlines() if "lacks order_remote_writes" in line]

        def add_setting(node):
            ring.shut_down(node)
            node.edit("order_remote_writes: false", "order_remote_writes: true")
            ring.start_all([node])

        near, far = unordered(ring).start_all().nodes
        assert warnings(near) == warnings(far) == []
        add_setting(far)
        for node in ring.nodes:
            warning, = ring.wait(lambda node=node: warnings(node), "status warns")
            assert warning.startswith("warning: " + name_of(near))
        add_setting(near)
        assert warnings(near) == warnings(far) == []


def test_init_says_which_layout_it_has_written(tmp_path):
    hosts = ["10.0.1.2:a:dc1", "10.0.6.2:a:dc2"]
    assert "dc1 orders" not in init_ring(tmp_path / "one", hosts[0])
    assert "dc1 orders all writes" in init_ring(tmp_path / "bare", *hosts)
    (tmp_path / "bare/shared.yml").write_text("ring:\n  order_remote_writes: false\n")
    assert "SET and DEL stay local" in init_ring(tmp_path / "local", "--from", tmp_path / "bare")
    assert "remove that setting" in run("ring", "init", "--update", tmp_path / "bare", *ORDERED).stderr
    assert "dc1 orders all writes" in init_ring(tmp_path / "ordered", "--from", tmp_path / "one", *ORDERED, hosts[1])
    assert "dc1 orders all writes" in init_ring(tmp_path / "kept", "--from", tmp_path / "ordered", "10.0.7.2:b:dc2")
    refused = run("ring", "init", "--out", tmp_path / "none", *ORDERED, "--ordering-datacenter", "local", *hosts)
    assert refused.returncode != 0 and "other than 'local'" in refused.stderr
