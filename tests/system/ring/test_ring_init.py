"""Checks the files that `kvferry ring init` writes, and what it refuses. test_ring_guide.py runs such files."""

import os
import re
import subprocess
from pathlib import Path

import pytest
import yaml

from support.kvferry import run
from support.trial_node import without_cluster_clients

HOSTS = ["10.0.1.2:a:dc1", "10.0.2.2:b:dc1", "10.0.3.2:c:dc1"]
TRIAL_HOSTS = ["127.0.0.1:a:dc1", "127.0.0.2:b:dc1", "127.0.0.3:c:dc1"]


@pytest.fixture(autouse=True)
def in_an_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def init(*words):
    done = run("ring", "init", *words)
    assert done.returncode == 0, done.stderr
    return done


def contents(folder: str) -> dict:
    return {str(file.relative_to(folder)): file.read_text() for file in Path(folder).rglob("*") if file.is_file()}


@pytest.mark.parametrize("pattern", ["%d", "user:%d", "session:%012d:data", "{order%d}:items"])
def test_similar_keys_spread_evenly_over_racks_of_any_size(pattern):
    init(*(f"10.0.{size}.{number}:r{size}:dc{size % 2}" for size in (2, 3, 7) for number in range(1, size + 1)))
    files = sorted(Path("ring").glob("*/kvferry.yml"))
    assert run("ring", *files).returncode == 0
    Path("keys").write_text("".join(pattern % number + "\n" for number in range(42000)))
    rows = [line.split() for line in run("explain", "-c", files[0], "--keys", "keys").stdout.splitlines()[1:]]
    assert [int(row[0]) * int(row[-3][1:]) for row in rows] == pytest.approx([42000] * 12, rel=0.05)


@pytest.mark.parametrize("store", ["durable", "managed", "memory", "redis:6390", "memcached"])
def test_each_store_passes_the_strict_check_without_a_remark(store):
    init("--store=" + store, "--tls", "--out", "a ring: #1", "127.0.0.1:a:dc1", "127.0.0.2:7000:2:dc1", "[::1]:c:dc1")
    for host in ("127.0.0.1", "127.0.0.2", "::1"):
        done = run("check", "--strict", f"a ring: #1/{host}/kvferry.yml")
        assert done.returncode == 0 and done.stderr.count("\n") == 1, done.stderr


def traits(host: str, folder: str = "ring") -> set:
    file = yaml.safe_load(Path(folder, host, "kvferry.yml").read_text())
    names = {"peer_tls_ca", "users", "cluster_listen", "managed", "durable", "order_remote_writes"}
    return names & {*file["ring"], *file["kvferry"]}


@pytest.mark.parametrize("words, expected", [
    (HOSTS, "peer_tls_ca users cluster_listen managed"),
    (["--passwords", *HOSTS], "peer_tls_ca users cluster_listen managed"),
    (["--tls", "--store=durable", *HOSTS], "peer_tls_ca users cluster_listen durable"),
    (["--cluster", "--order-remote-writes", *HOSTS], "peer_tls_ca users cluster_listen managed order_remote_writes"),
    (["--open", *HOSTS], "cluster_listen managed"),
    (["--open", "--passwords", *HOSTS], "users cluster_listen managed"),
    (["--open", "--store=memcached", *HOSTS], "peer_tls_ca"),
    (TRIAL_HOSTS, "cluster_listen managed"),
    (["--store=memcached", *TRIAL_HOSTS], ""),
])
def test_a_new_ring_is_protected_unless_it_is_a_trial_or_open(words, expected):
    assert ("read and write all keys" in init(*words).stderr) == ("--open" in words)
    assert traits(words[-1].partition(":")[0]) == set(expected.split())


@pytest.mark.parametrize("options", [["--store=durable"], ["--store=durable", "--passwords"], ["--store=memory", "--tls"]])
def test_a_change_gives_an_earlier_ring_none_of_the_defaults(options):
    init("--open", *options, *HOSTS)
    without_cluster_clients(Path("ring"))
    before = contents("ring")
    assert not init("--update", "ring").stderr and contents("ring") == before
    init("--update", "ring", "10.0.4.2:d:dc1")
    init("--from", "ring", "--out", "next", "10.0.5.2:e:dc1")
    assert contents("next")["10.0.1.2/kvferry.yml"] == before["10.0.1.2/kvferry.yml"]
    assert traits("10.0.1.2") == traits("10.0.4.2") == traits("10.0.5.2", "next")


