"""Routine events on a ring from `ring init`. A majority of intact hosts serves without an operator, and loses nothing."""

import contextlib
import itertools
import os
import subprocess

import pytest

from support.ring_shapes import SHAPES, ShapedRing, on_shapes
from support.trial_ring import DOUBT, RECOVERY, change_attributes

FSYNC_MS = 1200
STEP_SECONDS = 2
OWN_MOUNTS = ["unshare", "--mount", *(["--map-root-user"] if os.geteuid() else [])]
DEFAULT_FSYNC, RELAXED_FSYNC = "  hint_dir:", "  durable_fsync: everysec\n  hint_dir:"


class Application:
    """Remembers what the ring has acknowledged. A deleted key has the value None."""

    def __init__(self, ring):
        self.ring, self.values = ring, {}
        self._phrases, self._known = (), set()
        self._numbers = itertools.count()

    def watch_for(self, *phrases):
        """From now on, no node may log one of the phrases."""
        self._phrases, self._known = phrases, set(self.ring.logged(*phrases))

    def check_logs(self):
        assert not set(self.ring.logged(*self._phrases)) - self._known

    def write(self, node):
        """The key expires, because only a store with such keys depends on its clock."""
        key = "order:%d" % next(self._numbers)
        self.ring.wait(lambda: self.check_logs() or self.ring.ask(node, "SET", key, "paid", "EX", 86400) == b"OK",
                       "the ring takes a write")
        self.values[key] = b"paid"

    def delete_all(self, node):
        self.ring.insist(node, "DEL", *self.values)
        self.values = dict.fromkeys(self.values)
        self.ring.wait_stored(self.values)

    def check(self):
        """Each running node of the first site takes a write, and returns all that was acknowledged. Another site may lag."""
        for node in self.ring.site():
            self.write(node)
            assert self.ring.read(node, self.values) == self.values
        self.check_logs()


def orderly_restart(ring, _application):
    node = ring.leader()
    ring.shut_down(node)
    ring.start(node)


def kill(ring, _application):
    node = ring.leader()
    ring.crash(node)
    ring.start(node)


def changed_attributes(ring, _application):
    node = ring.leader_first()[-1]
    ring.shut_down(node)
    change_attributes(node.data)
    ring.start(node)


def new_mount_namespace(ring, _application):
    """The packaged service and every container get one at each start."""
    node = ring.leader_first()[-1]
    ring.shut_down(node)
    ring.start(node, OWN_MOUNTS)


def new_mount_namespace_with_everysec(ring, application):
    node = ring.leader_first()[-1]
    node.edit(DEFAULT_FSYNC, RELAXED_FSYNC)
    for prefix in ([], OWN_MOUNTS):
        ring.shut_down(node)
        ring.start(node, prefix)
        application.check()
    node.edit(RELAXED_FSYNC, DEFAULT_FSYNC)
    ring.shut_down(node)
    ring.start(node)


def redis_restart(ring, _application):
    node = ring.leader()
    node.store.process.terminate()
    ring.start_store(node)


def redis_restart_without_keys(ring, application):
    """The node cannot tell a drained queue from a flush past the ring, so it may doubt its store, but it keeps its vote."""
    application.watch_for(RECOVERY)
    application.delete_all(ring.leader())
    redis_restart(ring, application)


def host_restart_without_keys(ring, application):
    application.watch_for(RECOVERY)
    leader, *_, node = ring.leader_first()
    application.delete_all(leader)
    ring.shut_down(node)
    ring.start(node)


def clock_steps_on_the_leader(ring, application):
    """The second step strikes whichever node leads by then. In the end both clocks are right again, for the next test."""
    stepped = []
    for seconds in (STEP_SECONDS, -STEP_SECONDS):
        stepped.append((ring.leader(), seconds))
        ring.step_clock(*stepped[-1])
        application.check()
    if stepped[0][0] is not stepped[1][0]:
        for node, seconds in stepped:
            ring.step_clock(node, -seconds)


def clock_steps_on_a_follower(ring, application):
    node = ring.leader_first()[-1]
    ring.step_clock(node, -STEP_SECONDS)
    application.check()
    ring.step_clock(node, STEP_SECONDS)


