"""`ring status` names a node that a change has missed, and one that is about to run out of memory."""

import json
import shlex
import shutil

from support.converging_ring import PATIENCE_SECONDS
from support.kvferry import run
from support.managed_ring import ManagedRing
from support.mounts import with_folders
from support.pod_cluster import Cluster
from support.process import wait_for
from support.trial_node import client_of, init_ring, start_node, trial_host, wait_healthy

MIB = 1 << 20
LIBRARY = "#!lua name=%s\nredis.register_function('%s', function() return '%s' end)"


class Trial:
    """Three nodes that run from one directory of `ring init`."""

    def __init__(self, folder, io, cleanup, *options, store="durable"):
        self.folder, self.io, self.cleanup, self.nodes = folder / "ring", io, cleanup, {}
        self.hosts = [trial_host(number) for number in (11, 12, 13)]
        init_ring(self.folder, "--store", store, *options, *(f"{host}:{rack}:dc1" for host, rack in zip(self.hosts, "abc")))
        for host in self.hosts:
            self.start(host)
        for host in self.hosts:
            wait_healthy(host)

    def start(self, host):
        if host in self.nodes:
            assert self.nodes[host].terminate() == 0
        self.nodes[host] = start_node(self.folder / host / "kvferry.yml", self.io)
        self.cleanup.add(self.nodes[host].terminate)

    def status(self, host) -> str:
        return run("ring", "status", host + ":22222").stdout

    def wait_warnings(self, *texts):
        """Waits until each node's status has one warning for each text, and no other."""
        def has_them(host):
            lines = [line for line in self.status(host).splitlines() if line.startswith("warning:")]
            return len(lines) == len(texts) and all(any(name in line and text in line for line in lines) for name, text in texts)
        wait_for(lambda: all(map(has_them, self.hosts)), PATIENCE_SECONDS, f"all nodes warn of {texts}")


def test_every_status_names_a_node_with_older_settings_or_other_passwords(tmp_path, io, cleanup):
    ring = Trial(tmp_path, io, cleanup, "--tls", "--passwords")
    ring.wait_warnings()
    *first, last = ring.hosts
    for host in ring.hosts:
        (ring.folder / host / "app.pw").write_text("the-new-password\n")
    for host in first:
        assert run("reload", ring.nodes[host].pid).returncode == 0
    ring.wait_warnings(("dc1/c/0", "older settings"), ("dc1/c/0", "other users or passwords"))
    assert f"{last}/app.pw" in ring.status(last)
    assert run("reload", ring.nodes[last].pid).returncode == 0
    ring.wait_warnings()

    file = ring.folder / last / "kvferry.yml"
    text = file.read_text()
    file.write_text(text.replace("ring:\n", "ring:\n  timeout: 900\n", 1))
    assert run("reload", ring.nodes[last].pid).returncode == 4
    ring.wait_warnings(("dc1/c/0", "older settings"))
    file.write_text(text)
    ring.wait_warnings()


def test_a_node_that_fails_every_handshake_suspects_its_own_certificate(tmp_path, io, cleanup):
    ring = Trial(tmp_path, io, cleanup, "--tls")
    *good, odd = ring.hosts
    init_ring(tmp_path / "other", "--from", ring.folder, "--new-authority")
    for name in ("ca.crt", "node.crt", "node.key"):
        shutil.copy(tmp_path / "other" / odd / name, ring.folder / odd)
    ring.start(odd)

    def has_started():
        status = ring.status(odd)
        assert "force" not in status, status
        return "is in state serving" in status
    wait_for(has_started, PATIENCE_SECONDS, "the node has started")
    for host, text in ((odd, "its own certificate"), (good[0], "fails the TLS handshake with this node")):
        # A node that is starting gives no advice about its peers yet.
        status = wait_for(lambda: text in (found := ring.status(host)) and "is in state starting" not in found and found,
                          PATIENCE_SECONDS, "status names the cause")
        advice = status.partition("\nnext:")[2]
        assert f"on {odd}" in advice and not any(each in advice for each in good), status


def test_status_waits_for_a_node_to_start_and_gives_up_with_its_report(tmp_path, io, cleanup):
    ring = Trial(tmp_path, io, cleanup)
    first, _, last = ring.hosts
    assert ring.nodes[last].terminate() == 0
    wait_for(lambda: "down" in ring.status(first), PATIENCE_SECONDS, "the node is down")
    assert [run("ring", "status", "--wait", 1, host + ":22222").returncode for host in (first, last)] == [1, 3]
    assert run("ring", "status", "--wait", "1s").returncode == 2
    ring.start(last)
    assert run("ring", "status", "--wait", PATIENCE_SECONDS, last + ":22222", seconds=2 * PATIENCE_SECONDS).returncode == 0


def test_status_from_another_host_says_that_the_console_listens_on_loopback(tmp_path, cleanup):
    workstation, host, *_ = Cluster(tmp_path, cleanup).hosts
    with workstation.entered():
        assert "only on loopback" in run("ring", "status", host.address + ":22222").stderr
        assert "check that the node is running" in run("ring", "status").stderr


