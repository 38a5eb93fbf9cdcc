"""A test host without any secret, which tries each protocol on each port that listens on another test host."""

import contextlib
import re
import socket
import ssl
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from support.certificates import Authority
from support.dnode_wire import REQUEST, Codec, Frame
from support.kvferry import program
from support.packaged_hosts import SSH_PORT
from support.pod_cluster import WAIT_SECONDS
from support.process import Process, wait_for
from support.redis import RedisWire, request

KEY, VALUE, NEW_KEY = "order:protected", "value-of-the-order", "written-by-a-stranger"
# A port that stays silent for this long has refused. A slow answer can hide a leak, but cannot fail a test.
SILENCE_SECONDS = 1
REDIS = [request("GET", KEY), request("SET", NEW_KEY, "1"), request("SCAN", "0"), request("DEL", KEY), request("FLUSHALL")]
MEMCACHED = f"get {KEY}\r\nset {NEW_KEY} 0 0 1\r\n1\r\ndelete {KEY}\r\nflush_all\r\n".encode()
HTTP_READS = ["/stats.json", "/convergence", "/hotkeys", "/slowlog"]
HTTP_CHANGES = ["/reload", "/backup?pool=ring", "/convergence/forced_leave", "/convergence/data/1/profile", "/state/standby",
                "/set_consistency/read/dc_one", "/peer/reset/all", "/loglevelup"]
OWN_PORT = 20000


def listening_ports(host) -> set:
    assert host.run("ss", "-Hlun") == "", "no UDP port is open"
    ports = {int(line.split()[3].rpartition(":")[2]) for line in host.run("ss", "-Hltn").splitlines()} - {SSH_PORT}
    assert ports
    return ports


def attempts() -> dict:
    codec = Codec(None)
    frames = b"".join(codec.compose(Frame(id=number, type=REQUEST, payload=each, same_dc=1))
                      for number, each in enumerate(REDIS, 1))
    lines = [*("GET " + path for path in HTTP_READS), *("POST " + path for path in HTTP_CHANGES)]
    return {"redis": b"".join(REDIS), "memcached": MEMCACHED, "peer": frames,
            **{line: f"{line} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n".encode() for line in lines}}


def is_success(attempt: str, answer: bytes) -> bool:
    if VALUE.encode() in answer:
        return True
    if attempt.startswith("POST"):
        return bool(re.match(rb"HTTP/1.1 (?!40[1345])", answer))
    return bool(re.search(rb"(?m)(\+OK|^STORED|^DELETED|^OK|^%s)\r\n" % KEY.encode(), answer))


class Stranger:
    """It has a certificate, but from an authority of its own."""

    def __init__(self, host, folder: Path):
        self.host, self.folder = host, folder / "stranger"
        self.authority = Authority(self.folder)
        self.files = self.authority.issue("stranger")
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self.tls.check_hostname, self.tls.verify_mode = False, ssl.CERT_NONE
        self.tls.load_cert_chain(self.files.cert, self.files.key)

    def successes(self, target) -> set:
        """Returns the port and the name of each attempt that has read a key or was accepted as a change."""
        def try_port(port: int, has_tls: bool) -> set:
            return {(port, name) for name, answer in self._answers((target.address, port), has_tls) if is_success(name, answer)}

        return self._together(try_port, [(port, has_tls) for port in listening_ports(target) for has_tls in (False, True)])

    def _together(self, function, calls: list) -> set:
        """Most calls only wait for a port that stays silent, so each gets a thread, which inherits the host's namespace."""
        with self.host.entered(), ThreadPoolExecutor(len(calls)) as threads:
            return set().union(*threads.map(lambda arguments: function(*arguments), calls))

    def _answers(self, address, has_tls: bool):
        with contextlib.ExitStack() as ends:
            connections = {}
            with contextlib.suppress(ConnectionRefusedError, ssl.SSLError, TimeoutError):
                for attempt, data in attempts().items():
                    with contextlib.suppress(ConnectionResetError, BrokenPipeError):
                        connection = ends.enter_context(socket.create_connection(address, SILENCE_SECONDS))
                        if has_tls:
                            connection = ends.enter_context(self.tls.wrap_socket(connection))
                        connections[attempt] = connection
                        connection.sendall(data)
            end = time.monotonic() + SILENCE_SECONDS
            for attempt, connection in connections.items():
                answer = b""
                with contextlib.suppress(OSError):
                    connection.settimeout(max(end - time.monotonic(), 0.01))
                    while part := connection.recv(65536):
                        answer += part
                yield attempt, answer

    def successes_as_a_node(self, target) -> set:
        """Starts a kvferry for each port, with and without TLS, whose seeds name that port as the owner of all keys."""
        def try_port(port: int, keys: str, own: int) -> set:
            file = self.folder / f"{own}.yml"
            file.write_text(f"other: {{datacenter: dc1, rack: a, tokens: '1', listen: '127.0.0.1:{own}', "
                            f"dyn_listen: '{self.host.address}:{own + 1}', stats_listen: '127.0.0.1:{own + 2}', timeout: 300, "
                            f"servers: ['127.0.0.1:{own + 3}:1'], dyn_seeds: ['{target.address}:{port}:a:dc1:0']{keys}}}\n")
            file.with_suffix(".log").unlink(missing_ok=True)
            node = Process([program(), "-c", file, "--workers", 1], file.with_suffix(".log"))
            try:
                wait_for(lambda: "configuration applied" in node.output() or not node.is_alive(), WAIT_SECONDS, "the node runs")
                assert node.is_alive(), node.output()
                with RedisWire(own, seconds=WAIT_SECONDS) as client:
                    answer = client.command("GET", KEY) + client.command("SET", NEW_KEY, "1")
                return {(port, "node")} if is_success("node", answer) else set()
            finally:
                node.kill()

        tls = f", peer_tls_cert: {self.files.cert}, peer_tls_key: {self.files.key}, peer_tls_ca: {self.authority.cert}"
        choices = [(port, keys) for port in listening_ports(target) for keys in ("", tls)]
        return self._together(try_port, [(*choice, OWN_PORT + 4 * number) for number, choice in enumerate(choices)])
