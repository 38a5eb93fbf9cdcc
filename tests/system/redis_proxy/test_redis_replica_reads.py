"""Which server of a group serves a read: policies, zones, READONLY, the fallback, and read_your_writes."""

import contextlib
import re

import pytest

from support.admin_port import AdminPort
from support.fleet_proxy import connect, groups_config, receive
from support.process import wait_for
from support.redis import ReplyError, request
from support.redis_node import SETTLE_SECONDS, RedisNode

NAMES = (b"primary", b"near", b"far")


def name_servers(group):
    """Writes each server's own name to the key "who", so that a reply shows where it comes from."""
    for node, name in zip(group, NAMES):
        if node is not group[0]:
            node.wait_synced(group[0])
        node.run("SET", "who", name)
        node.run("HSET", "hash", "who", name)


@pytest.fixture(name="servers", scope="module")
def fixture_servers(tmp_path_factory):
    with contextlib.ExitStack() as ends:
        nodes = [RedisNode(tmp_path_factory.mktemp("group"), ["replica-read-only no"])]
        ends.callback(nodes[0].stop)
        for _ in NAMES[1:]:
            lines = ["replica-read-only no", "replicaof 127.0.0.1 %d" % nodes[0].port]
            nodes.append(RedisNode(tmp_path_factory.mktemp("group"), lines))
            ends.callback(nodes[-1].stop)
        yield nodes


@pytest.fixture(name="group")
def fixture_group(servers):
    for node in servers:
        if not node.process.is_alive():
            node.start()
    name_servers(servers)
    return servers


def config(group, **keys):
    zones = '{"%s": a, "%s": a, "%s": b}' % tuple(node.address for node in group)
    return groups_config([group], zone="a", zones=zones, **keys)


def readers(client) -> set:
    client.send(request("GET", "who") * 60)
    replies = [receive(client) for _ in range(60)]
    return {str(reply) if isinstance(reply, ReplyError) else reply for reply in replies}


def wait_readers(client, *names):
    wait_for(lambda: readers(client) == set(names), SETTLE_SECONDS, "the reads go to %s" % (names,))


@pytest.mark.parametrize("policy, names", [
    ("primary", [b"primary"]), ("prefer_primary", [b"primary"]), ("replica", [b"near", b"far"]),
    ("prefer_replica", [b"near", b"far"]), ("any", NAMES), ("zone", [b"near"]), ("zone_any", [b"near"]),
    ("{policy: priority, primary: 0, zones: {a: 10}}", [b"far"])])
def test_a_policy_selects_its_servers(kvferry, group, policy, names):
    wait_readers(connect(kvferry(config(group, read=policy))), *names)


def test_a_tracking_client_reads_from_the_primary(kvferry, group):
    client = connect(kvferry(config(group, read="prefer_replica")))
    wait_readers(client, b"near", b"far")
    assert client.value("CLIENT", "TRACKING", "ON") == b"OK"
    assert readers(client) == {b"primary"}
    assert client.value("CLIENT", "TRACKING", "OFF") == b"OK"
    wait_readers(client, b"near", b"far")


def test_reads_from_another_zone_are_counted(kvferry, group):
    admin = AdminPort()
    wait_readers(connect(kvferry("kvferry:\n" + admin.settings + config(group, read="any"))), *NAMES)
    metrics = admin.request("metrics")[2]
    counts = re.findall(r'^kvferry_backend_cross_zone_reads_total\{pool="main",backend="(.*)"\} (\d+)$', metrics, re.M)
    assert [label for label, count in counts if count != "0"] == [group[2].address]


def test_readonly_lets_replicas_serve_one_client(kvferry, group):
    proxy = kvferry(config(group))
    client, other = connect(proxy), connect(proxy)
    for undo in ("READWRITE", "RESET"):
        assert client.value("READONLY") == b"OK"
        wait_readers(client, b"near", b"far")
        assert readers(other) == {b"primary"}
        client.value(undo)
        assert readers(client) == {b"primary"}


