"""The item size limit of a durable ring rises node by node, and meanwhile no node accepts a value that another could not store.

KVFERRY_OLD_BINARY may name release 0.3.0, whose default limit is lower.
"""

import os
from unittest import mock

import pytest

from support.faulty_ring import FaultyRing, restarted
from support.kvferry import program

LARGE = os.urandom(2_000_000)
OLD_BINARY = os.environ.get("KVFERRY_OLD_BINARY")


class LimitedRing(FaultyRing):
    store_keys = ""

    def config(self, node, **more) -> str:
        return super().config(node, **more).replace("kvferry:\n", "kvferry:\n" + self.store_keys)


@pytest.mark.parametrize("binary, store_keys", [
    pytest.param(program(), "  store: {item_size_max: 1mb}\n", id="setting"),
    pytest.param(OLD_BINARY, "", id="release",
                 marks=pytest.mark.skipif(not OLD_BINARY, reason="KVFERRY_OLD_BINARY names no earlier release"))])
def test_a_large_value_is_refused_until_every_node_takes_it(tmp_path, io, binary, store_keys):
    with LimitedRing(tmp_path, io, kind="durable-redis") as ring:
        ring.store_keys = store_keys
        with mock.patch.dict(os.environ, {"KVFERRY_BINARY": str(binary)}):
            first = ring.start_all().wait_preferred_leaders().leader()
        ring.store_keys = ""
        *earlier, last = [first, *ring.others(first)]
        for count, node in enumerate(earlier, 1):
            with restarted(ring, node):
                pass
            ring.wait(lambda: ring.wait_healthy().leader() is first, "the node with the higher limit leads")
            with ring.client(node) as client:
                for words in (("SET", "report", LARGE), ("SETRANGE", "report", len(LARGE) - 1, "x")):
                    refusal = client.value(*words)
                    assert "2000000 bytes, but on another node an item may have 1048576" in str(refusal)
                assert client.value("INCR", "visits") == count and client.value("EXISTS", "report") == 0
        with restarted(ring, last):
            pass
        with ring.wait_healthy().client(last) as client:
            assert client.value("SET", "report", LARGE) == b"OK" and client.value("WAIT", 2, 0) == 2
