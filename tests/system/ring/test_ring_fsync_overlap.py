"""A durable leader sends an entry while its own fsync runs."""

import os
import select
import time
from unittest import mock

from support.converging_ring import name_of
from support.faulty_ring import FaultyRing, frozen
from support.redis import request, value_of
from support.ring import engine_in_turn
from support.slow_disk import SlowDisk

HOLD_SECONDS = 1


def test_a_follower_stores_a_write_during_the_leaders_fsync_and_answers_after_it(tmp_path):
    with FaultyRing(tmp_path, engine_in_turn(0), kind="durable-redis") as ring:
        disks = {}
        for node in ring.nodes:
            folder = tmp_path / ("disk%d" % node.client_port)
            folder.mkdir()
            disks[node.client_port] = disk = SlowDisk(folder)
            with mock.patch.dict(os.environ, dict(setting.split("=", 1) for setting in disk.prefix[1:])):
                ring.start(node)

        def overlaps() -> bool:
            """One try can fail, because the held fsync may be that of the leader's own state."""
            leader = ring.wait_healthy().leader()
            follower, third = ring.others(leader)
            value = b"%d" % time.monotonic_ns()
            with ring.client(follower) as writer, ring.client(follower, "DC_ONE") as reader:
                # Without the third voter, no other leader can take the write over.
                with frozen(ring, third):
                    if ring.report(follower)["ranges"][0]["leader"] != name_of(leader):
                        return False
                    with disks[leader.client_port].holding("sync"):
                        writer.send(request("SET", "key", value))
                        end = time.monotonic() + HOLD_SECONDS
                        while reader.value("GET", "key") != value and time.monotonic() < end:
                            time.sleep(0.01)
                        is_stored = reader.value("GET", "key") == value
                        if select.select([writer.socket], [], [], 0.2)[0]:
                            assert value_of(writer.receive_reply()) != b"OK", "only one disk has the acknowledged write"
                            return False
                return value_of(writer.receive_reply()) == b"OK" and is_stored

        ring.wait(overlaps, "the follower has a write that is not on the leader's disk")