def test_cursors_transactions_and_writing_scripts_stay_on_the_primary(kvferry, group):
    client = connect(kvferry(config(group, read="zone")))
    wait_readers(client, b"near")
    script = "return redis.call('get', KEYS[1])"
    assert client.value("EVALSHA_RO", client.value("SCRIPT", "LOAD", script), 1, "who") == b"near"
    assert client.value("MGET", "who", "none") == [b"near", None]
    assert client.value("EVAL", script, 1, "who") == b"primary"
    assert client.value("HSCAN", "hash", 0) == [b"0", [b"who", b"primary"]]
    assert [client.value("MULTI"), client.value("GET", "who"), client.value("EXEC")][-1] == [b"primary"]
    assert [client.value("WATCH", "other"), client.value("GET", "who"), client.value("UNWATCH")][1] == b"primary"


def test_the_loss_of_replicas_fails_no_read_and_they_serve_again_later(kvferry, group):
    admin = AdminPort()
    pool = config(group, read="zone", restart_wait="50ms", server_failure_limit=1)
    client = connect(kvferry("kvferry:\n" + admin.settings + pool))

    def is_served_by(name):
        names = readers(client)
        assert names <= set(NAMES)
        return names == {name}

    def is_avoided(label):
        return all(each["state"] != "up" for each in admin.json("stats.json")["backends"] if each["label"] == label)
    for node, successor in ((group[1], b"far"), (group[2], b"primary")):
        wait_readers(client, NAMES[group.index(node)])
        node.kill()
        wait_for(lambda name=successor: is_served_by(name), SETTLE_SECONDS, "the next server serves the reads")
        # A read has one fallback, so the second replica must not fail before the first one is known to be down.
        wait_for(lambda label=node.address: is_avoided(label), SETTLE_SECONDS, "the replica is out of use")
    group[1].start()
    name_servers(group[:2])
    wait_readers(client, b"near")


def test_a_replica_that_refuses_a_read_is_replaced_by_the_next_server(kvferry, group):
    client = connect(kvferry(config(group, read="zone_any", refresh_interval="3600s")))
    wait_readers(client, b"near")
    group[1].run("CONFIG", "SET", "replica-serve-stale-data", "no", "masteruser", "nobody", "masterauth", "wrong")
    group[1].run("CLIENT", "KILL", "TYPE", "master")
    try:
        assert str(group[1].value("GET", "who")).startswith("MASTERDOWN")
        assert readers(client) == {b"primary"}
    finally:
        group[1].kill()


WRITES = {
    "command": [["SET", "key", 1]],
    "streamed": [["SET", "key", "x" * 3_000_000]],
    "split": [["MSET", "key", 1, "other", 2]],
    "script": [["EVAL", "return redis.call('set', KEYS[1], 1)", 1, "key"]],
    "transaction": [["MULTI"], ["SET", "key", 1], ["EXEC"]],
    "watched": [["WATCH", "key"], ["MULTI"], ["SET", "key", 1], ["EXEC"]],
    "blocking": [["BLPOP", "queue", 0]],
    "slow": [["SORT", "queue", "STORE", "sorted"]],
}


def test_a_client_reads_its_writes_from_the_primary(kvferry, group):
    proxy = kvferry("kvferry:\n  workers: 1\n" + config(group, read="zone", read_your_writes="3600s", slow_lane="[sort]"))
    group[0].run("RPUSH", "queue", 1, 2)
    for kind, commands in WRITES.items():
        client = connect(proxy)
        wait_readers(client, b"near")
        client.send(b"".join(request(*words) for words in commands) + request("GET", "who"))
        assert not any(isinstance(receive(client), ReplyError) for _ in commands), kind
        assert receive(client) == b"primary" and readers(client) == {b"primary"}, kind


def test_a_write_counts_until_after_its_reply(kvferry, group):
    client = connect(kvferry(config(group, read="zone", read_your_writes="1ms")))
    wait_readers(client, b"near")
    group[0].run("CLIENT", "PAUSE", 30000, "WRITE")
    try:
        client.send(request("SET", "key", 1))
        client.expect_silence(0.05)
        client.send(request("GET", "who"))
        client.expect_silence(0.2)
    finally:
        group[0].run("CLIENT", "UNPAUSE")
    assert [receive(client), receive(client)] == [b"OK", b"primary"]
    wait_readers(client, b"near")
