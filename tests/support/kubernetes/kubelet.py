"""Stands in for the scheduler, the kubelets, CoreDNS's records and kube-proxy, and follows the API server as they do."""

import signal
import threading
import time
import traceback

from support.kubernetes.control_plane import ControlPlane
from support.kubernetes.network import HOSTS
from support.kubernetes.pod import Container, Pod, require_containers

POLL_SECONDS = 0.25
RESTART_SECONDS = 10  # The first delay of a container in CrashLoopBackOff


class Probe:
    """Remembers the verdict of one probe of one run of a container. A container without that probe always passes."""

    def __init__(self, container: Container, name: str, is_passing: bool):
        self._container, self._name, self._spec = container, name, container.spec.get(name)
        self.is_passing = is_passing or not self._spec
        self._failures, self._due = 0, time.monotonic() + (self._spec or {}).get("initialDelaySeconds", 0)

    @property
    def has_failed(self) -> bool:
        return bool(self._spec) and self._failures >= self._spec["failureThreshold"]

    def poll(self):
        if self._spec and time.monotonic() >= self._due:
            self._due = time.monotonic() + self._spec["periodSeconds"]
            self._failures = 0 if self._container.passes(self._name) else self._failures + 1
            self.is_passing = self._failures == 0 or (self.is_passing and not self.has_failed)


class PodWorker:
    """Runs one pod from its binding to its removal from the API server."""

    def __init__(self, kubelet: "Kubelet", resource: dict):
        self._kubelet, self._api, self.name = kubelet, kubelet.api, resource["metadata"]["name"]
        self.resource = resource  # The kubelet keeps it current.
        self.pod = Pod(self._api.network, self.name, resource["spec"], self._api.get,
                       kubelet.images.get(resource["spec"]["containers"][0]["image"]))
        self.is_ready, self.pids, self._probes, self._restart_at = None, [], {}, {}

    def _start(self, container: Container):
        container.start()
        self._probes[container] = [Probe(container, name, name == "livenessProbe")
                                   for name in ("startupProbe", "livenessProbe", "readinessProbe")]

    def _tend(self, container: Container) -> bool:
        """Restarts or probes the container, and returns whether it is ready."""
        if not container.process.is_alive():
            due = self._restart_at.setdefault(container, time.monotonic() + RESTART_SECONDS)
            if time.monotonic() >= due and self.name not in self._kubelet.crashing:
                del self._restart_at[container]
                self._start(container)
            return False
        startup, liveness, readiness = self._probes[container]
        for probe in (liveness, readiness) if startup.is_passing else (startup,):
            probe.poll()
        assert not startup.has_failed and not liveness.has_failed, f"the kubelet would kill {self.name}"
        return startup.is_passing and readiness.is_passing

    def _report(self, is_ready: bool):
        if is_ready != self.is_ready:
            self.is_ready, self.pids = is_ready, self.pod.kvferry.pids()
            self._kubelet.note(f"{self.name} at {self.pod.address} is {'ready' if is_ready else 'not ready'}")
            self._api.call("PATCH", "Pod", self.name + "/status", {"status": {
                "phase": "Running", "podIP": self.pod.address, "podIPs": [{"ip": each} for each in self.pod.network.addresses],
                "conditions": [{"type": "Ready", "status": str(is_ready),
                                "lastTransitionTime": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())}]}})

    def _terminate(self):
        """Stops the containers in the reverse order of their start, so a sidecar outlasts the node."""
        self._kubelet.note(f"{self.name} is terminating")
        self._kubelet.on_termination(self.name)
        deadline = time.monotonic() + self.resource["metadata"]["deletionGracePeriodSeconds"]
        for container in reversed(self.pod.containers):
            was_running = container.process.is_alive()
            container.send_signal(signal.SIGTERM)
            while container.process.is_alive():
                if self._kubelet.is_over.wait(POLL_SECONDS):
                    return
                assert time.monotonic() < deadline, f"{self.name} has outlasted its grace period"
            assert not was_running or container.process.child.returncode == 0, container.process.output()[-3000:]
        self._report(False)

    def run(self):
        try:
            self._api.call("POST", "Pod", self.name + "/binding",
                           {"metadata": {"name": self.name}, "target": {"name": f"host-{self.pod.host % HOSTS}"}})
            for container in self.pod.containers:
                self._start(container)
            self._report(False)
            while not self._kubelet.is_over.wait(POLL_SECONDS):
                if "deletionTimestamp" in self.resource["metadata"]:
                    self._terminate()
                    break
                self._report(all([self._tend(container) for container in self.pod.containers]))
        finally:
            self.pod.close()
        self._api.call("DELETE", "Pod", self.name, {"gracePeriodSeconds": 0})


class Kubelet:
    """`workers` has the latest pod of each name. `images` maps an image to its program, if that is not the one under test.

    A killed container of a pod in `crashing` does not restart. `on_termination` gets the name of each pod that is about to stop.
    """

    def __init__(self, api: ControlPlane):
        require_containers(api.network.folder)
        self.api, self.workers, self.images, self.crashing = api, {}, {}, set()
        self.on_termination = lambda name: None
        self.is_over, self._began = threading.Event(), time.monotonic()
        self._threads, self._failures, self._balanced = [], [], None
        for number in range(HOSTS):
            api.create({"kind": "Node", "metadata": {"name": f"host-{number}"}})
        api.network.cleanup.add(self._close)
        self._start_thread(self._follow)

    def note(self, text: str):
        print(f"{time.monotonic() - self._began:6.1f} s  {text}", flush=True)

    def check(self):
        assert not self._failures, "\n".join(self._failures)

    def pids(self) -> list:
        return [pid for worker in list(self.workers.values()) for pid in worker.pids]

    def _start_thread(self, work):
        def run():
            try:
                work()
            except Exception:  # check() raises it in the test's thread.
                self._failures.append(traceback.format_exc())
        self._threads.append(threading.Thread(target=run))
        self._threads[-1].start()

    def _close(self):
        self.is_over.set()
        for thread in self._threads:
            thread.join()
        self.check()

    def _follow(self):
        while not self.is_over.wait(POLL_SECONDS):
            for name, resource in self.api.all("Pod").items():
                worker = self.workers.get(name)
                if worker and worker.resource["metadata"]["uid"] == resource["metadata"]["uid"]:
                    worker.resource = resource
                else:
                    self.workers[name] = PodWorker(self, resource)
                    self._start_thread(self.workers[name].run)
            self._follow_endpoints()

    def _follow_endpoints(self):
        """The pods of the headless Service get their names, and those of the other Service get its connections."""
        names, balanced = {}, None
        for each in self.api.all("EndpointSlice").values():
            labels = each["metadata"]["labels"]
            service = labels["kubernetes.io/service-name"]
            ready = [endpoint for endpoint in each.get("endpoints") or [] if endpoint["conditions"]["ready"]]
            if "service.kubernetes.io/headless" in labels:
                names.update({f"{endpoint['hostname']}.{service}": endpoint["addresses"][0] for endpoint in ready})
            else:
                balanced = service, sorted(endpoint["addresses"][0] for endpoint in ready)
        self.api.network.publish(names)
        if balanced and balanced != self._balanced:
            self._balanced = balanced
            self.api.network.balance(self.api.get("Service", balanced[0])["spec"]["clusterIP"], balanced[1])
