"""The differential test in RESP3, through a ring over Redis 8 or Valkey 9.

It covers the commands with keys, which a store answers. kvferry answers the others itself, in the words of Redis 7.0.
"""

import contextlib
import random

import pytest

from support import redis_programs
from support.faulty_ring import FaultyRing
from support.redis import RedisServer
from support.redis_requests import ROWS, has_keys, requests_for
from support.ring import engine_in_turn
from support.redis_pair import SEED, Pair, differences_of, told, whole

# Random arguments rarely make a valid request for these forms of later servers, whose replies have types of their own.
NEWER_FORMS = [line.split() for line in (
    "ZRANK zset b WITHSCORE", "ZREVRANK zset b WITHSCORE", "ZRANK zset none WITHSCORE", "INCREX number BYFLOAT 1.5",
    "INCREX fresh BYINT 2", "ARSET array 0 1.5 2 x", "ARINFO array", "ARINFO array FULL", "AROP array 0 5 SUM",
    "ARSCAN array 0 5", "ARMGET array 0 9", "ARGREP array 0 5 EXACT x WITHVALUES", "HTTL hash FIELDS 1 f",
    "HGETEX hash FIELDS 2 f none", "HGETDEL hash FIELDS 1 n", "ZSCAN zset1 0 NOSCORES",
    "ZUNION 1 zset AGGREGATE COUNT WITHSCORES", "MULTI", "ZRANK zset a WITHSCORE", "EXEC")]


def is_excused(pair, name: str, wanted: bytes, got: bytes) -> bool:
    # Valkey leaves a script's digest out of its errors.
    if b" script: on @" in wanted:
        return wanted.partition(b" script: ")[0] == got.partition(b" script: ")[0]
    return name in pair.intended and pair.intended[name].covers(wanted, got)


@pytest.mark.parametrize("kind", redis_programs.CURRENT)
def test_commands_with_keys_are_answered_alike(tmp_path, monkeypatch, kind):
    if not redis_programs.program(kind):
        pytest.skip(redis_programs.CURRENT[kind].title + " is not installed")
    monkeypatch.setattr(RedisServer, "default_kind", kind)
    with contextlib.ExitStack() as ends:
        server = RedisServer(tmp_path)
        ends.callback(server.stop)
        ring = ends.enter_context(FaultyRing(tmp_path, engine_in_turn(len(kind)), repair_interval=None)).start_all()
        node = ring.others(ring.leader())[0]
        pair = Pair((server.port, node.client_port), [ends.enter_context(each) for each in (server.client(), ring.client(node))],
                    3, True)
        differences, count = differences_of("zrank", NEWER_FORMS, *pair.ask(NEWER_FORMS, whole)), 0
        for name, row in ROWS.items():
            if row["routing"] != "refused" and name != "watch" and (has_keys(name) or name.startswith(("eval", "fcall"))):
                requests = requests_for(name, random.Random("%d %s" % (SEED, name)))
                count += len(requests)
                differences += [each for each in differences_of(name, requests, *pair.ask(requests, whole))
                                if not is_excused(pair, each[0], *each[2:])]
        assert count > 1000 and not differences, told(differences, count)
        ring.wait_equal()
