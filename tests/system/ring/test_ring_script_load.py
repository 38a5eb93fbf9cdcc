"""A node whose server is down or loading still lets its clients load and run scripts and functions."""

from support.redis import ReplyError
from support.ring_shapes import ShapedRing, on_shapes

IN_PROCESS = "its store runs as long as its node"


@on_shapes(durable=IN_PROCESS, memory=IN_PROCESS, managed="the node restarts its server at once")
def test_other_replicas_serve_script_load(tmp_path, shape):
    with ShapedRing(tmp_path, shape) as ring:
        node = ring.start_all().leader_first()[-1]
        node.store.stop()
        ring.wait_state(node, "store_down")
        with ring.client(node) as client:
            digest = client.value("SCRIPT", "LOAD", "return redis.call('INCR', KEYS[1])")
            assert isinstance(digest, bytes), digest
            assert "Error compiling" in str(client.value("SCRIPT", "LOAD", "return ("))
        assert ring.insist(node, "EVALSHA", digest, 1, "count") == 1
        ring.start_store(node)


def library(name: str, number: int) -> str:
    return "#!lua name=%s\nredis.register_function('%s', function() return %d end)" % (name, name, number)


@on_shapes(durable=IN_PROCESS, memory=IN_PROCESS, managed="the node restarts its server at once")
def test_other_replicas_serve_all_commands_without_keys_and_the_returning_server_gets_the_functions(tmp_path, shape):
    with ShapedRing(tmp_path, shape) as ring:
        node = ring.start_all().leader_first()[-1]
        assert ring.insist(node, "FUNCTION", "LOAD", library("flushed", 0)) == b"flushed"
        node.store.stop()
        ring.wait_state(node, "store_down")
        with ring.client(node) as client:
            assert client.value("FUNCTION", "FLUSH") == b"OK"
            assert client.value("FUNCTION", "LOAD", library("app", 1)) == b"app"
            assert "already exists" in str(client.value("FUNCTION", "LOAD", library("app", 2)))
            assert client.value("FUNCTION", "LOAD", "REPLACE", library("app", 3)) == b"app"
            dump = client.value("FUNCTION", "DUMP")
            assert client.value("FUNCTION", "DELETE", "app") == b"OK"
            assert client.value("FUNCTION", "LIST") == []
            assert client.value("FUNCTION", "RESTORE", dump) == b"OK"
            assert client.value("FCALL", "app", 1, "key") == 3
            for words in ("FUNCTION STATS", "SCRIPT FLUSH", "SCRIPT EXISTS 0", "MODULE LIST", "MEMORY PURGE", "LASTSAVE",
                          "LOLWUT", "DBSIZE", "RANDOMKEY", "TIME"):
                assert not isinstance(client.value(*words.split()), ReplyError), words
            assert all(str(client.value(kind, "KILL")).startswith("NOTBUSY") for kind in ("SCRIPT", "FUNCTION"))
            client.command("HELLO", 3)
            assert client.command("FUNCTION", "LIST").startswith(b"*1\r\n%")
        ring.start_store(node)
        ring.wait_healthy()
        with node.store.client() as store:
            ring.wait(lambda: [each[1] for each in store.value("FUNCTION", "LIST")] == [b"app"], "the server has the library")
            assert store.value("FCALL", "app", 0) == 3
