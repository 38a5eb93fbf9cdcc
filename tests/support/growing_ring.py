"""A ring of `kvferry ring init` that grows and shrinks by the commands of the runbook."""

import re
import shutil
import ssl

from support.converging_ring import PATIENCE_SECONDS, name_of
from support.kvferry import run
from support.redis import RedisServer
from support.trial_ring import CLIENT_PORT, CONSOLE_PORT, THREE_HOSTS, TrialMachine, TrialNode, TrialRing, TrialWire
from support.ways import TlsRedisWire

CLUSTER_PORT = 8105


class GrowingRing(TrialRing):
    """`options` are further words for `ring init`. No node runs before start_all()."""

    server_options = ()  # For the store "redis".

    def __init__(self, folder, io, store, places=THREE_HOSTS, options=()):
        super().__init__(folder, io, store, places=())
        self._plans = []
        self.plan(places, "--store", store, *options)
        self.password = (self._plans[0] / "app.pw").read_text().strip() if "--passwords" in options else ""
        self.ca_file = str(self._plans[0] / "ca.crt") if "--client-tls" in options else ""

    def plan(self, places, *words) -> list:
        """Runs `ring init` with a new host for each place, and returns their nodes."""
        step = self.folder / ("step%d" % len(self._plans))
        step.mkdir()
        nodes = [TrialNode(step, place, TrialMachine(step, None, 0, None)) for place in places]
        done = run("ring", "init", "--out", step / "ring", *(["--from", self._plans[-1]] if self._plans else []), *words,
                   *("%s:%s" % (node.peer_host, place) for node, place in zip(nodes, places)))
        assert done.returncode == 0, done.stderr
        # The tests edit each node themselves, so the next step starts from files without their edits.
        self._plans.append(shutil.copytree(step / "ring", step / "unedited"))
        for node in nodes:
            text = node.file.read_text()
            node.token = int(re.search(r"tokens: '(\d+)", text)[1])
            if self.kind == "redis":
                node.store = RedisServer(node.home, *self.server_options)
                self._ends.callback(node.store.stop)
                node.edit(re.search(r"servers: .*", text)[0], 'servers: ["%s:1"]' % node.store.address)
        self.nodes += nodes
        return nodes

    def operate(self, node, verb: str, *words) -> str:
        done = run("ring", verb, "%s:%d" % (node.local_host, CONSOLE_PORT), *words, seconds=2 * self.patience_seconds)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def grow(self, place: str, *options) -> str:
        """Returns the output of `ring add`."""
        node, = self.plan([place])
        self.start(node)
        output = self.operate(self.nodes[0], "add", *options, node.peer_host)
        self._publish_seeds()
        return output

    def shrink(self, node) -> str:
        """Returns the output of `ring leave`."""
        output = self.operate(node, "leave")
        self.shut_down(node)
        self.nodes.remove(node)
        self.plan([], "--remove", node.peer_host)
        self._publish_seeds()
        return output

    def _publish_seeds(self):
        for node in self.nodes:
            shutil.copy(self._plans[-1] / node.peer_host / "seeds", node.home / "seeds.new").rename(node.home / "seeds")
        self.wait_healthy()

    def client(self, node, level=None, port=CLIENT_PORT, **options):
        if self.ca_file:
            options.update(context=ssl.create_default_context(cafile=self.ca_file), name=node.peer_host)
        client = (TlsRedisWire if self.ca_file else TrialWire)(
            port, *filter(None, [self.password]), host=node.peer_host, seconds=PATIENCE_SECONDS, **options)
        assert not level or client.value("DYNO_CONFIG:CONN_CONSISTENCY", level) == b"OK"
        return client

    def ask_cluster_port(self, node, *words):
        with self.client(node, port=CLUSTER_PORT) as client:
            return client.value(*words)

    def wait_cluster_primaries(self, datacenter="dc1") -> list:
        """Waits until the running nodes of a site have the same slot map of them all, and returns its primaries."""
        site = {node.peer_host.encode(): node for node in self.running() if node.datacenter == datacenter}

        def expected(log: dict) -> str:
            names = [name_of(node) for node in site.values()]
            first = next(each["name"] for each in log["replicas"] if each["name"] in names) if datacenter != "dc1" else None
            return first or log["leader"]

        def agreed():
            first, *others = [self.ask_cluster_port(node, "CLUSTER", "SLOTS") for node in site.values()]
            primaries = list(dict.fromkeys(site.get(slots[2][0]) for slots in first))
            end = 3 if len(primaries) == len(site) else None  # If all running nodes are primaries, a failed one is their replica.
            if any(other != first for other in others) or {node[0] for slots in first for node in slots[2:end]} != set(site):
                return None
            # The maps may all date from before the last election, so they are compared with the logs.
            return set(map(name_of, primaries)) == set(map(expected, self.report(primaries[0])["ranges"])) and primaries

        return self.wait(agreed, "the nodes agree on the primaries")
