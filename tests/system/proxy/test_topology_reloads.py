"""What a reload keeps of the servers that a pool has found, and what it must give up."""

import contextlib
import re
import threading
from pathlib import Path

import pytest

from support.kvferry import run
from support.process import wait_for
from support.redis import ReplyError
from support.topology_mocks import WAIT_SECONDS, MockNode, MockSentinel, MockServer, pool_text, shard, wait_reply

HIGH_KEY = "a"  # Its slot is 15495.
SCRIPT = """
local function at(port)
    return mcp.backend({ label = "p" .. port, host = "localhost", port = port, protocol = "redis",
                         readtimeout = 30, connecttimeout = 30 })
end
function mcp_config_pools() return { main = %s } end
function mcp_config_routes(pools)
    local fgen = mcp.funcgen_new()
    local handle = fgen:new_handle(pools.main)
    fgen:ready({ n = "forward", f = function(rctx) return function(req) return rctx:enqueue_and_wait(req, handle) end end })
    mcp.attach(mcp.RESP_ANY, fgen)
end
"""


class Deployment:
    """One mock primary that is also a cluster of one node, and a Sentinel that reports it."""

    def __init__(self, cleanup):
        self.primary, self.sentinel = MockNode(cleanup), MockSentinel(cleanup)
        self.primary.replies["ROLE"] = ["master"]
        self.primary.report([shard((0, 16383), self.primary.entry())])
        self.sentinel.report(self.primary, 1)
        self.reply = self.primary.address.encode()

    def yaml(self, kind: str, **keys) -> str:
        address = self.primary.address
        return pool_text(**{
            "cluster": {"protocol": "redis_cluster", "servers": [address]},
            "sentinel": {"protocol": "redis_sentinel", "sentinels": [self.sentinel.address], "masters": ["main"]},
            "groups": {"protocol": "redis", "role_source": "probe", "groups": [{"name": "g", "servers": [address]}]}}[kind],
            **keys)

    def lua(self, kind: str, interval: float) -> str:
        backends, options = {
            "cluster": ("at(%d)" % self.primary.port, ""),
            "sentinel": ("at(%d)" % self.sentinel.port, ', masters = { "main" }'),
            "groups": ('{ at(%d), name = "g" }' % self.primary.port, ', role_source = "probe"')}[kind]
        return SCRIPT % ('mcp.pool({ %s }, { protocol = "redis_%s", refresh_interval = %s%s })'
                         % (backends, kind, interval, options))

    def stop_reporting(self):
        """The primary still serves commands, but nothing tells a new pool about it."""
        self.sentinel.stop()
        self.primary.replies = {**self.primary.replies, "ROLE": ReplyError("ERR no"), "CLUSTER": ReplyError("ERR no")}


def reload_and_wait(proxy, config: str):
    count = proxy.log().count("configuration applied")
    proxy.reload(config)
    wait_for(lambda: proxy.log().count("configuration applied") > count, WAIT_SECONDS, "the workers have the new configuration")


@contextlib.contextmanager
def load(client):
    """Sends requests without a pause, and yields the list of their replies. An error reply fails the test."""
    stopping, replies = threading.Event(), []

    def send():
        while not stopping.is_set():
            replies.append(client.value("GET", "k"))
    thread = threading.Thread(target=send)
    thread.start()
    try:
        wait_for(lambda: replies, WAIT_SECONDS, "the load runs")
        yield replies
        count = len(replies)
        wait_for(lambda: len(replies) > count + 20, WAIT_SECONDS, "the load goes on")
    finally:
        stopping.set()
        thread.join()
    assert not [reply for reply in replies if isinstance(reply, ReplyError)]


def test_discovered_sentinels_are_kept(kvferry, redis_wire, cleanup):
    first, second = Deployment(cleanup), Deployment(cleanup)
    second.sentinel.report(first.primary, 1)
    first.sentinel.replies["SENTINEL SENTINELS"] = [{"ip": "127.0.0.1", "port": str(second.sentinel.port), "flags": "sentinel"}]
    proxy = kvferry(first.yaml("sentinel"))
    second.sentinel.wait_asked("SENTINEL MYID")
    first.sentinel.stop()
    reload_and_wait(proxy, first.yaml("sentinel", retries=2))
    second.sentinel.report(second.primary, 2)
    wait_reply(redis_wire(proxy.port()), ("GET", "k"), second.reply)


