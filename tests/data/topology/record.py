#!/usr/bin/python3
"""Records the replies from which layouts are made, for each of Redis 7.0, Redis 8 and Valkey 9 that is on the PATH.

The cluster has two shards with a replica each and an empty primary, and slot 100 has moved to the second shard. Its nodes
announce the host name localhost. The master "main" has two replicas and two Sentinels. Each file holds one reply.
"""

import sys
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parents[1]))

from support import redis_programs  # noqa: E402
from support.process import wait_for  # noqa: E402
from support.redis_cluster import RedisCluster  # noqa: E402
from support.redis_sentinel import SentinelSetup  # noqa: E402


def save(folder: Path, name: str, node, *words):
    with node.client() as client:
        (folder / (name + ".resp")).write_bytes(client.command(*words))


def record(kind: str, folder: Path, scratch: Path):
    config = ["cluster-announce-hostname localhost"]
    with RedisCluster(scratch, 2, 1, 1, node_timeout_ms=4000, config=config, kind=kind) as cluster:
        first, second = cluster.primaries
        cluster.migrate(100, second)
        wait_for(lambda: all(len(entry) == 4 for entry in first.run("CLUSTER", "SLOTS")), 30, "the replicas are listed")
        for name in ("info", "shards", "slots", "nodes"):
            save(folder, "cluster_" + name, first, "CLUSTER", name)
    with SentinelSetup(scratch, replicas=2, sentinels=2, kind=kind) as setup:
        for name in ("master", "get-master-addr-by-name", "replicas", "sentinels"):
            file_name = "sentinel_" + name.replace("get-master-addr-by-name", "address")
            save(folder, file_name, setup.sentinels[0], "SENTINEL", name, "main")
        setup.primary().run("SET", "key", "value")
        setup.replicas()[0].wait_synced(setup.primary())
        for role, node in (("primary", setup.primary()), ("replica", setup.replicas()[0])):
            save(folder, role + "_role", node, "ROLE")
            save(folder, role + "_hello", node, "HELLO", 2)
            save(folder, role + "_replication", node, "INFO", "replication")


def main():
    for kind, name in (("reference", "redis7"), ("redis8", "redis8"), ("valkey9", "valkey9")):
        if redis_programs.program(kind):
            (HERE / name).mkdir(exist_ok=True)
            with tempfile.TemporaryDirectory() as scratch:
                record(kind, HERE / name, Path(scratch))


if __name__ == "__main__":
    main()