def slow_disks(ring, application):
    with ring.slow_disks():
        assert ring.ask(ring.leader_first()[-1], "SET", "slow", "paid") == b"OK"
    application.values["slow"] = b"paid"


NO_FILES = {"memory": "it has no files"}
NO_RESTART = {"memory": "a restart empties its store, which test_ring_of_caches.py covers"}
NO_SERVER = dict.fromkeys(["durable", "memory"], "it has no server")
ONLY_DURABLE = dict.fromkeys(["redis", "memory", "managed"], "it has no `durable_fsync`")
# Each event has the shapes that it leaves out. Elections take longer for a while after slow disks, so those come last.
EVENTS = {orderly_restart: NO_RESTART, kill: NO_RESTART, changed_attributes: NO_FILES, new_mount_namespace: NO_FILES,
          clock_steps_on_the_leader: {}, clock_steps_on_a_follower: {}, new_mount_namespace_with_everysec: ONLY_DURABLE,
          redis_restart: NO_SERVER, redis_restart_without_keys: NO_SERVER, host_restart_without_keys: NO_SERVER,
          slow_disks: NO_FILES}


class SharedRing:
    """Keeps a ring for the next test of the same kind, unless a test has failed on it.

    A node tolerates ten seconds of clock steps, so one ring has room for each event only once.
    """

    def __init__(self, folders):
        self._folders, self._ends = folders, contextlib.ExitStack()
        self._kind = self._application = None

    @contextlib.contextmanager
    def borrowed(self, shape, is_host_down: bool):
        if self._kind != (shape, is_host_down):
            self.close()
            ring = self._ends.enter_context(ShapedRing(self._folders.mktemp(shape.store), shape, engine=is_host_down,
                                                       fsync_ms=FSYNC_MS, has_clocks=True))
            self._application = Application(ring.start_all())
        self._kind = None
        yield self._application.ring, self._application
        self._kind = (shape, is_host_down)

    def close(self):
        self._ends.close()


@pytest.fixture(name="shared", scope="module")
def fixture_shared(tmp_path_factory):
    with contextlib.closing(SharedRing(tmp_path_factory)) as shared:
        yield shared


@pytest.mark.parametrize("shape, is_host_down, event", [
    pytest.param(shape, is_host_down, event, marks=shape.marks(**left_out),
                 id="%s-%s-%s" % (shape, "one_down" if is_host_down else "all_up", event.__name__))
    for shape in SHAPES for is_host_down in (False, True) for event, left_out in EVENTS.items()])
def test_a_majority_of_intact_hosts_serves_and_loses_nothing(shared, shape, is_host_down, event):
    if event in (new_mount_namespace, new_mount_namespace_with_everysec):
        if subprocess.run([*OWN_MOUNTS, "true"], capture_output=True, check=False).returncode != 0:
            pytest.skip("no mount namespace can be made here")
    with shared.borrowed(shape, is_host_down) as (ring, application):
        application.watch_for(RECOVERY, DOUBT)
        absent = ring.leader_first()[1:2] if is_host_down else []
        ring.crash(*absent)
        application.check()

        event(ring, application)
        application.check()

        for node in absent:
            ring.start(node)
        ring.wait_healthy()
        application.check()
        ring.wait_stored(application.values)


@on_shapes(**NO_SERVER, two_sites="if a remote node ends its doubt first, the others keep theirs until an operator decides")
def test_a_ring_whose_servers_all_restart_without_keys_becomes_healthy(tmp_path, shape):
    with ShapedRing(tmp_path, shape) as ring:
        leader = ring.start_all().leader()
        assert [ring.ask(leader, "RPUSH", "jobs", "last"), ring.ask(leader, "LPOP", "jobs")] == [1, b"last"]
        ring.wait_equal()
        for node in ring.nodes:
            node.store.process.terminate()
        for node in ring.nodes:
            ring.start_store(node)
        assert ring.insist(leader, "LLEN", "jobs") == 0
        ring.wait_healthy()

        ring.shut_down(*ring.nodes)
        ring.start_all()
        assert ring.insist(leader, "RPUSH", "jobs", "next") == 1
        assert ring.wait_equal() == {"jobs": ([b"next"], -1)}
        assert not ring.logged(RECOVERY)
