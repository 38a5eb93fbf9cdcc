"""Free TCP ports for programs that cannot be asked for port 0."""

import itertools
import socket

# Below the ephemeral range of Linux, so that no client socket takes a port between our look and its use, and above the
# ports that kvferry and memcached take by themselves.
FIRST_PORT = 12000
BLOCK_PORTS = 1000
BLOCK_COUNT = 20

_counter = itertools.count()


def _claim_block():
    """A run of ports for this process alone, however many tests run beside it on this machine.

    What tells them is an abstract Unix socket: like the ports it belongs to the network namespace, and it ends with its
    process.
    """
    for number in range(BLOCK_COUNT):
        claim = socket.socket(socket.AF_UNIX)
        try:
            claim.bind("\0kvferry-test-ports-%d" % number)
            return claim, FIRST_PORT + number * BLOCK_PORTS
        except OSError:
            claim.close()
    raise RuntimeError("%d processes have taken all ports for tests" % BLOCK_COUNT)


# A later claim could be made inside another network namespace, where every block is free.
_block = _claim_block()


def free_port() -> int:
    """A port of 127.0.0.1 that nobody listens on, and that no other caller gets before many others are used up."""
    for _ in range(BLOCK_PORTS):
        port = _block[1] + next(_counter) % BLOCK_PORTS
        with socket.socket() as probe:
            try:
                probe.bind(("127.0.0.1", port))
            except OSError:
                continue
            return port
    raise RuntimeError("no free port between %d and %d" % (_block[1], _block[1] + BLOCK_PORTS))
