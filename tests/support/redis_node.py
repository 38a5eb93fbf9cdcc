"""One real Redis process of a cluster, a replication group or a Sentinel set-up."""

import socket
from pathlib import Path

import pytest

from support import redis_programs
from support.certificates import client_context
from support.ports import free_port
from support.process import Process, is_listening, wait_for
from support.redis import RedisServer, RedisWire, ReplyError, request

SETTLE_SECONDS = 60  # The deadline for anything that servers agree on among themselves.


class RedisNode:
    """A server that keeps its port and its folder over restarts, and stores no data on disk.

    `config` holds further lines of its configuration file. `tls` is a certificates.Authority; the server then speaks only TLS.
    `kind` is a key of redis_programs.CURRENT; the test is skipped if that server is not installed.
    """

    mode_arguments = ()
    starts_at_once = True
    data_config = ('save ""', "appendonly no", "repl-diskless-sync-delay 0", "repl-diskless-load swapdb")

    def __init__(self, folder: Path, config=(), password="", tls=None, kind=""):
        self._program = redis_programs.program(kind or RedisServer.default_kind)
        if self._program is None and kind in redis_programs.CURRENT:
            pytest.skip("%s is not on the PATH" % redis_programs.CURRENT[kind].title)
        if self._program is None:
            pytest.fail("redis-server, or the server that KVFERRY_REDIS names, is not on the PATH")
        self.port, self.password, self.tls = free_port(), password, tls
        self.folder = Path(folder) / ("redis-%d" % self.port)
        self.folder.mkdir(parents=True)
        lines = ["bind 127.0.0.1", 'dir "%s"' % self.folder, *self.data_config]
        if tls is None:
            lines.append("port %d" % self.port)
        else:
            certificate = tls.issue("redis-%d" % self.port)
            lines += ["port 0", "tls-port %d" % self.port, 'tls-cert-file "%s"' % certificate.cert,
                      'tls-key-file "%s"' % certificate.key, 'tls-ca-cert-file "%s"' % tls.cert, "tls-auth-clients optional",
                      "tls-replication yes", "tls-cluster yes"]
        if password:
            lines += ["requirepass " + password] + ["masterauth " + password] * bool(self.data_config)
        (self.folder / "redis.conf").write_text("\n".join([*lines, *config, ""]))
        self.process = None
        if self.starts_at_once:
            self.start()

    def __repr__(self):
        return self.address

    @property
    def address(self) -> str:
        return "127.0.0.1:%d" % self.port

    def start(self):
        self.process = Process([self._program, self.folder / "redis.conf", *self.mode_arguments], self.folder / "log")
        self.process.wait_listening(self.port)

    def is_running(self) -> bool:
        """False while it is dead or frozen."""
        return self.process.is_alive() and not set(self.process.thread_states()) <= set("Tt")

    def freeze(self):
        self.process.freeze()

    def thaw(self):
        self.process.thaw()

    def kill(self):
        self.process.kill()
        wait_for(lambda: not is_listening(self.port), 5, "port %d is closed" % self.port)

    def restart(self):
        self.process.kill()
        self.start()

    def stop(self):
        if self.process is not None:
            self.process.kill()

    def client(self) -> RedisWire:
        """Returns an authenticated connection that bypasses the proxy."""
        wire = RedisWire(self.port)
        if self.tls is not None:
            wire.socket = client_context(self.tls).wrap_socket(wire.socket, server_hostname="localhost")
        if self.password:
            wire.ask(request("AUTH", self.password), b"+OK\r\n")
        return wire

    def value(self, *words):
        """Runs one command on a new connection. An error reply is returned as a ReplyError."""
        wire = self.client()
        try:
            return wire.value(*words)
        finally:
            wire.socket.shutdown(socket.SHUT_RDWR)
            wire.socket.close()

    def run(self, *words):
        """As value(), but an error reply fails the test."""
        reply = self.value(*words)
        assert not isinstance(reply, ReplyError), "%s answered %r with: %s" % (self, words, reply)
        return reply

    def info(self, *command) -> dict:
        """Returns the fields of INFO, or of another command with such a reply, as text."""
        lines = self.run(*(command or ("INFO",))).decode().splitlines()
        return dict(line.split(":", 1) for line in lines if ":" in line)

    def calls(self, command: str) -> int:
        """Returns how often it has run `command`, such as "get" or "cluster|shards"."""
        stats = self.info("INFO", "commandstats").get("cmdstat_" + command, "calls=0")
        return int(stats.split(",")[0].split("=")[1])

    def is_primary(self) -> bool:
        return self.info("INFO", "replication")["role"] == "master"

    def follows(self, primary) -> bool:
        """Whether it is a replica of `primary` with a working link."""
        fields = self.info("INFO", "replication")
        return fields.get("master_port") == str(primary.port) and fields.get("master_link_status") == "up"

    def follow(self, primary):
        """Makes a server that is not in a cluster a replica of `primary`."""
        self.run("REPLICAOF", "127.0.0.1", primary.port)
        self.wait_synced(primary)

    def wait_synced(self, primary):
        """Returns when this replica has every write that `primary` had at the time of the call."""
        wait_for(lambda: self.follows(primary), SETTLE_SECONDS, "%s replicates %s" % (self, primary))
        offset = int(primary.info("INFO", "replication")["master_repl_offset"])
        wait_for(lambda: int(self.info("INFO", "replication")["slave_repl_offset"]) >= offset, SETTLE_SECONDS,
                 "%s has caught up with %s" % (self, primary))
