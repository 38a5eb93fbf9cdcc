"""Crosses every way to start kvferry (support/ways.py) with every client, every command and the documented limits.

By default each way starts once, and passwords and TLS alternate among them.
KVFERRY_SLOW=1 adds all other combinations and the largest values.
"""

import os
import re
import subprocess
import urllib.request

import pytest

from support.clients import FOLDER, program_of
from support.ports import free_port
from support.process import IS_SANITIZED, Process, wait_for
from support.redis import request, value_of
from support.refusals import listed_refusals, survey
from support.ways import MEMCACHED, REDIS, SETUPS, WAIT_SECONDS, Running
from support.wire import storage

QUICK = {"ring", "cache", "durable+password", "redis_pool+password+tls", "memcached_pool+password", "redis_ring+password+tls",
         "memory_ring+password", "memcached_ring"}
CLIENTS = {
    REDIS: {"clients.js": ("ioredis", "iovalkey", "node-redis", "glide"), "clients.php": ("phpredis", "predis"),
            "clients.rb": ("redis-rb",), "clients.py": ("redis-py", "redis-py-asyncio"), "hiredis.c": ("hiredis",),
            "tools.sh": ("redis-cli",)},
    MEMCACHED: {"clients.js": ("memjs", "node-memcached", "memcache-client"), "clients.php": ("php-memcached",),
                "clients.rb": ("dalli",), "clients.py": ("pymemcache", "python-memcached", "pylibmc", "bmemcached"),
                "tools.sh": ("libmemcached-tools",)},
}
WITHOUT_TLS = {"hiredis", "memjs", "node-memcached", "php-memcached", "python-memcached", "pylibmc", "libmemcached-tools"}
PROXY_WORDS = re.compile(rb"\b(pools?|proxy|backends?)\b", re.IGNORECASE)
MIB = 1 << 20
KEY_BYTES_MAX = 250
STORE_KEY_BYTES_MAX = 4096
ITEM_HEAD_BYTES = 12
ITEM_BYTES_MAX = {"cache": MIB, "memory_ring": MIB, "durable": 32 * MIB, "ring": 32 * MIB}
RING_REQUEST_BYTES_MAX = 1024 * MIB // 6
REDIS_VALUE_BYTES_MAX = 512 * MIB


def cases(protocol=None, is_wanted=lambda setup: True, arguments=lambda setup: [()], quick=QUICK):
    """Parametrizes a test. All tests of one setup run in one process, and share its servers."""
    def marks_of(setup):
        return [pytest.mark.xdist_group("every_way_" + setup.way.name)] + [pytest.mark.slow] * (str(setup) not in quick)
    return [pytest.param(setup, *more, id="-".join([str(setup), *more[-1:]]), marks=marks_of(setup)) for setup in SETUPS
            if protocol in (None, *setup.protocols) and is_wanted(setup) for more in arguments(setup)]


def on_each(protocol=None, is_wanted=lambda setup: True, quick=QUICK):
    return pytest.mark.parametrize("setup", cases(protocol, is_wanted, quick=quick))


def clients_of(setup):
    return [(script, name) for protocol in setup.protocols for script, names in CLIENTS[protocol].items() for name in names
            if not (setup.has_tls and name in WITHOUT_TLS)]


@pytest.fixture(name="started", scope="module")
def fixture_started():
    """Holds the one setup that is running."""
    started = {}
    yield started
    for running in started.values():
        running.__exit__()


@pytest.fixture(name="running")
def fixture_running(setup, io, started, tmp_path_factory):
    if (setup, io) not in started:
        while started:
            started.popitem()[1].__exit__()
        started[setup, io] = Running(setup, tmp_path_factory.mktemp(setup.way.name), io).__enter__()
    return started[setup, io]


def store_for_info(running, client, key: str):
    """INFO describes one node's store, and a ring may acknowledge a write before that store has it."""
    assert client.command("SET", key, "x") == b"+OK\r\n"
    if running.setup.way.store:
        line = b"db0:keys=%d," % client.value("DBSIZE")
        wait_for(lambda: line in client.value("INFO", "keyspace"), WAIT_SECONDS, "the node's own store has the key")


@pytest.mark.parametrize("setup, script, client", cases(arguments=clients_of))
def test_a_client_works_with_its_default_options(running, script, client):
    variables = {"HOST": running.host, "PORT": str(running.port), "PASSWORD": running.password, "CA": running.ca}
    done = subprocess.run([*program_of(FOLDER / "first_use" / script, running.folder), client], env={**os.environ, **variables},
                          capture_output=True, text=True, timeout=WAIT_SECONDS, check=False)
    assert done.returncode == 0 and not done.stderr, done.stdout[-2000:] + done.stderr[-2000:]


