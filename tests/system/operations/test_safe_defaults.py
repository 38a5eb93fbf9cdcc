"""Starts each shipped way to run kvferry with its defaults, and tries it from a second host and from another account.

All hosts are network namespaces of the test. No NetworkPolicy or firewall stands between them.
"""

import re

import pytest

from support import compose, helm_chart, manifests
from support.accounts import run_as_nobody
from support.kvferry import ROOT, program, run
from support.packaged_hosts import PackagedHosts
from support.pod_cluster import WAIT_SECONDS, Cluster, status_of
from support.process import wait_for
from support.stranger import KEY, NEW_KEY, VALUE, Stranger
from support.trial_ring import TrialWire
from support.wire import Wire, storage, value_reply


@pytest.fixture(name="cluster")
def fixture_cluster(tmp_path, cleanup):
    return Cluster(tmp_path, cleanup)


@pytest.fixture(name="stranger")
def fixture_stranger(cluster):
    return Stranger(cluster.hosts[3], cluster.folder)


@pytest.fixture(name="site")
def fixture_site(cluster, io):
    """The workstation is the first host, which is also that of the stranger."""
    site = PackagedHosts(cluster.folder, cluster.network, io)
    cluster.cleanup.add(site.stop)
    return site


def ask(host, port: int, login: list, *command):
    with host.entered(), TrialWire(port, *login, host=host.address, seconds=WAIT_SECONDS) as client:
        return client.value(*command)


def operate(host, *words):
    with host.entered():
        return run("ring", *words, seconds=2 * WAIT_SECONDS)


def fill_ring(host, port: int, password: str):
    assert operate(host, "status", "--wait", WAIT_SECONDS).returncode == 0
    wait_for(lambda: ask(host, port, [password], "SET", KEY, VALUE) == b"OK", WAIT_SECONDS, "the ring takes the key")


def check_ring(stranger: Stranger, host, port: int, password: str):
    """The nodes have the same files, so one stands for all."""
    fill_ring(host, port, password)
    assert stranger.successes(host) | stranger.successes_as_a_node(host) == set()
    with host.entered():
        for words in (["leave", "--force"], ["repair"], ["failover", "dc1"], ["backup", "/tmp/kvferry-refused.kvb"]):
            done = run_as_nobody("ring", *words)
            assert done.returncode == 1 and "needs its admin token" in done.stderr, done.stdout + done.stderr
    for path in ("/state/standby", "/set_consistency/read/dc_one"):
        assert host.run("curl", "-s", "127.0.0.1:22222" + path).startswith("this needs the admin token")

    status = operate(host, "status", "--wait", WAIT_SECONDS)
    assert status.returncode == 0 and status.stdout.count(" serving ") == 3, status.stdout
    assert [ask(host, port, [password], "GET", key) for key in (KEY, NEW_KEY)] == [VALUE.encode(), None]
    done = operate(host, "repair", "--no-wait")
    assert done.returncode == 0, done.stderr


def start_manifest(cluster, objects: dict):
    cluster.publish({f"kvferry-{number}.kvferry-peers": cluster.hosts[number] for number in range(3)})
    for number in range(3):
        manifests.Pod(cluster, cluster.hosts[number], objects, ("StatefulSet", "kvferry"), f"kvferry-{number}")


def test_the_stranger_finds_a_peer_port_without_tls(cluster, stranger):
    objects = manifests.manifest("ring.yaml")
    files = objects["ConfigMap", "kvferry-ring"]["data"]
    files["kvferry.yml"] = re.sub(r"(?m)^ +peer_tls_.*\n", "", files["kvferry.yml"])
    start_manifest(cluster, objects)
    fill_ring(cluster.hosts[0], 6379, manifests.SECRET)
    wait_for(lambda: stranger.successes_as_a_node(cluster.hosts[0]) == {(8101, "node")}, WAIT_SECONDS, "a node reads the key")
    wait_for(lambda: stranger.successes(cluster.hosts[0]) == {(8101, "peer")}, WAIT_SECONDS, "a frame reads the key")


