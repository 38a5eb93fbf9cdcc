"""Scripts and functions over pools of real Redis servers: EVALSHA finds its script everywhere, whoever has loaded it and whatever servers
forget; functions reach all servers; a script that hangs can be killed."""

import hashlib
import threading

import pytest

from support.kvferry import one_worker, pool
from support.ports import free_port
from support.process import wait_for
from support.redis import ReplyError, RedisWire, bulk, request, value_of

ANSWER_SECONDS = 20.0
BODY = "redis.call('SET', KEYS[1], ARGV[1]); return ARGV[1]"
SHA = hashlib.sha1(BODY.encode()).hexdigest()
NAMES = [hashlib.md5(b"%d" % number).hexdigest() for number in range(40)]
NO_SCRIPT = b"-NOSCRIPT No matching script. Please use EVAL.\r\n"
LIBRARY = "#!lua name=%s\nredis.register_function('%s', function(keys, args) return '%s' end)"


@pytest.fixture
def two(redis_server):
    return [redis_server(), redis_server()]


def config(servers, **keys) -> str:
    return pool("main", [server.port for server in servers], protocol="redis", **keys)


@pytest.fixture
def port(kvferry, two):
    return kvferry(config(two)).port()


def forget(servers):
    """What another client may do past the proxy."""
    for server in servers:
        with server.client() as direct:
            assert direct.value("SCRIPT", "FLUSH") == b"OK"


def expect_all(client, sha=SHA):
    """A pipeline of scripts for keys of all servers, each with a read behind it that sees its write."""
    client.send(b"".join(request("EVALSHA", sha, 1, name, "v" + name) + request("GET", name) for name in NAMES))
    for name in NAMES:
        client.expect(bulk(b"v" + name.encode()) * 2)


@pytest.mark.parametrize("version", [2, 3])
def test_a_script_that_one_client_has_sent_is_there_for_all(port, two, redis_wire, version):
    client = redis_wire(port, version=version)
    assert client.command("EVALSHA", SHA, 1, "k", "v") == NO_SCRIPT
    assert client.value("EVAL", BODY, 1, "k", "v") == b"v"
    expect_all(redis_wire(port, version=version))
    assert client.value("SCRIPT", "EXISTS", SHA, "0" * 40) == [1, 0]
    client.expect_in_step()


def test_servers_that_were_started_anew_get_it_again(kvferry, two, redis_wire):
    client = redis_wire(kvferry(config(two, backoff_max="100ms")).port(), seconds=ANSWER_SECONDS)
    assert client.value("SCRIPT", "LOAD", BODY) == SHA.encode()
    expect_all(client)
    for server in two:
        server.restart()
    wait_for(lambda: all(client.value("SET", name, "x") == b"OK" for name in NAMES), 10, "both are back")
    expect_all(client)


def test_servers_that_were_told_to_forget_get_it_again(port, two, redis_wire):
    client = redis_wire(port)
    client.value("SCRIPT", "LOAD", BODY)
    expect_all(client)
    forget(two)
    for name in NAMES:
        assert client.value("EVALSHA", SHA, 1, name, "one by one") == b"one by one"
    forget(two)
    client.send(b"".join(request("EVALSHA", SHA, 1, name, name) for name in NAMES))
    for name in NAMES:
        client.expect(bulk(name.encode()))
    client.expect_in_step()


def test_what_runs_behind_a_missing_script_never_overtakes_it(port, two, redis_wire):
    """A server answers NOSCRIPT in the middle of a pipeline: the client hears it, or the script runs where it was sent."""
    client = redis_wire(port)
    client.value("SCRIPT", "LOAD", BODY)
    expect_all(client)
    for _ in range(20):
        for name in NAMES:
            client.value("SET", name, "before")
        forget(two)
        client.send(b"".join(request("EVALSHA", SHA, 1, name, "after") + request("GET", name) for name in NAMES))
        for _ in NAMES:
            replies = client.receive_reply(), client.receive_reply()
            assert replies in ((bulk(b"after"), bulk(b"after")), (NO_SCRIPT, bulk(b"before"))), replies
    client.expect_in_step()


def test_flushed_through_the_proxy_it_is_gone(port, redis_wire):
    client = redis_wire(port)
    client.value("SCRIPT", "LOAD", BODY)
    assert client.value("EVALSHA", SHA, 1, "k", "v") == b"v"
    assert client.value("SCRIPT", "FLUSH") == b"OK"
    assert client.command("EVALSHA", SHA, 1, "k", "v") == NO_SCRIPT
    assert client.value("SCRIPT", "EXISTS", SHA) == [0]


