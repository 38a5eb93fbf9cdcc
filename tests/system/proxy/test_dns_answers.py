"""A DNS answer that is cut or has partly failed moves no keys. Each test has its own network and resolv.conf."""

import socket

import pytest

from support import namespaces
from support.admin_port import AdminPort
from support.kvferry import pool
from support.name_server import TYPE_A, TYPE_AAAA, TYPE_SRV, TYPE_TXT, NameServer, ResolverFiles, srv_data
from support.process import wait_for
from support.seeded_ring import SeededRing, eventually, figure, ring_of

WAIT_SECONDS = 40
PORT = 7000


class Site:
    """A name server, and a proxy whose backends need not run."""

    def __init__(self, folder, cleanup, kvferry):
        self._kvferry = kvferry
        self.files, self.dns, self.admin = ResolverFiles(folder), NameServer("127.0.0.53"), AdminPort()
        cleanup.add(self.dns.stop)
        self.files.resolv_conf.write_text("nameserver %s\nsearch corp.test\noptions ndots:5\n" % self.dns.host)

    def start_proxy(self, entry: str):
        config = pool("main", [entry], 7777) + "kvferry:\n  workers: 1\n" + self.admin.settings
        return self._kvferry(config, prefix=self.files.prefix)

    def topology(self) -> dict:
        return self.admin.json("topology.json")["pools"][0]

    def first_servers(self) -> list:
        return wait_for(lambda: self.topology()["servers"], WAIT_SECONDS, "the pool has servers")

    def wait_addresses(self, addresses):
        wait_for(lambda: [each["address"] for each in self.topology()["servers"]] == addresses, WAIT_SECONDS,
                 "the pool has %s" % addresses)


@pytest.fixture(name="site")
def fixture_site(tmp_path, cleanup, kvferry):
    if refusal := namespaces.refusal() or ResolverFiles(tmp_path).refusal():
        pytest.skip("this test needs network and mount namespaces (%s)" % refusal)
    network = namespaces.Namespace()
    cleanup.add(network.close)
    with network.entered():
        yield Site(tmp_path, cleanup, kvferry)


@pytest.mark.parametrize("count", [6, 100], ids=["needs EDNS", "needs TCP"])
@pytest.mark.parametrize("entry", ["dns+cache:%d" % PORT, "dns+cache.corp.test.:%d" % PORT, "dnssrv+cache"])
def test_a_pool_finds_all_records_of_a_server_that_cuts_its_answers(site, entry, count):
    site.dns.addresses["cache.corp.test"] = (1, ["127.0.1.%d" % (number + 1) for number in range(count)])
    site.dns.others["cache.corp.test", TYPE_SRV] = [srv_data("cache.corp.test", PORT + number) for number in range(count)]
    site.start_proxy(entry)
    assert len(site.first_servers()) == count


@pytest.mark.parametrize("count", [6, 40], ids=["needs EDNS", "needs TCP"])
def test_a_ring_finds_all_seeds_of_a_server_that_cuts_its_answers(site, tmp_path, io, monkeypatch, count):
    monkeypatch.setenv("DYNOMITE_DNS_NAME", "_ring.test.")
    seeds = ["127.0.1.%d:8101:far:dc:%d" % (number + 1, number) for number in range(count)]
    site.dns.others["_ring.test", TYPE_TXT] = [bytes([len(seed)]) + seed.encode() for seed in seeds]
    with SeededRing(tmp_path, io, "dns", {"name_servers": site.dns.host, "interval": "1h"}) as ring:
        node = ring.nodes[0]
        ring.start(node)
        eventually(lambda: figure(node, "answers") == 1 and len(ring_of(node)) > 1, "the node has the first answer")
        assert ring_of(node) == {node.seed, *seeds}


@pytest.mark.parametrize("failing", [TYPE_A, TYPE_AAAA], ids=["A", "AAAA"])
def test_the_servers_of_an_address_family_outlive_its_failed_query(site, failing):
    site.dns.addresses["cache.test"] = (1, ["127.0.1.1"])
    site.dns.others["cache.test", TYPE_AAAA] = [socket.inet_pton(socket.AF_INET6, "::1")]
    proxy = site.start_proxy("dns+cache.test:%d" % PORT)
    assert len(site.first_servers()) == 2
    site.dns.failing.add(("cache.test", failing))
    proxy.wait_log("keeping the last one.*records of 'cache.test' failed", WAIT_SECONDS)
    assert site.topology()["changes"] == 1


def test_a_name_server_that_fails_every_aaaa_query_is_usable(site):
    site.dns.addresses["cache.test"] = (1, ["127.0.1.1"])
    site.dns.failing.add(("cache.test", TYPE_AAAA))
    site.start_proxy("dns+cache.test:%d" % PORT)
    site.wait_addresses(["127.0.1.1:%d" % PORT])
    assert not site.topology()["error"]


def test_a_name_may_be_in_a_hosts_file_that_is_read_after_dns(site):
    site.files.resolv_conf.write_text("nameserver %s\nlookup bind file\n" % site.dns.host)
    site.files.hosts.write_text("127.0.1.2 cache.test\n")
    site.start_proxy("dns+cache.test:%d" % PORT)
    site.wait_addresses(["127.0.1.2:%d" % PORT])


def test_srv_targets_are_absolute_names_that_the_hosts_file_may_have(site):
    site.dns.others["cache.test", TYPE_SRV] = [srv_data("a.test", PORT), srv_data("b.test", PORT)]
    site.dns.addresses.update({"a.test": (1, ["127.0.1.1"]), "a.test.corp.test": (1, ["127.0.9.9"])})
    site.files.hosts.write_text("127.0.1.2 b.test\n")
    site.start_proxy("dnssrv+cache.test")
    site.wait_addresses(["127.0.1.1:%d" % PORT, "127.0.1.2:%d" % PORT])


@pytest.mark.parametrize("has_failed", [True, False], ids=["failed query", "no such name"])
def test_an_srv_target_without_an_address_keeps_its_keys_unless_its_name_does_not_exist(site, memcached, wire, has_failed):
    port = memcached().port
    site.dns.others["cache.test", TYPE_SRV] = [srv_data("a.test", port), srv_data("b.test", port)]
    site.dns.addresses["a.test"] = (1, ["127.0.0.1"])
    if has_failed:
        site.dns.failing.update({("b.test", TYPE_A), ("b.test", TYPE_AAAA)})
    site.start_proxy("dnssrv+cache.test").wait_log("cannot resolve the name of a backend", WAIT_SECONDS)
    client = wire(7777, seconds=WAIT_SECONDS)

    def replies() -> set:
        client.send(b"".join(b"get %d:user\r\n" % number for number in range(40)))
        return {client.receive_line().split()[0] for _ in range(40)}
    wanted = {b"END", b"SERVER_ERROR"} if has_failed else {b"END"}
    wait_for(lambda: replies() == wanted, WAIT_SECONDS, "the replies are %s" % wanted)