def test_the_file_of_the_package(cluster, site):
    stranger = Stranger(cluster.hosts[0], cluster.folder)
    host = cluster.hosts[1]
    site.run(f"ssh root@{host.address} 'cat > /etc/kvferry/kvferry.yml && systemctl restart kvferry' "
             f"< {ROOT}/packaging/service/kvferry.yml")
    with host.entered(), Wire(11311) as client:
        client.ask(storage("set", KEY, VALUE.encode()), b"STORED\r\n")
        assert stranger.successes(host) == set()
        client.ask(f"get {KEY} {NEW_KEY}\r\n".encode(), value_reply(KEY, VALUE.encode()) + b"END\r\n")


def test_ring_init_without_options(cluster, site):
    stranger = Stranger(cluster.hosts[0], cluster.folder)
    nodes = " ".join(f"{host.address}:{rack}:dc1" for host, rack in zip(cluster.hosts[1:], "abc"))
    site.run(f"kvferry ring init {nodes} && kvferry-deploy ring")
    check_ring(stranger, cluster.hosts[1], 8102, (cluster.folder / "ring/app.pw").read_text().strip())
    # These accounts see the node's own file system.
    command = f"ssh root@{cluster.hosts[1].address} setpriv --reuid %s --regid %s --clear-groups kvferry ring scrub --no-wait"
    assert "needs its admin token" in site.run("! " + command % (65534, 65534))
    site.run(command % ("kvferry", "kvferry"))
    site.run(f"ssh root@{cluster.hosts[1].address} 'systemctl enable kvferry-backup.timer && ls /var/lib/kvferry-backup/*.kvb'")


@pytest.mark.parametrize("values", [[], ["backup.claim=backups"]], ids=["defaults", "with a public console"])
def test_the_chart(cluster, stranger, values):
    release, objects = helm_chart.Release(cluster), helm_chart.render("passwordSecret=passwords", *values)
    for number in range(3):
        release.start_pod(objects, number)
    check_ring(stranger, cluster.hosts[0], 6379, helm_chart.PASSWORD)


@pytest.mark.parametrize("file", sorted(path.name for path in manifests.FOLDER.glob("ring*.yaml")))
def test_the_manifest_of_a_ring(cluster, stranger, file):
    start_manifest(cluster, manifests.manifest(file))
    check_ring(stranger, cluster.hosts[0], 6379, manifests.SECRET)


def test_the_manifest_of_the_sidecar(cluster, stranger):
    backends = {f"memcached-{number}.memcached": cluster.hosts[1 + number] for number in range(2)}
    cluster.publish(backends)
    for host in backends.values():
        cluster.start(host, ["memcached", "-u", "nobody", "-t", "1"])
    pod = manifests.Pod(cluster, cluster.hosts[0], manifests.manifest("sidecar.yaml"), ("Deployment", "app"), "app-1")
    wait_for(lambda: pod.passes("startupProbe"), WAIT_SECONDS, "the sidecar has started")
    with pod.host.entered(), Wire(11211) as client:
        wait_for(lambda: client.ask_line(storage("set", KEY, VALUE.encode())) == b"STORED\r\n", WAIT_SECONDS, "the key is stored")
        assert stranger.successes(pod.host) == set()
        client.ask(f"get {KEY}\r\n".encode(), value_reply(KEY, VALUE.encode()) + b"END\r\n")


def test_the_compose_file(cluster, stranger):
    for container in compose.make_containers(cluster.folder, cluster.hosts[:3]):
        container.start()
        cluster.cleanup.add(container.kill)
    check_ring(stranger, cluster.hosts[0], 8102, compose.SECRETS["CLIENT_PASSWORD"])


def test_the_image_opens_its_cache_and_nothing_else(cluster, stranger):
    """The image's cache has no password, like that of memcached's or Redis's image. Its user chooses where to publish it."""
    host = cluster.hosts[0]
    cluster.start(host, [program(), "-c", ROOT / "packaging/container/kvferry.yml"])
    wait_for(lambda: status_of(host, 9115, "/readyz") == 200, WAIT_SECONDS, "the container is ready")
    assert {port for port, _ in stranger.successes(host)} <= {6379, 11211}
