"""Groups of a primary and its replicas: who is the primary, and which replicas may serve reads."""

import pytest

from support.ports import free_port
from support.process import wait_for
from support.redis import ReplyError
from support.redis_node import RedisNode
from support.topology_mocks import WAIT_SECONDS, MockServer, pool_text, wait_reply, wait_state

PRIMARY, REPLICA = "is the primary of g", "is a replica of g"


def group_pool(servers, **keys) -> str:
    return pool_text(protocol="redis", groups=[{"name": "g", "servers": [server.address for server in servers]}], **keys)


def unusable(reason: str) -> str:
    return r"%s and serves no reads \(%s\)" % (REPLICA, reason)


@pytest.fixture(name="start_pair")
def fixture_start_pair(tmp_path, cleanup):
    def start(**options):
        nodes = []
        for _ in range(2):
            nodes.append(RedisNode(tmp_path, **options))
            cleanup.add(nodes[-1].stop)
        nodes[1].follow(nodes[0])
        return nodes
    return start


def test_a_probe_finds_the_primary_and_keeps_it_when_the_old_one_returns_empty(kvferry, redis_wire, start_pair):
    primary, replica = start_pair()
    proxy = kvferry(group_pool([replica, primary], role_source="probe"))
    client = redis_wire(proxy.port())
    wait_state(proxy, primary, PRIMARY)
    wait_reply(client, ("SET", "k", "kept"), b"OK")
    replica.wait_synced(primary)
    wait_for(lambda: replica.calls("role") >= 2, WAIT_SECONDS, "kvferry has seen the replica's role")

    replica.run("REPLICAOF", "NO", "ONE")
    proxy.wait_log("group 'g' has more than one primary", WAIT_SECONDS)
    wait_state(proxy, primary, PRIMARY)
    primary.kill()
    wait_state(proxy, replica, PRIMARY)
    primary.start()
    wait_state(proxy, primary, unusable("it is not a replica"))
    wait_reply(client, ("GET", "k"), b"kept")
    primary.follow(replica)
    wait_state(proxy, primary, REPLICA)


def test_the_log_reports_a_recovery_only_when_the_group_has_a_primary_again(kvferry, cleanup):
    primary, replica = MockServer(cleanup), MockServer(cleanup)
    primary.replies["ROLE"], replica.replies["ROLE"] = ["master"], ["slave"]
    proxy = kvferry(group_pool([primary, replica], role_source="probe"))
    wait_state(proxy, replica, REPLICA)
    primary.replies["ROLE"] = ReplyError("ERR down")
    proxy.wait_log("group 'g' has no primary", WAIT_SECONDS)
    primary.replies["ROLE"] = ["slave"]  # This changes the layout while the refreshes keep failing.
    wait_for(lambda: "topology changed" in proxy.log().partition("has no primary")[2], WAIT_SECONDS, "the layout changes")
    assert "works again" not in proxy.log()
    replica.replies["ROLE"] = ["master"]
    proxy.wait_log("topology refresh works again", WAIT_SECONDS)


@pytest.fixture(name="returned")
def fixture_returned(kvferry, cleanup):
    """A group that has failed over from `old` to `new`, after which `old` has come back as a primary."""
    old, new = MockServer(cleanup), MockServer(cleanup)
    old.replies["ROLE"], new.replies["ROLE"] = ["master"], ["slave"]
    proxy = kvferry(group_pool([old, new], role_source="probe"))
    wait_state(proxy, old, PRIMARY)
    new.wait_asked("ROLE")
    old.replies["ROLE"], new.replies["ROLE"] = ReplyError("ERR down"), ["master"]
    wait_state(proxy, new, PRIMARY)
    old.replies["ROLE"] = ["master"]
    wait_state(proxy, old, unusable("it is not a replica"))
    return proxy, old, new


def test_a_former_primary_replaces_a_silent_one_only_after_it_has_been_a_replica(redis_wire, returned):
    proxy, old, new = returned
    client = redis_wire(proxy.port())
    new.replies["ROLE"] = ReplyError("ERR down")
    new.wait_asked("ROLE")
    assert client.value("GET", "k") == new.address.encode()

    proxy.reload(group_pool([old, new], role_source="probe", retries=2))
    proxy.wait_log("group 'g' does not fail over to %s.*remove the primary from the group" % old.address, WAIT_SECONDS)
    new.wait_asked("ROLE")
    assert client.value("GET", "k") == new.address.encode()

    old.replies["ROLE"] = ["slave"]
    old.wait_asked("ROLE")
    old.replies["ROLE"] = ["master"]
    wait_reply(client, ("GET", "k"), old.address.encode())


@pytest.mark.parametrize("step", ["demote", "remove"])
def test_an_operator_can_return_to_a_former_primary(redis_wire, returned, step):
    proxy, old, new = returned
    if step == "demote":
        new.replies["ROLE"] = ["slave"]
    else:
        new.stop()
        proxy.reload(group_pool([old], role_source="probe"))
    wait_reply(redis_wire(proxy.port()), ("GET", "k"), old.address.encode())


def test_a_replica_serves_no_reads_while_it_is_cut_off_or_dead(kvferry, start_pair):
    primary, replica = start_pair()
    proxy = kvferry(group_pool([primary, replica]))
    wait_state(proxy, replica, REPLICA)
    replica.run("REPLICAOF", "127.0.0.1", free_port())
    wait_state(proxy, replica, unusable("its link to the primary is down"))
    replica.follow(primary)
    wait_state(proxy, replica, REPLICA)
    replica.kill()
    wait_state(proxy, replica, unusable("it does not answer"))


@pytest.mark.parametrize("max_lag", ["1kb", "200ms"])
def test_a_lagging_replica_serves_no_reads_until_it_catches_up(kvferry, start_pair, max_lag):
    primary, replica = start_pair()
    proxy = kvferry(group_pool([primary, replica], read="prefer_replica", max_lag=max_lag))
    wait_state(proxy, replica, REPLICA)
    replica.run("CLIENT", "PAUSE", 600000, "WRITE")
    primary.run("SET", "k", "x" * 5000)
    wait_state(proxy, replica, unusable("its lag exceeds max_lag"))
    replica.run("CLIENT", "UNPAUSE")
    wait_state(proxy, replica, REPLICA)


def test_a_pool_without_zones_or_a_limit_on_lag_asks_only_its_replicas(kvferry, cleanup):
    primary, replica = MockServer(cleanup), MockServer(cleanup)
    replica.replies["INFO REPLICATION"] = "role:slave\r\nmaster_link_status:down\r\nmaster_sync_in_progress:1\r\n"
    proxy = kvferry(group_pool([primary, replica]))
    wait_state(proxy, replica, unusable("it is loading"))
    replica.wait_asked("INFO REPLICATION")
    assert "INFO REPLICATION" not in primary.counts


def test_valkey_reports_its_own_zone_and_the_file_overrides_it(kvferry, start_pair):
    primary, replica = start_pair(kind="valkey9", config=["availability-zone east"])
    proxy = kvferry(group_pool([primary, replica], read="zone", zone="east", zones={primary.address: "west"}))
    wait_state(proxy, replica, REPLICA + " in zone east")
    wait_state(proxy, primary, PRIMARY + " in zone west")
