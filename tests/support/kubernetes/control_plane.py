"""Runs etcd, Kubernetes' API server and its controller manager in a cluster's network."""

import http.client
import json
import ssl

from support.certificates import openssl
from support.helm_chart import CHART, helm, tool
from support.kubernetes.network import NAMESPACE, SERVICE_RANGES, ClusterNetwork
from support.process import wait_for

START_SECONDS = 180
CONTROLLERS = "statefulset,endpointslice,garbagecollector"
GROUPS = {"StatefulSet": "apis/apps/v1", "EndpointSlice": "apis/discovery.k8s.io/v1"}
GLOBAL_KINDS = ("Namespace", "Node")


class ControlPlane:
    def __init__(self, network: ClusterNetwork):
        self.network, folder = network, network.folder
        self._kubeconfig, key = folder / "kubeconfig", folder / "accounts.key"
        self._tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self._tls.check_hostname, self._tls.verify_mode = False, ssl.CERT_NONE
        openssl("genrsa", "-out", key, 2048)
        (folder / "tokens").write_text("token,admin,admin,system:masters\n")
        self._kubeconfig.touch(0o600)
        self._kubeconfig.write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "users": [{"name": "test", "user": {"token": "token"}}],
            "clusters": [{"name": "test", "cluster": {"server": "https://127.0.0.1:6443", "insecure-skip-tls-verify": True}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test", "namespace": NAMESPACE}}]}))
        network.start("etcd", [
            tool("etcd"), "--data-dir", folder / "etcd", "--unsafe-no-fsync", "--listen-peer-urls=http://127.0.0.1:2380",
            "--initial-advertise-peer-urls=http://127.0.0.1:2380", "--initial-cluster=default=http://127.0.0.1:2380",
            "--listen-client-urls=http://127.0.0.1:2379", "--advertise-client-urls=http://127.0.0.1:2379"])
        network.start("kube-apiserver", [
            tool("kube-apiserver"), "--etcd-servers=http://127.0.0.1:2379", "--bind-address=127.0.0.1", f"--cert-dir={folder}",
            f"--advertise-address={network.address}", f"--token-auth-file={folder}/tokens", "--service-account-issuer=test",
            f"--service-account-key-file={key}", f"--service-account-signing-key-file={key}",
            "--service-cluster-ip-range=" + ",".join(SERVICE_RANGES[family] for family in network.families),
            "--disable-admission-plugins=ServiceAccount"])
        wait_for(self._is_ready, START_SECONDS, "the API server is ready", poll_seconds=0.5)
        self.create({"kind": "Namespace", "metadata": {"name": NAMESPACE}})

    def start_controllers(self):
        self.network.start("kube-controller-manager", [tool("kube-controller-manager"), f"--kubeconfig={self._kubeconfig}",
                                                       f"--controllers={CONTROLLERS}", "--leader-elect=false", "--secure-port=0"])

    def _request(self, method: str, path: str, body=None) -> tuple:
        connection = http.client.HTTPSConnection("127.0.0.1", 6443, timeout=START_SECONDS, context=self._tls)
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        try:
            with self.network.entered():
                connection.request(method, path, body and json.dumps(body),
                                   {"Authorization": "Bearer token", "Content-Type": kind})
            response = connection.getresponse()
            return response.status, response.read()
        finally:
            connection.close()

    def _is_ready(self) -> bool:
        try:
            return self._request("GET", "/readyz")[0] == 200
        except OSError:
            return False

    def call(self, method: str, kind: str, name: str = "", body=None):
        """Returns the object, or None if it does not exist. `name` may end with a subresource, as ring-0/status does."""
        scope = "" if kind in GLOBAL_KINDS else f"/namespaces/{NAMESPACE}"
        status, reply = self._request(method, f"/{GROUPS.get(kind, 'api/v1')}{scope}/{kind.lower()}s/{name}".rstrip("/"), body)
        assert status < 300 or status == 404, reply
        return json.loads(reply) if status < 300 else None

    def get(self, kind: str, name: str):
        return self.call("GET", kind, name)

    def all(self, kind: str) -> dict:
        return {each["metadata"]["name"]: each for each in self.call("GET", kind)["items"]}

    def create(self, resource: dict):
        assert self.call("POST", resource["kind"], body=resource)

    def helm(self, *words, values=()):
        with self.network.entered():
            return helm(*words, "--kubeconfig", self._kubeconfig, "--namespace", NAMESPACE, values=values)

    def upgrade(self, *values, chart=CHART):
        """Installs or upgrades the release `ring`, and returns Helm's result."""
        return self.helm("upgrade", "--install", "ring", chart, values=values)

    def orphan_pods(self, name: str):
        """Does what `kubectl delete statefulset NAME --cascade=orphan` does."""
        assert self.call("DELETE", "StatefulSet", name, {"propagationPolicy": "Orphan"})
        wait_for(lambda: not self.get("StatefulSet", name), START_SECONDS, "the StatefulSet is gone", poll_seconds=0.5)

    def is_rolled_out(self, name: str) -> bool:
        """Is true when `kubectl rollout status` would return, and all pods are available."""
        found = self.get("StatefulSet", name)
        status, replicas = found["status"], found["spec"]["replicas"]
        return (status.get("observedGeneration") == found["metadata"]["generation"]
                and status["currentRevision"] == status["updateRevision"]
                and status["replicas"] == status.get("availableReplicas", 0) == replicas)