def test_passwords_are_added_only_together_with_a_choice_about_the_peer_port():
    init("--open", *HOSTS)
    before = contents("ring")
    done = run("ring", "init", "--update", "ring", "--passwords")
    assert done.returncode == 1 and "add --tls, or --open" in done.stderr and contents("ring") == before
    init("--from", "ring", "--out", "next", "--passwords", "--open")
    init("--update", "ring", "--passwords", "--tls")
    assert traits("10.0.1.2") == traits("10.0.1.2", "next") | {"peer_tls_ca"} >= {"users"}


def test_tls_between_the_nodes_takes_the_authority_that_the_clients_trust():
    init("--open", "--client-tls", *HOSTS)
    before = contents("ring")
    init("--update", "ring", "--tls")
    assert {Path(name).name for name, text in contents("ring").items() if before[name] != text} == {"kvferry.yml"}
    assert "peer_tls_ca" in traits("10.0.2.2")


@pytest.mark.parametrize("first, later, has_tls", [
    ("--client-tls", "", True), ("--tls", "", False), ("--open --client-tls", "", False), ("--tls", "--client-tls", True),
    ("--open --tls --client-tls", "--passwords", True)])
def test_an_admin_server_with_a_token_has_tls_if_the_clients_have(first, later, has_tls):
    init(*first.split(), *HOSTS)
    assert "edited" not in init("--update", "ring", *later.split(), "10.0.4.2:d:dc1").stderr
    for host in ("10.0.1.2", "10.0.4.2"):
        assert ("tls" in yaml.safe_load(contents("ring")[host + "/kvferry.yml"])["kvferry"]["admin"]) == has_tls


def test_the_admin_server_of_an_earlier_ring_gets_tls_only_when_asked():
    init("--client-tls", *HOSTS)
    wanted = contents("ring")
    for file in Path("ring").glob("*/kvferry.yml"):
        file.write_text(re.sub("    tls: .*\n", "", file.read_text()))
    before = contents("ring")
    assert not init("--update", "ring").stderr and contents("ring") == before != wanted
    assert "needs HTTPS" in init("--update", "ring", "--client-tls").stderr and contents("ring") == wanted


def test_secrets_are_private_with_any_umask_and_certificates_are_valid():
    before = os.umask(0)
    try:
        init("--tls", "--passwords", "10.0.1.2:a:dc1", "[fd00::2]:b:dc1", "long." * 20 + "test:c:dc1")
    finally:
        os.umask(before)
    files = contents("ring")
    for name in files:
        is_secret = name.endswith((".key", ".pw", ".copies.applied"))
        assert Path("ring", name).stat().st_mode & 0o777 == (0o600 if is_secret else 0o644)
    keys = [text for text in files.values() if "PRIVATE KEY" in text]
    assert len(keys) == len(set(keys)) == 4 and files["app.pw"] != files["admin.pw"]
    for purpose in ("sslserver", "sslclient"):
        subprocess.run(["openssl", "verify", "-x509_strict", "-purpose", purpose, "-CAfile", "ring/ca.crt",
                        *Path("ring").glob("*/node.crt")], check=True)


@pytest.mark.parametrize("words, port", [(["127.0.0.1:a:dc1"], "8103"), (["127.0.0.1:9113:a:dc1"], None),
                                         (["--store=memcached", "127.0.0.1:a:dc1"], None)])
def test_a_node_gets_a_sentinel_port_if_it_can_use_one(words, port):
    init(*words)
    assert re.findall(r"sentinel_listen: \S+:(\d+)", contents("ring")["127.0.0.1/kvferry.yml"]) == ([port] if port else [])


@pytest.mark.parametrize("words, keys", [([], {"allow", "primary_listen"}), (["--passwords"], {"primary_listen"}),
                                         (["--store=memcached"], set())])
