"""A value is too large for a store: a cache or a ring of caches drops the old value, and a store of record keeps it."""

import itertools
import re

import pytest

from support import binary
from support.converging_ring import ConvergingRing
from support.durable import PATIENCE_SECONDS, durable_pool
from support.kvferry import store as cache_pool
from support.process import wait_for
from support.ring import engine_in_turn
from support.wire import storage

LIMIT = "kvferry:\n  store: {item_size_max: 1mb}\n"
LOW_LIMIT = "kvferry:\n  store: {item_size_max: 64kb}\n"
LARGE = b"x" * 1_200_000
OVERWRITES = [("SET", "k", LARGE), ("SET", "k", LARGE, "EX", 60), ("SETEX", "k", 60, LARGE), ("PSETEX", "k", 60_000, LARGE),
              ("MSET", "k", "small", "other", LARGE), ("EVAL", "return redis.call('SET', KEYS[1], ARGV[1])", 1, "k", LARGE)]
UPDATES = [("SET", "k", LARGE, "XX"), ("SET", "k", LARGE, "GET"), ("APPEND", "k", LARGE), ("SETRANGE", "k", len(LARGE), "x")]


def value_after_refusal(client, words):
    assert client.value("SET", "k", "old") == b"OK"
    assert "item_size_max" in str(client.value(*words)), words[0]
    return client.value("GET", "k")


@pytest.mark.parametrize("database", [0, 3])
@pytest.mark.parametrize("is_cache", [True, False], ids=["cache", "durable"])
def test_only_a_cache_drops_a_value_that_its_client_has_replaced(kvferry, redis_wire, tmp_path, is_cache, database):
    server = kvferry(LIMIT + (cache_pool() if is_cache else durable_pool(tmp_path / "data")))
    client = redis_wire(server.port())
    assert client.value("SELECT", database) == b"OK"
    assert {value_after_refusal(client, words) for words in OVERWRITES} == {None if is_cache else b"old"}
    assert {value_after_refusal(client, words) for words in UPDATES} == {b"old"}
    wait_for(lambda: re.search("warning .*item_size_max", server.log()), PATIENCE_SECONDS, "the log warns")


def requests_above_the_limit(size: int) -> tuple:
    """Returns overwrites of `k`, and other writes."""
    huge = b"x" * size
    many = [word for number in range(size // 50_000) for word in ("page:%d" % number, huge[:50_000])]
    return ([("SET", "k", huge), ("set", "k", huge, "EX", 60), ("SETEX", "k", 60, huge),
             ("MSET", "other", huge, "k", ""), ("MSET", *many, "k", 1)],
            [("SET", "k", huge, "NX"), ("APPEND", "k", huge), ("MSETNX", "k", huge),
             ("SET", "k" + "x" * 5000, huge), ("MSET", "other", "k", "a", huge)])


def value_after_discard(client, words):
    assert client.value("SET", "k", "old") == b"OK"
    assert "size limit" in str(client.value(*words)), words[:2]
    return client.value("GET", "k")


@pytest.mark.parametrize("is_cache", [True, False], ids=["cache", "durable"])
def test_a_request_above_the_limit_has_the_same_effect(kvferry, redis_wire, tmp_path, is_cache):
    client = redis_wire(kvferry(LOW_LIMIT + (cache_pool() if is_cache else durable_pool(tmp_path / "data"))).port())
    overwrites, others = requests_above_the_limit(2_300_000)
    assert client.value("SELECT", 3) == b"OK"
    assert {value_after_discard(client, words) for words in overwrites} == {None if is_cache else b"old"}
    assert {value_after_discard(client, words) for words in others} == {b"old"}


def test_such_a_request_deletes_only_what_its_client_may_write(kvferry, redis_wire):
    users = "  users: ['user default on >d ~* +@all', 'user app on >a ~own:* +set']\n"
    port = kvferry(LOW_LIMIT + users + cache_pool().replace("127.0.0.1:0", "{address: '127.0.0.1:0', protocol: redis}")).port()
    owner, app, huge = redis_wire(port, "d"), redis_wire(port, "app", "a"), b"x" * 2_300_000
    assert owner.value("MSET", "k", "old", "own:k", "old") == b"OK"
    assert "NOPERM" in str(app.value("SET", "k", huge)) and "size limit" in str(app.value("SET", "own:k", huge))
    assert owner.value("MGET", "k", "own:k") == [b"old", None]


class LimitedRing(ConvergingRing):
    def config(self, node, **more) -> str:
        return super().config(node, **more).replace("kvferry:\n", LIMIT + "  item_size_max: 2mb\n  memory_limit: 120mb\n")


@pytest.mark.parametrize("kind", ["embedded-redis", "durable-redis"])
def test_every_replica_of_a_ring_does_as_its_store_alone(tmp_path, kind):
    left = None if kind == "embedded-redis" else b"old"
    with LimitedRing(tmp_path, engine_in_turn(0), kind=kind) as ring:
        clients = itertools.cycle([ring.client(node) for node in ring.wait_serving().nodes])
        for words in OVERWRITES:
            assert value_after_refusal(next(clients), words) == left, words[0]
            ring.wait_stored({"k": left})
        assert {value_after_refusal(next(clients), words) for words in UPDATES} == {b"old"}
        assert value_after_discard(next(clients), ("SET", "k", LARGE * 18, "EX", 60)) == left
        ring.wait_stored({"k": left})


@pytest.mark.parametrize("kind", ["memcached", "embedded-memcached"])
def test_every_replica_of_a_ring_for_memcached_clients_drops_the_old_item(tmp_path, kind):
    with LimitedRing(tmp_path, engine_in_turn(1), kind=kind) as ring, ring.wait_serving().strings(ring.nodes[1]) as client:
        for value in (LARGE, LARGE * 2):  # The second is above the listener's limit.
            for request, left in [(storage("set", "k", value), None), (b"ms aw== %d b\r\n%s\r\n" % (len(value), value), None),
                                  (storage("add", "k", value), b"old")]:
                assert client.set("k", b"old") and client.wire.ask_line(request).startswith(b"SERVER_ERROR")
                assert client.get("k") == left
                ring.wait_stored({"k": left})
            with binary.BinaryClient(ring.nodes[0].client_port) as packets:
                assert packets.ask_packet(binary.storage("set", b"k", value)).status != 0
                assert client.get("k") is None
            ring.wait_stored({"k": None})
