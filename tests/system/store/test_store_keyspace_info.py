"""INFO keyspace of the embedded store counts keys and expiring keys as a Redis server does."""

import random
import re

from support.kvferry import store
from support.process import wait_for


def counts(client) -> tuple:
    found = re.search(rb"db0:keys=(\d+),expires=(\d+),", client.command("INFO", "keyspace"))
    return (int(found[1]), int(found[2])) if found else (0, 0)


def test_the_counts_follow_every_kind_of_write(kvferry, redis_server, redis_wire):
    ours, theirs = redis_wire(kvferry(store()).port()), redis_wire(redis_server().port)
    chooser = random.Random(1)
    for step in range(1500):
        key, other = chooser.sample("abcdef", 2)
        value = "1" * chooser.choice([1, 2, 5, 6, 9, 20_000])
        command = ("FLUSHALL",) if step % 100 == 99 else chooser.choice([
            ("SET", key, value), ("SET", key, value, "EX", 5000), ("SET", key, value, "PX", 5_000_123),
            ("SET", key, value, "KEEPTTL"), ("EXPIRE", key, 5000), ("PEXPIRE", key, 5_000_123), ("PERSIST", key),
            ("GETEX", key, "EX", 5000), ("GETEX", key, "PERSIST"),
            ("APPEND", key, "1"), ("INCR", key), ("DEL", key), ("RENAME", key, other), ("COPY", key, other, "REPLACE")])
        ours.command(*command)
        theirs.command(*command)
        assert counts(ours) == counts(theirs), (step, command[0])


def test_expired_and_evicted_keys_are_no_longer_counted(kvferry, redis_wire):
    client = redis_wire(kvferry(store(memory="8mb")).port())
    client.command("SET", "brief", "v", "PX", 1)
    wait_for(lambda: client.value("GET", "brief") is None, 10, "the key has expired")
    assert counts(client) == (0, 0)
    for number in range(600):
        client.command("SET", number, "x" * 30_000, "EX", 5000)
    keys, expires = counts(client)
    assert 0 < keys == expires < 600
