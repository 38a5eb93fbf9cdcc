"""A kvferry's admin port, and traffic for it to report."""

import contextlib
import json
import re
import threading
import urllib.error
import urllib.request

from support.converging_ring import ConvergingRing
from support.ports import free_port
from support.process import wait_for

PATIENCE_SECONDS = 60
TRAFFIC_PAUSE_SECONDS = 0.02


class AdminPort:
    """`settings` is the line for the mapping `kvferry` that opens the port."""

    def __init__(self, token: str = ""):
        self.port, self.token = free_port(), token
        self.url = "http://127.0.0.1:%d/" % self.port
        self.settings = "  admin: { listen: 127.0.0.1:%d%s }\n" % (self.port, ", token: %s" % token if token else "")

    def request(self, path: str, method: str = "GET", **headers):
        """Returns the status, the header fields and the body. The token is not sent."""
        try:
            response = urllib.request.urlopen(urllib.request.Request(self.url + path, headers=headers, method=method),
                                              timeout=PATIENCE_SECONDS)
        except urllib.error.HTTPError as error:
            response = error
        with response:
            return response.status, response.headers, response.read().decode()

    def json(self, path: str):
        status, _, body = self.request(path, Authorization=("Bearer " + self.token).encode())
        assert status == 200, body
        return json.loads(body)

    def wait_state(self, label: str, state: str):
        wait_for(lambda: {each["label"]: each["state"] for each in self.json("stats.json")["backends"]}[label] == state,
                 PATIENCE_SECONDS, "backend %s is %s" % (label, state))


class AdministeredRing(ConvergingRing):
    """Each node has an `admin` port and an `address`, which is its name in the ring."""

    def config(self, node, **more) -> str:
        if not hasattr(node, "admin"):
            node.admin, node.address = AdminPort(), "%s:%d" % (node.peer_host, node.peer_port)
        return re.sub(r"^kvferry:\n", lambda found: found[0] + node.admin.settings, super().config(node, **more), flags=re.M)


@contextlib.contextmanager
def traffic(step):
    """Calls `step` repeatedly in a thread for as long as the context lasts."""
    stopping = threading.Event()

    def repeat():
        while not stopping.wait(TRAFFIC_PAUSE_SECONDS):
            step()

    thread = threading.Thread(target=repeat)
    thread.start()
    try:
        yield
    finally:
        stopping.set()
        thread.join()
