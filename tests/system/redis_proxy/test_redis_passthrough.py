"""Clients whose servers judge who they are (`auth_mode: passthrough`), beside two redis-servers with users."""


import pytest

from support.kvferry import one_worker, pool
from support.process import wait_for, wait_idle
from support.redis import RedisWire, ReplyError, request, value_of

USERS = ("--user", "ann", "on", ">secret-ann", "~a*", "~{*", "&a*", "+@all", "-flushall",
         "--user", "bob", "on", ">secret-bob", "~*", "&*", "+@all")
NO_AUTH = b"-NOAUTH Authentication required.\r\n"
WRONG = b"-WRONGPASS invalid username-password pair or user is disabled.\r\n"


def start(kvferry, servers, **keys):
    keys = {"protocol": "redis", "auth_mode": "passthrough", "redis_auth": "main", "hash_tag": '"{}"', **keys}
    return kvferry(one_worker(pool("main", [server.port for server in servers], **keys)))


@pytest.fixture(name="servers")
def fixture_servers(redis_server):
    return [redis_server("--requirepass", "main", *USERS) for _ in range(2)]


def test_servers_judge(kvferry, servers):
    """Each answer to a login, and each refusal, is the server's own."""
    proxy = start(kvferry, servers)
    client, direct = RedisWire(proxy.port("main")), RedisWire(servers[0].port)
    for words in (("GET", "a"), ("CLIENT", "LIST"), ("HELLO", 3), ("AUTH", "wrong"), ("AUTH", "ann", "wrong"), ("AUTH", "nobody", "x"),
                  ("AUTH", "a", "b", "c"), ("AUTH", "ann", "secret-ann"), ("ACL", "WHOAMI"), ("SET", "a", 1), ("GET", "a"),
                  ("SET", "b", 1), ("FLUSHALL",), ("SUBSCRIBE", "b"), ("HELLO", 3, "AUTH", "bob", "wrong"), ("AUTH", "main"),
                  ("ACL", "WHOAMI"), ("SET", "b", 1), ("RESET",), ("GET", "a")):
        assert client.command(*words) == direct.command(*words), words
    hello = client.value("HELLO", 3, "AUTH", "bob", "secret-bob", "SETNAME", "x")
    assert hello[b"proto"] == 3
    assert client.value("SET", "b", 2) == b"OK"
    assert client.value("CLIENT", "GETNAME") == b"x"
    assert b"user=bob" in client.value("CLIENT", "INFO")
    for secret in ("secret-ann", "secret-bob", "wrong"):
        assert secret not in proxy.log()


def test_what_clients_do_is_done_as_their_user(kvferry, servers):
    """Several keys, transactions, scripts, watched keys, waiting and messages, each on connections of the user."""
    proxy = start(kvferry, servers)
    ann, bob = RedisWire(proxy.port("main"), "ann", "secret-ann"), RedisWire(proxy.port("main"), "bob", "secret-bob")
    keys = ["a%d" % number for number in range(20)]
    assert ann.value("MSET", *[word for key in keys for word in (key, key)]) == b"OK"
    assert ann.value("MGET", *keys) == [key.encode() for key in keys]
    assert "NOPERM" in str(ann.value("MGET", "a1", *["b%d" % number for number in range(9)]))
    assert bob.value("DEL", *keys) == 20
    for client, answer in ((ann, "NOPERM"), (bob, "OK")):
        client.send(request("MULTI") + request("SET", "b", 1) + request("EXEC"))
        replies = [client.receive_reply() for _ in range(3)]
        assert answer in str(value_of(replies[2])), replies
    sha = bob.value("SCRIPT", "LOAD", "return redis.call('GET', KEYS[1])").decode()
    for number in range(10):
        assert bob.value("EVALSHA", sha, 1, "b%d" % number) is None
    assert isinstance(ann.value("EVALSHA", sha, 1, "b"), ReplyError)
    ann.value("WATCH", "a1")
    bob.value("SET", "a1", 2)
    ann.send(request("MULTI") + request("SET", "a1", 3) + request("EXEC"))
    assert [ann.receive_reply() for _ in range(3)][2] == b"*-1\r\n"
    ann.send(request("BLPOP", "a-list", 0))
    wait_idle(proxy, *servers)
    assert bob.value("RPUSH", "a-list", "x") == 1
    assert value_of(ann.receive_reply()) == [b"a-list", b"x"]
    ann.ask(request("SUBSCRIBE", "a-news"), b"*3\r\n$9\r\nsubscribe\r\n$6\r\na-news\r\n:1\r\n")
    assert bob.value("PUBLISH", "a-news", "hi") == 1
    assert value_of(ann.receive_reply()) == [b"message", b"a-news", b"hi"]


def test_a_password_that_changes(kvferry, servers):
    """Connections stay as they are at a server; who needs a new one is closed, and logs in with the new password."""
    proxy = start(kvferry, servers[:1])
    client = RedisWire(proxy.port("main"), "ann", "secret-ann")
    assert client.value("SET", "a", 1) == b"OK"
    admin = servers[0].client("main")
    assert admin.value("ACL", "SETUSER", "ann", "resetpass", ">new") == b"OK"
    assert client.value("GET", "a") == b"1"
    assert RedisWire(proxy.port("main")).command("AUTH", "ann", "secret-ann") == WRONG
    assert admin.value("CLIENT", "KILL", "USER", "ann") >= 1
    replies = []
    for _ in range(3):
        client.send(request("GET", "a"))
        try:
            replies.append(client.receive_reply())
        except (ConnectionError, EOFError, AssertionError):
            break
    assert replies and replies[-1] == NO_AUTH, replies
    assert RedisWire(proxy.port("main"), "ann", "new").value("GET", "a") == b"1"
    assert admin.value("PING") == b"PONG"
    assert "backend ejected" not in proxy.log()


def test_more_users_than_may_have_connections(kvferry, servers):
    """Those that were not used for the longest make place, and come back unnoticed."""
    proxy = start(kvferry, servers[:1], max_user_lanes=3)
    admin = servers[0].client("main")
    clients = []
    for number in range(12):
        admin.value("ACL", "SETUSER", "u%d" % number, "on", ">pw", "~*", "+@all")
        clients.append(RedisWire(proxy.port("main"), "u%d" % number, "pw"))
    for turn in range(3):
        for number, client in enumerate(clients):
            assert client.value("SET", "k%d" % number, turn) == b"OK"
    users = [line for line in admin.value("CLIENT", "LIST").decode().splitlines() if " user=u" in line]
    assert len(users) <= 4, users  # Three, and the connection that asks about logins.


def test_servers_without_passwords(kvferry, redis_server):
    """Nobody has to log in then, and a server that is gone is told of."""
    server = redis_server()
    proxy = start(kvferry, [server], redis_auth="none-needed")
    client = RedisWire(proxy.port("main"))
    assert client.value("SET", "a", "x" * 200000) == b"OK"
    assert client.command("AUTH", "pw") == RedisWire(server.port).command("AUTH", "pw")
    assert client.value("STRLEN", "a") == 200000
    server.kill()

    def is_told():
        late = RedisWire(proxy.port("main"))
        return b"kvferry: " in late.command("GET", "a")
    wait_for(is_told, 5, "clients hear that there is no server")
    server.start()
    wait_for(lambda: RedisWire(proxy.port("main")).command("GET", "a") == b"$-1\r\n", 10, "the server is used again")
