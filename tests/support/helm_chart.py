"""Renders the Helm chart, and runs its pods as plain processes on the hosts of a pod_cluster.Cluster."""

import base64
import re
import shutil
import subprocess

import pytest
import redis
import yaml

from support.certificates import Authority
from support.kvferry import ROOT, program
from support.managed_ring import kill_servers_in
from support.pod_cluster import DOMAIN, WAIT_SECONDS, Cluster, status_of

CHART = ROOT / "packaging/helm/kvferry"
TOOLS = ROOT / "build/servers/kubernetes/bin"
EVERYTHING = ["passwordSecret=passwords", "tls.secret=certificates", "tls.clients=true", "backup.claim=backups"]
PASSWORD = "the-password"


def tool(name: str) -> str:
    found = shutil.which(name, path=str(TOOLS)) or shutil.which(name)
    return found or pytest.skip(f"{name} is missing; ./test --full installs it")


def helm(*words, values=()):
    return subprocess.run([tool("helm"), *map(str, words), *(f"--set={value}" for value in values)], capture_output=True,
                          text=True, check=False)


def render(*values) -> dict:
    done = helm("template", "ring", CHART, "--namespace", "shop", values=values)
    assert done.returncode == 0, done.stderr
    return {(each["kind"], each["metadata"]["name"]): each for each in yaml.safe_load_all(done.stdout) if each}


class Release:
    """Each volume is a folder, and the pods' files and arguments name those folders in place of the mount points."""

    def __init__(self, cluster: Cluster):
        self.cluster, self.pods = cluster, {}
        folder = cluster.folder
        cluster.publish({f"ring-{number}.ring-peers": cluster.hosts[number] for number in range(3)})
        authority = Authority(folder / "authority")
        made = authority.issue("pods", "ring", f"DNS:ring,DNS:*.ring-peers.{DOMAIN}")
        certificates = {"ca.crt": authority.cert.read_text(), "tls.crt": made.cert.read_text(), "tls.key": made.key.read_text()}
        for secret, files in {"passwords": {"password": PASSWORD, "admin-token": "token"}, "certificates": certificates}.items():
            (folder / secret).mkdir()
            for name, text in files.items():
                (folder / secret / name).write_text(text)

    def start(self, objects: dict, spec: dict, name: str, host, binary=None):
        container, = spec["containers"]
        sources = {each["name"]: each.get("secret", {}).get("secretName") for each in spec["volumes"]}
        paths = {each["mountPath"]: self.cluster.folder / (sources.get(each["name"]) or f"{each['name']}-{name}")
                 for each in container["volumeMounts"]}
        for path in paths.values():
            path.mkdir(exist_ok=True)
        for (kind, secret), each in objects.items():
            if kind == "Secret" and secret in sources.values():
                for file, content in each["data"].items():
                    if not (self.cluster.folder / secret / file).exists():  # An upgrade keeps the chart's own secret.
                        (self.cluster.folder / secret / file).write_bytes(base64.b64decode(content))

        def placed(text: str) -> str:
            return re.sub("(%s)/" % "|".join(paths), lambda found: f"{paths[found[1]]}/", text)
        if "/config" in paths:
            (paths["/config"] / "kvferry.yml").write_text(placed(objects["ConfigMap", "ring"]["data"]["kvferry.yml"]))
            self.cluster.cleanup.add(lambda: kill_servers_in(paths["/data"] / "server"))
        environment = {"PATH": "/usr/bin:/bin", **{each["name"]: name for each in container.get("env", [])}}
        return self.cluster.start(host, [binary or program(), *map(placed, container["args"])], environment)

    def start_pod(self, objects: dict, number: int, binary=None):
        spec = objects["StatefulSet", "ring"]["spec"]["template"]["spec"]
        self.pods[number] = self.start(objects, spec, f"ring-{number}", self.cluster.hosts[number], binary)

    def is_ready(self, number: int) -> bool:
        return status_of(self.cluster.hosts[number], 9115, "/readyz") == 200

    def client(self, number: int, has_tls: bool = True) -> redis.Redis:
        return redis.Redis(self.cluster.hosts[number].address, password=PASSWORD, socket_timeout=WAIT_SECONDS, ssl=has_tls,
                           ssl_ca_certs=self.cluster.folder / "certificates/ca.crt")
