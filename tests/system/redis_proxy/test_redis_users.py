"""Users of Redis clients: rules, texts and replies are those of a real redis-server; logins, reloads and files of users through a pool and on
the embedded store."""

import os
import random
import re
import socket
import threading
import time

import pytest
import redis

from support import kvferry as kvferry_support
from support.kvferry import pool, store
from support.process import wait_for
from support.redis import ReplyError, RedisWire, command_rows, request, value_of

RULE_SETS = 400
CATEGORIES = [b"keyspace", b"read", b"write", b"set", b"sortedset", b"list", b"hash", b"string", b"bitmap", b"hyperloglog", b"geo", b"stream",
              b"pubsub", b"admin", b"fast", b"slow", b"blocking", b"dangerous", b"connection", b"transaction", b"scripting"]
WRONG = b"-WRONGPASS invalid username-password pair or user is disabled.\r\n"
NO_KEY = b"-NOPERM this user has no permissions to access one of the keys used as arguments\r\n"
HASH_OF_PW = "30c952fab122c3f9759f02a6d95c3758b246b4fee239957b2d4fee46e26170c4"


def no_command(name: str) -> bytes:
    return b"-NOPERM this user has no permissions to run the '%s' command\r\n" % name.encode()


def with_users(config: str, *users, **keys) -> str:
    """The configuration with users, and further keys of the process."""
    lines = ["kvferry:"] + ["  %s: %s" % each for each in keys.items()]
    if users:
        lines += ["  users:"] + ["   - '%s'" % user for user in users]
    return "\n".join(lines) + "\n" + config


def redis_pool(*servers, name: str = "main", **keys) -> str:
    return pool(name, [server.port for server in servers], protocol="redis", **keys)


def fields_of(reply) -> dict:
    return dict(zip(reply[::2], reply[1::2])) if isinstance(reply, list) else reply


@pytest.fixture(name="peer")
def fixture_peer(redis_server):
    """A server whose answers count."""
    return redis_server()


@pytest.fixture(name="port")
def fixture_port(kvferry, redis_server):
    return kvferry(redis_pool(redis_server())).port()


# What rules mean.


def random_rules(chosen, commands):
    """Some rules that a server takes, one after the other."""
    def one():
        kind = chosen.randrange(12)
        sign = chosen.choice([b"+", b"-"])
        if kind < 4:
            return sign + b"@" + chosen.choice(CATEGORIES)
        if kind < 8:
            return sign + chosen.choice(commands)
        return chosen.choice([b"+@all", b"-@all", b"~a*", b"%R~b*", b"%W~b*", b"&c", b"&d*", b"+select|3", b"+@read", b"-@dangerous",
                              b"resetkeys", b"resetchannels", b"nopass", b">pw", b"resetpass", b"on", b"skip-sanitize-payload"])
    return [one() for _ in range(chosen.randrange(1, 9))]


def shown(client, known):
    """The user u as ACL GETUSER shows it. Single commands come in the order of a hash table from a server; we know some that it does not."""
    fields = fields_of(client.value("ACL", "GETUSER", "u"))
    words = fields.pop(b"commands").split()
    return fields, [word for word in words if b"@" in word], sorted(word for word in words if word[1:] in known)


def test_rules_are_summed_up_as_a_server_does_it(port, peer, redis_wire):
    seed = int(os.environ.get("KVFERRY_SEED") or int.from_bytes(os.urandom(4), "little"))
    print("KVFERRY_SEED=%d" % seed)
    chosen = random.Random(seed)
    commands = [row["name"].encode() for row in command_rows() if "1" < row["since"] < "7.2"]
    ours, theirs = redis_wire(port, seconds=20), peer.client(seconds=20)
    for _ in range(RULE_SETS):
        words = ["ACL", "SETUSER", "u", "reset", *random_rules(chosen, commands)]
        assert ours.command(*words) == theirs.command(*words) == b"+OK\r\n", words
        assert shown(ours, commands) == shown(theirs, commands), words


