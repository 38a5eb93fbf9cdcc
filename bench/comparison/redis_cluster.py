"""A Redis Cluster pool beside a static pool of as many servers, and beside other cluster proxies."""

import argparse
import json
import subprocess
import time

from comparison.redis_stores import named_server
from comparison.servers import Field, Server, free_port
from comparison.speed import Speed, conclude, report

PRIMARY_COUNT = 3
SLOT_COUNT = 16384
SETTLE_SECONDS = 60
SEED_PLACEHOLDER = "{seed}"
STATIC_NAME = "kvferry-static"
POOL = """kvferry:
  workers: 1
bench:
  listen: 127.0.0.1:%d
  protocol: {protocol}
  servers: {servers}
"""


def add_redis_cluster_options(parser: argparse.ArgumentParser) -> None:
    parser.set_defaults(run=compare_redis_cluster, ops="get,set,mget", reference=STATIC_NAME)
    parser.add_argument("--proxy", type=named_server, action="append", default=[], metavar="NAME=COMMAND",
                        help=f"another proxy with one thread that listens on 127.0.0.1:{{port}} and finds the cluster at "
                             f"{SEED_PLACEHOLDER}; repeatable")


def ask(server: Server, *words: object) -> str:
    argv = ["redis-cli", "-p", str(server.port), *map(str, words)]
    return subprocess.run(argv, check=True, capture_output=True, text=True, timeout=SETTLE_SECONDS).stdout


def wait_until_replies(server: Server, words: list[str], expected: str) -> None:
    deadline = time.monotonic() + SETTLE_SECONDS
    while expected not in (reply := ask(server, *words)):
        if time.monotonic() > deadline:
            raise RuntimeError(f"{server.name} still answers {' '.join(words)} with: {reply}")
        time.sleep(0.1)


def start_cluster(field: Field) -> list[Server]:
    nodes: list[Server] = []
    for number in range(PRIMARY_COUNT):
        port, bus_port = free_port(), free_port()
        argv = ["redis-server", "--port", port, "--bind", "127.0.0.1", "--save", "", "--dir", field.folder,
                "--cluster-enabled", "yes", "--cluster-port", bus_port, "--cluster-config-file", f"nodes{number}.conf"]
        node = field.start(f"node{number}", argv, field.options.load_core, port)
        ask(node, "CLUSTER", "ADDSLOTSRANGE", number * SLOT_COUNT // PRIMARY_COUNT,
            (number + 1) * SLOT_COUNT // PRIMARY_COUNT - 1)
        for earlier in nodes:
            ask(earlier, "CLUSTER", "MEET", "127.0.0.1", port, bus_port)
        nodes.append(node)
    for node in nodes:
        wait_until_replies(node, ["CLUSTER", "INFO"], "cluster_state:ok")
    return nodes


def start_pool(field: Field, name: str, protocol: str, servers: list[Server]) -> Server:
    text = POOL.format(protocol=protocol, servers=json.dumps([f"127.0.0.1:{server.port}" for server in servers]))
    return field.start_kvferry(name, field.options.io.split(",")[0], text)


def compare_redis_cluster(options: argparse.Namespace) -> int:
    with Field(options) as field:
        plain = [field.start_redis(f"redis{number}", options.load_core) for number in range(PRIMARY_COUNT)]
        nodes = start_cluster(field)
        field.proxies += [start_pool(field, STATIC_NAME, "redis", plain),
                          start_pool(field, "kvferry-cluster", "redis_cluster", nodes)]
        for proxy in options.proxy:
            port = free_port()
            argv = [word.replace(SEED_PLACEHOLDER, f"127.0.0.1:{nodes[0].port}") for word in proxy.argv(port)]
            field.proxies.append(field.start(proxy.name, argv, options.proxy_core, port))
        for server in field.proxies:
            wait_until_replies(server, ["MSET", "a", "1", "b", "1", "c", "1"], "OK")  # These keys are on three nodes.
        speed = Speed(field, options, "--resp")
        speed.fill_all()
        rows = speed.run_all()
    for proxy in options.proxy:
        print(f"\nDivided by {proxy.name}:\n")
        report([row for row in rows if row["system"] in (proxy.name, "kvferry-cluster")], proxy.name)
    print(f"\nDivided by {STATIC_NAME}:\n")
    return int(conclude(rows, options))
