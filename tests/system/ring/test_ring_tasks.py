"""Types the runbook's common tasks beside three hosts with TLS and passwords, and lets kvferry-deploy meet trouble."""

import contextlib
import os
import re
import shutil
import signal
import subprocess
import sys
import threading

import pytest
import redis
import yaml

from support import namespaces
from support.guide_reader import GUIDE, RUNBOOK, Reader
from support.kvferry import ROOT
from support.managed_ring import SocketWire, kill_servers_in, server_program
from support.packaged_hosts import COMMAND_SECONDS, PackagedHosts, make_ssh_key
from support.process import wait_for
from support.ring import engine_in_turn

sys.path.insert(0, str(ROOT / "tools"))

from check_docs import document_block  # noqa: E402

HOSTS = ["10.0.1.2", "10.0.2.2", "10.0.3.2"]


@pytest.fixture(name="site")
def fixture_site(tmp_path, cleanup, request, monkeypatch):
    if refusal := namespaces.refusal():
        pytest.skip(f"no namespaces can be made here ({refusal})")
    monkeypatch.chdir(tmp_path)
    network = namespaces.Network(5)
    cleanup.add(network.close)
    site = PackagedHosts(tmp_path, network, engine_in_turn(len(request.node.name)))
    cleanup.add(site.stop)
    return site


@pytest.fixture(name="reader")
def fixture_reader(site):
    reader = Reader(site)
    reader.type("kvferry ring init --store managed --tls --client-tls --passwords 10.0.1.2:a:dc1 10.0.2.2:b:dc1 10.0.3.2:c:dc1")
    reader.follow(document_block(GUIDE, "guide-start"))
    # The first leader's node closes its connections once more when it learns that it is the primary.
    primary, tls = leader_of(reader), "--tls --cacert ring/ca.crt"
    questions = [f"redis-cli -h {host} -p 8103 {tls} sentinel get-master-addr-by-name ring | grep -q {primary}" for host in HOSTS]
    questions.append(f"REDISCLI_AUTH=$(cat ring/app.pw) redis-cli -h {primary} -p 8104 {tls} role | grep -q master")
    reader.type(f"until {' && '.join(questions)}; do sleep 0.1; done")
    return reader


def leader_of(reader) -> str:
    return HOSTS["abc".index(re.search(r"all \* +\d+ +dc1/(.)/0", reader.type("ssh root@10.0.1.2 kvferry ring status"))[1])]


def guide_client(password_file: str = "app.pw") -> redis.Redis:
    names = {}
    exec(document_block(GUIDE, "guide-client").replace("app.pw", password_file), names)
    return names["ring"]


class JobQueue(threading.Thread):
    """Enqueues jobs, and works on them with a list of the jobs in progress. Its connections are renewed every few jobs."""

    def __init__(self, site):
        super().__init__()
        self.workstation, self.is_ending = site.hosts[0], threading.Event()
        self.acknowledged, self.done, self.errors = set(), set(), []
        self.use_password("app.pw")

    def use_password(self, file: str):
        with self.workstation.entered():
            self.client = guide_client(file)

    def work(self, client):
        while job := client.lindex("active", -1) or client.lmove("jobs", "active", "RIGHT", "LEFT"):
            self.done.add(int(job))
            client.lrem("active", 1, job)

    def run(self):
        with self.workstation.entered():
            number = 0
            while not self.is_ending.wait(0.01):
                number, client = number + 1, self.client
                try:
                    client.lpush("jobs", number)
                    self.acknowledged.add(number)
                    if number % 20 == 0:
                        self.work(client)
                        client.connection_pool.disconnect()
                except redis.RedisError as error:
                    self.errors.append(error)
            self.work(self.client)

    def wait_progress(self):
        before = len(self.done)
        wait_for(lambda: len(self.done) > before + 20, COMMAND_SECONDS, "jobs are done")

    def finish(self):
        self.is_ending.set()
        self.join()


@contextlib.contextmanager
def running_queue(site):
    queue = JobQueue(site)
    queue.start()
    try:
        yield queue
    finally:
        queue.finish()
    assert queue.acknowledged and queue.acknowledged <= queue.done


def do_task(reader, commands: str, edit: str = ""):
    if edit:
        reader.edit(edit)
    assert len(re.findall(r"(?m)^\$ ", commands)) <= 2
    reader.follow(commands)


