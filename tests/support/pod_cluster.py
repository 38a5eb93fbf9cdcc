"""A network namespace stands for each pod of a Kubernetes cluster, and a hosts file for the cluster's DNS."""

import http.client

import pytest

from support import namespaces
from support.name_server import ResolverFiles
from support.process import Process

WAIT_SECONDS = 90
DOMAIN = "shop.svc.cluster.local"


def status_of(host, port: int, path: str):
    """Returns the status of an HTTP request from inside `host`, or None if nothing listens."""
    with host.entered():
        connection = http.client.HTTPConnection(host.address, port, timeout=WAIT_SECONDS)
        try:
            connection.request("GET", path)
            return connection.getresponse().status
        except ConnectionError:
            return None
        finally:
            connection.close()


class Cluster:
    def __init__(self, folder, cleanup):
        self.folder, self.cleanup = folder, cleanup
        self.names = ResolverFiles(folder)
        if refusal := namespaces.refusal() or self.names.refusal():
            pytest.skip(f"no namespaces can be made here ({refusal})")
        self.network = namespaces.Network(4)
        cleanup.add(self.network.close)
        self.hosts = self.network.hosts

    def publish(self, hosts: dict):
        self.names.hosts.write_text("".join(f"{host.address} {name}.{DOMAIN}\n" for name, host in hosts.items()))

    def start(self, host, argv, env=None) -> Process:
        with host.entered():
            process = Process([*self.names.prefix, *argv], self.folder / f"{host.address}.log", env=env)
        self.cleanup.add(process.kill)
        return process
