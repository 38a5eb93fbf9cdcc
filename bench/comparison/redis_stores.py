"""The embedded store beside other servers of the Redis protocol, which the user names on the command line."""

import argparse
import shlex
import shutil
import sys
from dataclasses import dataclass

from comparison.servers import Field, free_port
from comparison.speed import KEYS, Speed, report, write_csv

PORT_PLACEHOLDER = "{port}"
OWN_NAME_PREFIX = "kvferry-"
STORE = """kvferry:
  workers: 1
  store: {memory: 256mb}
cache:
  listen: 127.0.0.1:%d
  protocol: store
"""


@dataclass(frozen=True)
class NamedServer:
    name: str
    words: list[str]

    def argv(self, port: int) -> list[str]:
        return [word.replace(PORT_PLACEHOLDER, str(port)) for word in self.words]


def named_server(text: str) -> NamedServer:
    """Parses the value of --server."""
    name, _, command = text.partition("=")
    if not name.replace("-", "").replace(".", "").isalnum() or PORT_PLACEHOLDER not in command:
        raise argparse.ArgumentTypeError(f"write NAME=COMMAND, with {PORT_PLACEHOLDER} where the command takes its port")
    if name.startswith(OWN_NAME_PREFIX):
        raise argparse.ArgumentTypeError(f"names that start with {OWN_NAME_PREFIX} belong to the measured store; choose another")
    words = shlex.split(command)
    if shutil.which(words[0]) is None:
        raise argparse.ArgumentTypeError(f"there is no program {words[0]}")
    return NamedServer(name, words)


def add_redis_store_options(parser: argparse.ArgumentParser) -> None:
    parser.set_defaults(run=compare_redis_store, ops="get,set", depths=[32])
    parser.add_argument("--keys", type=int, default=KEYS, help="number of different keys; the store has room for 1.5 million")
    parser.add_argument("--server", type=named_server, action="append", required=True, metavar="NAME=COMMAND",
                        help=f"a server with one thread that listens on 127.0.0.1:{PORT_PLACEHOLDER}; repeatable")


def compare_redis_store(options: argparse.Namespace) -> int:
    names = [server.name for server in options.server]
    if len(set(names)) != len(names):
        sys.exit("compare: each --server needs a name of its own")
    with Field(options) as field:
        for server in options.server:
            port = free_port()
            field.proxies.append(field.start(server.name, server.argv(port), options.proxy_core, port))
        for engine in options.io.split(","):
            field.proxies.append(field.start_kvferry(OWN_NAME_PREFIX + engine, engine, STORE))
        speed = Speed(field, options, "--resp", "--keys", str(options.keys))
        speed.fill_all()
        rows = speed.run_all()
    write_csv(rows, options.out)
    for name in names:
        print(f"\nDivided by {name}:\n")
        report([row for row in rows if row["system"] == name or row["system"] not in names], name)
    print(f"\nRuns: {options.out}. Medians of {options.reps}; each server on core {options.proxy_core},"
          f" the load on core {options.load_core}.")
    if any(row["refused"] or row["wrong"] or row["misses"] for row in rows):
        print("There were error replies or misses; see the file.")
        return 1
    return 0
