"""A real Redis Cluster on loopback, with slot migration and failover under the control of the test."""

import binascii
import itertools
import secrets
from pathlib import Path

from support import redis_programs
from support.ports import free_port
from support.process import wait_for
from support.redis_node import SETTLE_SECONDS, RedisNode

SLOT_COUNT = 16384


def slot_of(key) -> int:
    key = key if isinstance(key, bytes) else str(key).encode()
    tag, brace, _ = key.partition(b"{")[2].partition(b"}")
    return binascii.crc_hqx(tag if tag and brace else key, 0) % SLOT_COUNT


class ClusterNode(RedisNode):
    starts_at_once = False

    def __init__(self, folder: Path, config=(), **options):
        self.bus_port = free_port()
        super().__init__(folder, ["cluster-enabled yes", "cluster-port %d" % self.bus_port, *config], **options)
        self.id = secrets.token_hex(20)

    def line(self, primary=None, epoch=0, slots="") -> str:
        """Returns its line of a nodes.conf."""
        role = "master -" if primary is None else "slave " + primary.id
        # Newer servers group CLUSTER SHARDS by this id.
        shard = ",,shard-id=" + (primary or self).id if redis_programs.version_of(self._program) >= (7, 2) else ""
        return ("%s %s@%d%s %s 0 0 %d connected %s" % (self.id, self.address, self.bus_port, shard, role, epoch, slots)).strip()

    def start_knowing(self, lines: list, epoch: int):
        """Starts it with a prepared nodes.conf, which takes much less time than learning the cluster by gossip."""
        def marked(line):
            node_id, address, rest = line.split(" ", 2)
            return " ".join([node_id, address, "myself," + rest]) if node_id == self.id else line
        variables = "vars currentEpoch %d lastVoteEpoch 0\n" % epoch
        (self.folder / "nodes.conf").write_text("\n".join([*map(marked, lines), variables]))
        self.start()

    def view(self) -> dict:
        """Maps the id of each node that it knows to the words of that node's line in CLUSTER NODES."""
        lines = [line.split() for line in self.run("CLUSTER", "NODES").decode().splitlines()]
        return {words[0]: words for words in lines if "handshake" not in words[2]}

    def owners(self) -> list:
        """Returns the first slot, last slot and primary's id of each range, as this node sees them."""
        return sorted((entry[0], entry[1], entry[2][2].decode()) for entry in self.run("CLUSTER", "SLOTS"))


