"""Network namespaces, joined by veth pairs through a router that nftables can cut.

They are what `ip netns add` makes, but held by descriptors instead of mounts: so they work in a chroot, need no names, and
are gone with the test however it ends. The machine's own network is never touched.
"""

import contextlib
import ctypes
import os
import shutil
import subprocess
from pathlib import Path

CLONE_NEWNET = 0x40000000
CURRENT = "/proc/thread-self/ns/net"
LIBC = ctypes.CDLL(None, use_errno=True)


def _check(result: int):
    if result != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


@contextlib.contextmanager
def _returning():
    """Brings this thread back to the namespace that it is in now."""
    with open(CURRENT, "rb") as home:
        _check(LIBC.setns(home.fileno(), CLONE_NEWNET))  # Who may not come back must not leave.
        try:
            yield
        finally:
            _check(LIBC.setns(home.fileno(), CLONE_NEWNET))


def refusal() -> str:
    """Why this process can make no namespaces; empty when it can."""
    try:
        with _returning():
            _check(LIBC.unshare(CLONE_NEWNET))
    except OSError as error:
        return str(error)
    return "" if shutil.which("ip") and shutil.which("nft") else "ip or nft is missing; ./test --full installs them"


class Namespace:
    """A network of its own, at first with nothing but a loopback device."""

    def __init__(self):
        with _returning():
            _check(LIBC.unshare(CLONE_NEWNET))
            self._descriptor = os.open(CURRENT, os.O_RDONLY)
        self.path = "%s/fd/%d" % (os.path.realpath("/proc/self"), self._descriptor)
        self.ip("link set lo up")

    @contextlib.contextmanager
    def entered(self):
        """Sockets and processes that this thread makes meanwhile are in the namespace, and stay there."""
        with _returning():
            _check(LIBC.setns(self._descriptor, CLONE_NEWNET))
            yield

    def run(self, *argv, stdin: str = "") -> str:
        env = {"PATH": os.environ["PATH"] + ":/usr/sbin:/sbin"}
        with self.entered():
            done = subprocess.run(argv, input=stdin, capture_output=True, text=True, env=env, check=False)
        assert done.returncode == 0, "%s %s: %s" % (argv, stdin, done.stderr)
        return done.stdout

    def ip(self, *commands):
        self.run("ip", "-batch", "-", stdin="\n".join(commands) + "\n")

    def close(self):
        os.close(self._descriptor)


class Host(Namespace):
    """A namespace with an address, whose only way out leads through `router`."""

    def __init__(self, router: Namespace, number: int):
        super().__init__()
        self.address, self.device = "10.0.%d.2" % number, "host%d" % number
        gateway = "10.0.%d.1" % number
        router.ip("link add name %s type veth peer name eth0 netns %s" % (self.device, self.path),
                  "address add %s/24 dev %s" % (gateway, self.device), "link set dev %s up" % self.device)
        self.ip("address add %s/24 dev eth0" % self.address, "link set dev eth0 up", "route add default via " + gateway)


class Network:
    """`count` hosts around a router."""

    def __init__(self, count: int):
        self.router = Namespace()
        with self.router.entered():
            Path("/proc/sys/net/ipv4/ip_forward").write_text("1")
        self.router.run("nft", "add table ip cut; add chain ip cut passing { type filter hook forward priority 0; }")
        self.hosts = [Host(self.router, number) for number in range(count)]

    def cut_off(self, hosts):
        """Packets between `hosts` and the others vanish; nobody is told."""
        inside = "{ %s }" % ", ".join(host.address for host in hosts)
        rule = "add rule ip cut passing ip saddr %s ip daddr %s drop;"
        self.router.run("nft", rule % (inside, "!= " + inside) + rule % ("!= " + inside, inside))

    def drop(self, sources, destinations, port=None):
        """Drops packets in one direction. With `port`, the connections that the destinations have opened keep working."""
        sets = tuple(", ".join(host.address for host in hosts) for hosts in (sources, destinations))
        match = "ip saddr { %s } ip daddr { %s }" % sets + (" tcp dport %d" % port if port else "")
        self.router.run("nft", "add rule ip cut passing %s drop" % match)

    def heal(self):
        self.router.run("nft", "flush chain ip cut passing")

    def close(self):
        for namespace in [*self.hosts, self.router]:
            namespace.close()
