"""Reports that help to find a fault in a replicated pool: read policies, unused zones, and the age of the topology."""

import pytest

from support.admin_port import AdminPort
from support.kvferry import pool
from support.ports import free_port
from support.process import wait_for
from support.redis import ReplyError
from support.topology_mocks import WAIT_SECONDS, MockServer, pool_text, wait_state


@pytest.fixture(name="pair")
def fixture_pair(cleanup):
    primary, replica = MockServer(cleanup), MockServer(cleanup)
    primary.replies["ROLE"], replica.replies["ROLE"] = ["master"], ["slave"]
    return primary, replica


def group_pool(servers, **keys) -> str:
    return pool_text(protocol="redis", allow=["kvferry"],
                     groups=[{"name": "g", "servers": [server.address for server in servers]}], **keys)


def fields(reply: list) -> dict:
    return dict(zip(reply[::2], reply[1::2]))


def test_explain_names_the_read_policy_of_commands_that_a_replica_may_serve(kvferry, redis_wire, pair):
    def read_from(proxy, *words):
        return fields(redis_wire(proxy.port()).value("KVFERRY", "EXPLAIN", *words))[b"read_from"]
    proxy = kvferry(group_pool(pair, read="prefer_replica"))
    wait_for(lambda: read_from(proxy, "GET", "k") == b"prefer_replica", WAIT_SECONDS, "the worker knows the replica")
    for words in (("MGET", "a", "b"), ("XREAD", "STREAMS", "s", 0), ("EVAL_RO", "return 1", 0)):
        assert read_from(proxy, *words) == b"prefer_replica", words
    for words in (("SET", "k", "v"), ("HSCAN", "k", 0), ("XREAD", "BLOCK", 0, "STREAMS", "s", 0), ("DBSIZE",), ("PING",)):
        assert read_from(proxy, *words) == b"primary", words
    assert read_from(kvferry(group_pool(pair)), "GET", "k") == b"primary"
    assert read_from(kvferry(group_pool(pair, read={"policy": "priority", "replica": 0})), "GET", "k") == b"primary"


def test_a_zone_pattern_that_matches_no_server_is_logged_once(kvferry, pair):
    proxy = kvferry(group_pool(pair, zones={pair[1].address: "here", "10.9.0.0/16": "there"}, role_source="probe"))
    proxy.wait_log("a pattern in 'zones' has no effect.*'10.9.0.0/16' matches no server", WAIT_SECONDS)
    pair[0].replies["ROLE"], pair[1].replies["ROLE"] = ["slave"], ["master"]
    wait_state(proxy, pair[1], "is the primary of g.*")
    proxy.stop()
    assert proxy.log().count("a pattern in 'zones' has no effect") == 1


def test_a_failing_refresh_that_changes_the_layout_is_no_success(kvferry, redis_wire, pair):
    admin, (primary, replica) = AdminPort(), pair
    proxy = kvferry(group_pool(pair, role_source="probe").replace("kvferry:\n", "kvferry:\n" + admin.settings, 1))
    client = redis_wire(proxy.port("main"))

    def status():
        return admin.json("topology.json")["pools"][0]

    def rows():
        return [fields(row) for row in client.value("KVFERRY", "TOPOLOGY", "main")]
    wait_for(lambda: [row[b"role"] for row in rows()] == [b"primary", b"replica"], WAIT_SECONDS, "the roles are known")
    primary.replies["ROLE"] = ReplyError("ERR down")
    proxy.wait_log("group 'g' has no primary", WAIT_SECONDS)
    before = status()
    primary.replies["ROLE"] = ["slave"]
    wait_for(lambda: status()["changes"] > before["changes"], WAIT_SECONDS, "the layout changes")
    wait_for(lambda: int(rows()[0][b"age_seconds"]) >= 1, WAIT_SECONDS, "the topology ages")
    assert status()["refreshes_ok"] == before["refreshes_ok"]
    replica.replies["ROLE"] = ["master"]
    wait_for(lambda: rows()[0][b"age_seconds"] == b"0", WAIT_SECONDS, "a refresh succeeds")
    assert status()["refreshes_ok"] > before["refreshes_ok"]


def test_a_fixed_list_keeps_its_role_word_and_has_no_age(kvferry, redis_wire):
    proxy = kvferry(pool("main", [free_port()], protocol="redis", allow="[kvferry]"))
    row = fields(redis_wire(proxy.port()).value("KVFERRY", "TOPOLOGY", "main")[0])
    assert row[b"role"] == b"master" and b"age_seconds" not in row
