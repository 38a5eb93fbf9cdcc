"""Types the runbook's rarer procedures beside hosts in network namespaces, each on the guide's ring."""

import os
import re
import signal
import sys

import pytest

from support import namespaces
from support.guide_reader import GUIDE, RUNBOOK, Reader
from support.kvferry import ROOT
from support.packaged_hosts import PackagedHosts
from support.ring import engine_in_turn

sys.path.insert(0, str(ROOT / "tools"))

from check_docs import document_block  # noqa: E402


@pytest.fixture(name="reader")
def fixture_reader(tmp_path, cleanup, request):
    if refusal := namespaces.refusal():
        pytest.skip(f"no namespaces can be made here ({refusal})")
    network = namespaces.Network(10)
    cleanup.add(network.close)
    site = PackagedHosts(tmp_path, network, engine_in_turn(len(request.node.name)))
    cleanup.add(site.stop)

    reader = Reader(site)
    reader.type("kvferry ring init --store durable 10.0.1.2:a:dc1 10.0.2.2:b:dc1 10.0.3.2:c:dc1")
    reader.follow(document_block(GUIDE, "guide-start"))
    reader.follow(document_block(GUIDE, "guide-write"))
    in_new_shell = Reader(site)
    in_new_shell.follow(document_block(RUNBOOK, "guide-shell"))
    return in_new_shell


def members(reader) -> list:
    status = reader.type("ssh root@10.0.1.2 kvferry ring status")
    return sorted(re.findall(r"([\d.]+):8101 +serving", status))


def test_a_host_moves_to_a_new_address_with_its_disk(reader, tmp_path):
    reader.type("ssh root@10.0.3.2 systemctl stop kvferry")
    (tmp_path / "10.0.3.2/var/lib/kvferry").replace(tmp_path / "10.0.9.2/var/lib/kvferry")
    reader.follow(document_block(RUNBOOK, "guide-address"))
    assert members(reader) == ["10.0.1.2", "10.0.2.2", "10.0.9.2"]
    assert reader.type("redis-cli -h 10.0.9.2 -p 8102 get order:1") == '"paid"\n'


@pytest.mark.slow
def test_a_datacenter_is_added_and_dropped(reader):
    reader.follow(document_block(ROOT / "docs/datacenters.md", "guide-add-datacenter"))
    assert "order_remote_writes" not in reader.type("ssh root@10.0.7.2 kvferry ring status")
    assert len(members(reader)) == 6
    assert reader.type("redis-cli -h 10.0.7.2 -p 8102 set order:2 sent") == "OK\n"
    reader.follow(document_block(ROOT / "docs/datacenters.md", "guide-drop-datacenter"))
    assert members(reader) == ["10.0.1.2", "10.0.2.2", "10.0.3.2"]
    assert reader.type("redis-cli -h 10.0.2.2 -p 8102 mget order:1 order:2") == '1) "paid"\n2) "sent"\n'


def test_a_new_admin_token_replaces_the_old_one_on_every_host(reader, tmp_path):
    old = (tmp_path / "ring/admin.pw").read_text().strip()
    reader.follow(document_block(RUNBOOK, "guide-token"))
    new = (tmp_path / "ring/admin.pw").read_text().strip()

    def status(host, token):
        return reader.type(f"curl -so /dev/null -w '%{{http_code}}' -H 'Authorization: Bearer {token}' {host}:9115/metrics")

    for host in ("10.0.1.2", "10.0.2.2", "10.0.3.2"):
        assert (status(host, new), status(host, old)) == ("200", "401")
    reader.type("kvferry ring init --from ring --out next 10.0.5.2:d:dc1")
    assert (tmp_path / "next/10.0.5.2/admin.pw").read_text().strip() == new


def test_the_authority_is_replaced_while_the_ring_stays_healthy(reader, tmp_path):
    old = (tmp_path / "ring/ca.crt").read_text()
    output = reader.type(document_block(RUNBOOK, "guide-authority"))
    assert output.count("the ring is healthy") == 3 and "restarted" not in output
    new = (tmp_path / "10.0.2.2/etc/kvferry/ca.crt").read_text()
    assert old not in new and new == (tmp_path / "ring/ca.crt").read_text()
    reader.type("kvferry-deploy --restart ring 10.0.2.2")


@pytest.mark.slow
def test_the_last_node_serves_after_a_forced_removal_of_the_majority(reader, tmp_path):
    for host in ("10.0.2.2", "10.0.3.2"):
        pid_file = tmp_path / host / "run/kvferry/pid"
        os.kill(int(pid_file.read_text()), signal.SIGKILL)
        pid_file.unlink()
    reader.type("until [ $(ssh root@10.0.1.2 kvferry ring status | grep -c ':8101 *down') = 2 ]; do sleep 0.2; done")
    reader.follow(document_block(RUNBOOK, "guide-majority"))
    assert members(reader) == ["10.0.1.2"]
    assert reader.type("redis-cli -h 10.0.1.2 -p 8102 get order:1") == '"paid"\n'
