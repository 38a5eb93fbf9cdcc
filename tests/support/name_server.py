"""A DNS server for tests, and a way to give one process its own resolv.conf and hosts file."""

import socket
import struct
import subprocess
import threading
from pathlib import Path

TYPE_A, TYPE_CNAME = 1, 5
HEADER_BYTES = 12
NO_SUCH_NAME = 3


def _encode(name: str) -> bytes:
    return b"".join(bytes([len(label)]) + label.encode() for label in name.split(".")) + b"\0"


def _record(name: str, kind: int, ttl: int, data: bytes) -> bytes:
    return _encode(name) + struct.pack(">HHIH", kind, 1, ttl, len(data)) + data


class NameServer:
    """Listens on port 53 of `host`, so it belongs in a network namespace of the test.

    `addresses` maps a name to its TTL and its IPv4 addresses, and `aliases` maps a name to its TTL and its target.
    """

    def __init__(self, host: str):
        self.host = host
        self.addresses, self.aliases = {}, {}
        self._socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self._socket.bind((host, 53))
        self._socket.settimeout(0.05)
        self._is_open = True
        self._thread = threading.Thread(target=self._serve, daemon=True)
        self._thread.start()

    def stop(self):
        self._is_open = False
        self._thread.join()
        self._socket.close()

    def _serve(self):
        while self._is_open:
            try:
                query, peer = self._socket.recvfrom(512)
            except socket.timeout:
                continue
            self._socket.sendto(self._answer(query), peer)

    def _answer(self, query: bytes) -> bytes:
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
            records += [_record(name, TYPE_A, ttl, socket.inet_aton(address)) for address in addresses]
        flags = 0x8180 | (0 if addresses else NO_SUCH_NAME)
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
