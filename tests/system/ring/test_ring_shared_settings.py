"""`kvferry ring init` gives shared.yml to all nodes, and loses none of the operator's edits."""

import random
from pathlib import Path

import pytest
import yaml

from support.kvferry import run

HOSTS = ["10.0.1.2", "10.0.2.2", "10.0.3.2"]
NEW_HOST = "10.0.4.2"
REPORT_USER = "user report on >file:/etc/kvferry/report.pw allkeys +@read role=read"
SHARED = Path("ring/shared.yml")


def init(*words) -> str:
    done = run("ring", "init", *words)
    assert done.returncode == 0, done.stderr
    return done.stderr


def make_ring(*options):
    init("--open", "--tls", *options, *(f"{host}:{rack}:dc1" for host, rack in zip(HOSTS, "abc")))


@pytest.fixture(autouse=True)
def in_an_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def edit(file, old: str, new: str):
    text = Path(file).read_text()
    assert old in text
    Path(file).write_text(text.replace(old, new, 1))


def settings(host: str, folder: str = "ring") -> dict:
    return yaml.safe_load(Path(folder, host, "kvferry.yml").read_text())


def contents() -> dict:
    return {file: file.read_bytes() for file in Path("ring").rglob("*") if file.is_file()}


def test_an_update_without_an_edit_changes_no_file_and_needs_no_key_of_the_authority():
    make_ring("--passwords", "--client-tls")
    Path("ring/ca.key").unlink()
    before = contents()
    assert init("--update", "ring") == "" and contents() == before


def test_edits_in_a_directory_of_an_earlier_release_outlast_a_renewal_and_reach_a_replacement():
    make_ring("--passwords")
    for name in ("shared.yml", ".shared.applied"):
        Path("ring", name).unlink()
    for host in HOSTS:
        edit(f"ring/{host}/kvferry.yml", "  managed:", "  managed_config: [maxmemory 4gb]  # Half of a host.\n  managed:")
        edit(f"ring/{host}/kvferry.yml", "  users:\n", f"  users:\n  - {REPORT_USER}\n")
        Path(f"ring/{host}/report.pw").write_text("secret\n")
    edit(f"ring/{HOSTS[0]}/kvferry.yml", "kvferry:\n", "kvferry:\n  workers: 7\n")
    init("--from", "ring", "--out", "renewed")
    warnings = init("--from", "renewed", "--out", "next", "--remove", HOSTS[2], NEW_HOST + ":c:dc1")
    assert f"{HOSTS[0]}/kvferry.yml has been edited, and keeps its own 'workers'" in warnings
    for host in (*HOSTS[:2], NEW_HOST):
        found = settings(host, "next")
        assert found["ring"]["managed_config"] == ["maxmemory 4gb"] and REPORT_USER in found["kvferry"]["users"]
        assert Path("next", host, "report.pw").read_text() == "secret\n"
        assert found["kvferry"].get("workers") == (7 if host == HOSTS[0] else None)


@pytest.mark.parametrize("way", [["--update", "ring"], ["--from", "ring", "--out", "next"]])
@pytest.mark.parametrize("name", ["app.pw", "admin.pw", "report.pw", "ca.crt"])
def test_an_edit_of_a_hosts_copy_is_never_undone_but_one_of_the_original_reaches_all_hosts(way, name):
    make_ring("--passwords")
    edit(SHARED, "  users:\n", f"  users:\n  - {REPORT_USER}\n")
    Path("ring/report.pw").write_text("first\n")
    init("--update", "ring")
    original, copy = Path("ring", name), Path("ring", HOSTS[1], name)
    old = original.read_text()
    new = old * 2 if name == "ca.crt" else "second\n"
    copy.write_text(new)
    before = contents()
    done = run("ring", "init", *way, NEW_HOST + ":d:dc1")
    assert done.returncode == 1 and f"{original} differs from {copy}" in done.stderr, done.stderr
    assert contents() == before and not Path("next").exists()

    copy.write_text(old)
    original.write_text(new)
    init(*way, NEW_HOST + ":d:dc1")
    assert {Path(way[-1], host, name).read_text() for host in (*HOSTS, NEW_HOST)} == {new}


