"""The replies of `cluster_listen`, and the files of `ring init --cluster`."""

import re
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.growing_ring import CLUSTER_PORT, GrowingRing
from support.kvferry import run
from support.redis import ReplyError
from support.redis_cluster import slot_of
from support.ring_shapes import LAYOUTS, STORES
from support.trial_node import init_ring, without_cluster_clients
from support.trial_ring import numbered

LOW_KEY, HIGH_KEY = "b", "a"  # Their slots are in the first and the second half.


def wait_redirect(ring, node, key: str, primary) -> str:
    moved = "MOVED %d %s:%d" % (slot_of(key), primary.peer_host, CLUSTER_PORT)
    ring.wait(lambda: str(ring.ask_cluster_port(node, "GET", key)) == moved, "the node redirects")
    return moved


def scan_on(ring, node, cursor=0) -> list:
    keys = []
    while cursor != b"0":
        assert int(cursor) < 2 ** 53
        cursor, page = ring.ask_cluster_port(node, "SCAN", cursor, "COUNT", 50)
        keys += [key.decode() for key in page]
    return keys


@pytest.fixture(scope="module", name="ring",
                params=[pytest.param(store, marks=[] if store == "redis" else pytest.mark.slow) for store in STORES])
def fixture_ring(request, tmp_path_factory, io):
    with GrowingRing(tmp_path_factory.mktemp("ring"), io, request.param, LAYOUTS["several_ranges"], ["--cluster"]) as ring:
        yield ring.start_all()


def test_the_map_names_each_leader_with_its_followers(ring):
    primaries = ring.wait_cluster_primaries()
    for node in ring.nodes:
        with ring.client(node, port=CLUSTER_PORT) as client:
            slots, shards = client.value("CLUSTER", "SLOTS"), client.value("CLUSTER", "SHARDS")
            assert [each[:2] for each in slots] == sorted(shard[1] for shard in shards) == [[0, 8191], [8192, 16383]]
            own, = [each[2:] for each, primary in zip(slots, primaries) if primary.token == node.token]
            assert {each[0].decode() for each in own} == {other.peer_host for other in ring.nodes if other.token == node.token}
            assert len(client.value("CLUSTER", "REPLICAS", own[0][2])) == 2
            line, = [line.split() for line in client.value("CLUSTER", "NODES").splitlines() if b"myself" in line]
            role, followed = (b"master", b"-") if node in primaries else (b"slave", own[0][2])
            assert [line[0], *line[2:4]] == [client.value("CLUSTER", "MYID"), b"myself," + role, followed]
            assert {b"cluster_enabled:1", b"role:" + role} <= set(client.value("INFO").split())
            assert b"_mode:cluster" in client.value("INFO", "server")
            assert b"cluster_known_nodes:6\r\ncluster_size:2\r\n" in client.value("CLUSTER", "INFO")
        assert b"cluster_enabled:0" in ring.ask(node, "INFO")


def test_only_the_cluster_port_redirects_and_only_requests_with_keys(ring):
    low, high = ring.wait_cluster_primaries()
    moved = wait_redirect(ring, low, HIGH_KEY, high)
    low.server.reload()
    ring.wait(lambda: low.log().count("configuration applied") > 1, "the node has reloaded its file")
    with ring.client(low, port=CLUSTER_PORT) as client:
        for words in [("SET", HIGH_KEY, 1), ("MGET", HIGH_KEY), ("EVAL", "return 1", 1, HIGH_KEY), ("WATCH", HIGH_KEY)]:
            assert str(client.value(*words)) == moved
        assert client.value("MULTI") == b"OK" and str(client.value("INCR", HIGH_KEY)) == moved
        assert str(client.value("EXEC")).startswith("EXECABORT")
        assert isinstance(client.value("SELECT", 1), ReplyError)
        assert client.value("SET", LOW_KEY, 1) == ring.ask(low, "SET", HIGH_KEY, 1) == b"OK"
        assert client.value("SSUBSCRIBE", HIGH_KEY)[0] == b"ssubscribe"
        assert [ring.ask_cluster_port(node, "SPUBLISH", HIGH_KEY, "hello") for node in (low, high)] == [1, 1]


