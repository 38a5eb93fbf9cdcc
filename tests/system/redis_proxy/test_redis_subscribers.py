"""A subscriber receives each message once, wherever it was published, and can be counted from any proxy."""

import pytest

from support.kvferry import one_worker, pool
from support.process import wait_for
from support.redis import value_of

MODES = ["shared", "dedicated"]


def subscriber_of(redis_wire, port, channel="news", verb="SUBSCRIBE"):
    client = redis_wire(port)
    assert client.value(verb, channel) == [verb.lower().encode(), channel.encode(), 1]
    return client


@pytest.mark.parametrize("mode", MODES)
@pytest.mark.parametrize("subscribe,publish", [("SUBSCRIBE", "PUBLISH"), ("SSUBSCRIBE", "SPUBLISH")])
def test_what_a_script_publishes_arrives_once(kvferry, redis_server, redis_wire, mode, subscribe, publish):
    servers = [redis_server() for _ in range(2)]
    # The first server is listed under two names.
    listed = ["%s:1 s%d" % (server.address, number) for number, server in enumerate(servers + servers[:1])]
    port = kvferry(pool("main", listed, protocol="redis", subscriber_connections=mode, timeout="30s")).port()
    subscriber, client = subscriber_of(redis_wire, port, verb=subscribe), redis_wire(port)
    for number in range(30):
        assert client.value("EVAL", "return redis.call(ARGV[1], 'news', ARGV[2])", 1, "%dk" % number, publish, number) == 1
    assert sorted(int(value_of(subscriber.receive_reply())[2]) for _ in range(30)) == list(range(30))
    assert subscriber.value("PING") == [b"pong", b""]


@pytest.mark.parametrize("mode", MODES)
@pytest.mark.parametrize("fault", ["kill", "freeze"])
def test_a_channel_does_not_depend_on_a_server_that_does_not_own_it(kvferry, redis_server, redis_wire, mode, fault):
    servers = [redis_server() for _ in range(2)]
    config = pool("main", [server.port for server in servers], protocol="redis", subscriber_connections=mode, timeout="30s")
    port = kvferry(config).port()
    client = redis_wire(port)
    assert client.value("SET", "news", 1) == b"OK"
    getattr(next(server for server in servers if not redis_wire(server.port).value("EXISTS", "news")), fault)()
    subscriber = subscriber_of(redis_wire, port)
    assert client.value("PUBLISH", "news", "x") == 1
    assert value_of(subscriber.receive_reply()) == [b"message", b"news", b"x"]


@pytest.mark.parametrize("count", [1, 2])
def test_a_pool_counts_the_subscribers_of_all_proxies(kvferry, redis_server, redis_wire, count):
    servers = [redis_server() for _ in range(count)]
    config = pool("main", [server.port for server in servers], protocol="redis", timeout="30s")
    ports = [kvferry(config).port() for _ in range(2)]
    subscribers = [subscriber_of(redis_wire, port) for port in ports * 3]
    clients = [redis_wire(port) for port in ports]
    assert [client.value("PUBSUB", "NUMSUB", "news") for client in clients] == [[b"news", 6]] * 2
    assert clients[0].value("PUBLISH", "news", "x") == 6
    assert [value_of(subscriber.receive_reply()) for subscriber in subscribers] == [[b"message", b"news", b"x"]] * 6
    direct = redis_wire(servers[0].port)
    connections = {line.split()[0] for line in direct.value("CLIENT", "LIST", "TYPE", "pubsub").splitlines()}
    assert len(connections) == 6
    assert subscribers.pop().value("UNSUBSCRIBE") == [b"unsubscribe", b"news", 0]
    for subscriber in subscribers:
        subscriber.close()
    wait_for(lambda: not connections & set(direct.value("CLIENT", "LIST").split()), 10, "their connections are closed")
    wait_for(lambda: clients[0].value("PUBSUB", "NUMSUB", "news") == [b"news", 0], 10, "no subscriber is counted")


@pytest.mark.parametrize("before,after", [MODES, MODES[::-1]])
def test_a_subscriber_keeps_its_connection_when_the_mode_changes(kvferry, redis_server, redis_wire, before, after):
    ports = [redis_server().port]
    proxy = kvferry(pool("main", ports, protocol="redis", subscriber_connections=before))
    subscriber = subscriber_of(redis_wire, proxy.port())
    proxy.reload(pool("main", ports, protocol="redis", subscriber_connections=after))
    proxy.wait_log("configuration applied version=2")
    assert subscriber.value("SUBSCRIBE", "news") == [b"subscribe", b"news", 1]
    assert redis_wire(proxy.port()).value("PUBLISH", "news", "x") == 1
    assert value_of(subscriber.receive_reply()) == [b"message", b"news", b"x"]
    assert subscriber.value("UNSUBSCRIBE") == [b"unsubscribe", b"news", 0]


@pytest.mark.parametrize("verb", ["SUBSCRIBE", "PSUBSCRIBE", "SSUBSCRIBE"])
@pytest.mark.parametrize("loss", ["connection", "server"])
def test_a_subscriber_that_may_miss_a_message_is_closed(kvferry, redis_server, redis_wire, verb, loss):
    server = redis_server()
    port = kvferry(pool("main", [server.port], protocol="redis", timeout="30s")).port()
    subscriber = subscriber_of(redis_wire, port, verb=verb)
    if loss == "server":
        server.kill()
    else:
        assert redis_wire(server.port).value("CLIENT", "KILL", "TYPE", "pubsub") == 1
    assert subscriber.receive_all() == b""


def test_a_subscriber_stays_through_a_reload_and_the_loss_of_other_connections(kvferry, redis_server, redis_wire):
    servers = [redis_server() for _ in range(2)]
    ports = [server.port for server in servers]
    proxy = kvferry(pool("main", ports, protocol="redis", timeout="30s"))
    subscriber, client = subscriber_of(redis_wire, proxy.port()), redis_wire(proxy.port())
    proxy.reload(pool("main", ports, protocol="redis", timeout="20s"))
    proxy.wait_log("configuration applied version=2")
    for port in ports:
        redis_wire(port).value("CLIENT", "KILL", "TYPE", "normal")
    wait_for(lambda: client.value("PUBLISH", "news", "x") == 1, 10, "the pool publishes again")
    assert value_of(subscriber.receive_reply()) == [b"message", b"news", b"x"]


def test_a_worker_takes_as_many_subscribers_as_max_pins(kvferry, redis_server, redis_wire):
    port = kvferry(one_worker(pool("main", [redis_server().port], protocol="redis", max_pins=2, timeout="30s"))).port()
    first, _, third = subscriber_of(redis_wire, port), subscriber_of(redis_wire, port), redis_wire(port)
    assert third.command("SUBSCRIBE", "news").startswith(b"-OVERLOAD kvferry: too many subscribers; raise max_pins")
    assert first.value("SUBSCRIBE", "sports") == [b"subscribe", b"sports", 2]
    first.close()
    wait_for(lambda: third.value("SUBSCRIBE", "news") == [b"subscribe", b"news", 1], 10, "there is room again")
