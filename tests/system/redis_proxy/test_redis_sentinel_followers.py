"""Subscriptions, blocked clients, WATCH and SCAN follow the failovers that real Sentinels perform."""

import pytest

from support.fleet_proxy import (block, connect, expect_each_once, receive, scan_from, sentinel_config, wait_blocked,
                                 wait_subscribed)
from support.kvferry import one_worker, store
from support.process import wait_for
from support.redis import request
from support.redis_node import SETTLE_SECONDS
from support.redis_sentinel import SentinelSetup


@pytest.fixture(name="fleet")
def fixture_fleet(tmp_path):
    with SentinelSetup(tmp_path, down_after_ms=60000, config=["user app on >secret ~* &* +@all"]) as fleet:
        yield fleet


@pytest.mark.parametrize("kills", [False, True], ids=["manual", "killed"])
def test_everything_carries_on_after_a_failover(fleet, kvferry, kills):
    # With one worker, all clients see the failover at the same moment.
    proxy = kvferry(one_worker(sentinel_config(fleet, on_gap="resubscribe")))
    old = fleet.primary()
    client, blocked, watcher, subscriber = (connect(proxy) for _ in range(4))
    keys = {b"key%d" % number for number in range(500)}
    assert client.value("MSET", *(word for key in keys for word in (key, 1))) == b"OK"
    fleet.replicas()[0].wait_synced(old)
    assert subscriber.value("SUBSCRIBE", "news")[2] == 1
    expect_each_once(subscriber, lambda text: client.value("PUBLISH", "news", text))
    block(blocked, old, "BLMOVE", "{q}waiting", "{q}active", "LEFT", "LEFT", 3600)
    assert watcher.value("WATCH", "watched") == b"OK"
    cursor, scanned = client.value("SCAN", 0, "COUNT", 200)

    if kills:
        old.kill()
    new = fleet.failover()
    wait_blocked(new)
    wait_subscribed(new, "news")
    if not kills:
        wait_blocked(old, 0)
        old.value("PUBLISH", "news", "from the old primary")
    assert [watcher.value("MULTI"), watcher.value("SET", "watched", 1), watcher.value("EXEC")] == [b"OK", b"QUEUED", None]
    assert set(scanned) | scan_from(client, cursor) == keys
    assert client.value("RPUSH", "{q}waiting", "a", "b") == 2
    assert receive(blocked) == b"a" and new.run("LRANGE", "{q}active", 0, -1) == [b"a"]
    expect_each_once(subscriber, lambda text: client.value("PUBLISH", "news", text))


def test_a_lost_connection_to_a_primary_that_stays_fails_a_pop_but_not_a_read(fleet, kvferry):
    client, primary = connect(kvferry(sentinel_config(fleet))), fleet.primary()

    def cut():
        line = next(line for line in primary.run("CLIENT", "LIST").split(b"\n") if b" flags=b" in line)
        primary.run("CLIENT", "KILL", "ID", line.split()[0].removeprefix(b"id="))
    block(client, primary, "BLPOP", "queue", 0)
    cut()
    assert "may have run" in str(receive(client))
    block(client, primary, "XREAD", "BLOCK", 0, "STREAMS", "stream", 0)
    cut()
    primary.run("XADD", "stream", "1-1", "field", "value")
    assert receive(client) == [[b"stream", [[b"1-1", [b"field", b"value"]]]]]


def test_a_blocked_client_can_time_out_be_unblocked_and_leave_during_an_outage(fleet, kvferry):
    proxy = kvferry(sentinel_config(fleet))
    client, operator, leaver = (connect(proxy) for _ in range(3))
    number = client.value("CLIENT", "ID")
    block(client, fleet.primary(), "BLPOP", "queue", 0)
    assert operator.value("CLIENT", "UNBLOCK", number, "ERROR") == 1
    assert str(receive(client)).startswith("UNBLOCKED")
    block(leaver, fleet.primary(), "BLPOP", "queue", 0)
    fleet.primary().kill()
    assert str(client.value("BLPOP", "queue", 0.2)).startswith("UNAVAIL kvferry: ")
    leaver.close()
    client.send(request("BLPOP", "queue", 0))
    wait_for(lambda: operator.value("CLIENT", "UNBLOCK", number) == 1, SETTLE_SECONDS, "the client is unblocked")
    assert receive(client) is None


def test_a_reload_that_removes_the_pool_answers_its_blocked_clients(fleet, kvferry):
    proxy = kvferry(sentinel_config(fleet))
    client, watcher = connect(proxy), connect(proxy)
    assert watcher.value("WATCH", "key") == b"OK"
    block(client, fleet.primary(), "BLPOP", "queue", 0)
    proxy.reload(store())
    wait_blocked(fleet.primary(), 0)
    assert str(receive(client)).startswith("UNAVAIL kvferry: backend was removed")


def test_a_passthrough_login_follows_a_failover(fleet, kvferry):
    proxy = kvferry(sentinel_config(fleet, auth_mode="passthrough"))
    client = connect(proxy)
    assert client.value("AUTH", "app", "secret") == b"OK"
    block(client, fleet.primary(), "BLPOP", "queue", 0)
    new = fleet.failover()
    wait_blocked(new)
    assert any(b" flags=b" in line and b" user=app" in line for line in new.run("CLIENT", "LIST").split(b"\n"))
    new.run("RPUSH", "queue", "a")
    assert receive(client) == [b"queue", b"a"]
