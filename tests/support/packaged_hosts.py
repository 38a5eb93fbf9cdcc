"""Hosts that look as if the Debian package were installed, and a workstation whose shell reaches them.

Each host has a network namespace and its own /etc, /run, /var/lib and /var/log. Short scripts stand in for ssh, apt-get and
systemctl; the last one runs a unit's command as an unprivileged user, without the unit's sandbox.
"""

import os
import re
import shlex
import shutil
import signal
import subprocess
from pathlib import Path

from support.kvferry import ROOT, SANITIZER_REPORTS, program
from support.managed_ring import kill_servers_in
from support.mounts import with_folders
from support.namespaces import Network

COMMAND_SECONDS = 180
SERVICE_ID = 999
PATH = "/usr/local/bin:/usr/bin:/bin"
# A host with a file `unreachable` is dead, unless that file has another error.
SSH = """
while [[ $1 != root@* ]]; do shift; done
host=${1#root@}; shift
if [ -e "$HOSTS/$host/unreachable" ]; then
  grep . "$HOSTS/$host/unreachable" >&2 || echo "ssh: connect to host $host port 22: No route to host" >&2
  exit 255
fi
exec "$HOSTS/$host/enter" "$*"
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
  kill $pid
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


class PackagedHosts:
    """The workstation is 10.0.0.2, and the hosts are 10.0.1.2 and so on, with the names host1 and so on."""

    def __init__(self, folder: Path, network: Network, io: str):
        self.folder, self.hosts = folder, network.hosts
        tools = folder / "bin"
        tools.mkdir()
        (tools / "kvferry").touch()
        shutil.copy(ROOT / "packaging/deploy/kvferry-deploy", tools)
        systemctl = SYSTEMCTL % {"node": command_of("kvferry.service"), "backup": command_of("kvferry-backup.service"), "io": io}
        for name, text in {"ssh": SSH, "apt-get": APT_GET, "systemctl": systemctl,
                           "redis-cli": 'exec /usr/bin/redis-cli --no-raw "$@"'}.items():
            write_script(tools / name, text)
        self._tools = {"/usr/local/bin": tools, "/usr/local/bin/kvferry": program()}
        for host in self.hosts[1:]:
            self._install(host)

    def _install(self, host):
        root = self.folder / host.address
        parents = ["etc", "run", "var/lib", "var/log"]
        for parent in parents:
            (root / parent / "kvferry").mkdir(0o750, parents=True)
            os.chown(root / parent / "kvferry", 0 if parent == "etc" else SERVICE_ID, SERVICE_ID)
        (root / "etc/passwd").write_text(f"root:x:0:0::/:\nkvferry:x:{SERVICE_ID}:{SERVICE_ID}::/:\n")
        (root / "etc/group").write_text(f"root:x:0:\nkvferry:x:{SERVICE_ID}:\n")
        # As on Debian, a host's own name is a loopback address.
        names = (f"{'127.0.1.1' if each is host else each.address} {each.device}\n" for each in self.hosts)
        (root / "etc/hosts").write_text("".join(names))
        shell = with_folders({"/" + parent: root / parent for parent in parents}, ["bash", "--norc", "-c"])
        write_script(root / "enter", f'cd /; exec nsenter --net={host.path} {shlex.join(shell)} "$1"')
        (self.folder / host.device).symlink_to(root)

    def run(self, script: str) -> str:
        """Returns what `script` prints on the workstation. It must succeed."""
        argv = with_folders(self._tools, ["timeout", COMMAND_SECONDS, "bash", "--norc", "-ec", script])
        with self.hosts[0].entered():
            done = subprocess.run(argv, cwd=self.folder, env={**os.environ, "PATH": PATH, "HOSTS": str(self.folder)}, text=True,
                                  stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        assert done.returncode == 0, "\n".join([script, done.stdout[-2000:], *(log[-2000:] for log in self.logs())])
        return done.stdout

    def install_package(self, binary):
        """Later commands run that program as kvferry, on all hosts. The running nodes keep theirs."""
        self._tools["/usr/local/bin/kvferry"] = binary

    def share(self, server: str) -> Path:
        """Returns a path at which the hosts' unprivileged user finds that program of conda-forge, with its libraries."""
        (self.folder / "bin/server").mkdir()
        self._tools["/usr/local/bin/server"] = Path(server).resolve().parents[1]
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
        assert not crashed and not [log for log in self.logs() if any(report in log for report in SANITIZER_REPORTS)]
