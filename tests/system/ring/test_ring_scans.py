"""SCAN, KEYS, DBSIZE and RANDOMKEY cover a whole converging ring, also while its nodes fail and change."""

import itertools

import pytest

from support.converging_ring import ConvergingRing
from support.redis import ReplyError
from support.ring import engine_in_turn

RACKS = {"dc/a": 2, "dc/b": 1, "dc/c": 3}
KEYS = sorted(b"key:%d" % number for number in range(300))


def fill(client, keys=KEYS):
    assert client.value("MSET", *(word for key in keys for word in (key, 1))) == b"OK"


def scan(clients, *options, cursor=0, command=("SCAN",)) -> list:
    """Asks each of the clients in turn for the next page."""
    found = []
    for client in itertools.islice(itertools.cycle(clients), 5000):
        page = client.value(*command, cursor, *options)
        assert not isinstance(page, ReplyError), page
        cursor = int(page[0])
        assert cursor < 2 ** 53
        found += page[1]
        if cursor == 0:
            return sorted(found)
    raise AssertionError("the scan does not end")


def assert_lists(client, keys=KEYS):
    assert client.value("KEYS", "*") == keys and client.value("DBSIZE") == len(keys)
    assert set(scan([client], "COUNT", 100)) == set(keys)
    assert client.value("RANDOMKEY") in (keys or [None])


@pytest.mark.parametrize("kind", ["redis", "embedded-redis", "durable-redis"])
def test_every_node_lists_all_keys_until_a_range_has_no_majority(tmp_path, kind):
    with ConvergingRing(tmp_path, engine_in_turn(len(kind)), RACKS, kind) as ring:
        clients = [ring.client(node) for node in ring.wait_serving().nodes]
        for keys in ([], KEYS[:1], KEYS):
            if keys:
                fill(clients[0], keys)
            for client in clients:
                assert_lists(client, keys)
        assert scan(clients, "COUNT", 3) == scan(clients[::-1], "TYPE", "string") == KEYS
        assert scan(clients, "MATCH", "key:?") == clients[0].value("KEYS", "key:?") == [key for key in KEYS if len(key) == 5]
        assert scan(clients, "TYPE", "list") == []
        assert "syntax" in str(clients[0].value("SCAN", 0, "COUNT", 0)) and "invalid cursor" in str(clients[0].value("SCAN", "x"))
        with ring.replica(ring.nodes[0]) as store:
            own = set(scan([store.wire]))
        assert {clients[0].value("RANDOMKEY") in own for _ in range(50)} == {True, False}

        begun = [clients[0].value("SCAN", 0)]
        while not own & set(begun[-1][1]):
            begun.append(clients[0].value("SCAN", begun[-1][0]))
        ring.take_down(ring.nodes[0])
        assert set(scan(clients[1:], cursor=begun[-1][0])).union(*(keys for _, keys in begun)) == set(KEYS)
        assert_lists(clients[1])
        if kind == "redis":
            ring.take_down(ring.nodes[2])
            assert "is known to have all keys" in str(clients[1].value("KEYS", "*"))
            assert_lists(ring.client(ring.nodes[1], "DC_ONE"))


def test_a_replica_that_is_behind_or_emptied_hides_no_key(tmp_path):
    with ConvergingRing(tmp_path, engine_in_turn(0)) as ring:
        first, _, last = ring.wait_serving().nodes
        ring.take_down(last)
        fill(ring.client(first))
        ring.start(last)
        client = ring.client(last)
        assert_lists(client)
        ring.wait_serving()
        cursor, keys = client.value("SCAN", 0, "COUNT", 150)
        ring.empty_store(last)
        assert_lists(client)
        ring.wait_serving()
        assert set(keys + scan([client], cursor=cursor)) == set(KEYS)

        clients = [ring.client(node) for node in ring.nodes]
        for count, (writer, reader) in enumerate(list(itertools.product(clients, repeat=2)) * 5, 1):
            fill(writer, [b"new:%d" % count])
            assert reader.value("DBSIZE") == len(KEYS) + count


def test_keys_appear_once_while_a_node_hands_them_over(tmp_path):
    with ConvergingRing(tmp_path, engine_in_turn(1), {"dc/a": 2, "dc/b": 1, "dc/c": 1}) as ring:
        staying, moving = ring.wait_serving().nodes[:2]
        client = ring.client(staying)
        assert client.value("SELECT", 2) == b"OK"
        fill(client)
        for command, giver in (("leave", moving), ("join", staying)):
            cursor, keys = client.value("SCAN", 0, "COUNT", 50)
            runs = ring.report(giver)["handover"]["runs"]
            assert ring.post(moving, command)[0] == 200
            ring.wait(lambda: assert_lists(client) or ring.report(giver)["handover"]["runs"] > runs, "the keys are handed over")
            assert set(keys + scan([client], cursor=cursor)) == set(KEYS)
            ring.wait_state(moving, "left" if command == "leave" else "serving", seen_by=ring.nodes)
        stores = [node.store.client() for node in (staying, moving)]
        assert [store.value("SELECT", 2) for store in stores] == [b"OK", b"OK"]
        assert sorted(key for store in stores for key in store.value("KEYS", "*")) == KEYS


def test_the_elements_of_a_key_are_scanned_through_any_node(tmp_path):
    with ConvergingRing(tmp_path, engine_in_turn(0), {"dc/a": 2, "dc/b": 1, "dc/c": 1}) as ring:
        clients = [ring.client(node) for node in ring.wait_serving().nodes]
        for database in (0, 9):
            assert {client.value("SELECT", database) for client in clients} == {b"OK"}
            assert clients[0].value("SADD", "set", *KEYS[database:]) == len(KEYS) - database
            assert set(scan(clients, command=("SSCAN", "set"))) == set(KEYS[database:])
            assert "WRONGTYPE" in str(clients[0].value("HSCAN", "set", 0))
            for number, (writer, reader) in enumerate(itertools.product(clients, repeat=2)):
                writer.value("HSET", "hash", "field", number)
                assert reader.value("HSCAN", "hash", 0) == [b"0", [b"field", b"%d" % number]]
