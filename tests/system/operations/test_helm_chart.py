"""Lints the Helm chart, lets a Kubernetes API server on loopback validate it, and runs its pods as plain processes."""

import contextlib
import json
import re
import subprocess
import threading

import pytest
import redis
import yaml

from support.helm_chart import CHART, EVERYTHING, Release, helm, render, tool
from support.kvferry import ROOT, program, run
from support.pod_cluster import DOMAIN, WAIT_SECONDS, Cluster, status_of
from support.process import wait_for
from support.releases import OLD_BINARY

STATEFUL_SET = "apis/apps/v1/namespaces/default/statefulsets/ring"
SECRETS = "api/v1/namespaces/default/secrets"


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
    """Runs an API server without controllers, and the test on its host."""
    cluster = Cluster(tmp_path, cleanup)
    host, key = cluster.hosts[0], tmp_path / "accounts.key"
    subprocess.run(["openssl", "genrsa", "-out", key, "2048"], check=True, capture_output=True)
    (tmp_path / "tokens").write_text("token,admin,admin,system:masters\n")
    (tmp_path / "kubeconfig").write_text(json.dumps({
        "apiVersion": "v1", "kind": "Config", "current-context": "test", "users": [{"name": "test", "user": {"token": "token"}}],
        "clusters": [{"name": "test", "cluster": {"server": "https://127.0.0.1:6443", "insecure-skip-tls-verify": True}}],
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}))
    cluster.start(host, [tool("etcd"), "--data-dir", tmp_path / "etcd", "--unsafe-no-fsync",
                         "--listen-peer-urls=http://127.0.0.1:2380", "--initial-advertise-peer-urls=http://127.0.0.1:2380",
                         "--initial-cluster=default=http://127.0.0.1:2380", "--listen-client-urls=http://127.0.0.1:2379",
                         "--advertise-client-urls=http://127.0.0.1:2379"])
    cluster.start(host, [tool("kube-apiserver"), "--etcd-servers=http://127.0.0.1:2379", "--bind-address=127.0.0.1",
                         f"--advertise-address={host.address}", f"--cert-dir={tmp_path}", f"--token-auth-file={tmp_path}/tokens",
                         f"--service-account-key-file={key}", f"--service-account-signing-key-file={key}",
                         "--service-account-issuer=test", "--service-cluster-ip-range=10.96.0.0/24"])

    with host.entered():
        wait_for(lambda: call_api("readyz") == "ok", WAIT_SECONDS, "it is ready")
        yield lambda *values, chart=CHART: helm("upgrade", "--install", "ring", chart, "--kubeconfig", tmp_path / "kubeconfig",
                                                values=values)


def call_api(path: str, method: str = "GET", body=None) -> str:
    kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
    return subprocess.run(["curl", "-fsk", "-X", method, "-H", "Authorization: Bearer token", "-H", "Content-Type: " + kind,
                           *(["-d", json.dumps(body)] if body else []), "https://127.0.0.1:6443/" + path],
                          capture_output=True, text=True, check=False).stdout


def finish_rollout():
    generation = json.loads(call_api(STATEFUL_SET))["metadata"]["generation"]
    status = {"observedGeneration": generation, "replicas": 3, "currentRevision": "same", "updateRevision": "same"}
    assert call_api(STATEFUL_SET + "/status", "PATCH", {"status": status})


def succeeds(done):
    assert done.returncode == 0, done.stderr
    return done.stdout


def without_peer_tls(objects: dict) -> dict:
    """Returns the objects as release 0.8.0 of the chart has made them by default."""
    data, stateful_set = objects["ConfigMap", "ring"]["data"], objects["StatefulSet", "ring"]
    data["kvferry.yml"] = re.sub(r" +peer_tls_.*\n", "", data["kvferry.yml"])
    del objects["Secret", "ring-peer-authority"], stateful_set["metadata"]["annotations"]
    spec = stateful_set["spec"]["template"]["spec"]
    for entries in (spec["volumes"], spec["containers"][0]["volumeMounts"]):
        entries[:] = [each for each in entries if each["name"] != "peer-tls"]
    return objects


def test_an_api_server_accepts_an_installation_and_an_upgrade_keeps_the_authority(api):
    def peer_files():
        text = json.loads(call_api("api/v1/namespaces/default/configmaps/ring"))["data"]["kvferry.yml"]
        return re.findall("peer_tls_.*", text), json.loads(call_api(SECRETS + "/ring-peer-authority"))["data"]

    succeeds(api(EVERYTHING[0]))
    first = peer_files()
    succeeds(api(*EVERYTHING, "memoryMiB=4096"))
    assert peer_files() == first
    assert "cannot change the replicas" in api(*EVERYTHING, "replicas=5").stderr
    for change in ("storage.size=16Gi", "storage.className=fast"):
        assert "cannot change the volumes" in api(*EVERYTHING, "memoryMiB=8192", change).stderr
    assert "maxmemory 2048mb" in call_api("api/v1/namespaces/default/configmaps/ring")
    succeeds(api(*EVERYTHING, "storage.size=8192Mi"))
    assert "schedule" in api(*EVERYTHING, "backup.schedules.nightly=never").stderr, "the server validates the objects"
    assert call_api(SECRETS + "/ring-peer-authority", "DELETE")
    assert "would split the ring" in api(*EVERYTHING).stderr


