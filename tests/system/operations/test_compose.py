"""Runs the services of the Compose file as plain processes, with their own commands, variables, volumes and health checks.

Network and mount namespaces stand for each container, and a hosts file for Compose's DNS. No container engine takes part.
"""

import os
import shutil
import subprocess
from pathlib import Path

import pytest
import yaml

from support import namespaces
from support.kvferry import ROOT, program
from support.managed_ring import kill_servers_in, processes_in
from support.mounts import with_folders
from support.process import Process, wait_for
from support.trial_ring import TrialWire

SECRETS = {"CLIENT_PASSWORD": "client-secret", "ADMIN_TOKEN": "admin-secret"}
WAIT_SECONDS = 90


def compose_config(variables: dict) -> subprocess.CompletedProcess:
    if not shutil.which("docker-compose"):
        pytest.skip("docker-compose is missing; ./test --full installs it")
    return subprocess.run(["docker-compose", "-f", ROOT / "packaging/container/compose.yaml", "config"],
                          env={"PATH": os.environ["PATH"], **variables}, capture_output=True, text=True, check=False)


class Container:
    def __init__(self, service: dict, host, root: Path, hosts_file: str):
        self.service, self.host, self.root, self.process = service, host, root, None
        assert Path(service["build"]["context"], service["build"]["dockerfile"]).exists()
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
        (root / "etc/hosts").write_text(hosts_file)

    def start(self):
        argv = with_folders({"/etc": self.root / "etc", "/var/lib": self.root / "var/lib"}, [program(), *self.service["command"]])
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


def test_the_file_demands_a_password():
    done = compose_config({**SECRETS, "CLIENT_PASSWORD": ""})
    assert done.returncode != 0 and "set it in the file .env" in done.stderr


def test_the_services_form_a_ring_whose_volumes_keep_its_data(tmp_path, cleanup):
    done = compose_config(SECRETS)
    assert (done.returncode, done.stderr) == (0, "")
    if refusal := namespaces.refusal():
        pytest.skip(f"no namespaces can be made here ({refusal})")
    services = yaml.safe_load(done.stdout)["services"]
    network = namespaces.Network(len(services))
    cleanup.add(network.close)
    hosts = dict(zip(services, network.hosts))
    hosts_file = "".join(f"{host.address} {name}\n" for name, host in hosts.items())
    first, second, third = containers = [Container(services[name], hosts[name], tmp_path / name, hosts_file) for name in hosts]
    for container in containers:
        container.start()
        cleanup.add(container.kill)
        if container is first:
            with first.host.entered():
                first.process.wait_listening(8102)
            assert not first.is_healthy(), "one node of three has no quorum"
    wait_healthy(*containers)
    assert first.ask("RPUSH", "jobs", "one") == 1
    assert "NOAUTH" in str(second.ask("LLEN", "jobs", login=()))
    primaries = [[name.encode(), b"8104"] for name in hosts_file.split()]
    wait_for(lambda: third.ask("SENTINEL", "get-master-addr-by-name", "ring", port=8103, login=()) in primaries, WAIT_SECONDS,
             "the Sentinel port names a primary")

    first.kill()
    assert second.process.terminate() == 0 and not processes_in(second.data)
    wait_for(lambda: not third.is_healthy(), WAIT_SECONDS, "the check fails without a majority")
    third.kill()
    for container in containers:
        container.start()
    wait_healthy(*containers)
    assert third.ask("LRANGE", "jobs", 0, -1) == [b"one"]
