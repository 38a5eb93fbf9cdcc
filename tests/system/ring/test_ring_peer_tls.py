"""A running ring gets TLS between its nodes, and `status` and `check` name what is wrong with that TLS."""

import contextlib
import re
import socket
import sys
import time

import pytest

from support import namespaces
from support.converging_ring import PATIENCE_SECONDS
from support.guide_reader import GUIDE, RUNBOOK, Reader
from support.kvferry import ROOT, program, run
from support.packaged_hosts import PackagedHosts
from support.peer_port import serves_peer
from support.process import wait_for
from support.redis import RedisWire
from support.releases import OLD_BINARY, needs_release
from support.ring import engine_in_turn
from support.trial_node import init_ring, start_node, trial_host, wait_healthy
from support.upgrades import Traffic

sys.path.insert(0, str(ROOT / "tools"))

from check_docs import document_block  # noqa: E402

HOSTS = ["10.0.1.2", "10.0.2.2", "10.0.3.2"]
SEEDS = "10.0.1.2:a:dc1 10.0.2.2:b:dc1 10.0.3.2:c:dc1"
PAUSE_SECONDS = 0.001
# The workstation loses its network after that many installations.
FAILING_SSH = """echo %d >left
ssh() {
  [[ $* != *"; remote_reload "* ]] || { echo $(($(<left) - 1)) >left; [ $(<left) -ge 0 ]; } || return 255
  command ssh "$@"
}
export -f ssh
! kvferry-deploy ring"""


@pytest.fixture(name="reader")
def fixture_reader(tmp_path, cleanup, io):
    if refusal := namespaces.refusal():
        pytest.skip(f"no namespaces can be made here ({refusal})")
    network = namespaces.Network(4)
    cleanup.add(network.close)
    site = PackagedHosts(tmp_path, network, io)
    cleanup.add(site.stop)
    return Reader(site)


def start_ring(reader, options: str):
    reader.type(f"kvferry ring init {options} --passwords {SEEDS}")
    reader.follow(document_block(GUIDE, "guide-start"))


@contextlib.contextmanager
def load_without_errors(reader, addresses):
    """Each client keeps one connection and never repeats a request, so it sees each error, loss and repetition."""
    def counting(client, key: str):
        def step(count: int):
            assert client.value("INCR", key) == count
            assert client.value("SET", key + ":last", count) == b"OK"
            assert client.value("GET", key + ":last") == b"%d" % count
            time.sleep(PAUSE_SECONDS)
        return step

    password = (reader.site.folder / "ring/app.pw").read_text().strip()
    with contextlib.ExitStack() as ends:
        with reader.site.hosts[0].entered():
            clients = [ends.enter_context(RedisWire(port, password, host=host, seconds=PATIENCE_SECONDS))
                       for host, port in addresses * 2]
        traffic = ends.enter_context(Traffic(*(counting(client, f"count:{at}") for at, client in enumerate(clients))))
        traffic.wait_progress()
        yield
        traffic.wait_progress()


def primary_of(reader) -> str:
    """Returns the leader's host once it is the primary. Its port 8104 closes all connections if that changes."""
    def find():
        leader = re.search(r"all \* +\d+ +dc1/(.)/0", reader.type("ssh root@10.0.1.2 kvferry ring status --wait 60"))[1]
        host = HOSTS["abc".index(leader)]
        return "master" in reader.type(f"REDISCLI_AUTH=$(cat ring/app.pw) redis-cli -h {host} -p 8104 role") and host
    return wait_for(find, PATIENCE_SECONDS, "the leader is the primary")


def pids(reader) -> list:
    return [(reader.site.folder / host / "run/kvferry/pid").read_text() for host in HOSTS]


def installed(reader, host: str) -> str:
    return (reader.site.folder / host / "etc/kvferry/kvferry.yml").read_text()


def check_only_tls_of_the_ring_is_served(reader):
    folder = reader.site.folder
    init_ring(folder / "other", "10.0.0.2:a:dc1")
    with reader.site.hosts[0].entered():
        for host in HOSTS:
            assert serves_peer(host, folder / "ring" / HOSTS[0])
            assert not serves_peer(host) and not serves_peer(host, folder / "other/10.0.0.2")
            assert installed(reader, host) == (folder / "ring" / host / "kvferry.yml").read_text()


def add_tls_under_load(reader):
    assert "any host that reaches the peer port" in reader.type("kvferry-deploy --dry-run ring")
    before = pids(reader)
    with reader.site.hosts[0].entered():
        assert serves_peer(HOSTS[0])
        earlier = socket.create_connection((HOSTS[0], 8101), PATIENCE_SECONDS)
    with earlier, load_without_errors(reader, [(primary_of(reader), 8104), *((host, 8102) for host in HOSTS)]):
        reader.follow(document_block(RUNBOOK, "task-peer-tls"))
        assert earlier.recv(1) == b""
    assert pids(reader) == before
    check_only_tls_of_the_ring_is_served(reader)
    output = reader.type("kvferry-deploy ring")
    assert "TLS" not in output and "peer port" not in output


