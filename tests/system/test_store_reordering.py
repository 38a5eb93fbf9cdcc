"""A route may send a client's first request last. The stores that queue each client's requests must still answer."""

import pytest

from support import flash
from support.durable import PATIENCE_SECONDS, durable_pool
from support.kvferry import store
from support.wire import storage, value_reply

VALUE = bytes(range(256)) * 9000  # A session pauses a reply of this size until its turn has come.
PROCESS = """frozen: {servers: ["127.0.0.1:%d:1"], timeout: 200ms}
kvferry:
  store: {item_size_max: 4mb%s}
  routes:
   - {listen: 127.0.0.1:0, name: front, default: data, map: {late: {failover: {children: [frozen, data]}}}}
"""


@pytest.mark.parametrize("kind", ["durable", "flash"])
def test_a_delayed_request_passes_the_paused_replies_that_wait_for_it(kvferry, memcached, wire, tmp_path, kind):
    frozen = memcached()
    frozen.freeze()
    pool = durable_pool(tmp_path / "data") if kind == "durable" else store("data")
    tier = ", flash: " + flash.mapping(tmp_path, page_size="4mb", write_buffer_size="4mb") if kind == "flash" else ""
    server = kvferry(pool + PROCESS % (frozen.port, tier))
    ports = dict(server.listeners())
    routed = wire(ports.pop("front"), seconds=PATIENCE_SECONDS)
    direct = wire(*ports.values(), seconds=PATIENCE_SECONDS)
    direct.ask(storage("set", "big", VALUE) + storage("set", "late/key", b"v"), b"STORED\r\n" * 2)
    routed.ask(b"get late/key\r\n" + b"get big\r\n" * 5,
               value_reply("late/key", b"v") + b"END\r\n" + (value_reply("big", VALUE) + b"END\r\n") * 5)
    frozen.kill()
