"""Loading takes time and memory in proportion to a file. The sizes here are such that a quadratic load would run for minutes."""

import itertools

import pytest
from support.kvferry import run

POOL = "main: {protocol: redis, listen: '127.0.0.1:0', servers: ['127.0.0.1:6379']}\n"


def check(tmp_path, text, name="a.yml"):
    (tmp_path / name).write_text(text)
    return run("check", tmp_path / name)


@pytest.mark.parametrize("in_variable", [False, True])
@pytest.mark.parametrize("aliases, is_refused", [(1600, False), (1700, True)])
def test_the_text_of_aliases_has_a_limit(tmp_path, monkeypatch, in_variable, aliases, is_refused):
    name = "a." + "x" * 10_000
    monkeypatch.setenv("LONG_NAME", name)
    done = check(tmp_path, "kvferry: {expand_env: true}\n"
                 "main: {protocol: redis, listen: '127.0.0.1:0', servers: ['h:1'], deny: [&a '%s'%s]}\n" % (
                     "${LONG_NAME}" if in_variable else name, ", *a" * aliases))
    assert (done.returncode, "more than 16 MiB of text" in done.stderr) == (int(is_refused), is_refused), done.stderr[:1000]


def test_named_handles_of_mcrouter_count_their_text(tmp_path):
    done = check(tmp_path, '{"named_handles": {"e": {"type": "ErrorRoute", "response": "%s"}}, '
                 '"route": {"type": "AllSyncRoute", "children": ["e"%s]}}' % ("x" * 100_000, ', "e"' * 1000), "a.json")
    assert "expand to more than 200000 values" in done.stderr


@pytest.mark.parametrize("entries, is_refused", [(2, False), (3, True)])
def test_the_routes_of_all_entries_have_a_limit(tmp_path, entries, is_refused):
    tree = "&tree {random: {children: [&row {random: {children: [a%s]}}%s]}}" % (", a" * 199, ", *row" * 199)
    routes = "".join("  - {name: r%d, listen: '127.0.0.1:0', default: %s}\n" % (number, "*tree" if number else tree)
                     for number in range(entries))
    done = check(tmp_path, "kvferry:\n  routes:\n%sa: {protocol: store}\n" % routes)
    assert (done.returncode, "together may have up to" in done.stderr) == (int(is_refused), is_refused), done.stderr[:1000]


@pytest.mark.parametrize("rule", ["~k%06d", "&c%06d", ">p%06d", "+m.%06d", "+get|%06d"])
def test_a_user_may_have_very_many_rules(tmp_path, rule):
    rules = " ".join(rule % number for number in range(300_000))
    (tmp_path / "users.acl").write_text("user default off\nuser app on +@all -get %s\n" % rules)
    assert check(tmp_path, "kvferry: {acl_file: %s}\n" % (tmp_path / "users.acl") + POOL).returncode == 0


def test_very_many_users_may_be_in_any_order(tmp_path):
    (tmp_path / "users.acl").write_text("".join("user u%06d\n" % number for number in range(200_000, 0, -1)))
    assert check(tmp_path, "kvferry: {acl_file: %s}\n" % (tmp_path / "users.acl") + POOL).returncode == 0


def test_one_command_may_set_very_many_rules(kvferry, redis_wire):
    client = redis_wire(kvferry("cache: {protocol: store, listen: '127.0.0.1:0'}\n").port())
    patterns = ["~k%06d" % number for number in range(60_000)]
    passwords = [sign + "%d" % number for sign in "><" for number in range(1000)]
    assert client.value("ACL", "SETUSER", "app", "on", "+get", ">kept", *passwords, *patterns, patterns[0]) == b"OK"
    user = client.value("ACL", "GETUSER", "app")
    assert user[user.index(b"keys") + 1] == " ".join(patterns).encode() and len(user[user.index(b"passwords") + 1]) == 1
    assert client.command("AUTH", "app", "999").startswith(b"-WRONGPASS") and client.value("AUTH", "app", "kept") == b"OK"
    assert client.value("GET", "k059999") is None and client.command("GET", "k060000").startswith(b"-NOPERM")


def test_each_of_many_servers_may_have_its_own_credentials(tmp_path):
    hosts = ["10.0.%d.%d" % pair for pair in itertools.product(range(16), range(256))]
    servers = "&servers [%s]" % ", ".join(host + ":1" for host in hosts)
    entries = "&entries [%s]" % ", ".join("{match: %s/32, password: p}" % host for host in reversed(hosts))
    done = check(tmp_path, "".join(
        "p%d: {protocol: redis, listen: '127.0.0.1:0', distribution: modula, servers: %s, server_credentials: %s}\n" % (
            number, "*servers" if number else servers, "*entries" if number else entries) for number in range(20)))
    assert done.returncode == 0 and "first match of no server" not in done.stderr, done.stderr[:1000]
