"""Replays how client libraries use Sentinel: what they send, which errors they accept, and how they pick and leave a node."""

import concurrent.futures
import contextlib
import itertools
import os
import select
import socket
import sys
import threading
import time

SENTINELS = [(host, int(port)) for host, port in (text.split(":") for text in os.environ["SENTINELS"].split(","))]
HAS_TIMEOUTS = bool(os.environ.get("TIMEOUTS"))
PAUSE_SECONDS = 0.05
ASK_ADDRESS = "SENTINEL GET-MASTER-ADDR-BY-NAME ring"
# A command that begins with "?" may fail.
SETINFO = ["?CLIENT SETINFO LIB-NAME replay", "?CLIENT SETINFO LIB-VER 1.0"]


class Refusal(Exception):
    """An error reply, or a reply that the library rejects."""


FAILURES = (OSError, Refusal)


class Link:
    def __init__(self, address, seconds, handshake):
        self.socket = socket.create_connection(address, seconds)
        self._stream = self.socket.makefile("rb")
        self.replies = {command: self.call(command) for command in handshake}

    def close(self):
        """Also wakes a thread that waits for a reply."""
        with contextlib.suppress(OSError):
            self.socket.shutdown(socket.SHUT_RDWR)

    def send(self, command: str):
        words = command.lstrip("?").split()
        self.socket.sendall(("*%d\r\n" % len(words) + "".join("$%d\r\n%s\r\n" % (len(word), word) for word in words)).encode())

    def read(self):
        line = self._stream.readline().decode()
        if not line:
            raise ConnectionError("the connection was closed")
        kind, text = line[0], line[1:-2]
        if kind == "-":
            raise Refusal(text)
        if kind == "_" or text == "-1":
            return None
        if kind in "$=":
            return self._stream.read(int(text) + 2)[:-2].decode()
        if kind in "*>%":
            return [self.read() for _ in range(int(text) * (2 if kind == "%" else 1))]
        return text

    def call(self, command: str):
        self.send(command)
        try:
            return self.read()
        except Refusal:
            if not command.startswith("?"):
                raise
            return None

    def switches(self, command: str):
        """Subscribes, and yields the new address of each +switch-master. It waits for them without a timeout."""
        self.send(command)
        self.socket.settimeout(None)
        while True:
            yield from switch_in(self.read())


def switch_in(message) -> list:
    is_switch = message[0] in ("message", "pmessage") and message[-2] == "+switch-master"
    return [address_of(message[-1].split()[3:])] if is_switch else []


def fields_of(reply) -> dict:
    return dict(zip(reply[::2], reply[1::2]))


def address_of(reply):
    if reply is None:
        raise Refusal("the Sentinel names no primary")
    return reply[0], int(reply[1])


def address_in(instance):
    return address_of([fields_of(instance)[name] for name in ("ip", "port")])


def first_success(attempt, candidates):
    failure = None
    for candidate in list(candidates):
        try:
            return attempt(candidate)
        except FAILURES as error:
            failure = error
    raise failure


def repeat_in_thread(work, *arguments, pause=PAUSE_SECONDS):
    def repeat():
        while True:
            with contextlib.suppress(*FAILURES):
                work(*arguments)
            time.sleep(pause)
    threading.Thread(target=repeat, daemon=True).start()


def checked_primary(link: Link) -> Link:
    if link.call("ROLE")[0] != "master":
        raise Refusal("the node is not a primary")
    return link


class Library:
    """Keeps its connection after an error reply, and calls connect() when it has lost it."""

    seconds = None
    handshake = SETINFO
    address = None
    link = None

    def open(self, address) -> Link:
        return Link(address, self.seconds, self.handshake)

    def connect(self) -> Link:
        return self.open(self.address)

    def move(self, address):
        if address != self.address:
            self.address, link = address, self.link
            if link:
                link.close()

    def write(self, command: str):
        try:
            self.link = self.link or self.connect()
            self.link.call(command)
        except OSError:
            self.link = None
            raise


class Jedis(Library):
    """Listens to all Sentinels and obeys the latest news. A failed connection alone does not make it ask again."""

    seconds = 2

    def __init__(self):
        self.address = first_success(lambda sentinel: address_of(self.open(sentinel).call(ASK_ADDRESS)), SENTINELS)
        for sentinel in SENTINELS:
            repeat_in_thread(self.listen, sentinel, pause=5)

    def listen(self, sentinel):
        link = self.open(sentinel)
        if named := link.call(ASK_ADDRESS):
            self.move(address_of(named))
        for address in link.switches("SUBSCRIBE +switch-master"):
            self.move(address)


