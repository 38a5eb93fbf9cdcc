"""Runs the containers of a pod as a container runtime does: as the image's user, with a read-only root and mounted volumes."""

import base64
import contextlib
import http.client
import os
import shutil
import signal
import subprocess
from pathlib import Path

import pytest

from support.kvferry import program
from support.kubernetes.network import NAMESPACE, ClusterNetwork
from support.process import START_SECONDS, Process, wait_for

USER = 10001  # The image has this user and group.
# The arguments are the container's folder, the program of its image, and the command. The shell is the container's first process.
ENTER_CONTAINER = f"""
read -r pid _ < /proc/self/stat && echo "$pid" > "$0/pid"
root=$0/root
mount -t tmpfs -o mode=755 root "$root"
for folder in /usr /opt /bin /sbin /lib /lib64 /dev /sys; do
  if [ -d $folder ]; then mount --mkdir --rbind $folder "$root$folder"; fi
done
mount --mkdir -t proc proc "$root/proc"
mount --mkdir --bind "$0/etc" "$root/etc"
touch "$root/kvferry" && mount --bind "$1" "$root/kvferry"
while read -r mode point volume; do mount --mkdir --bind -o "$mode" "$volume" "$root$point"; done < "$0/mounts"
mount -o remount,ro "$root"
shift
exec /usr/sbin/chroot "$root" setpriv --reuid {USER} --regid {USER} --clear-groups --pdeathsig keep "$@"
"""


class Container:
    def __init__(self, pod: "Pod", spec: dict):
        assert "lifecycle" not in spec, "the stand-in for the kubelet runs no hooks"
        self.pod, self.spec, self.name = pod, spec, spec["name"]
        self.process = None
        self._folder = pod.folder / self.name
        for folder in ("root", "etc"):
            (self._folder / folder).mkdir(parents=True)
        shutil.copy("/etc/ld.so.cache", self._folder / "etc")
        for name, text in pod.resolver_files.items():
            (self._folder / "etc" / name).write_text(text)

    def start(self):
        pod = self.pod
        (self._folder / "mounts").write_text("".join(
            f"{'ro' if each.get('readOnly') else 'rw'} {each['mountPath']} {pod.volume(each['name'])}\n"
            for each in self.spec["volumeMounts"]))
        (self._folder / "pid").write_text("")
        variables = {each["name"]: pod.value_of(each) for each in self.spec.get("env", [])}
        command = [*self.spec.get("command", ["/kvferry"]), *self.spec.get("args", [])]
        with pod.network.entered():
            self.process = Process([*pod.prefix, "unshare", "--mount", "--pid", "--kill-child", "sh", "-ec", ENTER_CONTAINER,
                                    self._folder, pod.binary, *command],
                                   self._folder / "log", {"PATH": "/usr/bin:/bin", **variables})
        self.pid = int(wait_for((self._folder / "pid").read_text, START_SECONDS, "the container has a process"))

    def pids(self) -> list:
        """Returns the ids of the container's first process and of its children, such as the managed server."""
        children = subprocess.run(["pgrep", "-P", str(self.pid)], capture_output=True, text=True, check=False).stdout
        return [self.pid, *map(int, children.split())]

    def send_signal(self, number: int):
        if self.process.is_alive():
            with contextlib.suppress(ProcessLookupError):
                os.kill(self.pid, number)

    def kill(self):
        if self.process:
            self.send_signal(signal.SIGKILL)
            self.process.child.wait()

    def port(self, name: str) -> int:
        return next(each["containerPort"] for each in self.spec["ports"] if each["name"] == name)

    def passes(self, probe_name: str) -> bool:
        """Sends the probe from outside the pod to its primary address, as the kubelet does."""
        probe = self.spec[probe_name]
        connection = http.client.HTTPConnection(self.pod.address, self.port(probe["httpGet"]["port"]),
                                                timeout=probe.get("timeoutSeconds", 1))
        try:
            with self.pod.cluster.entered():
                connection.request("GET", probe["httpGet"]["path"])
            return 200 <= connection.getresponse().status < 400
        except (OSError, http.client.HTTPException):
            return False
        finally:
            connection.close()


class Pod:
    """`find` returns the ConfigMap or Secret of a kind and name. The volume of a claim outlives the pod."""

    def __init__(self, cluster: ClusterNetwork, name: str, spec: dict, find, binary=None):
        self.cluster, self.name, self.spec, self._find = cluster, name, spec, find
        self.binary = binary or program()
        self.prefix = []  # Each container starts through this command.
        self.network = cluster.add_pod()
        self.address = self.network.addresses[0]
        self.folder = cluster.folder / f"{name}-at-{self.address}"
        self.host = int(name.rpartition("-")[2])
        own_name = f"{name}.{spec.get('subdomain')}.{NAMESPACE}.svc.cluster.local {name}" if "subdomain" in spec else name
        self.resolver_files = {"resolv.conf": cluster.resolv_conf(self.host),
                               "hosts": f"127.0.0.1 localhost\n::1 localhost\n{self.address} {own_name}\n"}
        assert all(each["restartPolicy"] == "Always" for each in spec.get("initContainers", [])), "only sidecars are modelled"
        self.containers = [Container(self, each) for each in (*spec.get("initContainers", []), *spec["containers"])]
        self.kvferry, = (each for each in self.containers if each.name == "kvferry")

    def start(self):
        for container in self.containers:
            container.start()

    def close(self):
        for container in self.containers:
            container.kill()
        self.network.close()

    def value_of(self, variable: dict) -> str:
        source = variable.get("valueFrom", {})
        if "fieldRef" in source:
            return {"metadata.name": self.name, "metadata.namespace": NAMESPACE}[source["fieldRef"]["fieldPath"]]
        if key := source.get("secretKeyRef"):
            return base64.b64decode(self._find("Secret", key["name"])["data"][key["key"]]).decode()
        return variable["value"]

    def volume(self, name: str) -> Path:
        """Writes the volume's current files, with the owners and modes that the kubelet gives them, and returns its folder."""
        volume = next((each for each in self.spec["volumes"] if each["name"] == name), {"persistentVolumeClaim": {}})
        group = self.spec.get("securityContext", {}).get("fsGroup", 0)
        is_claim = "persistentVolumeClaim" in volume
        folder = self.cluster.folder / f"{name}-{self.name}" if is_claim else self.folder / name
        folder.mkdir(exist_ok=True)
        os.chown(folder, 0, group)
        folder.chmod(0o777 if "emptyDir" in volume else 0o2775 if is_claim and group else 0o755)
        files = {}
        if source := volume.get("configMap"):
            files = {file: text.encode() for file, text in self._find("ConfigMap", source["name"])["data"].items()}
        elif source := volume.get("secret"):
            files = {file: base64.b64decode(text) for file, text in self._find("Secret", source["secretName"])["data"].items()}
        for file, content in files.items():
            (folder / file).write_bytes(content)
            os.chown(folder / file, 0, group)
            (folder / file).chmod(source.get("defaultMode", 0o644) | (0o440 if group else 0))
        return folder


def require_containers(folder: Path):
    """A user namespace that maps only one user cannot run a container as the image's user."""
    (folder / "owned").touch()
    try:
        os.chown(folder / "owned", USER, USER)
    except OSError as error:
        pytest.skip(f"no container can run as user {USER} here ({error})")


def secret(name: str, files: dict) -> dict:
    return {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name},
            "data": {file: base64.b64encode(text.encode()).decode() for file, text in files.items()}}
