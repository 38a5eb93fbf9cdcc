"""A pool follows a planned switch behind one address, at which open connections stay with the old primary."""

import contextlib
import select
import socket

import pytest

from support.fake_backend import FakeBackend
from support.fleet_proxy import block, receive
from support.ports import free_port
from support.process import wait_for
from support.redis import ReplyError
from support.redis_cluster import RedisCluster, slot_of
from support.redis_node import SETTLE_SECONDS, RedisNode

RENEWED = "connecting to its address again"
FORMS = {
    "list": lambda address: {"servers": [address]},
    "group": lambda address: {"groups": "[{name: g, servers: ['%s']}]" % address},
    "probe": lambda address: {"groups": "[{name: g, servers: ['%s']}]" % address, "role_source": "probe"},
}
WRITES = {
    "command": [("SET", "k", "v")],
    "script": [("EVAL", "return redis.call('SET', KEYS[1], 'v')", 1, "k")],
    "transaction": [("MULTI",), ("SET", "k", "v"), ("EXEC",)],
    "watch": [("WATCH", "k"), ("MULTI",), ("SET", "k", "v"), ("EXEC",)],
}


class Service:
    """Sends each new connection to `target`, and leaves the open ones where they are, as a Kubernetes Service does."""

    def __init__(self, cleanup, target):
        self.target = target
        self.redirected = set()  # The connections on which INCR gets MOVED with the service's address.
        self.connections = set()
        backend = FakeBackend(self._forward)
        cleanup.add(backend.stop)
        self.address = "127.0.0.1:%d" % backend.port

    def _forward(self, connection):
        client = connection.socket
        self.connections.add(client)
        with contextlib.suppress(OSError, ValueError), socket.create_connection(("127.0.0.1", self.target.port)) as server:
            while True:
                sender = select.select([client, server], [], [])[0][0]
                if not (data := sender.recv(1 << 16)):
                    return
                if sender in self.redirected and b"INCR" in data:
                    client.sendall(b"-MOVED %d %s\r\n" % (slot_of("visits"), self.address.encode()))
                else:
                    (server if sender is client else client).sendall(data)


@pytest.fixture(name="pair")
def fixture_pair(tmp_path, cleanup):
    """Starts a primary and its replica, and returns them with a Service in front of the primary."""
    def start(**options):
        nodes = []
        for _ in range(2):
            nodes.append(RedisNode(tmp_path, **options))
            cleanup.add(nodes[-1].stop)
        nodes[1].run("REPLICAOF", "127.0.0.1", nodes[0].port)
        return *nodes, Service(cleanup, nodes[0])
    return start


def redis_pool(workers=1, **keys) -> str:
    keys = {"protocol": "redis", "listen": "127.0.0.1:0", "timeout": "30s", "connect_timeout": "30s", "check_timeout": "30s",
            **keys}
    return "kvferry:\n  workers: %d\nmain:\n" % workers + "".join("  %s: %s\n" % pair for pair in keys.items())


def switch(old, new):
    """Exchanges the roles. The old primary replicates nothing, so a reply shows which server it comes from."""
    new.run("REPLICAOF", "NO", "ONE")
    new.run("FLUSHALL")
    old.run("REPLICAOF", "127.0.0.1", free_port())


def run_all(client, commands):
    return [client.value(*words) for words in commands][-1]


def wait_written(client, commands, server):
    wait_for(lambda: [run_all(client, commands)] and server.run("GET", "k") == b"v", SETTLE_SECONDS,
             "a write reaches %s" % server)


@pytest.mark.parametrize("form, write", [("list", write) for write in WRITES] + [("group", "command"), ("probe", "command")])
def test_writes_reach_the_new_primary(kvferry, redis_wire, pair, form, write):
    old, new, service = pair()
    proxy = kvferry(redis_pool(**FORMS[form](service.address)))
    client = redis_wire(proxy.port())
    wait_written(client, WRITES[write], old)
    service.target = new
    switch(old, new)
    wait_written(client, WRITES[write], new)
    assert client.value("GET", "k") == b"v" and "is a read-only replica" not in proxy.log()