def pids(reader) -> list:
    return [(reader.site.folder / host / "run/kvferry/pid").read_text() for host in HOSTS]


def ask_server(reader, host: str, *command):
    with SocketWire(reader.site.folder / host / "var/lib/kvferry/data") as server:
        return server.value(*command)


def ask(reader, host: str, password: str, command: str, user: str = "default") -> str:
    return reader.type(f"redis-cli -h {host} -p 8102 --tls --cacert ring/ca.crt --no-auth-warning --user {user} "
                       f"--pass {password} {command} 2>&1 || true")


def deploy_failing(reader, words: str = "ring") -> str:
    return reader.type(f"if kvferry-deploy {words}; then exit 1; fi")


def crash(reader, host: str):
    reader.type(f"ssh root@{host} 'kill -{signal.SIGKILL.value} $(cat /run/kvferry/pid) && rm /run/kvferry/pid'")
    kill_servers_in(reader.site.folder / host / "var/lib/kvferry/data")
    reader.site.remove_route(host)


def installed(reader) -> dict:
    return {file: file.is_file() and file.read_bytes() for file in reader.site.folder.glob("10.*/etc/kvferry/[!.]*")}


def fill(reader):
    """Writes 4 MB."""
    with reader.site.hosts[0].entered():
        client = guide_client()
        for number in range(8):
            client.set(number, "x" * 500_000)


def wait_until_down(reader, host: str):
    for other in set(HOSTS) - {host}:
        reader.type(f"until ssh root@{other} kvferry ring status | grep '{host}:8101 *down'; do sleep .2; done")


def test_the_common_tasks_lose_no_job_and_a_replacement_gets_all_their_results(reader, tmp_path, monkeypatch):
    def secret(name: str) -> str:
        return (tmp_path / "ring" / name).read_text().strip()

    monkeypatch.setenv("NEW_SERVER", str(reader.site.share(server_program("redis8"))))
    old_password, old_certificate, first_pids = secret("app.pw"), secret("10.0.2.2/node.crt"), pids(reader)
    with running_queue(reader.site) as queue:
        do_task(reader, document_block(RUNBOOK, "task-deploy"), document_block(RUNBOOK, "task-memory"))
        do_task(reader, document_block(RUNBOOK, "task-user"), document_block(RUNBOOK, "task-user-edit"))
        do_task(reader, document_block(RUNBOOK, "task-password-1"), document_block(RUNBOOK, "task-password-1-edit"))
        queue.use_password("new.pw")
        queue.wait_progress()
        do_task(reader, document_block(RUNBOOK, "task-password-2"), document_block(RUNBOOK, "task-password-2-edit"))
        do_task(reader, document_block(RUNBOOK, "task-certificates"))
        do_task(reader, document_block(RUNBOOK, "task-nightly"))
        queue.wait_progress()
        assert queue.errors == [] and pids(reader) == first_pids
        assert secret("app.pw").isalnum() and secret("report.pw").isalnum(), "they must fit into a URL"
        assert ask_server(reader, HOSTS[1], "CONFIG", "GET", "maxmemory")[1] == b"%d" % (8 << 30)
        assert old_certificate not in (tmp_path / "10.0.2.2/etc/kvferry/node.crt").read_text()

        for commands, edit in ((document_block(RUNBOOK, "task-deploy"), document_block(RUNBOOK, "task-setting")),
                               (document_block(RUNBOOK, "task-restart"), ""), (document_block(RUNBOOK, "task-server"), "")):
            before = pids(reader)
            do_task(reader, commands, edit)
            assert not set(before) & set(pids(reader))
            queue.wait_progress()
        before = pids(reader)
        reader.type(document_block(RUNBOOK, "task-restart-by-hand"))
        assert not set(before) & set(pids(reader))
        assert all(b"redis_version:8." in ask_server(reader, host, "INFO", "server") for host in HOSTS)
        assert "kvferry_ring_backup_age_seconds " in reader.type("ssh root@10.0.1.2 curl -s 127.0.0.1:22222/metrics")
        reader.type("ssh root@10.0.1.2 kvferry ring restore --check --token-file /etc/kvferry/admin.pw "
                    "'/var/lib/kvferry-backup/*'")

        crash(reader, HOSTS[2])
        reader.follow(document_block(RUNBOOK, "guide-replace").replace("add: dc1/c/0 is serving; records: 2\n", ""))
        queue.wait_progress()

    for host in (HOSTS[0], "10.0.4.2"):
        assert yaml.safe_load((tmp_path / host / "etc/kvferry/kvferry.yml").read_text())["ring"]["timeout"] == 3000
        assert ask_server(reader, host, "CONFIG", "GET", "maxmemory")[1] == b"%d" % (8 << 30)
        assert ask(reader, host, secret("app.pw"), "ping") == "PONG\n" and "WRONGPASS" in ask(reader, host, old_password, "ping")
        assert ask(reader, host, secret("report.pw"), "llen orders:new", "report") == "(integer) 2\n"
    wait_for(lambda: "warning" not in reader.type("ssh root@10.0.4.2 kvferry ring status --wait 60"), COMMAND_SECONDS,
             "status has no warning")