RULES = ["foo", "+foo", "-foo", "+@foo", "+select|0", "-select|0", "+client|nosuch", "+client|", "+|id", "+client|id|x", "+", "-", "+@", "~",
         "%~a", "%", "%R", "%RR~a", "%X~a", "%R&a", "~a b", "%RW~*", "&a b", "#abc", "#" + HASH_OF_PW, "#" + HASH_OF_PW.upper(), "!" + HASH_OF_PW,
         "!x", "<pw", ">", "ON", "(+get ~a)", "(+get", "+get)", "()", "(on)", "(>a)", "((+get))", "(+get ~a) (+set ~b)", "(+get ~*)x", "", " ",
         "on ", "(~* ~a)", "(+foo)"]


@pytest.mark.parametrize("version", [2, 3])
def test_replies_to_acl_are_those_of_a_server(port, peer, redis_wire, version):
    ours, theirs = redis_wire(port, version=version), peer.client(version=version)
    asked = [["SETUSER", "u", "reset", rule] for rule in RULES]
    asked += [["SETUSER", "u", "allkeys", "~x"], ["SETUSER", "u", "allchannels", "&x"], ["SETUSER", "a b", "on"], ["SETUSER"],
              ["SETUSER", "bob", "on", ">pw", "~a*", "%R~r*", "&ch*", "+get", "(+del ~d*)", "(~x &y +publish)"], ["GETUSER", "bob"],
              ["GETUSER", "nosuch"], ["GETUSER", "default"], ["GETUSER"], ["USERS"], ["USERS", "x"], ["WHOAMI"], ["LIST"], ["LIST", "x"],
              ["CAT", "x"], ["CAT", "read", "write"], ["GENPASS", "0"], ["GENPASS", "4097"], ["GENPASS", "x"], ["GENPASS", "1", "2"],
              ["DRYRUN", "bob", "GET", "a1"], ["DRYRUN", "bob", "GET", "b"], ["DRYRUN", "bob", "CLIENT", "LIST"], ["DRYRUN", "bob", "NOSUCH"],
              ["DRYRUN", "nobody", "GET", "a"], ["DRYRUN", "bob", "GET"], ["DRYRUN", "bob", "PUBLISH", "zz", "m"], ["DRYRUN", "bob", "CLIENT", "NOSUCH"],
              ["LOG"], ["LOG", "x"], ["LOG", "-1"], ["LOG", "1", "2"], ["LOG", "RESET"], ["DELUSER"], ["DELUSER", "default"], ["DELUSER", "bob", "nosuch"],
              ["NOSUCH"], []]
    for words in asked:
        assert ours.command("ACL", *words) == theirs.command("ACL", *words), words
    assert [name for name in ours.value("ACL", "CAT") if name in CATEGORIES] == theirs.value("ACL", "CAT")
    for category in CATEGORIES:
        both = [set(client.value("ACL", "CAT", category)) for client in (theirs, ours)]
        assert both[0] <= both[1], "later servers have more commands: %s" % category


REQUESTS = [("GET", "a1"), ("GET", "b"), ("GET", "r1"), ("SET", "r1", "x"), ("SET", "a1", "x"), ("SET", "r1", "x", "GET"), ("DEL", "a1"), ("DEL", "d1"),
            ("DEL", "d1", "a1"), ("PUBLISH", "ch1", "m"), ("PUBLISH", "y", "m"), ("PUBLISH", "z", "m"), ("CONFIG", "GET", "x"), ("EVAL", "return 1", 0),
            ("GET",), ("MGET", "a1", "b"), ("PING",), ("RENAME", "a1", "r1"), ("EXISTS", "zzz"), ("TYPE", "r1"), ("STRLEN", "zz"), ("CLIENT", "X"),
            ("CLIENT", "GETNAME"), ("ACL", "WHOAMI"), ("SORT", "a1", "BY", "x*"), ("SORT", "a1", "GET", "#"), ("SORT", "a1", "STORE", "z"), ("EXEC",),
            ("MULTI",), ("GET", "b"), ("SET", "a1", "y"), ("EXEC",), ("AUTH", "bob", "x"), ("AUTH", "bob", "pw"), ("AUTH", "x"), ("AUTH", "a", "b", "c"),
            ("HELLO", "2", "AUTH", "bob", "x"), ("RESET",), ("GET", "b")]
RULES_OF_BOB = ["reset", "on", ">pw", "~a*", "%R~r*", "&ch*", "+@read", "+set", "+sort", "+client", "+multi", "+exec", "(+del ~d*)", "(~x &y +publish)"]


