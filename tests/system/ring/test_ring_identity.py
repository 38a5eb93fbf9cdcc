"""By which address a node is known, and whom it takes for a peer."""

import pytest

from support.dnode_peer import PeerConnection, playing
from support.dnode_recordings import write_ring_key
from support.dnode_wire import RingKey
from support.kvferry import run
from support.redis import request
from support.ring import Ring, engine_in_turn
from support.seeded_ring import eventually, wait_replicated

RACKS = {"dc/a": 1, "dc/b": 1}
VARIABLES = ("PUBLIC_HOSTNAME", "EC2_PUBLIC_HOSTNAME", "DYN_ADVERTISE_ADDR")


def survey(tmp_path, **keys):
    """What `kvferry ring` makes of a node that listens on all addresses."""
    keys = {"listen": "127.0.0.1:8102", "dyn_listen": "0.0.0.0:8101", "servers": "['127.0.0.1:6379:1']", "tokens": "'5'", "rack": "a", "datacenter": "dc", **keys}
    file = tmp_path / "node.yml"
    file.write_text("dyn_o_mite:\n" + "".join("  %s: %s\n" % pair for pair in keys.items()))
    return run("ring", file)


def test_the_file_goes_before_the_environment_and_that_before_the_own_seed(tmp_path, monkeypatch):
    keys = {"enable_gossip": "true", "dyn_seeds": "['seeded:8101:a:dc:5']"}
    assert "A seeded:8101 " in survey(tmp_path, **keys).stdout
    for number, name in enumerate(VARIABLES):
        monkeypatch.setenv(name, "host%d" % number)
        assert "A host%d:8101 " % number in survey(tmp_path, **keys).stdout
    for written, shown in (("own", "own:8101"), ("own:9", "own:9"), ("fd00::1", "[fd00::1]:8101"), ("[fd00::1]:9", "[fd00::1]:9")):
        assert "A %s " % shown in survey(tmp_path, advertise="'%s'" % written, **keys).stdout


@pytest.mark.parametrize("keys, message", [
    ({"advertise": "0.0.0.0"}, "cannot connect"),
    ({"advertise": "a|b"}, "cannot connect"),
    ({"gossip_compat": "c", "tokens": "'1,2'"}, "only one token"),
    ({"gossip_compat": "c", "dyn_seeds": "['other:8101:b:dc:1,2']"}, "only one token"),
    ({"peer_auth": "strict", "secure_server_option": "rack"}, "in the clear"),
    ({"peer_auth": "strict", "secure_server_option": "all", "enable_gossip": "true"}, "in the clear"),
])
def test_what_cannot_work_is_refused_with_its_line(tmp_path, keys, message):
    result = survey(tmp_path, **keys)
    assert result.returncode != 0 and message in result.stderr and "node.yml:" in result.stderr


def test_gossip_tells_the_advertised_address(tmp_path):
    with Ring(tmp_path, engine_in_turn(0), RACKS, played=[0, 1], enable_gossip="true", gos_interval=200) as ring, playing(ring.nodes[1]) as played:
        ring.start(ring.nodes[0], dyn_listen="0.0.0.0:%d" % ring.nodes[0].peer_port, advertise="127.0.0.9")
        assert eventually(lambda: {record.host for record in played.gossip if record.rack == "a"}, "gossip comes") == {"127.0.0.9"}


class WildcardRing(Ring):
    """All nodes have the same seeds, and listen on all addresses."""

    def config(self, node, **more) -> str:
        return super().config(node, dyn_listen="0.0.0.0:%d" % node.peer_port, **more).replace("dyn_seeds:\n", "dyn_seeds:\n  - %s\n" % node.seed)


def test_a_node_on_a_wildcard_address_knows_itself_among_its_seeds(tmp_path):
    with WildcardRing(tmp_path, engine_in_turn(1), RACKS) as ring:
        ring.wait_connected()
        wait_replicated(*ring.nodes)


def test_strict_peers_have_to_encrypt(tmp_path):
    key_file = write_ring_key(tmp_path)
    with Ring(tmp_path, engine_in_turn(0), RACKS, secure_server_option="all", pem_key_file=key_file, peer_auth="strict") as ring:
        wait_replicated(*ring.nodes)
        address = ring.nodes[0].peer_host, ring.nodes[0].peer_port
        with PeerConnection(address) as stranger, PeerConnection(address, ring_key=RingKey(key_file)) as peer:
            stranger.send(request("SET", "a", "1"))
            assert stranger.is_closed()
            assert peer.ask(request("GET", "a")) == b"$-1\r\n"