def test_the_admin_token_is_accepted_only_with_tls(reader):
    curl = "curl -so /dev/null -w '%{http_code}' --cacert ring/ca.crt -H \"Authorization: Bearer $(cat ring/admin.pw)\" "
    assert reader.type(curl + "https://10.0.1.2:9115/metrics") == reader.type(curl + "http://10.0.1.2:9115/readyz") == "200"
    assert reader.type(curl + "http://10.0.1.2:9115/metrics").startswith("4")


def test_a_rollout_that_meets_a_wrong_file_or_a_dead_host_changes_nothing(reader, tmp_path):
    before, first_pids = installed(reader), pids(reader)
    shared = (tmp_path / "ring/shared.yml").read_text()
    with running_queue(reader.site) as queue:
        for diff, messages in [
            (" ring:\n+  timeuot: 1", ["timeuot", "no host has been changed"]),
            (" ring:\n+  managed_config: [maxmemory lots]", ["10.0.1.2: ", "does not start", "no host has been changed"]),
            (" kvferry:\n+  admin: {listen: '127.0.0.1:22222'}", ["kvferry-deploy: ", "run this command again"]),
        ]:
            reader.edit(diff)
            output = deploy_failing(reader)
            assert all(message in output for message in messages) and installed(reader) == before, output
            (tmp_path / "ring/shared.yml").write_text(shared)

        reader.edit('   users:\n+  - "user ops on >hunter2 allkeys +@all"')
        output = reader.type("kvferry-deploy --dry-run ring")
        assert '10.0.3.2: +  - "user ops on >*** allkeys +@all"' in output and "hunter2" not in output
        assert installed(reader) == before and "hunter2" not in (tmp_path / "ring/10.0.1.2/kvferry.yml").read_text()
        queue.wait_progress()
        assert queue.errors == []

        crash(reader, HOSTS[2])
        assert "cannot reach 10.0.3.2 with ssh" in deploy_failing(reader) and installed(reader) == before
        reader.type("kvferry-deploy ring 10.0.1.2 10.0.2.2")
        assert ask(reader, HOSTS[0], "hunter2", "ping", "ops") == "PONG\n"
        wait_until_down(reader, HOSTS[2])
        output = deploy_failing(reader, "--restart --wait 1 ring 10.0.1.2 10.0.2.2")
        assert "cannot spare it" in output and "next: start the node on 10.0.3.2" in output
        by_hand = document_block(RUNBOOK, "task-restart-by-hand").replace("--wait 300", "--wait 1")
        assert "next: start the node on 10.0.3.2" in reader.type(f"if {by_hand} then exit 1; fi")
        assert [(tmp_path / host / "run/kvferry/pid").read_text() for host in HOSTS[:2]] == first_pids[:2]
        queue.wait_progress()


@pytest.mark.parametrize("step, further_line", [("reload", ""), ("restart", "\n+  timeout: 3000")], ids=["reload", "restart"])
def test_a_harmful_setting_reaches_one_node_and_is_put_back(reader, step, further_line):
    fill(reader)
    before, first_pids = installed(reader), pids(reader)
    reader.edit(" ring:\n+  managed_config: [maxmemory 2mb]" + further_line)
    output = deploy_failing(reader, "--wait 5 ring")
    assert output.count(f"healthy before the {step}, and has not been since, so this node has got its earlier files") == 1, output
    assert "full" in output and f": {step}ed" not in output, output
    assert installed(reader) == before and len(set(first_pids) - set(pids(reader))) == (step == "restart")
    reader.type("ssh root@10.0.1.2 kvferry ring status --wait 60")
    for host in HOSTS:
        assert ask_server(reader, host, "CONFIG", "GET", "maxmemory")[1] == b"0"
    assert reader.type("sed -i s/2mb/2gb/ ring/shared.yml && kvferry-deploy ring").count(f": {step}ed") == 3


