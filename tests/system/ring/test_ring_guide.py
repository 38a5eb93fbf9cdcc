"""Types the commands of docs/ring.md and its runbook beside hosts in network namespaces, and compares what they print."""

import re
import socket
import ssl
import sys

import pytest

from support import namespaces
from support.frameworks import JobQueue
from support.guide_reader import GUIDE, REFERENCE, RUNBOOK, Reader
from support.kvferry import ROOT, program
from support.packaged_hosts import COMMAND_SECONDS, PackagedHosts
from support.peer_port import serves_peer
from support.process import Process
from support.wire import Wire

sys.path.insert(0, str(ROOT / "tools"))

from check_docs import document_block  # noqa: E402


def without_figures(status: str) -> str:
    """Removes what differs between runs: the members' figures, the leader, and the widths of the columns."""
    return re.sub(" +", " ", re.sub(r"(?m)(  serving|^all \*) .*", r"\1", status))


@pytest.fixture(name="reader")
def fixture_reader(tmp_path, cleanup, io):
    if refusal := namespaces.refusal():
        pytest.skip(f"no namespaces can be made here ({refusal})")
    network = namespaces.Network(6)
    cleanup.add(network.close)
    site = PackagedHosts(tmp_path, network, io)
    cleanup.add(site.stop)
    return Reader(site)


def start_and_write(reader):
    reader.follow(document_block(GUIDE, "guide-start"))
    reader.follow(document_block(GUIDE, "guide-write"))


def change_the_members(reader):
    reader.follow(document_block(RUNBOOK, "guide-shell"))
    reader.follow(document_block(RUNBOOK, "guide-failure"))
    reader.follow(document_block(RUNBOOK, "guide-replace"))
    reader.follow(document_block(RUNBOOK, "guide-add"))
    reader.follow(document_block(RUNBOOK, "guide-remove"))
    assert reader.type("redis-cli -h 10.0.4.2 -p 8102 mget order:1 orders") == '1) "paid"\n2) "1"\n'


def test_the_guide_works_word_for_word(reader):
    reader.follow(document_block(GUIDE, "guide-init"))
    start_and_write(reader)
    reader.follow(document_block(RUNBOOK, "guide-status"), without_figures)
    assert reader.type("ssh root@10.0.1.2 kvferry check --strict /etc/kvferry/kvferry.yml").count("\n") == 1
    reader.follow(document_block(RUNBOOK, "guide-backup"))
    change_the_members(reader)
    assert reader.type("ssh root@10.0.4.2 grep managed /etc/kvferry/kvferry.yml") == "  managed: /var/lib/kvferry/data\n"


def test_the_ring_without_options_runs_rq_and_cluster_clients_and_serves_no_other_host(reader, tmp_path):
    reader.type("kvferry ring init 10.0.1.2:a:dc1 10.0.2.2:b:dc1 10.0.3.2:c:dc1")
    start_and_write(reader)
    url = "redis://:%s@10.0.1.2:8102/0" % (tmp_path / "ring/app.pw").read_text().strip()
    with reader.site.hosts[0].entered(), JobQueue("rq", tmp_path, url) as queue:
        queue.check(url)
    assert reader.type("redis-cli -c -h 10.0.3.2 -p 8105 set order:2 sent").endswith("OK\n")
    for port in (8102, 8104, 8105):
        for command in ("get order:2", "flushall"):
            assert "NOAUTH" in reader.site.run(f"redis-cli -h 10.0.1.2 -p {port} {command}")
    with reader.site.hosts[0].entered():
        assert not serves_peer("10.0.1.2")


def test_a_ring_of_redis_servers_admits_only_its_own_clients_and_nodes(reader, tmp_path, cleanup):
    for host in reader.site.hosts[1:]:
        home = tmp_path / host.address
        (home / "redis.conf").write_text(document_block(REFERENCE, "guide-redis"))
        with host.entered():
            server = Process(["redis-server", home / "redis.conf"], home / "redis.log", cwd=home)
            cleanup.add(server.kill)
            server.wait_listening(6379)
    reader.type("kvferry ring init --store redis 10.0.1.2:a:dc1 10.0.2.2:b:dc1 10.0.3.2:c:dc1")
    start_and_write(reader)
    assert "NOAUTH" in reader.site.run("redis-cli -h 10.0.1.2 -p 8102 get order:1")

    reader.type("kvferry ring init --tls --out other 10.0.2.2:b:dc1")
    context = ssl.create_default_context(cafile=tmp_path / "ring/ca.crt")
    context.load_cert_chain(tmp_path / "other/10.0.2.2/node.crt", tmp_path / "other/10.0.2.2/node.key")
    with reader.site.hosts[0].entered():
        connection = socket.create_connection(("10.0.1.2", 8101), COMMAND_SECONDS)
    with context.wrap_socket(connection, server_hostname="10.0.1.2") as peer, pytest.raises(ssl.SSLError, match="UNKNOWN_CA"):
        peer.recv(1)


