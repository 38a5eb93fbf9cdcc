"""Installs, reloads, upgrades, restarts, stops and purges the Debian package, and counts the keys after each step.

It changes the system on which it runs, so only the guest of tests/systemd/run may start it.
"""

import socket
import subprocess
import sys
import time
import traceback
from pathlib import Path

PACKAGES = Path(__file__).parent
CONFIG = Path("/etc/kvferry/kvferry.yml")
LOG = Path("/var/log/kvferry/kvferry.log")
SNAPSHOT = "/var/lib/kvferry/store.snapshot"
TAKEOVER_SOCKET = "/run/kvferry/takeover.sock"
CACHE_PORT, DURABLE_PORT, OTHER_PORT, RING_PORT = 6479, 6480, 6481, 8102
DURABLE_POOL = f"orders: {{protocol: store, listen: '127.0.0.1:{DURABLE_PORT}', durable: /var/lib/kvferry/orders}}\n"
CONSOLE = "127.0.0.1:22223"  # The backup's unit must find a console that is not at the default port.
START_LIMIT_BURST = 5  # By default, systemd gives up after this many starts.
KEYS_PER_STEP = 500
VALUE = b"v" * 1000
WAIT_SECONDS = 120
PATIENCE = "takeover_timeout: 60s"  # The guest is slow.


def call(*argv, succeeds=True) -> str:
    done = subprocess.run(list(map(str, argv)), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    assert (done.returncode == 0) == succeeds, f"{argv} ended with status {done.returncode}:\n{done.stdout}"
    return done.stdout


def wait_for(condition, what: str):
    deadline = time.monotonic() + WAIT_SECONDS
    while not condition():
        assert time.monotonic() < deadline, f"waited in vain until {what}"
        time.sleep(0.05)


def show(name: str, unit: str = "kvferry") -> str:
    return call("systemctl", "show", "--value", "--property", name, unit).strip()


def install(revision: int):
    # The guest has the libraries of the host, but not its package database.
    call("dpkg", "--install", "--force-depends", "--path-exclude=/usr/share/*", *PACKAGES.glob(f"{revision}/kvferry_*.deb"))
    assert show("ActiveState") == "active"


def stop(unit: str = "kvferry"):
    call("systemctl", "stop", unit)
    assert (show("ActiveState", unit), show("Result", unit)) == ("inactive", "success")


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def request(*words: bytes) -> bytes:
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words)


class Keys:
    """The keys that the store at one port has acknowledged."""

    def __init__(self, port: int):
        self.port, self.count = port, 0

    def check_and_add(self) -> int:
        added = range(self.count, self.count + KEYS_PER_STEP)
        with socket.create_connection(("127.0.0.1", self.port), WAIT_SECONDS) as client, client.makefile("rb") as replies:
            client.sendall(b"".join(request(b"EXISTS", b"k%d" % number) for number in range(self.count)))
            found = sum(replies.readline() == b":1\r\n" for _ in range(self.count))
            assert found == self.count, f"port {self.port} has {found} of {self.count} keys"
            client.sendall(b"".join(request(b"SET", b"k%d" % number, VALUE) for number in added))
            outcomes = {replies.readline() for _ in added}
            assert outcomes == {b"+OK\r\n"}, outcomes
        self.count = added.stop
        return found


def count_after(step: str, *stores: Keys):
    print(f"{step}: {' and '.join(str(store.check_and_add()) for store in stores)} keys")


def upgrade_in_place(action, unit: str = "kvferry"):
    before = show("MainPID", unit)
    action()
    wait_for(lambda: not Path("/proc", before).exists(), "the old process has ended")
    wait_for(lambda: show("MainPID", unit) != before, "systemd has noticed that")
    assert show("ActiveState", unit) == "active"