def test_denials_are_those_of_a_server(port, peer, redis_wire):
    ours, theirs = redis_wire(port), peer.client()
    for client in (ours, theirs):
        assert client.command("ACL", "SETUSER", "bob", *RULES_OF_BOB) == b"+OK\r\n"
    users = redis_wire(port, "bob", "pw"), peer.client("bob", "pw")
    for words in REQUESTS:
        assert users[0].command(*words) == users[1].command(*words), words
    logs = [[{key: entry[key] for key in (b"count", b"reason", b"context", b"object", b"username")}
             for entry in map(fields_of, client.value("ACL", "LOG", 100))] for client in (ours, theirs)]
    assert logs[0] == logs[1]


# Logins.


def test_users_of_the_configuration(kvferry, redis_server, redis_wire, tmp_path):
    (tmp_path / "pw").write_text("from a file\n")
    port = kvferry(with_users(redis_pool(redis_server(), redis_server()), "user default off",
                              "user app on >file:%s ~app:* +@all -@dangerous" % (tmp_path / "pw"),
                              "user ops on #%s allkeys allchannels +@all role=admin" % HASH_OF_PW)).port()
    client = redis_wire(port)
    for words in (["GET", "app:1"], ["PING"], ["ACL", "WHOAMI"], ["CLIENT", "ID"], ["NOTHING"]):
        assert client.command(*words) == b"-NOAUTH Authentication required.\r\n"
    assert client.command("AUTH", "") == client.command("AUTH", "app", "x") == client.command("AUTH", "nobody", "x") == WRONG
    assert client.value("AUTH", "app", "from a file") == b"OK"
    assert client.value("MSET", "app:1", "x", "app:2", "y") == b"OK"
    assert client.value("MGET", "app:1", "app:2") == [b"x", b"y"]
    assert client.command("MSET", "app:1", "x", "other", "y") == NO_KEY
    assert client.command("FLUSHALL") == no_command("flushall")
    assert redis_wire(port, "ops", "pw").value("DBSIZE") == 2
    with redis.Redis(port=port, username="app", password="from a file") as library:
        assert library.get("app:1") == b"x" and library.acl_whoami() == "app"
        with pytest.raises(redis.exceptions.NoPermissionError):
            library.get("other")
    with redis.Redis(port=port, username="ops", password="pw") as library:
        assert library.acl_getuser("ops")["enabled"] and library.acl_users() == ["app", "default", "ops"]
        assert library.acl_log() and library.acl_log_reset()


def test_redis_auth_stays_the_password_of_the_pool(kvferry, redis_server, redis_wire):
    server = redis_server("--requirepass", "secret")
    port = kvferry(with_users(redis_pool(server, redis_auth="secret"), "user app on >pw ~a* +@all -@scripting")).port()
    assert redis_wire(port).command("GET", "a") == b"-NOAUTH Authentication required.\r\n"
    assert redis_wire(port, "secret").value("SET", "b", "1") == b"OK"
    assert redis_wire(port, "app", "pw").command("GET", "b") == NO_KEY


def test_strangers_have_little_time_and_few_guesses(kvferry, redis_server, redis_wire):
    port = kvferry(with_users(redis_pool(redis_server(), handshake_timeout="3s"), "user default on >pw allkeys +@all")).port()
    begin = time.monotonic()
    silent = redis_wire(port, seconds=8)  # The default handshake_timeout is 10 s.
    guesser = redis_wire(port)
    guesser.send(b"".join(request("AUTH", "%d" % number) for number in range(7)))
    for _ in range(7):
        assert guesser.receive_reply() == WRONG
    assert time.monotonic() - begin >= 0.3
    assert guesser.value("AUTH", "pw") == b"OK"
    assert silent.receive_all() == b""
    assert time.monotonic() - begin >= 2.5
    assert guesser.value("PING") == b"PONG"


@pytest.mark.parametrize("reject, error", [("noproto", b"-NOPROTO "), ("unknown", b"-ERR unknown command 'HELLO'")])
def test_clients_go_on_in_version_2(kvferry, redis_server, redis_wire, reject, error):
    port = kvferry(redis_pool(redis_server(), resp3=False, hello_reject=reject)).port()
    client = redis_wire(port)
    assert client.command("HELLO", "3").startswith(error)
    assert client.command("HELLO", "2")[:4] == b"*14\r"
    client.expect_in_step()


