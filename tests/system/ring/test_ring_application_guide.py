"""The files of docs/ring.md work as that page says, with `--store redis`. Its hosts 10.0.N.2 are 127.0.0.N here."""

import re
import shutil
import sys
from pathlib import Path

import pytest
import redis

from support.frameworks import PATIENCE_SECONDS, JobQueue, haproxy, run_application, url_of
from support.guide_reader import REFERENCE
from support.kvferry import run
from support.ports import free_port
from support.process import Process, wait_for

ROOT = Path(__file__).resolve().parents[3]
PAGE = ROOT / "docs/ring.md"
SECURITY = ROOT / "docs/security.md"
sys.path.insert(0, str(ROOT / "tools"))

from check_docs import document_block  # noqa: E402


class Deployment:
    def __init__(self, folder, start_node, cleanup):
        self.folder, self.nodes = folder, []
        self.ports = {documented: free_port() for documented in (6380, 8101, 8102, 8103, 8104, 8105, 9115)}
        command = document_block(PAGE, "guide-init").splitlines()[0].replace("init", "init --store redis")
        assert run(*command.split()[2:], "--out", folder / "ring").returncode == 0
        # The nodes share one /etc/kvferry here.
        shutil.copytree(folder / "ring/10.0.1.2", folder, dirs_exist_ok=True)
        (folder / "seeds").write_text(self.localized((folder / "seeds").read_text()))
        for name in ("app", "store", "admin", "new"):
            (folder / (name + ".pw")).write_text(name + "-secret\n")
        login = re.search("`(redis_requirepass: .*?)`", REFERENCE.read_text())[1]
        consoles = []
        for number, rack in enumerate("abc", 1):
            self.ports.update({6379: free_port(), 22222: free_port()})
            consoles.append("127.0.0.1:%d" % self.ports[22222])
            home = folder / rack
            home.mkdir()
            settings = self.localized(document_block(REFERENCE, "guide-redis"))
            (home / "redis.conf").write_text(settings + "requirepass store-secret\n")
            store = Process(["redis-server", home / "redis.conf"], home / "redis.log", cwd=home)
            cleanup.add(store.kill)
            store.wait_listening(self.ports[6379])
            config = (folder / f"ring/10.0.{number}.2/kvferry.yml").read_text()
            config = config.replace("ring:\n", "ring:\n  %s\n" % login)
            config = re.sub("  (log|takeover_socket): .*\n", "", config)
            self.nodes.append(start_node(self.localized(config).replace("/var/lib/kvferry", str(home))))
        for console in consoles:
            wait_for(lambda: run("ring", "status", console).returncode == 0, PATIENCE_SECONDS, "the ring is healthy")

    def localized(self, text: str) -> str:
        text = re.sub(r"\d{4,}", lambda port: str(self.ports[int(port[0])]), text)
        return re.sub(r"10\.0\.(\d)\.2", r"127.0.0.\1", text).replace("/etc/kvferry", str(self.folder))

    def replace_and_reload(self, old: str, new: str):
        for node in self.nodes:
            applied = node.log().count("configuration applied")
            node.reload(node.file.read_text().replace(self.localized(old), self.localized(new)))
            wait_for(lambda: node.log().count("configuration applied") > applied, PATIENCE_SECONDS, "the node has reloaded")

    def client(self, login: str, port: int = 8102):
        return redis.Redis.from_url(url_of(self.ports[port], login=login), socket_timeout=PATIENCE_SECONDS)

    def accepts(self, login: str) -> bool:
        try:
            return self.client(login).set("key", "value")
        except redis.RedisError as error:
            assert re.search("Authentication required|invalid username-password", str(error))
            return False


@pytest.fixture(name="deployment")
def fixture_deployment(tmp_path, kvferry, cleanup):
    return Deployment(tmp_path, kvferry, cleanup)


def test_clients_need_the_password_and_it_can_be_changed(deployment):
    def accepted():
        return list(filter(deployment.accepts, ["", ":store-secret", ":admin-secret", ":app-secret", ":new-secret"]))

    assert accepted() == [":app-secret"]
    deployment.replace_and_reload("allkeys", ">file:/etc/kvferry/new.pw allkeys")
    assert accepted() == [":app-secret", ":new-secret"]
    deployment.replace_and_reload(">file:/etc/kvferry/app.pw ", "")
    assert accepted() == [":new-secret"]


def test_applications_reach_another_node_through_the_balancer(deployment, tmp_path):
    port = deployment.ports[6380]
    url = url_of(port, 1, ":app-secret")
    deployment.replace_and_reload("+@all", re.search(r"`(\+@all -@dangerous.*?)`", SECURITY.read_text())[1])
    with pytest.raises(redis.exceptions.NoPermissionError):
        deployment.client(":app-secret").flushall()
    with haproxy(tmp_path, deployment.localized(document_block(PAGE, "application-balancer")), port):
        run_application("django_cache.py", "set_many", "delete_pattern", "clear", REDIS_URL=url, OTHER_REDIS_URL=url)
        clients = [deployment.client(":app-secret", 6380) for _ in deployment.nodes]
        assert all(client.set("key", "value") for client in clients)
        # A frozen node closes no connection, like a host that has lost power.
        deployment.nodes[1].process.freeze()
        try:
            for client in clients:
                try:
                    assert client.get("key") == b"value"
                except redis.ConnectionError:
                    assert client.get("key") == b"value"
            with JobQueue("rq", tmp_path, url) as queue:
                queue.check(url)
        finally:
            deployment.nodes[1].process.thaw()