def test_a_replica_serves_any_read_after_readonly(ring):
    low, _ = ring.wait_cluster_primaries()
    replica = next(node for node in ring.others(low) if node.token == low.token)
    ring.write(low, {LOW_KEY: "value"})
    moved = wait_redirect(ring, replica, LOW_KEY, low)
    with ring.client(replica, port=CLUSTER_PORT) as client:
        assert client.value("READONLY") == b"OK" and client.value("GET", LOW_KEY) == b"value"
        assert str(client.value("DEL", LOW_KEY)) == moved and client.value("STRLEN", HIGH_KEY + "{%s}" % HIGH_KEY) == 0
        assert b"master_repl_offset:0\r" not in client.value("INFO", "replication")


def test_a_redirect_has_its_own_counter(ring):
    def counts() -> list:
        return [sum(int(line.split()[-1]) for line in low.console("/metrics").splitlines() if re.match(pattern, line))
                for pattern in ("kvferry_client_redirects_total", "kvferry_request_errors_total")]

    low, high = ring.wait_cluster_primaries()
    moved = wait_redirect(ring, low, HIGH_KEY, high)
    redirects, errors = counts()
    assert [str(ring.ask_cluster_port(low, "GET", HIGH_KEY)) for _ in range(5)] == [moved] * 5
    assert counts() == [redirects + 5, errors]


def test_the_counts_of_subscribers_add_up_over_all_nodes(ring):
    def total(*words) -> int:
        replies = [ring.ask_cluster_port(node, "PUBSUB", *words) for node in ring.nodes]
        return sum(replies) if words == ("NUMPAT",) else [sum(reply[place] for reply in replies) for place in (1, 3)]

    ring.wait_cluster_primaries()
    with ring.client(ring.nodes[0], port=CLUSTER_PORT) as first, ring.client(ring.nodes[1], port=CLUSTER_PORT) as second:
        for client, *words in [(first, "SUBSCRIBE", LOW_KEY), (second, "SUBSCRIBE", LOW_KEY), (second, "SUBSCRIBE", HIGH_KEY),
                               (first, "SSUBSCRIBE", LOW_KEY), (first, "PSUBSCRIBE", "x*")]:
            client.value(*words)
        ring.wait(lambda: (total("NUMSUB", LOW_KEY, HIGH_KEY), total("SHARDNUMSUB", LOW_KEY, HIGH_KEY), total("NUMPAT"))
                  == ([2, 1], [1, 0], 1), "the counts add up")
        assert all(ring.ask(node, "PUBSUB", "NUMSUB", LOW_KEY)[1] == 2 for node in ring.nodes)


