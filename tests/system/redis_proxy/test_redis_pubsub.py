"""Publish/subscribe: answers equal a server's, messages reach clients of all workers, and subscriptions outlive servers and reloads."""

import random
import re
import select
import subprocess
import sys
import threading
import time
import urllib.request
from pathlib import Path

import pytest
import redis

from support.kvferry import one_worker, pool, store
from support.ports import free_port
from support.process import Process, wait_for
from support.redis import RedisServer, RedisWire, request, value_of

SCRIPTS = Path(__file__).resolve().parents[1] / "clients"
HEARD_SECONDS = 20
MARK = b"in step"


def redis_pool(servers, name="main", **keys):
    return pool(name, [server.port for server in servers], protocol="redis", **{"timeout": "10s", **keys})


def with_admin(config: str, port: int, workers: int = 2) -> str:
    return "kvferry:\n  workers: %d\n  admin: { listen: 127.0.0.1:%d }\n%s" % (workers, port, config)


def metric(port: int, name: str) -> int:
    """The sum of a metric over its labels."""
    text = urllib.request.urlopen("http://127.0.0.1:%d/metrics" % port, timeout=5).read().decode()
    return sum(int(line.rsplit(" ", 1)[1]) for line in text.splitlines() if re.match(name + r"[{ ]", line))


# Answers, byte for byte.

def frames(client, *words):
    """All that comes back for one command, however many frames that is."""
    client.send(request(*words) + request("PING", MARK))
    replies = []
    # Within a transaction the mark is queued.
    while not replies or (MARK not in replies[-1] and replies[-1] != b"+QUEUED\r\n"):
        replies.append(client.receive_reply())
    return replies[:-1]


CONVERSATIONS = {
    "nothing to leave": [["UNSUBSCRIBE"], ["PUNSUBSCRIBE"], ["SUNSUBSCRIBE"], ["UNSUBSCRIBE", "a", "b"], ["PUNSUBSCRIBE", "a"],
                         ["SUNSUBSCRIBE", "x"]],
    "counts": [["SUBSCRIBE", "a", "a", "b"], ["PSUBSCRIBE", "p*"], ["SSUBSCRIBE", "s1", "s2"], ["UNSUBSCRIBE", "none"], ["UNSUBSCRIBE"],
               ["PUNSUBSCRIBE"], ["SUNSUBSCRIBE"], ["GET", "x"]],
    "mode": [["SUBSCRIBE", "a"], ["GET", "x"], ["GET"], ["NOSUCH", "x"], ["CLIENT", "GETNAME"], ["CLIENT", "NOSUCH"], ["PING"], ["PING", "x"],
             ["PING", "x", "y"], ["PUBSUB", "NUMPAT"], ["AUTH", "x"], ["MULTI"], ["SUBSCRIBE"], ["RESET"], ["PING"], ["GET", "x"]],
    "shard channels only": [["SSUBSCRIBE", "a"], ["GET", "x"], ["SUNSUBSCRIBE", "a"], ["GET", "x"]],
    "who listens": [["PUBSUB", "CHANNELS"], ["PUBSUB", "NUMSUB"], ["PUBSUB", "NUMSUB", "a", "b", "a"], ["PUBSUB", "NUMPAT"],
                    ["PUBSUB", "SHARDCHANNELS"], ["PUBSUB", "SHARDNUMSUB", "a"], ["PUBSUB", "CHANNELS", "a", "b"], ["PUBSUB", "NUMPAT", "a"],
                    ["PUBSUB"], ["PUBSUB", "NOSUCH"], ["PUBLISH", "nobody", "x"], ["PUBLISH", "a"], ["SPUBLISH", "nobody", "x"]],
}


@pytest.fixture(params=["pool", "store"])
def target(request, kvferry, redis_server):  # pylint: disable=redefined-outer-name
    """The port of a pool of two servers, or of the embedded store."""
    return kvferry(redis_pool([redis_server(), redis_server()]) if request.param == "pool" else store()).port()