def test_a_change_keeps_the_open_commands_and_the_primary_port_as_they_are(words, keys):
    def found(folder, host):
        return set(re.findall(r"^  (allow|primary_listen):", contents(folder)[host + "/kvferry.yml"], re.MULTILINE))

    init(*words, *TRIAL_HOSTS)
    init("--from", "ring", "--out", "next", "127.0.0.4:d:dc1")
    assert found("ring", "127.0.0.1") == found("next", "127.0.0.4") == keys
    assert ("app.pw" in contents("next")["127.0.0.4/kvferry.yml"]) == ("--passwords" in words)
    for file in Path("ring").glob("*/kvferry.yml"):
        file.write_text(re.sub(r"  (allow|primary_listen):.*\n", "", file.read_text()))
    init("--from", "ring", "--out", "plain", "127.0.0.4:d:dc1")
    assert found("plain", "127.0.0.4") == set()


def test_tls_for_clients_is_independent_of_tls_between_nodes_and_survives_a_change():
    init("--client-tls", *TRIAL_HOSTS)
    init("--from", "ring", "--out", "next", "127.0.0.4:d:dc1")
    text = contents("next")["127.0.0.4/kvferry.yml"]
    assert "\n  tls: {cert: " in text and "peer_tls" not in text and "127.0.0.4/node.key" in contents("next")
    assert run("check", "--strict", "ring/127.0.0.1/kvferry.yml").returncode == 0


def test_each_node_of_a_trial_runs_from_the_directory_that_first_had_it():
    init(*TRIAL_HOSTS)
    assert "each new node" in init("--from", "ring", "--out", "next", "127.0.0.4:d:dc1").stdout
    assert "edited" not in init("--from", "next", "--out", "last", "127.0.0.5:e:dc1").stderr
    for number, folder in ((1, "ring"), (4, "next"), (5, "last")):
        assert f"managed: {Path.cwd()}/{folder}/127.0.0.{number}/data" in contents("last")[f"127.0.0.{number}/kvferry.yml"]
    assert run("check", "--strict", "next/127.0.0.4/kvferry.yml").returncode == 0


def test_nothing_is_overwritten():
    init("--tls", *HOSTS)
    before = contents(".")
    for words in (HOSTS, ["--from", "ring"], ["--out", "ring/ca.key", *HOSTS]):
        done = run("ring", "init", *words)
        assert done.returncode == 1 and "name a new directory with --out" in done.stderr
    assert contents(".") == before


@pytest.mark.parametrize("options", [[], ["--store", "redis:7000", "--home", "/opt/ring/"], ["--store", "memory"]])
def test_a_change_renews_the_seeds_and_certificates_and_keeps_the_rest(options):
    init("--tls", "--passwords", *options, *HOSTS)
    warning, = init("--from", "ring", "--out", "next", "10.0.0.9:a:dc1").stderr.splitlines()
    assert "divides the keys" in warning
    old, new = contents("ring"), contents("next")
    assert {Path(name).name for name in old if old[name] != new[name]} == {"seeds", "node.crt", "node.key"}
    assert new["10.0.0.9/seeds"] == old["10.0.1.2/seeds"] + "10.0.0.9:8101:a:dc1:2147483647\n"


@pytest.mark.parametrize("options", [["--tls", "--store", "redis:7000", "--home", "/opt/ring"], ["--client-tls"]])
def test_a_new_authority_keeps_the_options_the_passwords_and_the_tokens(options):
    init("--passwords", *options, *HOSTS)
    init("--from", "ring", "--out", "grown", "10.0.0.9:a:dc1")
    init("--from", "grown", "--new-authority", "--out", "next")
    old, new = contents("grown"), contents("next")
    changed = {Path(name).name for name in old if sorted(old[name].splitlines()) != sorted(new[name].splitlines())}
    assert changed == {".copies.applied", "ca.crt", "ca.key", "node.crt", "node.key"}
    init("--from", "next", "--out", "last", "10.0.0.10:b:dc1")
    assert contents("last")["10.0.0.10/app.pw"] == old["app.pw"]
    for folder, is_trusted in (("next", True), ("grown", False)):
        done = subprocess.run(["openssl", "verify", "-CAfile", folder + "/ca.crt", "last/10.0.0.10/node.crt"],
                              capture_output=True, check=False)
        assert (done.returncode == 0) == is_trusted


