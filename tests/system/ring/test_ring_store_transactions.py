"""A ring's transactions stay whole on a pool of several servers and on the embedded store."""

from concurrent.futures import ThreadPoolExecutor

from support.converging_ring import ConvergingRing
from support.pooled_ring import TwoServers
from support.redis import request, value_of
from support.ring import engine_in_turn

KEYS = ["%d:key" % number for number in range(100)]


def transact(client, commands: list):
    client.send(b"".join(request(*words) for words in [["MULTI"], *commands, ["EXEC"]]))
    return value_of([client.receive_reply() for _ in range(len(commands) + 2)][-1])


def test_a_transaction_stays_on_one_server_of_a_pool(tmp_path):
    with ConvergingRing(tmp_path, engine_in_turn(0), store=TwoServers) as ring:
        client = ring.client(ring.wait_serving().nodes[0])
        for key in KEYS[:10]:
            tagged = "{%s}:other" % key
            replies = transact(client, [["SELECT", 3], ["PING"], ["INCR", key], ["INCR", tagged], ["MGET", key, tagged]])
            assert replies == [b"OK", b"PONG", 1, 1, [b"1", b"1"]]
        assert "hash tag" in str(transact(client, [["INCR", key] for key in KEYS]))
        assert "hash tag" in str(transact(client, [["DEL", *KEYS], ["PING"]]))
        assert "version_db" in str(transact(client, [["INCR", KEYS[0]], ["SELECT", 13], ["INCR", KEYS[0]]]))
        for node in ring.nodes:
            for server in node.store.servers:
                assert server.client().value("CONFIG", "SET", "maxmemory", 1) == b"OK"
        assert "OOM" in str(transact(client, [["DEL", KEYS[0]], ["INCR", KEYS[0]]]))
        assert client.value("MGET", *KEYS) == [b"1"] * 10 + [None] * 90
        assert client.value("FLUSHDB") == b"OK" and client.value("DBSIZE") == 0


def test_a_read_at_dc_one_sees_no_half_of_a_transaction_in_an_embedded_store(tmp_path):
    with ConvergingRing(tmp_path, engine_in_turn(1), kind="embedded-redis") as ring, ThreadPoolExecutor() as pool:
        readers = [ring.client(node, "DC_ONE") for node in ring.wait_serving().nodes * 4]
        writer = ring.client(ring.nodes[0])
        writing = pool.submit(lambda: [transact(writer, [["INCR", key] for key in KEYS]) for _ in range(100)])
        while not writing.done():
            for reader in readers:
                first, last = reader.value("MGET", KEYS[0], KEYS[-1])
                assert first == last
        assert writing.result()[-1] == [100] * len(KEYS)
