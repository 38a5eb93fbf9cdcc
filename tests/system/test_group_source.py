"""Groups of a primary and its replicas: who is the primary, and which replicas may serve reads."""

import pytest

from support.ports import free_port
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
