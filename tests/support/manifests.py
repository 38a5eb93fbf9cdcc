"""The pods of the Kubernetes manifests as plain processes, on the hosts of a pod_cluster.Cluster."""

import re
import subprocess
from pathlib import Path

import yaml

from support.kvferry import ROOT, program
from support.pod_cluster import WAIT_SECONDS, Cluster, status_of
from support.redis import RedisWire

FOLDER = ROOT / "packaging/kubernetes"
SECRET = "secret"


def manifest(name: str) -> dict:
    """Maps the kind and name of each object to the object."""
    objects = yaml.safe_load_all((FOLDER / name).read_text())
    return {(each["kind"], each["metadata"]["name"]): each for each in objects}


def make_peer_secret(folder: Path, name: str) -> Path:
    """Follows the commands in the manifests' comments, once, and returns the folder that stands for the secret."""
    secret = folder / name
    if not secret.exists():
        secret.mkdir()
        (command, cert, key), = {re.search(rf"# (openssl .*)\n +# kubectl create secret tls {name} --cert=(\S+) --key=(\S+)",
                                           file.read_text()).groups() for file in FOLDER.glob("ring*.yaml")}
        subprocess.run(command.split(), cwd=secret, check=True, capture_output=True)
        (secret / cert).rename(secret / "tls.crt")
        (secret / key).rename(secret / "tls.key")
    return secret


def secrets(folder: Path) -> dict:
    """Maps the name of each secret that the manifests need to its files."""
    peer_files = {file.name: file.read_text() for file in make_peer_secret(folder, "kvferry-peer-tls").iterdir()}
    return {"kvferry-admin": {"token": SECRET}, "kvferry-client": {"password": SECRET}, "kvferry-peer-tls": peer_files}


class Pod:
    """The containers of a workload that are kvferry or Redis, with the arguments, variables and ConfigMap of its manifest."""

    def __init__(self, cluster: Cluster, host, objects: dict, workload: tuple, name: str):
        spec = objects[workload]["spec"]["template"]["spec"]
        self.host = host
        self.container, = [each for each in spec["containers"] + spec.get("initContainers", []) if each["name"] == "kvferry"]
        volume, *secrets = spec["volumes"]
        mount, *others = self.container["volumeMounts"]
        claims = objects[workload]["spec"].get("volumeClaimTemplates", [])
        assert [each["name"] for each in (mount, *others)] == [
            *(each["name"] for each in spec["volumes"]), *(each["metadata"]["name"] for each in claims)]
        paths = {each["mountPath"]: cluster.folder / f"{each['name']}-{name}" for each in others[len(secrets):]}
        for secret, each in zip(secrets, others):
            paths[each["mountPath"]] = make_peer_secret(cluster.folder, secret["secret"]["secretName"])
        folder = cluster.folder / host.address
        folder.mkdir(exist_ok=True)
        for file, text in objects["ConfigMap", volume["configMap"]["name"]]["data"].items():
            for point, path in paths.items():
                path.mkdir(exist_ok=True)
                text = text.replace(f" {point}/", f" {path}/")
            (folder / file).write_text(text)
        fields = {"metadata.name": name, "metadata.namespace": "shop", None: SECRET}
        env = {each["name"]: each.get("value") or fields[each["valueFrom"].get("fieldRef", {}).get("fieldPath")]
               for each in self.container["env"]}
        arguments = [word.replace(mount["mountPath"], str(folder)) for word in self.container["args"]]
        self.servers = []
        for server in (each for each in spec.get("initContainers", []) if each["name"] == "redis"):
            paths = {each["mountPath"]: cluster.folder / f"{each['name']}-{name}" for each in server["volumeMounts"]}
            self.servers.append(cluster.start(host, [paths.get(word, word) for word in server["command"]]))
        self.process = cluster.start(host, [program(), *arguments], {"PATH": "/usr/bin:/bin", **env})

    def kill(self):
        for process in (self.process, *self.servers):
            process.kill()

    def port(self, name: str) -> int:
        return next(each["containerPort"] for each in self.container["ports"] if each["name"] == name)

    def passes(self, probe: str) -> bool:
        assert self.process.is_alive(), self.process.output()
        request = self.container[probe]["httpGet"]
        return status_of(self.host, self.port(request["port"]), request["path"]) == 200

    def redis(self, *command, password=SECRET) -> bytes:
        with self.host.entered(), RedisWire(self.port("redis"), seconds=WAIT_SECONDS) as client:
            if password:
                client.command("AUTH", password)
            return client.command(*command)