@on_each(REDIS)
def test_the_redis_exporter_scrapes_without_an_error(running, cleanup):
    with running.redis() as client:
        store_for_info(running, client, "watched")
    port, scheme = free_port(), "rediss" if running.ca else "redis"
    exporter = Process(["prometheus-redis-exporter", "-redis.addr", f"{scheme}://{running.host}:{running.port}",
                        "-redis.password", running.password, "-tls-ca-cert-file", running.ca,
                        "-web.listen-address", f"127.0.0.1:{port}"], running.folder / "exporter.log")
    cleanup.add(exporter.kill)
    exporter.wait_listening(port)
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(f"http://127.0.0.1:{port}/metrics", timeout=WAIT_SECONDS) as page:
        metrics = dict(line.rsplit(" ", 1) for line in page.read().decode().splitlines() if not line.startswith("#"))
    assert metrics["redis_up"] == "1" and metrics['redis_exporter_last_scrape_error{err=""}'] == "0"
    assert float(metrics["redis_connected_clients"]) > 0 and float(metrics["redis_memory_used_bytes"]) > 0
    assert running.setup.way.is_proxy or float(metrics['redis_db_keys{db="db0"}']) > 0
    assert "level=error" not in exporter.output()


@on_each(REDIS, lambda setup: not setup.way.is_proxy)
def test_info_and_config_describe_one_server(running):
    with running.redis() as client:
        store_for_info(running, client, "counted")
        for sections in ((), ("ALL",), ("keyspace",)):
            report = client.value("INFO", *sections)
            assert re.search(rb"# Keyspace\r\ndb0:keys=%d," % client.value("DBSIZE"), report), report
            assert not PROXY_WORDS.search(report), report
        fields = dict(line.split(b":", 1) for line in client.value("INFO").splitlines() if b":" in line)
        for field, setting in ((b"maxmemory_policy", b"maxmemory-policy"), (b"maxmemory", b"maxmemory")):
            assert client.value("CONFIG", "GET", setting) == [setting, fields[field]]
        assert client.value("CONFIG", "GET", "appendonly") == [b"appendonly", b"yes" if fields[b"aof_enabled"] == b"1" else b"no"]
        for setting, value in (("maxmemory-policy", "volatile-ttl"), ("notify-keyspace-events", "Egx"), ("save", "60 1")):
            refusal = client.command("CONFIG", "SET", setting, value)
            assert refusal.startswith(b"-ERR CONFIG SET failed") and not PROXY_WORDS.search(refusal), refusal


@on_each(REDIS)
def test_a_client_that_always_asks_for_tracking_keeps_no_stale_value(running):
    """These are the requests of rueidis for a cached read."""
    cached_read = [("CLIENT", "CACHING", "YES"), ("MULTI",), ("PTTL", "cached"), ("GET", "cached"), ("EXEC",)]
    with running.redis(version=3) as reader, running.redis() as writer:
        assert writer.value("SET", "cached", "old") == reader.value("CLIENT", "TRACKING", "ON", "OPTIN") == b"OK"
        reader.send(b"".join(request(*words) for words in cached_read))
        reader.expect(b"+OK\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:-1\r\n$3\r\nold\r\n")
        assert writer.value("SET", "cached", "new") == b"OK"
        assert value_of(reader.receive_reply()) in ([b"invalidate", [b"cached"]], [b"invalidate", None])
        while (reply := reader.command("GET", "cached")).startswith(b">"):
            assert value_of(reply)[0] == b"invalidate"
        assert value_of(reply) == b"new"


@on_each(MEMCACHED, lambda setup: not setup.way.is_proxy)
def test_stats_show_how_full_the_cache_is(running):
    with running.memcached() as client:
        client.ask(storage("set", "counted", b"x"), b"STORED\r\n")
        client.send(b"stats\r\nget counted\r\n")
        lines = list(iter(client.receive_line, b"END\r\n"))
        client.expect(b"VALUE counted 0 1\r\nx\r\nEND\r\n")
    figures = dict(line.split()[1:3] for line in lines)
    assert len(figures) == len(lines), "a figure is reported twice"
    assert int(figures[b"pid"]) == running.nodes[0].pid
    assert all(int(figures[name]) > 0 for name in (b"curr_items", b"bytes", b"limit_maxbytes", b"cmd_set"))
    assert figures[b"evictions"] == b"0"


@pytest.mark.parametrize("setup, protocol", cases(arguments=lambda setup: [(protocol,) for protocol in setup.protocols]))
def test_each_command_gets_the_servers_reply_or_a_listed_refusal(running, protocol):
    found = survey(running, protocol)
    assert not found.differences
    assert found.refusals == listed_refusals(protocol, running.setup.way), "after a change, run tests/system/list_refusals.py"
    assert running.setup.way.is_proxy or not [error for error in found.errors if PROXY_WORDS.search(error)]


