"""Asks the peer port of a test's own node for a reply, as another node would."""

import socket
import ssl
from pathlib import Path

from support.converging_ring import PATIENCE_SECONDS
from support.dnode_wire import REQUEST, Frame, header


def serves_peer(host: str, files: Path | None = None, request: bytes = b"PING\r\n") -> bool:
    """`files` is a node's directory from `ring init`, whose certificate is presented. Without it, the connection has no TLS."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    if files:
        context.load_cert_chain(files / "node.crt", files / "node.key")
    with socket.create_connection((host, 8101), PATIENCE_SECONDS) as plain:
        try:
            with context.wrap_socket(plain) if files else plain as peer:
                peer.sendall(header(Frame(id=1, type=REQUEST), len(request)) + request)
                return b"$2014$" in peer.recv(4096)
        except (ssl.SSLError, ConnectionError):
            return False
