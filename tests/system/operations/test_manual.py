"""The manual's list of the store's commands, its password and the check of a Lua script hold for the real program."""

import csv
import re
import subprocess
import sys
from pathlib import Path

import pytest

from support.kvferry import program
from support.ports import free_port
from support.process import Process

ROOT = Path(__file__).resolve().parents[3]
STORE = ROOT / "docs/store.md"
COMMANDS = ROOT / "docs/reference/commands.md"
sys.path.insert(0, str(ROOT / "tools"))

from check_docs import document_block  # noqa: E402


@pytest.fixture(name="client")
def fixture_client(kvferry, redis_wire, tmp_path):
    """Returns a client of the manual's store, whose password is `secret`."""
    port = free_port()
    (tmp_path / "app.pw").write_text("secret\n")
    text = document_block(STORE, "store-password").replace("6379", str(port)).replace("/etc/kvferry", str(tmp_path))
    kvferry(text, ports=[port])
    return redis_wire(port)


def test_the_store_requires_its_password(client):
    assert client.command("AUTH", "wrong").startswith(b"-WRONGPASS")
    assert client.command("SET", "a", 1).startswith(b"-NOAUTH")
    assert client.command("AUTH", "secret") == client.command("SET", "a", 1) == b"+OK\r\n"


def test_the_durable_store_requires_its_password_and_keeps_a_key_through_a_kill(redis_wire, tmp_path, cleanup):
    (tmp_path / "app.pw").write_text("secret\n")
    for value in (b":1\r\n", b":2\r\n"):
        port = free_port()  # The listener of a killed process can accept connections for a moment.
        (tmp_path / "store.yml").write_text(document_block(STORE, "store-durable").replace("6379", str(port)))
        store = Process([program(), "-c", "store.yml"], tmp_path / "log", cwd=tmp_path)
        cleanup.add(store.kill)
        store.wait_listening(port)
        connection = redis_wire(port)
        assert connection.command("INCR", "orders").startswith(b"-NOAUTH")
        assert connection.command("AUTH", "secret") == b"+OK\r\n"
        assert connection.command("INCR", "orders") == value
        store.kill()


def test_the_flags_and_the_file_describe_the_same_store(redis_wire, tmp_path, cleanup):
    flags = document_block(STORE, "store-one-line").replace("kvferry ", "exec %s " % program())
    for value, is_file in enumerate((False, True), 1):
        port = free_port()
        (tmp_path / "store.yml").write_text(document_block(STORE, "store-durable").replace("6379", str(port)))
        argv = [program(), "-c", "store.yml"] if is_file else ["sh", "-c", flags.replace("6379", str(port))]
        store = Process(argv, tmp_path / "log", cwd=tmp_path)
        cleanup.add(store.kill)
        store.wait_listening(port)
        assert redis_wire(port, (tmp_path / "app.pw").read_text().strip()).value("INCR", "orders") == value
        store.kill()


def test_the_store_has_the_listed_commands_and_no_others_for_data(client):
    table = COMMANDS.read_text().partition("| Group | Commands |")[2].partition("\n\n")[0]
    listed = {name.replace(" ", "|") for name in re.findall(r"`([\w ]+?)`(?= )", table.lower())}
    client.command("AUTH", "secret")
    served = set()
    for row in csv.DictReader((ROOT / "src/core/protocol/redis_commands/commands.csv").read_text().splitlines()):
        if row["name"] in listed or {"read", "write"} & set(row["categories"].split()):
            words = row["name"].split("|")
            reply = client.command(*words, *["1"] * (abs(int(row["arity"])) - len(words)))
            if not re.match(rb"-ERR (unknown command|kvferry: .* is refused)", reply):
                served.add(row["name"])
    assert served - {"lolwut"} == listed


@pytest.mark.parametrize(("addition", "status"), [("", 0), ("broken(", 1), ("function mcp_config_routes() error('no') end", 1)])
def test_a_script_is_checked(tmp_path, addition, status):
    (tmp_path / "routes.lua").write_text((ROOT / "examples/lua/gutter.lua").read_text() + addition)
    script = 'kvferry() { "$0" "$@"; }\n' + document_block(ROOT / "docs/lua.md", "check-script")
    done = subprocess.run(["bash", "-c", script, program()], cwd=tmp_path, capture_output=True, text=True, timeout=60)
    assert done.returncode == status, done.stderr