def test_a_new_authority_needs_an_earlier_ring_with_tls():
    init("--open", *HOSTS)
    assert "needs --from" in run("ring", "init", "--tls", "--new-authority", "--out", "next", *HOSTS).stderr
    assert "no authority to replace" in run("ring", "init", "--from", "ring", "--new-authority", "--out", "next").stderr


@pytest.mark.parametrize("files, old, new, status, message", [
    ("10.0.2.2/kvferry.yml", "  hint_dir", "  timeout: 900\n  hint_dir", 0, "ring/10.0.2.2/kvferry.yml has been edited"),
    ("10.0.2.2/kvferry.yml", "'0'", "x", 1, "ring/10.0.2.2/kvferry.yml:4"),
    ("*/kvferry.yml", "cluster_slot", "md5", 1, "another hash"),
    ("10.0.2.2/seeds", "c:dc1:0", "c:dc1:5", 1, "token 5"),
    ("10.0.2.2/seeds", "c:dc1:0", "c", 1, "ring/10.0.2.2/seeds: line 4"),
    ("ca.key", "\nM", "\n", 1, "ca.crt and ca.key must be"),
])
def test_a_change_reports_edited_files(files, old, new, status, message):
    init("--tls", *HOSTS)
    for file in Path("ring").glob(files):
        text = file.read_text().replace(old, new)
        file.write_text(text.replace("cluster_listen", "# cluster_listen") if old == "cluster_slot" else text)
    done = run("ring", "init", "--from", "ring", "--out", "next")
    assert done.returncode == status and message in done.stderr, done.stderr
    assert Path("next").exists() == (status == 0)


@pytest.mark.parametrize("store", ["durable", "memcached"])
def test_a_change_keeps_an_admin_token_that_was_added_without_passwords(store):
    init("--open", "--store", store, *HOSTS)
    Path("ring/admin.pw").write_text("secret\n")
    for file in Path("ring").glob("*/kvferry.yml"):
        opened = file.parent.name + ":9115\n    token: file:/etc/kvferry/admin.pw"
        file.write_text(file.read_text().replace("127.0.0.1:9115", opened))
    assert "edited" not in init("--from", "ring", "--out", "next", "10.0.4.2:d:dc1").stderr
    new = contents("next")
    assert new["10.0.4.2/kvferry.yml"].endswith("listen: 10.0.4.2:9115\n    token: file:/etc/kvferry/admin.pw\n")
    assert {name: text for name, text in new.items() if name.startswith("10.0.4.2") and name.endswith(".pw")} == {
        "10.0.4.2/admin.pw": "secret\n"}


def test_a_change_keeps_the_passwords_of_files_that_name_another_one_for_clients():
    init("--passwords", *HOSTS)
    for file in Path("ring").glob("*/kvferry.yml"):
        file.write_text(file.read_text().replace("app.pw", "new.pw"))
    assert "the file new.pw, which ring lacks" in init("--from", "ring", "--out", "next", "10.0.4.2:d:dc1").stderr
    assert "user default on >file:/etc/kvferry/new.pw" in contents("next")["10.0.4.2/kvferry.yml"]


@pytest.mark.parametrize("logins", ['  users:\n  - "user default on >secret allkeys +@all"\n', "  acl_file: /etc/users\n"])
def test_a_change_stops_if_the_ring_has_users_and_their_password_file_is_gone(logins):
    init("--passwords", *HOSTS)
    Path("ring/app.pw").unlink()
    for file in Path("ring").glob("*/kvferry.yml"):
        file.write_text(file.read_text().partition("  users:")[0] + logins)
    done = run("ring", "init", "--from", "ring", "--out", "next", "10.0.4.2:d:dc1")
    assert done.returncode == 1 and "ring/app.pw" in done.stderr, done.stderr
    assert not Path("next").exists()


def test_a_weak_ring_gets_warnings():
    warnings = init("--open", "one.test:a:dc1", "two.test:b:dc1").stderr
    assert all(text in warnings for text in ("fewer than 3 racks", "can read and write all keys", "all IPv4 interfaces"))


