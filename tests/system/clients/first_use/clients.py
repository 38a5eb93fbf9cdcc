"""The Python clients of Redis and memcached."""

import asyncio
import importlib
import os
import ssl
import sys

NAME = sys.argv[1]
HOST, PORT, PASSWORD, CA = os.environ["HOST"], int(os.environ["PORT"]), os.environ["PASSWORD"], os.environ["CA"]
TEXT, COUNTER, LARGE = "{%s}:text" % NAME, "{%s}:counter" % NAME, b"x" * 200_000
REDIS_OPTIONS = {"host": HOST, "port": PORT, "password": PASSWORD or None, "ssl": bool(CA), "ssl_ca_certs": CA or None}


def use_redis_py():
    client = importlib.import_module("redis").Redis(**REDIS_OPTIONS)
    assert client.set(TEXT, LARGE, ex=600) and client.get(TEXT) == LARGE
    assert client.pipeline().incr(COUNTER).get(COUNTER).execute() == [1, b"1"]
    assert set(client.scan_iter("{%s}:*" % NAME)) == {TEXT.encode(), COUNTER.encode()}
    assert client.delete(TEXT, COUNTER) == 2
    assert "redis_version" in client.info() and "cmdstat_set" in client.info("all")
    assert client.client_list() and client.config_get("maxmemory-policy") and client.time()
    assert isinstance(client.slowlog_get(), list)


async def use_redis_py_asyncio():
    client = importlib.import_module("redis.asyncio").Redis(**REDIS_OPTIONS)
    assert await client.set(TEXT, LARGE, ex=600) and await client.get(TEXT) == LARGE
    assert await client.pipeline().incr(COUNTER).get(COUNTER).execute() == [1, b"1"]
    assert await client.delete(TEXT, COUNTER) == 2
    assert "redis_version" in await client.info()
    await client.close()


def use_memcached(client, swap, stats):
    assert client.set(TEXT, LARGE, 600) and client.get(TEXT) == LARGE
    assert swap(client) and client.get_multi([TEXT, "none"]) == {TEXT: b"short"}
    assert client.add(COUNTER, 1) and client.incr(COUNTER, 2) == 3
    assert client.delete(TEXT) and client.delete(COUNTER)
    assert "version" in str(stats(client))


def main():
    context = ssl.create_default_context(cafile=CA) if CA else None
    address = f"{HOST}:{PORT}"
    if NAME == "redis-py":
        use_redis_py()
    elif NAME == "redis-py-asyncio":
        asyncio.run(use_redis_py_asyncio())
    elif NAME == "pymemcache":
        client = importlib.import_module("pymemcache").Client((HOST, PORT), tls_context=context)
        use_memcached(client, lambda each: each.cas(TEXT, b"short", each.gets(TEXT)[1]), lambda each: each.stats())
    elif NAME == "python-memcached":
        client = importlib.import_module("memcache").Client([address], cache_cas=True, socket_timeout=60)
        use_memcached(client, lambda each: each.gets(TEXT) and each.cas(TEXT, b"short"), lambda each: each.get_stats())
    elif NAME == "pylibmc":
        client = importlib.import_module("pylibmc").Client([address], behaviors={"cas": True})
        use_memcached(client, lambda each: each.cas(TEXT, b"short", each.gets(TEXT)[1]), lambda each: each.get_stats())
    else:
        client = importlib.import_module("bmemcached").Client([address], tls_context=context, socket_timeout=60)
        use_memcached(client, lambda each: each.cas(TEXT, b"short", each.gets(TEXT)[1]), lambda each: each.stats())


main()