def check_the_package():
    cache, durable = Keys(CACHE_PORT), Keys(DURABLE_PORT)
    install(1)
    count_after("install", cache)

    config = CONFIG.read_text().replace("# snapshot:", "snapshot:").replace("kvferry:\n", f"kvferry:\n  {PATIENCE}\n")
    config += DURABLE_POOL
    CONFIG.write_text(config)
    call("systemctl", "reload", "kvferry")
    wait_for(lambda: is_listening(DURABLE_PORT), "the reload has added the durable store")
    count_after("reload", cache, durable)

    CONFIG.write_text(config + "broken: [\n")
    call("systemctl", "reload", "kvferry", succeeds=False)
    # These two files pass the check, and only the running process can refuse them.
    with socket.create_server(("127.0.0.1", OTHER_PORT)):
        for refused in (config.replace("kvferry:\n", "kvferry:\n  workers: 7\n"),
                        config + f"taken: {{protocol: store, listen: '127.0.0.1:{OTHER_PORT}'}}\n"):
            CONFIG.write_text(refused)
            call("kvferry", "check", "--strict", CONFIG)
            call("systemctl", "reload", "kvferry", succeeds=False)
    wait_for(lambda: "restart it to change them" in call("journalctl", "--no-pager", "--unit", "kvferry"), "it is logged")
    CONFIG.write_text(config)
    count_after("failed reloads", cache, durable)

    with socket.create_connection(("127.0.0.1", CACHE_PORT), WAIT_SECONDS) as client:
        upgrade_in_place(lambda: install(2))
        client.sendall(b"PING\r\n")
        assert client.recv(100) == b"+PONG\r\n"
    count_after("package upgrade", cache, durable)

    call("systemctl", "restart", "kvferry")
    count_after("restart", cache, durable)

    for _ in range(2):
        upgrade_in_place(lambda: call("kvferry", "upgrade", TAKEOVER_SOCKET))
        count_after("kvferry upgrade", cache, durable)
    stop()
    call("systemctl", "start", "kvferry")
    count_after("stop and start", cache, durable)

    assert "keeping the data in /var/lib/kvferry" in call("dpkg", "--purge", "kvferry")
    assert not CONFIG.exists() and not LOG.parent.exists() and not is_listening(CACHE_PORT)
    install(2)
    CONFIG.write_text(config)
    call("systemctl", "restart", "kvferry")
    count_after("purge and install", cache, durable)


def check_other_places_for_the_snapshot():
    config = CONFIG.read_text()

    def restart_with(path: str):
        CONFIG.write_text(config.replace(SNAPSHOT, path))
        call("systemctl", "restart", "kvferry")
    for path in ("/run/kvferry/items", "/dev/shm/items"):
        cache = Keys(CACHE_PORT)
        restart_with(path)
        cache.check_and_add()
        stop()
        call("systemctl", "start", "kvferry")
        count_after(f"stop and start with {path}", cache)
    restart_with("/var/tmp/items")
    wait_for(lambda: "systemd deletes '/var/tmp/items' at every stop" in LOG.read_text(), "the log warns of the private folder")


def check_an_address_that_comes_late():
    CONFIG.write_text(f"cache: {{protocol: store, listen: '10.0.1.2:{CACHE_PORT}'}}\n")
    call("systemctl", "restart", "kvferry", succeeds=False)
    wait_for(lambda: int(show("NRestarts")) > START_LIMIT_BURST, "systemd has repeated the start beyond its default limit")
    call("ip", "address", "add", "10.0.1.2/32", "dev", "lo")
    wait_for(lambda: show("ActiveState") == "active", "the service runs")
    socket.create_connection(("10.0.1.2", CACHE_PORT), WAIT_SECONDS).close()
    stop()
    print("late address: the service has started")


def check_the_managed_store():
    """The ring has one node, so its keys survive only in its own server's files."""
    data, keys = Path("/var/lib/kvferry/data"), Keys(RING_PORT)

    def server() -> str:
        wait_for(lambda: subprocess.run(["kvferry", "ring", "status", CONSOLE], capture_output=True, check=False).returncode == 0,
                 "the ring is healthy")
        pid, = call("pgrep", "--exact", "redis-server|valkey-server").split()
        return pid
    call("kvferry", "ring", "init", "--open", "--out", "/run/ring", "10.0.1.2:a:dc1")
    for file in Path("/run/ring/10.0.1.2").iterdir():
        text = file.read_text().replace("10.0.1.2", "127.0.0.1").replace("kvferry:\n", f"kvferry:\n  {PATIENCE}\n")
        text = text.replace("127.0.0.1:22222", CONSOLE).replace("ring:\n", "ring:\n  timeout: 60000\n")
        CONFIG.with_name(file.name).write_text(text)
    call("systemctl", "restart", "kvferry")
    first = server()
    count_after("managed store", keys)

    CONFIG.write_text(CONFIG.read_text().replace("ring:\n", "ring:\n  managed_config: [maxmemory 100mb]\n"))
    call("systemctl", "reload", "kvferry")
    assert call("redis-cli", "-s", data / "server.sock", "config", "get", "maxmemory").split()[1] == str(100 << 20)
    call("systemctl", "enable", "--now", "kvferry-backup.timer")
    call("systemctl", "start", "kvferry-backup.service")
    call("kvferry", "ring", "restore", "--check", CONSOLE, *Path("/var/lib/kvferry-backup").glob("???.kvb"))
    upgrade_in_place(lambda: install(2))
    assert server() == first
    count_after("reload and package upgrade of a managed node", keys)

    stop()
    call("flock", "--nonblock", data, "true")
    log = (data / "server.log").read_text()
    assert "ready to exit" in log and "SIGTERM" not in log, log
    call("systemctl", "start", "kvferry")
    for name, victim in (("server", server), ("node", lambda: show("MainPID"))):
        before, starts = server(), LOG.read_text().count("started the server")
        call("kill", "-KILL", victim())
        wait_for(lambda: LOG.read_text().count("started the server") > starts, "another server has started")
        assert server() != before
        count_after(f"kill of the managed {name}", keys)

    CONFIG.write_text(CONFIG.read_text().replace(str(data), "/var/tmp/data"))
    call("systemctl", "restart", "kvferry")
    wait_for(lambda: "systemd deletes '/var/tmp/data' at every stop" in LOG.read_text(), "the log warns of the private folder")
    stop()
    CONFIG.with_name("seeds").unlink()  # It would keep a purge from removing the directory.


