"""Nodes that claim their tokens in a real etcd, and learn of each other there."""

import pytest

from support.certificates import Authority
from support.etcd import EtcdMember, encoded
from support.ports import free_port
from support.seeded_ring import PATIENCE_SECONDS, SeededRing, eventually, figure, ring_of, serves, wait_figure, wait_replicated, wait_ring

PREFIX = "/kvferry/dyn_o_mite/"


def claim_key(node) -> str:
    return "%stokens/%s/%s/%d" % (PREFIX, node.datacenter, node.rack, node.token)


def alive_key(node) -> str:
    return "%salive/%s:%d" % (PREFIX, node.peer_host, node.peer_port)


@pytest.fixture
def etcd(tmp_path, cleanup):
    """Not started yet."""
    member = EtcdMember(tmp_path)
    cleanup.add(member.destroy)
    return member


@pytest.fixture
def started(tmp_path, io, cleanup, etcd):
    """started(count, **options) is a ring of which so many nodes run."""
    def start(count: int, **options):
        ring = SeededRing(tmp_path, io, "etcd", {"endpoints": [etcd.url], **options})
        cleanup.add(ring.stop)
        for node in ring.nodes[:count]:
            ring.start(node)
        return ring
    return start


def test_a_node_that_is_down_keeps_its_place_until_its_claim_is_deleted(etcd, started):
    etcd.start()
    a, b, c = started(3, lease_ttl="1s").nodes
    wait_ring(a, b, c)
    wait_replicated(a, c)
    b.server.process.freeze()
    c.server.stop()
    eventually(lambda: not etcd.get(alive_key(b)) and not etcd.get(alive_key(c)), "leases expire")
    etcd.put(PREFIX + "tokens/dc/a/5", "nonsense")
    wait_figure(a, "bad_claims", 1)
    assert ring_of(a) == {a.seed, b.seed, c.seed}

    b.server.process.thaw()
    eventually(lambda: etcd.get(alive_key(b)), "it has a new lease")
    etcd.delete(claim_key(c))
    wait_ring(a, b)


def test_one_of_two_nodes_gets_a_token_and_the_other_follows_when_its_lease_ends(etcd, started):
    ring = started(0, lease_ttl="600s")
    a, b, c = ring.nodes
    c.rack = b.rack
    etcd.start()
    etcd.get("ready")
    etcd.process.freeze()  # So that they ask at the same moment.
    for node in ring.nodes:
        ring.start(node)
    assert not serves(a)
    etcd.process.thaw()
    for node in ring.nodes:
        wait_figure(node, "up", 1)
    loser, winner = sorted((b, c), key=lambda node: figure(node, "joined"))
    wait_replicated(a, winner)
    loser.server.wait_log("another running node holds one of this node's tokens.*:%d" % winner.peer_port, PATIENCE_SECONDS)
    assert not serves(loser)

    winner.server.process.freeze()
    etcd.call("lease/revoke", ID=etcd.get(alive_key(winner))["lease"])
    wait_ring(a, loser)
    wait_replicated(a, loser)
    winner.server.process.thaw()
    wait_figure(winner, "joined", 0)
    eventually(lambda: not serves(winner), "the former owner refuses")


def test_the_ring_outlasts_restart_compaction_and_loss_of_all_data(etcd, started):
    etcd.start()
    a, b, c = started(2).nodes
    wait_ring(a, b)
    wait_ring(b, a)
    etcd.process.kill()
    wait_figure(a, "up", 0)
    wait_replicated(a, b)

    a.server.process.freeze()
    etcd.start()
    etcd.put(claim_key(c), c.seed)
    etcd.call("kv/compaction", revision=etcd.put("other", "1"), physical=True)
    a.server.process.thaw()
    wait_ring(a, b, c)

    changes = figure(a, "changes")
    etcd.destroy()
    etcd.start()
    etcd.put(claim_key(c), c.seed)
    eventually(lambda: etcd.get(claim_key(a)) and etcd.get(claim_key(b)), "nodes put their claims back")
    wait_figure(a, "up", 1)
    assert figure(a, "changes") == changes


def test_a_restarted_node_swaps_its_token_for_as_many_as_are_allowed(etcd, started):
    etcd.start()
    ring = started(1)
    a = ring.nodes[0]
    wait_figure(a, "joined", 1)
    a.server.stop()
    for token in range(1, 65):
        etcd.put("%stokens/dc/a/%d" % (PREFIX, token), "127.0.0.1:1:a:dc:%d" % token)
    ring.keys["tokens"] = "'%s'" % ",".join(map(str, range(1, 65)))
    a.server.process.log.unlink()
    ring.start(a)
    eventually(lambda: not etcd.get(claim_key(a)), "the old token is released")
    assert (figure(a, "joined"), figure(a, "peers")) == (1, 0)


def test_a_silent_member_of_etcd_is_left_for_another(tmp_path, cleanup, started):
    members = [EtcdMember(tmp_path) for _ in range(3)]
    for member in members:
        cleanup.add(member.destroy)
        member.cluster = members
        member.start()
    ring = started(1, endpoints=[member.url for member in members], lease_ttl="2s", timeout="1s")
    a, b, _ = ring.nodes
    wait_figure(a, "up", 1)
    members[figure(a, "failures") % 3].process.freeze()  # Each failure has led to the next one.
    ring.start(b)
    wait_replicated(a, b)


def test_a_user_needs_its_password_and_the_prefix_only(tmp_path, etcd, started):
    etcd.start()
    for name in ("root", "ring"):
        etcd.call("auth/user/add", name=name, password='se"cret', options={})
        etcd.call("auth/role/add", name=name)
        etcd.call("auth/user/grant", user=name, role=name)
    etcd.call("auth/role/grant", name="ring", perm={"permType": "READWRITE", "key": encoded("/mine/"), "range_end": encoded("/mine0")})
    etcd.call("auth/enable")
    file = tmp_path / "password"
    file.write_text("wrong\n")
    a, b, _ = started(2, user="ring", password_file=file, prefix="/mine").nodes
    a.server.wait_log("authentication failed", PATIENCE_SECONDS)
    file.write_text('se"cret\n')
    wait_ring(a, b)


@pytest.mark.parametrize("host, outcome", [("127.0.0.1", "the seed provider is available"), ("localhost", "mismatch")])
def test_both_sides_show_certificates_and_the_name_is_verified(tmp_path, etcd, started, host, outcome):
    authority, port = Authority(tmp_path), free_port()
    server, client = authority.issue("etcd", names="DNS:etcd.test,IP:127.0.0.1"), authority.issue("node")
    etcd.start("--listen-client-urls", "%s,https://127.0.0.1:%d" % (etcd.url, port), "--cert-file", server.cert, "--key-file", server.key,
               "--client-cert-auth", "--trusted-ca-file", authority.cert)
    etcd.get("ready")
    a = started(1, endpoints=["https://%s:%d" % (host, port)], tls_ca=authority.cert, tls_cert=client.cert, tls_key=client.key).nodes[0]
    a.server.wait_log(outcome, PATIENCE_SECONDS)
    assert figure(a, "joined") == (host == "127.0.0.1")


def test_nodes_on_a_wildcard_address_claim_with_the_advertised_one(etcd, started):
    etcd.start()
    ring = started(0)
    a, b, _ = ring.nodes
    for node in (a, b):
        ring.start(node, dyn_listen="0.0.0.0:%d" % node.peer_port, advertise=node.peer_host)
    wait_ring(a, b)
    wait_replicated(a, b)
