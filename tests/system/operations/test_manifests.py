"""Runs the configurations of the container image and of the Kubernetes manifests, unchanged.

A network namespace stands for each pod, and a hosts file for the cluster's DNS. No container engine or cluster takes part.
"""

import re
import signal
import subprocess

import pytest
import yaml

from support.kvferry import ROOT, program
from support.manifests import SECRET, Pod, make_peer_secret, manifest
from support.name_server import NameServer
from support.pod_cluster import WAIT_SECONDS, Cluster, status_of
from support.process import wait_for
from support.redis import RedisWire
from support.trial_node import init_ring, without_cluster_clients
from support.wire import Wire

RINGS = {"ring.yaml": "memory", "ring-durable.yaml": "durable", "ring-redis.yaml": "redis"}
# The values of these settings depend on the host.
HOST_SETTINGS = {"rack", "listen", "sentinel_listen", "primary_listen", "dyn_listen", "hint_dir", "durable", "servers",
                 "peer_tls_cert", "peer_tls_key", "peer_tls_ca"}
# A manifest lists its seeds itself, and the other two have the right default in one datacenter.
UNNEEDED_SETTINGS = {"dyn_seed_provider", "dyn_seed_options", "ordering_datacenter", "data_store"}
# A new hash tag would stop the rolling update of a ring that runs from these files. Hints need a volume.
OMITTED_SETTINGS = {"ring.yaml": {"hash_tag", "hint_dir"}, "ring-durable.yaml": {"hash_tag"}, "ring-redis.yaml": set()}


@pytest.fixture
def cluster(tmp_path, cleanup):
    return Cluster(tmp_path, cleanup)


def test_the_image_configuration_serves_both_protocols(cluster):
    host = cluster.hosts[0]
    cluster.start(host, [program(), "-c", ROOT / "packaging/container/kvferry.yml"])
    wait_for(lambda: status_of(host, 9115, "/readyz") == 200, WAIT_SECONDS, "the container is ready")
    with host.entered(), Wire(11211) as memcached, RedisWire(6379) as redis:
        memcached.ask(b"set k 0 0 1\r\nv\r\n", b"STORED\r\n")
        assert redis.command("GET", "k") == b"$1\r\nv\r\n"


def test_the_sidecar_proxies_to_its_pool(cluster):
    backends = {f"memcached-{number}.memcached": cluster.hosts[number] for number in range(2)}
    cluster.publish(backends)
    for host in backends.values():
        server = cluster.start(host, ["memcached", "-u", "nobody", "-t", "1"])
        with host.entered():
            server.wait_listening(11211)
    pod = Pod(cluster, cluster.hosts[2], manifest("sidecar.yaml"), ("Deployment", "app"), "app-1")
    wait_for(lambda: pod.passes("startupProbe"), WAIT_SECONDS, "the sidecar has started")
    assert pod.passes("livenessProbe")
    with pod.host.entered(), Wire(11211) as client:
        wait_for(lambda: all(client.ask_line(b"set k%d 0 0 1\r\nv\r\n" % number) == b"STORED\r\n" for number in range(20)),
                 WAIT_SECONDS, "both backends store keys")
    assert pod.process.terminate() == 0


@pytest.mark.parametrize("file", RINGS)
def test_the_ring_forbids_two_replicas_on_one_host(file):
    pod = manifest(file)["StatefulSet", "kvferry"]["spec"]["template"]
    assert pod["spec"]["affinity"]["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"] == [
        {"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": pod["metadata"]["labels"]}}]


@pytest.mark.parametrize("file", RINGS)
def test_the_ring_has_the_settings_of_ring_init_and_passes_a_strict_check(tmp_path, file):
    def settings(text: str, without: set) -> dict:
        return {name: name in HOST_SETTINGS or value for name, value in yaml.safe_load(text)["ring"].items()
                if name not in without}

    text = manifest(file)["ConfigMap", "kvferry-ring"]["data"]["kvferry.yml"]
    init_ring(tmp_path / "ring", "--passwords", "--tls", "--store", RINGS[file],
              "10.0.1.2:a:dc1", "10.0.2.2:b:dc1", "10.0.3.2:c:dc1")
    without_cluster_clients(tmp_path / "ring")
    written = (tmp_path / "ring/10.0.1.2/kvferry.yml").read_text()
    assert settings(text, {"dyn_seeds"}) == settings(written, UNNEEDED_SETTINGS | OMITTED_SETTINGS[file])

    text = re.sub(r"kvferry-(\d)\.kvferry-peers\S+local", r"127.0.1.1\1", text)  # Only a cluster resolves these names.
    text = text.replace(" /peer-tls/", f" {make_peer_secret(tmp_path, 'kvferry-peer-tls')}/")
    (tmp_path / "pod.yml").write_text(text.replace(" /data/", f" {tmp_path}/"))
    variables = {"POD_NAME": "kvferry-0", "POD_NAMESPACE": "shop", "ADMIN_TOKEN": SECRET, "CLIENT_PASSWORD": SECRET}
    done = subprocess.run([program(), "check", "--strict", tmp_path / "pod.yml"], env=variables, capture_output=True, check=False)
    assert done.returncode == 0, done.stderr.decode()


