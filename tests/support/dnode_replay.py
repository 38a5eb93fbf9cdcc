"""Plays a recorded conversation around one kvferry node: says what the others have said, and compares what the node says.

The node has a real store. Its frames are read by the strict codec of the test peer, so equal fields are equal bytes; only the ids of
its own requests, and the session keys that it makes up, are its own.
"""

import contextlib
import re
import socket
from dataclasses import dataclass, field

from support.dnode_peer import TIMEOUT_S, Store, close, connect, exact_reader
from support.dnode_recordings import Conversation, bytes_of, write_ring_key
from support.dnode_wire import FORWARD, MBUF_SIZE, REQUEST, Codec, Frame, RingKey, Session
from support.kvferry import Kvferry
from support.memcached import Memcached
from support.process import wait_for
from support.redis import RedisServer
from support.ring import Ring, RingNode

HEADER = re.compile(rb" *\$2014\$ (\d+) (\d+) (\d) 1 (\d) \*(?:1 .|128 .{128}) \*\d+\r\n", re.DOTALL)
# C nodes write these names in lower case, and read any; kvferry leaves them as the client wrote them.
DIVIDED = re.compile(rb"\A\*\d+\r\n\$\d\r\n(MGET|MSET|DEL|EXISTS)\r\n")
CLOSED = b"(the connection ends)"


@dataclass
class Differences:
    """What is meant to go otherwise than recorded, by the numbers of units."""

    left_out: tuple = ()  # Neither said nor expected; nor are the replies to such requests.
    instead: dict = field(default_factory=dict)  # Another payload, or a tuple of those that are right.
    then: dict = field(default_factory=dict)  # Payloads that the node then says to whoever has asked.
    never_forwards: bool = False  # Other datacenters get plain requests.


class Line:
    """A connection between the node and another one."""

    def __init__(self, connection, **options):
        connection.settimeout(TIMEOUT_S)
        self.socket, self.stream = connection, connection.makefile("rb")
        self.codec = Codec(exact_reader(self.stream), **options)
        self.ids = {}  # Those of the node by recorded ones; None: it was not sent.

    def hear(self) -> Frame:
        try:
            return self.codec.read()
        except (EOFError, ConnectionError):
            return Frame(id=0, type=0, payload=CLOSED)

    def end(self) -> bytes:
        """Returns when the node has closed its side too, with what it has said until then."""
        try:
            self.socket.shutdown(socket.SHUT_WR)
            return self.stream.read()
        except OSError:
            return b""
        finally:
            self.stream.close()
            self.socket.close()


