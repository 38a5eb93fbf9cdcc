"""A request with noreply gets no error, which its client would take for the next reply."""

import pytest

from support.wire import storage, value_reply

REFUSED = (
    storage("set", "big", b"x" * 2_000_000, tail="noreply"),
    storage("append", "k", b"x" * 2_000_000, tail="noreply"),
    b"set k 0 0 1 noreply\r\nxyz",
    b"delete " + b"k" * 251 + b" noreply\r\n",
    b"incr " + b"k" * 251 + b" 1 noreply\r\n",
    b"incr k x noreply\r\n",
    b"touch k x noreply\r\n",
)
LISTENERS = {
    "pool": "main: {protocol: memcache, listen: '127.0.0.1:0', servers: ['%s']}\nkvferry:\n",
    "route": "main: {protocol: memcache, servers: ['%s']}\nkvferry:\n  routes:\n    - listen: 127.0.0.1:0\n"
             "      default: {allsync: {ttl: 0, children: [main]}}\n",
}


@pytest.mark.parametrize("listener", ["memcached", *LISTENERS])
def test_a_refused_request_is_silent(kvferry, memcached, wire, listener):
    server = memcached()
    if listener != "memcached":
        port = kvferry(LISTENERS[listener] % server.address + "  item_size_max: 1mb\n").port()
    client = wire(server.port if listener == "memcached" else port)
    client.ask(storage("set", "other", b"v"), b"STORED\r\n")
    for request in REFUSED:
        client.ask(request + b"get other\r\n", value_reply("other", b"v") + b"END\r\n")