def test_a_redirect_to_the_same_address_opens_a_new_connection(kvferry, redis_wire, tmp_path, cleanup):
    with RedisCluster(tmp_path, primaries=1) as cluster:
        service = Service(cleanup, cluster.primaries[0])
        host, port = service.address.split(":")
        cluster.primaries[0].run("CONFIG", "SET", "cluster-announce-ip", host, "cluster-announce-port", port)
        client = redis_wire(kvferry(redis_pool(protocol="redis_cluster", servers=[service.address])).port())
        assert client.value("INCR", "visits") == 1
        service.redirected = set(service.connections)
        wait_for(lambda: client.value("INCR", "visits") == 2, SETTLE_SECONDS, "a write gets through")


def test_the_error_of_a_script_counts_in_the_words_of_redis_6(kvferry, redis_wire, pair):
    old, new, service = pair(kind="redis6")
    client = redis_wire(kvferry(redis_pool(servers=[service.address])).port())
    wait_written(client, WRITES["script"], old)
    service.target = new
    switch(old, new)
    wait_written(client, WRITES["script"], new)


def test_clients_that_only_read_follow_too_and_a_reload_keeps_their_connections(kvferry, redis_wire, pair):
    old, new, service = pair()
    proxy = kvferry(redis_pool(workers=2, servers=[service.address]))
    writer, *readers = (redis_wire(proxy.port(), version=2 + number % 2) for number in range(9))
    assert writer.value("SET", "k", "old") == b"OK" and {reader.value("GET", "k") for reader in readers} == {b"old"}
    service.target = new
    switch(old, new)
    wait_written(writer, WRITES["command"], new)
    wait_for(lambda: {reader.value("GET", "k") for reader in readers} == {b"v"}, SETTLE_SECONDS, "all read from the new primary")

    block(writer, new, "BLPOP", "jobs", 0)
    proxy.reload()
    wait_for(lambda: proxy.log().count("configuration applied") == 2, SETTLE_SECONDS, "the reload ends")
    new.run("RPUSH", "jobs", "one")
    assert receive(writer) == [b"jobs", b"one"]


def test_a_server_that_hides_its_role_is_followed_too(kvferry, redis_wire, pair):
    old, new, service = pair(config=['rename-command ROLE ""', 'rename-command HELLO ""'])
    client = redis_wire(kvferry(redis_pool(servers=[service.address])).port())
    wait_written(client, WRITES["command"], old)
    service.target = new
    switch(old, new)
    wait_written(client, WRITES["command"], new)


def test_a_pool_keeps_its_connections_until_the_address_leads_to_a_primary(kvferry, redis_wire, pair):
    old, new, service = pair()
    proxy = kvferry(redis_pool(servers=[service.address]))
    client, reader = redis_wire(proxy.port()), redis_wire(proxy.port())
    wait_written(client, WRITES["command"], old)
    switch(old, new)
    block(reader, old, "XREAD", "BLOCK", 0, "STREAMS", "news", "$")
    assert "READONLY" in str(client.value("SET", "k", "v"))
    proxy.wait_log("is a read-only replica", SETTLE_SECONDS)
    assert client.value("GET", "k") == b"v" and old.info("INFO", "clients")["blocked_clients"] == "1"
    assert RENEWED not in proxy.log()
    service.target = new
    wait_written(client, WRITES["command"], new)
    assert isinstance(receive(reader), ReplyError)


def test_a_readonly_in_a_script_s_own_words_starts_no_check(kvferry, redis_wire, pair):
    old, _, service = pair()
    proxy = kvferry(redis_pool(servers=[service.address]))
    client = redis_wire(proxy.port())
    assert "READONLY" in str(client.value("EVAL", "return redis.error_reply('READONLY the shop is closed')", 1, "k"))
    proxy.reload()  # The control thread has then handled all earlier reports.
    wait_for(lambda: proxy.log().count("configuration applied") == 2, SETTLE_SECONDS, "the reload ends")
    assert old.calls("role") == 0 and RENEWED not in proxy.log()


def test_a_probed_group_of_two_services_ends_at_the_one_that_leads_to_the_primary(kvferry, redis_wire, pair, cleanup):
    old, new, writes = pair()
    reads = Service(cleanup, new)
    groups = "[{name: g, servers: ['%s', '%s']}]" % (writes.address, reads.address)
    client = redis_wire(kvferry(redis_pool(role_source="probe", groups=groups)).port())
    wait_written(client, WRITES["command"], old)
    writes.target, reads.target = new, old
    switch(old, new)
    wait_written(client, WRITES["command"], new)
