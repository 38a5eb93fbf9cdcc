"""Lints the Helm chart, lets Kubernetes' own servers judge its upgrades, and runs its backup job.

test_chart_rollouts.py has the tests in which those servers drive running pods.
"""

import re
import time

import pytest

from support import manifests
from support.helm_chart import CHART, EVERYTHING, Release, helm, render, succeeds, write_earlier_chart
from support.kubernetes.control_plane import ControlPlane
from support.kubernetes.network import ClusterNetwork
from support.kvferry import ROOT, program, run
from support.pod_cluster import DOMAIN, WAIT_SECONDS, Cluster, status_of
from support.process import wait_for


@pytest.mark.parametrize("values", [EVERYTHING[:1], [*EVERYTHING, "monitoring.enabled=true", "replicas=5", "memoryMiB=2000000"]])
def test_the_chart_passes_the_strict_linter_and_keeps_maxmemory_below_the_limit(values):
    done = helm("lint", "--strict", CHART, values=values)
    assert done.returncode == 0, done.stdout + done.stderr
    objects = render(*values)
    container, = objects["StatefulSet", "ring"]["spec"]["template"]["spec"]["containers"]
    maxmemory = re.search(r"maxmemory (\d+)mb", objects["ConfigMap", "ring"]["data"]["kvferry.yml"])[1]
    assert container["resources"]["limits"]["memory"] == f"{2 * int(maxmemory)}Mi"
    assert container["image"] == "kvferry:" + re.search(r"\d+\.\d+\.\d+", run("--version").stdout)[0]


@pytest.mark.parametrize("value, message", [
    ("passwordSecret=", "set passwordSecret"), ("tls.clients=true", "needs tls.secret"), ("replicas=2", "replicas"),
    ("maxmemoryPercent=95", "maxmemoryPercent"), ("managedConfig={maxmemory 9gb}", "set memoryMiB"), ("memory=1", "memory")])
def test_a_wrong_value_is_refused(value, message):
    done = helm("template", "ring", CHART, values=[EVERYTHING[0], value])
    assert done.returncode != 0 and message in done.stderr, done.stderr


@pytest.fixture(name="api")
def fixture_api(tmp_path, cleanup):
    return ControlPlane(ClusterNetwork(tmp_path, cleanup))


def finish_rollout(api):
    """Stands in for the controller, in a test that runs none."""
    generation = api.get("StatefulSet", "ring")["metadata"]["generation"]
    status = {"observedGeneration": generation, "replicas": 3, "currentRevision": "same", "updateRevision": "same"}
    assert api.call("PATCH", "StatefulSet", "ring/status", {"status": status})


def test_an_api_server_accepts_an_installation_and_an_upgrade_keeps_the_authority(api):
    def settings():
        return api.get("ConfigMap", "ring")["data"]["kvferry.yml"]

    def peer_files():
        return re.findall("peer_tls_.*", settings()), api.get("Secret", "ring-peer-authority")["data"]

    succeeds(api.upgrade(EVERYTHING[0]))
    first = peer_files()
    succeeds(api.upgrade(*EVERYTHING, "memoryMiB=4096"))
    assert peer_files() == first
    assert "cannot change the replicas" in api.upgrade(*EVERYTHING, "replicas=5").stderr
    for change in ("storage.size=16Gi", "storage.className=fast"):
        assert "cannot change the volumes" in api.upgrade(*EVERYTHING, "memoryMiB=8192", change).stderr
    assert "--cascade=orphan" in api.upgrade(*EVERYTHING, "memoryMiB=8192", "podManagementPolicy=Parallel").stderr
    assert "maxmemory 2048mb" in settings()
    succeeds(api.upgrade(*EVERYTHING, "storage.size=8192Mi"))
    assert "schedule" in api.upgrade(*EVERYTHING, "backup.schedules.nightly=never").stderr, "the server validates the objects"
    assert api.call("DELETE", "Secret", "ring-peer-authority")
    assert "would split the ring" in api.upgrade(*EVERYTHING).stderr


