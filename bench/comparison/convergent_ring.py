"""A ring of three racks over Redis servers, with the handles that the convergence benchmarks need."""

import json
import subprocess
import time
import urllib.request
from collections.abc import Callable
from typing import Any

from comparison.servers import Field, Server, free_port

RACKS = 3
VALUE_BYTES = 100
PATIENCE_SECONDS = 300
NODE = """kvferry:
  workers: {workers}
dyn_o_mite:
  datacenter: dc
  rack: rack{rack}
  tokens: '{token}'
  listen: 127.0.0.1:{port}
  dyn_listen: {host}:{peer_port}
  stats_listen: 127.0.0.1:{console}
  read_consistency: {level}
  write_consistency: {level}
  servers: ["127.0.0.1:{store}:1"]
  dyn_seeds: {seeds}
{more}"""


def wait_until(condition: Callable[[], bool], what: str) -> float:
    """Returns the seconds that passed until the condition held."""
    began = time.monotonic()
    while not condition():
        if time.monotonic() - began > PATIENCE_SECONDS:
            raise RuntimeError(f"gave up waiting until {what}")
        time.sleep(0.05)
    return time.monotonic() - began


def key_name(number: int) -> str:
    """A key of 16 bytes, as redis-benchmark names it."""
    return f"key:{number:012d}"


def load_command(port: int, test: str, requests: int, depth: int, keys: int) -> list[str]:
    return ["redis-benchmark", "-p", str(port), "-t", test, "-n", str(requests), "-P", str(depth), "-r", str(keys),
            "-d", str(VALUE_BYTES), "-q"]


class Node:
    """One node and its store. Both keep their ports when they are started again."""

    def __init__(self, ring: "Ring", number: int, rack: int, token: int) -> None:
        self.ring, self.rack, self.token = ring, rack, token
        self.name, self.host = f"{ring.name}-{number}", f"127.0.0.{number + 1}"
        self.port, self.console, self.store_port = free_port(), free_port(), free_port()
        self.process: Server = None
        self.store: Server = None

    def start_store(self) -> None:
        field = self.ring.field
        argv = ["redis-server", "--port", self.store_port, "--bind", "127.0.0.1", "--save", "", "--dir", field.folder]
        self.store = field.start(f"{self.name}-store", argv, field.options.load_core, self.store_port)

    def start(self) -> None:
        ring, field = self.ring, self.ring.field
        seeds = [f"{node.host}:{ring.peer_port}:rack{node.rack}:dc:{node.token}" for node in ring.nodes if node is not self]
        file = field.folder / f"{self.name}.yml"
        file.write_text(NODE.format(rack=self.rack, token=self.token, port=self.port, host=self.host, level=ring.level,
                                    peer_port=ring.peer_port, console=self.console, store=self.store_port, workers=ring.workers,
                                    seeds=json.dumps(seeds), more="".join(f"  {line}\n" for line in ring.keys)))
        argv = [ring.binary, "-c", file, "--io", field.options.io.split(",")[0]]
        self.process = field.start(self.name, argv, field.options.proxy_core, self.port)

    def ask(self, path: str, method: str = "GET") -> bytes:
        request = urllib.request.Request(f"http://127.0.0.1:{self.console}{path}", method=method)
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=30) as response:
            return bytes(response.read())

    def report(self) -> Any:
        return json.loads(self.ask("/convergence"))


class Ring:
    def __init__(self, field: Field, name: str, level: str, keys: list[str], binary: str = "", workers: int = 1) -> None:
        self.field, self.name, self.level, self.keys, self.workers = field, name, level, keys, workers
        self.binary, self.peer_port = binary or field.options.binary, free_port()
        self.nodes = [Node(self, number, number, 0) for number in range(RACKS)]
        for node in reversed(self.nodes):
            node.start_store()
            node.start()
        if "convergence: on" in keys:
            self.wait_serving()

    def wait_serving(self) -> None:
        def are_serving() -> bool:
            return all(member["state"] in ("serving", "left") for node in self.nodes for member in node.report()["members"])
        wait_until(are_serving, "all nodes serve")

    def fill(self, count: int, letter: str = "a") -> None:
        """Sets the first `count` keys through the first node."""
        value = letter * VALUE_BYTES
        commands = "".join(f"*3\r\n$3\r\nSET\r\n$16\r\n{key_name(number)}\r\n${VALUE_BYTES}\r\n{value}\r\n"
                           for number in range(count))
        subprocess.run(["redis-cli", "-p", str(self.nodes[0].port), "--pipe"], input=commands.encode(), check=True,
                       stdout=subprocess.DEVNULL)

    def cpu_seconds(self) -> tuple[float, float]:
        """Returns the CPU time of all nodes and that of all stores."""
        return sum(node.process.cpu_seconds() for node in self.nodes), sum(node.store.cpu_seconds() for node in self.nodes)

    def stop(self) -> None:
        for node in self.nodes:
            node.process.stop()
            node.store.stop()
