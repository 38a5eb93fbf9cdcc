"""kvferry in the place of each node of recorded conversations of Netflix Dynomite.

All that is meant to differ is in DIFFERENCES; tests/data/dnode/conversations/README.md tells why.
"""

import functools
import itertools
import json
import re
import time

import pytest

from support.dnode_peer import PeerConnection
from support.dnode_recordings import DATA, Conversation, bytes_of
from support.dnode_replay import CLOSED, Differences, Replay
from support.process import wait_for
from support.redis import bulk, request
from support.ring import engine_in_turn

LOST = b"-ERR Peer: Peer Node refused connection\r\n"
NOT_CONNECTED = b"-ERR Peer: Peer Node is not connected\r\n"
ETERNAL = b"$7\r\neternal\r\n"
NESTED = b"*4\r\n:1\r\n*3\r\n:2\r\n$1\r\nx\r\n*0\r\n$-1\r\n-ERR custom\r\n"
OK, ONE, NOTHING = b"+OK\r\n", b":1\r\n", b"$-1\r\n"
R0, R1, R2 = bulk(b"r0"), bulk(b"r1"), bulk(b"r2")
MEMBERS = tuple(request(*order) for order in itertools.permutations("xyz"))  # Each redis-server has an order of its own.

DIFFERENCES = {
    # Nested arrays are passed on whole.
    "01/A": Differences(instead={111: NESTED, 118: NESTED}, then={118: [b"+FINE\r\n", ONE]}),
    "01/B": Differences(instead={111: NESTED}),
    # TTL is a read.
    "02a/A": Differences(left_out=(72, 73), instead={60: MEMBERS}),
    # Of three values that differ, the fastest is told. HGETALL asks all racks, whose replies were not recorded.
    "02b/A": Differences(left_out=(85, 88), instead={84: MEMBERS, 128: (bulk(b"fresh"), bulk(b"stale"), bulk(b"third"))}),
    "02b/B": Differences(instead={83: MEMBERS}),
    "02b/C": Differences(instead={82: MEMBERS}),
    # Sets are compared without their order.
    "02c/A": Differences(left_out=(85, 88), instead={75: request("SMEMBERS", "r:d"), 76: request("SMEMBERS", "r:d"), 83: MEMBERS}),
    # The test waits until the store is back; the recording did not.
    "07/B": Differences(instead={63: NOTHING, 67: NOTHING}),
    # noreply leaves nobody waiting. The get, of which the C node has died, has no recorded reply.
    "11a/A": Differences(instead={62: b"set mk5 0 0 1\r\nn\r\n"}, left_out=(65,)),
    "11a/B": Differences(then={64: [b"NOT_FOUND\r\n"]}),
    # MGET fails with a word.
    "13b/A": Differences(then={51: [NOT_CONNECTED]}, instead={59: (bulk(b"v1"), bulk(b"v2"), bulk(b"v3"))}),
    "13c/A": Differences(then={51: [NOT_CONNECTED]}),
    "13d/A": Differences(then={51: [NOT_CONNECTED]}),
    # The C node was frozen before it had answered.
    "13i/B": Differences(then={2: [OK]}),
    # Each request gets its own reply, or an error.
    "15/N": Differences(instead={33: LOST, 34: R1, 44: R0}, then={34: [R2], 44: [R1, R2], 80: [R0, R1, R2], 139: [b"*2\r\n*1\r\n:1\r\n$0\r\n\r\n"]}),
    # Headers that cannot be meant end the connection; no frame makes it deaf; refusals come with a word.
    "16/N": Differences(instead={30: CLOSED, 60: CLOSED}, left_out=(31, 32, 38, 61, 62, 64, 65), then={
        37: [CLOSED], 63: [CLOSED], 70: [ETERNAL], 97: [b"-ERR kvferry: peers may not send the command 'select'\r\n"],
        98: [b"-ERR kvferry: a peer sent a malformed request\r\n", CLOSED]}),
    # Each copy gets a request once, and the level works.
    "17/A": Differences(never_forwards=True, instead={11: OK, 23: bulk(b"v"), 34: ONE, 46: ONE}),
    "17/C": Differences(left_out=(17, 78)),
    "17/D": Differences(left_out=(18, 79)),
    # SCRIPT EXISTS is a read; a dead node fails neither SCRIPT LOAD nor a read.
    "18a/A": Differences(left_out=(10, 11, 12, 42, 43, 44)),
    "18b/A": Differences(left_out=(10, 12, 13, 42, 43, 44)),
    "18c/A": Differences(left_out=(8, 9, 32, 34, 47, 48), instead={44: bulk(b"7f923f79fe76194c868d7e1d0820de36700eb649")}),
}

