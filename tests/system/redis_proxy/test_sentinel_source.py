"""How a pool finds its primaries through Sentinels: real ones, and mock ones that lag, hang or are cut off."""

import pytest

from support.certificates import Authority
from support.ports import free_port
from support.process import wait_for
from support.redis import ReplyError
from support.redis_sentinel import SentinelSetup
from support.topology_mocks import WAIT_SECONDS, MockSentinel, MockServer, Raw, changes, pool_text, wait_reply, wait_state

PRIMARY = "is the primary of main"
NEVER = "600s"


def sentinel_pool(sentinels, masters=("main",), **keys) -> str:
    return pool_text(protocol="redis_sentinel", sentinels=[getattr(each, "address", each) for each in sentinels],
                     masters=list(masters), **keys)


@pytest.fixture(name="mocks")
def fixture_mocks(cleanup):
    """Two servers that both claim to be primaries, and two Sentinels that report the first."""
    old, new = MockServer(cleanup), MockServer(cleanup)
    sentinels = MockSentinel(cleanup), MockSentinel(cleanup)
    for server, sentinel in zip((old, new), sentinels):
        server.replies["ROLE"] = ["master", 0, []]
        sentinel.report(old, 1)
    return old, new, sentinels


def switch(old, new) -> str:
    return "main 127.0.0.1 %d 127.0.0.1 %d" % (old.port, new.port)


def expect_primary(client, server):
    wait_reply(client, ("GET", "k"), server.address.encode())


@pytest.mark.parametrize("kind", ["reference", "redis8", "valkey9"])
def test_a_failover_is_followed_by_its_event_through_a_discovered_sentinel(kvferry, redis_wire, tmp_path, kind):
    with SentinelSetup(tmp_path, sentinels=2, kind=kind) as setup:
        configured, discovered = setup.sentinels
        proxy = kvferry(sentinel_pool([configured], refresh_interval=NEVER))
        client = redis_wire(proxy.port())
        wait_reply(client, ("SET", "before", 1), b"OK")
        wait_for(lambda: b"sub=9" in discovered.run("CLIENT", "LIST"), WAIT_SECONDS, "kvferry subscribes to the second Sentinel")
        configured.freeze()

        new = setup.failover()
        wait_state(proxy, new, PRIMARY)
        wait_for(lambda: client.value("SET", "after", 1) == b"OK" and new.run("EXISTS", "after"), WAIT_SECONDS,
                 "a write reaches the new primary")
        assert client.value("EXISTS", "after") == 1


def test_the_old_primary_is_left_on_the_event_while_everything_else_hangs(kvferry, redis_wire, mocks):
    old, new, sentinels = mocks
    proxy = kvferry(sentinel_pool(sentinels, check_timeout=NEVER))
    client = redis_wire(proxy.port())
    expect_primary(client, old)
    for sentinel in sentinels:
        sentinel.wait_asked("SENTINEL MYID")  # An event counts only from a Sentinel that has reported.
    old.replies["ROLE"] = Raw(b"")
    old.replies["HELLO"] = Raw(b"")
    for sentinel in sentinels:
        sentinel.replies["SENTINEL"] = Raw(b"")
        wait_for(lambda each=sentinel: "SENTINEL" in each.counts, WAIT_SECONDS, "a query hangs")

    sentinels[1].publish("+switch-master", switch(old, new))
    wait_state(proxy, new, PRIMARY)
    assert changes(proxy)[1:] == ["main has no known primary", old.address + " left", new.address + " " + PRIMARY]
    expect_primary(client, new)


def test_a_reported_primary_is_used_only_once_it_confirms_its_role(kvferry, redis_wire, mocks):
    old, new, sentinels = mocks
    proxy = kvferry(sentinel_pool(sentinels))
    expect_primary(redis_wire(proxy.port()), old)
    new.replies["ROLE"] = ["slave"]
    sentinels[0].report(new, 2)
    proxy.wait_log("the reported primary of master 'main' is not usable: %s is a replica" % new.address, WAIT_SECONDS)
    wait_state(proxy, old, "left")
    assert new.address + " " + PRIMARY not in changes(proxy)

    new.replies["ROLE"] = ReplyError("NOPERM no role")
    new.replies["HELLO"] = {"role": "master"}
    wait_state(proxy, new, PRIMARY)


def test_a_lagging_sentinel_does_not_move_the_pool_back(kvferry, redis_wire, mocks):
    old, new, (lagging, current) = mocks
    proxy = kvferry(sentinel_pool([lagging, current]))
    current.report(new, 3)
    client = redis_wire(proxy.port())
    expect_primary(client, new)
    wait_state(proxy, new, PRIMARY)
    settled = changes(proxy)

    # The lagging Sentinel catches up with earlier failovers, of which the last one led to the old primary.
    current.stop()
    lagging.report(new, 1)
    lagging.wait_asked("SENTINEL MASTER")
    lagging.publish("+switch-master", switch(new, old))
    lagging.report(old, 2)
    lagging.wait_asked("SENTINEL MASTER")
    assert client.value("GET", "k") == new.address.encode()
    assert changes(proxy) == settled

    # Once the primary says that it is a replica, the last report of the lost Sentinel is void.
    new.replies["ROLE"] = ["slave"]
    expect_primary(client, old)


