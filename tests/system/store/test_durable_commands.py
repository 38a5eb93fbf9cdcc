"""The commands of a durable store: they answer as those of the embedded store, redis-server and memcached do."""

import random
import threading

import pytest
from support.key_requests import MISTAKES, random_request, replies_to

from support import binary, differential
from support.durable import PATIENCE_SECONDS, connect, durable_pool, info, pipeline
from support.kvferry import Kvferry, store
from support.memcached import Memcached
from support.process import wait_for
from support.redis import RedisWire, ReplyError, bulk, recorded_replies, request, words_of
from support.wire import Wire, storage, value_reply

PATIENT = {"seconds": PATIENCE_SECONDS}
BIG = bytes(range(256)) * 3000  # It arrives and leaves in parts.
SCRIPT = """
function mcp_config_pools() return mcp.named_pool("data") end
function mcp_config_routes(pool)
  local generator = mcp.funcgen_new()
  local handle = generator:new_handle(pool)
  generator:ready({ n = "all", f = function(rctx) return function(req) return rctx:enqueue_and_wait(req, handle) end end })
  mcp.attach(mcp.CMD_ANY_STORAGE, generator)
end
"""
PROCESS = """kvferry:
  workers: 2
  lua: { file: %s, listen: 127.0.0.1:0 }
  routes:
   - { name: to_redis, listen: 127.0.0.1:0, protocol: redis, default: data }
   - { name: to_memcached, listen: 127.0.0.1:0, default: data }
"""


@pytest.fixture(name="server", scope="module")
def fixture_server(io, tmp_path_factory):
    folder = tmp_path_factory.mktemp("durable")
    (folder / "routes.lua").write_text(SCRIPT)
    pools = durable_pool(folder / "data", durable_fsync="everysec", durable_memory="8mb") + store("cache")
    server = Kvferry(folder, pools + PROCESS % (folder / "routes.lua"), io)
    yield server
    server.stop()


@pytest.fixture(name="client")
def fixture_client(server):
    with connect(server, "data") as client:
        assert client.value("FLUSHALL") == b"OK"
        yield client


@pytest.fixture(name="text")
def fixture_text(server, client):  # pylint: disable=unused-argument
    with Wire(server.port("data"), **PATIENT) as text:
        yield text


def stats_of(text: Wire, words: bytes = b"stats") -> dict:
    text.send(words + b"\r\n")
    return dict(line.decode().split()[1:3] for line in iter(text.receive_line, b"END\r\n"))


@pytest.mark.parametrize("version", [2, 3])
def test_the_recorded_replies_of_redis(server, client, version):
    pairs = recorded_replies("replies.txt", version)
    assert len(pairs) > 250
    with RedisWire(server.port("data"), version=version, **PATIENT) as asker:
        replies = replies_to(asker, [words_of(line) for line, _ in pairs])
    assert [(line, reply) for (line, _), reply in zip(pairs, replies)] == list(pairs)
    client.expect_in_step()


def test_random_commands_are_answered_as_by_redis(client, redis_server, redis_wire):
    theirs, chosen = redis_wire(redis_server().port), random.Random(1)
    batches = [[["SET", "a", "text"]] + [line.split() for line in MISTAKES]]
    batches += [[random_request(chosen) for _ in range(200)] + [["DBSIZE"]] for _ in range(15)]
    batches += [[line.split() for line in ("MULTI", "FLUSHDB", "SET a 1", "RENAME a b", "KEYS *", "DBSIZE", "RANDOMKEY", "EXEC")]]
    for batch in batches:
        for words, got, wanted in zip(batch, replies_to(client, batch), replies_to(theirs, batch)):
            assert got == wanted, words


class ComparisonWithoutAccesses(differential.Comparison):
    """A durable store does not record reads, so the flags `h` and `l` of `mg` differ."""

    def is_close(self, first: bytes, second: bytes) -> bool:
        return (first, second) == (b"h1", b"h0") or first[:1] + second[:1] == b"ll" or super().is_close(first, second)


def test_random_commands_are_answered_as_by_memcached(server, client, tmp_path, cleanup):
    theirs = Memcached(tmp_path, "-m", "1024")
    cleanup.add(theirs.stop)
    generator = differential.Generator(1)
    sides = differential.Side("memcached", theirs.port), differential.Side("kvferry", server.port("data"))
    comparison = ComparisonWithoutAccesses(*sides)
    while comparison.count < 8000:
        comparison.step(generator.batch(100))
    assert client.value("DBSIZE") > 0


