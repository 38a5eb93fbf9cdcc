"""Renders the Helm chart, and runs its pods as plain processes on the hosts of a pod_cluster.Cluster."""

import base64
import re
import shutil
import subprocess

import pytest
import yaml

from support.certificates import Authority
from support.kvferry import ROOT, program
from support.managed_ring import kill_servers_in
from support.pod_cluster import DOMAIN, Cluster, status_of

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


def secrets(folder) -> dict:
    """Maps the name of each secret that EVERYTHING names to its files."""
    authority = Authority(folder / "authority")
    made = authority.issue("pods", "ring", f"DNS:ring,DNS:*.ring-peers.{DOMAIN}")
    certificates = {"ca.crt": authority.cert.read_text(), "tls.crt": made.cert.read_text(), "tls.key": made.key.read_text()}
    return {"passwords": {"password": PASSWORD, "admin-token": "token"}, "certificates": certificates}


def write_earlier_chart(folder, *values):
    """Writes a chart with the objects that release 0.8.0 has made by default, and returns its folder."""
    objects = render(EVERYTHING[0], "podManagementPolicy=Parallel", *values)
    data, stateful_set = objects["ConfigMap", "ring"]["data"], objects["StatefulSet", "ring"]
    data["kvferry.yml"] = re.sub(r" +peer_tls_.*\n", "", data["kvferry.yml"])
    del objects["Secret", "ring-peer-authority"], stateful_set["metadata"]["annotations"]
    spec = stateful_set["spec"]["template"]["spec"]
    for entries in (spec["volumes"], spec["containers"][0]["volumeMounts"]):
        entries[:] = [each for each in entries if each["name"] != "peer-tls"]
    (folder / "earlier/templates").mkdir(parents=True)
    shutil.copy(CHART / "Chart.yaml", folder / "earlier")
    (folder / "earlier/templates/all.yaml").write_text(yaml.safe_dump_all(objects.values()))
    return folder / "earlier"


def succeeds(done) -> str:
    assert done.returncode == 0, done.stderr
    return done.stdout


class Release:
    """Each volume is a folder, and the pods' files and arguments name those folders in place of the mount points."""

    def __init__(self, cluster: Cluster):
        self.cluster = cluster
        folder = cluster.folder
        cluster.publish({f"ring-{number}.ring-peers": cluster.hosts[number] for number in range(3)})
        for secret, files in secrets(folder).items():
            (folder / secret).mkdir()
            for name, text in files.items():
                (folder / secret / name).write_text(text)

    def start(self, objects: dict, spec: dict, name: str, host):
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
        environment = {"PATH": "/usr/bin:/bin", **{each["name"]: each.get("value", name) for each in container.get("env", [])}}
        return self.cluster.start(host, [program(), *map(placed, container["args"])], environment)

    def start_pod(self, objects: dict, number: int):
        spec = objects["StatefulSet", "ring"]["spec"]["template"]["spec"]
        self.start(objects, spec, f"ring-{number}", self.cluster.hosts[number])

    def is_ready(self, number: int) -> bool:
        return status_of(self.cluster.hosts[number], 9115, "/readyz") == 200
