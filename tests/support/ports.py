"""Free TCP ports for programs that cannot be asked for port 0."""

import itertools
import os
import socket

# Below the ephemeral range of Linux, so that no client socket takes a port between our look and its use, and above the
# ports that kvferry and memcached take by themselves.
FIRST_PORT = 12000
BLOCK_PORTS = 100
BLOCK_COUNT = 207
BLOCKS_PER_PROCESS_MAX = 10
# Beside its workers, pytest has a main process, and a few tests start programs that import this module.
OTHER_PROCESSES = 4

_counter = itertools.count()


def _claim_blocks():
    """Runs of ports for this process alone, however many tests run beside it on this machine.

    What tells them is an abstract Unix socket: like the ports it belongs to the network namespace, and it ends with its
    process.
    """
    processes = int(os.environ.get("PYTEST_XDIST_WORKER_COUNT", 0)) + OTHER_PROCESSES
    wanted = max(1, min(BLOCKS_PER_PROCESS_MAX, (BLOCK_COUNT - BLOCKS_PER_PROCESS_MAX) // processes))
    claims = {}
    for number in range(BLOCK_COUNT):
        claim = socket.socket(socket.AF_UNIX)
        try:
            claim.bind("\0kvferry-test-ports-%d" % number)
            claims[FIRST_PORT + number * BLOCK_PORTS] = claim
        except OSError:
            claim.close()
        if len(claims) == wanted:
            return claims
    raise RuntimeError("other processes have taken all ports for tests; run fewer tests at once")


# A later claim could be made inside another network namespace, where every block is free.
_claims = _claim_blocks()
_ports = [first + offset for first in _claims for offset in range(BLOCK_PORTS)]


def free_port() -> int:
    """A port of 127.0.0.1 that nobody listens on, and that no other caller gets before many others are used up."""
    for _ in _ports:
        port = _ports[next(_counter) % len(_ports)]
        with socket.socket() as probe:
            try:
                probe.bind(("127.0.0.1", port))
            except OSError:
                continue
            return port
    raise RuntimeError("no free port between %d and %d" % (_ports[0], _ports[-1]))