class Lettuce(Library):
    """Asks only the first Sentinel that greets it, and only when its connection has closed. Without an answer it uses its last
    address."""

    seconds = 2 if HAS_TIMEOUTS else 60
    handshake = ["HELLO 3", *SETINFO, "?CLIENT MAINT_NOTIFICATIONS ON"]

    def connect(self) -> Link:
        try:
            self.address = address_of(first_success(self.open, SENTINELS).call(ASK_ADDRESS))
        except FAILURES:
            if self.address is None:
                raise
        return self.open_data(self.address)

    def open_data(self, address) -> Link:
        link = self.open(address)
        link.socket.settimeout(None)  # A command that times out leaves the connection open.
        if HAS_TIMEOUTS:
            link.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, 3000)
        return link


class LettuceMasterReplica(Lettuce):
    """Listens to all Sentinels. Five seconds after a switch, it reads the topology once, from the first one that greets it."""

    DELAY_SECONDS = 5

    def __init__(self):
        self.has_news = threading.Event()
        self.refresh()
        repeat_in_thread(self.follow_news)
        for sentinel in SENTINELS:
            repeat_in_thread(self.listen, sentinel)

    def refresh(self):
        link = first_success(self.open, SENTINELS)
        primary = link.call("SENTINEL MASTER ring")
        link.call("SENTINEL REPLICAS ring")
        self.move(address_in(primary))

    def follow_news(self):
        self.has_news.wait()
        time.sleep(self.DELAY_SECONDS)
        self.has_news.clear()
        self.refresh()

    def listen(self, sentinel):
        for _ in self.open(sentinel).switches("PSUBSCRIBE *"):
            self.has_news.set()

    def connect(self) -> Link:
        return self.open_data(self.address)


class GoRedis(Library):
    """Keeps the Sentinel that answers first, listens only to that one, and asks it before each new connection."""

    seconds = 1 if HAS_TIMEOUTS else 5
    handshake = ["?HELLO 3", *SETINFO]
    sentinel = subscription = None

    def __init__(self):
        self.sentinels = SENTINELS[:1]  # It then depends on the one that fails, and must discover the others.
        self.ask()
        repeat_in_thread(self.listen)

    def ask_at(self, sentinel):
        return sentinel, address_of(self.open(sentinel).call(ASK_ADDRESS))

    def ask(self):
        if self.sentinel:
            with contextlib.suppress(*FAILURES):
                return self.ask_at(self.sentinel)[1]
        with concurrent.futures.ThreadPoolExecutor() as threads:
            answers = concurrent.futures.as_completed([threads.submit(self.ask_at, each) for each in self.sentinels])
            self.sentinel, address = first_success(concurrent.futures.Future.result, answers)
        others = map(address_in, self.open(self.sentinel).call("SENTINEL SENTINELS ring"))
        self.sentinels += [other for other in others if other not in self.sentinels]
        if self.subscription:
            self.subscription.close()
        return address

    def listen(self):
        self.subscription = self.open(self.sentinel)
        for address in self.subscription.switches("SUBSCRIBE +switch-master +replica-reconf-done"):
            self.move(address)

    def connect(self) -> Link:
        self.address = self.ask()
        return super().connect()


class Rueidis(Library):
    """Asks and listens on one connection, and turns to the next Sentinel only when that one fails. It sends PING only if
    that dialer has a keep-alive time, so it has no timeout by default."""

    seconds = 2 if HAS_TIMEOUTS else None
    handshake = ["HELLO 3", "CLIENT TRACKING ON OPTIN", *SETINFO]
    CHANNELS = "+sentinel +slave -sdown +sdown +switch-master +reboot"

    def __init__(self):
        self.sentinels = list(SENTINELS)
        self.sentinel = first_success(self.follow, self.sentinels)
        repeat_in_thread(self.listen)

    def switch(self, address):
        checked_primary(self.open(address))
        self.move(address)

    def call(self, link: Link, command: str):
        """Handles the messages that arrive before the reply."""
        link.send(command)
        while (reply := link.read()) and reply[0] in ("subscribe", "unsubscribe", "message"):
            for address in switch_in(reply):
                self.switch(address)
        return reply

    def follow(self, sentinel) -> Link:
        link = self.open(sentinel)
        link.send("UNSUBSCRIBE " + self.CHANNELS)
        link.send("SUBSCRIBE " + self.CHANNELS)
        others = map(address_in, self.call(link, "SENTINEL SENTINELS ring"))
        self.sentinels += [other for other in others if other not in self.sentinels]
        self.switch(address_of(self.call(link, ASK_ADDRESS)))
        return link

    def listen(self):
        try:
            self.call(self.sentinel, "PING")
        except FAILURES:
            self.sentinel.close()
            self.sentinel = first_success(self.follow, self.sentinels)