# Changes while clients are there.


def test_changes_hold_for_all_workers_at_once(kvferry, redis_server, redis_wire):
    port = kvferry(with_users(redis_pool(redis_server()), "user default on nopass allkeys allchannels +@all role=admin", workers=4)).port()
    admin = redis_wire(port)
    for number in range(30):
        assert admin.value("ACL", "SETUSER", "u%d" % number, "on", ">pw%d" % number, "~*", "+get") == b"OK"
        clients = [redis_wire(port, "u%d" % number, "pw%d" % number) for _ in range(3)]
        assert admin.value("ACL", "SETUSER", "u%d" % number, "-get", "+set") == b"OK"
        for client in clients:
            assert client.command("GET", "a") == no_command("get")
            assert client.value("SET", "a", "1") == b"OK"
        assert admin.value("ACL", "DELUSER", "u%d" % number) == 1
        for client in clients:
            assert client.receive_all() == b""


@pytest.mark.parametrize("mode", ["buffered", "session"])
def test_transactions_do_not_outlive_their_rules(kvferry, redis_server, redis_wire, mode):
    port = kvferry(redis_pool(redis_server(), transactions=mode)).port()
    admin = redis_wire(port)
    assert admin.value("ACL", "SETUSER", "bob", "on", ">pw", "allkeys", "+@all") == b"OK"
    client = redis_wire(port, "bob", "pw")
    for changed, reply in (("other", b"*1\r\n+OK\r\n"), ("bob", b"-EXECABORT Transaction discarded because of: NOPERM ")):
        assert client.value("MULTI") == b"OK" and client.value("SET", "a", changed) == b"QUEUED"
        assert admin.value("ACL", "SETUSER", changed, "-set") == b"OK"
        assert client.command("EXEC").startswith(reply)
        client.expect_in_step()
    assert client.value("GET", "a") == b"other"


def test_subscribers_must_be_allowed_to_hear(port, peer, redis_wire):
    replies = []
    for ours in (True, False):
        admin = redis_wire(port) if ours else peer.client()

        def connect():
            return redis_wire(port, "bob", "pw") if ours else peer.client("bob", "pw")  # pylint: disable=cell-var-from-loop
        assert admin.value("ACL", "SETUSER", "bob", "on", ">pw", "+@all", "&a*", "&b") == b"OK"
        client = connect()
        replies.append([client.command(*words) for words in (["SUBSCRIBE", "c"], ["PSUBSCRIBE", "b*"], ["SUBSCRIBE", "a1", "c"], ["PUBLISH", "c", "m"],
                                                             ["SUBSCRIBE", "a1"], ["PSUBSCRIBE", "b"])])
        assert admin.value("ACL", "SETUSER", "bob", "resetchannels", "&a*", "&b", "&d") == b"OK"
        assert client.value("PING") == [b"pong", b""], "it may hear what it hears still"
        assert admin.value("ACL", "SETUSER", "bob", "resetchannels", "&b") == b"OK"
        assert client.receive_all() == b""
    assert replies[0] == replies[1] and replies[0][0].startswith(b"-NOPERM")


def test_a_reload_takes_run_time_changes_back(kvferry, redis_server, redis_wire):
    config = with_users(redis_pool(redis_server()), "user default on nopass allkeys allchannels +@all", "user a on >pw allkeys +get",
                        "user b on >pw allkeys +get")
    proxy = kvferry(config)
    port = proxy.port()
    admin, a, b = redis_wire(port), redis_wire(port, "a", "pw"), redis_wire(port, "b", "pw")
    assert admin.value("ACL", "SETUSER", "c", "on", ">pw", "+ping") == admin.value("ACL", "SETUSER", "a", "-get", "+ping") == b"OK"
    c = redis_wire(port, "c", "pw")
    assert a.value("PING") == c.value("PING") == b"PONG"
    proxy.reload(config.replace("user b on", "user d on"))
    proxy.wait_log("users were reloaded, which discards the changes of ACL SETUSER and ACL DELUSER")
    assert b.receive_all() == c.receive_all() == b"", "their users are gone"
    assert a.command("PING") == no_command("ping") and a.value("GET", "x") is None
    assert admin.value("ACL", "USERS") == [b"a", b"d", b"default"]


