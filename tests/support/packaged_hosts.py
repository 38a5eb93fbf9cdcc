"""Hosts that look as if the Debian package were installed, and a workstation whose shell reaches them.

Each host has a network namespace, its own /etc, /run, /var/lib and /var/log, and a real sshd. The real ssh reaches it with keys
and settings of the test's own. Short scripts stand in for apt-get and systemctl; the last one runs a unit's command as an
unprivileged user, without the unit's sandbox.
"""

import contextlib
import os
import re
import shlex
import shutil
import signal
import subprocess
from pathlib import Path

import pytest

from support.kvferry import ROOT, SANITIZER_REPORTS, program
from support.managed_ring import kill_servers_in
from support.mounts import with_folders
from support.namespaces import Network
from support.process import START_SECONDS, Process, wait_for

COMMAND_SECONDS = 180
SERVICE_ID = 999
PATH = "/usr/local/bin:/usr/bin:/bin"
OWN_FOLDERS = ["etc", "run", "var/lib", "var/log"]
SSHD = "/usr/sbin/sshd"
SSH_PORT = 22
# The default key exchange takes several times as long.
SSH_CONFIG = """
IdentityFile {0}/key
IdentitiesOnly yes
IdentityAgent none
UserKnownHostsFile {0}/known_hosts
GlobalKnownHostsFile /dev/null
UpdateHostKeys no
KexAlgorithms curve25519-sha256
SendEnv *SAN_OPTIONS KVFERRY_* NEW_SERVER
"""
SSHD_CONFIG = f"""
ListenAddress 0.0.0.0:{SSH_PORT}
HostKey /etc/ssh/host_key
AuthorizedKeysFile /etc/ssh/authorized_keys
AuthenticationMethods publickey
StrictModes no
PidFile none
AcceptEnv *
SetEnv PATH={PATH}
"""
APT_GET = 'ln -sf "$NEW_SERVER" /usr/local/bin/redis-server'
SYSTEMCTL = """
as_service() { setpriv --reuid kvferry --regid kvferry --clear-groups "$@"; }
case $1 in
  show) exec cat /run/kvferry/pid ;;
  reload) exec kvferry reload $(cat /run/kvferry/pid) ;;
  status) exec tail -n 3 /var/log/kvferry/kvferry.log ;;
  enable) install -d -o kvferry /var/lib/kvferry-backup; as_service %(backup)s >/dev/null; exit ;;  # The timer fires at once.
esac
if [ -f /run/kvferry/pid ]; then
  pid=$(cat /run/kvferry/pid)
  kill $pid || true
  while grep -qs . /proc/$pid/cmdline; do sleep 0.05; done
fi
[ $1 != restart ] || as_service %(node)s -d -p /run/kvferry/pid --io %(io)s
"""


def command_of(unit: str) -> str:
    command = re.search("ExecStart=(.*)", (ROOT / "packaging/service" / unit).read_text())[1]
    return command.replace("/usr/bin/kvferry", "kvferry").replace("$$", "$").replace("%%", "%")


def write_script(path: Path, text: str):
    path.write_text("#!/bin/bash\nset -e\n" + text + "\n")
    path.chmod(0o755)


def make_ssh_key(path: Path) -> str:
    """Returns the public key."""
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "", "-f", path], stdin=subprocess.DEVNULL, check=True)
    return path.with_suffix(".pub").read_text()


def kill_sessions_of(server: Process):
    """A command outlives its connection. Only the descendants of that sshd share its mount namespace."""
    if not server.is_alive():
        return
    mounts = os.readlink(f"/proc/{server.pid}/ns/mnt")
    assert mounts != os.readlink("/proc/self/ns/mnt")
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if int(process.name) != server.pid and os.readlink(process / "ns/mnt") == mounts:
                os.kill(int(process.name), signal.SIGKILL)