@pytest.mark.slow
def test_a_node_is_not_restarted_with_its_earlier_files_if_another_has_failed_meanwhile(reader):
    fill(reader)
    before, leader = installed(reader), leader_of(reader)
    first = next(host for host in HOSTS if host != leader)
    reader.edit(" ring:\n+  managed_config: [maxmemory 2mb]\n+  timeout: 3000")
    output = reader.type(f"""pid() {{ cat {first}/run/kvferry/pid 2>/dev/null; }}; old=$(pid)
                         kvferry-deploy --wait 20 ring &
                         until new=$(pid) && [[ -n $new && $new != $old ]]; do sleep 0.05; done
                         ssh root@{leader} systemctl stop kvferry
                         ! wait $! && [ $(pid) = $new ]""")
    assert "the ring cannot spare this node" in output and installed(reader) == before, output


@pytest.mark.slow
def test_a_node_that_does_not_start_with_its_new_files_gets_the_earlier_ones_back(reader):
    before, first_pids = installed(reader), pids(reader)
    reader.edit(" ring:\n+  stats_listen: 127.0.0.1:22")  # The host's sshd has that port.
    output = deploy_failing(reader)
    assert "stats_listen: " in output and "earlier files back" in output and "the ring is healthy again" in output, output
    assert installed(reader) == before and len(set(first_pids) - set(pids(reader))) == 1


def test_with_one_node_down_a_deployment_stops_no_second_one_but_repairs_the_first(reader, tmp_path):
    fill(reader)
    shared, first_pids = (tmp_path / "ring/shared.yml").read_text(), pids(reader)
    reader.type("ssh root@10.0.3.2 systemctl stop kvferry")
    wait_until_down(reader, HOSTS[2])
    reader.edit(" ring:\n+  managed_config: [maxmemory 2mb]")
    output = deploy_failing(reader, "ring 10.0.1.2 10.0.2.2")
    assert output.count("has refused writes since the reload") == 1 and ": reloaded" not in output, output
    assert [ask_server(reader, host, "CONFIG", "GET", "maxmemory")[1] for host in HOSTS[:2]] == [b"0"] * 2

    # The node starts, but without TLS it reaches no other.
    (tmp_path / "ring/shared.yml").write_text(shared)
    reader.edit(document_block(RUNBOOK, "task-setting"))
    file = tmp_path / "ring" / HOSTS[2] / "kvferry.yml"
    tls = "".join(re.findall(r"  peer_tls.*\n", file.read_text()))
    file.write_text(file.read_text().replace(tls, ""))
    output = deploy_failing(reader, "--wait 1 ring")
    assert "10.0.3.2: started" in output and "cannot spare it" in output and pids(reader)[:2] == first_pids[:2], output
    assert "timeout" not in (tmp_path / HOSTS[0] / "etc/kvferry/kvferry.yml").read_text()

    file.write_text(file.read_text().replace("  timeout: 3000\n", "  timeout: 3001\n" + tls))
    output = reader.type("kvferry-deploy ring")
    assert re.findall(r"(?m): (started|restarted)$", output) == ["started", "restarted", "restarted"], output

    reader.type("for n in 1 2 3; do ssh root@10.0.$n.2 systemctl stop kvferry; done")
    assert reader.type("kvferry-deploy ring").count(": started") == 3
    assert ask(reader, HOSTS[2], (tmp_path / "ring/app.pw").read_text().strip(), "strlen 7") == "(integer) 500000\n"


def test_a_node_that_reaches_all_members_is_not_stopped_while_one_of_them_cannot_connect_to_another(reader):
    first_pids, leader = pids(reader), leader_of(reader)
    source, destination = (host for host in reader.site.hosts[1:4] if host.address != leader)
    reader.site.network.drop([source], [destination], 8101)
    reader.type(f"until ssh root@{leader} kvferry ring status --wait 0 | grep '^wait: '; do sleep .2; done")
    output = deploy_failing(reader, "--restart --wait 1 ring " + leader)
    assert "wait: stop no node yet" in output and "cannot spare it" in output and pids(reader) == first_pids, output


