"""Writes and reloads the YAML files of routes over memcached pools."""

from support.process import wait_for


def config(entry: str, port: int = 0, workers: int = 2, **pools) -> str:
    """One entry of `routes` in flow style, without its address, and the pools behind it: ports, or "store"."""
    lines = ["kvferry:", "  workers: %d" % workers, "  routes:", "    - {listen: 127.0.0.1:%d, %s}" % (port, entry)]
    for name, servers in pools.items():
        if servers == "store":
            lines.append("%s: {protocol: store}" % name)
        else:
            lines.append("%s: {protocol: memcache, timeout: 2s, backoff_max: 200ms, servers: [%s]}" % (
                name, ", ".join("127.0.0.1:%d" % each for each in servers)))
    return "\n".join(lines) + "\n"


def reload_and_wait(proxy, text):
    before = proxy.log().count("configuration applied")
    proxy.reload(text)
    wait_for(lambda: proxy.log().count("configuration applied") > before, 5, "the log tells of the reload")