def test_an_upgrade_does_not_replace_the_authority_of_the_users_secret(api):
    for name, authority in {"certificates": "one", "renewed": "one\ntwo", "other": "three"}.items():
        api.create({"kind": "Secret", "metadata": {"name": name}, "stringData": {"ca.crt": authority}})
    succeeds(api.upgrade(*EVERYTHING[:2]))
    for secret in ("", "other"):
        assert "would split the ring" in api.upgrade(EVERYTHING[0], "tls.secret=" + secret).stderr
    succeeds(api.upgrade(EVERYTHING[0], "tls.secret=renewed"))


def test_a_release_without_peer_tls_must_take_each_stage_in_turn(api, tmp_path):
    succeeds(api.upgrade(chart=write_earlier_chart(tmp_path)))
    assert "--set tls.peerStage=accept" in api.upgrade(EVERYTHING[0]).stderr
    assert "--set tls.peerStage=connect" in succeeds(api.upgrade(EVERYTHING[0], "tls.peerStage=accept"))
    assert "kubectl rollout status" in api.upgrade(EVERYTHING[0], "tls.peerStage=connect").stderr
    finish_rollout(api)
    assert "--set tls.peerStage=connect" in api.upgrade(EVERYTHING[0]).stderr
    succeeds(api.upgrade(EVERYTHING[0], "tls.peerStage=connect"))
    finish_rollout(api)
    assert "peerStage" not in succeeds(api.upgrade(EVERYTHING[0]))
    finish_rollout(api)
    assert "--set tls.peerStage=connect" in api.upgrade(EVERYTHING[0], "tls.peerStage=accept").stderr


def set_ready(api, name: str, is_ready: bool) -> str:
    """Stands in for the kubelet, and returns the pod's id. The pod has been in that state for longer than minReadySeconds."""
    since = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() - 3600))
    status = {"phase": "Running", "conditions": [{"type": "Ready", "status": str(is_ready), "lastTransitionTime": since}]}
    pod = wait_for(lambda: api.call("PATCH", "Pod", name + "/status", {"status": status}), WAIT_SECONDS, name + " exists", 0.2)
    return pod["metadata"]["uid"]


def pod_ids(api, name: str) -> list:
    return [pod["metadata"]["uid"] for pod_name, pod in api.all("Pod").items() if pod_name.startswith(name + "-")]


def wait_for_controller(api, name: str, ready_pods: int):
    """The controller reports a generation only after it has acted on it."""
    def has_acted():
        found = api.get("StatefulSet", name)
        status = found["status"]
        is_current = status.get("observedGeneration") == found["metadata"]["generation"]
        return is_current and status.get("readyReplicas", 0) <= ready_pods
    wait_for(has_acted, WAIT_SECONDS, "the controller has seen the change", 0.2)


def test_the_controller_stops_no_second_pod_of_the_chart_or_of_a_manifest(api):
    api.start_controllers()
    succeeds(api.upgrade(EVERYTHING[0]))
    names = ["ring"]
    for file in sorted(manifests.FOLDER.glob("ring*.yaml")):
        stateful_set = manifests.manifest(file.name)["StatefulSet", "kvferry"]
        names.append(f"manifest{len(names)}")
        stateful_set["metadata"]["name"] = names[-1]
        api.create(stateful_set)
    for name in names:
        ids = [set_ready(api, f"{name}-{number}", True) for number in range(3)]
        wait_for(lambda: api.is_rolled_out(name), WAIT_SECONDS, "all pods are available", 0.2)
        set_ready(api, name + "-0", False)
        wait_for_controller(api, name, ready_pods=2)
        api.call("PATCH", "StatefulSet", name, {"spec": {"template": {"metadata": {"annotations": {"restarted": "now"}}}}})
        wait_for_controller(api, name, ready_pods=2)
        assert pod_ids(api, name) == ids
        set_ready(api, name + "-0", True)
        wait_for(lambda: ids[2] not in pod_ids(api, name), WAIT_SECONDS, "the rollout goes on", 0.2)


