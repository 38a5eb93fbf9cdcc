"""With `gossip_compat: c` a C node gets nothing on which it would close the connection."""

import random

from support.c_vocabulary import ARGUMENTS
from support.dnode_peer import playing, words_of
from support.memcached import Memcached
from support.process import wait_for
from support.redis_requests import ROWS, has_keys, requests_for
from support.ring import Ring, engine_in_turn
from support.wire import Wire

RACKS = {"dc/a": 1, "dc/b": 1}
MIXED = {"played": [1], "gossip_compat": "c", "read_consistency": "DC_QUORUM", "write_consistency": "DC_QUORUM"}
REFUSED = b"(gossip_compat: c)\r\n"


def test_of_all_rows_of_the_command_table_a_c_node_gets_what_it_knows(tmp_path):
    with Ring(tmp_path, engine_in_turn(0), {"dc/a": 2}, played=[1], gossip_compat="c") as ring, \
            playing(ring.nodes[1], answer=lambda _: b"-ERR played\r\n") as played:
        ring.wait_connected(1)
        with ring.nodes[0].client() as client:
            theirs = next(key for key in map(str, range(1, 99)) if b"played" in client.command("GET", key))
        for name in ROWS:
            asked = [name.split("|") + [theirs] * count for count in range(8)]
            asked += requests_for(name, random.Random(name))[:12] if has_keys(name) else []
            asked += [[name, "return 1", "1", theirs], [name, theirs, "1", theirs]] if has_keys(name) else []
            # Some rows without keys end the connection or change how it answers.
            for batch in [asked] if has_keys(name) else [[words] for words in asked[:3]]:
                with ring.nodes[0].client() as client:
                    for words in batch:
                        client.command(*words)
        seen = {words_of(frame.payload, True)[0].lower() for frame in played.frames}
        assert seen == {name for name in ARGUMENTS if name.decode() in ROWS and has_keys(name.decode())} | {b"script"}


def test_a_refused_write_changes_no_copy_and_a_reload_lifts_the_limits(tmp_path):
    with Ring(tmp_path, engine_in_turn(1), RACKS, **MIXED) as ring, ring.nodes[0].client() as client:
        first, second = ring.nodes
        with playing(second) as played:
            ring.wait_connected(1)
            for words in (["HSET", "h", "a", "1", "b", "2"], ["MSETNX", "a", "1"], ["SET", "", "1"], ["SET", "k" * 16311, "1"], ["GEOPOS", "g", "a", "b"]):
                assert client.command(*words).endswith(REFUSED)
            assert client.value("DBSIZE") == 0 and played.frames == []
        ring.start(second)
        ring.reload(first, gossip_compat="none")
        wait_for(lambda: client.command("HSET", "h", "a", "1", "b", "2").startswith(b":"), 30, "both nodes take the write")


def test_memcached_clients_keep_to_the_classic_commands(tmp_path):
    with Ring(tmp_path, engine_in_turn(0), RACKS, store=Memcached, **MIXED) as ring:
        with playing(ring.nodes[1], is_redis=False), Wire(ring.nodes[0].client_port) as client:
            ring.wait_connected(1)
            client.ask(b"set a 0 0 1 noreply\r\n1\r\nincr a 1\r\ntouch a 0\r\n", b"2\r\nTOUCHED\r\n")
            for line in (b"mg a v\r\n", b"ms a 1\r\n5\r\n", b"md a\r\n", b"ma a\r\n", b"me a\r\n", b"gat 1 a b\r\n", b"gats 1 a\r\n",
                         b"set a 0 -1 1\r\n5\r\n", b"touch a -1\r\n", b"delete a 0\r\n", b"delete a\n", b"get a\x01\r\n"):
                assert REFUSED.strip() in client.ask_line(line), line
            client.ask(b"get a b\r\ndelete a\r\n", b"VALUE a 0 1\r\n2\r\nEND\r\nDELETED\r\n")
