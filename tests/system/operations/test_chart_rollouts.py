"""Rolls out the Helm chart under Kubernetes' own controllers, with DNS caches of 30 seconds and a new address for each pod.

`pytest -s` prints what happens to the pods, and the longest wait of a write.
"""

import contextlib
import itertools
import os
import signal
import threading
import time

import pytest
import redis

from scenarios.machine import MachineWatch
from scenarios.timing import Timing
from support.frameworks import JobQueue
from support.helm_chart import CHART, EVERYTHING, PASSWORD, secrets, succeeds, write_earlier_chart
from support.job_queues import drain
from support.kubernetes.control_plane import ControlPlane
from support.kubernetes.kubelet import Kubelet
from support.kubernetes.network import DNS_CACHE_SECONDS, ClusterNetwork
from support.kubernetes.pod import secret
from support.pod_cluster import WAIT_SECONDS
from support.process import wait_for
from support.releases import OLD_BINARY

pytestmark = pytest.mark.slow

ROLLOUTS = int(os.environ.get("KVFERRY_ROLLOUTS", 5))
ROLLOUT_SECONDS_MAX = 600  # Only a rollout that is stuck takes this long.
WRITE_SECONDS_MAX = 2
WRITE_PAUSE_SECONDS, STEP_SECONDS = 0.05, 0.5
JOBS_PER_STEP = 5
PODS = ["ring-0", "ring-1", "ring-2"]


class Cluster:
    def __init__(self, folder, cleanup, families=(4,)):
        self.folder = folder
        self.network = ClusterNetwork(folder, cleanup, families)
        self.api = ControlPlane(self.network)
        self.api.start_controllers()
        self.kubelet = Kubelet(self.api)
        for name, files in secrets(folder).items():
            self.api.create(secret(name, files))

    def wait(self, condition, what: str, step=lambda: None):
        def is_done():
            self.kubelet.check()
            step()
            return condition()
        wait_for(is_done, ROLLOUT_SECONDS_MAX, what, STEP_SECONDS)
        self.kubelet.note(what)

    def wait_rolled_out(self, step=lambda: None):
        def is_rolled_out():
            # Without an event, the controller may wait for twice minReadySeconds, which would hide a pod that is ready too early.
            self.api.call("PATCH", "StatefulSet", "ring", {"metadata": {"annotations": {"event": str(time.monotonic())}}})
            return self.api.is_rolled_out("ring")
        self.wait(is_rolled_out, "the rollout is complete", step)

    def roll_out(self, *values, chart=CHART, step=lambda: None):
        succeeds(self.api.upgrade(*values, chart=chart))
        self.wait_rolled_out(step)

    def service_address(self) -> str:
        return self.api.get("Service", "ring")["spec"]["clusterIP"]

    def client(self, address: str = "", has_tls: bool = False) -> redis.Redis:
        """The client works only in the cluster's network."""
        return redis.Redis(address or self.service_address(), password=PASSWORD, socket_timeout=WAIT_SECONDS, ssl=has_tls,
                           ssl_ca_certs=self.folder / "authority/ca.crt")

    def addresses(self) -> set:
        return {pod["status"].get("podIP") for pod in self.api.all("Pod").values() if "deletionTimestamp" not in pod["metadata"]}

    def check_may_stop(self, name: str):
        """The other pods must have connected to each other's current address. A busy machine is no excuse for that."""
        others = [worker.pod for worker in self.kubelet.workers.values() if worker.name != name]
        for pod, peer in itertools.permutations(others, 2):
            assert pod.network.run("ss", "-Htn", "state", "established", "dst", f"[{peer.address}]:8101"), (
                f"{name} stops although {pod.name} has not reached {peer.name}")

    def kill(self, name: str):
        self.kubelet.workers[name].pod.kvferry.send_signal(signal.SIGKILL)

    def wait_ready_pods(self, count: int):
        self.wait(lambda: self.api.get("StatefulSet", "ring")["status"].get("readyReplicas", 0) == count,
                  f"{count} pods are ready")