@pytest.mark.parametrize("version", [2, 3])
@pytest.mark.parametrize("name", CONVERSATIONS)
def test_answers_are_those_of_a_server(target, redis_server, redis_wire, name, version):
    ours, theirs = redis_wire(target, version=version), redis_wire(redis_server().port, version=version)
    for words in CONVERSATIONS[name]:
        got, wanted = frames(ours, *words), frames(theirs, *words)
        if words[0].endswith("UNSUBSCRIBE") and len(words) == 1:
            # A server leaves channels in any order; the numbers go down all the same.
            got, wanted = ([sorted(re.findall(rb"\$\d+\r\n[^\r]*", b"".join(each))) + re.findall(rb":\d+", b"".join(each))]
                           for each in (got, wanted))
        assert got == wanted, words


def test_a_pipeline_meets_the_modes_in_its_order(target, redis_server, redis_wire):
    commands = [["GET", "x"], ["SUBSCRIBE", "a"], ["GET", "x"], ["PING"], ["UNSUBSCRIBE"], ["GET", "x"], ["PSUBSCRIBE", "a*"], ["QUIT"]]
    text = b"".join(request(*words) for words in commands)
    answers = []
    for port in (target, redis_server().port):
        client = redis_wire(port)
        client.send(text)
        answers.append(client.receive_all())
    assert answers[0] == answers[1]


def test_answers_to_subscribe_come_though_replies_are_off(target, redis_server, redis_wire):
    answers = []
    for port in (target, redis_server().port):
        client = redis_wire(port)
        client.send(request("CLIENT", "REPLY", "OFF") + request("PING") + request("SUBSCRIBE", "a") + request("UNSUBSCRIBE", "a") + request("QUIT"))
        answers.append(client.receive_all())
    assert answers[0] == answers[1] != b""


# Messages.

def subscribe(client, *names, verb="SUBSCRIBE"):
    client.send(request(verb, *names))
    for name in names:
        assert value_of(client.receive_reply())[:2] == [verb.lower().encode(), name.encode()]


def test_messages_reach_the_clients_of_all_workers(target, redis_wire):
    listeners = [redis_wire(target, version=2 + number % 2) for number in range(12)]
    for client in listeners:
        subscribe(client, "news", "other")
        subscribe(client, "n*s", verb="PSUBSCRIBE")
    publisher = redis_wire(target)
    assert publisher.value("PUBSUB", "NUMSUB", "news") == [b"news", 12]
    assert publisher.value("PUBSUB", "NUMPAT") == 1
    assert sorted(publisher.value("PUBSUB", "CHANNELS")) == [b"news", b"other"]
    numbers = [publisher.value("PUBLISH", "news", "%d" % number) for number in range(100)]
    assert all(number >= 2 for number in numbers)
    for client in listeners:
        heard = [value_of(client.receive_reply()) for _ in range(200)]
        # From one server they come as a message for the channel, then as one for the pattern.
        assert [each[-1] for each in heard if each[0] == b"message"] == [b"%d" % number for number in range(100)]
        assert [each[-1] for each in heard if each[0] == b"pmessage"] == [b"%d" % number for number in range(100)]
        assert frames(client, "PING") in ([b"*2\r\n$4\r\npong\r\n$0\r\n\r\n"], [b"+PONG\r\n"])
    for client in listeners:
        client.close()
    wait_for(lambda: publisher.value("PUBLISH", "news", "x") == 0, 5, "nobody is left")
    assert publisher.value("PUBSUB", "CHANNELS") == []


def test_the_store_counts_everybody(kvferry, redis_wire):
    port = kvferry("kvferry:\n  workers: 3\n" + store()).port()
    listeners = [redis_wire(port) for _ in range(30)]
    for number, client in enumerate(listeners):
        subscribe(client, "a")
        if number < 10:
            subscribe(client, "?", verb="PSUBSCRIBE")
    publisher = redis_wire(port)
    assert publisher.value("PUBLISH", "a", "x") == 40 and publisher.value("PUBLISH", "b", "x") == 10
    publisher.send(request("MULTI") + request("PUBLISH", "a", "y") + request("EXEC"))
    publisher.expect(b"+OK\r\n+QUEUED\r\n*1\r\n:40\r\n")
    # The plain text of memcached's clients goes on beside it.
    assert publisher.value("SET", "k", "v") == b"OK"


