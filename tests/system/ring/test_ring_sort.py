"""SORT with patterns runs on a ring only where one store is sure to have all the keys that it reads."""

from support.faulty_ring import FaultyRing
from support.ring import engine_in_turn


def test_the_leader_of_the_only_range_sorts_for_all_replicas(tmp_path):
    with FaultyRing(tmp_path, engine_in_turn(0)) as ring, ring.start_all().client(ring.nodes[0]) as client:
        assert client.value("RPUSH", "ids", "a", "b") == 2
        assert client.value("MSET", "weight:a", 9, "weight:b", 1) == b"OK"
        assert client.value("SORT_RO", "ids", "BY", "weight:*") == [b"b", b"a"]
        assert client.value("SORT", "ids", "BY", "weight:*", "GET", "weight:*", "STORE", "sorted") == 2
        assert ring.wait_equal()["sorted"] == ([b"1", b"9"], -1)
        with ring.client(ring.nodes[0], "DC_ONE") as loose:
            assert "sort without them" in str(loose.value("SORT", "ids", "BY", "weight:*", "STORE", "sorted"))


def test_patterns_are_refused_with_several_ranges(tmp_path):
    with FaultyRing(tmp_path, engine_in_turn(1), {"dc/a": 2}) as ring, ring.start_all().client(ring.nodes[0]) as client:
        assert client.value("RPUSH", "ids", 2, 1) == 2
        assert client.value("SORT", "ids") == [b"1", b"2"]
        for options in (["BY", "weight:*"], ["GET", "weight:*", "STORE", "{ids}2"]):
            assert "sort without them" in str(client.value("SORT", "ids", *options))
