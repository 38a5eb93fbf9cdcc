"""Finds the Redis and Valkey servers on the PATH, and decides which tests run against which.

The reference is Redis 7.0, from which the recorded replies come. The modules in ON_CURRENT_SERVERS also run against each
current server that is installed. KVFERRY_REDIS=redis8 or valkey9 runs every test against that server alone.
As a program, this prints the path of the current server that its argument names, or fails.
"""

import collections
import functools
import os
import re
import subprocess
import sys

Server = collections.namedtuple("Server", "title product versions")

REFERENCE = Server("Redis 7.0", "Redis", ((7, 0), (7, 0)))
CURRENT = {"redis8": Server("Redis 8.8", "Redis", ((8, 8), (8, 99))),
           "valkey9": Server("Valkey 9.1", "Valkey", ((9, 1), (9, 99)))}
# Only the tests of `kvferry copy` use this one.
EARLIER = {"redis6": Server("Redis 6.2", "Redis", ((6, 2), (6, 2)))}
# These modules are quick, and depend most on how a server behaves.
ON_CURRENT_SERVERS = {"test_redis_commands", "test_redis_pool", "test_redis_scripts", "test_redis_transactions",
                      "test_ring_access", "test_ring_one_server", "test_ring_script_wrapper"}


@functools.cache
def _installed() -> list:
    """Returns the path, product and version of each server, in the order of the PATH."""
    paths = [os.path.join(folder, name) for folder in os.get_exec_path() for name in ("redis-server", "valkey-server")]
    found = []
    for path in paths:
        if os.path.isfile(path) and os.access(path, os.X_OK):
            output = subprocess.run([path, "--version"], capture_output=True, text=True, timeout=60, check=False).stdout
            if match := re.match(r"(\w+) server v=(\d+)\.(\d+)", output):
                found.append((path, match[1], (int(match[2]), int(match[3]))))
    return found


def version_of(path: str) -> tuple:
    """Returns the major and minor version of a server that find() or program() has returned."""
    return next(version for found, _, version in _installed() if found == path)


def find(server: Server):
    """Returns the path of that server, or None."""
    oldest, newest = server.versions
    return next((path for path, product, version in _installed()
                 if product == server.product and oldest <= version <= newest), None)


def program(name: str = ""):
    """Returns the path of the current server `name`, of the "reference", or of the default server, or else None."""
    name = name or os.environ.get("KVFERRY_REDIS", "")
    if name in EARLIER:
        return find(EARLIER[name])
    if name not in ("", "reference"):
        assert name in CURRENT, "KVFERRY_REDIS must be one of %s" % ", ".join(CURRENT)
        return find(CURRENT[name])
    return find(REFERENCE) or next((path for path, _, _ in _installed()), None)


def setups(module: str, engines: list) -> list:
    """Returns the values of the fixture `io` for a module: an engine, or an engine and a server as in "uring+redis8".

    The current servers take over the runs of all engines but the first, so that few runs are added.
    """
    takes_part = module in ON_CURRENT_SERVERS and "KVFERRY_REDIS" not in os.environ
    names = [name for name in CURRENT if takes_part and program(name)]
    if not names:
        return engines
    return engines[:1] + ["%s+%s" % (engines[(number + 1) % len(engines)], name) for number, name in enumerate(names)]


if __name__ == "__main__":
    print(program(sys.argv[1]) or sys.exit(1))
