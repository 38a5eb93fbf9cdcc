"""A copy of large keys ends although they keep changing, transfers each key once, and shows its progress."""

import re

import pytest

from support.backlog import (BEYOND_TAIL_BYTES, KEY, KEY_BYTES, TAG, BacklogRing, changes, element, figure, pipeline,
                             temporary_keys)
from support.converging_ring import name_of
from support.faulty_ring import frozen

SOURCE_BYTES = KEY_BYTES // 16  # Even so, a key travels in several pieces.
LIST, SET, ZSET, STREAM, OTHER_STREAM, BITS = (TAG + name for name in ("list", "set", "zset", "stream", "stream2", "bits"))
SOURCES = {LIST: "list", SET: "set", ZSET: "zset", STREAM: "stream", OTHER_STREAM: "stream"}
MOVE_SCRIPT = """
redis.call('SMOVE', KEYS[3], KEYS[4], ARGV[1])
return redis.call('RPOPLPUSH', KEYS[1], KEYS[2])
"""


def at(name: str) -> str:
    return TAG + name


def moves(number: int) -> list:
    first, second, third = members = [b"%d:%d" % (number, each) for each in range(3)]
    active, done = at("active"), at("done")
    return [("LPUSH", LIST, *[element(number)] * 6), ("SADD", SET, *members),
            ("LMOVE", LIST, active, "RIGHT", "LEFT"), ("RPOPLPUSH", LIST, active), ("BLMOVE", LIST, active, "RIGHT", "LEFT", 0),
            ("SMOVE", SET, done, first), ("EVAL", MOVE_SCRIPT, 4, LIST, active, SET, done, second),
            ("MULTI",), ("LMOVE", LIST, active, "RIGHT", "LEFT"), ("SMOVE", SET, done, third), ("EXEC",),
            ("LMOVE", LIST, LIST, "RIGHT", "LEFT"), ("LMOVE", active, LIST, "RIGHT", "RIGHT"), ("RPOP", LIST, 2),
            ("LTRIM", active, 0, 9)]


def pops(number: int) -> list:
    return [("LPUSH", LIST, element(number)), ("LMPOP", 2, at("empty"), LIST, "RIGHT"),
            ("ZADD", ZSET, number, element(number)), ("ZMPOP", 2, at("empty"), ZSET, "MIN"),
            ("XREADGROUP", "GROUP", "workers", "one", "COUNT", 1, "STREAMS", STREAM, OTHER_STREAM, ">", ">"),
            ("XADD", STREAM, "*", "job", number), ("XADD", OTHER_STREAM, "*", "job", number)]


def renames(number: int) -> list:
    return [("RENAME", LIST, at("aside")), ("LSET", at("aside"), 0, element(number)), ("RENAMENX", at("aside"), LIST),
            ("SADD", SET, number), ("SUNIONSTORE", at("rebuilt"), SET), ("RENAME", at("rebuilt"), at("live"))]


def copies(number: int) -> list:
    return [("LSET", LIST, 0, element(number)), ("COPY", LIST, at("copy"), "REPLACE"),
            ("SORT", LIST, "ALPHA", "LIMIT", 0, 10, "STORE", at("sorted"))]


def stores(number: int) -> list:
    few, ranked = at("few"), at("ranked")
    return [("SADD", SET, number), ("SADD", few, number, -number), ("SINTERSTORE", at("common"), SET, few),
            ("SDIFFSTORE", at("rest"), few, SET), ("ZADD", ZSET, number, number), ("ZADD", ranked, 1, number, 2, -number),
            ("ZUNIONSTORE", at("union"), 2, ZSET, ranked), ("ZINTERSTORE", at("both"), 2, ZSET, ranked),
            ("ZDIFFSTORE", at("only"), 2, ranked, ZSET), ("ZRANGESTORE", at("top"), ZSET, -10, -1),
            ("GEOADD", at("places"), 13, 52, number), ("GEOSEARCHSTORE", at("near"), at("places"), "FROMMEMBER", number,
                                                       "BYRADIUS", 1, "km")]


def merges(number: int) -> list:
    return [("SETBIT", BITS, number, 1), ("BITOP", "XOR", at("parity"), at("parity"), BITS),
            ("PFADD", at("today"), number), ("PFMERGE", at("ever"), at("today"))]


FAMILIES = [moves, pops, renames, copies, stores, merges]


@pytest.mark.parametrize("families", [pytest.param(FAMILIES, id="all"),
                                      *(pytest.param([each], id=each.__name__, marks=pytest.mark.slow) for each in FAMILIES)])
def test_a_replacement_heals_under_commands_that_name_two_keys(tmp_path, io, families):
    with BacklogRing(tmp_path, io) as ring:
        _, replaced, own = ring.start_all().leader_first()
        for key, kind in SOURCES.items():
            ring.fill_key(kind, key, SOURCE_BYTES)
        with ring.client(own) as client:
            pipeline(client, [("SETRANGE", BITS, SOURCE_BYTES, "x")])
        with ring.busy(own, lambda number: [words for family in families for words in family(number)]):
            ring.replace(replaced)
            ring.wait_healed().wait_clean()
        ring.wait_same_digests()


def test_a_replacement_transfers_a_key_once_and_status_shows_the_progress(tmp_path, io):
    def progress(node) -> int:
        found = re.search(r"copy: %s has (\d+) %% of the key '%s'" % (name_of(replaced), KEY), ring.status(node).stdout)
        return int(found[1]) if found else 0

    def total(name: str) -> int:
        return figure(leader, name) + figure(own, name)

    with BacklogRing(tmp_path, io, maxmemory=KEY_BYTES * 100 // 40) as ring:
        leader, replaced, own = ring.start_all().fill_key("list").leader_first()
        sent = total("total_net_output_bytes")
        with ring.busy(own, changes("list")):
            ring.erase(replaced)
            with ring.copying_slowly(replaced):
                first = ring.wait(lambda: progress(replaced), "the status shows the copy")
                ring.wait(lambda: progress(own) > first, "another node shows that the copy advances")
                assert "healing" in ring.status(replaced).stdout
            ring.wait_healed().wait_clean()
        assert total("cmdstat_copy") == 1
        assert total("total_net_output_bytes") - sent < 2 * KEY_BYTES
        ring.wait(lambda: not any(map(progress, ring.nodes)), "no node shows the copy any more")
        ring.wait_same_digests()


def test_a_follower_catches_up_although_more_than_the_tail_is_written_during_its_copy(tmp_path, io):
    with BacklogRing(tmp_path, io) as ring:
        leader, follower, own = ring.start_all().fill_key("zset").leader_first()
        used = figure(leader, "used_memory")
        with ring.busy(own, changes("zset")), frozen(ring, follower):
            ring.outrun_silent_follower(leader)
            with ring.copying_slowly(follower):
                ring.overwrite(leader, BEYOND_TAIL_BYTES)
                assert temporary_keys(follower), "the copy has ended too early"
            ring.wait_healed().wait_clean()
        assert figure(leader, "cmdstat_copy") + figure(own, "cmdstat_copy") == 1
        assert max(figure(node, "used_memory_peak") for node in (leader, own)) < 2.5 * used
        ring.wait_same_digests()