STAND_INS = {"04": "A", "14": "P", "15": "P", "16": "S"}
WAITS_IN_VAIN = ("13k/A", "13l/A", "14/N", "15/N")  # Others get so much time that a busy machine does not matter.
NUMBERS = sorted(path.name.partition("-")[0] for path in (DATA / "conversations").glob("*.tsv"))
ROLES = ["%s/%s" % (number, name) for number in NUMBERS if not number.startswith("09")
         for name in Conversation(number).nodes if name != STAND_INS.get(number)]

STORE_CHANGES = {
    "stale on B": {"A": ["SET r:a fresh"], "B": ["SET r:a stale"], "C": ["SET r:a fresh"]},
    "C third)": {"C": ["SET r:a third"]},
    "a list on B": {"B": ["DEL r:b", "RPUSH r:b x"]},
    "a list on B and C": {"C": ["DEL r:b", "RPUSH r:b x"]},
    "case: canonical": {"N": ["SET city:rome eternal"]},
}


def wait_until_served(node, words, is_served: bool):
    """Workers hear of a change a moment after it was made."""
    with PeerConnection((node.peer_host, node.peer_port)) as peer:
        wait_for(lambda: peer.ask(request(*words)).startswith(b"-ERR") != is_served, 20, "the change is known")


def act(replay: Replay, text: str) -> bool:
    """Does to the node what was done then. True: it was frozen, so that it has said nothing more."""
    node, is_named = replay.node, re.search(r"\b%s\b" % replay.name, text) is not None
    for line in next((change for end, change in STORE_CHANGES.items() if text.endswith(end)), {}).get(replay.name, []):
        with node.store.client() as store:
            store.command(*line.split())
    if is_named and "/state/" in text:
        node.console(text.split()[-1])
        wait_until_served(node, ["DEL" if "resuming" in text else "GET", "probe"], text.endswith(("resuming", "normal")))
    elif is_named and re.search("datastore.* stopped", text):
        node.store.kill()
    elif is_named and "datastore started again" in text:
        node.store.start()
        wait_until_served(node, ["GET", "probe"], True)
    return is_named and " answering" in text


@pytest.mark.parametrize("role", ROLES)
def test_a_node_says_what_was_recorded(tmp_path, role):
    number, name = role.split("/")
    timeout = 1500 if role in WAITS_IN_VAIN else 30000
    with Replay(Conversation(number), name, DIFFERENCES.get(role, Differences())) as replay:
        replay.start(tmp_path, engine_in_turn(ROLES.index(role)), timeout=timeout, dyn_write_timeout=timeout, server_retry_timeout=100)
        try:
            replay.play(functools.partial(act, replay))
        finally:
            assert not replay.surprises, "\n".join(replay.surprises)


def hosts_known(node) -> set:
    described = json.loads(node.console("/cluster_describe"))
    return {server["host"] for dc in described["dcs"] for rack in dc["racks"] for server in rack["servers"]}


@pytest.mark.parametrize("number, learned", [("09a", {2, 3, 4}), ("09b", set()), ("09c", set()), ("09d", {1, 2})])
def test_recorded_gossip_is_taken_where_it_is_sound_and_harms_nothing(tmp_path, number, learned):
    conversation = Conversation(number)
    frames = [bytes_of(step[4]) for step in conversation.steps if step[0] == "unit" and step[3] == "S" and " *1 a " in step[4]]
    seconds = re.compile(rb"(?<=,)\d{10}(?=,)")
    shift = int(time.time()) - max(map(int, seconds.findall(b"".join(frames))))
    with Replay(conversation, "N", Differences()) as replay:
        node, seed = replay.node, replay.nodes["S"]
        node.peer_host, seed.peer_host, seed.peer_port = "127.81.0.1", "127.81.0.2", node.peer_port
        replay.start(tmp_path, engine_in_turn(NUMBERS.index(number)))
        with PeerConnection((node.peer_host, node.peer_port)) as peer:
            for frame in frames:
                peer.send_bytes(seconds.sub(lambda then: b"%d" % (int(then[0]) + shift), frame))
                assert peer.ask(request("GET", "a")) == b"$-1\r\n"
        expected = {node.peer_host, seed.peer_host} | {"127.85.0.%d" % last for last in learned}
        wait_for(lambda: hosts_known(node) == expected, 10, "the ring is %s, not %s" % (expected, hosts_known(node)))
