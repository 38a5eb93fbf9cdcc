"""Real primaries and replicas on loopback, with the Sentinels that monitor them."""

from pathlib import Path

from support.process import wait_for
from support.redis import ReplyError
from support.redis_node import SETTLE_SECONDS, RedisNode


def _fields(entry: list) -> dict:
    return {name.decode(): value.decode() for name, value in zip(entry[::2], entry[1::2])}


class Sentinel(RedisNode):
    """redis-sentinel is another name for redis-server with this argument, so each installed server can be a Sentinel."""

    mode_arguments = ("--sentinel",)
    data_config = ()

    def master(self, name: str) -> dict:
        return _fields(self.run("SENTINEL", "MASTER", name))

    def replicas(self, name: str) -> list:
        return [_fields(entry) for entry in self.run("SENTINEL", "REPLICAS", name)]

    def primary_port(self, name: str) -> int:
        return int(self.run("SENTINEL", "GET-MASTER-ADDR-BY-NAME", name)[1])


class SentinelSetup:
    """A primary with `replicas` replicas for each name in `masters`, and `sentinels` Sentinels that monitor them all.

    It is a context manager. `password` protects the servers and `sentinel_password` the Sentinels. `config` and
    `sentinel_config` hold further lines for them, and `options` are those of RedisNode: tls, kind. The Sentinels fail over by
    themselves only after `down_after_ms`; failover() does it at once.
    """

    def __init__(self, folder: Path, masters=("main",), replicas=1, sentinels=1, down_after_ms=15000, password="",
                 sentinel_password="", config=(), sentinel_config=(), **options):
        self.masters = list(masters)
        self.servers = {name: [] for name in masters}  # The first of each is the primary at the start.
        self.sentinels = []
        try:
            lines = []
            for name, group in self.servers.items():
                for _ in range(1 + replicas):
                    group.append(RedisNode(folder, config, password, **options))
                for replica in group[1:]:
                    replica.follow(group[0])
                lines += ["sentinel monitor %s 127.0.0.1 %d %d" % (name, group[0].port, sentinels // 2 + 1),
                          "sentinel down-after-milliseconds %s %d" % (name, down_after_ms),
                          "sentinel failover-timeout %s 10000" % name]
                lines += ["sentinel auth-pass %s %s" % (name, password)] * bool(password)
            for _ in range(sentinels):
                self.sentinels.append(Sentinel(folder, [*lines, *sentinel_config], sentinel_password, **options))
                # The default periods of up to ten seconds would make every failover slow.
                self.sentinels[-1].run("SENTINEL", "DEBUG", "INFO-PERIOD", 200, "PUBLISH-PERIOD", 200, "PING-PERIOD", 200)
            for name in masters:
                self.wait_settled(name)
        except BaseException:
            self.stop()
            raise

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stop()

    def stop(self):
        for node in self.sentinels + [server for group in self.servers.values() for server in group]:
            node.stop()

    @property
    def addresses(self) -> list:
        """The addresses of the Sentinels."""
        return [sentinel.address for sentinel in self.sentinels]

    def running_sentinels(self) -> list:
        return [sentinel for sentinel in self.sentinels if sentinel.is_running()]

    def primary(self, name="") -> RedisNode:
        """The primary that the first running Sentinel reports. The default name is that of the first master."""
        name = name or self.masters[0]
        port = self.running_sentinels()[0].primary_port(name)
        return next(server for server in self.servers[name] if server.port == port)

    def replicas(self, name="") -> list:
        """The other servers of that master that are running."""
        primary = self.primary(name)
        return [server for server in self.servers[name or self.masters[0]] if server is not primary and server.is_running()]

    def wait_settled(self, name=""):
        """Returns when every running server has its role, and the running Sentinels know that and each other."""
        name = name or self.masters[0]

        def is_settled():
            primary, replicas, sentinels = self.primary(name), self.replicas(name), self.running_sentinels()
            for sentinel in sentinels:
                master = sentinel.master(name)
                usable = {int(entry["port"]) for entry in sentinel.replicas(name)
                          if entry["flags"] == "slave" and entry["master-link-status"] == "ok"}
                if (int(master["port"]) != primary.port or master["flags"] != "master"
                        or int(master["num-other-sentinels"]) < len(sentinels) - 1
                        or not usable >= {replica.port for replica in replicas}):
                    return False
            return all(replica.follows(primary) for replica in replicas)
        wait_for(is_settled, SETTLE_SECONDS, "the Sentinels agree on %s" % name)

    def begin_failover(self, name=""):
        """Asks the first running Sentinel for a failover, and does not wait for it."""
        sentinel = self.running_sentinels()[0]
        wait_for(lambda: not isinstance(sentinel.value("SENTINEL", "FAILOVER", name or self.masters[0]), ReplyError),
                 SETTLE_SECONDS, "the Sentinel starts a failover")

    def failover(self, name="") -> RedisNode:
        """Fails over, and returns the new primary once every running Sentinel has announced +switch-master.

        The old primary still accepts writes for several seconds, as in production. demote() ends that.
        """
        name = name or self.masters[0]
        old = self.primary(name)
        self.begin_failover(name)
        wait_for(lambda: all(int(sentinel.master(name)["port"]) != old.port for sentinel in self.running_sentinels()),
                 SETTLE_SECONDS, "the Sentinels switch %s" % name)
        return self.primary(name)

    def demote(self, name=""):
        """Turns former primaries into replicas without waiting for the Sentinels to do it."""
        primary = self.primary(name)
        for server in self.replicas(name):
            server.follow(primary)
        self.wait_settled(name)
