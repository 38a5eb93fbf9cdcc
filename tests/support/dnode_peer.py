"""A node of the C implementation of Dynomite, played for tests: one that tells when a real one would have suffered.

PeerNode listens: it runs requests on a real store, passes forwards on to the other racks of its datacenter, and hears gossip.
PeerConnection dials: it sends requests, forwards and gossip, and gets the replies.
"""

import contextlib
import socket
import threading

from support.c_vocabulary import accepts_memcached, accepts_redis
from support.dnode_wire import FORWARD, GOSSIP, MBUF_SIZE, REPLY, REQUEST, Codec, Frame, WireError, compose_gossip, parse_gossip

TIMEOUT_S = 10
READS = {b"get", b"gets", b"mget", b"exists", b"hget", b"hgetall", b"smembers", b"strlen", b"ttl", b"type", b"lrange", b"zscore"}
STORAGE = {b"set", b"add", b"replace", b"append", b"prepend", b"cas"}
ERROR = b"Storage: Datastore refused connection\r\n"


def connect(address):
    made = socket.create_connection(address, timeout=TIMEOUT_S)
    made.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return made


def exact_reader(stream):
    def read(size: int) -> bytes:
        data = stream.read(size) if size else b""
        if len(data) < size:
            raise EOFError
        return data

    return read


def resp_end(data: bytes, at: int = 0) -> int:
    """Where the Redis message at `at` ends: of version 2, which is all that a C node reads."""
    line_end = data.find(b"\r\n", at)
    if line_end < 0:
        raise WireError("a message without an end: %r" % data[at:at + 40])
    kind, line, end = data[at:at + 1], data[at + 1:line_end], line_end + 2
    if kind in b"+-:" and kind:
        return end
    if kind not in b"$*" or not kind or not line.lstrip(b"-").isdigit():
        raise WireError("a C node cannot read %r" % data[at:at + 40])
    if kind == b"$":
        return end if line == b"-1" else end + int(line) + 2
    for _ in range(int(line)):
        end = resp_end(data, end)
    return end


def words_of(payload: bytes, is_redis: bool) -> list:
    """The words of the one request in `payload`. More, or less, than one is a WireError."""
    if not is_redis:
        line, mark, rest = payload.partition(b"\r\n")
        words = line.split()
        value_bytes = int(words[4]) + 2 if words and words[0] in STORAGE else 0
        if not mark or not words or len(rest) != value_bytes:
            raise WireError("not one memcached request: %r" % payload[:80])
        return words
    if not payload.startswith(b"*"):
        raise WireError("not a request: %r" % payload[:80])
    if resp_end(payload) != len(payload):
        raise WireError("more or less than one request in a frame: %r" % payload[:80])
    words, at = [], payload.index(b"\r\n") + 2
    for _ in range(int(payload[1:at - 2])):
        begin = payload.index(b"\r\n", at) + 2
        at = begin + int(payload[at + 1:begin - 2]) + 2
        words.append(payload[begin:at - 2])
    return words


class Store:
    """One connection to a real server, to which the bytes of requests go as they are."""

    def __init__(self, port: int, is_redis: bool):
        self._is_redis = is_redis
        self._socket = connect(("127.0.0.1", port))
        self._stream = self._socket.makefile("rb")

    def ask(self, payload: bytes) -> bytes:
        self.send(payload)
        return self.read()

    def send(self, payload: bytes):
        self._socket.sendall(payload)

    def read(self) -> bytes:
        return self._read_resp() if self._is_redis else self._read_memcached()

    def _line(self) -> bytes:
        line = self._stream.readline()
        if not line.endswith(b"\r\n"):
            raise EOFError
        return line

    def _read_resp(self) -> bytes:
        line = self._line()
        if line[:1] == b"$" and line != b"$-1\r\n":
            return line + exact_reader(self._stream)(int(line[1:]) + 2)
        if line[:1] == b"*":
            return line + b"".join(self._read_resp() for _ in range(int(line[1:])))
        return line

    def _read_memcached(self) -> bytes:
        reply = line = self._line()
        while line.startswith(b"VALUE "):
            reply += exact_reader(self._stream)(int(line.split()[3]) + 2)
            line = self._line()
            reply += line
        return reply

    def close(self):
        self._stream.close()
        self._socket.close()