@pytest.mark.parametrize("words, status, message", [
    ("", 2, "give the hosts"),
    ("--tsl h:a:d", 2, "unknown option '--tsl'"),
    ("h:a:d --out", 2, "'--out' needs exactly one value"),
    ("--out --tls h:a:d", 2, "'--out' needs exactly one value"),
    ("--store redis:x h:a:d", 2, "--store must be"),
    ("--home here h:a:d", 2, "absolute path"),
    ("--remove h", 2, "--remove needs --from"),
    ("--from old --store memory", 2, "--from keeps"),
    ("--update old --open", 2, "--open takes no passwords or TLS from an existing ring"),
    ("--store memcached h:a:d", 1, "add --open"),
    ("--update old --out new", 2, "in place"),
    ("--renew h:a:d", 2, "--renew needs --update"),
    ("--from old", 1, "'old' has no readable"),
    ("--out no/parent h:a:d", 1, "cannot create the directory no/parent"),
    ("h", 1, "HOST[:PORT]:RACK:DATACENTER"),
    ("h:a:d\x1b[2J", 1, "\\x1b[2J"),
    ("../h:a:d", 1, "IP address or DNS name"),
    ("10.0.1.256:a:d", 1, "IP address or DNS name"),
    ("0.0.0.0:a:d", 1, "IP address or DNS name"),
    ("h:a:d H:7000:b:d", 1, "its host has a node already"),
    ("h:a:d 127.0.0.1:b:d", 1, "loopback"),
    ("h:65535:a:d", 1, "the next one for its clients"),
    ("--store redis h:6378:a:d", 1, "the next one for its clients"),
    ("h:1:a:d:5 i:1:a:d:5", 1, "given to two seeds"),
    ("h:a#1:d", 1, "without '#'"),
    ("h:a:local", 1, "another datacenter name"),
    ("--ordering-datacenter e h:a:d", 1, "no node is in the ordering datacenter 'e'"),
    ("--store memcached --open --passwords h:a:d", 1, "cannot log in"),
    pytest.param(" ".join(f"h{number}:a:d" for number in range(1001)), 1, "give 1 to 1000", id="too many"),
])
def test_a_mistake_is_explained_and_leaves_no_file(words, status, message):
    done = run("ring", "init", *words.split())
    assert done.returncode == status and message in done.stderr, done.stderr
    assert not os.listdir()


@pytest.mark.parametrize("old, new, message", [
    ("c:dc1:0", "c:dc1", "line 4: seed '127.0.0.3:8101:c:dc1': must be host:port:rack:dc:token"),
    ("2:8101", "2:81010", "line 3: seed '127.0.0.2:81010:b:dc1:0': the port must be"),
    ("a:dc1:0\n", "a:dc1:0 ", "line 2: seed '127.0.0.1:8101:a:dc1:0 127.0.0.2:8101:b:dc1:0': a second seed"),
    (":c:", ":b:", "token 0 of rack 'b' in datacenter 'dc1' is given to two seeds"),
    ("127", "# 127", "the file lists no nodes"),
])
def test_a_bad_seeds_file_fails_the_strict_check(old: str, new: str, message: str) -> None:
    init(*TRIAL_HOSTS)
    seeds = Path("ring/127.0.0.1/seeds").absolute()
    seeds.write_text(seeds.read_text().replace(old, new))
    for options, status in (([], 0), (["--strict"], 1)):
        done = run("check", *options, seeds.with_name("kvferry.yml"))
        assert done.returncode == status and f"{seeds}: {message}" in done.stderr, done.stderr


@pytest.mark.parametrize("seeds, status", [("", 1), ("  dyn_seeds: ['127.0.0.2:8101:b:dc1:0']\n", 0)])
def test_a_missing_seeds_file_fails_the_strict_check_without_other_seeds(seeds: str, status: int) -> None:
    init(*TRIAL_HOSTS)
    file = Path("ring/127.0.0.1/kvferry.yml")
    file.write_text(file.read_text().replace("  hash:", seeds + "  hash:"))
    file.with_name("seeds").unlink()
    done = run("check", "--strict", file)
    assert done.returncode == status and "127.0.0.1/seeds" in done.stderr, done.stderr
