"""A file as an editor or a web page leaves it gives the result of a clean one, or a message that names the cause."""

import codecs

import pytest

from support.kvferry import run

TWO_POOLS = """\
alpha:
  listen: 127.0.0.1:22121
  timeout: 400
  servers:
   - 127.0.0.1:11211:1 one
beta:
  listen: 127.0.0.1:22122
  protocol: store
"""
NODE = "ring:\n  listen: 127.0.0.1:8102\n  tokens: '0'\n  servers:\n   - 127.0.0.1:6379:1\n"

FORMS = {
    "byte order mark": lambda text: text.encode("utf-8-sig"),
    "CRLF": lambda text: text.replace("\n", "\r\n").encode(),
    "CR": lambda text: text.replace("\n", "\r").encode(),
    "UTF-16 of Windows": lambda text: codecs.BOM_UTF16_LE + text.replace("\n", "\r\n").encode("utf-16-le"),
    "UTF-16, big-endian": lambda text: codecs.BOM_UTF16_BE + text.encode("utf-16-be"),
    "empty lines": lambda text: ("\n" + text.replace("\n", "\n\n") + " \n").encode(),
    "no last line end": lambda text: text.rstrip("\n").encode(),
}


def shown(file):
    done = run("config", "show", "-c", file)
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.mark.parametrize("text", [TWO_POOLS, NODE], ids=["two pools", "ring node"])
def test_a_configuration_means_the_same_in_every_form(text, tmp_path):
    file = tmp_path / "a.yml"
    file.write_text(text)
    clean = shown(file)
    for name, save in FORMS.items():
        file.write_bytes(save(text.replace("\n", " \t\n")))
        assert shown(file) == clean, name


def test_a_password_and_a_file_of_users_mean_the_same_in_every_form(kvferry, wire, tmp_path):
    def assert_logs_in(users):
        server = kvferry("kvferry: {workers: 1, %s}\ncache:\n  protocol: store\n" % users
                         + "  listen: {address: 127.0.0.1:0, protocol: redis}\n")
        for number, name in enumerate(FORMS if "users" in users else ["one"]):
            client = wire(server.port())
            client.send(b"*3\r\n$4\r\nAUTH\r\n$2\r\nu%d\r\n$4\r\npass\r\n" % number)
            assert client.receive_line() == b"+OK\r\n", name

    for number, save in enumerate(FORMS.values()):
        (tmp_path / str(number)).write_bytes(save("pass\n"))
    assert_logs_in("users: [%s]" % ", ".join("'user u%d on >file:%s/%d'" % (at, tmp_path, at) for at in range(len(FORMS))))
    for form in ("UTF-16 of Windows", "CR"):
        (tmp_path / "acl").write_bytes(FORMS[form]("user u0 on >pass \n\nuser default off\n"))
        assert_logs_in("acl_file: %s/acl" % tmp_path)


@pytest.mark.parametrize("text, place", [
    (TWO_POOLS.replace("listen: ", "listen:\u00a0", 1), "2:10"),
    (TWO_POOLS.replace("  timeout", "\u00a0\u00a0timeout"), "3:1"),
    (TWO_POOLS.replace("one", "one\u00a0"), "5:27"),
    (NODE.replace("'0'", "'0'\n  rack: a\u00a0"), "4:10"),
    (NODE.replace("8102", "8102\u00a0"), "2:25"),
], ids=["syntax error", "indentation", "valid name", "valid ring node", "invalid ring node"])
def test_a_no_break_space_is_named_once_at_its_place(text, place, tmp_path):
    file = tmp_path / "a.yml"
    file.write_text("%s# A comment\u00a0may have one.\n" % text, encoding="utf-8")
    problems = run("check", file).stderr
    assert "a.yml:%s: warning: this line has a no-break space" % place in problems
    assert problems.count("no-break space") == 1


def test_an_encoding_that_cannot_be_read_is_named(tmp_path):
    file = tmp_path / "a.yml"
    file.write_bytes(TWO_POOLS.encode("utf-16")[:-1])
    done = run("check", file)
    assert done.returncode == 1 and "the file is damaged UTF-16; save it as UTF-8" in done.stderr


def test_a_space_behind_a_token_is_named(tmp_path):
    (tmp_path / "token").write_text("word \n")
    file = tmp_path / "a.yml"
    file.write_text("kvferry: {admin: {listen: '127.0.0.1:9115', token: 'file:%s/token'}}\n%s" % (tmp_path, TWO_POOLS))
    assert "has a space at its end" in run("check", file).stderr


def test_a_directory_with_a_file_that_would_be_skipped_is_refused(tmp_path):
    (tmp_path / "a.yml").write_text(TWO_POOLS)
    (tmp_path / "b.yaml").write_text(TWO_POOLS)
    done = run("check", tmp_path)
    assert done.returncode == 1 and "b.yaml: error: the name of this file does not end with .yml" in done.stderr


def test_a_list_of_keys_may_have_a_byte_order_mark_and_crlf(tmp_path):
    file = tmp_path / "a.yml"
    file.write_text(TWO_POOLS)
    words = ["explain", "-c", file, "--pool", "alpha", "--tsv"]
    assert run(*words, "-", stdin="\ufeffa\r\nb\r\n").stdout == run(*words, "a", "b").stdout != ""
    assert run(*words, "-", stdin="a\rb\r").stdout == run(*words, "a", "b").stdout
