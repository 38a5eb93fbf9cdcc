"""A route may send a client's first request last. The stores that queue each client's requests must still answer."""

import pytest

from support import flash
from support.durable import PATIENCE_SECONDS, durable_pool, pipeline, reload
from support.kvferry import store
from support.process import wait_idle
from support.redis import request, value_of
from support.wire import storage, value_reply

VALUE = bytes(range(256)) * 9000  # A session pauses a reply of this size until its turn has come.
FAILOVER = """  routes:
   - {listen: 127.0.0.1:0, name: front, default: data, map: {late: {failover: {children: [frozen, data], same_data: true}}}}
frozen: {servers: ["127.0.0.1:%d:1"], timeout: 200ms}
"""
RENAMING = """  routes:
   - {listen: 127.0.0.1:0, name: front, protocol: redis, default: data,
      map: {"late:": {failover: {children: [frozen, {rename: {child: data, from: "late:", to: "new:"}}], same_data: true}}}}
frozen: {servers: ["127.0.0.1:%d:1"], redis: true, timeout: 200ms}
"""


def stores(kind: str, folder) -> str:
    """Returns a file with the pool `data`, which ends in the section `kvferry`."""
    pool = durable_pool(folder / "data") if kind == "durable" else store("data")
    tier = ", flash: " + flash.mapping(folder, page_size="4mb", write_buffer_size="4mb") if kind == "flash" else ""
    return pool + "kvferry:\n  store: {item_size_max: 4mb%s}\n" % tier


@pytest.mark.parametrize("kind", ["durable", "flash"])
def test_a_delayed_request_passes_the_paused_replies_that_wait_for_it(kvferry, memcached, wire, tmp_path, kind):
    frozen = memcached()
    frozen.freeze()
    server = kvferry(stores(kind, tmp_path) + FAILOVER % frozen.port)
    ports = dict(server.listeners())
    routed = wire(ports.pop("front"), seconds=PATIENCE_SECONDS)
    direct = wire(*ports.values(), seconds=PATIENCE_SECONDS)
    direct.ask(storage("set", "big", VALUE) + storage("set", "late/key", b"v"), b"STORED\r\n" * 2)
    routed.ask(b"get late/key\r\n" + b"get big\r\n" * 5,
               value_reply("late/key", b"v") + b"END\r\n" + (value_reply("big", VALUE) + b"END\r\n") * 5)
    frozen.kill()


@pytest.mark.parametrize("kind", ["durable", "flash"])
def test_a_delayed_request_passes_after_a_route_has_renamed_its_key(kvferry, redis_server, redis_wire, tmp_path, kind):
    frozen = redis_server()
    frozen.freeze()
    server = kvferry(stores(kind, tmp_path) + RENAMING % frozen.port)
    routed = redis_wire(server.port("front"), seconds=PATIENCE_SECONDS)
    assert routed.value("MSET", "big", VALUE, "new:key", "v") == b"OK"
    assert pipeline(routed, [("GET", "late:key")] + [("GET", "big")] * 5) == [b"v"] + [VALUE] * 5


@pytest.mark.parametrize("kind", ["durable", "flash"])
@pytest.mark.parametrize("event", ["the client leaves", "a reload"])
def test_the_wait_for_a_delayed_request_survives(kvferry, redis_server, redis_wire, tmp_path, kind, event):
    frozen = redis_server()
    frozen.freeze()
    config = stores(kind, tmp_path) + RENAMING.replace("200ms", "60s") % frozen.port
    server = kvferry(config)
    routed, other = (redis_wire(server.port("front"), seconds=PATIENCE_SECONDS) for _ in range(2))
    assert routed.value("MSET", "big", VALUE, "new:key", "v") == b"OK"
    routed.send(request("GET", "late:key") + request("GET", "big") * 5)
    wait_idle(server)
    if event == "a reload":
        assert reload(server, config.replace("default: data", "default: {failover: {children: [data, frozen], same_data: true}}"))
    else:
        routed.close()
    frozen.kill()  # The route now sends the first request to the store.
    if event == "a reload":
        assert [value_of(routed.receive_reply()) for _ in range(6)] == [b"v"] + [VALUE] * 5
    assert other.value("GET", "big") == VALUE
