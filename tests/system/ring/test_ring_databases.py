"""Numbered databases on a converging ring, and the flushes of one or all of them."""

from pathlib import Path

import pytest

from support.converging_ring import CONTENTS_SCRIPT, ConvergingRing, write_every_type
from support.pooled_ring import TwoServers
from support.process import IS_SANITIZED
from support.ring import engine_in_turn
from support.ring_shapes import ShapedRing, on_shapes


def selecting(client, database: int):
    assert client.value("SELECT", database) == b"OK"
    return client


def at(server, database: int, *words):
    with selecting(server.client(), database) as client:
        return client.value(*words)


def contents(server, database: int) -> dict:
    return {key: (sorted(value) if kind in (b"set", b"hash") else value, expiry > 0)
            for key, kind, value, expiry in at(server, database, "EVAL_RO", CONTENTS_SCRIPT, 0)}


@pytest.mark.parametrize("level", ["DC_ONE", "DC_QUORUM"])
def test_databases_are_separate_and_are_repaired(tmp_path, level):
    with ConvergingRing(tmp_path, engine_in_turn(len(level))) as ring:
        first, second, last = ring.wait_serving().nodes
        assert at(first.store, 5, "SET", "foreign", 1) == b"OK"
        clients = {database: selecting(ring.client(first, level), database) for database in (0, 1, 14)}
        for database, client in clients.items():
            keys = write_every_type(client, "k:")
            assert client.value("SET", "k:string", database) == b"OK"
        for database, client in clients.items():
            assert client.value("DBSIZE") == len(keys) and client.value("GET", "k:string") == b"%d" % database
        wanted = [contents(first.store, database) for database in clients]
        for damage in (lambda: ring.empty_store(last), lambda: at(last.store, 14, "FLUSHDB"),
                       lambda: at(last.store, 1, "SET", "k:string", "wrong") and ring.post(last, "scrub")):
            damage()
            ring.wait(lambda: [contents(last.store, database) for database in clients] == wanted, "the store is repaired")
            ring.wait_serving()

        ring.take_down(second)
        assert clients[0].value("FLUSHDB") == clients[1].value("FLUSHDB", "ASYNC") == b"OK"
        assert [client.value("DBSIZE") for client in clients.values()] == [0, 0, len(keys)]
        ring.start(second)
        ring.wait(lambda: [contents(second.store, database) for database in clients] == [{}, {}, wanted[2]], "it has caught up")
        assert at(second.store, 15, "HMGET", "kvf:databases", 1, 5, 14) == [b"0", None, b"0"]
        ring.wait_serving()
        assert clients[1].value("FLUSHALL") == b"OK"
        assert [(at(node.store, 14, "DBSIZE"), at(node.store, 5, "DBSIZE")) for node in ring.nodes] == [(0, 1), (0, 0), (0, 0)]
        assert clients[14].value("INCR", "k:number") == 1


def test_the_records_of_a_database_keep_their_stored_format(tmp_path):
    name = (Path(__file__).parents[2] / "data/convergence/key_of_database_3_format_2.bin").read_bytes()
    with ConvergingRing(tmp_path, engine_in_turn(0), {"dc/a": 1}) as ring:
        node = ring.wait_serving().nodes[0]
        with selecting(ring.client(node), 3) as client:
            assert client.value("SET", "key", 1) == b"OK"
            assert b"reserves" in selecting(client, 0).command("SET", name, 2)
        assert at(node.store, 15, "HGETALL", "kvf:databases") == [b"3", b"0"]
        assert [at(node.store, 15, "HKEYS", segment) for segment in at(node.store, 15, "KEYS", "kvf:[0-9]*")] == [[name]]