def test_the_cache_is_another_key_space(server, client, text):
    with connect(server, "store") as cache:
        assert cache.value("MSET", "key", "cached", "other", "cached") == b"OK"
        assert text.ask_line(b"stats reset\r\n") == b"RESET\r\n"
        assert pipeline(client, [("GET", "key"), ("SET", "key", "kept", "EX", 1000), ("DBSIZE",)]) == [None, b"OK", 1]
        assert (info(client)["db0"], info(client)["maxmemory_policy"]) == ("keys=1,expires=1,avg_ttl=0", "noeviction")
        stats = stats_of(text)
        assert [stats[name] for name in ("curr_items", "bytes", "get_misses", "durable_fsync")] == ["1", "7", "1", "everysec"]
        assert stats_of(text, b"stats settings")["evictions"] == "off"
        text.ask(b"flush_all\r\nget key\r\n", b"OK\r\nEND\r\n")
        assert pipeline(cache, [("GET", "key"), ("DBSIZE",)]) == [b"cached", 2]
        assert client.value("SET", "key", "kept") == cache.value("FLUSHALL") == b"OK"
        assert client.value("GET", "key") == b"kept"


def test_scans_and_dumps_list_every_key_once(client, text):
    keys = sorted(b"key:%d" % number for number in range(3000))
    assert client.value("MSET", *(word for key in keys for word in (key, "v"))) == b"OK"
    cursor, found = b"0", []
    while not found or cursor != b"0":
        cursor, page = client.value("SCAN", cursor, "COUNT", 500)
        assert int(cursor) < 2 ** 53
        found += page
    assert sorted(found) == client.value("KEYS", "*") == keys
    assert client.value("RANDOMKEY") in keys
    text.ask(b"lru_crawler mgdump all\r\nlru_crawler metadump all\r\n", b"OK\r\n")
    assert sorted(line.split()[1] for line in iter(text.receive_line, b"EN\r\n")) == keys
    text.expect(b"OK\r\n")
    assert sum(b" exp=-1 " in line for line in iter(text.receive_line, b"END\r\n")) == len(keys)


def test_expired_items_are_removed_without_being_read(client):
    pipeline(client, [("SET", number, "v", "PX", 50) for number in range(1000)])
    pipeline(client, [("MULTI",), ("SET", "postponed", "v", "PX", 50), ("PEXPIRE", "postponed", 10 ** 7), ("EXEC",)])
    wait_for(lambda: client.value("DBSIZE") == 1, PATIENCE_SECONDS, "the expired items are removed")
    assert client.value("GET", "postponed") == b"v"


def test_a_command_that_needs_no_value_keeps_it(client, text):
    text.ask(storage("set", "k", b"hello", ttl=10) + b"mg k R30 T0\r\n", b"STORED\r\nHD W\r\n")
    assert pipeline(client, [("EXISTS", "k"), ("TTL", "k"), ("GET", "k")]) == [1, -1, b"hello"]
    text.ask(b"mg k\r\n", b"HD Z\r\n")


def test_the_memory_of_one_request_is_limited(client, text):
    assert client.value("SET", "big", BIG) == b"OK"
    assert b"name fewer keys" in text.ask_line(b"get" + b" big" * 400 + b"\r\n")
    assert "name fewer keys" in str(pipeline(client, [("MULTI",), ("SETRANGE", "big", 0, "x"),
                                                      *[("COPY", "big", "copy%d" % n) for n in range(500)], ("EXEC",)])[-1])
    assert client.value("GET", "big") == BIG


def test_expiry_goes_on_after_large_items_whose_time_was_postponed(client):
    postponed = [words for key in range(8) for words in (("SET", key, BIG, "PX", 50), ("PEXPIRE", key, 10 ** 7))]
    pipeline(client, [("MULTI",), *postponed, ("SET", "short", "v", "PX", 51), ("EXEC",)])
    wait_for(lambda: client.value("DBSIZE") == 8, PATIENCE_SECONDS, "the expired item is removed")


def test_leases_are_kept_between_commands(text):
    text.ask(b"mg lease N0\r\nmg lease\r\n", b"HD W\r\nHD Z\r\n")
    text.ask(b"ms lease 1\r\nv\r\nmd lease I\r\nmg lease v\r\nmg lease v\r\n", b"HD\r\nHD\r\nVA 1 X W\r\nv\r\nVA 1 Z X\r\nv\r\n")
    text.ask(b"ms same 1 E7\r\na\r\nms same 1 E7\r\nb\r\nmg same v c\r\n", b"HD\r\nHD\r\nVA 1 c7\r\nb\r\n")


