"""One host's wrong file stops no ring. `ring status` names the mistake, and the ring is healthy after its advice."""

import shutil

import pytest

from support.converging_ring import PATIENCE_SECONDS, ConvergingRing, name_of
from support.kvferry import run
from support.redis import ReplyError
from support.ring import RingNode, engine_in_turn


class AdvisedRing(ConvergingRing):
    """A healthy ring of three with some keys. A node with the attribute `seeds` has those in its file."""

    def __init__(self, folder, kind="durable-redis", **keys):
        folder.mkdir(exist_ok=True)
        super().__init__(folder, engine_in_turn(len(folder.name)), kind=kind, **keys)
        self.values = {}

    def __enter__(self):
        try:
            self.wait_healthy()
            self.values = self.fill(self.nodes[0], 5)
        except BaseException:
            self.stop()
            raise
        return self

    def config(self, node, **more) -> str:
        members = self.nodes
        self.nodes = getattr(node, "seeds", members)
        try:
            return super().config(node, **more)
        finally:
            self.nodes = members

    def restart(self, node, **more):
        self.terminate(node)
        self.start(node, **more)

    def command(self, node, verb: str, *words):
        """Runs `kvferry ring` against the node, and returns the exit status and all output."""
        done = run("ring", *verb.split(), "127.0.0.1:%d" % node.console_port, *words, seconds=PATIENCE_SECONDS)
        return done.returncode, done.stdout + done.stderr

    def succeed(self, node, verb: str, *words) -> str:
        code, output = self.command(node, verb, *words)
        assert code == 0, output
        return output

    def wait_advice(self, node, *phrases) -> str:
        """Waits until the node's status has all the phrases, and returns it."""
        def find_status():
            status = self.command(node, "status")[1]
            return all(phrase in status for phrase in phrases) and status

        return self.wait(find_status, "the status of %s says %s" % (name_of(node), phrases))

    def wait_healthy(self):
        for node in self.running():
            self.wait(lambda at=node: self.report(at)["generation"] and self.command(at, "status")[0] == 0,
                      "the status of %s succeeds" % name_of(node))

    def check_serving(self, *nodes):
        for node in nodes:
            with self.strings(node) as client:
                self.wait(lambda: client.set("probe", b"new"), "%s acknowledges a write" % name_of(node))
                assert {key: client.get(key) for key in self.values} == self.values

    def check_mended(self):
        self.wait_healthy()
        for node in self.running():
            self.wait(lambda at=node: all("appendfsync" in notice["text"] for notice in self.report(at)["notices"]),
                      "only the notice of Redis's persistence is left")
        self.check_serving(*self.running())

    def wait_refusal(self, node, reason: str):
        def says_why():
            with self.client(node) as client:
                reply = client.value("GET", "key:1")
            return isinstance(reply, ReplyError) and "kept out of the ring, because " + reason in str(reply)

        self.wait(says_why, "%s says why it refuses requests" % name_of(node))


def test_status_names_a_setting_that_differs(tmp_path):
    with AdvisedRing(tmp_path, "embedded-redis") as ring:
        first, second, third = ring.nodes
        for key, value in (("hash", "md5"), ("hash_tag", "'{}'"), ("ordering_datacenter", "dc")):
            ring.restart(third, **{key: value})
            status = ring.wait_advice(first, "has another %s than this node" % key, "mismatched")
            assert " down" not in status and "force" not in status, status
            ring.wait_advice(third, "has another %s than this node" % key)
            ring.check_serving(first, second)
        ring.restart(third)
        ring.check_mended()


def test_n_val_in_one_file_acknowledges_no_write(tmp_path):
    with AdvisedRing(tmp_path, "embedded-redis") as ring:
        third = ring.nodes[2]
        ring.restart(third, bucket_types="[{name: order, n_val: 1}]")

        def refuses():
            with ring.client(third) as client:
                reply = client.value("SET", "order/1", "paid")
            assert isinstance(reply, ReplyError), reply
            return "differ from those of the majority" in str(reply)

        ring.wait(refuses, "the node with the wrong file says why it refuses the write")
        ring.restart(third)
        ring.check_mended()


def test_status_warns_of_dc_one_on_one_host(tmp_path):
    with AdvisedRing(tmp_path, "embedded-redis") as ring:
        first, _, third = ring.nodes
        ring.reload(third, write_consistency="DC_ONE")
        for node in (first, third):
            status = ring.wait_advice(node, "warning: %s (" % name_of(third), "has the write_consistency DC_ONE")
            assert "read_consistency" not in status
        ring.wait_healthy()
        ring.reload(third)
        ring.check_mended()


def test_a_host_with_a_mistyped_rack_does_not_join_under_that_name(tmp_path):
    with AdvisedRing(tmp_path) as ring:
        first, second, third = ring.nodes
        ring.restart(third, rack="C")
        ring.wait_advice(first, "answers as dc/C/0; correct the datacenter, rack and tokens")
        ring.wait_advice(third, "has the address or the store of dc/c/0")
        ring.succeed(first, "add --no-wait", third.seed.replace(":c:", ":C:"))
        ring.wait_advice(first, "it has the address or the store of the member dc/c/0")
        ring.check_serving(first, second)
        ring.restart(third)
        ring.wait_healthy()
        assert [member["name"] for member in ring.report(first)["members"]] == ["dc/a/0", "dc/b/0", "dc/c/0"]
        ring.check_serving(*ring.nodes)