def test_the_file_of_a_server(kvferry, redis_server, redis_wire, tmp_path):
    """A server writes it, kvferry reads it as it is, changes it, and the server reads that."""
    file = tmp_path / "users.acl"
    file.write_text("")
    server = redis_server("--aclfile", file)
    direct = server.client()
    for name, rules in {"app": ["on", ">pw", "~app:*", "+@all", "-@dangerous", "-@scripting"], "old": ["on", "+select|0", "~*", "+get", "(%R~x +mget)"]}.items():
        assert direct.value("ACL", "SETUSER", name, *rules) == b"OK"
    assert direct.value("ACL", "SAVE") == b"OK"
    proxy = kvferry(with_users(redis_pool(server), acl_file=file))
    port = proxy.port()
    client = redis_wire(port)

    def lines(one):
        return [sorted(line.split()) for line in one.value("ACL", "LIST")]
    assert lines(client) == lines(direct)
    app = redis_wire(port, "app", "pw")
    assert app.value("SET", "app:1", "x") == b"OK" and app.command("SET", "b", "x") == NO_KEY
    assert client.value("ACL", "SETUSER", "new", "on", ">pw", "~n*", "+get") == b"OK"
    assert client.value("ACL", "SAVE") == b"OK"
    assert direct.value("ACL", "LOAD") == b"OK" and lines(client) == lines(direct)
    good = file.read_text()
    file.write_text(good + "user app on\nuser x +gett\n")
    count = good.count("\n")
    error = client.value("ACL", "LOAD")
    assert isinstance(error, ReplyError)
    assert str(error) == ("ERR kvferry: %s:%d: user 'app' is defined twice; %s:%d: user 'x': unknown command 'gett'; did you mean 'get'?; "
                          "the users are unchanged" % (file, count + 1, file, count + 2))
    file.write_text("user default on nopass ~* &* +@all\n")
    client.send(request("ACL", "LOAD") + request("ACL", "USERS"))
    assert client.receive_reply() == b"+OK\r\n" and value_of(client.receive_reply()) == [b"default"]
    assert app.receive_all() == b""


def test_without_a_file_of_users(port, peer, redis_wire):
    client, direct = redis_wire(port), peer.client()
    for word in ("LOAD", "SAVE"):
        sentence = re.match(r"[^.]*\.", str(direct.value("ACL", word)))[0]
        assert str(client.value("ACL", word)).startswith(sentence)
    client.expect_in_step()


# What kvferry adds.


def test_roles_pools_and_limits(kvferry, redis_server, redis_wire):
    first, second = redis_server(), redis_server()
    port = kvferry(with_users(redis_pool(first) + redis_pool(second, name="copies"),
                              "user reader on >pw allkeys allchannels +@all role=read", "user writer on >pw allkeys +@all role=write",
                              "user guest on >pw allkeys +@all pool=copies", "user slow on >pw allkeys +@all rps=5 max_clients=2")).port("main")
    reader, writer, guest = (redis_wire(port, name, "pw") for name in ("reader", "writer", "guest"))
    assert writer.value("SET", "a", "main") == b"OK" and writer.command("KEYS", "*") == no_command("keys")
    assert reader.value("GET", "a") == b"main" and reader.command("SET", "a", "x") == no_command("set")
    assert reader.command("EVAL", "return 1", 0) == no_command("eval")
    assert guest.value("GET", "a") is None and guest.value("SET", "b", "copy") == b"OK"
    assert guest.value("DBSIZE") == 1 and second.client().value("GET", "b") == b"copy"
    big = b"v" * 300_000
    assert guest.value("SET", "big", big) == b"OK" and second.client().value("STRLEN", "big") == len(big)
    guest.send(b"".join(request(*words) for words in (["MULTI"], ["SET", "c", "1"], ["EXEC"])))
    assert [guest.receive_reply() for _ in range(3)] == [b"+OK\r\n", b"+QUEUED\r\n", b"*1\r\n+OK\r\n"]
    assert second.client().value("EXISTS", "c") == 1
    slow, other = redis_wire(port, "slow", "pw"), redis_wire(port, "slow", "pw")
    assert redis_wire(port).command("AUTH", "slow", "pw") == b"-ERR max number of clients reached\r\n"
    slow.send(request("GET", "a") * 5)
    other.send(request("GET", "a") * 5)
    replies = [client.receive_reply() for client in (slow, other) for _ in range(5)]
    assert 5 <= replies.count(b"$4\r\nmain\r\n") <= 6
    assert replies.count(b"-OVERLOAD kvferry: rate limit of user slow\r\n") >= 4


