"""The node of the C implementation that tests play: it must itself be right before it can judge kvferry."""

import hashlib
import io

import pytest

from support.dnode_peer import PeerConnection, PeerNode, Store, resp_end, words_of
from support.dnode_recordings import DATA, bytes_of, generated, write_ring_key
from support.dnode_wire import FORWARD, GOSSIP, REPLY, REQUEST, Codec, Frame, GossipRecord, RingKey, Session, WireError, compose_gossip, header, parse_gossip
from support.memcached import Memcached
from support.redis import RedisServer

GET = b"*2\r\n$3\r\nGET\r\n$1\r\na\r\n"
SET = b"*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\n"


def recordings(kind: str):
    """(scenario, mbuf_size, columns) of each recorded frame of one kind."""
    scenario = mbuf_size = None
    for line in (DATA / "frames.tsv").read_text(encoding="ascii").split("\n"):
        columns = line.split("\t")
        if columns[0] == "scenario":
            scenario, mbuf_size = columns[1], int(columns[2])
        elif columns[0] == kind:
            yield scenario, mbuf_size, columns[1:]


def frame_of(columns, payload: bytes) -> Frame:
    numbers = [int(number) for number in columns[2:7]]
    return Frame(id=numbers[0], type=numbers[1], is_encrypted=bool(numbers[2]), version=numbers[3], same_dc=numbers[4], data=columns[7].encode(), payload=payload)


def read(data: bytes, **options) -> Frame:
    stream = io.BytesIO(data)

    def read_exactly(size):
        piece = stream.read(size)
        if len(piece) < size:
            raise EOFError
        return piece

    return Codec(read_exactly, **options).read()


@pytest.fixture(scope="module")
def ring_key(tmp_path_factory):
    return RingKey(write_ring_key(tmp_path_factory.mktemp("ring")))


def test_plain_recordings_are_read_and_written_alike():
    count = 0
    for scenario, _, columns in recordings("plain"):
        payload = bytes_of(columns[10])
        recorded = bytes_of(columns[9])
        expected = frame_of(columns, payload)
        # Stand-ins have sent what no node writes; lengths that are too large are in the header only.
        assert recorded.lstrip() == header(expected, int(columns[8])).lstrip(), scenario
        if len(payload) == int(columns[8]) and recorded.startswith(b"   "):
            assert read(recorded + payload) == expected, scenario
            count += 1
    assert count > 1000


def test_encrypted_recordings_are_read_and_written_alike(ring_key):
    count = 0
    for scenario, mbuf_size, columns in recordings("sealed"):
        session = Session(bytes.fromhex(columns[10]), mbuf_size)
        payload = bytes_of(columns[11])
        data = bytes_of(columns[9]) + session.seal(payload)
        assert hashlib.sha256(data).hexdigest() == columns[12], scenario
        assert session.open(session.seal(payload)) == payload
        if columns[7] == "*":
            frame = read(data, ring_key=ring_key, mbuf_size=mbuf_size)
            assert (frame.payload, frame.is_encrypted) == (payload, True)
            count += 1
    assert count == 10


def test_recorded_gossip_is_read_and_written_alike():
    count = 0
    for scenario, _, columns in recordings("plain"):
        payload = bytes_of(columns[10])
        if int(columns[3]) != GOSSIP or scenario.startswith(("09b", "09c")) or not payload:
            continue
        assert compose_gossip(parse_gossip(payload)) == payload
        count += 1
    assert count > 30


@pytest.mark.parametrize("payload", [b"", b"127.0.0.1:8101", b"dc$rack", b"a,b,c,d", b"$$8000,1,4,h", b"dc$r$1,2,4,h,extra", b"dc$r$1x,2,4,h", b"dc$r$4294967296,2,4,h",
                                     b"dc$r$1,2,4,", b"dc$r$1,2,4,h|"])
def test_gossip_that_harms_a_node_is_refused(payload):
    with pytest.raises(WireError):
        parse_gossip(payload)


@pytest.mark.parametrize("data", [b"  $2014$ 1 3 0 1 1 *1 d *0\r\n", b"   $2014$ 01 3 0 1 1 *1 d *0\r\n", b"   $2014$ 1 3 2 1 1 *1 d *0\r\n", b"   $2014$ 1 3 0 2 1 *1 d *0\r\n",
                                  b"   $2014$ 1 3 0 1 1 *0  *0\r\n", b"   $2014$ 1 3 0 1 1 *1 a *0\r\n", b"   $2014$ 1 7 0 1 1 *1 d *0\r\n", b"   $2014$ 1 3 0 1 1 *1 d *0\n\n",
                                  b"   $2014$ 1 3 1 1 1 *1 d *16\r\n0123456789abcdef"])
def test_headers_that_no_node_writes_are_refused(data):
    with pytest.raises(WireError):
        read(data)


