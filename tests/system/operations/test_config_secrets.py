"""No error quotes a secret, and `config convert` keeps every secret that `config show` hides."""

import pytest

from support.kvferry import run

SECRET = "Tr0ub4dor"
POOL = "a:\n  listen: 127.0.0.1:22121\n  redis: true\n  timeout: 400\n%s\n  servers:\n   - 127.0.0.1:6379:1\n"
NODE = "ring:\n  listen: 127.0.0.1:8102\n  tokens: '0'\n  servers: ['127.0.0.1:6379:1']\n%s\n"
STORE = "\ncache: {protocol: store, listen: '127.0.0.1:22121'}\n"

BROKEN_RULES = ["user ops on PW", "user ops on >my PW", "user ops on >my +PW", "user ops on >my (PW", "user ops on (+get >PW)",
                "user ops on #PW", "user ops on <PW", "user ops>PW bad", "PW", "user ops on\u00a0>PW"]
BROKEN_FILES = {
    "asterisk": POOL % "  redis_auth: *PW",
    "no space": POOL % "  redis_auth:PW",
    "no colon": POOL % "  redis_auth PW",
    "equals sign": POOL % "  redis_auth = PW",
    "capitals": POOL % "  REDIS_AUTH: PW",
    "unknown key": POOL % "  auth: PW",
    "key of Redis": POOL % "  requirepass PW",
    "continues a value": POOL % "  hash: md5\n    redis_auth:PW",
    "open quote": POOL % "  redis_auth: \"x\n    PW\\q",
    "too long at an anchor": POOL % ("  redis_user: &p PW%s\n  redis_auth: *p" % ("x" * 600)),
    "URL of a server": "a:\n  listen: 127.0.0.1:22121\n  servers:\n   - redis://:PW@h:6379\n",
    "comma in a flow mapping": "kvferry: {admin: {listen: '127.0.0.1:1', token: x,PW}}" + STORE,
    "flow mapping without a space": "kvferry: {admin: {listen: '127.0.0.1:1', token:PW}}" + STORE,
    "syntax error in users": "kvferry:\n  users:\n  - user ops on >PW: x: y" + STORE,
    "syntax error in a folded user": "kvferry:\n  users:\n    - user ops on\n      >PW: x" + STORE,
    "CR as line end": (POOL % "  redis_auth: *PW").replace("\n", "\r"),
    "ring node": NODE % "  redis_requirepass: [x,\n  PW: [}",
    "URL of a seed provider": NODE % "  dyn_seed_options: {endpoints: ['http://root:PW@h:2379']}",
    **{rule: "kvferry:\n  users: [\"%s\"]" % rule + STORE for rule in BROKEN_RULES},
}


def assert_refused_without_the_secret(file):
    for words in (["check"], ["check", "--json"], ["config", "convert", "-c"], ["explain", "key", "-c"]):
        done = run(*words, file)
        assert done.returncode == 1, done.stdout + done.stderr
        assert SECRET not in done.stdout + done.stderr


@pytest.mark.parametrize("name", BROKEN_FILES)
def test_an_error_in_a_configuration_shows_no_secret(name, tmp_path):
    file = tmp_path / "bad.yml"
    file.write_bytes(BROKEN_FILES[name].replace("PW", SECRET).encode())
    assert_refused_without_the_secret(file)


def test_errors_in_a_file_of_users_show_no_secret(tmp_path):
    users = tmp_path / "users.acl"
    users.write_text("\n".join(BROKEN_RULES).replace("PW", SECRET), encoding="utf-8")
    file = tmp_path / "bad.yml"
    file.write_text("kvferry: {acl_file: %s}" % users + STORE)
    assert_refused_without_the_secret(file)
    errors = run("check", file).stderr
    assert "users.acl:2:1: error: user 'ops': word 5 is not a rule" in errors
    assert "the line has a no-break space" in errors


EVERY_SECRET = """\
kvferry:
  admin: {listen: '127.0.0.1:9115', token: of-admin}
  users: [user default off, user ops on >of-user +get]
  routes: [{listen: '127.0.0.1:22122', protocol: redis, redis_auth: of-routes, default: a}]
a: {protocol: redis, redis_auth: "of-pool \\" \\\\ # \\x85 \\u2028 \\u00a0 \\u00e9", servers: ['127.0.0.1:6380 one']}
"""


@pytest.mark.parametrize("node", ["", NODE % "  redis_requirepass: of-node"], ids=["proxy", "ring node"])
def test_convert_keeps_every_secret_and_setting(node, tmp_path):
    old, new = tmp_path / "old.yml", tmp_path / "new.yml"
    old.write_text(node + EVERY_SECRET)
    converted = run("config", "convert", "-c", old)
    assert converted.returncode == 0, converted.stderr
    for secret in ["of-admin", ">of-user", "of-routes", '"of-pool \\" \\\\ # \\x85 \\u2028 \\u00a0 \u00e9"']:
        assert secret in converted.stdout
    assert ("redis_requirepass: of-node" in converted.stdout) == bool(node)
    new.write_text(converted.stdout, encoding="utf-8")
    shown = run("config", "show", "-c", old).stdout
    assert shown and "of-" not in shown
    assert run("config", "show", "-c", new).stdout == shown


def test_the_output_of_show_is_warned_of_as_a_configuration(tmp_path):
    file = tmp_path / "a.yml"
    file.write_text(EVERY_SECRET)
    file.write_text(run("config", "show", "-c", file).stdout)
    assert run("check", file).stderr.count("the password is ***") == 4