class PeerNode:
    """Listens as a node of the C implementation on `host`, with the store at `store_port`.

    `replicas` are the peer addresses of the nodes that own the same keys in the other racks of its datacenter. `answer` may stand
    in for the store: it gets a Frame and returns the reply's payload, or None for no reply at all.

    Whatever would have harmed a C node is told in `complaints`, and ends the connection. A test that ends without looking at
    them has seen nothing.
    """

    def __init__(self, store_port=None, host="127.0.0.1", port=0, ring_key=None, mbuf_size=MBUF_SIZE, is_redis=True, replicas=(), answer=None):
        self._store_port = store_port
        self._ring_key = ring_key
        self._mbuf_size = mbuf_size
        self._is_redis = is_redis
        self.replicas = list(replicas)
        self.answer = answer
        self.frames = []  # All that came, in the order of each connection.
        self.gossip = []  # All records, in the same order.
        self.complaints = []
        self._connections = []
        self._lock = threading.Lock()
        self._listener = socket.create_server((host, port), backlog=64)
        self.address = self._listener.getsockname()[:2]
        threading.Thread(target=self._accept, daemon=True).start()

    @property
    def connection_count(self) -> int:
        """How many connections came, those that have ended included."""
        return len(self._connections)

    def _accept(self):
        while True:
            try:
                accepted, _ = self._listener.accept()
            except OSError:
                return
            accepted.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self._connections.append(accepted)
            threading.Thread(target=self._serve, args=(accepted,), daemon=True).start()

    def _serve(self, accepted):
        stores = []
        codec = Codec(exact_reader(accepted.makefile("rb")), self._ring_key, mbuf_size=self._mbuf_size)
        try:
            while True:
                frame = codec.read()
                with self._lock:
                    self.frames.append(frame)
                payload = self._take(frame, stores)
                if payload is not None:
                    accepted.sendall(codec.compose(Frame(id=frame.id, type=REPLY, payload=payload, same_dc=frame.same_dc)))
        except (EOFError, OSError):
            pass
        except WireError as error:
            self.complaints.append(str(error))
        except Exception as error:  # pylint: disable=broad-except
            self.complaints.append("the test's node failed: %r" % error)
        finally:
            for store in stores:
                store.close()
            close(accepted)

    def _take(self, frame: Frame, stores: list):
        """The reply to `frame`; None when there is none to send."""
        if frame.type == GOSSIP:
            if frame.is_encrypted:
                raise WireError("a C node takes encrypted gossip for a request")
            records = parse_gossip(frame.payload)
            with self._lock:
                self.gossip += records
            return None
        if frame.type not in (REQUEST, FORWARD):
            raise WireError("a frame of type %d on a connection for requests" % frame.type)
        words = words_of(frame.payload, self._is_redis)
        if words[0].lower() == b"quit":
            raise WireError("QUIT ends the store's connection that all clients share")
        if not (accepts_redis(words) if self._is_redis else accepts_memcached(frame.payload)):
            raise WireError("a C node does not accept %r" % frame.payload[:80])
        if self.answer:
            return self.answer(frame)
        if frame.type == FORWARD and words[0].lower() not in READS:
            self._replicate(frame)
        reply = self._ask_store(frame.payload, stores)
        return None if not self._is_redis and words[-1] == b"noreply" else reply

    def _replicate(self, frame: Frame):
        for address in self.replicas:
            with PeerConnection(address, ring_key=self._ring_key if frame.is_encrypted else None, mbuf_size=self._mbuf_size) as peer:
                peer.ask(frame.payload)

    def _ask_store(self, payload: bytes, stores: list) -> bytes:
        try:
            if not stores:
                stores.append(Store(self._store_port, self._is_redis))
            return stores[0].ask(payload)
        except (OSError, EOFError):
            while stores:
                stores.pop().close()
            return (b"-ERR " if self._is_redis else b"SERVER_ERROR ") + ERROR

    def drop_connections(self):
        """Those that others have opened so far; the node goes on to listen."""
        for connection in self._connections:
            close(connection)

    def stop(self):
        close(self._listener)
        self.drop_connections()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stop()


@contextlib.contextmanager
def playing(node, **options):
    """A C node in the place of `node`. Nothing that it gets may be such that a real one would suffer."""
    with PeerNode(store_port=node.store.port, host=node.peer_host, port=node.peer_port, **options) as played:
        yield played
        assert played.complaints == []


class PeerConnection:
    """Dials a node as one of the C implementation does. With a `ring_key` all that is sent is encrypted."""

    def __init__(self, address, same_dc: int = 1, ring_key=None, mbuf_size=MBUF_SIZE):
        self._socket = connect(address)
        self._stream = self._socket.makefile("rb")
        self._codec = Codec(exact_reader(self._stream), ring_key, encrypts=ring_key is not None, mbuf_size=mbuf_size)
        self._same_dc = same_dc
        self._next_id = 1
        self._gossip_id = 0
        self._expected = []

    def send(self, payload: bytes, kind: int = REQUEST) -> int:
        """Sends a request, and returns its id."""
        sent = self._next_id
        self._next_id += 1
        self._expected.append(sent)
        self._socket.sendall(self._codec.compose(Frame(id=sent, type=kind, payload=payload, same_dc=self._same_dc)))
        return sent

    def send_bytes(self, data: bytes):
        """For what no node would send."""
        self._socket.sendall(data)

    def gossip(self, records):
        frame = Frame(id=self._gossip_id, type=GOSSIP, payload=compose_gossip(records), same_dc=self._same_dc)
        self._gossip_id += 1
        self._socket.sendall(self._codec.compose(frame))

    def read(self) -> Frame:
        """The next reply: a C node takes only the one to its oldest request."""
        frame = self._codec.read()
        if frame.type != REPLY or not self._expected or frame.id != self._expected[0]:
            raise WireError("%r came, and the reply to one of %r was due" % (frame, self._expected[:3]))
        if frame.same_dc != self._same_dc or frame.is_encrypted != (self._codec.session is not None):
            raise WireError("the reply %r is not of the kind of its request" % frame)
        self._expected.pop(0)
        return frame

    def ask(self, payload: bytes, kind: int = REQUEST) -> bytes:
        """Sends a request, and returns what is replied."""
        self.send(payload, kind)
        return self.read().payload

    def is_closed(self) -> bool:
        """Waits for the other side to say something: True when that is the end."""
        try:
            return self._stream.read(1) == b""
        except ConnectionError:
            return True

    def close(self):
        self._stream.close()
        close(self._socket)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()


def close(connection):
    """Wakes whoever reads from it, which close() alone does not."""
    try:
        connection.shutdown(socket.SHUT_RDWR)
    except OSError:
        pass
    connection.close()