def test_notifications_of_all_servers(kvferry, redis_server, redis_wire):
    servers = [redis_server("--notify-keyspace-events", "KEA") for _ in range(2)]
    port = kvferry(redis_pool(servers)).port()
    exact, pattern, client = redis_wire(port), redis_wire(port), redis_wire(port)
    subscribe(exact, "__keyevent@0__:set")
    subscribe(pattern, "__keyspace@0__:k*", verb="PSUBSCRIBE")
    names = [b"%d:k" % (number * 7919 % 100_000) for number in range(40)]
    names += [b"k" + name for name in names]
    for name in names:
        client.value("SET", name, "x")
    assert all(server.client().value("DBSIZE") > 5 for server in servers)
    assert sorted(value_of(exact.receive_reply())[2] for _ in names) == sorted(names)
    heard = [value_of(pattern.receive_reply())[2] for _ in range(40)]
    assert sorted(heard) == sorted(b"__keyspace@0__:" + name for name in names[40:])


# Servers that go and come back.

MESSAGE = re.compile(rb"\*3\r\n\$7\r\nmessage\r\n\$\d+\r\n([^\r]*)\r\n\$\d+\r\n([^\r]*)\r\n")


class Listeners(threading.Thread):
    """Clients that hear numbered messages, and check what every client may rely on: in order, and nothing twice."""

    def __init__(self, port, choices):
        super().__init__(daemon=True)
        self.last = []  # Of each client the last number on each channel.
        self.error = None
        self._clients, self._unread = {}, {}
        self._poll = select.epoll()
        for channels in choices:
            client = RedisWire(port, seconds=HEARD_SECONDS)
            subscribe(client, *channels)
            self._clients[client.socket.fileno()] = (client, len(self.last))
            self._unread[client.socket.fileno()] = client.unread
            self._poll.register(client.socket.fileno(), select.EPOLLIN)
            self.last.append({name.encode(): -1 for name in channels})
        self.start()

    def run(self):
        try:
            left = sum(map(len, self.last))  # Channels that have not ended.
            while left:
                events = self._poll.poll(HEARD_SECONDS)
                assert events, "%d channels have not ended" % left
                for descriptor, _ in events:
                    left -= self._take(descriptor)
        except Exception as error:  # pylint: disable=broad-except
            self.error = error

    def _take(self, descriptor) -> int:
        """Reads what has come; returns how many channels have ended."""
        client, number = self._clients[descriptor]
        piece = client.socket.recv(1 << 16)
        assert piece, "closed"
        data, place, ended, last = self._unread[descriptor] + piece, 0, 0, self.last[number]
        for found in MESSAGE.finditer(data):
            assert found.start() == place, data[place:place + 100]
            place = found.end()
            channel, payload = found.groups()
            if payload == b"end":
                ended += 1
            else:
                assert int(payload) > last[channel], "%r after %r on %r" % (payload, last[channel], channel)
                last[channel] = int(payload)
        self._unread[descriptor] = data[place:]
        return ended

    def close(self):
        for client, _ in self._clients.values():
            client.close()
        self._poll.close()


@pytest.mark.parametrize("count", [8, 1000])
def test_a_server_dies_and_comes_back(kvferry, redis_server, redis_wire, cleanup, count):
    servers = [redis_server(), redis_server()]
    admin = free_port()
    port = kvferry(with_admin(redis_pool(servers, timeout="2s", on_gap="resubscribe", subscriber_connections="shared"), admin)).port()
    channels = ["%d:c" % (number * 7919 % 100_000) for number in range(20)]
    listeners = Listeners(port, [random.sample(channels, 3) if count > 8 else channels for _ in range(count)])
    cleanup.add(listeners.close)
    publisher = redis_wire(port)
    number = 0

    def publish_round():
        """One message a channel; returns how many channels have a server that heard it."""
        nonlocal number
        publisher.send(b"".join(request("PUBLISH", channel, number) for channel in channels))
        number += 1
        return sum(reply[:1] == b":" and reply != b":0\r\n" for reply in [publisher.receive_reply() for _ in channels])

    def connections():
        """Counts kvferry's subscriptions over all channels and servers: one for each worker that has listeners."""
        return sum(sum(server.client().value("PUBSUB", "NUMSUB", *channels)[1::2]) for server in servers)

    before = connections()
    workers = before // (len(channels) * len(servers))
    assert workers in (1, 2) and before == workers * len(channels) * len(servers)
    for _ in range(20):
        assert publish_round() == len(channels)
    servers[0].kill()
    wait_for(lambda: publish_round() < len(channels), 10, "the server is missed")
    for _ in range(20):
        assert publish_round() > 0
    servers[0].start()
    wait_for(lambda: connections() == before, 20, "all channels are heard again")
    wait_for(lambda: publish_round() == len(channels), 20, "all channels can be published to again")
    for channel in channels:
        publisher.value("PUBLISH", channel, "end")
    listeners.join(HEARD_SECONDS)
    assert not listeners.is_alive() and listeners.error is None, listeners.error
    assert all(last == number - 1 for each in listeners.last for last in each.values())
    assert metric(admin, "kvferry_pubsub_gaps_total") == workers