@pytest.mark.parametrize("flush", ["FLUSHALL", "FLUSHDB"])
def test_each_primary_lists_its_own_slots_and_flushes_all(ring, flush):
    with ThreadPoolExecutor() as threads:  # Clients send a flush to all primaries at once.
        assert list(threads.map(lambda node: ring.ask_cluster_port(node, flush), ring.wait_cluster_primaries())) == [b"OK"] * 2
    values = ring.write(ring.nodes[0], numbered("key", 300))
    for half, node in enumerate(ring.wait_healthy().wait_cluster_primaries()):
        own = sorted(key for key in values if slot_of(key) // 8192 == half)
        assert sorted(scan_on(ring, node)) == [key.decode() for key in ring.ask_cluster_port(node, "KEYS", "*")] == own
        assert ring.ask_cluster_port(node, "RANDOMKEY").decode() in own
        assert (ring.ask_cluster_port(node, "DBSIZE"), ring.ask(node, "DBSIZE")) == (len(own), len(values))
    assert ring.ask_cluster_port(node, flush) == b"OK" and ring.wait_healthy().ask(node, "DBSIZE") == 0


def test_copy_refuses_the_port_that_lists_only_some_keys(ring, redis_server):
    done = run("copy", "redis://%s:%d" % (ring.nodes[0].peer_host, CLUSTER_PORT), "redis://" + redis_server().address)
    assert done.returncode != 0 and "cluster_listen" in done.stderr


def test_a_second_site_names_its_own_nodes_at_their_advertised_addresses(tmp_path, io):
    with GrowingRing(tmp_path, io, "memory", ["a:dc1", "b:dc1", "a:dc2", "b:dc2"], ["--cluster"]) as ring:
        first, hidden, *remote = ring.nodes
        hidden.edit("  hash: ", "  cluster_advertise: nat.example:7105\n  hash: ")
        for key in ("sentinel_listen", "primary_listen"):
            remote[0].edit(key, "# " + key)
        primary, = ring.start_all().wait_cluster_primaries("dc2")
        wait_redirect(ring, next(node for node in remote if node is not primary), LOW_KEY, primary)
        assert ring.ask_cluster_port(primary, "INCR", LOW_KEY) == ring.ask_cluster_port(primary, "DBSIZE") == 1
        shown = {tuple(node[:2]) for node in ring.ask_cluster_port(first, "CLUSTER", "SLOTS")[0][2:]}
        assert shown == {(first.peer_host.encode(), CLUSTER_PORT), (b"nat.example", 7105)}


def test_an_absent_member_stays_listed_and_only_a_node_with_cluster_clients_delays_its_stop(tmp_path, io):
    def is_listed_as_failed(node) -> bool:
        lines = ring.ask_cluster_port(node, "CLUSTER", "NODES").decode().splitlines()
        failed = [line.split()[1].split("@")[0] for line in lines if ",fail " in line]
        return failed == ["%s:%d" % (absent.peer_host, CLUSTER_PORT)]

    with GrowingRing(tmp_path, io, "durable", options=["--cluster"]) as ring:
        absent, restarted, other = ring.start_all().nodes
        ring.terminate(absent)
        assert "redirecting" not in absent.log()
        with ring.client(restarted, port=CLUSTER_PORT) as client:
            assert client.value("PING") == b"PONG"
            ring.terminate(restarted)
        assert "redirecting the cluster clients" in restarted.log()
        ring.start(restarted)  # It has never met the absent member.
        ring.wait(lambda: ring.report(restarted)["state"] == "serving", "the node is back")
        ring.wait_cluster_primaries()
        for node in (restarted, other):
            ring.wait(lambda: is_listed_as_failed(node), "the absent member is listed as failed")
            shard, = ring.ask_cluster_port(node, "CLUSTER", "SHARDS")
            assert sorted(each[-1] for each in shard[3]) == [b"fail", b"online", b"online"]


def test_each_primary_of_uneven_racks_has_a_replica_even_if_too_few_are_left(tmp_path, io):
    def replicas():
        assert len(primaries := ring.wait_cluster_primaries()) == 2
        return [[node[0].decode() for node in each[3:]] for each in ring.ask_cluster_port(primaries[0], "CLUSTER", "SLOTS")]

    with GrowingRing(tmp_path, io, "memory", [*LAYOUTS["one_range"], "a:dc1"], ["--cluster"]) as ring:
        ring.start_all()
        (first,), (second,) = replicas()
        assert first != second
        ring.take_down(next(node for node in ring.nodes if node.peer_host == first))
        assert replicas() == [[second], [second]]


def test_a_restarted_node_shows_a_replica_from_its_first_reply_on_even_if_all_others_are_down(tmp_path, io):
    with GrowingRing(tmp_path, io, "durable", options=["--cluster"]) as ring:
        node, *others = ring.start_all().nodes
        for each in ring.nodes:
            ring.kill(each)
        ring.start(node)
        (_, _, *shard), = ring.ask_cluster_port(node, "CLUSTER", "SLOTS")
        assert [each[0].decode() for each in shard] in [[node.peer_host, other.peer_host] for other in others]
        assert ring.ask_cluster_port(node, "CLUSTER", "NODES").count(b"slave,fail ") == 2


def test_mistakes_get_an_error_that_says_what_to_do(tmp_path):
    init_ring(tmp_path / "plain", "127.0.0.1:a:dc1")
    without_cluster_clients(tmp_path / "plain")
    assert "such as 8105" in init_ring(tmp_path / "cluster", "--cluster", "127.0.0.1:a:dc1")
    for words, advice in [(["--from", tmp_path / "plain"], "kvferry copy"), (["--from", tmp_path / "cluster"], "leave it out"),
                          (["--store", "memcached"], "leave out --cluster"), (["--store", "redis:8105"], "choose another")]:
        done = run("ring", "init", "--cluster", "--out", tmp_path / "new", *words, "127.0.0.2:b:dc1")
        assert done.returncode == 1 and advice in done.stderr and not (tmp_path / "new").exists()
    file = tmp_path / "cluster/127.0.0.1/kvferry.yml"
    text = file.read_text()
    for old, new, problem in [("cluster_slot", "murmur", "needs 'hash: cluster_slot'"), ('"{}"', '"[]"', "hash_tag"),
                              (":8105", ":8104", "already used"), ("cluster_listen", "cluster_advertise", "has no effect"),
                              ("convergence: on", "convergence: off", "'cluster_listen' needs a ring")]:
        file.write_text(text.replace(old, new))
        done = run("check", file)
        assert problem in done.stdout + done.stderr