def test_the_ring_forms_when_each_pod_starts_only_after_the_previous_one_is_ready(cluster):
    with cluster.hosts[3].entered():
        dns = NameServer(cluster.hosts[3].address)
    cluster.cleanup.add(dns.stop)
    cluster.names.use(dns)
    objects = manifest("ring.yaml")
    for number in range(objects["StatefulSet", "kvferry"]["spec"]["replicas"]):
        cluster.publish({f"kvferry-{each}.kvferry-peers": cluster.hosts[each] for each in range(number + 1)})
        pod = Pod(cluster, cluster.hosts[number], objects, ("StatefulSet", "kvferry"), f"kvferry-{number}")
        wait_for(lambda: pod.passes("readinessProbe"), WAIT_SECONDS, "the pod is ready")
    wait_for(lambda: pod.redis("SET", "k", "v") == b"+OK\r\n", WAIT_SECONDS, "the ring serves")
    assert pod.redis("GET", "k", password="").startswith(b"-NOAUTH")


def test_the_ring_forms_and_refills_a_pod_that_returns_at_another_address(cluster):
    objects = manifest("ring.yaml")

    def start(number, host):
        return Pod(cluster, host, objects, ("StatefulSet", "kvferry"), f"kvferry-{number}")

    def publish(pods):
        cluster.publish({f"kvferry-{number}.kvferry-peers": pod.host for number, pod in enumerate(pods)})

    def is_healthy(pod):
        status = cluster.start(pod.host, [program(), "ring", "status", "127.0.0.1:22222"])
        return status.child.wait(WAIT_SECONDS) == 0

    # As in a cluster, the names appear only after the pods have started.
    pods = [start(number, cluster.hosts[number]) for number in range(objects["StatefulSet", "kvferry"]["spec"]["replicas"])]
    wait_for(lambda: all(pod.passes("livenessProbe") for pod in pods), WAIT_SECONDS, "the pods run")
    publish(pods)
    wait_for(lambda: all(pod.passes("readinessProbe") for pod in pods), WAIT_SECONDS, "the pods are ready")
    wait_for(lambda: is_healthy(pods[0]), WAIT_SECONDS, "the ring is healthy")
    assert pods[0].redis("SET", "k", "v") == b"+OK\r\n"

    pods[2].process.child.send_signal(signal.SIGTERM)
    wait_for(lambda: not pods[2].passes("readinessProbe"), WAIT_SECONDS, "the stopping pod is not ready")
    assert pods[2].process.terminate() == 0

    pods[2] = start(2, cluster.hosts[3])
    publish(pods)
    wait_for(lambda: pods[2].passes("readinessProbe"), WAIT_SECONDS, "the new pod is ready")
    pods[0].process.kill()
    wait_for(lambda: pods[2].redis("GET", "k") == b"$1\r\nv\r\n", WAIT_SECONDS, "the new pod completes a quorum")

    # A Service moves only new connections, so a pod without a quorum must close the open ones.
    with pods[2].host.entered(), RedisWire(pods[2].port("redis"), seconds=WAIT_SECONDS) as client:
        assert client.value("AUTH", SECRET) == b"OK"
        pods[1].process.freeze()
        client.expect_closed()


@pytest.mark.parametrize(("file", "write", "read"), [
    ("ring-durable.yaml", ["SET", "k", "v"], ["GET", "k"]), ("ring-redis.yaml", ["HMSET", "k", "f", "v"], ["HGET", "k", "f"])])
def test_a_ring_with_volumes_keeps_its_keys_when_all_pods_are_killed_and_move(cluster, file, write, read):
    objects = manifest(file)
    for hosts, command, reply in ((cluster.hosts[:3], write, b"+OK\r\n"), (cluster.hosts[1:], read, b"$1\r\nv\r\n")):
        pods = [Pod(cluster, host, objects, ("StatefulSet", "kvferry"), f"kvferry-{number}") for number, host in enumerate(hosts)]
        cluster.publish({f"kvferry-{number}.kvferry-peers": host for number, host in enumerate(hosts)})
        for pod in pods:
            for probe in sorted({"startupProbe", "readinessProbe"} & pod.container.keys(), reverse=True):
                wait_for(lambda: pod.passes(probe), WAIT_SECONDS, "the pod passes its " + probe)
        wait_for(lambda: pods[0].redis(*command) == reply, WAIT_SECONDS, "the ring serves the key")
        assert pods[0].redis(*command, password="").startswith(b"-NOAUTH")
        for pod in pods:
            pod.kill()