class PackagedHosts:
    """The workstation is 10.0.0.2, and the hosts are 10.0.1.2 and so on, with the names host1 and so on."""

    def __init__(self, folder: Path, network: Network, io: str):
        if not os.path.exists(SSHD):
            pytest.skip("sshd is missing; ./test --full installs it")
        self.folder, self.network, self.hosts = folder, network, network.hosts
        self.ssh_folder = folder / "ssh"
        self.ssh_folder.mkdir()
        make_ssh_key(self.ssh_folder / "key")
        names = "".join(f"Host {host.device}\n  HostName {host.address}\n" for host in self.hosts)
        (self.ssh_folder / "config").write_text(SSH_CONFIG.format(self.ssh_folder) + names)
        self._ssh_servers = []  # They start with the first command, and again after a change of the mounts.
        tools = folder / "bin"
        tools.mkdir()
        (tools / "kvferry").touch()
        shutil.copy(ROOT / "packaging/deploy/kvferry-deploy", tools)
        systemctl = SYSTEMCTL % {"node": command_of("kvferry.service"), "backup": command_of("kvferry-backup.service"), "io": io}
        ssh = f'exec /usr/bin/ssh -F {shlex.quote(str(self.ssh_folder / "config"))} "$@"'
        for name, text in {"ssh": ssh, "apt-get": APT_GET, "systemctl": systemctl,
                           "redis-cli": 'exec /usr/bin/redis-cli --no-raw "$@"'}.items():
            write_script(tools / name, text)
        self._tools = {"/usr/local/bin": tools, "/usr/local/bin/kvferry": program()}
        for host in self.hosts[1:]:
            self._install(host)

    def _install(self, host):
        root = self.folder / host.address
        for parent in OWN_FOLDERS:
            (root / parent / "kvferry").mkdir(0o750, parents=True)
            os.chown(root / parent / "kvferry", 0 if parent == "etc" else SERVICE_ID, SERVICE_ID)
        (root / "etc/passwd").write_text(f"root:x:0:0::/:\nsshd:x:100:100::/:\nkvferry:x:{SERVICE_ID}:{SERVICE_ID}::/:\n")
        (root / "etc/group").write_text(f"root:x:0:\nkvferry:x:{SERVICE_ID}:\n")
        # As on Debian, a host's own name is a loopback address.
        names = (f"{'127.0.1.1' if each is host else each.address} {each.device}\n" for each in self.hosts)
        (root / "etc/hosts").write_text("".join(names))
        (self.folder / host.device).symlink_to(root)
        (root / "run/sshd").mkdir(0o755)
        (root / "etc/ssh").mkdir()
        (root / "etc/ssh/sshd_config").write_text(SSHD_CONFIG)
        shutil.copy(self.ssh_folder / "key.pub", root / "etc/ssh/authorized_keys")
        with open(self.ssh_folder / "known_hosts", "a") as known_hosts:
            known_hosts.write(f"{host.address} {make_ssh_key(root / 'etc/ssh/host_key')}")

    def _start_ssh_servers(self):
        for host in self.hosts[1:]:
            root = self.folder / host.address
            (root / "sshd.log").write_text("")
            mounts = {**self._tools, **{"/" + parent: root / parent for parent in OWN_FOLDERS}}
            argv = with_folders(mounts, [SSHD, "-D", "-e", "-f", "/etc/ssh/sshd_config"])
            with host.entered():
                self._ssh_servers.append(Process(argv, root / "sshd.log"))
        for server in self._ssh_servers:
            wait_for(lambda: "Server listening" in server.output() or not server.is_alive(), START_SECONDS, "sshd listens")
            assert server.is_alive(), server.output()

    def _stop_ssh_servers(self):
        while self._ssh_servers:
            self._ssh_servers.pop().kill()

    def remove_route(self, address: str):
        """The workstation can no longer reach that host."""
        self.hosts[0].ip(f"route add unreachable {address}")

    def run(self, script: str) -> str:
        """Returns what `script` prints on the workstation. It must succeed. It has no terminal at which ssh could ask."""
        if not self._ssh_servers:
            self._start_ssh_servers()
        argv = with_folders(self._tools, ["timeout", COMMAND_SECONDS, "bash", "--norc", "-ec", script])
        with self.hosts[0].entered():
            done = subprocess.run(argv, cwd=self.folder, env={**os.environ, "PATH": PATH, "SSH_ASKPASS_REQUIRE": "never"},
                                  text=True, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                  start_new_session=True, check=False)
        assert done.returncode == 0, "\n".join([script, done.stdout[-2000:], *(log[-2000:] for log in self.logs())])
        return done.stdout

    def install_package(self, binary):
        """Later commands run that program as kvferry, on all hosts. The running nodes keep theirs."""
        self._tools["/usr/local/bin/kvferry"] = binary
        self._stop_ssh_servers()

    def share(self, server: str) -> Path:
        """Returns a path at which the hosts' unprivileged user finds that program of conda-forge, with its libraries."""
        (self.folder / "bin/server").mkdir()
        self._tools["/usr/local/bin/server"] = Path(server).resolve().parents[1]
        self._stop_ssh_servers()
        return Path("/usr/local/bin/server/bin", Path(server).resolve().name)

    def logs(self) -> list:
        return [file.read_text() for file in sorted(self.folder.glob("10.*/var/log/kvferry/kvferry.log"))]

    def stop(self):
        crashed = []
        for file in self.folder.glob("10.*/run/kvferry/pid"):
            try:
                os.kill(int(file.read_text()), signal.SIGKILL)
            except ProcessLookupError:
                crashed.append(file)
        for data in self.folder.glob("10.*/var/lib/kvferry/data"):
            kill_servers_in(data)
        for server in self._ssh_servers:
            kill_sessions_of(server)
        self._stop_ssh_servers()
        assert not crashed and not [log for log in self.logs() if any(report in log for report in SANITIZER_REPORTS)]