def test_who_subscribes_while_a_server_is_away_loses_the_connection(kvferry, redis_server, redis_wire):
    server = redis_server()
    port = kvferry(redis_pool([server], timeout=500)).port()
    for outage in (server.freeze, server.kill):
        outage()
        client = redis_wire(port)
        client.send(request("PING") + request("SUBSCRIBE", "a", "b"))
        assert client.receive_reply() == b"+PONG\r\n"
        client.expect_closed()


@pytest.mark.parametrize("is_proxied", [False, True], ids=["direct", "proxied"])
def test_libraries_hear_again_after_their_server_has_restarted(kvferry, tmp_path, cleanup, is_proxied):
    assert (SCRIPTS / "node_modules").exists(), "run `npm ci` in tests/system/clients"
    server = RedisServer(tmp_path)
    cleanup.add(server.stop)
    port = kvferry(redis_pool([server], restart_wait="100ms")).port() if is_proxied else server.port
    listeners = [Process([*words, port], tmp_path / ("listener%d.log" % number), cwd=SCRIPTS) for number, words in enumerate(
        (["node", "subscriber.js", "ioredis"], ["node", "subscriber.js", "redis"], [sys.executable, "subscriber.py"]))]
    for listener in listeners:
        cleanup.add(listener.kill)

    def is_heard(at, text):
        with at.client() as publisher:
            publisher.value("PUBLISH", "news", text)
        return all(text in listener.log.read_text() for listener in listeners)

    wait_for(lambda: is_heard(server, "heard-before"), 30, "all libraries hear")
    server.stop()
    time.sleep(2)  # The outage outlasts restart_wait and the libraries' first attempts.
    again = RedisServer(tmp_path, port=server.port)
    cleanup.add(again.stop)
    wait_for(lambda: is_heard(again, "heard-after"), 30, "all libraries hear again")


def test_closed_subscribers_eject_no_server(kvferry, redis_server, redis_wire):
    servers = [redis_server(), redis_server()]
    port = kvferry(redis_pool(servers, cache=True, on_down="next", restart_wait="0s")).port()
    client, keys = redis_wire(port), ["key:%d" % number for number in range(50)]
    assert all(client.value("SET", key, 1) == b"OK" for key in keys)
    subscribers = [redis_wire(port) for _ in range(8)]
    for subscriber in subscribers:
        subscribe(subscriber, "news")
    with servers[0].client() as direct:
        assert direct.value("CLIENT", "KILL", "TYPE", "pubsub") == len(subscribers)
    for subscriber in subscribers:
        subscriber.expect_closed()
    assert all(client.value("GET", key) == b"1" for _ in range(10) for key in keys)


# Reloads.

def test_subscriptions_survive_a_reload(kvferry, redis_server, redis_wire):
    servers = [redis_server(), redis_server()]
    port = free_port()
    proxy = kvferry(pool("main", [servers[0].port], port=port, protocol="redis", cache=True, on_gap="resubscribe"), ports=[port])
    channels = ["%d:c" % (number * 7919 % 100_000) for number in range(20)]
    client, publisher = redis_wire(port), redis_wire(port)
    subscribe(client, *channels)

    def hear_all():
        wait_for(lambda: all([publisher.value("PUBLISH", channel, "ready") for channel in channels]), 10, "all channels are heard")
        for channel in channels:
            assert publisher.value("PUBLISH", channel, "x") == 1, channel
        heard = set()
        while len(heard) < len(channels):
            _, channel, payload = value_of(client.receive_reply())
            if payload == b"x":
                assert channel not in heard
                heard.add(channel)

    hear_all()
    for ports in ([server.port for server in servers], [servers[1].port]):
        applied = proxy.log().count("configuration applied")
        proxy.reload(pool("main", ports, port=port, protocol="redis", cache=True, on_gap="resubscribe"))
        wait_for(lambda seen=applied: proxy.log().count("configuration applied") > seen, 5, "the reload")
        hear_all()
    applied = proxy.log().count("configuration applied")
    proxy.reload(pool("other", [servers[1].port], port=port, protocol="redis"))
    wait_for(lambda: proxy.log().count("configuration applied") > applied, 5, "the reload")
    assert client.receive_all() == b"", "its pool is gone"