def test_a_directory_of_an_earlier_release_must_agree_with_itself():
    make_ring("--passwords")
    Path("ring/.copies.applied").unlink()
    for host in HOSTS:
        Path("ring", host, "app.pw").write_text("second\n")
    assert "ring/app.pw differs from" in run("ring", "init", "--update", "ring").stderr
    Path("ring/app.pw").write_text("second\n")
    assert init("--update", "ring") == ""


def test_a_second_change_of_the_password_is_not_disturbed_by_the_files_of_the_first():
    make_ring("--passwords")
    for password in ("second\n", "third\n"):
        Path("ring/new.pw").write_text(password)
        edit(SHARED, "app.pw", "app.pw >file:/etc/kvferry/new.pw")
        init("--update", "ring")
        Path("ring/new.pw").replace("ring/app.pw")
        edit(SHARED, " >file:/etc/kvferry/new.pw", "")
        init("--update", "ring")
        assert Path("ring", HOSTS[0], "app.pw").read_text() == password


def test_an_acl_file_takes_the_place_of_the_users_on_new_hosts_too():
    make_ring("--passwords")
    Path("ring/users.acl").write_text("user default on >secret allkeys +@all\n")
    SHARED.write_text("kvferry:\n  acl_file: /etc/kvferry/users.acl\n")
    init("--update", "ring", NEW_HOST + ":d:dc1")
    for host in (*HOSTS, NEW_HOST):
        assert {"users", "acl_file"} & set(settings(host)["kvferry"]) == {"acl_file"} and Path("ring", host, "users.acl").exists()


@pytest.mark.parametrize("way", [["--update", "ring"], ["--from", "ring", "--out", "next"]])
def test_passwords_and_tls_for_clients_can_be_added_later(way):
    make_ring()
    edit(SHARED, "\nring:\n", "\nring:\n  timeout: 900\n")
    assert "clients need the password" in init(*way, "--passwords", "--client-tls")
    for host in HOSTS:
        found = settings(host, way[-1])
        assert found["ring"]["timeout"] == 900 and "tls" in found["ring"] and "allow" not in found["ring"]
        assert "app.pw" in found["kvferry"]["users"][0] and "admin.pw" in found["kvferry"]["admin"]["token"]
        assert Path(way[-1], host, "app.pw").read_text() == Path(way[-1], "app.pw").read_text()


@pytest.mark.parametrize("old, new, message", [
    ("\nring:\n", "\nring:\n  timeuot: 900\n", "timeuot"),
    ("\nring:\n", "\nring:\n  rack: a\n", "'rack' belongs to one node"),
    ("\nring:\n", "\nring:\n  timeout: [\n", "ring/shared.yml"),
    ("user default on", "user other on", "would be invalid"),
])
def test_a_mistake_in_the_shared_file_changes_nothing(old, new, message):
    make_ring("--passwords")
    edit(SHARED, old, new)
    before = contents()
    done = run("ring", "init", "--update", "ring")
    assert done.returncode == 1 and message in done.stderr and contents() == before, done.stderr


@pytest.mark.parametrize("seed", range(3))
def test_every_node_follows_a_series_of_shared_files_in_any_layout(seed):
    choices = {("ring", "timeout"): [900, 4000], ("ring", "managed_config"): [["maxmemory 1gb"], ["hz 20", "maxmemory 2gb"]],
               ("ring", "write_consistency"): ["DC_SAFE_QUORUM"], ("kvferry", "log"): [{"format": "json", "level": "info"}],
               ("kvferry", "memory_limit"): ["1gb", "2gb"]}
    dice = random.Random(seed)
    make_ring()
    plain = {host: settings(host) for host in HOSTS}
    for _ in range(12):
        shared = {"ring": {}, "kvferry": {}}
        for section, name in dice.sample(sorted(choices), dice.randrange(len(choices) + 1)):
            shared[section][name] = dice.choice(choices[section, name])
        text = yaml.safe_dump({name: each for name, each in shared.items() if each}, indent=dice.choice([2, 4]),
                              default_flow_style=dice.choice([False, None]))
        SHARED.write_bytes(text.replace("\n", dice.choice(["\n", "\r\n", "  # A remark.\n"])).encode())
        done = run("ring", "init", "--update", "ring")
        if "{" in text and done.returncode == 1:
            assert "ring/shared.yml" in done.stderr and "line" in done.stderr, done.stderr
            continue
        assert done.returncode == 0, text + done.stderr
        for host in HOSTS:
            assert settings(host) == {section: {**plain[host][section], **shared[section]} for section in shared}, text
