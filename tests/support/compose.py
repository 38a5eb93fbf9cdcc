"""The services of the Compose file as plain processes, with their own commands, variables, volumes, secrets and health checks.

Network and mount namespaces stand for each container, and a hosts file for Compose's DNS. No container engine takes part.
"""

import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest
import yaml

from support.kvferry import ROOT, program
from support.managed_ring import kill_servers_in
from support.mounts import with_folders
from support.process import Process, wait_for
from support.trial_ring import TrialWire

FOLDER = ROOT / "packaging/container"
SECRETS = {"CLIENT_PASSWORD": "client-secret", "ADMIN_TOKEN": "admin-secret"}
WAIT_SECONDS = 90


def compose_config(variables: dict, folder: Path = FOLDER) -> subprocess.CompletedProcess:
    if not shutil.which("docker-compose"):
        pytest.skip("docker-compose is missing; ./test --full installs it")
    return subprocess.run(["docker-compose", "-f", folder / "compose.yaml", "config"],
                          env={"PATH": os.environ["PATH"], **variables}, capture_output=True, text=True, check=False)


class Container:
    def __init__(self, service: dict, secrets: dict, host, root: Path, hosts_file: str):
        self.service, self.host, self.root, self.process = service, host, root, None
        for volume in service["volumes"]:
            # Compose 2 prints the long form.
            source, target = volume.split(":")[:2] if isinstance(volume, str) else (volume["source"], volume["target"])
            inside = root / target.lstrip("/")
            inside.parent.mkdir(parents=True)
            if source.startswith("/"):
                shutil.copy(source, inside)
            else:
                (root.parent / source).mkdir()
                inside.symlink_to(root.parent / source)
                self.data = inside / "data"
        (root / "run/secrets").mkdir(parents=True)
        for secret in service["secrets"]:
            shutil.copy(secrets[secret["source"]]["file"], root / "run/secrets" / secret["source"])
        (root / "etc/hosts").write_text(hosts_file)

    def start(self):
        folders = {"/" + name: self.root / name for name in ("etc", "run", "var/lib")}
        argv = with_folders(folders, [program(), *self.service["command"]])
        with self.host.entered():
            self.process = Process(argv, self.root / "log", {"PATH": "/usr/bin:/bin", **self.service["environment"]})

    def kill(self):
        self.process.kill()
        kill_servers_in(self.data)

    def is_healthy(self) -> bool:
        assert self.process.is_alive(), self.process.output()
        with self.host.entered():
            return subprocess.run(self.service["healthcheck"]["test"][1:], capture_output=True, check=False,
                                  env={"PATH": "/usr/bin", **self.service["environment"]}).returncode == 0

    def ask(self, *command, port=8102, login=(SECRETS["CLIENT_PASSWORD"],)):
        with self.host.entered(), TrialWire(port, *login, host=self.host.address, seconds=WAIT_SECONDS) as client:
            return client.value(*command)


def wait_healthy(*containers):
    wait_for(lambda: all(each.is_healthy() for each in containers), WAIT_SECONDS, "the health checks pass")


def make_containers(folder: Path, hosts: list) -> list:
    """Runs the commands at the top of the file in a copy of its folder. The containers have not been started."""
    copy = shutil.copytree(FOLDER, folder / "checkout/packaging/container", ignore=shutil.ignore_patterns(".env", "peer-tls"))
    *preparations, _ = re.findall(r"(?m)^#   (.*)", (copy / "compose.yaml").read_text())
    subprocess.run(["bash", "-ec", "\n".join(preparations)], cwd=copy, check=True, capture_output=True)
    done = compose_config(SECRETS, copy)
    assert (done.returncode, done.stderr) == (0, "")
    model = yaml.safe_load(done.stdout)
    places = dict(zip(model["services"], hosts))
    hosts_file = "".join(f"{host.address} {name}\n" for name, host in places.items())
    for service in model["services"].values():
        assert Path(service["build"]["context"], service["build"]["dockerfile"]).exists()
    return [Container(model["services"][name], model["secrets"], host, folder / name, hosts_file)
            for name, host in places.items()]