def check_units_of_other_types():
    """The units of nutcracker and memcached, and those that administrators write, do not use notifications."""
    for unit, settings, flags, can_upgrade in [
        ("simple", "", "", False),
        ("pid-file", "PIDFile=/run/other.pid", "-p /run/other.pid", True),
        ("forking", "Type=forking\nPIDFile=/run/other.pid", "-d -p /run/other.pid", True),
    ]:
        folder = Path("/var/lib", unit)
        call("install", "--directory", "--owner", "nobody", folder)
        (folder / "kvferry.yml").write_text(
            f"kvferry: {{run_as: nobody, {PATIENCE}, takeover_socket: {folder}/socket, store: {{snapshot: {folder}/items}}}}\n"
            f"cache: {{protocol: store, listen: '127.0.0.1:{OTHER_PORT}'}}\n")
        Path(f"/etc/systemd/system/{unit}.service").write_text(
            f"[Service]\n{settings}\nExecStart=/usr/bin/kvferry -c {folder}/kvferry.yml {flags}\n")

        def start():
            call("systemctl", "start", unit)
            wait_for(lambda: is_listening(OTHER_PORT), f"the {unit} unit listens")
        cache = Keys(OTHER_PORT)
        start()
        cache.check_and_add()
        if can_upgrade:
            upgrade_in_place(lambda: call("kvferry", "upgrade", folder / "socket"), unit)
        else:
            assert "set Type=notify" in call("kvferry", "upgrade", folder / "socket", succeeds=False)
        stop(unit)
        start()
        count_after(f"upgrade, stop and start of a {unit} unit", cache)
        stop(unit)


def check_the_source_install():
    """Runs the commands of the installed manual, after the package and its user have gone."""
    call("dpkg", "--purge", "kvferry")
    call("userdel", "kvferry")
    call("cp", "--recursive", PACKAGES / "source/usr/local", "/usr")
    blocks = Path("/usr/local/share/doc/kvferry/docs/install.md").read_text().split("```")
    call("sh", "-ec", next(block for block in blocks if "systemd-sysusers" in block).removeprefix("sh").replace("sudo ", ""))
    assert Path("/proc", show("MainPID"), "exe").resolve() == Path("/usr/local/bin/kvferry")
    cache = Keys(CACHE_PORT)
    cache.check_and_add()
    call("systemctl", "reload", "kvferry")
    count_after("source install and reload", cache)
    stop()


def main():
    if "User Mode Linux" not in Path("/proc/cpuinfo").read_text():
        sys.exit("this is not the guest; start tests/systemd/run instead")
    try:
        check_the_package()
        check_other_places_for_the_snapshot()
        check_the_managed_store()
        check_an_address_that_comes_late()
        check_units_of_other_types()
        check_the_source_install()
        print("scenario: passed")
    except (AssertionError, OSError):
        subprocess.run(["journalctl", "--no-pager", "--lines", "40"], check=False)
        subprocess.run(["tail", "--lines", "30", LOG], check=False)
        print(traceback.format_exc() + "scenario: failed")


if __name__ == "__main__":
    main()