class Writers:
    """One client keeps its connection to the Service, and another opens one for each write. Both repeat a failed write.

    Each write also pushes to a list, from which a third client pops with BLPOP.
    """

    def __init__(self, cluster: Cluster, timing: Timing, has_tls: bool):
        self._cluster, self._timing, self._numbers = cluster, timing, itertools.count()
        self.acknowledged, self.popped, self.complaints, self.longest_seconds = set(), set(), [], 0.0
        self._is_over = threading.Event()
        self._threads = [threading.Thread(target=self._run, args=(cluster.client(has_tls=has_tls), keeps_connection))
                         for keeps_connection in (True, False)]
        self._threads.append(threading.Thread(target=self._pop, args=[cluster.client(has_tls=has_tls)]))
        for thread in self._threads:
            thread.start()

    def stop(self):
        self._is_over.set()
        for thread in self._threads:
            thread.join()

    def _pop(self, client: redis.Redis):
        with self._cluster.network.entered():
            while not self._is_over.is_set():
                try:
                    if popped := client.blpop("pushed", 1):
                        self.popped.add(int(popped[1]))
                except redis.RedisError:
                    time.sleep(WRITE_PAUSE_SECONDS)

    def _run(self, client: redis.Redis, keeps_connection: bool):
        with self._cluster.network.entered():
            while not self._is_over.wait(WRITE_PAUSE_SECONDS):
                try:
                    self._write(client, keeps_connection)
                except AssertionError as complaint:
                    self._cluster.kubelet.note(str(complaint))
                    self.complaints.append(str(complaint))
                if not keeps_connection:
                    client.connection_pool.disconnect()

    def _write(self, client: redis.Redis, keeps_connection: bool):
        number, began, errors = next(self._numbers), time.monotonic(), []
        while number not in self.acknowledged and not self._is_over.is_set():
            try:
                client.pipeline().sadd("written", number).rpush("pushed", number).execute()
                self.acknowledged.add(number)
            except redis.RedisError as error:
                errors.append(error)
                time.sleep(WRITE_PAUSE_SECONDS)
        self.longest_seconds = max(self.longest_seconds, time.monotonic() - began)
        self._timing.check_wait(f"a write with the errors {set(map(str, errors))}", began, WRITE_SECONDS_MAX)
        # A pod that stops closes its open connections once. The Service sends no new connection to it.
        if errors and not (keeps_connection and list(map(type, errors)) == [redis.ConnectionError]):
            self._timing.object(f"a write has got {errors[-1]!r}", began)


@contextlib.contextmanager
def writing(cluster: Cluster, has_tls: bool = False):
    """No write may be refused, wait long, or be missing at the end. As in the scenarios, only a stalled machine is an excuse."""
    timing = Timing(MachineWatch(cluster.kubelet.pids))
    writers = Writers(cluster, timing, has_tls)
    cluster.kubelet.on_termination = cluster.check_may_stop
    try:
        yield timing
    finally:
        writers.stop()
        timing.machine.close()
        print(f"{len(writers.acknowledged)} writes, of which the longest took {writers.longest_seconds:.2f} s",
              *timing.undecided, sep="\n")
    with cluster.network.entered(), cluster.client(has_tls=has_tls) as client:
        assert writers.acknowledged and not writers.acknowledged.difference(map(int, client.smembers("written")))
        assert not writers.acknowledged.difference(writers.popped, map(int, client.lrange("pushed", 0, -1)))
    assert writers.complaints == []


def skip_if_undecided(timing: Timing):
    if timing.undecided:
        pytest.skip("this machine is too busy to judge the waits, but all other rules have held: " + timing.undecided[0])


@pytest.mark.xdist_group("five rollouts")
def test_five_rollouts_under_a_job_queue_hold_no_write_and_lose_no_job(tmp_path, cleanup):
    cluster = Cluster(tmp_path, cleanup)
    cluster.roll_out(EVERYTHING[0])
    url, addresses = f"redis://:{PASSWORD}@{cluster.service_address()}:6379", cluster.addresses()
    # RQ pops a job's id and then fetches the job, so it loses the job if any server closes the connection in between.
    with cluster.network.entered(), JobQueue("bullmq", tmp_path, url) as queue, writing(cluster) as timing:
        def submit():
            began = time.monotonic()
            queue.submit(JOBS_PER_STEP)
            queue.wait_enqueued()
            if refusals := [line for line in queue.outcomes()[-JOBS_PER_STEP:] if not line.startswith("acknowledged")]:
                timing.object(f"a job was refused: {refusals[0]}", began)

        queue.start_worker()
        for rollout in range(1, ROLLOUTS + 1):
            cluster.roll_out(EVERYTHING[0], f"memoryMiB={2048 + 200 * rollout}", step=submit)
            addresses |= cluster.addresses()
            assert len(addresses) == len(PODS) * (rollout + 1), "each pod has restarted at a new address"
        drain(queue, missing_max=0)
    assert f"maxmemory {1024 + 100 * ROLLOUTS}mb" in (tmp_path / "data-ring-0/server/server.conf").read_text()
    skip_if_undecided(timing)