@pytest.mark.parametrize("store", ["managed", *(pytest.param(store, marks=pytest.mark.slow) for store in ("durable", "memory"))])
def test_a_running_ring_gets_tls_without_a_clients_error(reader, store):
    start_ring(reader, f"--open --store {store}")
    add_tls_under_load(reader)


@needs_release()
def test_a_ring_of_the_earlier_release_gets_tls_and_can_still_go_back(reader):
    reader.site.install_package(OLD_BINARY)
    start_ring(reader, "--open --passwords")
    before = [installed(reader, host) for host in HOSTS]
    reader.site.install_package(program())
    reader.type("kvferry-deploy --restart ring")
    assert [installed(reader, host) for host in HOSTS] == before
    add_tls_under_load(reader)
    reader.site.install_package(OLD_BINARY)
    reader.type("kvferry-deploy --restart ring 10.0.3.2")


def test_an_interrupted_rollout_leaves_a_ring_whose_nodes_can_restart_and_is_finished_by_the_next(reader):
    start_ring(reader, "--open --store durable")
    reader.type("rm ring/.deployments 10.*/etc/kvferry/.deployment")  # Release 0.8.0 keeps no such records.
    reader.type("kvferry ring init --update ring --tls")
    assert "without naming hosts" in reader.type("! kvferry-deploy ring 10.0.1.2")
    with load_without_errors(reader, [(host, 8102) for host in HOSTS[:2]]):
        for installations, stages in ((1, {"accept"}), (4, {"accept", "connect"}), (7, {"connect"})):
            assert "cannot reach" in reader.type(FAILING_SSH % installations)
            files = [installed(reader, host) for host in HOSTS]
            assert set(re.findall(r"peer_tls_stage: (\w+)", "".join(files))) == stages
            reader.type("ssh root@10.0.3.2 'systemctl restart kvferry && kvferry ring status --wait 60'")
        reader.type("kvferry-deploy ring")
    check_only_tls_of_the_ring_is_served(reader)


@pytest.mark.parametrize("ring_has_tls, own_text, peers_text", [
    (False, "uses peer TLS, but the nodes that it reaches run without it",
     "requires peer TLS, but this node connects without it"),
    (True, "connects without TLS, which the nodes that it reaches require", "runs without the peer TLS that this node uses"),
], ids=["only the node has TLS", "only the node lacks TLS"])
def test_status_names_tls_that_only_some_nodes_have(tmp_path, cleanup, ring_has_tls, own_text, peers_text):
    def start(host: str, has_tls: bool):
        file = tmp_path / host / "kvferry.yml"
        if not has_tls:
            text, file = file.read_text(), file.with_name("plain.yml")
            file.write_text(re.sub("  peer_tls_.*\n", "", text))
        node = start_node(file, engine_in_turn(ring_has_tls))
        cleanup.add(node.kill)
        return node

    hosts = [trial_host(number) for number in (21, 22, 23)]
    init_ring(tmp_path, "--store", "durable", "--tls", *(f"{host}:{rack}:dc1" for host, rack in zip(hosts, "abc")))
    nodes = [start(host, ring_has_tls) for host in hosts]
    wait_healthy(hosts[0])
    assert nodes[0].terminate() == 0
    start(hosts[0], not ring_has_tls)
    for host, text in zip(hosts, (own_text, peers_text, peers_text)):
        blocked = f"blocked: dc1/a/0 at {hosts[0]}:8101 {text}"
        status = wait_for(lambda: blocked in (found := run("ring", "status", host + ":22222").stdout) and found,
                          PATIENCE_SECONDS, blocked)
        assert "next: correct dc1/a/0" in status and not re.search("ring remove|force|start the", status), status


@pytest.mark.parametrize("pattern, new, status, message", [
    ("  peer_tls_ca: .*\n", "", 1, "name the CA of the nodes' certificates in peer_tls_ca"),
    ("  hash:", "  peer_tls_profiles: {dc2: {cert: a, key: b}}\n  hash:", 1, "give the profile 'dc2' a ca"),
    ("(  peer_tls_.*\n)+", "  peer_tls_stage: accept\n", 1, "'peer_tls_stage' needs peer_tls_cert"),
    ("  hash:", "  peer_tls_stage: connect\n  peer_auth: strict\n  hash:", 1, "'peer_auth: strict' would refuse"),
    ("  hash:", "  peer_tls_stage: connect\n  hash:", 0, "still serves hosts without a certificate"),
    ("(  peer_tls_.*\n)+", "", 0, "any host that reaches the peer port"),
])
def test_check_reports_a_peer_port_that_admits_any_host(tmp_path, pattern, new, status, message):
    init_ring(tmp_path, "--store", "memory", "--home", tmp_path / HOSTS[0], HOSTS[0] + ":a:dc1")
    file = tmp_path / HOSTS[0] / "kvferry.yml"
    assert run("check", file).stderr.count("\n") == 1
    file.write_text(re.sub(pattern, new, file.read_text()))
    done = run("check", file)
    assert done.returncode == status and message in done.stderr, done.stderr


def test_a_trial_with_passwords_needs_no_tls(tmp_path):
    init_ring(tmp_path, "--store", "memory", "--passwords", "127.0.0.1:a:dc1")
    assert run("check", tmp_path / "127.0.0.1/kvferry.yml").stderr.count("\n") == 1