@pytest.mark.parametrize("keys", [{}, {"version_db": 14}], ids=["same_versions", "own_versions"])
def test_a_node_leaves_the_redis_server_of_another_member_alone(tmp_path, keys):
    with AdvisedRing(tmp_path, "redis") as ring:
        first, second, third = ring.nodes
        own_store, third.store = third.store, second.store
        ring.restart(third, **keys)
        ring.wait_advice(third, "another node", "uses this server; give each node its own")
        ring.wait_advice(first, "dc/c/0 cannot use its store")
        ring.check_serving(first, second)
        ring.restart(second)
        ring.wait_state(second, "serving")
        ring.check_serving(first, second)
        assert ring.report(second)["counters"]["store_resets"] == 0
        third.store = own_store
        ring.restart(third)
        ring.check_mended()


def test_a_stopped_store_is_named_instead_of_force(tmp_path):
    with AdvisedRing(tmp_path, "redis") as ring:
        first, second, third = ring.nodes
        second.store.kill()
        ring.wait_state(second, "store_down", seen_by=[first])
        ring.terminate(third)
        assert "force" not in ring.wait_advice(first, "mend the store of " + name_of(second))
        second.store.start()
        ring.start(third)
        ring.check_mended()


def test_status_warns_of_two_nodes_on_one_memcached(tmp_path):
    with AdvisedRing(tmp_path, "memcached") as ring:
        first, second, third = ring.nodes
        assert not ring.report(first)["notices"]
        own_store, third.store = third.store, second.store
        ring.restart(third)
        status = ring.wait_advice(first, "uses the same memcached server as")
        warning, = (line for line in status.splitlines() if "same memcached" in line)
        assert name_of(second) in warning and name_of(third) in warning
        third.store = own_store
        ring.restart(third)
        ring.check_mended()


@pytest.mark.parametrize("kind", ["durable-redis", pytest.param("embedded-redis", marks=pytest.mark.slow)])
def test_a_rebuilt_host_without_seeds_does_not_serve_alone(tmp_path, kind):
    with AdvisedRing(tmp_path, kind) as ring:
        first, _, third = ring.nodes
        ring.terminate(third)
        if kind == "durable-redis":
            shutil.rmtree(third.store.path)
        third.seeds = []
        ring.start(third)
        for node in (third, first):
            ring.wait_advice(node, "its seeds name no other member, so it refuses requests; correct its seeds")
        ring.wait_refusal(third, "its seeds name no other member")
        del third.seeds
        ring.restart(third)
        ring.check_mended()


def test_a_member_with_the_seeds_of_another_ring_is_first_told_to_correct_them(tmp_path):
    with AdvisedRing(tmp_path) as ring, AdvisedRing(tmp_path / "other", "embedded-redis") as other:
        third = ring.nodes[2]
        third.seeds = other.nodes[:2]
        ring.restart(third)
        status = ring.wait_advice(third, "correct its seeds", "empty store")
        assert status.index("correct its seeds") < status.index("empty store")
        ring.wait_refusal(third, "its store and its seeds belong to different rings")
        del third.seeds
        ring.restart(third)
        ring.check_mended()
        assert ring.report(third)["counters"]["store_resets"] == 0


def test_add_takes_a_host_that_has_moved_with_its_disk_and_warns_of_a_mistyped_rack(tmp_path):
    with AdvisedRing(tmp_path) as ring:
        first, second, old = ring.nodes
        ring.take_down(old)
        ring.wait_advice(first, "replace them with 'kvferry ring add'")
        moved = ring.nodes[2] = RingNode(old.datacenter, old.rack, old.token)
        output = ring.succeed(first, "add --no-wait", RingNode("dc", "C", 0).seed)
        assert "warning: dc/C/0 is a further member, and does not replace dc/c/0, which is down" in output

        moved.store = old.store
        ring.start(moved)
        assert "warning" not in ring.succeed(first, "add", moved.seed)
        ring.wait_healthy()
        ring.check_serving(first, second, moved)


def test_force_on_a_lone_survivor_fails_and_names_the_command_that_helps(tmp_path):
    with AdvisedRing(tmp_path) as ring:
        survivor, *dead = ring.nodes
        ring.wait_stored(ring.values)
        for node in dead:
            ring.take_down(node)
        ring.wait_advice(survivor, "`kvferry ring remove --force`")
        code, output = ring.command(survivor, "force")
        assert code == 1 and "`kvferry ring remove --force`" in output, output
        for node in dead:
            ring.succeed(survivor, "remove --force --no-wait", name_of(node))
            ring.wait_state(node, "left", seen_by=[survivor])
        ring.check_serving(survivor)


def test_a_removed_node_does_not_judge_the_ring_and_can_join_again(tmp_path):
    with AdvisedRing(tmp_path) as ring:
        first, _, third = ring.nodes
        ring.take_down(third)
        ring.wait(lambda: ring.command(first, "remove --no-wait", name_of(third))[0] == 0, "the removal is accepted")
        ring.wait_state(third, "left", seen_by=ring.running())
        ring.start(third)
        status = ring.wait_advice(third, "is in state left", "'kvferry ring join'")
        assert "healthy" not in status and "LEADER" not in status, status
        ring.succeed(third, "join")
        ring.check_mended()


def test_a_restore_over_existing_keys_names_the_ring_of_a_foreign_backup(tmp_path):
    file = tmp_path / "ring.kvb"
    with AdvisedRing(tmp_path / "other", "embedded-redis") as other:
        other_id = other.report(other.nodes[0])["ring_id"]
        other.succeed(other.nodes[0], "backup", file)
        assert "warning" not in other.succeed(other.nodes[0], "restore --replace", file)
    with AdvisedRing(tmp_path, "embedded-redis") as ring:
        warning = "warning: %s is a backup of another ring, %s; this ring is %s" % (
            file, other_id, ring.report(ring.nodes[0])["ring_id"])
        for option in ("--check", "--replace"):
            assert warning in ring.succeed(ring.nodes[0], "restore " + option, file)
