"""`kvferry pool resize` finds its obstacles before a proxy changes, and what it does about those that come later."""

import base64
import contextlib
import os
import re
import socket
import threading
import time
import urllib.request

import pytest

from support import redis_programs
from support.copy_sides import Relay
from support.kvferry import run
from support.ports import free_port
from support.redis import RedisWire
from support.resizing import KEYS, PATIENCE_SECONDS, Memcached, Redis, Resize, pipeline
from support.wire import Wire

BOOK = "return redis.call('RPUSH', KEYS[1] .. ':history', 1)"


@pytest.fixture(name="resizing")
def fixture_resizing(tmp_path, cleanup):
    return lambda *args, **options: Resize(tmp_path, cleanup, "epoll", *args, **options)


def refusal_of(resize) -> str:
    """Both the check and the real command must end before they serve."""
    checked, done = run(*resize.arguments("--check")), run(*resize.arguments())
    assert checked.returncode == done.returncode == 1 and "servers: [" not in done.stdout and not resize.state.exists()
    assert re.sub(r"[\d.]+", "", checked.stderr) == re.sub(r"[\d.]+", "", done.stderr)
    return done.stderr


def on_server(server, *commands):
    with server.client(seconds=PATIENCE_SECONDS) as client:
        return pipeline(client, commands)


def through(kvferry, text, commands):
    proxy = kvferry(text)
    with RedisWire(proxy.port()) as client:
        replies = pipeline(client, commands)
    proxy.stop()
    return replies


@pytest.mark.parametrize("policy", ["volatile-lru", "noeviction"])
def test_keys_that_do_not_fit_are_refused_and_a_cache_is_asked(kvferry, resizing, redis_server, policy):
    servers = [redis_server(), redis_server(), redis_server("--maxmemory", "2mb", "--maxmemory-policy", policy)]
    resize = resizing(Redis, servers)
    through(kvferry, resize.old, [("SETRANGE", key, 100_000, "x") for key in KEYS])
    assert "server c would get keys of" in refusal_of(resize)
    resize = resizing(Redis, servers, Redis.AS_CACHE)
    resize.start(listens=False)
    resize.wait("server c would get keys of.*\nTo accept that, run")
    assert "servers: [" not in resize.output() and resize.interrupt() == 1 and not resize.state.exists()


def test_a_full_server_can_give_up_keys(kvferry, resizing, redis_server):
    servers = [redis_server() for _ in range(3)]
    resize = resizing(Redis, servers)
    through(kvferry, resize.old, [("RPUSH", key, 1) for key in KEYS])
    for server in servers[:2]:
        assert on_server(server, ("CONFIG", "SET", "maxmemory", 1)) == [b"OK"]
    resize.start()
    resize.finish()
    assert Redis.stored(servers[2]) and sum(len(Redis.stored(server)) for server in servers) == len(KEYS)


def test_an_eviction_stops_the_move_until_the_loss_is_accepted(resizing, redis_server):
    servers = [redis_server(), redis_server(), redis_server("--maxmemory", "2mb", "--maxmemory-policy", "allkeys-lru")]
    resize = resizing(Redis, servers)
    holder = resize.start_with_keys()
    with RedisWire(resize.port) as client:
        pipeline(client, [("SETRANGE", "large:%d" % number, 50_000, "x") for number in range(200)])
    holder.close()
    resize.wait(r"the move has failed, because server c has evicted \d+ key")
    assert "all keys are moved" not in resize.output()
    resize.confirm()
    resize.finish()


def test_a_server_that_cannot_restore_is_refused(resizing, redis_server):
    resize = resizing(Redis, [redis_server(), redis_server(), redis_server("--rename-command", "RESTORE", "")])
    assert re.search("server c cannot take the keys of server [ab].*kvferry copy", refusal_of(resize))


def test_an_older_dump_format_is_refused_and_a_newer_one_is_asked_about(resizing, redis_server):
    if not redis_programs.program("redis8"):
        pytest.skip("Redis 8 is not on the PATH")
    older, newer = [redis_server() for _ in range(2)], [redis_server(kind="redis8") for _ in range(2)]
    assert "server c cannot take the keys of server" in refusal_of(resizing(Redis, [*newer, older[0]]))
    resize = resizing(Redis, [*older, newer[0]])
    resize.start(listens=False)
    resize.wait("cannot take the keys of server c.*could therefore not be undone")
    resize.confirm()
    resize.finish()


