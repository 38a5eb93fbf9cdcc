"""kvferry in front of Redis 8.8 and Valkey 9.1: their commands, options, notifications and ACL files."""

import pytest

from support import redis_programs
from support.kvferry import pool
from support.process import wait_for
from support.redis import ReplyError, command_rows, request

ROWS = {row["name"]: row for row in command_rows()}
# kvferry refuses these, or answers them with an error either way, so their arity makes no difference.
OTHER_ARITY = {"cluster|replicate", "script|debug", "command|getkeys", "command|getkeysandflags"}


def require(kind: str) -> str:
    if redis_programs.program(kind) is None:
        pytest.skip("%s is not on the PATH, so no Redis test runs against it" % redis_programs.CURRENT[kind].title)
    return kind


@pytest.fixture(name="kind", params=list(redis_programs.CURRENT))
def fixture_kind(request):  # pylint: disable=redefined-outer-name
    return require(request.param)


def config(*servers, **keys) -> str:
    return pool("main", [server.port for server in servers], protocol="redis", **keys)


def described(server) -> dict:
    """Returns the entries of COMMAND, including those of subcommands, by name."""
    with server.client() as client:
        entries = client.value("COMMAND")
    return {entry[0].decode().lower(): entry for top in entries for entry in (top, *top[9])}


def test_the_table_has_every_command(redis_server, kind):
    entries = {name: entry for name, entry in described(redis_server(kind=kind)).items() if "." not in name}
    assert not entries.keys() - ROWS.keys()
    for name, (_, arity, flags, first, last, step, *_) in entries.items():
        row = ROWS[name]
        assert name in OTHER_ARITY or int(row["arity"]) == arity, name
        assert [int(row[column]) for column in ("first_key", "last_key", "key_step")] == [first, last, step], name
        for flag in ("write", "readonly", "admin"):
            assert (flag in row["flags"].split()) == (flag.encode() in flags), name
        assert b"blocking" not in flags or row["routing"] == "blocked" or row["key_rule"] == "streams", name


REQUESTS = [
    "ZADD z 1.5 m", "ZRANK z m WITHSCORE", "ZREVRANK z none WITHSCORE", "ZRANK z m NEW", "ZRANK z",
    "SET k v", "SET k w IFEQ v", "SET k x IFEQ v", "DELIFEQ k x", "DELEX k IFEQ x", "DIGEST k", "INCREX n",
    "MSETEX 2 a 1 b 2 EX 100",
    "HSETEX h EXAT 4000000000 FIELDS 1 f v", "HEXPIRETIME h FIELDS 1 f", "HEXPIRE h 1", "HGETDEL h FIELDS 1 f",
    "ARSET ar 3 x", "ARGET ar 3", "ARINFO ar", "VADD vs VALUES 2 1 0 e", "VSIM vs ELE e WITHSCORES", "VCARD vs",
    "MULTI", "ZRANK z m WITHSCORE", "HPERSIST h FIELDS 1 f", "EXEC"]


@pytest.mark.parametrize("version", [2, 3])
def test_new_commands_and_options_get_the_replies_of_the_server(kvferry, redis_server, redis_wire, kind, version):
    ours = redis_wire(kvferry(config(redis_server(kind=kind))).port(), version=version)
    theirs = redis_wire(redis_server(kind=kind).port, version=version)
    for line in REQUESTS:
        assert ours.command(*line.split()) == theirs.command(*line.split()), line


def test_new_administrative_commands_are_refused(kvferry, redis_server, redis_wire):
    client = redis_wire(kvferry(config(redis_server())).port())
    for line in ("HOTKEYS GET", "COMMANDLOG LEN slow", "TRIMSLOTS RANGES 1 0 100", "CLUSTERSCAN 0", "CLIENT IMPORT-SOURCE on"):
        assert b"is refused by the proxy" in client.command(*line.split()), line


def test_a_read_with_claim_blocks_only_its_client(kvferry, redis_server, redis_wire):
    server = redis_server(kind=require("redis8"))
    port = kvferry("kvferry:\n  workers: 1\n" + config(server)).port()
    reader, other, direct = redis_wire(port), redis_wire(port), redis_wire(server.port)
    assert other.value("XGROUP", "CREATE", "s", "g", "$", "MKSTREAM") == b"OK"
    reader.send(request(*"XREADGROUP GROUP g c CLAIM 100000 BLOCK 0 STREAMS s >".split()))
    wait_for(lambda: b"blocked_clients:1" in direct.value("INFO", "clients"), 10, "the read blocks")
    assert other.value("XADD", "s", "1-1", "f", "v") == b"1-1"
    assert b"1-1" in reader.receive_reply()


def test_subkey_notifications_come_from_every_server(kvferry, redis_server, redis_wire):
    servers = [redis_server("--notify-keyspace-events", "hT", kind=require("redis8")) for _ in range(2)]
    subscriber = redis_wire(kvferry(config(*servers)).port())
    assert subscriber.value("SUBSCRIBE", "__subkeyevent@0__:hset")[2] == 1
    for number, server in enumerate(servers):
        assert redis_wire(server.port).value("HSET", "hash%d" % number, "f", "v") == 1
        assert b"hash%d" % number in subscriber.receive_reply()


USERS = {
    "redis8": {"arrays": "~* +@array -arset +vadd +set", "most": "~* +@all -@array -hotkeys|get -vadd"},
    "valkey9": {"all": "~* +@all -commandlog -delifeq", "one": "~* db=1 +@all", "none": "~* resetdbs +@all",
                "mixed": "~* db=0 +get +select +move (~* db=1,2 +set +select)"}}
PROBES = ["GET k", "SET k v", "ARGET a 1", "ARSET a 1 x", "VADD v VALUES 1 1 e", "DELIFEQ k x", "SELECT 1", "GET k",
          "SET k v", "MOVE k 2", "COPY k l DB 0", "SELECT 3", "DBSIZE", "SELECT 0", "PING"]


def test_an_acl_file_that_the_server_saved_means_the_same(kvferry, redis_server, redis_wire, tmp_path, kind):
    path = tmp_path / "users.acl"
    path.write_text("")
    server = redis_server("--aclfile", path, kind=kind)
    admin = redis_wire(server.port)
    for name, rules in USERS[kind].items():
        assert admin.value("ACL", "SETUSER", name, "on", ">pw", *rules.split()) == b"OK"
    assert admin.value("ACL", "SAVE") == b"OK"
    port = kvferry('kvferry:\n  acl_file: "%s"\n' % path + config(redis_server(kind=kind), databases=16)).port()

    def denials(client) -> list:
        replies = [(line, client.value(*line.split())) for line in PROBES]
        return [(line, isinstance(reply, ReplyError) and str(reply).startswith("NOPERM")) for line, reply in replies
                if line.split()[0].lower() in known]

    known = described(server)
    for _ in range(2):  # The second round uses the file as kvferry saves it.
        for name in USERS[kind]:
            assert denials(redis_wire(port, name, "pw")) == denials(redis_wire(server.port, name, "pw")), name
        assert [redis_wire(port).value("ACL", word) for word in ("SAVE", "LOAD")] == [b"OK", b"OK"]
