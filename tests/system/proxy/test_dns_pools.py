"""Pools whose servers come from DNS. Each test has its own network, dnsmasq and resolv.conf."""

import contextlib
import os
import signal
import socket
import threading
from pathlib import Path

import pytest

from support import namespaces
from support.admin_port import AdminPort
from support.certificates import Authority
from support.kvferry import pool
from support.name_server import ResolverFiles
from support.process import Process, wait_for
from support.redis import RedisWire, request
from support.wire import Wire, storage

DNSMASQ = "/usr/sbin/dnsmasq"
DNS_HOST = "127.0.0.53"
PORT = 7000  # The network is the test's own, and fixed addresses make the placement repeatable.
HOSTS = ["127.0.0.%d" % number for number in range(11, 16)]
WAIT_SECONDS = 40  # Below the minute for which an answer is kept at most, so only the TTL can explain a change.
KEYS = ["%d:user" % number for number in range(1000)]


def accepts(host: str, port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex((host, port)) == 0


class MemcachedClient(Wire):
    def put(self, keys):
        self.ask(b"".join(storage("set", key, b"v") for key in keys), b"STORED\r\n" * len(keys))

    def count_hits(self, keys) -> int:
        self.send(b"".join(b"mg %s\r\n" % key.encode() for key in keys))
        replies = [self.receive_line() for _ in keys]
        assert set(replies) <= {b"HD\r\n", b"HD \r\n", b"EN\r\n"}
        return len(keys) - replies.count(b"EN\r\n")


class RedisClient(RedisWire):
    def put(self, keys):
        self.ask(b"".join(request("SET", key, "v") for key in keys), b"+OK\r\n" * len(keys))

    def count_hits(self, keys) -> int:
        return int(self.value("EXISTS", *keys))


class Site:
    """The servers of one test."""

    def __init__(self, folder, cleanup, kvferry):
        self._folder, self._cleanup, self._kvferry = folder, cleanup, kvferry
        self._files, self._records = ResolverFiles(folder), folder / "records"
        self._files.resolv_conf.write_text("nameserver %s\n" % DNS_HOST)
        self._records.touch()
        self.admin, self.dns, self.proxy, self.protocol = AdminPort(), None, None, "memcache"

    def _run(self, argv, host: str, port: int) -> Process:
        process = Process(argv, self._folder / ("%s-%d.log" % (host, port)))
        self._cleanup.add(process.kill)
        wait_for(lambda: accepts(host, port), WAIT_SECONDS, "%s listens" % argv[0])
        return process

    def start_dns(self, *options):
        if self.dns is not None:
            self.dns.kill()
        self.dns = self._run([DNSMASQ, "--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--bind-interfaces",
                              "--listen-address=" + DNS_HOST, "--local=/test/", "--local-ttl=1",
                              "--addn-hosts=%s" % self._records, *options], DNS_HOST, 53)

    def publish(self, hosts, names=None):
        """Makes `hosts` the addresses of cache.test, or of one of `names` each."""
        self._records.write_text("".join("%s %s\n" % pair for pair in zip(hosts, names or ["cache.test"] * len(hosts))))
        if self.dns is None:
            self.start_dns()
        else:
            self.dns.child.send_signal(signal.SIGHUP)

    def start_servers(self, hosts, port=PORT, redis_options=()) -> list:
        started = []
        for host in hosts:
            memcached = ["memcached", "-l", host, "-p", port, "-U", "0", "-t", "1", "-u", "root"]
            redis = ["redis-server", "--bind", host, "--port", port, "--save", "", "--dir", self._folder, *redis_options]
            started.append(self._run(memcached if self.protocol == "memcache" else redis, host, port))
        return started

    def config(self, *servers) -> str:
        return pool("main", servers, 7777, protocol=self.protocol, cache=True, timeout="30s", connect_timeout="30s") + (
            "kvferry:\n  workers: 2\n" + self.admin.settings)

    def start_example(self, name: str):
        text = (Path(__file__).resolve().parents[3] / "examples" / name).read_text()
        self.start_with(text.replace("timeout: 1s", "timeout: 30s\n  connect_timeout: 30s"))

    def start_with(self, pools: str):
        self.proxy = self._kvferry(pools + "kvferry:\n" + self.admin.settings, prefix=self._files.prefix)

    def start_proxy(self, *servers):
        self.proxy = self._kvferry(self.config(*servers), prefix=self._files.prefix)

    def client(self):
        client = (MemcachedClient if self.protocol == "memcache" else RedisClient)(self.proxy.port("main"), seconds=WAIT_SECONDS)
        self._cleanup.add(client.close)
        return client

    def topology(self) -> dict:
        return self.admin.json("topology.json")["pools"][0]

    def wait_servers(self, addresses):
        """Returns when the workers use exactly these servers."""
        def has_them():
            return sorted(backend["address"] for backend in self.admin.json("stats.json")["backends"]) == sorted(addresses)
        wait_for(has_them, WAIT_SECONDS, "the pool has %s" % addresses)

    @contextlib.contextmanager
    def load(self):
        """Writes without a pause, and fails the test if a reply is an error."""
        client, stopping, failures, rounds = self.client(), threading.Event(), [], []

        def write():
            try:
                while not stopping.wait(0.001):
                    client.put(["%d:load" % number for number in range(30)])
                    rounds.append(1)
            except (AssertionError, OSError) as failure:
                failures.append(failure)

        def wait_rounds():
            wanted = len(rounds) + 20
            wait_for(lambda: failures or len(rounds) >= wanted, WAIT_SECONDS, "the load runs")
        thread = threading.Thread(target=write)
        thread.start()
        try:
            wait_rounds()
            yield
            wait_rounds()
        finally:
            stopping.set()
            thread.join()
        assert not failures


@pytest.fixture(name="site")
def fixture_site(tmp_path, cleanup, kvferry):
    refusal = namespaces.refusal() or ResolverFiles(tmp_path).refusal()
    if refusal:
        pytest.skip("this test needs network and mount namespaces (%s)" % refusal)
    assert os.path.exists(DNSMASQ), "dnsmasq is not installed"
    network = namespaces.Namespace()
    cleanup.add(network.close)
    with network.entered():
        yield Site(tmp_path, cleanup, kvferry)


def addresses_of(hosts) -> list:
    return ["%s:%d" % (host, PORT) for host in hosts]


@pytest.mark.parametrize("protocol", ["memcache", "redis"])
def test_growing_from_four_to_five_servers_fails_no_request_and_moves_few_keys(site, protocol):
    site.protocol = protocol
    site.start_servers(HOSTS)
    site.publish(HOSTS[:4])
    site.start_proxy("dns+cache.test:%d" % PORT)
    site.wait_servers(addresses_of(HOSTS[:4]))
    client = site.client()
    client.put(KEYS)
    with site.load():
        site.publish(HOSTS)
        site.wait_servers(addresses_of(HOSTS))
    moved = len(KEYS) - client.count_hits(KEYS)
    print("%d of %d keys moved" % (moved, len(KEYS)))
    assert len(KEYS) / 10 < moved <= len(KEYS) / 4
    site.proxy.wait_log(r"topology changed.*%s:%d joined" % (HOSTS[4], PORT), WAIT_SECONDS)

    with site.load():
        site.publish(HOSTS[:4])
        site.wait_servers(addresses_of(HOSTS[:4]))
    assert client.count_hits(KEYS) == 0, "the others had old values of the fifth server's keys"
    assert HOSTS[4] not in site.admin.request("metrics")[2]


@pytest.mark.parametrize("protocol", ["memcache", "redis"])
def test_a_server_that_comes_back_is_emptied_before_it_gets_keys(site, protocol):
    site.protocol = protocol
    site.start_servers(HOSTS[:2])
    site.publish(HOSTS[1:2])
    site.start_proxy("dns+cache.test:%d" % PORT)
    client = site.client()
    for hosts in HOSTS[1:2], HOSTS[:1], HOSTS[:2]:
        site.publish(hosts)
        site.wait_servers(addresses_of(hosts))
        if hosts == HOSTS[1:2]:
            client.put(KEYS)
    assert client.count_hits(KEYS) == 0


def test_a_server_that_cannot_be_emptied_serves_nothing_until_it_can(site):
    def permit(rule):
        with socket.create_connection((HOSTS[1], PORT)) as direct:
            direct.sendall(request("SET", KEYS[0], "old") + request("ACL", "SETUSER", "default", rule))
            assert direct.makefile("rb").read(10) == b"+OK\r\n+OK\r\n"
    site.protocol = "redis"
    site.start_servers(HOSTS[:2], redis_options=["--databases", 1])
    permit("-flushdb")
    site.publish(HOSTS[:1])
    site.start_proxy("dns+cache.test:%d" % PORT)
    site.wait_servers(addresses_of(HOSTS[:1]))
    site.publish(HOSTS[1:2])
    site.proxy.wait_log("could not be flushed.*NOPERM", WAIT_SECONDS)
    client = site.client()
    wait_for(lambda: client.command("GET", KEYS[0]).startswith(b"-UNAVAIL"), WAIT_SECONDS, "its keys fail")
    permit("+flushdb")
    wait_for(lambda: not client.command("GET", KEYS[1]).startswith(b"-"), WAIT_SECONDS, "it serves")
    assert client.value("GET", KEYS[0]) is None


def test_srv_targets_join_with_their_own_ports(site):
    def targets(count):
        return [option for number in range(count) for option in (
            "--srv-host=_mc._tcp.cache.test,n%d.test,%d,0,1" % (number, PORT + number),
            "--host-record=n%d.test,%s" % (number, HOSTS[number]))]
    for number in range(3):
        site.start_servers([HOSTS[number]], PORT + number)
    wanted = ["%s:%d" % (HOSTS[number], PORT + number) for number in range(3)]
    site.start_dns(*targets(2))
    site.start_proxy("dnssrv+_mc._tcp.cache.test")
    site.wait_servers(wanted[:2])
    with site.load():
        site.start_dns(*targets(3))
        site.wait_servers(wanted)


@pytest.mark.parametrize("trouble", ["empty", "unreachable"])
def test_the_last_good_answer_outlives_trouble_and_a_reload(site, trouble):
    site.start_servers(HOSTS[:2])
    site.publish(HOSTS[:2])
    site.start_proxy("dns+cache.test:%d" % PORT)
    site.wait_servers(addresses_of(HOSTS[:2]))
    client = site.client()
    client.put(KEYS)
    if trouble == "empty":
        site.publish([])
    else:
        site.dns.kill()
    site.proxy.wait_log(r"cannot refresh the topology; keeping the last one.*cache\.test", WAIT_SECONDS)
    assert site.topology()["error"]
    assert site.admin.request("reload", "POST")[0] == 200
    assert client.count_hits(KEYS) == len(KEYS)
    assert site.topology()["changes"] == 1


def test_a_pool_starts_without_an_answer_and_says_why_requests_fail(site):
    site.publish([])
    site.start_proxy("dns+cache.test:%d" % PORT)
    site.proxy.wait_log("cannot find the topology", WAIT_SECONDS)
    reply = site.client().ask_line(b"get k\r\n")
    assert reply.startswith(b"SERVER_ERROR") and b"has not found its servers" in reply


def test_a_reload_from_a_fixed_list_to_a_name_fails_no_request_and_moves_no_key(site):
    site.start_servers(HOSTS[:3])
    site.publish(HOSTS[:3])
    site.start_proxy(*addresses_of(HOSTS[:3]))
    client = site.client()
    client.put(KEYS)
    with site.load():
        site.proxy.reload(site.config("dns+cache.test:%d" % PORT))
        site.proxy.wait_log("topology found", WAIT_SECONDS)
    assert client.count_hits(KEYS) == len(KEYS)


def test_tls_verifies_the_name_of_each_entry(site, tmp_path):
    site.protocol, authority, names = "redis", Authority(tmp_path), ["cache.test", "cache.test", "other.test"]
    for host, name in zip(HOSTS, names):
        issued = authority.issue(host, name, "DNS:" + name)
        site.start_servers([host], redis_options=["--port", 0, "--tls-port", PORT, "--tls-cert-file", issued.cert,
                                                  "--tls-key-file", issued.key, "--tls-auth-clients", "no"])
    site.publish(HOSTS[:3], names)
    site.start_with(pool("main", ["dns+cache.test:%d" % PORT, "dns+other.test:%d" % PORT], 7777, protocol="redis", cache=True,
                         timeout="30s", connect_timeout="30s", tls="{ca: %s}" % authority.cert))
    site.wait_servers(addresses_of(HOSTS[:3]))
    client = site.client()
    client.put(KEYS)
    assert client.count_hits(KEYS) == len(KEYS)
    assert all(backend["requests"] > 0 for backend in site.admin.json("stats.json")["backends"])


@pytest.mark.parametrize("old_primary", ["demoted", "dead"])
def test_role_probes_follow_names_that_are_swapped_after_a_failover(site, old_primary):
    def wait_primary(name):
        def is_primary():
            return ["%s:%d" % (name, PORT)] == [each["label"] for each in site.topology()["servers"] if each["role"] == "primary"]
        wait_for(is_primary, WAIT_SECONDS, "%s is the primary" % name)

    def replicate(host, *source):
        with socket.create_connection((host, PORT)) as direct:
            direct.sendall(request("REPLICAOF", *source))
            assert direct.recv(100).startswith(b"+OK")
    site.protocol, names = "redis", ["writer.test", "reader.test"]
    old, _ = site.start_servers(HOSTS[:2])
    replicate(HOSTS[1], HOSTS[0], PORT)
    site.publish(HOSTS[:2], names)
    site.start_with("main: {protocol: redis, listen: '127.0.0.1:7777', timeout: 30s, role_source: probe, refresh_interval: 100ms,"
                    " groups: [{name: g, servers: ['writer.test:%d', 'reader.test:%d']}]}\n" % (PORT, PORT))
    wait_primary("writer.test")
    if old_primary == "dead":
        old.kill()
    else:
        replicate(HOSTS[0], HOSTS[1], PORT)
    replicate(HOSTS[1], "NO", "ONE")
    wait_primary("reader.test")

    site.publish(HOSTS[:2], names[::-1])
    wait_primary("writer.test")
    client = site.client()
    wait_for(lambda: client.value("SET", "k", "v") == b"OK", WAIT_SECONDS, "a write succeeds")


def test_the_example_of_the_guide(site, cleanup):
    site.protocol = "redis"
    site.start_servers(HOSTS[:2])
    site.publish(HOSTS[:2])
    site.start_example("redis_dns.yml")
    site.wait_servers(addresses_of(HOSTS[:2]))
    client = RedisClient(22121, seconds=WAIT_SECONDS)
    cleanup.add(client.close)
    client.put(KEYS)
    assert client.count_hits(KEYS) == len(KEYS)