def only_to_the_third(resize):
    resize.old = re.sub(r", 127\S+ b", "", resize.old)
    resize.new = re.sub(r"127\S+ [ab], ", "", resize.new)
    return resize


def test_a_key_that_is_too_large_is_refused(resizing, redis_server, memcached):
    servers = [redis_server() for _ in range(3)]
    on_server(servers[0], ("SETRANGE", "large", 65 << 20, "x"))
    assert "server a has a key of 65.0 MiB" in refusal_of(only_to_the_third(resizing(Redis, servers)))
    servers = [memcached(*options) for options in Memcached.PICKY_SERVERS]
    with Wire(servers[0].port) as client:
        Memcached.store_stuck(client, "large")
    assert "item size with -I" in refusal_of(only_to_the_third(resizing(Memcached, servers)))


def test_a_key_may_take_longer_to_dump_than_the_pools_timeout(resizing, redis_server):
    servers = [redis_server() for _ in range(3)]
    on_server(servers[0], ("RPUSH", "slow", 1))
    with Relay(servers[0], b"DUMP\r\n$4\r\nslow", lambda: time.sleep(0.5), times=1000) as relay:
        resize = only_to_the_third(resizing(Redis, [relay, *servers[1:]]))
        resize.old, resize.new = (text.replace("  timeout: 1m", "  timeout: 100ms") for text in (resize.old, resize.new))
        resize.start("--ignore", "127.0.0.1", "--ignore", "short-lived")
        resize.finish()
    assert relay.calls == 1 and Redis.stored(servers[2]) == {b"slow"}


@pytest.mark.parametrize("is_late", [False, True])
def test_keys_that_scripts_have_formed_are_counted_and_asked_about(kvferry, resizing, redis_server, is_late):
    servers = [redis_server() for _ in range(3)]
    resize, scripts = resizing(Redis, servers), [("EVAL", BOOK, 1, key) for key in KEYS]
    if is_late:
        holder = resize.hold()
        resize.start()
        with RedisWire(resize.port) as client:
            pipeline(client, scripts)
        holder.close()
    else:
        through(kvferry, resize.old, scripts)
        resize.start(listens=False)
    unowned = int(resize.wait(r"the servers have (\d+) keys that they do not own(.|\n)*To accept that")[1])
    assert ("servers: [" in resize.output()) == is_late
    stored = [Redis.stored(server) for server in servers]
    assert len(stored[0] | stored[1]) == len(KEYS) and not stored[2]
    resize.confirm()
    resize.wait("removed %d leftovers" % unowned)
    resize.finish()


def test_no_proxy_flushes_the_pool_through_the_command(resizing, redis_server):
    resize = resizing(Redis, [redis_server(*options) for options in Redis.PICKY_SERVERS], Redis.AS_CACHE + "  on_return: flush\n")
    holder = resize.start_with_keys(is_stuck=True)
    for step in ("  on_return: serve", "cannot go on yet", "all keys are moved"):
        resize.wait(step)
        with RedisWire(resize.port) as client:
            for command in ("FLUSHDB", "FLUSHALL"):
                assert client.command(command).startswith(b"-ERR kvferry: the resize refuses 'flush")
        assert resize.values() == [1] * len(KEYS)
        holder.close()
        if "yet" in step:
            resize.release()


def test_errors_name_the_resize_and_are_told_once(resizing, redis_server):
    servers = [redis_server(*options) for options in Redis.PICKY_SERVERS]
    resize = resizing(Redis, servers)
    resize.start_stuck()
    with RedisWire(resize.port) as client:
        own = client.value("CLIENT", "ID")
        replies = [client.command("KEYS", "*"), client.command("CLIENT", "TRACKING", "on", "REDIRECT", own)]
        replies += [reply for number in range(8) if (reply := client.command("RPUSH", "stuck:%d" % number, 1)).startswith(b"-")]
    assert len(replies) > 2 and all(b"the resize" in reply and b"route" not in reply for reply in replies), replies
    servers[1].kill()
    resize.wait("paused: server b")
    assert resize.interrupt() == 1
    lines = resize.output().splitlines()
    assert len(lines) == len(set(lines)) and "route" not in resize.output(), resize.output()