def test_a_pool_of_servers_counts_its_databases_from_redis_db(tmp_path):
    with ConvergingRing(tmp_path, engine_in_turn(0), store=TwoServers, version_db=7) as ring:
        node = ring.wait_serving().nodes[0]
        # Over the longer MSET, a sanitized leader can be silent for longer than the election timeout.
        client, keys = ring.client(node), sorted(b"%d:key" % number for number in range(300 if IS_SANITIZED else 3000))
        for database in (0, 13):
            assert selecting(client, database).value("MSET", *(word for key in keys for word in (key, database))) == b"OK"
            assert client.value("KEYS", "*") == keys and client.value("DBSIZE") == len(keys) and client.value("RANDOMKEY") in keys
        for server in node.store.servers:
            assert sorted(at(server, 2, "KEYS", "*")) == sorted(at(server, 15, "KEYS", "*")) != []
        assert client.value("FLUSHDB") == b"OK" and client.value("DBSIZE") == 0
        for words in (["SET", "k", 1], ["GET", "kvf:state"], ["KEYS", "*"], ["FLUSHDB"], ["EVAL", "return 1", 0]):
            assert "version_db" in str(selecting(client, 5).value(*words))
            assert "out of range" in str(selecting(client, 14).value(*words))
        assert selecting(client, 0).value("DBSIZE") == len(keys)


def test_flushdb_reaches_the_keys_that_only_another_rack_has(tmp_path):
    with ConvergingRing(tmp_path, engine_in_turn(1), bucket_types="[{name: near, n_val: 1}]") as ring:
        for node in ring.wait_serving().nodes:
            assert ring.client(node).value("MSET", "near/" + node.rack, 1, node.rack, 1) == b"OK"
        client = ring.client(ring.nodes[0])
        assert client.value("FLUSHDB") == b"OK" and ring.wait_equal() == {}
        assert "only in database 0" in str(selecting(client, 1).value("SET", "near/k", 1))


def test_a_ring_without_convergence_has_one_database(tmp_path):
    with ConvergingRing(tmp_path, engine_in_turn(0), {"dc/a": 1}, convergence="off") as ring:
        assert "out of range" in str(ring.client(ring.nodes[0]).value("SELECT", 1))


class RingWithUsers(ConvergingRing):
    def config(self, node, **more) -> str:
        users = "  users: ['user app on >a ~* +@all -@dangerous +flushdb', 'user guest on >g ~* +get']\n"
        return super().config(node, **more) + users


def test_flushdb_is_for_the_users_who_are_allowed_it(tmp_path):
    with RingWithUsers(tmp_path, engine_in_turn(1), {"dc/a": 1}) as ring:
        client = selecting(ring.client(ring.wait_serving().nodes[0]), 1)
        assert client.value("SET", "k", 1) == client.value("AUTH", "guest", "g") == b"OK"
        assert "NOPERM" in str(client.value("FLUSHDB")) and client.value("GET", "k") == b"1"
        assert client.value("AUTH", "app", "a") == client.value("FLUSHDB") == b"OK" and client.value("GET", "k") is None
        assert "NOPERM" in str(client.value("FLUSHALL"))


@on_shapes()
def test_a_node_that_does_not_know_the_databases_yet_lets_its_clients_retry(tmp_path, shape):
    with ShapedRing(tmp_path, shape) as ring:
        first, *others = ring.nodes
        # With the Sentinel port, a lone node would soon turn all clients away.
        for setting in ("sentinel_listen", "primary_listen"):
            first.edit(setting, "# " + setting)
        ring.start(first)
        with selecting(ring.client(first), 1) as client:
            for words in (["SET", "k", "v"], ["DBSIZE"], ["EVAL", "return 1", 1, "k"], ["WATCH", "k"], ["BLPOP", "k", 1]):
                assert client.command(*words).startswith(b"-LOADING") or (words[0] == "BLPOP" and not shape.has_servers), words
        ring.start_all(others)
        ring.crash(first)
        ring.start(first)
        with selecting(ring.client(first), 1) as client:
            def is_stored():
                reply = client.command("SET", "k", "v")
                assert b"only database 0" not in reply
                return reply == b"+OK\r\n"
            ring.wait(is_stored, "the restarted node serves database 1")
