"""Options and rules that Redis 7.0 does not have. These tests need no later server."""

import pytest

from support.kvferry import pool
from support.process import wait_for
from support.redis import request

# The reply to COMMAND of a server whose STRLEN takes options.
LATER_COMMANDS = b"*1\r\n*6\r\n$6\r\nstrlen\r\n:-2\r\n*1\r\n+readonly\r\n:1\r\n:1\r\n:1\r\n"


def later_server(server, seen: list):
    """Forwards to `server`, but ignores STRLEN's options. The connection is lost after the first two SETs."""
    def serve(connection):
        with server.client() as real:
            while True:
                words = [connection.read_line()[:-2] for _ in range(2 * int(connection.read_line()[1:]))][1::2]
                if words[0] == b"SET":
                    seen.append(words[1])
                    if len(seen) == 1:
                        continue
                    if len(seen) == 2:
                        return
                words = words[:2] if words[0] == b"STRLEN" else words
                connection.send(LATER_COMMANDS if words[0] == b"COMMAND" else real.command(*words))
    return serve


def test_a_write_with_an_unknown_option_is_not_sent_again(kvferry, redis_server, fake_backend, redis_wire):
    seen = []
    backend = fake_backend(later_server(redis_server(), seen))
    config = pool("main", [backend.port], protocol="redis", retry_writes="idempotent", timeout="30s", restart_wait="30s")
    client = redis_wire(kvferry(config).port(), seconds=30)
    assert client.value("GET", "plain") is None  # Only the requests of a connection that has worked are repeated.
    client.send(request("SET", "plain", "me", "EX", 100) + request("SET", "lock", "me", "IFEQ", "free"))
    assert client.receive_reply() == b"+OK\r\n"
    assert b"may have run" in client.receive_reply()
    assert seen == [b"plain", b"lock", b"plain"]


def test_the_arity_of_the_backend_wins(kvferry, redis_server, fake_backend, redis_wire):
    backend = fake_backend(later_server(redis_server(), []))
    client = redis_wire(kvferry(pool("main", [backend.port], protocol="redis", timeout=30000)).port())
    wait_for(lambda: client.command("STRLEN", "k", "NEW") == b":0\r\n", 10, "kvferry has learned the arity")
    assert client.command("STRLEN") == b"-ERR wrong number of arguments for 'strlen' command\r\n"


def test_a_description_of_a_known_command_only_warns(kvferry, redis_server, redis_wire):
    proxy = kvferry(pool("main", [redis_server().port], protocol="redis", commands="{vsim: {first: 1}}"))
    assert "'vsim' is known to kvferry" in proxy.log()
    redis_wire(proxy.port()).expect_in_step()


def test_client_kill_selects_by_age_and_name(kvferry, redis_server, redis_wire):
    port = kvferry(pool("main", [redis_server().port], protocol="redis")).port()
    admin, old = redis_wire(port), redis_wire(port)
    assert old.value("CLIENT", "SETNAME", "old") == b"OK"
    for condition in (("MAXAGE", 1000), ("NAME", "other"), ("ADDR", "")):
        assert admin.value("CLIENT", "KILL", *condition) == 0, condition
    wait_for(lambda: admin.value("CLIENT", "KILL", "MAXAGE", 1, "NAME", "old") == 1, 10, "the client is a second old")
    assert old.replies_before(b"") == [b""]


def with_acl_file(path, content: bytes, server) -> str:
    path.write_bytes(content)
    return 'kvferry:\n  acl_file: "%s"\n' % path + pool("main", [server.port], protocol="redis", databases=4)


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_an_acl_file_loads_as_an_editor_saves_it(kvferry, redis_server, redis_wire, tmp_path, encoding):
    text = "user default off \r\n\r\n# The shop.\r\n \t\r\nUSER shop ON AllKeys ALLDBS +GET +@Array +VADD >Pw \t\r\n\r\n"
    port = kvferry(with_acl_file(tmp_path / "users.acl", text.encode(encoding), redis_server())).port()
    assert redis_wire(port).command("GET", "k").startswith(b"-NOAUTH")
    shop = redis_wire(port, "shop", "Pw")
    assert shop.value("GET", "k") is None
    assert shop.command("SET", "k", "v").startswith(b"-NOPERM")


def test_a_select_that_fails_in_a_transaction_opens_no_other_database(kvferry, redis_server, redis_wire, tmp_path):
    rules = b"user u on >pw ~* db=3 +@all\n"
    client = redis_wire(kvferry(with_acl_file(tmp_path / "users.acl", rules, redis_server())).port(), "u", "pw")
    client.ask(request("MULTI") + request("SELECT", 3), b"+OK\r\n+QUEUED\r\n")
    assert client.command("GET", "k") == b"-NOPERM No permissions to access database\r\n"


def test_database_rules_follow_a_select_within_a_transaction(kvferry, redis_server, redis_wire, tmp_path):
    rules = b"user u on >pw ~* db=0 +@all (~* db=1 +select +get)\n"
    client = redis_wire(kvferry(with_acl_file(tmp_path / "users.acl", rules, redis_server())).port(), "u", "pw")
    client.ask(request("MULTI") + request("SET", "k", "v") + request("SELECT", 1) + request("GET", "k"),
               b"+OK\r\n" + b"+QUEUED\r\n" * 3)
    assert client.command("SET", "k", "v") == b"-NOPERM No permissions to access database\r\n"
    assert client.command("EXEC").startswith(b"-EXECABORT")
