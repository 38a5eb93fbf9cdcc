"""SCAN works for clients that hold its cursor in a double."""

import pytest

from support.kvferry import pool, store

KEYS = {b"%d:key" % number for number in range(2000)}


@pytest.mark.parametrize("target", ["pool", "store"])
def test_cursors_stay_below_two_to_the_53(kvferry, redis_server, redis_wire, target):
    # A large store has many shards, and the shard is part of the cursor.
    config = store(memory="8gb") if target == "store" else pool("main", [redis_server().port for _ in range(3)], protocol="redis")
    client = redis_wire(kvferry(config).port())
    assert client.value("MSET", *(word for key in KEYS for word in (key, 1))) == b"OK"
    cursor, seen = 0, set()
    while True:
        text, keys = client.value("SCAN", cursor, "COUNT", 50)
        seen.update(keys)
        cursor = int(text)
        assert cursor < 2 ** 53
        if cursor == 0:
            break
    assert seen == KEYS