class RedisCluster:
    """`primaries` shards with equal slot ranges and `replicas` replicas each, and `empty` primaries without slots.

    It is a context manager. `options` are those of RedisNode: password, tls, kind. `config` holds lines for every node, such as
    "user app on >secret ~* &* +@all". Nodes fail over by themselves only after `node_timeout_ms`; promote() does it at once.
    A new primary refuses commands for two seconds, so share a cluster between tests.
    """

    def __init__(self, folder: Path, primaries=3, replicas=0, empty=0, node_timeout_ms=15000, config=(), **options):
        self._folder, self._options = folder, options
        # A replica that has received nothing yet is reported as loading, so the primaries ping their replicas often.
        self._config = ["cluster-node-timeout %d" % node_timeout_ms, "cluster-require-full-coverage no",
                        "cluster-allow-replica-migration no", "cluster-replica-validity-factor 0",
                        "repl-ping-replica-period 1", *config]
        self.nodes = []
        try:
            self._create(primaries, replicas, empty)
        except BaseException:
            self.stop()
            raise

    def _create(self, primaries, replicas, empty):
        owners = [self._new_node() for _ in range(primaries)]
        pairs = [(self._new_node(), primary) for _ in range(replicas) for primary in owners]
        lines = [node.line(epoch=number + 1, slots="%d-%d" % (number * SLOT_COUNT // primaries,
                                                              (number + 1) * SLOT_COUNT // primaries - 1))
                 for number, node in enumerate(owners)]
        lines += [replica.line(primary) for replica, primary in pairs]
        lines += [self._new_node().line(epoch=primaries + number + 1) for number in range(empty)]
        for node in self.nodes:
            node.start_knowing(lines, primaries + empty)
        for replica, primary in pairs:
            replica.wait_synced(primary)
        self.wait_settled()

    def _new_node(self) -> ClusterNode:
        self.nodes.append(ClusterNode(self._folder, self._config, **self._options))
        return self.nodes[-1]

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stop()

    def stop(self):
        for node in self.nodes:
            node.stop()

    def running(self) -> list:
        return [node for node in self.nodes if node.is_running()]

    @property
    def seeds(self) -> list:
        """The addresses of all nodes."""
        return [node.address for node in self.nodes]

    def _node(self, node_id: str) -> ClusterNode:
        return next(node for node in self.nodes if node.id == node_id)

    @property
    def primaries(self) -> list:
        """The current owners of slots, in the order of their first slots."""
        return list(dict.fromkeys(self._node(owner) for _, _, owner in self.running()[0].owners()))

    @property
    def empty_primaries(self) -> list:
        owners = self.primaries
        return [node for node in self.running() if node not in owners and node.is_primary()]

    def replicas_of(self, primary) -> list:
        return [node for node in self.running() if node.view()[node.id][3] == primary.id]

    def owner_of_slot(self, slot: int) -> ClusterNode:
        return next(self._node(owner) for first, last, owner in self.running()[0].owners() if first <= slot <= last)

    def owner_of(self, key) -> ClusterNode:
        return self.owner_of_slot(slot_of(key))

    def key_on(self, primary, prefix="key") -> str:
        """Returns a key that starts with `prefix` and belongs to `primary`."""
        ranges = [(first, last) for first, last, owner in self.running()[0].owners() if owner == primary.id]
        assert ranges, "%s owns no slot" % primary
        keys = ("%s%d" % (prefix, number) for number in itertools.count())
        return next(key for key in keys if any(first <= slot_of(key) <= last for first, last in ranges))

    def flush(self):
        for primary in self.primaries:
            primary.run("FLUSHALL")

    def wait_settled(self):
        """Returns when all running nodes serve commands and agree on the owners of the slots."""
        def is_settled():
            nodes = self.running()
            return (all(node.info("CLUSTER", "INFO")["cluster_state"] == "ok" for node in nodes)
                    and len({tuple(node.owners()) for node in nodes}) == 1)
        wait_for(is_settled, SETTLE_SECONDS, "the cluster has settled")

    def add_node(self, replica_of=None) -> ClusterNode:
        """Adds an empty primary, or a replica."""
        others = self.running()
        others[0].run("CLUSTER", "SAVECONFIG")
        saved = (others[0].folder / "nodes.conf").read_text().replace("myself,", "").splitlines()
        lines = [line.partition(" [")[0] for line in saved if not line.startswith("vars ") and "handshake" not in line]
        epoch = int(others[0].info("CLUSTER", "INFO")["cluster_current_epoch"])
        node = self._new_node()
        node.start_knowing([*lines, node.line(replica_of)], epoch)
        for other in others:
            node.run("CLUSTER", "MEET", "127.0.0.1", other.port, other.bus_port)
            other.run("CLUSTER", "MEET", "127.0.0.1", node.port, node.bus_port)
        for other in others:
            wait_for(lambda o=other: node.id in o.view(), SETTLE_SECONDS, "%s knows %s" % (other, node))
        if replica_of is not None:
            node.wait_synced(replica_of)
        self.wait_settled()
        return node

    def remove_node(self, node):
        """Stops a node that owns no slots, and makes the others forget it."""
        node.stop()
        self.nodes.remove(node)
        for other in self.running():
            other.value("CLUSTER", "FORGET", node.id)  # Newer servers pass this on, so the node may be unknown already.

    def begin_migration(self, slot: int, target) -> "Migration":
        return Migration(self, slot, target)

    def migrate(self, slot: int, target):
        """Moves a slot with all its keys."""
        self.begin_migration(slot, target).finish()

    def promote(self, replica):
        """Makes a replica the primary of its shard: by agreement if the primary runs, and else by takeover."""
        primary = self._node(replica.view()[replica.id][3])

        def has_taken_over():
            if replica.is_primary():
                return True
            replica.value("CLUSTER", "FAILOVER", *(() if primary.is_running() else ("TAKEOVER",)))
            try:
                return wait_for(replica.is_primary, 6, "the failover ends")
            except AssertionError:
                return False  # A manual failover is given up after five seconds.
        wait_for(has_taken_over, SETTLE_SECONDS, "%s is a primary" % replica)
        self.wait_settled()
        if primary.is_running():
            primary.wait_synced(replica)


class Migration:
    """A slot between two primaries. From the start, the source answers ASK for the keys that it does not have."""

    def __init__(self, cluster: RedisCluster, slot: int, target):
        self._cluster, self.slot, self.source, self.target = cluster, slot, cluster.owner_of_slot(slot), target
        target.run("CLUSTER", "SETSLOT", slot, "IMPORTING", self.source.id)
        self.source.run("CLUSTER", "SETSLOT", slot, "MIGRATING", target.id)

    def move(self, *keys):
        """Moves the given keys, or else all that the source still has."""
        login = ("AUTH", self.target.password) if self.target.password else ()
        while batch := keys or self.source.run("CLUSTER", "GETKEYSINSLOT", self.slot, 1000):
            self.source.run("MIGRATE", "127.0.0.1", self.target.port, "", 0, 30000, "REPLACE", *login, "KEYS", *batch)
            if keys:
                return

    def finish(self):
        """Moves the remaining keys and hands the slot over. The source answers MOVED from then on."""
        self.move()
        others = [node for node in self._cluster.running() if node not in (self.target, self.source) and node.is_primary()]
        self.target.run("CLUSTER", "SETSLOT", self.slot, "NODE", self.target.id)
        for node in (self.source, *others):
            node.value("CLUSTER", "SETSLOT", self.slot, "NODE", self.target.id)
        # Without this, a target whose epoch only seemed to be the highest could lose the slot again.
        self.target.run("CLUSTER", "BUMPEPOCH")

    def cancel(self):
        """Ends a migration that has moved no key."""
        for node in (self.source, self.target):
            node.run("CLUSTER", "SETSLOT", self.slot, "STABLE")