def test_a_ring_of_memcached_servers_opens_its_health_checks_to_a_balancer(reader, tmp_path, cleanup):
    def statuses(host: str, port: int = 9116) -> list:
        """Returns the HTTP statuses of the health check, and of the metrics without and with the token."""
        requests = ["/readyz", "/metrics", '/metrics -H "Authorization: Bearer $(cat ring/admin.pw)"']
        curl = "curl -s -o /dev/null -w '%{http_code}' http://" + f"{host}:{port}"
        return [reader.type(curl + request + " || true") for request in requests]

    for host in reader.site.hosts[1:5]:
        with host.entered():
            server = Process(["memcached", "-u", "nobody", "-t", "1", "-l", "127.0.0.1"], tmp_path / host.address / "log")
            cleanup.add(server.kill)
            server.wait_listening(11211)
    hosts = ["10.0.1.2", "10.0.2.2", "10.0.3.2"]
    reader.type("kvferry ring init --store memcached --open 10.0.1.2:a:dc1 10.0.2.2:b:dc1 10.0.3.2:c:dc1")
    reader.follow(document_block(GUIDE, "guide-start"))
    with reader.site.hosts[0].entered():
        assert not serves_peer(hosts[0], request=b"get k\r\n")
    assert [statuses(host, 9115)[0] for host in hosts] == ["000"] * 3, "the port listens only on loopback"

    reader.edit(document_block(GUIDE, "guide-open-admin-edit"))
    reader.type(document_block(GUIDE, "guide-open-admin"))
    assert [statuses(host) for host in hosts] == [["200", "401", "200"]] * 3

    reader.type("ssh root@10.0.3.2 systemctl stop kvferry")
    reader.follow(document_block(RUNBOOK, "guide-replace").replace("records: 2", "records: 0"))
    assert statuses("10.0.4.2") == ["200", "401", "200"]


def test_hosts_can_have_names_do_without_tls_and_upgrade_in_place(reader):
    reader.type("kvferry ring init --store memory --open --passwords host1:a:dc1 host2:b:dc1 host3:c:dc1")
    reader.follow(document_block(GUIDE, "guide-start"))
    reader.follow(document_block(GUIDE, "guide-write"))
    reader.type("ssh root@host1 kvferry upgrade /run/kvferry/takeover.sock && ssh root@host1 kvferry ring status --wait 60")
    assert reader.type("redis-cli -h 10.0.1.2 -p 8102 get order:1") == '"paid"\n'


@pytest.mark.parametrize("store", ["memcached", "durable"])
def test_a_trial_of_two_datacenters_serves_memcached_clients_on_one_machine(reader, store, tmp_path, cleanup):
    reader.type(f"kvferry ring init --store {store} 127.0.0.1:a:east 127.0.0.2:b:east 127.0.0.3:a:west")
    with reader.site.hosts[0].entered():
        for file in tmp_path.glob("ring/*/kvferry.yml"):
            if store == "durable":
                file.write_text(re.sub("sentinel_listen: .*\n.*\n.*", "data_store: memcache", file.read_text()))
            else:
                cleanup.add(Process(["memcached", "-u", "nobody", "-t", "1", "-l", file.parent.name], tmp_path / "log").kill)
            cleanup.add(Process([program(), "-c", file], file.with_name("log")).kill)
        reader.type("for host in 1 2 3; do until kvferry ring status 127.0.0.$host:22222; do sleep 0.2; done; done")
        with Wire(8102) as client:
            client.ask(b"set k 5 0 1\r\n1\r\nincr k 1\r\nget k\r\n", b"STORED\r\n2\r\nVALUE k 5 1\r\n2\r\nEND\r\n")
