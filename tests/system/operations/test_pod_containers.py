"""Runs the containers of the chart and of the manifests as the image's user, in each kind of cluster network."""

import json
import signal
import socket
import sys

import pytest
import redis

from support import helm_chart, manifests
from support.kubernetes.network import ClusterNetwork
from support.kubernetes.pod import Pod, require_containers, secret
from support.kvferry import ROOT
from support.pod_cluster import WAIT_SECONDS
from support.process import wait_for

NETWORKS = {"IPv6": (6,), "dual stack": (4, 6), "IPv6 disabled": (4,), "no IPv6 in the kernel": (4,)}
CHART_VALUES = ["passwordSecret=passwords", "backup.claim=backups"]


def make_pod(cluster: ClusterNetwork, name: str, spec: dict, objects: dict, secrets: dict) -> Pod:
    require_containers(cluster.folder)
    objects = {**objects, **{("Secret", each): secret(each, files) for each, files in secrets.items()}}
    pod = Pod(cluster, name, spec, lambda *key: objects[key])
    cluster.cleanup.add(pod.close)
    return pod


def start_ring(cluster: ClusterNetwork, objects: dict, name: str, secrets: dict, prefix=()) -> list:
    spec = objects["StatefulSet", name]["spec"]["template"]["spec"]
    pods = [make_pod(cluster, f"{name}-{number}", spec, objects, secrets) for number in range(3)]
    cluster.publish({f"{pod.name}.{name}-peers": pod.address for pod in pods})
    for pod in pods:
        pod.prefix = prefix
        pod.start()
    for pod in pods:
        wait_for(lambda: passes(pod, "readinessProbe"), WAIT_SECONDS, "the pod is ready", 0.1)
    return pods


def passes(pod: Pod, probe: str) -> bool:
    assert pod.kvferry.process.is_alive(), pod.kvferry.process.output()
    return pod.kvferry.passes(probe)


def warning_codes(pod: Pod) -> set:
    return {json.loads(line).get("code") for line in pod.kvferry.process.output().splitlines() if line.startswith("{")} - {None}


def check_ring(pods: list, password: str):
    for pod in pods:
        for address in pod.network.addresses:
            with pod.cluster.entered(), redis.Redis(address, password=password, socket_timeout=WAIT_SECONDS) as client:
                assert client.set("k", address) and client.get("k") == address.encode()
                for port in pod.kvferry.spec["ports"]:
                    socket.create_connection((address, port["containerPort"]), WAIT_SECONDS).close()
        assert warning_codes(pod) == set()


@pytest.mark.parametrize("network", NETWORKS)
def test_the_charts_ring_serves_each_address_family_without_a_warning(tmp_path, cleanup, network):
    cluster = ClusterNetwork(tmp_path, cleanup, NETWORKS[network])
    prefix = [sys.executable, "-B", ROOT / "tests/support/without_ipv6.py"] if network == "no IPv6 in the kernel" else []
    pods = start_ring(cluster, helm_chart.render(*CHART_VALUES), "ring", helm_chart.secrets(tmp_path), prefix)
    pods[0].kvferry.send_signal(signal.SIGHUP)  # A reload must recognize its listeners.
    wait_for(lambda: pods[0].kvferry.process.output().count("configuration applied") == 2, WAIT_SECONDS, "the node has reloaded")
    check_ring(pods, helm_chart.PASSWORD)
    with cluster.entered():  # The backup job needs the console.
        socket.create_connection((pods[0].address, 22222), WAIT_SECONDS).close()
    with pods[0].network.entered(), redis.Redis("127.0.0.1", password=helm_chart.PASSWORD) as client:  # kubectl port-forward
        assert client.client_info()["addr"].startswith("127.0.0.1:")


@pytest.mark.parametrize("file", sorted(path.name for path in manifests.FOLDER.glob("ring*.yaml")))
def test_the_ring_of_a_manifest_serves_ipv6_without_a_warning(tmp_path, cleanup, file):
    cluster = ClusterNetwork(tmp_path, cleanup, (6,))
    check_ring(start_ring(cluster, manifests.manifest(file), "kvferry", manifests.secrets(tmp_path)), manifests.SECRET)


def test_the_sidecar_answers_its_probes_over_ipv6(tmp_path, cleanup):
    cluster, objects = ClusterNetwork(tmp_path, cleanup, (6,)), manifests.manifest("sidecar.yaml")
    spec = objects["Deployment", "app"]["spec"]["template"]["spec"]
    pod = make_pod(cluster, "app-0", spec, objects, manifests.secrets(tmp_path))
    pod.kvferry.start()
    wait_for(lambda: passes(pod, "startupProbe") and passes(pod, "livenessProbe"), WAIT_SECONDS, "the sidecar has started", 0.1)


@pytest.mark.parametrize("mode, is_warned_of", [(0o440, False), (0o460, True), (0o444, True)])
def test_only_read_access_for_the_nodes_own_group_is_no_exposure(tmp_path, cleanup, mode, is_warned_of):
    cluster, objects = ClusterNetwork(tmp_path, cleanup), helm_chart.render(*helm_chart.EVERYTHING)
    spec = objects["StatefulSet", "ring"]["spec"]["template"]["spec"]
    if is_warned_of:
        next(each for each in spec["volumes"] if each["name"] == "tls")["secret"]["defaultMode"] = mode
    pod = make_pod(cluster, "ring-0", spec, objects, helm_chart.secrets(tmp_path))
    pod.start()
    wait_for(lambda: passes(pod, "livenessProbe"), WAIT_SECONDS, "the node runs", 0.1)
    assert ("W40" in warning_codes(pod)) == is_warned_of