def test_an_upgrade_does_not_replace_the_authority_of_the_users_secret(api):
    for name, authority in {"certificates": "one", "renewed": "one\ntwo", "other": "three"}.items():
        assert call_api(SECRETS, "POST", {"metadata": {"name": name}, "stringData": {"ca.crt": authority}})
    succeeds(api(*EVERYTHING[:2]))
    for secret in ("", "other"):
        assert "would split the ring" in api(EVERYTHING[0], "tls.secret=" + secret).stderr
    succeeds(api(EVERYTHING[0], "tls.secret=renewed"))


def test_a_release_without_peer_tls_must_take_each_stage_in_turn(api, tmp_path):
    earlier = tmp_path / "earlier"
    (earlier / "templates").mkdir(parents=True)
    (earlier / "Chart.yaml").write_text((CHART / "Chart.yaml").read_text())
    (earlier / "templates/all.yaml").write_text(yaml.safe_dump_all(without_peer_tls(render(EVERYTHING[0])).values()))
    succeeds(api(chart=earlier))
    assert "--set tls.peerStage=accept" in api(EVERYTHING[0]).stderr
    assert "--set tls.peerStage=connect" in succeeds(api(EVERYTHING[0], "tls.peerStage=accept"))
    assert "kubectl rollout status" in api(EVERYTHING[0], "tls.peerStage=connect").stderr
    finish_rollout()
    assert "--set tls.peerStage=connect" in api(EVERYTHING[0]).stderr
    succeeds(api(EVERYTHING[0], "tls.peerStage=connect"))
    finish_rollout()
    assert "peerStage" not in succeeds(api(EVERYTHING[0]))
    finish_rollout()
    assert "--set tls.peerStage=connect" in api(EVERYTHING[0], "tls.peerStage=accept").stderr


def start_pods(release: Release, objects: dict, binary=None):
    for number in range(3):
        release.start_pod(objects, number, binary)
    wait_for(lambda: all(map(release.is_ready, range(3))), WAIT_SECONDS, "the pods are ready")


def roll_out(release: Release, objects: dict):
    for number in (2, 1, 0):
        release.pods[number].child.terminate()
        assert release.pods[number].child.wait(WAIT_SECONDS) == 0
        release.start_pod(objects, number)
        wait_for(lambda: release.is_ready(number), WAIT_SECONDS, "the new pod is ready")


@contextlib.contextmanager
def writing(release: Release, has_tls: bool):
    """Takes turns among the ready pods, as a Service does. No write may fail, or be missing at the end."""
    outside, acknowledged, errors, is_ending = release.cluster.hosts[3], [], [], threading.Event()

    def write():
        clients, job = [release.client(number, has_tls) for number in range(3)], 0
        with outside.entered():
            while not is_ending.wait(0.02):
                job += 1
                try:
                    if release.is_ready(job % 3) and clients[job % 3].sadd("jobs", job):
                        acknowledged.append(b"%d" % job)
                except redis.RedisError as error:
                    errors.append(error)

    writer = threading.Thread(target=write)
    writer.start()
    try:
        yield
    finally:
        is_ending.set()
        writer.join()
    with outside.entered():
        assert acknowledged and set(acknowledged) <= release.client(0, has_tls).smembers("jobs") and errors == []


def test_the_pods_keep_every_acknowledged_write_through_an_upgrade(tmp_path, cleanup):
    release = Release(Cluster(tmp_path, cleanup))
    before, after = render(*EVERYTHING), render(*EVERYTHING, "memoryMiB=3000")
    assert len({each["StatefulSet", "ring"]["spec"]["template"]["metadata"]["annotations"]["checksum/config"]
                for each in (before, after)}) == 2, "a changed setting restarts the pods"
    start_pods(release, before)
    with writing(release, has_tls=True):
        roll_out(release, after)
    assert "maxmemory 1500mb" in (tmp_path / "data-ring-0/server/server.conf").read_text()


@pytest.mark.slow
def test_pods_without_peer_tls_get_it_under_load(tmp_path, cleanup):
    release = Release(Cluster(tmp_path, cleanup))
    start_pods(release, without_peer_tls(render(EVERYTHING[0])), OLD_BINARY)
    with writing(release, has_tls=False):
        for stage in ("accept", "connect", "require"):
            roll_out(release, render(EVERYTHING[0], "tls.peerStage=" + stage))


def test_with_client_tls_the_backup_job_and_prometheus_send_the_token_only_through_tls(tmp_path, cleanup):
    release, objects = Release(Cluster(tmp_path, cleanup)), render(*EVERYTHING, "monitoring.enabled=true")
    outside, first = release.cluster.hosts[3], release.cluster.hosts[0]
    start_pods(release, objects)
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