def test_a_restore_replaces_a_renamed_library_and_a_backup_has_an_age(tmp_path, io, cleanup):
    def backup_age():
        return json.loads(run("ring", "status", "--wait", 60, "--json", console, seconds=90).stdout)["backup_age_seconds"]

    ring = Trial(tmp_path, io, cleanup, store="managed")
    client, console = client_of(ring.hosts[0]), ring.hosts[0] + ":22222"
    client.set("order", "paid")
    client.execute_command("FUNCTION", "LOAD", LIBRARY % ("orders", "refund", "old"))
    assert run("ring", "backup", console, tmp_path / "none/ring.kvb").returncode == 1 and backup_age() is None
    assert run("ring", "backup", console, tmp_path / "ring.kvb").returncode == 0
    age = backup_age()

    client.execute_command("FUNCTION", "DELETE", "orders")
    for library in (("orders_v2", "REFUND", "new"), ("other", "count", "kept")):
        client.execute_command("FUNCTION", "LOAD", LIBRARY % library)
    client.flushall()
    done = run("ring", "restore", console, tmp_path / "ring.kvb")
    assert done.returncode == 0 and done.stdout.count("was deleted") == 1 and "'orders_v2' was deleted" in done.stdout, done
    for each in map(client_of, ring.hosts):
        assert [each.get("order"), each.fcall("refund", 0), each.fcall("count", 0)] == [b"paid", b"old", b"kept"]
    ring.start(ring.hosts[0])
    assert backup_age() > age


def test_a_reload_gives_a_full_ring_more_memory(tmp_path, io):
    with ManagedRing(tmp_path, io) as ring:
        for node in ring.nodes:
            node.edit("  managed:", "  managed_config: [maxmemory 8mb]\n  managed:")
        first = ring.start_all().nodes[0]
        assert any("OOM" in str(ring.ask(first, "SET", number, bytes(100_000))) for number in range(200))
        for node in ring.nodes:
            node.edit("8mb", "64mb")
            assert run("reload", node.server.process.pid).returncode == 0
        ring.wait_stored(ring.write(first, {"more:%d" % number: bytes(100_000) for number in range(100)}))
        ring.wait_healthy()


def test_only_the_node_whose_container_is_nearly_full_warns(tmp_path, io):
    def use(mib: int):
        for name in ("memory.current", "memory/memory.usage_in_bytes"):
            (group / "new").write_text(str(mib * MIB))
            (group / "new").replace(group / name)

    def warns(node) -> bool:
        return "\nkvferry_ring_store_lacks_memory 1\n" in node.console("/metrics")

    group = tmp_path / "cgroup"
    (group / "memory").mkdir(parents=True)
    for name in ("memory.max", "memory/memory.limit_in_bytes"):
        (group / name).write_text(str(256 * MIB))
    use(100)
    with ManagedRing(tmp_path, io) as ring:
        small, *roomy = ring.nodes
        ring.start(small, prefix=with_folders({"/sys/fs/cgroup": group}, []))
        ring.start_all(roomy).wait_healthy()
        assert not warns(small)
        use(200)
        ring.wait(lambda: warns(small), "the node warns")
        assert "has only 56.0 MiB of memory left" in ring.status(small).stdout and not any(map(warns, roomy))
        use(100)
        ring.wait(lambda: not warns(small), "the warning ends")


def test_status_leads_out_of_a_snapshot_from_before_a_replacement(tmp_path, io, cleanup):
    ring = Trial(tmp_path, io, cleanup, store="managed")
    first, second, old = ring.hosts
    client_of(first).set("order", "paid")
    wait_for(lambda: ring.status(first).count("(0)") == 2, PATIENCE_SECONDS, "all replicas have the key")
    assert ring.nodes[first].terminate() == 0
    shutil.copytree(ring.folder / first / "data", tmp_path / "snapshot")
    ring.start(first)
    wait_healthy(first)
    assert ring.nodes.pop(old).terminate() == 0
    ring.hosts[2] = new = trial_host(14)
    assert run("ring", "init", "--update", ring.folder, "--remove", old, new + ":c:dc1").returncode == 0
    ring.start(new)
    assert run("ring", "add", first + ":22222", new, seconds=PATIENCE_SECONDS).returncode == 0
    wait_healthy(first)
    client_of(first).flushall()

    for host in ring.hosts:
        assert ring.nodes.pop(host).terminate() == 0
        shutil.rmtree(ring.folder / host / "data")
    shutil.copytree(tmp_path / "snapshot", ring.folder / first / "data")
    for host in ring.hosts:
        ring.start(host)
    for host in (first, second):
        status = wait_for(lambda: "return to snapshots" in (found := ring.status(host)) and found, PATIENCE_SECONDS, "it says so")
    done = run(*shlex.split(status.splitlines()[-1])[1:], seconds=PATIENCE_SECONDS)
    assert done.returncode == 0, done
    for host in ring.hosts:
        wait_healthy(host)
        assert client_of(host).get("order") == b"paid"