def test_a_script_with_an_error_is_told_in_the_words_of_the_server(port, two, redis_wire):
    client, direct = redis_wire(port), two[0].client()
    assert client.command("SCRIPT", "LOAD", "x x") == direct.command("SCRIPT", "LOAD", "x x")
    assert client.value("EVAL", "return redis.error_reply('MINE x')", 1, "k") != b""
    wrong = hashlib.sha1(b"x x").hexdigest()
    assert client.command("EVALSHA", wrong, 1, "k") == NO_SCRIPT


def test_in_a_transaction(port, two, redis_wire):
    client = redis_wire(port)
    client.value("SCRIPT", "LOAD", BODY)
    forget(two)
    client.send(b"".join(request(*words) for words in [
        ("MULTI",), ("SET", "k", "1"), ("EVALSHA", SHA, 1, "k", "2"), ("EVALSHA", SHA, 1, "k", "3"), ("GET", "k"), ("EXEC",)]))
    client.expect(b"+OK\r\n" + b"+QUEUED\r\n" * 4)
    assert value_of(client.receive_reply()) == [b"OK", b"2", b"3", b"3"]
    client.send(request("MULTI") + request("EVALSHA", "1" * 40, 1, "k") + request("EXEC"))
    client.expect(b"+OK\r\n+QUEUED\r\n")
    assert str(value_of(client.receive_reply())[0]).startswith("NOSCRIPT ")


