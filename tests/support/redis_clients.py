"""What each Redis client library must be able to do."""

import asyncio
import subprocess

import pytest
import redis
import redis.asyncio

from support.clients import FOLDER

PROGRAM_SECONDS = 50
ITEMS = 300
BIG_BYTES = 900_000  # Below the largest item of the embedded store.


def use_redis_py(kind, port):
    client = redis.Redis(port=port, client_name="py")
    assert client.ping() and client.flushall()
    assert client.set("py:a", "first", ex=60) and client.get("py:a") == b"first" and 0 < client.ttl("py:a") <= 61
    assert client.set("py:a", "x", nx=True) is None and client.getset("py:a", "second") == b"first"
    assert client.incr("py:n", 5) == 5 and client.decr("py:n") == 4 and client.incrbyfloat("py:n", 0.5) == 4.5
    many = {"py:%d" % number: "value %d" % number for number in range(ITEMS)}
    assert client.mset(many)
    assert client.mget([*many, "py:none"]) == [value.encode() for value in many.values()] + [None]
    with client.pipeline(transaction=False) as pipeline:
        for name in many:
            pipeline.get(name)
            pipeline.append(name, "!")
        replies = pipeline.execute()
    assert replies[::2] == [value.encode() for value in many.values()] and all(isinstance(each, int) for each in replies[1::2])
    with client.pipeline(transaction=False) as pipeline:
        replies = pipeline.set("py:bad", "x").incr("py:bad").get("py:bad").execute(raise_on_error=False)
    assert replies[0] and isinstance(replies[1], redis.ResponseError) and replies[2] == b"x"
    assert {name.decode() for name in client.scan_iter("py:[0-9]*", count=50)} == set(many)
    assert client.dbsize() == ITEMS + 3
    big = b"\0\r\n" * (BIG_BYTES // 3)
    assert client.set("py:big", big) and client.get("py:big") == big and client.getrange("py:big", 0, 2) == b"\0\r\n"
    assert client.exists("py:a", "py:n", "py:none") == 2 and client.delete(*many) == ITEMS and client.unlink("py:a") == 1
    assert client.type("py:n") == b"string" and client.expire("py:n", 100) and client.persist("py:n")
    assert client.client_getname() in ("py", b"py") and client.info()["redis_version"] and client.config_get("maxmemory")
    with pytest.raises(redis.ResponseError):
        client.execute_command("NOSUCHCOMMAND")
    if kind == "pool":
        assert client.hset("py:h", mapping={"a": 1, "b": 2}) == 2 and client.hgetall("py:h") == {b"a": b"1", b"b": b"2"}
        assert client.zadd("py:z", {"m": 1.5}) == 1
        assert client.zrange("py:z", 0, -1, withscores=True) in ([(b"m", 1.5)], [[b"m", 1.5]])
        assert client.rpush("py:l", 1, 2, 3) == 3 and client.lrange("py:l", 0, -1) == [b"1", b"2", b"3"]
        assert client.sadd("py:s", 1, 2) == 2 and client.smembers("py:s") == {b"1", b"2"}
        assert client.xadd("py:x", {"f": "v"}, id="1-*") and len(client.xrange("py:x")) == 1
        assert client.eval("return redis.call('get', KEYS[1])", 1, "py:n") == b"4.5"
    client.close()


async def use_redis_py_asyncio(port):
    client = redis.asyncio.Redis(port=port)
    await client.flushall()
    await asyncio.gather(*(client.set("aio:%d" % number, number) for number in range(ITEMS)))
    assert await asyncio.gather(*(client.get("aio:%d" % number) for number in range(ITEMS))) == [
        b"%d" % number for number in range(ITEMS)]
    async with client.pipeline(transaction=False) as pipeline:
        for number in range(ITEMS):
            pipeline.incr("aio:%d" % number)
        assert await pipeline.execute() == [number + 1 for number in range(ITEMS)]
    assert len([name async for name in client.scan_iter("aio:*")]) == ITEMS
    await client.close()
    await client.connection_pool.disconnect()


def cli(port, *args, stdin=None):
    done = subprocess.run(["redis-cli", "-p", str(port), *map(str, args)], input=stdin,
                          capture_output=True, timeout=PROGRAM_SECONDS, check=False)
    assert done.returncode == 0, (args, done.stdout, done.stderr)
    return done.stdout


def use_redis_cli(port, *version):
    assert cli(port, *version, "PING") == b"PONG\n"
    assert cli(port, *version, "FLUSHALL") == b"OK\n"
    assert cli(port, *version, "SET", "cli:a", "two words") == b"OK\n"
    assert cli(port, *version, "GET", "cli:a") == b"two words\n"
    assert cli(port, *version, "GET", "cli:none") == b"\n"
    assert cli(port, *version, "MGET", "cli:a", "cli:none") == b"two words\n\n"
    assert cli(port, *version, stdin=b"set cli:b 1\nincr cli:b\nappend cli:b xyz\nget cli:b\n") == b"OK\n2\n4\n2xyz\n"
    assert sorted(cli(port, *version, "--scan", "--pattern", "cli:*").split()) == [b"cli:a", b"cli:b"]
    big = b"b" * BIG_BYTES
    assert cli(port, *version, "-x", "SET", "cli:big", stdin=big) == b"OK\n"
    assert cli(port, *version, "GET", "cli:big") == big + b"\n"
    assert b"redis_version:" in cli(port, *version, "INFO", "server")
    # Mass insertion sends raw requests and ends with an ECHO.
    raw = b"".join(b"*3\r\n$3\r\nSET\r\n$%d\r\npipe:%d\r\n$1\r\nx\r\n" % (len("pipe:%d" % number), number)
                   for number in range(1000))
    assert b"errors: 0, replies: 1000" in cli(port, "--pipe", stdin=raw)
    assert b"COMMAND" in cli(port, *version, "COMMAND", "DOCS", "command").upper()


def use_script(program, *args):
    done = subprocess.run([*program, *map(str, args)], cwd=FOLDER,
                          capture_output=True, text=True, timeout=PROGRAM_SECONDS, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


SCRIPTS = ("phpredis.php", "predis.php", "redis.rb", "ioredis.js", "iovalkey.js", "node_redis.js", "hiredis.c")
