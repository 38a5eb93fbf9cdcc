"""Clients of Redis on the embedded store: replies as recorded from redis-server, and the same keys for memcached's clients."""

import pytest

from support.kvferry import store
from support.process import wait_for
from support.redis import bulk, recorded_replies, request, words_of

AUTO = store("auto")
# Listeners that also understand inline requests are for Redis alone.
ONLY = """only:
  dialect: kvferry
  protocol: store
  listen:
   - { address: 127.0.0.1:0, protocol: redis }
"""


def start_only(kvferry):
    """A store for clients of Redis alone; gives its port."""
    return kvferry(ONLY).port()


def check(pairs, replies):
    wrong = [(line, wanted, got) for (line, wanted), got in zip(pairs, replies) if got != wanted]
    assert not wrong, "%d differ: %s" % (len(wrong), "\n".join("%s: wanted %r, got %r" % each for each in wrong[:10]))
    assert len(pairs) > 250


@pytest.mark.parametrize("version", [2, 3])
class TestRecordedReplies:
    def test_one_by_one(self, kvferry, redis_wire, version):
        client = redis_wire(kvferry(AUTO).port(), version=version)
        pairs = recorded_replies("replies.txt", version)
        check(pairs, [client.command(*words_of(line)) for line, _ in pairs])
        client.expect_in_step()

    def test_byte_by_byte(self, kvferry, redis_wire, version):
        client = redis_wire(kvferry(AUTO).port(), version=version)
        pairs = recorded_replies("replies.txt", version)
        replies = []
        for line, _ in pairs:
            for byte in request(*words_of(line)):
                client.send(bytes([byte]))
            replies.append(client.receive_reply())
        check(pairs, replies)
        client.expect_in_step()

    def test_pipelined(self, kvferry, redis_wire, version):
        client = redis_wire(kvferry(AUTO).port(), version=version)
        pairs = recorded_replies("replies.txt", version)
        client.send(b"".join(request(*words_of(line)) for line, _ in pairs))
        check(pairs, [client.receive_reply() for _ in pairs])
        client.expect_in_step()

    def test_inline(self, kvferry, redis_wire, version):
        client = redis_wire(start_only(kvferry), version=version)
        pairs = recorded_replies("replies.txt", version)
        client.send(b"".join(line.encode() + b"\r\n" for line, _ in pairs))
        check(pairs, [client.receive_reply() for _ in pairs])
        client.expect_in_step()


def test_both_kinds_of_clients_see_the_same_keys(kvferry, redis_wire, wire):
    port = kvferry(AUTO).port()
    redis, memcached = redis_wire(port), wire(port)
    redis.ask(request("SET", "from:redis", "one\r\ntwo"), b"+OK\r\n")
    memcached.ask(b"get from:redis\r\n", b"VALUE from:redis 0 8\r\none\r\ntwo\r\nEND\r\n")
    memcached.ask(b"set from:memcached 5 100 3\r\nabc\r\n", b"STORED\r\n")
    redis.ask(request("GET", "from:memcached"), bulk(b"abc"))
    assert 95 < redis.value("TTL", "from:memcached") <= 101
    memcached.ask(b"set n 0 0 1\r\n5\r\n", b"STORED\r\n")
    redis.ask(request("INCRBY", "n", 10), b":15\r\n")
    memcached.ask(b"incr n 1\r\n", b"16\r\n")
    redis.ask(request("APPEND", "n", "!"), b":3\r\n")
    memcached.ask(b"append n 0 0 1\r\n?\r\n", b"STORED\r\n")
    redis.ask(request("MGET", "n", "nothing"), b"*2\r\n" + bulk(b"16!?") + b"$-1\r\n")
    redis.ask(request("DEL", "n"), b":1\r\n")
    memcached.ask(b"get n\r\n", b"END\r\n")
    memcached.ask(b"delete from:redis\r\n", b"DELETED\r\n")
    redis.ask(request("EXISTS", "from:redis", "from:memcached"), b":1\r\n")
    redis.ask(request("EXPIRE", "from:memcached", -1), b":1\r\n")
    memcached.ask(b"get from:memcached\r\n", b"END\r\n")
    redis.ask(request("FLUSHALL"), b"+OK\r\n")
    memcached.expect_in_step()


def test_a_key_ends_at_its_time(kvferry, redis_wire):
    client = redis_wire(kvferry(AUTO).port())
    client.ask(request("SET", "k", "v", "PX", 300) + request("GET", "k"), b"+OK\r\n" + bulk(b"v"))
    wait_for(lambda: client.command("GET", "k") == b"$-1\r\n", 10, "the key has expired")