def test_many_clients_and_workers_share_what_is_known(kvferry, two):
    port = kvferry("kvferry:\n  workers: 3\n" + config(two)).port()
    with RedisWire(port) as first:
        first.value("EVAL", BODY, 1, "k", "v")
    wrong = []

    def run(number: int):
        with RedisWire(port, seconds=ANSWER_SECONDS) as client:
            for count in range(200):
                name = NAMES[(number + count) % len(NAMES)]
                text = "%d.%d" % (number, count)
                client.send(request("EVALSHA", SHA, 1, name, text) + request("ECHO", text))
                got = client.receive_reply(), client.receive_reply()
                if got != (bulk(text.encode()),) * 2:
                    wrong.append(got)
    threads = [threading.Thread(target=run, args=(number,)) for number in range(12)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert not wrong, wrong[:3]


def test_large_arguments(port, two, redis_wire):
    client = redis_wire(port, seconds=ANSWER_SECONDS)
    client.value("SCRIPT", "LOAD", BODY)
    forget(two)
    for size in (70_000, 3_000_000):
        data = b"x" * size
        for name in NAMES[:4]:
            assert client.value("EVALSHA", SHA, 1, name, data) == data
    client.expect_in_step()


@pytest.mark.parametrize("rule", ["first", "any", "all", "refuse", "default"])
def test_scripts_without_keys(kvferry, two, redis_wire, rule):
    client = redis_wire(kvferry(one_worker(config(two, **({} if rule == "default" else {"keyless_scripts": rule})))).port())
    for server in two:
        server.client().value("SET", "me", server.port)
    who = "return redis.call('GET', 'me')"
    ports = [str(server.port).encode() for server in two]
    answers = [client.value("EVAL", who, 0) for _ in range(4)]
    if rule in ("refuse", "default"):
        assert {str(answer) for answer in answers} == {
            "ERR kvferry: a script without keys is refused by the proxy, because it would see only one shard; "
            "declare its keys, or set keyless_scripts in the pool (pool main)"}
    else:
        assert answers == (ports * 2 if rule == "any" else [ports[0]] * 4)
    client.value("EVAL", "return redis.call('SET', 'seen', '1')", 0)
    seen = [server.client().value("EXISTS", "seen") for server in two]
    assert sum(seen) == {"first": 1, "any": 1, "all": 2, "refuse": 0, "default": 0}[rule]


@pytest.mark.parametrize("in_transaction", [False, True])
@pytest.mark.parametrize("servers", [1, 2])
def test_no_form_of_a_script_without_keys_runs_on_a_part_of_the_keys(kvferry, two, redis_wire, servers, in_transaction):
    client = redis_wire(kvferry(config(two[:servers])).port())
    sha = client.value("SCRIPT", "LOAD", "return 'hello'")
    assert client.value("FUNCTION", "LOAD", LIBRARY % ("lib", "hi", "hello")) == b"lib"
    for call in (("EVAL", "return 'hello'"), ("EVAL_RO", "return 'hello'"), ("EVALSHA", sha), ("EVALSHA_RO", sha), ("FCALL", "hi")):
        commands = [("MULTI",), (*call, 0), ("EXEC",)] if in_transaction else [(*call, 0)]
        replies = b"".join(client.command(*command) for command in commands)
        assert (b"hello" in replies, b"without keys is refused" in replies) == (servers == 1, servers == 2), call


def test_functions_are_on_all_servers(port, two, redis_wire):
    client = redis_wire(port)
    assert client.value("FUNCTION", "LOAD", LIBRARY % ("lib", "hi", "hello")) == b"lib"
    assert [client.value("FCALL", "hi", 1, name) for name in NAMES] == [b"hello"] * len(NAMES)
    # All servers say the same: so does the proxy.
    error = client.command("FUNCTION", "LOAD", LIBRARY % ("lib", "hi", "hello"))
    assert error == two[0].client().command("FUNCTION", "LOAD", LIBRARY % ("lib", "hi", "hello"))
    assert client.value("FUNCTION", "LIST")[0][1] == b"lib"
    dump = client.value("FUNCTION", "DUMP")
    assert client.value("FUNCTION", "DELETE", "lib") == b"OK"
    assert client.command("FCALL", "hi", 1, "k") == b"-ERR Function not found\r\n"
    assert client.value("FUNCTION", "RESTORE", dump) == b"OK"
    assert [client.value("FCALL_RO", "hi", 1, name) for name in NAMES[:4]] != []
    assert client.value("FUNCTION", "STATS")[0] == b"running_script"
    assert client.value("FUNCTION", "FLUSH") == b"OK"
    assert client.value("FUNCTION", "LIST") == []
    two[0].client().value("FUNCTION", "LOAD", LIBRARY % ("lib", "hi", "hello"))
    assert str(client.value("FUNCTION", "DELETE", "lib")).startswith(
        "PARTIAL kvferry: FUNCTION DELETE finished on 1 of 2 shards (0 counted); first failure: ERR Library not found")


def is_busy(server) -> bool:
    with server.client(seconds=ANSWER_SECONDS) as direct:
        return direct.command("GET", "k").startswith(b"-BUSY ")


def test_a_script_that_hangs_is_killed(kvferry, redis_server, redis_wire):
    servers = [redis_server("--busy-reply-threshold", "100") for _ in range(2)]
    for count in (1, 2):
        port = kvferry(one_worker(config(servers[:count], timeout="10s"))).port()
        client = redis_wire(port, seconds=ANSWER_SECONDS)
        assert client.command("SCRIPT", "KILL").startswith(b"-NOTBUSY ")
        client.send(request("EVAL", "while true do end", 1, "k"))
        wait_for(lambda: any(is_busy(server) for server in servers), ANSWER_SECONDS, "the script has passed the threshold")
        # It comes over the worker's only connections: a server reads nothing behind the script on that of the script.
        other = redis_wire(port, seconds=ANSWER_SECONDS)
        assert other.value("SCRIPT", "KILL") == b"OK"
        assert b"Script killed by user" in client.receive_reply()
        client.expect_in_step()


def test_a_server_that_joins_gets_the_functions(kvferry, two, redis_server, redis_wire):
    keys = {"port": free_port(), "sync_functions": True, "cache": True}
    proxy = kvferry(config(two, **keys), ports=[keys["port"]])
    client = redis_wire(keys["port"])
    client.value("FUNCTION", "LOAD", LIBRARY % ("lib", "hi", "hello"))
    third = redis_server()
    proxy.reload(config([*two, third], **keys))
    with third.client() as direct:
        wait_for(lambda: direct.value("FCALL", "hi", 0) == b"hello", 10, "the third has the function")
    two[0].restart()
    with two[0].client() as direct:
        assert isinstance(direct.value("FCALL", "hi", 0), ReplyError)
        # Somebody has to need it, or ten seconds to pass.
        wait_for(lambda: [client.command("GET", name) for name in NAMES] and direct.value("FCALL", "hi", 0) == b"hello", 15,
                 "the first has it again")


@pytest.mark.parametrize("mode", ["buffered", "session"])
def test_a_script_that_a_transaction_has_sent_is_known_on_every_server(kvferry, two, redis_wire, mode):
    """ioredis sends the text once for each connection, and does not notice NOSCRIPT inside a transaction."""
    client = redis_wire(kvferry(config(two, transactions=mode)).port())
    for number, name in enumerate(NAMES):
        script = ("EVALSHA", SHA) if number else ("EVAL", BODY)
        assert [client.value("MULTI"), client.value(*script, 1, name, "v"), client.value("EXEC")] == [b"OK", b"QUEUED", [b"v"]]