class StackExchange(Library):
    """Keeps a connection to every node that it was ever told about, and takes turns among those that called themselves a
    primary when it connected."""

    seconds = 1 if HAS_TIMEOUTS else 5
    SENTINEL_HANDSHAKE = ["HELLO 3", "SENTINEL MASTERS", "INFO replication", "INFO server", "PING"]
    handshake = ["HELLO 3", "?CLIENT SETNAME replay", *SETINFO, "?CLIENT ID", "?CONFIG GET replica-read-only",
                 "?CONFIG GET databases", "?SENTINEL MASTERS", "INFO replication", "INFO server", "?CLUSTER NODES",
                 "?GET __Booksleeve_TieBreak", "ECHO tracer"]

    def __init__(self):
        self.nodes = set()
        self.links = {}
        self.turns = itertools.count()
        self.refresh()
        repeat_in_thread(self.listen)

    def open_sentinel(self, sentinel) -> Link:
        link = Link(sentinel, self.seconds, self.SENTINEL_HANDSHAKE)
        if "redis_mode:sentinel" not in link.replies["INFO server"]:
            raise Refusal("the server is not a Sentinel")
        return link

    def describe(self, sentinel) -> list:
        link = self.open_sentinel(sentinel)
        link.call("SENTINEL SENTINELS ring")
        return [address_of(link.call(ASK_ADDRESS)), *map(address_in, link.call("SENTINEL REPLICAS ring"))]

    def refresh(self):
        for address in first_success(self.describe, SENTINELS):
            if address not in self.nodes:
                self.nodes.add(address)
                repeat_in_thread(self.keep, address)

    def listen(self):
        for _ in first_success(self.open_sentinel, SENTINELS).switches("SUBSCRIBE +switch-master +sentinel"):
            self.refresh()

    def keep(self, address):
        """Holds one connection to the node until that ends."""
        link = self.open(address)
        link.socket.settimeout(4 * self.seconds)  # A connection counts as dead after four timeouts.
        watcher = select.poll()
        watcher.register(link.socket, select.POLLRDHUP)
        self.links[address] = link
        watcher.poll()
        del self.links[address]

    def write(self, command: str):
        primaries = [pair for pair in self.links.copy().items() if "role:master" in pair[1].replies["INFO replication"]]
        if not primaries:
            self.refresh()
            raise Refusal("no node is a primary")
        address, link = primaries[next(self.turns) % len(primaries)]
        try:
            link.call(command)
        except OSError:
            link.close()
            raise
        print("used", *address)


class RedisRs(Library):
    """Listens to nothing. For each connection it takes the list of primaries from the first Sentinel that sends one."""

    seconds = 1 if HAS_TIMEOUTS else None

    def connect(self) -> Link:
        for instance in first_success(lambda sentinel: self.open(sentinel).call("SENTINEL MASTERS"), SENTINELS):
            fields = fields_of(instance)
            if fields["name"] == "ring" and "master" in fields["flags"] and "_down" not in fields["flags"]:
                return checked_primary(self.open(address_in(instance)))
        raise Refusal("the Sentinel lists no usable primary")


LIBRARIES = {"jedis": Jedis, "lettuce": Lettuce, "lettuce-master-replica": LettuceMasterReplica, "go-redis": GoRedis,
             "rueidis": Rueidis, "stackexchange": StackExchange, "redis-rs": RedisRs}


def main(name: str):
    library = LIBRARIES[name]()
    for number in itertools.count():
        try:
            library.write(f"SET {name}:{number} {number}")
            print("acknowledged", number, flush=True)
        except FAILURES as error:
            print("failed", number, repr(error), flush=True)
        time.sleep(PAUSE_SECONDS)


if __name__ == "__main__":
    main(sys.argv[1])
