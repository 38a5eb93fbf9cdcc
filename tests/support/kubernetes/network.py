"""The network of a cluster: an address for each new pod, DNS with caches, and the address of a Service."""

import ipaddress
import itertools
import shutil
import signal
import socket
import time
from pathlib import Path

import pytest

from support import namespaces
from support.name_server import TYPE_A, TYPE_AAAA, query
from support.process import START_SECONDS, Process, wait_for

NAMESPACE = "shop"
DNS_CACHE_SECONDS = 30  # This is the default of CoreDNS, for missing names too.
HOSTS = 3
DNSMASQ = "/usr/sbin/dnsmasq"
# Each pod gets the next subnet of its family's range. The first subnet has the servers of the cluster.
RANGES = {4: ipaddress.ip_network("10.9.0.0/16"), 6: ipaddress.ip_network("fd09::/112")}
SERVICE_RANGES = {4: "10.96.0.0/24", 6: "fd96::/112"}
SUBNET_BITS = 8


def _with_prefix(address) -> str:
    return f"{address}/{address.max_prefixlen - SUBNET_BITS}" + (" nodad" if address.version == 6 else "")


class PodNetwork(namespaces.Namespace):
    """The namespace of one pod. `addresses` has one address for each family of the cluster, and the primary one comes first."""

    def __init__(self, router: namespaces.Namespace, families: tuple, number: int):
        super().__init__()
        self._router, self._device = router, f"pod{number}"
        self.addresses = []
        router.ip(f"link add name {self._device} type veth peer name eth0 netns {self.path}", f"link set dev {self._device} up")
        if 6 not in families and Path("/proc/sys/net/ipv6").exists():
            with self.entered():
                Path("/proc/sys/net/ipv6/conf/all/disable_ipv6").write_text("1")
        self.ip("link set dev eth0 up")
        for family in families:
            gateway = RANGES[family][(number << SUBNET_BITS) + 1]
            router.ip(f"address add {_with_prefix(gateway)} dev {self._device}")
            self.ip(f"address add {_with_prefix(gateway + 1)} dev eth0", f"route add default via {gateway}")
            self.addresses.append(str(gateway + 1))

    def close(self):
        self._router.ip(f"link delete {self._device}")
        super().close()


class ClusterNetwork(namespaces.Namespace):
    """The namespace that routes between the pods. The control plane, the DNS servers and the test's clients run in it.

    Each host has its own DNS cache, as with NodeLocal DNSCache or several replicas of CoreDNS, so the pods learn of a new address
    at different times. Packets to the address of a deleted pod vanish.
    """

    def __init__(self, folder: Path, cleanup, families: tuple = (4,)):
        if refusal := namespaces.refusal() or ("" if shutil.which(DNSMASQ) else "dnsmasq is missing"):
            pytest.skip(f"no cluster can be made here ({refusal})")
        if 6 in families and not Path("/proc/sys/net/ipv6").exists():
            pytest.skip("this kernel has no IPv6")
        super().__init__()
        cleanup.add(self.close)
        self.folder, self.cleanup, self.families = folder, cleanup, families
        self._numbers = itertools.count(1)
        self.address, *self._cache_addresses = (str(RANGES[families[0]][1 + each]) for each in range(1 + HOSTS))
        for family in families:
            with self.entered():
                Path("/proc/sys/net", "ipv4/ip_forward" if family == 4 else "ipv6/conf/all/forwarding").write_text("1")
                if family == 6:
                    Path("/proc/sys/net/ipv6/conf/default/accept_dad").write_text("0")
            self.ip(f"route add blackhole {RANGES[family]}")
        flag = "nodad" if families[0] == 6 else ""  # Without it, the address is not usable at once.
        self.ip(*(f"address add {address} dev lo {flag}" for address in (self.address, *self._cache_addresses)),
                f"route add {SERVICE_RANGES[families[0]]} dev lo src {self.address}")
        self._records = folder / "records"
        self._records.touch()
        self._authority = self._start_dnsmasq(self.address, f"--addn-hosts={self._records}", "--local=/#/",
                                              f"--local-ttl={DNS_CACHE_SECONDS}")
        self._caches = [self._start_dnsmasq(address, f"--server={self.address}", f"--neg-ttl={DNS_CACHE_SECONDS}")
                        for address in self._cache_addresses]
        self._published, self._refilled_at = {}, -DNS_CACHE_SECONDS
        self._spared_hosts = itertools.cycle([None, *range(HOSTS)])

    def start(self, name: str, argv) -> Process:
        with self.entered():
            process = Process(argv, self.folder / f"{name}.log")
        self.cleanup.add(process.kill)
        return process

    def _start_dnsmasq(self, address: str, *options) -> Process:
        server = self.start(f"dns-{address}", [DNSMASQ, "--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts",
                                               "--bind-interfaces", f"--listen-address={address}", *options])
        wait_for(lambda: "started" in server.output(), START_SECONDS, "dnsmasq has started")
        return server

    def add_pod(self) -> PodNetwork:
        return PodNetwork(self, self.families, next(self._numbers))

    def resolv_conf(self, host: int) -> str:
        return (f"search {NAMESPACE}.svc.cluster.local svc.cluster.local cluster.local\n"
                f"nameserver {self._cache_addresses[host % HOSTS]}\noptions ndots:5\n")

    def publish(self, addresses: dict):
        """Replaces all records. `addresses` maps each name, such as ring-0.ring-peers, to its address."""
        records = {f"{name}.{NAMESPACE}.svc.cluster.local": address for name, address in addresses.items()}
        if records == self._published:
            return
        if self._published.keys() - records.keys() and time.monotonic() > self._refilled_at + DNS_CACHE_SECONDS:
            self._refill_caches()
        self._published = records
        self._records.write_text("".join(f"{address} {name}\n" for name, address in records.items()))
        self._authority.child.send_signal(signal.SIGHUP)

    def _refill_caches(self):
        """Makes the worst case happen, in which a cache fetches an address just before the pod loses it.

        The hosts take turns at being spared, so that one peer sometimes reaches a new pod long before the other.
        """
        spared = next(self._spared_hosts)
        for host in set(range(HOSTS)) - {spared}:
            cache, clearings = self._caches[host], self._caches[host].output().count("cleared cache")
            cache.child.send_signal(signal.SIGHUP)
            wait_for(lambda: cache.output().count("cleared cache") > clearings, START_SECONDS, "the cache is empty")
            with self.entered(), socket.socket(socket.AF_INET if self.families[0] == 4 else socket.AF_INET6,
                                               socket.SOCK_DGRAM) as client:
                client.settimeout(START_SECONDS)
                for name, kind in itertools.product(self._published, (TYPE_A, TYPE_AAAA)):
                    client.sendto(query(name, kind), (self._cache_addresses[host], 53))
                    client.recv(512)
        self._refilled_at = time.monotonic()

    def balance(self, service: str, pods: list):
        """Sends each new connection to `service` to one of the addresses `pods`. Open ones stay, as with kube-proxy."""
        family = "ip" if self.families[0] == 4 else "ip6"
        choices = ", ".join(f"{number} : {address}" for number, address in enumerate(pods))
        nat = f"{family} daddr {service} dnat to numgen random mod {len(pods)} map {{ {choices} }}" if pods else ""
        self.run("nft", "-f", "-", stdin=f"""
            table {family} services
            flush table {family} services
            table {family} services {{
              chain balance {{ type nat hook output priority -100; {nat}
              }}
              chain refuse {{ type filter hook output priority 0; {family} daddr {service} meta l4proto tcp reject with tcp reset
              }}
            }}""")