@pytest.mark.parametrize("flags", ["master", "s_down,master"])
def test_at_equal_epochs_two_sentinels_outvote_one(kvferry, redis_wire, cleanup, mocks, flags):
    right, placeholder, sentinels = mocks
    wrong = MockSentinel(cleanup)
    wrong.report(placeholder, 1, flags)
    client = redis_wire(kvferry(sentinel_pool([wrong, *sentinels])).port())
    expect_primary(client, right)

    for sentinel in sentinels:
        sentinel.report(right, 1, "s_down,master")
    for sentinel in sentinels:
        sentinel.wait_asked("SENTINEL MASTER")
    assert client.value("GET", "k") == right.address.encode()


def test_in_a_tie_a_primary_that_is_down_loses_unless_it_is_in_use(kvferry, redis_wire, mocks):
    placeholder, right, (first, second) = mocks
    placeholder.stop()
    first.report(placeholder, 0, "s_down,master,disconnected")
    second.report(right, 0)
    proxy = kvferry(sentinel_pool([first, second]))
    client = redis_wire(proxy.port())
    expect_primary(client, right)
    wait_state(proxy, right, PRIMARY)
    settled = changes(proxy)

    first.report(placeholder, 0)
    second.report(right, 0, "s_down,master")
    for sentinel in (first, second):
        sentinel.wait_asked("SENTINEL MASTER")
    assert client.value("GET", "k") == right.address.encode() and changes(proxy) == settled


def test_one_sentinel_with_a_higher_epoch_outranks_two(kvferry, redis_wire, cleanup, mocks):
    _, new, sentinels = mocks
    leader = MockSentinel(cleanup)
    leader.report(new, 2)
    expect_primary(redis_wire(kvferry(sentinel_pool([*sentinels, leader])).port()), new)


def test_sentinels_that_were_set_up_anew_are_followed_despite_their_lower_epoch(kvferry, redis_wire, mocks):
    old, new, sentinels = mocks
    client = redis_wire(kvferry(sentinel_pool(sentinels)).port())
    expect_primary(client, old)
    for sentinel in sentinels:
        sentinel.report(new, 0)
    expect_primary(client, new)


def test_the_report_of_a_dead_sentinel_does_not_outlive_its_primary(kvferry, redis_wire, mocks):
    old, new, (dead, recreated) = mocks
    dead.report(old, 7)
    recreated.report(new, 0)
    proxy = kvferry(sentinel_pool([dead, recreated]))
    dead.wait_asked("SENTINEL MYID")
    client = redis_wire(proxy.port())
    expect_primary(client, old)
    dead.stop()
    old.stop()
    proxy.wait_log("keeping the last one.*the reachable Sentinels report another one with a lower epoch", WAIT_SECONDS)
    wait_state(proxy, new, PRIMARY)
    expect_primary(client, new)


def test_dead_sentinels_and_malformed_answers_keep_the_primary(kvferry, redis_wire, mocks):
    old, _, (sentinel, _) = mocks
    proxy = kvferry(sentinel_pool(["127.0.0.1:%d" % free_port(), sentinel]))
    client = redis_wire(proxy.port())
    expect_primary(client, old)
    sentinel.replies["SENTINEL GET-MASTER-ADDR-BY-NAME"] = ["127.0.0.1", "port"]
    proxy.wait_log("keeping the last one.*no Sentinel reports master 'main'.*no valid address", WAIT_SECONDS)
    assert client.value("GET", "k") == old.address.encode()


def test_a_primary_outside_allow_nodes_is_never_contacted(kvferry, mocks):
    old, new, sentinels = mocks
    proxy = kvferry(sentinel_pool(sentinels, allow_nodes=[new.address]))
    proxy.wait_log("%s is not in allow_nodes" % old.address, WAIT_SECONDS)
    assert old.counts == {}


def test_tls_separate_passwords_and_mistakes(kvferry, redis_wire, tmp_path):
    authority = Authority(tmp_path)
    with SentinelSetup(tmp_path, replicas=0, password="data", sentinel_password="watch", tls=authority) as setup:
        keys = {"tls": "{ca: %s}" % authority.cert, "redis_auth": "data", "sentinel_auth": "watch"}
        proxy = kvferry(sentinel_pool(setup.sentinels, **keys))
        wait_reply(redis_wire(proxy.port(), "data"), ("SET", "k", "v"), b"OK")

        for sentinels, mistake, reason in [(setup.sentinels, {"sentinel_auth": "data"}, "WRONGPASS'; check sentinel_auth"),
                                           (setup.sentinels, {"redis_auth": "watch"}, "WRONGPASS'; check redis_auth"),
                                           (setup.sentinels, {"masters": ["other"]}, "it monitors no master of that name"),
                                           ([setup.primary()], {"sentinel_auth": "data"}, "it is not a Sentinel")]:
            kvferry(sentinel_pool(sentinels, **{**keys, **mistake})).wait_log("cannot find the topology.*" + reason, WAIT_SECONDS)
