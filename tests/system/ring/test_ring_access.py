"""A ring over Redis servers applies its users' rules inside scripts, on all nodes alike."""

import hashlib

import pytest

from support.converging_ring import ConvergingRing
from support.durable import pipeline
from support.redis import ReplyError

USERS = ["user default on nopass ~* &* +@all",
         "user shop on >x ~shop:* %R~prices %W~log ~a[b-d]?\\* &shop:* +@all -append (~other +strlen)",
         "user report on >x ~* &* +@read +eval",
         "user trusted on >x ~shop:* +@all scripts=trusted"]
CALL = "return redis.call(unpack(ARGV))"
REFUSAL = "The user executing the script can't"
CALLS = """GET shop:a; GET private; get prices; SET prices 1; SET log 1; SET log 1 GET; GET log; EXISTS log; APPEND shop:a 1;
STRLEN other; GET other; MGET shop:a prices; MGET shop:a private; MSET shop:a private shop:b 1; MSET shop:a 1 private 1;
RENAME shop:a private; COPY prices shop:c; COPY shop:a prices; DEL shop:x private; GET acx*; GET aex*; GET acxy;
ZUNIONSTORE shop:z 1 shop:y WEIGHTS 2; ZUNIONSTORE shop:z 2 shop:y private; ZUNIONSTORE private 1 shop:y;
LMPOP 2 shop:l private LEFT;
XREAD COUNT 1 STREAMS shop:s 0; XREAD STREAMS shop:s private 0 0; XREADGROUP GROUP streams c STREAMS private 0;
SORT shop:l STORE shop:m; SORT shop:l STORE shop:m STORE private; SORT shop:l BY nosort; SORT shop:l BY p*; SORT shop:l GET p*;
GEORADIUS shop:g 0 0 1 m STORE shop:h; GEORADIUS shop:g 0 0 1 m STOREDIST private; OBJECT ENCODING shop:a;
OBJECT ENCODING private; BITOP AND shop:b shop:a private; PUBLISH shop:news 1; PUBLISH news 1; SPUBLISH news 1; PING"""


class RingWithUsers(ConvergingRing):
    def config(self, node, **more) -> str:
        return super().config(node, **more) + "  users:\n" + "".join("  - '%s'\n" % user for user in USERS)

    def logged_in(self, node, user: str):
        client = self.client(node)
        assert client.value("AUTH", user, "x") == b"OK"
        return client


@pytest.fixture(name="ring", scope="module")
def fixture_ring(tmp_path_factory, io):
    with RingWithUsers(tmp_path_factory.mktemp("ring"), io) as ring:
        assert ring.client(ring.wait_serving().nodes[0]).value("MSET", "private", "kept", "prices", 5) == b"OK"
        yield ring


def test_a_script_may_call_what_its_user_may_send(ring):
    for node in ring.nodes:
        client = ring.logged_in(node, "shop")
        for words in map(str.split, CALLS.split(";")):
            direct = str(client.value(*words))
            is_denied = direct.startswith("NOPERM") or "ACL permissions" in direct
            assert (REFUSAL in str(client.value("EVAL", CALL, 1, "shop:a", *words))) == is_denied, (words, direct)
    assert ring.client(ring.nodes[0]).value("GET", "private") == b"kept"


def test_every_way_to_run_a_script_is_checked(ring):
    digest = hashlib.sha1(CALL.encode()).hexdigest()
    for node in ring.nodes:
        client = ring.logged_in(node, "shop")
        assert client.value("SCRIPT", "LOAD", CALL) == digest.encode()
        for head in (["EVAL", CALL], ["EVAL_RO", CALL], ["EVALSHA", digest], ["EVALSHA_RO", digest], ["EVAL", "#!lua\n" + CALL]):
            assert client.value(*head, 1, "shop:a", "GET", "prices") == b"5"
            assert REFUSAL in str(client.value(*head, 1, "shop:a", "GET", "private"))
            reads = [[*head, 1, "shop:a", "GET", key] for key in ("private", "prices")]
            replies = pipeline(client, [["MULTI"], *reads, ["EXEC"]])
            assert REFUSAL in str(replies[-1][0]) and replies[-1][1] == b"5"
        assert "NOSCRIPT" in str(client.value("EVALSHA", "0" * 40, 0))
        assert "scripts=trusted" in str(client.value("FCALL", "name", 1, "shop:a"))
        assert REFUSAL in str(ring.logged_in(node, "report").value("EVAL", CALL, 1, "private", "DEL", "private"))
        assert ring.logged_in(node, "trusted").value("EVAL", CALL, 1, "shop:a", "GET", "private") == b"kept"


@pytest.mark.parametrize("api", [
    "redis", "server", "_G.redis", "getfenv(0).redis", "getfenv(redis.call).redis", "loadstring('return redis')()",
    "getmetatable(redis).__index", "(function() rawset(redis, 'call', nil) return redis end)()",
    "(function() redis.call = nil return redis end)()"])
def test_a_script_cannot_reach_the_unchecked_functions(ring, api):
    client = ring.logged_in(ring.nodes[0], "shop")
    for function in ("call", "pcall"):
        assert isinstance(client.value("EVAL", "local api = %s return api.%s('GET', 'private')" % (api, function), 0), ReplyError)


def test_a_checked_script_behaves_as_an_unchecked_one(ring):
    script = """redis.call('SET', KEYS[1], 2)
                return {#KEYS, #ARGV, ARGV[#ARGV], redis.call('INCRBY', KEYS[1], 3), redis.sha1hex('')}"""
    owner, client = ring.client(ring.nodes[0]), ring.logged_in(ring.nodes[1], "shop")
    assert client.value("EVAL", script + " ", 1, "shop:n", "last") == owner.value("EVAL", script, 1, "shop:n", "last")
    assert client.value("EVALSHA", hashlib.sha1(script.encode() + b" ").hexdigest(), 1, "shop:n", "last")[3] == 5
    assert "user_script:2" in str(client.value("EVAL", "local x = 1\nerror('mine')", 0))
    assert ring.wait_equal()["shop:n"][0] == b"5"


def test_a_node_refuses_to_change_only_its_own_users(ring):
    client = ring.client(ring.nodes[0])
    for words in (["DELUSER", "report"], ["SETUSER", "report", "off"], ["LOAD"]):
        assert "shared.yml" in str(client.value("ACL", *words))
    assert b"report" in client.value("ACL", "USERS") and ring.logged_in(ring.nodes[0], "report")


def test_after_selecting_the_database_of_the_versions_no_command_uses_database_0(ring):
    client = ring.client(ring.nodes[0])
    assert isinstance(client.value("SELECT", 15), ReplyError)
    assert all("SELECT was refused" in str(client.value(*words)) for words in (["GET", "private"], ["SET", "private", 1]))
    assert client.value("SELECT", 0) == b"OK" and client.value("GET", "private") == b"kept"