class Replay(contextlib.ExitStack):
    """`name` is the node that kvferry stands for."""

    def __init__(self, conversation: Conversation, name: str, differences: Differences):
        super().__init__()
        self.name, self._conversation, self._differences = name, conversation, differences
        self.nodes = {each: RingNode(*place) for each, place in conversation.nodes.items()}
        self.node = self.nodes[name]
        self.surprises = []
        self._is_redis = conversation.keys.get("data_store") != "1"
        self._mbuf_size = int(conversation.keys.get("mbuf_size", MBUF_SIZE))
        self._ring_key = None
        self._listeners, self._dialled, self._accepted, self._clients = {}, {}, {}, {}
        self._connect_counts = dict.fromkeys(self.nodes, 0)

    def start(self, folder, io: str, **keys):
        """Starts the node and its store; `keys` go into its file."""
        self.callback(self._close_all)
        key_file = write_ring_key(folder)
        self._ring_key = RingKey(key_file)
        ring = Ring(folder, io, {}, pem_key_file=key_file, **self._conversation.keys, **keys)
        ring.nodes = list(self.nodes.values())
        self.node.store = (RedisServer if self._is_redis else Memcached)(folder)
        self.callback(self.node.store.stop)
        for peer in self.nodes.keys() - {self.name}:
            self._listen(peer)
        # One worker makes one connection to each node, as a C node does.
        self.node.server = Kvferry(folder, ring.config(self.node), io, "--workers", 1, ports=[self.node.client_port])
        self.callback(self.node.server.stop)

    def play(self, on_event):
        """`on_event` gets the text of each event; when it returns True the rest is not played."""
        for kind, *columns in self._conversation.steps:
            if kind != "event":
                getattr(self, "_on_" + kind)(*columns)
            elif on_event(*columns):
                break
        for name, line in [*self._accepted.items(), *self._dialled.items()]:
            self._end(name, line)

    def _close_all(self):
        for each in [*self._listeners.values(), *self._clients.values()]:
            each.close()
        for line in [*self._dialled.values(), *self._accepted.values()]:
            close(line.socket)

    def _end(self, name: str, line: Line):
        rest = line.end()
        if rest:
            self.surprises.append("%s: said besides %r" % (name, rest[:200]))

    def _listen(self, peer: str):
        if peer not in self._listeners:
            self._listeners[peer] = socket.create_server((self.nodes[peer].peer_host, self.nodes[peer].peer_port))
            self._listeners[peer].settimeout(2 * TIMEOUT_S)

    def _line(self, connection) -> Line:
        return Line(connection, ring_key=self._ring_key, mbuf_size=self._mbuf_size)

    def _on_connected(self, connection: str):
        dialler, peer = re.split("[>#]", connection)[:2]
        if dialler != self.name:
            return
        if peer in self._dialled:
            self._end(connection, self._dialled.pop(peer))
        self._listen(peer)
        self._dialled[peer] = self._line(self._listeners[peer].accept()[0])
        self._connect_counts[peer] += 1
        logged = re.compile(r"connected to a node.*:%d\b" % self.nodes[peer].peer_port)
        wait_for(lambda: len(logged.findall(self.node.server.log())) >= self._connect_counts[peer], TIMEOUT_S, "the node knows that it is connected")

    def _on_closed(self, connection: str, closer: str):
        if connection.startswith("%s>%s#" % (self.name, closer)) and closer in self._dialled:
            self._listeners.pop(closer).close()
            self._end(connection, self._dialled.pop(closer))

    def _on_unit(self, number: str, connection: str, sender: str, text: str, key: str = ""):
        dialler, listener = re.split("[>#]", connection)[:2]
        if self.name not in (dialler, listener):
            return
        number, data = int(number), bytes_of(text)
        if number in self._differences.left_out:
            if dialler == sender == self.name:
                self._dialled[listener].ids[HEADER.match(data)[1]] = None
        elif dialler.startswith("client"):
            self._with_client(number, dialler, sender, data)
        elif dialler == self.name:
            self._with_asked(number, self._dialled[listener], sender, data)
        else:
            self._with_asker(number, connection, sender, data, key)
        for payload in self._differences.then.get(number, ()):
            is_for_peer = connection in self._accepted
            self._compare(number, self._accepted[connection].hear().payload if is_for_peer else self._clients["client"].read(), payload)

    def _compare(self, number: int, said, right):
        if {said, DIVIDED.sub(lambda name: name[0].lower(), said)}.isdisjoint(right if isinstance(right, tuple) else [right]):
            self.surprises.append("unit %d: said %.200r, not %.200r" % (number, said, right))

    def _compare_frame(self, number: int, frame: Frame, data: bytes):
        head = HEADER.match(data)
        self._compare(number, frame.payload, self._differences.instead.get(number, data[head.end():]))
        fields = [frame.type, int(frame.is_encrypted), frame.same_dc]
        recorded = [int(each) for each in head.groups()[1:]]
        if self._differences.never_forwards and recorded[0] == FORWARD:
            recorded[0] = REQUEST
        if frame.payload != CLOSED and fields != recorded:
            self.surprises.append("unit %d: has the fields %r, not those of %r" % (number, fields, head[0]))

    def _with_client(self, number: int, name: str, sender: str, data: bytes):
        if name not in self._clients:
            self._clients[name] = Store(self.node.client_port, self._is_redis)
        client = self._clients[name]
        if sender == self.name:
            self._compare(number, client.read(), self._differences.instead.get(number, data))
        else:
            client.send(data)

    def _with_asked(self, number: int, line: Line, sender: str, data: bytes):
        head = HEADER.match(data)
        if sender == self.name:
            frame = line.hear()
            line.ids[head[1]] = frame.id
            self._compare_frame(number, frame, data)
            return
        own_id = line.ids.get(head[1], 1 << 40)  # An id that nobody had asked for stays such a one.
        if own_id is not None:
            payload = self._differences.instead.get(number, data[head.end():])
            sent = line.codec.session.seal(payload) if line.codec.session else payload
            line.socket.sendall(b"%s%d%s%s" % (data[:head.start(1)], own_id, data[head.end(1):head.end()], sent))

    def _with_asker(self, number: int, connection: str, sender: str, data: bytes, key: str):
        if connection not in self._accepted:
            self._accepted[connection] = self._line(connect((self.node.peer_host, self.node.peer_port)))
        line, head = self._accepted[connection], HEADER.match(data)
        if key:
            line.codec.session = Session(bytes.fromhex(key), self._mbuf_size)
        if sender == self.name:
            frame = line.hear()
            self._compare_frame(number, frame, data)
            if frame.payload != CLOSED and frame.id != int(head[1]):
                self.surprises.append("unit %d: has the id %d" % (number, frame.id))
        else:
            line.socket.sendall(head[0] + line.codec.session.seal(data[head.end():]) if key else data)
