"""Nodes that run from the files of `kvferry ring init`, on loopback addresses that no other test uses."""

import os
import re
from pathlib import Path

import redis

from support.kvferry import program, run
from support.process import Process, wait_for

PATIENCE_SECONDS = 60


def trial_host(number: int) -> str:
    """`ring init` writes fixed ports, so each test process takes addresses of its own."""
    return f"127.{64 + os.getpid() // 256 % 128}.{os.getpid() % 256}.{number}"


def init_ring(out: Path, *words: object) -> str:
    done = run("ring", "init", "--out", out, *words)
    assert done.returncode == 0, done.stderr
    return done.stdout


def without_cluster_clients(out: Path) -> None:
    """Gives the files the hash of a ring that release 0.8.0 wrote without `--cluster`."""
    for file in out.glob("*/kvferry.yml"):
        file.write_text(re.sub("  cluster_listen: .*\n", "", file.read_text()).replace("hash: cluster_slot", "hash: murmur"))


def start_node(file: Path, io: str, log: str = "node.log") -> Process:
    return Process([program(), "-c", file, "--workers", 1, "--io", io], file.with_name(log))


def wait_healthy(host: str, console_port: int = 22222) -> None:
    wait_for(lambda: run("ring", "status", f"{host}:{console_port}").returncode == 0, PATIENCE_SECONDS, f"{host} is healthy")


def client_of(host: str, port: int = 8102) -> redis.Redis:
    return redis.Redis(host, port, socket_timeout=PATIENCE_SECONDS)