def test_one_request_a_frame():
    assert words_of(SET, True) == [b"SET", b"a", b"1"]
    assert words_of(b"set a 0 0 3\r\nabc\r\n", False) == [b"set", b"a", b"0", b"0", b"3"]
    for payload, is_redis in ((GET + GET, True), (GET[:-1], True), (b"get a\r\nget b\r\n", False), (b"set a 0 0 3\r\nab\r\n", False)):
        with pytest.raises(WireError):
            words_of(payload, is_redis)
    with pytest.raises(WireError):
        resp_end(b"_\r\n")


@pytest.fixture
def redis(tmp_path, cleanup):
    server = RedisServer(tmp_path)
    cleanup.add(server.stop)
    return server


@pytest.mark.parametrize("is_encrypted", [False, True])
def test_requests_and_gossip_between_two_played_nodes(redis, ring_key, is_encrypted):
    key = ring_key if is_encrypted else None
    with PeerNode(redis.port, ring_key=ring_key, mbuf_size=512) as node, PeerConnection(node.address, same_dc=0, ring_key=key, mbuf_size=512) as peer:
        assert peer.ask(SET) == b"+OK\r\n"
        value = generated(1, 5000)
        assert peer.ask(b"*3\r\n$3\r\nSET\r\n$1\r\nb\r\n$5000\r\n" + value + b"\r\n") == b"+OK\r\n"
        ids = [peer.send(GET), peer.send(GET.replace(b"\na", b"\nb"))]
        replies = [peer.read(), peer.read()]
        assert [reply.id for reply in replies] == ids
        assert [reply.payload for reply in replies] == [b"$1\r\n1\r\n", b"$5000\r\n" + value + b"\r\n"]
        record = GossipRecord("dc-a", "r1", 100, 1700000000, 4, "10.0.0.7")
        peer.gossip([record, record])
        if is_encrypted:
            assert peer.is_closed()
            assert node.complaints == ["a C node takes encrypted gossip for a request"]
        else:
            assert peer.ask(GET) == b"$1\r\n1\r\n"
            assert node.gossip == [record, record]
            assert node.complaints == []


def test_forwards_reach_the_other_racks(tmp_path, redis, cleanup):
    other = RedisServer(tmp_path)
    cleanup.add(other.stop)
    with PeerNode(other.port) as second, PeerNode(redis.port, replicas=[second.address]) as first:
        with PeerConnection(first.address, same_dc=0) as peer:
            assert peer.ask(SET, FORWARD) == b"+OK\r\n"
            assert peer.ask(GET, FORWARD) == b"$1\r\n1\r\n"
        assert [(frame.type, frame.payload, frame.same_dc) for frame in second.frames] == [(REQUEST, SET, 1)]
        assert first.complaints == second.complaints == []
    store = Store(other.port, True)
    cleanup.add(store.close)
    assert store.ask(GET) == b"$1\r\n1\r\n"


def test_memcached_behind_a_played_node(tmp_path, cleanup):
    server = Memcached(tmp_path)
    cleanup.add(server.stop)
    with PeerNode(server.port, is_redis=False) as node, PeerConnection(node.address) as peer:
        assert peer.ask(b"set a 0 0 3\r\nabc\r\n") == b"STORED\r\n"
        assert peer.ask(b"get a b\r\n") == b"VALUE a 0 3\r\nabc\r\nEND\r\n"
        assert node.complaints == []


def test_a_store_that_is_gone_is_an_error_reply(redis):
    with PeerNode(redis.port) as node, PeerConnection(node.address) as peer:
        assert peer.ask(SET) == b"+OK\r\n"
        redis.kill()
        assert peer.ask(GET) == b"-ERR Storage: Datastore refused connection\r\n"


@pytest.mark.parametrize("data, complaint", [
    (b"   $2014$ 1 3 0 1 1 *1 d *14\r\n*1\r\n$4\r\nQUIT\r\n", "QUIT ends"),
    (b"   $2014$ 1 3 0 1 1 *1 d *14\r\n*1\r\n$4\r\nTIME\r\n", "does not accept"),
    (b"   $2014$ 1 5 0 1 1 *1 d *5\r\n+OK\r\n", "type 5"),
    (b"   $2014$ 0 7 0 1 1 *1 a *0\r\n", "empty gossip"),
    (b"   $2014$ 1 3 0 1 1 *1 d *40\r\n" + GET + GET, "one request"),
])
def test_a_played_node_complains_of_what_harms_a_real_one(data, complaint):
    with PeerNode() as node, PeerConnection(node.address) as peer:
        peer.send_bytes(data)
        assert peer.is_closed()
        assert len(node.complaints) == 1 and complaint in node.complaints[0]


def test_replies_must_be_those_that_are_due():
    replies = iter([7, 1])

    def answer(frame):
        frame.id = next(replies)
        return b"+OK\r\n"

    with PeerNode(answer=answer) as node, PeerConnection(node.address) as peer:
        with pytest.raises(WireError):
            peer.ask(GET)
        assert REPLY not in [frame.type for frame in node.frames]