def expect_limit(client, key: str, largest: int, *named, drops_old_value=False):
    """A value of `largest` bytes is stored. One byte more gets an error with the words in `named`."""
    value = bytes(range(256)) * (largest // 256) + b"x" * (largest % 256)
    assert client.command("SET", key, value) == b"+OK\r\n"
    refusal = client.command("SET", key, value + b"x").decode()
    assert refusal.startswith("-ERR") and all(re.search(rf"\b{word}\b", refusal) for word in named), refusal
    is_as_expected = client.value("GET", key) == (None if drops_old_value else value)
    assert is_as_expected and client.value("DEL", key) == (0 if drops_old_value else 1)


@on_each(REDIS, lambda setup: setup.way.name in ("durable", "ring"))
def test_a_durable_store_takes_a_value_of_16_mib(running):
    if IS_SANITIZED and running.setup.way.name == "ring":
        pytest.skip("beside other tests, sanitized nodes miss heartbeats over this value; test_ring_large_values.py runs alone")
    value = os.urandom(16 * MIB)
    with running.redis() as client:
        assert client.command("SET", "report", value) == b"+OK\r\n"
        is_intact = client.value("GETDEL", "report") == value
        assert is_intact


@on_each(REDIS, lambda setup: setup.way.has_only_strings, quick={"cache", "memory_ring+password"})
def test_a_store_names_its_limits(running):
    limit = ITEM_BYTES_MAX[running.setup.way.name]
    largest = limit - ITEM_HEAD_BYTES - len("large")
    with running.redis() as client:
        longest = "k" * STORE_KEY_BYTES_MAX
        assert client.command("SET", longest, "x") == b"+OK\r\n" and client.value("DEL", longest) == 1
        assert client.command("SET", longest + "k", "x") == b"-ERR kvferry: a key has at most 4096 bytes\r\n"
        is_cache = running.setup.way.name in ("cache", "memory_ring")
        expect_limit(client, "large", largest, largest + 1, limit, "item_size_max", drops_old_value=is_cache)
        assert client.value("SETRANGE", "large", largest - 1, "x") == largest
        for words in (("APPEND", "large", "x"), ("SETRANGE", "large", largest, "x"), ("SETBIT", "large", largest * 8, 1),
                      ("MSET", "large", b"x" * (largest + 1), "other", "x")):
            refusal = client.command(*words).decode()
            assert all(str(word) in refusal for word in (largest + 1, limit, "item_size_max")), refusal
            assert client.value("STRLEN", "large") == (0 if is_cache and words[0] == "MSET" else largest)
        assert client.value("DEL", "large", "other") == (0 if is_cache else 1)


@on_each(MEMCACHED, lambda setup: setup.way.name in ITEM_BYTES_MAX)
def test_a_store_gives_memcached_clients_the_usual_errors_and_logs_its_limit(running):
    limit = ITEM_BYTES_MAX[running.setup.way.name]
    largest = limit - ITEM_HEAD_BYTES - len("large")
    with running.memcached() as client:
        client.ask(storage("set", "large", b"x" * largest) + b"mg large s\r\n", b"STORED\r\nHD s%d\r\n" % largest)
        client.ask(storage("set", "large", b"x" * (largest + 1)), b"SERVER_ERROR object too large for cache\r\n")
    warning = re.compile(rf"item_size_max.*\b{largest + 1}\b.*\b{limit}\b")
    wait_for(lambda: warning.search(running.log()), WAIT_SECONDS, "the log names the limit")


@on_each(MEMCACHED)
def test_memcached_keys_and_values_have_the_servers_limits(running):
    with running.memcached() as client:
        key = "k" * KEY_BYTES_MAX
        client.ask(storage("set", key, b"x") + b"delete %s\r\n" % key.encode(), b"STORED\r\nDELETED\r\n")
        assert client.ask_line(b"get %sk\r\n" % key.encode()).startswith(b"CLIENT_ERROR")
        value = b"x" * (MIB - 1024)
        client.ask(storage("set", "large", value), b"STORED\r\n")
        client.ask(b"get large\r\n", b"VALUE large 0 %d\r\n%s\r\nEND\r\n" % (len(value), value))
        if running.setup.way.name != "durable":
            client.ask(storage("set", "large", b"x" * (MIB + 1)), b"SERVER_ERROR object too large for cache\r\n")
        client.expect_in_step()


@on_each(REDIS, lambda setup: str(setup) == "redis_ring")
def test_a_ring_over_redis_names_its_limit(running):
    largest = RING_REQUEST_BYTES_MAX - len(request("SET", "large", b"")) - len(str(RING_REQUEST_BYTES_MAX)) + 1
    with running.redis() as client:
        expect_limit(client, "large", largest, RING_REQUEST_BYTES_MAX + 1, RING_REQUEST_BYTES_MAX, "memory_limit")


@on_each(REDIS, lambda setup: str(setup) == "redis_pool")
def test_a_redis_pool_has_the_limit_of_a_server(running):
    with running.redis() as client:
        assert client.command("SET", "large", b"x" * REDIS_VALUE_BYTES_MAX) == b"+OK\r\n"
        assert client.value("STRLEN", "large") == REDIS_VALUE_BYTES_MAX and client.value("DEL", "large") == 1
        client.send(b"*3\r\n$3\r\nSET\r\n$5\r\nlarge\r\n$%d\r\n" % (REDIS_VALUE_BYTES_MAX + 1))
        client.expect_closed(b"-ERR Protocol error: invalid bulk length\r\n")
