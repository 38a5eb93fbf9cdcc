"""Pools with a durable store."""

from support.kvferry import Kvferry
from support.process import wait_for
from support.redis import RedisWire, request, value_of

PATIENCE_SECONDS = 60


def durable_pool(path, name: str = "data", port: int = 0, **keys) -> str:
    """The text of a pool whose items are in the directory `path`."""
    lines = ["%s:" % name, "  protocol: store", "  listen: 127.0.0.1:%d" % port, "  durable: %s" % path]
    return "\n".join(lines + ["  %s: %s" % pair for pair in keys.items()]) + "\n"


def connect(server: Kvferry, name=None) -> RedisWire:
    return RedisWire(server.port(name), seconds=PATIENCE_SECONDS)


def pipeline(client: RedisWire, commands) -> list:
    """Sends all commands, and then returns the values of their replies."""
    commands = list(commands)
    client.send(b"".join(request(*words) for words in commands))
    return [value_of(client.receive_reply()) for _ in commands]


def info(client: RedisWire) -> dict:
    return dict(line.split(":", 1) for line in client.value("INFO").decode().splitlines() if ":" in line)


def reload(server: Kvferry, config: str) -> bool:
    """Returns whether the server has applied `config`."""
    def counts():
        return server.log().count("configuration applied"), server.log().count("reload failed")
    before = counts()
    server.reload(config)
    wait_for(lambda: counts() != before, PATIENCE_SECONDS, "the reload ends")
    return counts()[0] > before[0]