# Clients that do not read.

def test_a_client_that_does_not_read_is_closed(kvferry, redis_server, redis_wire):
    admin = free_port()
    config = redis_pool([redis_server()], client_output_limit="pubsub 4mb 0 0")
    port = kvferry(with_admin(config, admin, workers=1)).port()
    slow, quick = redis_wire(port, receive_buffer=4096), redis_wire(port)
    subscribe(slow, "a")
    subscribe(quick, "a")
    publisher = redis_wire(port)
    payload = b"x" * 500_000
    for _ in range(40):
        publisher.value("PUBLISH", "a", payload)
        assert value_of(quick.receive_reply())[2] == payload
    assert metric(admin, 'kvferry_request_errors_total{listener="main",kind="output_limit"}') == 1
    assert metric(admin, "kvferry_pubsub_subscribers") == 1


# Client libraries.

def test_redis_py(target):
    client = redis.Redis(port=target, decode_responses=True)
    with client.pubsub() as heard:
        heard.subscribe("py:a", "py:b")
        heard.psubscribe("py:*")
        assert [heard.get_message(timeout=5)["type"] for _ in range(3)] == ["subscribe", "subscribe", "psubscribe"]
        assert client.publish("py:a", "one") >= 2 and client.publish("py:c", "two") >= 1
        assert {(message["type"], message["channel"], message["data"]) for message in [heard.get_message(timeout=5) for _ in range(3)]} == {
            ("message", "py:a", "one"), ("pmessage", "py:a", "one"), ("pmessage", "py:c", "two")}
        heard.ping()
        assert heard.get_message(timeout=5)["type"] == "pong"
        heard.unsubscribe()
        heard.punsubscribe()
        assert {heard.get_message(timeout=5)["type"] for _ in range(3)} == {"unsubscribe", "punsubscribe"}
        assert not heard.subscribed
    client.close()


@pytest.mark.parametrize("script", ["ioredis_pubsub.js", "node_redis_pubsub.js"])
def test_clients_in_other_languages(target, script):
    assert (SCRIPTS / "node_modules").exists(), "run `npm ci` in tests/system/clients"
    done = subprocess.run(["node", script, str(target)], cwd=SCRIPTS, capture_output=True, text=True, timeout=50, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def test_one_worker_serves_a_client_that_publishes_to_itself(kvferry, redis_wire):
    client = redis_wire(kvferry(one_worker(store())).port(), version=3)
    subscribe(client, "a")
    client.send(request("PUBLISH", "a", "x"))
    client.expect(b">3\r\n$7\r\nmessage\r\n$1\r\na\r\n$1\r\nx\r\n:1\r\n")


@pytest.mark.parametrize("connections", ["dedicated", "shared"])
def test_large_and_small_messages_reach_a_late_reader_whole_and_in_order(kvferry, redis_server, redis_wire, connections):
    server, chance = redis_server(), random.Random(1)
    port = kvferry(one_worker(redis_pool([server], subscriber_connections=connections))).port()
    quick, late, publisher = redis_wire(port), redis_wire(port, receive_buffer=4096), redis_wire(server.port)
    for subscriber in (quick, late):
        subscriber.value("SUBSCRIBE", "news")
    messages = [chance.randbytes(size) for size in chance.choices([0, 100, 15_300, 15_360, 16_384, 70_000], k=300)]
    for message in messages:
        publisher.value("PUBLISH", "news", message)
        assert value_of(quick.receive_reply())[2] == message
    assert [value_of(late.receive_reply())[2] for _ in messages] == messages
