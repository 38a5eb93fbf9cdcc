"""A real etcd of one or more members, asked through its JSON gateway."""

import base64
import http.client
import json
import shutil
from pathlib import Path

from support.ports import free_port
from support.process import Process, wait_for


def encoded(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


class EtcdMember:
    """One process; `cluster` has all members."""

    def __init__(self, folder: Path):
        self.port = free_port()
        self.name = "etcd%d" % self.port
        self.data = Path(folder) / self.name
        self.url, self.peer_url = "http://127.0.0.1:%d" % self.port, "http://127.0.0.1:%d" % free_port()
        self.cluster = [self]
        self.process = None

    def start(self, *options):
        members = ",".join("%s=%s" % (member.name, member.peer_url) for member in self.cluster)
        self.process = Process(
            ["etcd", "--name", self.name, "--data-dir", self.data, "--initial-cluster", members,
             "--listen-client-urls", self.url, "--advertise-client-urls", self.url,
             "--listen-peer-urls", self.peer_url, "--initial-advertise-peer-urls", self.peer_url,
             "--heartbeat-interval", 50, "--election-timeout", 500, "--bcrypt-cost", 4, *options], self.data.with_suffix(".log"))

    def destroy(self):
        """Ends it, and removes its data."""
        if self.process:
            self.process.kill()
        shutil.rmtree(self.data, ignore_errors=True)

    def call(self, path: str, **fields) -> dict:
        """Tries until the cluster is ready to answer."""
        def attempt():
            assert self.process.is_alive(), self.process.output()[-3000:]
            connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=20)
            try:
                connection.request("POST", "/v3/" + path, json.dumps(fields))
                response = connection.getresponse()
                return response.status == 200 and json.load(response)
            except (OSError, http.client.HTTPException):
                return None
            finally:
                connection.close()
        return wait_for(attempt, 60, "etcd answers " + path)

    def get(self, key: str):
        """What etcd knows of `key`; None when it is not there."""
        return self.call("kv/range", key=encoded(key)).get("kvs", [None])[0]

    def put(self, key: str, value: str) -> str:
        """Returns the revision."""
        return self.call("kv/put", key=encoded(key), value=encoded(value))["header"]["revision"]

    def delete(self, key: str):
        self.call("kv/deleterange", key=encoded(key))