def test_the_command_is_not_sized_like_a_sidecar_and_serves_metrics(kvferry, resizing, redis_server):
    resize, ports = resizing(Redis, [redis_server() for _ in range(3)]), [free_port(), free_port()]
    kvferry(resize.old.replace("workers: 3", "admin: {listen: '127.0.0.1:%d'}" % ports[0]), ports=ports[:1])
    resize.old = resize.old.replace("workers: 3", "workers: 1\n  memory_limit: 64mb")
    resize.start("--admin", "127.0.0.1:%d" % ports[1])

    def metric(port: int, name: str) -> float:
        with urllib.request.urlopen("http://127.0.0.1:%d/metrics" % port) as reply:
            return float(re.search(r"^%s (\S+)" % name, reply.read().decode(), re.MULTILINE)[1])

    assert metric(ports[1], "kvferry_workers") == metric(ports[0], "kvferry_workers"), "it has a worker for each CPU"
    assert metric(ports[1], "kvferry_memory_budget_limit_bytes") >= 1 << 30


@contextlib.contextmanager
def rewriting(server, rewrite):
    """Yields a stand-in for a memcached server, which passes each line of a reply through `rewrite`."""
    def pass_on(source, sink, change):
        with contextlib.suppress(OSError), source.makefile("rb") as lines:
            for line in lines:
                sink.sendall(change(line))
            sink.shutdown(socket.SHUT_WR)

    def accept():
        with contextlib.suppress(OSError), contextlib.ExitStack() as sockets:
            while True:
                ends = [sockets.enter_context(listener.accept()[0]),
                        sockets.enter_context(socket.create_connection(("127.0.0.1", server.port)))]
                for end in ends:
                    end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                for arguments in ((*ends, bytes), (*ends[::-1], rewrite)):
                    threading.Thread(target=pass_on, args=arguments, daemon=True).start()

    with socket.create_server(("127.0.0.1", 0)) as listener:
        thread = threading.Thread(target=accept)
        thread.start()
        try:
            yield type("StandIn", (), {"port": listener.getsockname()[1]})
        finally:
            listener.shutdown(socket.SHUT_RDWR)
            thread.join()


def echo_in_base64(line: bytes) -> bytes:
    """From 1.6.46 on, `mg` names a key in base64 whenever the request has. No request here has the flag k without b."""
    found = re.fullmatch(rb"HD k(\S+)\r\n", line)
    return b"HD k%s b\r\n" % base64.b64encode(found[1]) if found else line


@pytest.mark.parametrize("version", ["echoing", "newest"])
def test_memcached_keys_of_every_spelling_move(kvferry, resizing, memcached, monkeypatch, version):
    if version == "newest":
        if "KVFERRY_NEWEST_MEMCACHED" not in os.environ:
            pytest.skip("KVFERRY_NEWEST_MEMCACHED does not name the program of a current memcached")
        monkeypatch.setenv("PATH", os.path.dirname(os.environ["KVFERRY_NEWEST_MEMCACHED"]), prepend=os.pathsep)
    servers = [memcached() for _ in range(3)]
    with contextlib.ExitStack() as stand_ins:
        ends = [stand_ins.enter_context(rewriting(one, echo_in_base64)) for one in servers] if version == "echoing" else servers
        resize = resizing(Memcached, ends)
        with Wire(kvferry(resize.old).port()) as client:
            Memcached.seed(client)
            seeded = Memcached.seeded(client)
        for goes_back in (False, True):
            resize.start("--ignore", "127.0.0.1", "--ignore", "short-lived", goes_back=goes_back)
            resize.finish()
            with Wire(kvferry(resize.old if goes_back else resize.new).port()) as client:
                assert Memcached.seeded(client) == seeded and bool(Memcached.stored(servers[2])) != goes_back


def test_a_memcached_without_keys_in_base64_is_refused(resizing, memcached):
    servers = [memcached() for _ in range(3)]
    with rewriting(servers[2], lambda line: b"CLIENT_ERROR invalid flag\r\n" if line.startswith(b"VA ") else line) as older:
        assert re.search("server c: .*needs memcached 1.6.10", refusal_of(resizing(Memcached, [*servers[:2], older])))