def test_a_listener_allows_and_denies(kvferry, redis_server, redis_wire):
    text = redis_pool(redis_server(), allow="[keys]", deny='["@blocking", eval]')
    port = kvferry(with_users(text, "user default on nopass allkeys allchannels +@all role=write")).port()
    client = redis_wire(port)
    assert client.value("SET", "a", "1") == b"OK" and client.value("KEYS", "*") == [b"a"]
    assert client.command("EVAL", "return 1", 0) == no_command("eval")
    assert client.command("BLPOP", "a", 1) == no_command("blpop")
    assert client.command("FLUSHALL") == no_command("flushall")


def test_the_embedded_store_has_users_too(kvferry, redis_wire):
    text = store().replace("listen: 127.0.0.1:0", "listen: {address: 127.0.0.1:0, protocol: redis}")
    proxy = kvferry(with_users(text, "user default off", "user app on >pw ~a* +@all"))
    port = wait_for(proxy.listeners, 5, "it listens")[0][1]
    client = redis_wire(port, "app", "pw")
    assert client.value("SET", "a", "1") == b"OK" and client.command("GET", "b") == NO_KEY
    assert redis_wire(port).command("GET", "a") == b"-NOAUTH Authentication required.\r\n"


def test_denied_clients_do_not_block_others(port, redis_wire):
    """Many denials at once: each of them locks the log, and other clients are still served."""
    admin = redis_wire(port)
    assert admin.value("ACL", "SETUSER", "bob", "on", ">pw", "+get", "~a") == b"OK"
    stop, batches = threading.Event(), []

    def deny():
        with RedisWire(port, "bob", "pw") as client:
            while not stop.is_set():
                client.send(request("GET", "b") * 100)
                for _ in range(100):
                    assert client.receive_reply() == NO_KEY
                batches.append(1)
    threads = [threading.Thread(target=deny) for _ in range(3)]
    for thread in threads:
        thread.start()
    try:
        echoes = 0
        while (echoes < 50 or len(batches) < 50) and all(thread.is_alive() for thread in threads):
            assert admin.value("ECHO", "x") == b"x"
            echoes += 1
    finally:
        stop.set()
        for thread in threads:
            thread.join()


def test_the_example(kvferry, redis_server, redis_wire):
    """examples/redis_users.yml as it is, but for places."""
    servers = [redis_server() for _ in range(4)]
    text = (kvferry_support.ROOT / "examples" / "redis_users.yml").read_text()
    for old, new in [("127.0.0.1:%d" % (6379 + index), server.address) for index, server in enumerate(servers)] + \
                    [("127.0.0.1:%d" % number, "127.0.0.1:0") for number in (22123, 22124)]:
        assert old in text
        text = text.replace(old, new)
    proxy = kvferry(text)
    ports = dict(wait_for(lambda: len(proxy.listeners()) == 2 and proxy.listeners(), 5, "both listen"))
    shop, report, ops = (redis_wire(ports["shop"], name, name + "-secret") for name in ("shop", "report", "ops"))
    assert shop.value("SET", "shop:1", "x") == b"OK" and shop.command("SET", "other", "x") == NO_KEY
    assert shop.command("EVAL", "return 1", 0) == no_command("eval") and shop.command("KEYS", "*") == no_command("keys")
    assert ops.value("KEYS", "*") == [b"shop:1"]
    assert report.value("GET", "shop:1") is None, "it reads the copies"
    copies = redis_wire(ports["copies"], "ops", "ops-secret")
    assert copies.value("GET", "shop:1") is None and copies.command("SET", "a", "1") == no_command("set")
    with socket.create_connection(("127.0.0.1", ports["shop"])) as stranger:
        stranger.sendall(request("GET", "shop:1"))
        assert stranger.recv(100) == b"-NOAUTH Authentication required.\r\n"
