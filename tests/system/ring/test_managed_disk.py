"""A managed ring warns while its volumes still have room, and its files can take the ring back to an earlier time."""

import os
import shutil
import subprocess

import pytest

from support.managed_ring import ManagedRing

MIB = 1 << 20
METRIC = "kvferry_ring_store_lacks_disk"


def mount(node, cleanup, mib: int):
    node.data.mkdir()
    if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=%dm" % mib, "none", node.data], check=False).returncode != 0:
        pytest.skip("no file system can be mounted here")
    cleanup.add(lambda: subprocess.run(["umount", "--lazy", node.data], check=True))


def persistence(node, name: str) -> str:
    with node.store.client() as store:
        return store.value("INFO", "persistence").decode().split(name + ":")[1].split()[0]


def rewrite(ring, node) -> str:
    with node.store.client() as store:
        store.value("BGREWRITEAOF")
    ring.wait(lambda: persistence(node, "aof_rewrite_in_progress") == persistence(node, "aof_rewrite_scheduled") == "0",
              "the rewrite has ended")
    return persistence(node, "aof_last_bgrewrite_status")


def has_warning(ring, node) -> bool:
    return "\n%s 1\n" % METRIC in node.console("/metrics")


def wait_measured(ring, node):
    """Returns when the node has measured its server twice more."""
    for _ in range(2):
        items = ring.report(node)["store"]["items"]
        ring.write(node, {"marker:%d" % items: b"1"})
        ring.wait(lambda: ring.report(node)["store"]["items"] > items, "the node has measured its server")


@pytest.fixture(name="ring")
def fixture_ring(tmp_path, io, cleanup):
    ring = ManagedRing(tmp_path, io)
    for node, mib in zip(ring.nodes, (24, 200, 200)):
        node.edit("  managed:", "  managed_config: [auto-aof-rewrite-min-size 1mb]\n  managed:")
        mount(node, cleanup, mib)
    with ring:
        yield ring.start_all()


def test_the_warning_comes_while_more_space_still_helps_and_only_where_space_is_short(ring):
    small, *roomy = ring.nodes
    for step in range(12):
        ring.write(small, {"page:%d:%d" % (step, number): os.urandom(MIB // 2) for number in range(4)})
        wait_measured(ring, small)
        assert not any(has_warning(ring, node) for node in roomy)
        if has_warning(ring, small):
            break
    status = ring.status(small)
    assert 2 <= step < 11 and "lacks the disk space to rewrite" in status.stdout and "free or add at least" in status.stdout
    assert status.returncode == 0 and rewrite(ring, small) == "ok"
    subprocess.run(["mount", "-o", "remount,size=100m", small.data], check=True)
    ring.wait(lambda: not has_warning(ring, small), "the warning has ended")


def test_a_failed_rewrite_is_reported_until_one_succeeds(ring):
    small = ring.nodes[0]
    ring.write(small, {"page:%d" % number: os.urandom(MIB // 2) for number in range(8)})
    wait_measured(ring, small)
    assert rewrite(ring, small) == "ok"
    (small.data / "ballast").write_bytes(bytes(shutil.disk_usage(small.data).free - 2 * MIB))
    assert rewrite(ring, small) == "err"
    ring.wait(lambda: "has failed to rewrite" in ring.status(small).stdout, "the status warns")
    (small.data / "ballast").unlink()
    assert rewrite(ring, small) == "ok"
    ring.wait(lambda: not has_warning(ring, small), "the warning has ended")


def test_the_runbook_returns_a_managed_ring_to_an_earlier_time(tmp_path, io):
    with ManagedRing(tmp_path, io) as ring:
        values = ring.start_all().write(ring.nodes[0], {"order:%d" % number: b"paid" for number in range(50)})
        kept, *others = ring.nodes
        ring.wait_stored(values)
        kept.store.freeze()  # The copy is then like a snapshot of the volume.
        shutil.copytree(kept.data, tmp_path / "snapshot", ignore=shutil.ignore_patterns("*.sock"))
        kept.store.thaw()
        assert ring.wait_healthy().insist(others[0], "FLUSHALL") == b"OK"
        ring.write(others[0], {"later": b"1"})

        ring.shut_down(*ring.nodes)
        for node in ring.nodes:
            shutil.rmtree(node.data)
        shutil.copytree(tmp_path / "snapshot", kept.data)
        ring.start_all()

        assert all(ring.read(node, [*values, "later"]) == {**values, "later": None} for node in ring.nodes)
        ring.wait_stored({**values, "later": None})