def test_an_older_copy_of_the_directory_is_refused_unless_it_is_forced(reader, tmp_path):
    revoked = (tmp_path / "ring/app.pw").read_text().strip()
    reader.type("cp -a ring copy && cp -a ring bare && rm bare/.deployments && kvferry-deploy copy")
    reader.type("kvferry ring init --from ring --out grown 10.0.4.2:d:dc1 && kvferry-deploy --dry-run grown")
    reader.type("echo second > ring/app.pw && kvferry-deploy ring")
    before = installed(reader)
    for words in ("copy", "bare", "grown", "grown 10.0.4.2"):
        assert "from another copy" in deploy_failing(reader, words) and installed(reader) == before
    reader.type("kvferry-deploy --force copy")
    assert ask(reader, HOSTS[0], revoked, "ping") == "PONG\n" and "from another copy" in deploy_failing(reader)


def test_files_that_no_deployment_has_recorded_are_replaced_only_by_the_directory_that_has_them(reader, tmp_path):
    """Release 0.8.0 installs the files like this, and keeps no record on the hosts or in the directory."""
    reader.type("rm ring/.deployments 10.*/etc/kvferry/.deployment && cp -a ring copy")
    reader.type("echo second > ring/app.pw && kvferry ring init --update ring && rm {ring,copy}/.copies.applied")
    reader.type("for host in 10.*; do cat ring/app.pw > $host/etc/kvferry/app.pw; done")
    assert "has files that copy has not installed (app.pw)" in deploy_failing(reader, "copy")

    reader.edit(" ring:\n+  managed_config: [maxmemory 2gb]")
    reader.type("kvferry-deploy ring 10.0.1.2 && kvferry-deploy ring")
    assert ask(reader, HOSTS[2], "second", "ping") == "PONG\n"

    (tmp_path / HOSTS[1] / "etc/kvferry/app.pw").write_text("third\n")
    assert "10.0.2.2 has files that ring has not installed (app.pw)" in deploy_failing(reader)
    reader.type("echo third > ring/app.pw && kvferry-deploy --dry-run ring")


def test_the_check_gets_the_private_environment_of_the_service_without_running_it(reader, tmp_path):
    file = tmp_path / HOSTS[0] / "etc/kvferry/environment"
    file.touch(0o600)
    reader.edit('   users:\n+  - "user report on >env:REPORT allkeys +@read role=read"')
    assert "REPORT" in deploy_failing(reader, "--dry-run ring 10.0.1.2")
    for line in ("REPORT=$(touch /run/ran) and more ", "# A=\\b\n; c\n\nEMPTY=\n REPORT = 'a\\b'\r\n", 'REPORT="it\'s"\n'):
        file.write_text(line)
        reader.type("kvferry-deploy --dry-run ring 10.0.1.2")
    assert not (tmp_path / HOSTS[0] / "run/ran").exists()
    file.write_text("A=1\nREPORT=hunter2\\\nmore\n")
    output = deploy_failing(reader, "--dry-run ring 10.0.1.2")
    assert "/etc/kvferry/environment:2: " in output and "hunter2" not in output


def test_a_new_console_port_restarts_one_node_at_a_time_and_the_backup_finds_it(reader):
    reader.edit(" ring:\n+  stats_listen: 127.0.0.1:22223")
    output = reader.type("kvferry-deploy ring")
    assert output.count(": restarted") == 3 and ": started" not in output, output
    reader.type("ssh root@10.0.1.2 sed -i s/22223/22224/ /etc/kvferry/kvferry.yml")
    reader.follow(document_block(RUNBOOK, "task-nightly"))
    reader.type("ssh root@10.0.1.2 'ls /var/lib/kvferry-backup/*.kvb'")
    before = pids(reader)
    assert reader.type("kvferry-deploy --force ring").count(": reloaded") == 3
    reader.type("ssh root@10.0.1.2 'echo 127.0.0.1:22224 > /run/kvferry/takeover.sock.console'")
    assert "kvferry runs, but gives no report" in deploy_failing(reader) and pids(reader) == before