@pytest.mark.parametrize("kind", ["cluster", "sentinel", "groups"])
def test_the_servers_of_another_deployment_are_left_at_once(kvferry, redis_wire, cleanup, kind):
    old, new = Deployment(cleanup), Deployment(cleanup)
    proxy = kvferry(old.yaml(kind))
    client = redis_wire(proxy.port())
    wait_reply(client, ("GET", "k"), old.reply)
    new.stop_reporting()
    reload_and_wait(proxy, new.yaml(kind, restart_wait="0s"))
    assert "has not found its servers" in str(client.value("GET", "k"))


def test_nodes_that_allow_nodes_now_excludes_get_neither_requests_nor_the_new_password(kvferry, redis_wire, cleanup):
    low, high = MockNode(cleanup), MockNode(cleanup)
    for node in (low, high):
        node.replies["AUTH"] = "OK"
        node.report([shard((0, 8191), low.entry()), shard((8192, 16383), high.entry())])
    keys = {"protocol": "redis_cluster", "servers": [low.address], "restart_wait": "0s"}
    proxy = kvferry(pool_text(**keys))
    wait_reply(redis_wire(proxy.port()), ("GET", HIGH_KEY), high.address.encode())

    reload_and_wait(proxy, pool_text(**keys, allow_nodes=[low.address], redis_auth="new"))
    low.wait_asked("CLUSTER SHARDS")
    client = redis_wire(proxy.port(), "new")
    assert "no known node serves hash slot" in str(client.value("GET", HIGH_KEY))
    assert "AUTH" in low.counts and "AUTH" not in high.counts


@pytest.mark.parametrize("change", ["allow_nodes", "masters"])
def test_a_sentinel_pool_leaves_an_excluded_primary_while_its_sentinels_are_down(kvferry, redis_wire, cleanup, change):
    old = Deployment(cleanup)
    proxy = kvferry(old.yaml("sentinel"))
    client = redis_wire(proxy.port())
    wait_reply(client, ("GET", "k"), old.reply)
    old.stop_reporting()
    text = old.yaml("sentinel", restart_wait="0s", **({"allow_nodes": [old.sentinel.address]} if change == "allow_nodes" else {}))
    reload_and_wait(proxy, text.replace("['main']", "['other']") if change == "masters" else text)
    assert "the primary of the key's shard is unknown" in str(client.value("GET", "k"))


@pytest.mark.parametrize("kind", ["cluster", "sentinel", "groups"])
def test_replacing_a_fixed_list_fails_no_request(kvferry, redis_wire, cleanup, kind):
    old, new = MockServer(cleanup), Deployment(cleanup)
    proxy = kvferry(re.sub(r"  refresh_.*\n", "", pool_text(protocol="redis", servers=[old.address + ":1"])))
    with load(redis_wire(proxy.port())) as replies:
        proxy.reload(new.yaml(kind, restart_wait="0s"))
        wait_for(lambda: replies[-1] == new.reply, WAIT_SECONDS, "the new pool serves")


@pytest.mark.parametrize("kind", ["cluster", "sentinel", "groups"])
def test_a_script_that_changes_its_pool_fails_no_request(scripted, redis_wire, cleanup, kind):
    old, new = Deployment(cleanup), Deployment(cleanup)
    server = scripted(old.lua(kind, 1))
    client = redis_wire(server.port())
    wait_reply(client, ("GET", "k"), old.reply)
    with load(client) as replies:
        old.stop_reporting()
        assert server.reload_and_wait(old.lua(kind, 2))
        count = len(replies)
        wait_for(lambda: len(replies) > count + 20, WAIT_SECONDS, "the changed pool serves")
        assert server.reload_and_wait(new.lua(kind, 2))
        wait_for(lambda: replies[-1] == new.reply, WAIT_SECONDS, "the other deployment serves")


@pytest.mark.parametrize("keys", ["protocol: redis_cluster, servers: ['127.0.0.1:1']",
                                  "protocol: redis_sentinel, sentinels: ['127.0.0.1:1'], masters: [m]",
                                  "protocol: redis, groups: [{name: g, servers: ['127.0.0.1:1']}]",
                                  "protocol: redis, cache: true, servers: ['dns+localhost:1']"])
def test_a_pool_whose_servers_can_change_is_refused_as_the_store_of_a_ring_node(tmp_path, keys):
    node = (Path(__file__).resolve().parents[3] / "examples/ring/rack-a.yml").read_text().partition("\nmemory:")[0]
    file = tmp_path / "node.yml"
    file.write_text("%s\nmemory: {%s}\n" % (node, keys))
    checked = run("check", file)
    assert checked.returncode != 0
    assert "pool 'memory' cannot be the store of a ring node" in checked.stdout + checked.stderr