def test_an_earlier_release_keeps_its_policy_until_its_pods_are_orphaned(api, tmp_path):
    api.start_controllers()
    succeeds(api.upgrade(chart=write_earlier_chart(tmp_path)))
    values = [EVERYTHING[0], "tls.peerStage=accept"]
    earlier_ids = [set_ready(api, f"ring-{number}", number != 0) for number in range(3)]
    assert "ring-0 is not ready, and this upgrade would stop ring-1" in api.upgrade(*values).stderr
    set_ready(api, "ring-0", True)
    set_ready(api, "ring-2", False)  # The controller replaces this pod first.
    assert "kubectl delete statefulset -n shop ring --cascade=orphan" in succeeds(api.upgrade(*values))
    for number in (2, 1, 0):
        wait_for(lambda: earlier_ids[number] not in pod_ids(api, "ring"), WAIT_SECONDS, "the pod is replaced", 0.2)
        set_ready(api, f"ring-{number}", True)
    ids = pod_ids(api, "ring")

    api.orphan_pods("ring")
    assert "--set tls.peerStage=connect" in api.upgrade(EVERYTHING[0]).stderr
    assert "orphan" not in succeeds(api.helm("upgrade", "ring", CHART, "--reuse-values"))
    wait_for(lambda: api.is_rolled_out("ring"), WAIT_SECONDS, "the new StatefulSet has adopted the pods", 0.2)
    assert api.get("StatefulSet", "ring")["spec"]["podManagementPolicy"] == "OrderedReady" and pod_ids(api, "ring") == ids

    # The manual's remedy if Kubernetes does not replace a pod, because an earlier one stays down
    set_ready(api, "ring-0", False)
    wait_for_controller(api, "ring", ready_pods=2)
    api.call("DELETE", "Pod", "ring-1")
    api.orphan_pods("ring")
    succeeds(api.helm("upgrade", "ring", CHART, "--reuse-values", values=["podManagementPolicy=Parallel"]))
    assert [ids[0], set_ready(api, "ring-1", True), ids[2]] == pod_ids(api, "ring")


def test_a_changed_setting_restarts_the_pods():
    before, after = (render(*EVERYTHING, f"workers={count}")["StatefulSet", "ring"]["spec"]["template"] for count in (1, 2))
    assert before["metadata"]["annotations"] != after["metadata"]["annotations"]


def test_with_client_tls_the_backup_job_and_prometheus_send_the_token_only_through_tls(tmp_path, cleanup):
    release, objects = Release(Cluster(tmp_path, cleanup)), render(*EVERYTHING, "monitoring.enabled=true")
    outside, first = release.cluster.hosts[3], release.cluster.hosts[0]
    for number in range(3):
        release.start_pod(objects, number)
    wait_for(lambda: all(map(release.is_ready, range(3))), WAIT_SECONDS, "the pods are ready")
    spec = objects["CronJob", "ring-nightly"]["spec"]["jobTemplate"]["spec"]["template"]["spec"]
    console = f"ring-0.ring-peers.{DOMAIN}:22222"
    assert console in spec["containers"][0]["args"]
    healthy = release.cluster.start(first, [program(), "ring", "status", "--wait", WAIT_SECONDS])
    assert healthy.child.wait() == 0
    job = release.start(objects, spec, "job", outside)
    assert job.child.wait(WAIT_SECONDS) == 0 and (tmp_path / "backups-job/nightly.kvb").exists(), job.output()
    token = tmp_path / "passwords/admin-token"
    plain = release.cluster.start(outside, [program(), "ring", "repair", "--token-file", token, console])
    assert plain.child.wait(WAIT_SECONDS) != 0 and "--cacert" in plain.output()

    scrape, = objects["PodMonitor", "ring"]["spec"]["podMetricsEndpoints"]
    job = next(rule["replacement"] for rule in scrape["relabelings"] if rule["targetLabel"] == "job")
    assert re.fullmatch(re.search('up{job=~"(.*)"}', (ROOT / "monitoring/alerts.yml").read_text())[1], job)
    name, authority = scrape["tlsConfig"]["serverName"], scrape["tlsConfig"]["ca"]["secret"]
    assert "kvferry_uptime_seconds" in outside.run(
        "curl", "-fsS", "--cacert", tmp_path / authority["name"] / authority["key"], "--resolve", f"{name}:9115:{first.address}",
        "-H", "Authorization: Bearer token", f"{scrape['scheme']}://{name}:9115/metrics")
    assert status_of(first, 9115, "/metrics") == 403