def test_the_advice_fits_the_error_of_ssh_and_a_forced_terminal_does_no_harm(site, tmp_path):
    def check(error: str, advice: str):
        output = site.run("! kvferry-deploy ring")
        assert error in output and "cannot reach 10.0.1.2 with ssh. " + advice in output, output
        assert not list((tmp_path / HOSTS[0] / "etc/kvferry").iterdir())

    site.run("kvferry ring init --store memory 10.0.1.2:a:dc1")
    known_hosts, config = site.ssh_folder / "known_hosts", site.ssh_folder / "config"
    authorized_keys = tmp_path / HOSTS[0] / "etc/ssh/authorized_keys"
    other_key = make_ssh_key(tmp_path / "other")
    for file, text, error, advice in [
        (known_hosts, "", "Host key verification failed", "Verify that host's key"),
        (known_hosts, f"{HOSTS[0]} {other_key}", "ssh-keygen -f", "Its key has changed"),
        (authorized_keys, other_key, "Permission denied (publickey)", "Let root log in"),
        (config, "Port 2222\n" + config.read_text(), "Connection refused", "Start its ssh server"),
    ]:
        right = file.read_text()
        file.write_text(text)
        check(error, advice)
        file.write_text(right)
    site.remove_route(HOSTS[0])
    check("No route to host", "Start that host, or replace it")
    site.hosts[0].ip("route delete " + HOSTS[0])

    config.write_text("RequestTTY force\n" + config.read_text())
    assert "the ring is healthy" in site.run("kvferry-deploy ring")


@pytest.mark.parametrize("server", ["redis-server", "valkey-server"])
def test_the_upgrade_of_the_server_works_if_apt_knows_only_one_of_them(tmp_path, server):
    """The real apt-get simulates the command on a list of packages that has only that server."""
    (tmp_path / "empty/lists/partial").mkdir(parents=True)
    (tmp_path / "status").write_text(f"Package: {server}\nStatus: install ok installed\nVersion: 1\nArchitecture: all\n")
    (tmp_path / "apt.conf").write_text("".join(f'Dir::{name} "{tmp_path}/empty";' for name in ("State", "Cache", "Etc"))
                                       + f'Dir::State::status "{tmp_path}/status"; APT::Get::Simulate "true";')
    if not shutil.which("apt-get"):
        pytest.skip("this system has no apt-get")
    command = re.search(r'ssh root@\$host "(.*)"', document_block(RUNBOOK, "task-server"))[1]
    done = subprocess.run(["sh", "-c", command], env={**os.environ, "APT_CONFIG": str(tmp_path / "apt.conf"), "LC_ALL": "C"},
                          capture_output=True, text=True, check=False)
    assert done.returncode == 0 and f"{server} is already the newest version" in done.stdout, done.stdout + done.stderr


def test_a_rollout_goes_on_after_an_interruption_and_after_a_node_that_does_not_rejoin(reader, tmp_path):
    with running_queue(reader.site) as queue:
        leader = leader_of(reader)
        reader.edit(document_block(RUNBOOK, "task-setting"))
        output = reader.type("pids() { cat 10.*/run/kvferry/pid; }; before=$(pids); set -m; kvferry-deploy ring & set +m; "
                             'while [ "$(pids)" = "$before" ]; do sleep 0.01; done; kill -- -$!; ! wait $!')
        assert "interrupted" in output and "Run this command again" in output
        output = reader.type("kvferry-deploy ring")
        assert re.findall(r"(\S+): (?:re)?started", output)[1:] == [leader], output
        assert "started" not in reader.type("kvferry-deploy ring")
        queue.wait_progress()

        file = tmp_path / "ring" / HOSTS[1] / "kvferry.yml"
        right = file.read_text()
        file.write_text(re.sub(r"  peer_tls.*\n", "", right))
        before, files = pids(reader), installed(reader)
        output = deploy_failing(reader, "--wait 3 ring")
        assert "not healthy after the restart of 10.0.2.2" in output and "connects without TLS" in output, output
        assert [old == new for old, new in zip(before, pids(reader))] == [True, False, True] and installed(reader) == files
        queue.wait_progress()
        file.write_text(right)
        assert "started" not in reader.type("ssh root@10.0.2.2 kvferry ring status --wait 60 && kvferry-deploy ring")
