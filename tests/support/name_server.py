"""A DNS server for tests, and a way to give one process its own resolv.conf and hosts file."""

import contextlib
import random
import select
import socket
import struct
import subprocess
import threading
from pathlib import Path

TYPE_A, TYPE_CNAME, TYPE_TXT, TYPE_AAAA, TYPE_SRV = 1, 5, 16, 28, 33
HEADER_BYTES = 12
SERVER_FAILURE, NO_SUCH_NAME = 2, 3
RECORDS_WITHOUT_EDNS = 3


def _encode(name: str) -> bytes:
    return b"".join(bytes([len(label)]) + label.encode() for label in name.split(".")) + b"\0"


def _record(name: str, kind: int, ttl: int, data: bytes) -> bytes:
    return _encode(name) + struct.pack(">HHIH", kind, 1, ttl, len(data)) + data


def query(name: str, kind: int) -> bytes:
    return struct.pack(">6H", 1, 0x0100, 1, 0, 0, 0) + _encode(name) + struct.pack(">HH", kind, 1)


def srv_data(target: str, port: int) -> bytes:
    return struct.pack(">HHH", 1, 1, port) + _encode(target)


class NameServer:
    """Listens on port 53 of `host`, so it belongs in a network namespace of the test.

    `addresses` maps a name to its TTL and its IPv4 addresses, and `aliases` maps a name to its TTL and its target. `others` maps
    a name and a type to the data of its records, and `failing` has the names and types that get SERVFAIL. Like Consul, the server
    drops random records from a UDP response that is too large, and does not mark it.
    """

    def __init__(self, host: str):
        self.host = host
        self.addresses, self.aliases, self.others, self.failing = {}, {}, {}, set()
        self.lookups = 0  # The queries for IPv4 addresses so far.
        self.gives_one_address = False  # It then answers with each address of a name in turn.
        self._udp = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self._udp.bind((host, 53))
        self._tcp = socket.create_server((host, 53))
        self._is_open = True
        self._thread = threading.Thread(target=self._serve, daemon=True)
        self._thread.start()

    def stop(self):
        self._is_open = False
        self._thread.join()
        self._udp.close()
        self._tcp.close()

    def _serve(self):
        while self._is_open:
            ready = select.select([self._udp, self._tcp], [], [], 0.05)[0]
            if self._udp in ready:
                query, peer = self._udp.recvfrom(512)
                self._udp.sendto(self._answer(query, is_udp=True), peer)
            if self._tcp in ready:
                threading.Thread(target=self._serve_connection, args=[self._tcp.accept()[0]], daemon=True).start()

    def _serve_connection(self, connection: socket.socket):
        with connection, connection.makefile("rb") as queries, contextlib.suppress(ConnectionError):
            while size := queries.read(2):
                response = self._answer(queries.read(int.from_bytes(size, "big")), is_udp=False)
                connection.sendall(struct.pack(">H", len(response)) + response)

    def _answer(self, query: bytes, is_udp: bool) -> bytes:
        labels, at = [], HEADER_BYTES
        while query[at]:
            labels.append(query[at + 1:at + 1 + query[at]].decode().lower())
            at += 1 + query[at]
        name, (kind,) = ".".join(labels), struct.unpack_from(">H", query, at + 1)
        records = []
        while name in self.aliases:
            ttl, target = self.aliases[name]
            records.append(_record(name, TYPE_CNAME, ttl, _encode(target)))
            name = target
        ttl, addresses = self.addresses.get(name, (0, []))
        if kind == TYPE_A:
            self.lookups += 1
            addresses = [addresses[self.lookups % len(addresses)]] if self.gives_one_address and addresses else addresses
            records += [_record(name, TYPE_A, ttl, socket.inet_aton(address)) for address in addresses]
        records += [_record(name, kind, 1, data) for data in self.others.get((name, kind), [])]
        flags = 0x8180 | (0 if addresses or (name, kind) in self.others else NO_SUCH_NAME)
        if (name, kind) in self.failing:
            flags, records = 0x8180 | SERVER_FAILURE, []
        edns_bytes = int.from_bytes(query[at + 8:at + 10], "big")
        while is_udp and (at + 5 + sum(map(len, records)) > edns_bytes if edns_bytes else len(records) > RECORDS_WITHOUT_EDNS):
            records.pop(random.randrange(len(records)))
        return query[:2] + struct.pack(">HHHHH", flags, 1, len(records), 0, 0) + query[HEADER_BYTES:at + 5] + b"".join(records)


class ResolverFiles:
    """A resolv.conf and a hosts file in `folder`. A command that follows `prefix` sees them in place of the machine's."""

    def __init__(self, folder: Path):
        self.resolv_conf, self.hosts = folder / "resolv.conf", folder / "hosts"
        self.resolv_conf.touch()
        self.hosts.touch()
        # The mounts exist only in the command's private mount namespace.
        script = 'mount --bind "$0" /etc/resolv.conf && mount --bind "$1" /etc/hosts && shift && exec "$@"'
        self.prefix = ["unshare", "--mount", "--propagation", "private", "sh", "-c", script, self.resolv_conf, self.hosts]

    def refusal(self) -> str:
        """Why the files cannot be mounted; empty when they can."""
        try:
            done = subprocess.run([*self.prefix, "true"], capture_output=True, text=True, check=False)
        except OSError as error:
            return str(error)
        return "" if done.returncode == 0 else done.stderr.strip() or "the command failed"

    def use(self, server: NameServer):
        self.resolv_conf.write_text("nameserver %s\n" % server.host)
