"""Behind a route that replicates writes, what a client does after WATCH leaves no outdated copy."""

import pytest

from support.process import wait_for

ROUTES = {
    "allsync": "{allsync: {ttl: 0, children: [a, b]}}",
    "allfastest": "{allfastest: {ttl: 0, children: [a, b]}}",
    "split": "{split: {child_a: a, child_b: b, writes_only: true}}",
    "nested": "{readwrite: {read: a, write: {failover: {children: [{allsync: {ttl: 0, children: [a, b]}}, a]}}}}",
}


def config(route: str, servers) -> str:
    pools = "".join("%s: {protocol: redis, cache: true, restart_wait: 0s, servers: [%s]}\n" % (name, server.address)
                    for name, server in zip("ab", servers))
    return "kvferry:\n  routes:\n    - {listen: 127.0.0.1:0, name: front, protocol: redis, default: %s}\n%s" % (route, pools)


def commit(client, *words) -> bytes:
    assert [client.value("MULTI"), client.value(*words)] == [b"OK", b"QUEUED"]
    return client.command("EXEC")


@pytest.fixture(name="servers")
def fixture_servers(redis_server):
    return [redis_server() for _ in range(2)]


@pytest.mark.parametrize("name", ["allsync", "allfastest", "nested"])
def test_writes_after_watch_leave_no_outdated_copy(kvferry, servers, redis_wire, name):
    port = kvferry(config(ROUTES[name], servers)).port()
    client, first, second = redis_wire(port), redis_wire(servers[0].port), redis_wire(servers[1].port)
    assert client.value("WATCH", "n") == b"OK"
    assert first.value("SET", "n", 0) == b"OK"
    assert commit(client, "INCRBY", "n", 100) == b"*-1\r\n"
    assert client.value("SET", "n", 0) == b"OK"
    assert client.value("WATCH", "n") == b"OK"
    assert client.value("SET", "beside", "x") == b"OK"
    assert commit(client, "INCR", "n") == b"*1\r\n:1\r\n"
    assert first.value("MGET", "n", "beside") == [b"1", b"x"]
    wait_for(lambda: second.value("MGET", "n", "beside") == [None, b"x"], 10, "the second child has had both writes")


@pytest.mark.parametrize("route", [*ROUTES.values(), "{split: {child_a: a, child_b: b, percent: 5}}"])
def test_blocking_commands_are_served(kvferry, servers, redis_wire, route):
    client = redis_wire(kvferry(config(route, servers)).port())
    assert client.value("RPUSH", "jobs", "one") == 1
    assert client.value("BLPOP", "jobs", 1) == [b"jobs", b"one"]
    assert client.value("XREAD", "BLOCK", 1, "STREAMS", "s", "$") is None


def test_allsync_reports_a_child_that_missed_the_transaction(kvferry, servers, redis_wire):
    client = redis_wire(kvferry(config(ROUTES["allsync"], servers)).port())
    servers[1].kill()
    assert client.value("WATCH", "n") == b"OK"
    assert b"has run on one child of the route, but another child answered: UNAVAIL" in commit(client, "INCR", "n")


def test_a_watching_client_outlives_its_route(kvferry, servers, redis_wire):
    proxy = kvferry(config(ROUTES["allsync"], servers))
    client, idle = redis_wire(proxy.port()), redis_wire(proxy.port())
    assert [client.value("WATCH", "n"), idle.value("WATCH", "n")] == [b"OK", b"OK"]
    proxy.reload(config(ROUTES["split"], servers))
    proxy.wait_log("configuration applied version=2")
    assert commit(client, "INCR", "n") == b"*-1\r\n"
    proxy.stop()
