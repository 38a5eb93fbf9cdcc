"""${NAME} in configuration files, which a file turns on with `expand_env: true`."""

import json

import pytest

from support.kvferry import run

ON = "kvferry:\n  expand_env: true\n"
POOL = "cache:\n  protocol: redis\n  listen: 127.0.0.1:7000\n  servers: [127.0.0.1:7001]\n"
SECRET = "hunter2"


@pytest.fixture
def tool(tmp_path, monkeypatch):
    """tool(command, *texts, **variables) runs a subcommand on files with these texts."""
    def call(command, *texts, **variables):
        for name, value in variables.items():
            monkeypatch.setenv(name, value)
        files = [tmp_path / f"{number}.yml" for number in range(len(texts))]
        for file, text in zip(files, texts):
            file.write_text(text)
        return run(*command.split(), *files)
    return call


def codes(done):
    return [problem["code"] for problem in json.loads(done.stdout) if problem["severity"] != "notice"]


def test_a_server_takes_its_password_and_defaults_from_the_environment(kvferry, redis_server, redis_wire, monkeypatch):
    password = "a: b # \"c\" ${D}"
    monkeypatch.setenv("KVF_PASSWORD", password)
    server = kvferry(ON + "cache:\n  protocol: redis\n  redis_auth: ${KVF_PASSWORD}\n  listen: ${KVF_UNSET:-127.0.0.1}:0\n"
                     f"  servers: [127.0.0.1:{redis_server().port}]\n")
    server.wait_log("front: listening")
    client = redis_wire(server.port())
    assert client.command("GET", "k").startswith(b"-NOAUTH")
    assert client.command("AUTH", password) == b"+OK\r\n"
    assert password not in server.log()


def test_a_file_without_the_key_keeps_its_text_and_gets_a_warning(tool):
    text = POOL + "  redis_auth: a${KVF_A}$${b${\n"
    assert 'redis_auth: "a${KVF_A}$${b${"' in tool("config convert", text, KVF_A="x").stdout
    done = tool("check --json", text)
    assert (done.returncode, codes(done)) == (0, ["W70"])
    assert "KVF_A" not in tool("check", text).stderr
    assert codes(tool("check --json", "kvferry: {expand_env: false}\n" + text)) == []


def test_a_file_of_kvferry_must_say_whether_it_expands(tool):
    done = tool("check --json", "kvferry:\n  admin: {listen: '127.0.0.1:9115', token: '${KVF_A}'}\n" + POOL, KVF_A="x")
    assert (done.returncode, codes(done)) == (1, ["E-env"])


def test_each_file_decides_for_itself(tool):
    first = ON + "  slowlog_us: ${KVF_A}\n"
    last = "kvferry:\n  expand_env: false\n  run_as: ${KVF_A}\n"
    shown = tool("config show", first, ON + POOL + "  timeout: ${KVF_A}ms\n", last, KVF_A="77").stdout
    assert "slowlog_us: 77\n" in shown and "timeout: 77ms\n" in shown and 'run_as: "${KVF_A}"\n' in shown


def test_the_file_of_a_ring_node_is_expanded(tool):
    node = ("ring:\n  datacenter: dc1\n  rack: ${KVF_A}\n  tokens: '0'\n  listen: 127.0.0.1:7000\n  dyn_listen: 127.0.0.1:7001\n"
            "  servers: [127.0.0.1:7002:1]\n")
    assert "rack: west\n" in tool("config show", ON + node, KVF_A="west").stdout
    assert codes(tool("check --json", node)).count("W70") == 1
    assert codes(tool("check --json", ON + node, KVF_A="")) == ["E-env"]


@pytest.mark.parametrize("value", ["a, workers: 3", "a\", workers: \"3", "[a]", "{a: b}", "*a", "&a b", "# a"])
def test_a_value_cannot_add_yaml(tool, value):
    shown = tool("config show", 'kvferry: {expand_env: true, run_as: "${KVF_A}"}\n', KVF_A=value).stdout
    assert f"run_as: {json.dumps(value)}\n" in shown and "workers: auto\n" in shown


@pytest.mark.parametrize("text, value, message", [
    ("  run_as: ${KVF_UNSET}\n", "", "0.yml:3:11: error: the variable KVF_UNSET is not set"),
    ("  run_as: ${KVF_A}\n", SECRET + "\nworkers: 3", "the variable KVF_A has a line break"),
    ("  users: ['user a on >${KVF_A} +get']\n", SECRET + " +@all", "the variable KVF_A has a space"),
    ("  users: ['user a on >${KVF_A}']\n", "", "the variable KVF_A is not set"),
    ("  users: ['user a on ${KVF_A}']\n", SECRET, "error"),
    ("  users: [${KVF_A}]\n", SECRET, "put a value that has ${NAME} in quotes"),
    (POOL + "  redis_auth: a${" + SECRET + "}b\n", "", "a variable that this secret names is not set"),
    (POOL + "  redis_auth: ${KVF_A:-" + SECRET + "\n", "", "'${' must begin ${NAME} or ${NAME:-default}"),
    (POOL + "  redis_auth: ${KVF_A}\n", SECRET * 100, "must have"),
    (POOL + "  redis_pasword: ${KVF_A}\n", SECRET, "unknown key"),
    ("cache:\n  protocol: redis\n  listen: ${KVF_A}\n", f"app:{SECRET}@host:x", "may hold a password"),
])
def test_errors_name_the_cause_and_no_secret(tool, text, value, message):
    done = tool("check", ON + text, KVF_A=value)
    assert done.returncode == 1 and message in done.stderr
    assert SECRET not in done.stderr + tool("check --json", ON + text).stdout


def test_secrets_stay_out_of_printed_configurations(tool):
    text = ON + "  users: ['user a on >${KVF_A} +@all']\n  admin: {listen: 127.0.0.1:7002, token: '${KVF_A}'}\n"
    text += POOL + "  redis_auth: ${KVF_A}\n"
    shown = tool("config show", text, KVF_A=SECRET)
    assert shown.stdout.count("***") == 3 and SECRET not in shown.stdout + shown.stderr
    converted = tool("config convert", text)
    assert (converted.returncode, converted.stdout) == (1, "") and "expand_env" in converted.stderr