@pytest.mark.xdist_group("a pod is down")
def test_a_rollout_waits_while_a_pod_is_down(tmp_path, cleanup, monkeypatch):
    # redis-py would parse all of the system's authorities for each connection, and that time would count as the write's.
    monkeypatch.setenv("SSL_CERT_FILE", os.devnull)
    cluster = Cluster(tmp_path, cleanup)
    cluster.roll_out(*EVERYTHING)
    addresses = cluster.addresses()
    cluster.kubelet.crashing.add("ring-0")
    cluster.kill("ring-0")
    cluster.wait_ready_pods(2)
    with cluster.network.entered():
        cluster.wait(lambda: serves(cluster.client(has_tls=True)), "the other pods serve")
    with writing(cluster, has_tls=True) as timing:
        succeeds(cluster.api.upgrade(*EVERYTHING, "memoryMiB=3000"))
        time.sleep(DNS_CACHE_SECONDS)  # The pod stays down for longer than any delay of the controller, the probes or DNS.
        assert cluster.addresses() == addresses
        cluster.wait_ready_pods(2)
        cluster.kubelet.crashing.clear()
        cluster.wait_rolled_out()
    assert not cluster.addresses() & addresses
    skip_if_undecided(timing)


def serves(client: redis.Redis) -> bool:
    with contextlib.suppress(redis.RedisError), client:
        return client.set("probe", 1)
    return False


def delete_pods(cluster: Cluster):
    for name in PODS:
        cluster.api.call("DELETE", "Pod", name)
    cluster.wait_ready_pods(0)


def scale_to_zero_and_back(cluster: Cluster):
    cluster.api.call("PATCH", "StatefulSet", "ring/scale", {"spec": {"replicas": 0}})
    cluster.wait(lambda: not cluster.api.all("Pod"), "no pod is left")
    cluster.api.call("PATCH", "StatefulSet", "ring/scale", {"spec": {"replicas": len(PODS)}})


def kill_containers(cluster: Cluster):
    for name in PODS:
        cluster.kill(name)
    cluster.wait_ready_pods(0)


@pytest.mark.parametrize("stop, families", [
    pytest.param(stop, families, id=stop.__name__, marks=pytest.mark.xdist_group(stop.__name__))
    for stop, families in ((delete_pods, (4,)), (scale_to_zero_and_back, (6,)), (kill_containers, (6, 4)))])
def test_a_ring_whose_pods_have_all_stopped_starts_again(tmp_path, cleanup, stop, families):
    cluster = Cluster(tmp_path, cleanup, families)
    cluster.roll_out(EVERYTHING[0])
    with cluster.network.entered():
        assert cluster.client().rpush("jobs", "first") == 1
        stop(cluster)
        cluster.wait_rolled_out()
        for address in cluster.addresses():
            assert cluster.client(address).lrange("jobs", 0, -1) == [b"first"]
        assert cluster.client().rpush("jobs", "second") == 2


@pytest.mark.xdist_group("an earlier release")
def test_an_earlier_release_gets_peer_tls_and_the_ordered_policy_under_load(tmp_path, cleanup):
    cluster = Cluster(tmp_path, cleanup)
    cluster.kubelet.images["kvferry:earlier"] = OLD_BINARY
    cluster.roll_out(chart=write_earlier_chart(tmp_path, "image.tag=earlier"))
    with cluster.network.entered():
        cluster.wait(lambda: all(serves(cluster.client(address)) for address in cluster.addresses()), "all pods serve")
    with writing(cluster) as timing:
        for stage in ("accept", "connect", "require"):
            cluster.roll_out(EVERYTHING[0], "tls.peerStage=" + stage)
        addresses = cluster.addresses()
        cluster.api.orphan_pods("ring")
        succeeds(cluster.api.helm("upgrade", "ring", CHART, "--reuse-values"))
        cluster.wait_rolled_out()
    assert cluster.api.get("StatefulSet", "ring")["spec"]["podManagementPolicy"] == "OrderedReady"
    assert cluster.addresses() == addresses
    skip_if_undecided(timing)
