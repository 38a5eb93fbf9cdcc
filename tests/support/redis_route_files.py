"""Writes the YAML files of routes over Redis pools, and observes those pools."""

from support.redis import request, value_of


def config(entry: str, port: int = 0, workers: int = 1, **pools) -> str:
    """One entry of `routes` in flow style, without its address, and the caches behind it: servers, or "store"."""
    lines = ["kvferry:", "  workers: %d" % workers, "  routes:",
             "    - {listen: 127.0.0.1:%d, protocol: redis, %s}" % (port, entry)]
    for name, servers in pools.items():
        if servers == "store":
            lines.append("%s: {protocol: store}" % name)
        else:
            lines.append("%s: {protocol: redis, cache: true, timeout: 2s, backoff_max: 200ms, servers: [%s]}" % (
                name, ", ".join(each.address + ":1" for each in servers)))
    return "\n".join(lines) + "\n"


def calls_of(server, command: str) -> int:
    """How often a server has run a command."""
    with server.client() as direct:
        for line in direct.value("INFO", "commandstats").decode().splitlines():
            if line.startswith("cmdstat_%s:calls=" % command):
                return int(line.split("=")[1].split(",")[0])
    return 0


def transact(client, *commands):
    """The value of EXEC, all sent at once."""
    client.send(b"".join(request(*words) for words in [("MULTI",), *commands, ("EXEC",)]))
    client.expect(b"+OK\r\n" + b"+QUEUED\r\n" * len(commands))
    return value_of(client.receive_reply())
