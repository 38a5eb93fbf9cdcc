"""The clients' connections, and a relay that delays what one server gets, or cuts it off. Both run in the caller's thread."""

import select
import socket
import time

from support.ports import free_port

LAG_SECONDS = 0.003


class Failure(Exception):
    """A plan has shown a fault. Shrinking keeps its `kind`. In a fleet, the requests in `history` lead to it."""

    def __init__(self, kind: str, details: str, history: list = ()):
        super().__init__(kind, details)
        self.kind, self.details, self.history, self.steps_played = kind, details, history, None


def connect(port: int) -> socket.socket:
    connection = socket.socket()
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    connection.connect(("127.0.0.1", port))
    return connection


class Network:
    """Waits for input, and meanwhile relays between kvferry and the slow server."""

    def __init__(self, patience: float):
        self.patience = patience
        self.alarm = None  # If a client has waited for the seconds in this pair, its function is called once.
        self._listener, self._port, self._server_port, self._is_lagging = None, 0, 0, False
        self._peers = {}
        self._held = {}  # For each of kvferry's connections, oldest first, the bytes that the server has not got.
        self._released = set()

    def relay_to(self, port: int) -> int:
        if not self._port:
            self._port, self._server_port = free_port(), port
            self.mend()
        return self._port

    def cut(self):
        """Ends the relay's connections, and refuses new ones."""
        self.close()
        self._listener, self._peers, self._held = None, {}, {}

    def mend(self):
        self._listener = socket.create_server(("127.0.0.1", self._port))

    def lag(self):
        self._is_lagging, self._released = True, set()

    def catch_up(self):
        self._is_lagging = False
        while self._release_one():
            pass

    def _release_one(self) -> bool:
        """The newest connection comes first, because nothing orders the requests of different connections."""
        source = next((source for source in reversed(self._held) if self._held[source]), None)
        if source:
            self._released.add(source)
            self._forward(source, b"")
        return bool(source)

    def wait(self, connection: socket.socket):
        start = time.monotonic()
        while not self.poll(LAG_SECONDS if self._is_lagging or self.alarm else 0.1, connection):
            waited = time.monotonic() - start
            if self.alarm and waited > self.alarm[0]:
                self.ring()
            if waited > self.patience:
                raise Failure("a reply is missing", "nothing has come for %.1f s" % waited)

    def ring(self):
        (_, function), self.alarm = self.alarm, None
        function()

    def pause(self, seconds: float):
        end = time.monotonic() + seconds
        while (left := end - time.monotonic()) > 0:
            self.poll(left)

    def poll(self, seconds: float, connection=None) -> bool:
        """Relays once. Returns whether `connection` has input or, without one, whether any socket had."""
        sockets = {each.fileno(): each for each in (connection, self._listener, *self._peers) if each}
        poller = select.poll()
        for descriptor in sockets:
            poller.register(descriptor, select.POLLIN)
        ready = [sockets[descriptor] for descriptor, _ in poller.poll(seconds * 1000)]
        if not ready and connection:
            self._release_one()
        for each in ready:
            if each is self._listener:
                self._accept()
            elif each in self._peers:
                self._receive(each)
        return connection in ready if connection else bool(ready)

    def _accept(self):
        source, server = self._listener.accept()[0], connect(self._server_port)
        source.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._peers.update({source: server, server: source})
        self._held[source] = b""

    def _receive(self, source: socket.socket):
        try:
            data = source.recv(1 << 16)
        except ConnectionError:
            data = b""
        if data and self._is_lagging and source in self._held and source not in self._released:
            self._held[source] += data
            return
        self._forward(source, data)
        if not data:
            for each in (source, self._peers[source]):
                self._held.pop(each, None)
                del self._peers[each]
                each.close()

    def _forward(self, source: socket.socket, data: bytes):
        if source in self._held:
            data, self._held[source] = self._held[source] + data, b""
        try:
            self._peers[source].sendall(data)
        except ConnectionError:
            pass  # The next poll finds the end of that connection.

    def close(self):
        for each in filter(None, (self._listener, *self._peers)):
            each.close()


class Error(str):
    """An error reply of Redis."""

    def __repr__(self) -> str:
        return "-" + self


class Client:
    """A connection in either protocol. Its texts stand for bytes as in Latin-1."""

    def __init__(self, port: int, network: Network = None):
        self._socket, self._network, self._unread, self._place = connect(port), network, "", 0
        self._socket.settimeout(60)

    def close(self):
        self._socket.close()

    def send(self, text: str):
        try:
            self._socket.sendall(text.encode("latin-1"))
        except ConnectionError as error:
            raise Failure("a connection has ended", str(error)) from None

    def _receive(self):
        if self._network:
            self._network.wait(self._socket)
        try:
            data = self._socket.recv(1 << 16)
        except ConnectionError:
            data = b""
        if not data:
            raise Failure("a connection has ended", "its last bytes were %r" % self._unread[-200:])
        self._unread, self._place = self._unread[self._place:] + data.decode("latin-1"), 0

    def line(self) -> str:
        while (end := self._unread.find("\r\n", self._place)) < 0:
            self._receive()
        line, self._place = self._unread[self._place:end], end + 2
        return line

    def block(self, size: int) -> str:
        while len(self._unread) < self._place + size + 2:
            self._receive()
        self._place += size + 2
        return self._unread[self._place - size - 2:self._place - 2]

    def redis_reply(self):
        """Returns a text, a number, None, an Error or a list. A map is the list of its keys and values."""
        line = self.line()
        kind, rest = line[:1], line[1:]
        if kind == "_" or (kind in "$*" and rest == "-1"):
            return None
        if kind in "$=":
            return self.block(int(rest))
        if kind in "*~>%":
            return [self.redis_reply() for _ in range(int(rest) * (2 if kind == "%" else 1))]
        return int(rest) if kind == ":" else Error(rest) if kind == "-" else rest

    def call(self, *words):
        return self.pipeline([words])[0]

    def pipeline(self, commands) -> list:
        self.send("".join(map(encode, commands)))
        return [self.redis_reply() for _ in commands]


def encode(words) -> str:
    return "*%d\r\n%s" % (len(words), "".join("$%d\r\n%s\r\n" % (len(word), word) for word in words))