@pytest.mark.parametrize("change", [[("SET", "k", "1")], [("DEL", "k")], [("FLUSHALL",)],
                                    [("EXPIRE", "k", 1000), ("PERSIST", "k")],
                                    [("SET", "absent", "1"), ("DEL", "absent")], []])
def test_a_transaction_runs_only_if_its_watched_keys_are_unchanged(server, client, change):
    assert pipeline(client, [("SET", "k", "1"), ("WATCH", "k"), ("WATCH", "absent")]) == [b"OK"] * 3
    with connect(server, "data") as other:
        pipeline(other, [("SET", "unwatched", "1"), *change])
    assert pipeline(client, [("MULTI",), ("INCR", "n"), ("EXEC",)])[-1] == (None if change else [1])


def test_messages_are_published_with_their_transaction(server, client):
    with connect(server, "data") as subscriber:
        assert subscriber.value("SUBSCRIBE", "news") == [b"subscribe", b"news", 1]
        assert client.value("PUBLISH", "news", "one") == 1
        block = [("MULTI",), ("INCR", "n"), ("PUBLISH", "news", "two"), ("INCR", "n"), ("EXEC",)]
        assert pipeline(client, block)[-1] == [1, 1, 2]
        subscriber.expect(request("message", "news", "one") + request("message", "news", "two"))


def test_large_values_and_the_binary_protocol(server, client, text):
    text.ask(storage("set", "text", BIG, flags=3), b"STORED\r\n")
    with binary.BinaryClient(server.port("data"), **PATIENT) as packets:
        assert packets.ask_packet(binary.storage("set", b"a key", BIG)).status == 0
        assert packets.call("get", b"text").value == BIG
    assert client.value("MGET", "text", "a key") == [BIG, BIG]
    text.ask(b"get text none text\r\n", value_reply("text", BIG, 3) * 2 + b"END\r\n")


def test_a_value_that_is_refused_or_abandoned_leaves_the_old_one(server, client, text):
    assert client.value("SET", "key", "old") == b"OK"
    for size in (2 ** 25 - 1, 2 ** 25 + 1):
        text.ask(storage("set", "key", b"x" * size), b"SERVER_ERROR object too large for cache\r\n")
        assert isinstance(client.value("MSET", "other", "new", "key", b"x" * size), ReplyError)
    with Wire(server.port("data")) as leaver:
        leaver.send(storage("set", "key", BIG)[:-1000])
    assert client.value("MGET", "key", "other") == [b"old", None]


def test_a_client_that_does_not_read_holds_back_only_itself(server, client, text):
    assert client.value("SET", "big", BIG) == b"OK"
    count = 150
    text.send(b"get big\r\n" * count + storage("set", "big", b"last") + b"lru_crawler mgdump all\r\n")
    text.expect(value_reply("big", BIG) + b"END\r\n")
    # Each round trip would let the store run a further window of gets, and there are about 25 of those.
    assert {client.value("STRLEN", "big") for _ in range(200)} == {len(BIG)}
    for _ in range(count - 1):
        text.expect(value_reply("big", BIG) + b"END\r\n")
    text.expect(b"STORED\r\nOK\r\nmg big\r\nEN\r\n")
    assert client.value("SET", "big", BIG) == b"OK"
    with Wire(server.port("data")) as leaver:
        leaver.send(b"get big\r\n" * count)
        leaver.receive_line()
        leaver.reset()
    client.expect_in_step()


def test_concurrent_increments_are_exact(server, client):
    def count():
        with connect(server, "data") as counter:
            for _ in range(20):
                values = pipeline(counter, [("INCR", "n")] * 25)
                assert values == sorted(set(values))
    threads = [threading.Thread(target=count) for _ in range(4)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert client.value("GET", "n") == b"2000"


def test_routes_and_scripts_can_name_the_pool(server, client):
    with connect(server, "to_redis") as routed:
        routed.ask(request("SET", "redis", BIG) + request("GET", "redis"), b"+OK\r\n" + bulk(BIG))
        assert pipeline(routed, [("WATCH", "n"), ("MULTI",), ("INCR", "n"), ("EXEC",)])[-1] == [1]
    for name in ("to_memcached", "lua"):
        with Wire(server.port(name), **PATIENT) as routed:
            routed.ask(storage("set", name, BIG), b"STORED\r\n")
            routed.ask(b"get %s n\r\n" % name.encode(), value_reply(name, BIG) + value_reply("n", b"1") + b"END\r\n")
    assert client.value("KEYS", "*") == [b"lua", b"n", b"redis", b"to_memcached"]
