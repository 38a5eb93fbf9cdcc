"""What operators of Redis see and steer: SLOWLOG, MONITOR, LATENCY, INFO, CONFIG, CLIENT, KVFERRY, beside those of a server."""

import re
import subprocess
import time

import pytest
import redis

from support.kvferry import pool, store
from support.process import wait_for, wait_idle
from support.redis import ReplyError, request

CLIENTS = 12  # Enough to be on several workers.
TWO_WORKERS = "kvferry:\n  workers: 2\n"
SLOW = "local t=redis.call('time') local a=t[1]*1000000+t[2] repeat local u=redis.call('time') until u[1]*1000000+u[2]-a>30000 return 1"


@pytest.fixture(name="servers")
def fixture_servers(redis_server):
    return [redis_server(), redis_server()]


@pytest.fixture(name="ports", params=["pool", "store"])
def fixture_ports(request, kvferry, redis_server):
    """Of kvferry with two workers, and of a server to compare with."""
    server = redis_server()
    config = store() if request.param == "store" else pool("main", [redis_server().port, redis_server().port], protocol="redis", timeout=30000)
    return kvferry(TWO_WORKERS + config).port(), server.port


@pytest.fixture(name="proxy")
def fixture_proxy(kvferry, servers):
    return kvferry(TWO_WORKERS + pool("main", [server.port for server in servers], protocol="redis", timeout=30000))


# Whatever is wrong with a request is told in a server's words, and what is empty is empty in the same way.
EQUAL = [
    ("SLOWLOG", "GET", "-2"), ("SLOWLOG", "GET", "x"), ("SLOWLOG", "GET", "1", "2"), ("SLOWLOG", "GET", "0"), ("SLOWLOG", "LEN", "1"),
    ("SLOWLOG", "RESET"), ("SLOWLOG",), ("SLOWLOG", "foo"), ("LATENCY", "LATEST"), ("LATENCY", "HISTORY", "command"),
    ("LATENCY", "GRAPH", "command"), ("LATENCY", "RESET"), ("LATENCY", "RESET", "a", "b"), ("LATENCY", "foo"), ("LATENCY", "HISTORY"),
    ("LATENCY", "HISTOGRAM", "nosuch"), ("CONFIG", "GET"), ("CONFIG", "GET", "nosuch"), ("CONFIG", "GET", "save"), ("CONFIG", "GET", "appendonly"),
    ("CONFIG", "GET", "slowlog-log-slower-than"), ("CONFIG", "SET", "nosuch", "1"), ("CONFIG", "SET", "a"), ("CONFIG", "SET", "maxclients", "x"),
    ("CONFIG", "SET", "maxclients", "-1"), ("CONFIG", "SET", "slowlog-log-slower-than", "x"), ("CONFIG", "SET", "databases", "5"),
    ("CONFIG", "SET", "loglevel", "x"), ("CONFIG", "SET", "maxclients", "1000", "timeout"), ("CONFIG", "SET", "loglevel", "notice", "loglevel", "debug"),
    ("CONFIG", "SET", "slowlog-max-len", "100", "nosuch", "1"), ("CONFIG", "SET", "slowlog-max-len", "100"), ("CONFIG", "GET", "slowlog-max-len"),
    ("CONFIG", "RESETSTAT"), ("CLIENT", "PAUSE"), ("CLIENT", "PAUSE", "x"), ("CLIENT", "PAUSE", "-1"), ("CLIENT", "PAUSE", "1", "foo"),
    ("CLIENT", "PAUSE", "1", "WRITE"), ("CLIENT", "UNPAUSE"), ("CLIENT", "UNPAUSE", "x"), ("CLIENT", "NO-EVICT", "x"), ("CLIENT", "NO-EVICT", "on"),
    ("CLIENT", "TRACKING", "off"), ("CLIENT", "TRACKINGINFO"), ("CLIENT", "GETREDIR"), ("CLIENT", "TRACKING", "foo"), ("CLIENT", "CACHING", "yes"),
    ("CLIENT", "TRACKING", "on", "prefix", "a"), ("CLIENT", "TRACKING", "on", "optin", "optout"), ("CLIENT", "LIST", "TYPE", "foo"),
    ("CLIENT", "LIST", "ID", "1", "x"), ("CLIENT", "LIST", "ID"), ("CLIENT", "LIST", "TYPE", "replica"), ("CLIENT", "REPLY", "foo"), ("ROLE",),
    ("CLUSTER", "SLOTS"), ("CLUSTER", "NODES"), ("ASKING",), ("INFO", "nosuch"), ("INFO", "cluster"), ("RESET",),
]


def test_errors_and_small_replies_equal_those_of_a_server(ports, redis_wire):
    for version in (2, 3):
        for words in EQUAL:
            ours, theirs = (redis_wire(port, version=version) for port in ports)
            assert ours.command(*words) == theirs.command(*words), words
            ours.expect_in_step()
            ours.close()
            theirs.close()


def all_slow(port, redis_wire):
    """A client of a server that logs every request, and nothing so far."""
    client = redis_wire(port)
    assert client.value("CONFIG", "SET", "slowlog-log-slower-than", 0) == b"OK"
    assert client.value("SLOWLOG", "RESET") == b"OK"
    return client


def test_slowlog_shows_the_same_as_a_servers(ports, redis_wire):
    requests = [("CLIENT", "SETNAME", "bob"), ("SET", "k", "v" * 50), ("MSET", *("a%d" % number for number in range(40))), ("GET", "k"), ("PING",),
                ("GET",), ("AUTH", "secret"), ("AUTH", "u", "secret"), ("CONFIG", "SET", "masterauth", "secret")]
    logs = []
    for port in ports:
        client = all_slow(port, redis_wire)
        for words in requests:
            client.command(*words)
        entries = client.value("SLOWLOG", "GET", -1)
        client.command("CONFIG", "SET", "slowlog-log-slower-than", 10000)
        assert client.value("CONFIG", "GET", "slowlog-log-slower-than") == [b"slowlog-log-slower-than", b"10000"]
        for number, entry in enumerate(reversed(entries)):
            identity, when, micros, words, address, name = entry
            assert identity == entries[-1][0] + number and abs(when - time.time()) < 60 and micros >= 0
            assert address.startswith(b"127.0.0.1:") and name in (b"", b"bob")
        logs.append([(words, name) for _, _, _, words, _, name in entries])
    ours, theirs = ([entry for entry in log if entry[0][0] != b"MSET"] for log in logs)
    assert ours == theirs
    # Of a long request kvferry keeps the begin.
    words = next(words for words, _ in logs[0] if words[0] == b"MSET")
    assert words[1] == b"a0" and re.fullmatch(rb"\.\.\. \(\d+ more arguments\)", words[-1])


def test_slowlog_has_the_requests_of_all_workers(proxy, redis_wire):
    client = all_slow(proxy.port(), redis_wire)
    for number in range(CLIENTS):
        redis_wire(proxy.port()).command("GET", "worker:%d" % number)
    shown = {words[1] for _, _, _, words, _, _ in client.value("SLOWLOG", "GET", -1) if words[0] == b"GET"}
    assert shown == {b"worker:%d" % number for number in range(CLIENTS)}


def test_a_slow_request_is_shown_with_its_time_at_the_server(proxy, redis_wire):
    client = redis_wire(proxy.port())
    assert client.value("CONFIG", "SET", "latency-monitor-threshold", 5) == b"OK"
    assert client.value("EVAL", SLOW, 1, "k") == 1
    (_, _, micros, words, _, _), = client.value("SLOWLOG", "GET")
    assert micros >= 30_000 and words[0] == b"EVAL"
    (name, when, latest, worst), = client.value("LATENCY", "LATEST")
    assert name == b"command" and abs(when - time.time()) < 60 and latest >= 30 and worst == latest
    assert client.value("LATENCY", "HISTORY", "command") == [[when, latest]]
    assert b"command" in client.value("LATENCY", "GRAPH", "command") and b"command" in client.value("LATENCY", "DOCTOR")
    told = client.value("INFO", "slowlog").decode()
    assert int(re.search(r"backend_msec=(\d+),command=EVAL", told)[1]) >= 29


LINE = re.compile(rb"\+\d{10}\.\d{6} \[(\d+) 127\.0\.0\.1:\d+\] (.*)\r\n")


def lines_of_monitor(port, redis_wire, count):
    monitor, client = redis_wire(port), redis_wire(port)
    monitor.ask(b"*1\r\n$7\r\nMONITOR\r\n", b"+OK\r\n")
    for words in [("GET", b"a\"b\\c\n\r\t\a\b\x01\x7f\xff"), ("get", "x"), ("AUTH", "secret"), ("AUTH", "u", "secret"), ("HELLO", "2", "AUTH", "u", "p"),
                  ("CONFIG", "GET", "save"), ("GET",), ("NOSUCH",), ("ACL", "WHOAMI"), ("CLIENT", "SETNAME", "bob"), ("MULTI",), ("SET", "y", "1"),
                  ("GET", "y"), ("EXEC",), ("PING",)]:
        client.command(*words)
    return [LINE.fullmatch(monitor.receive_line()).groups() for _ in range(count)]


def test_monitor_shows_the_same_lines_as_a_servers(ports, redis_wire):
    ours, theirs = (lines_of_monitor(port, redis_wire, 12) for port in ports)
    assert ours == theirs


@pytest.mark.parametrize("queued, end", [("NOSUCH x", "EXEC"), ("GET", "EXEC"), ("GET x", "DISCARD")])
def test_monitor_omits_the_commands_of_a_transaction_that_does_not_run(ports, redis_wire, queued, end):
    for port in ports:
        monitor, client = redis_wire(port), redis_wire(port)
        monitor.ask(b"*1\r\n$7\r\nMONITOR\r\n", b"+OK\r\n")
        for line in ("MULTI", "SET y 1", queued, end):
            client.command(*line.split())
        assert [LINE.fullmatch(monitor.receive_line())[2] for _ in range(2)] == [b'"MULTI"', b'"%s"' % end.encode()]


def test_monitor_omits_a_transaction_whose_watched_key_has_changed(ports, redis_wire):
    lines = [b"WATCH w", b"SET w 1", b"MULTI", b"GET aborted", b"EXEC", b"MULTI", b"GET run", b"EXEC", b"PING"]
    shown = [b" ".join(b'"%s"' % word for word in line.split()) for line in lines if line != b"GET aborted"]
    for port in ports:
        monitor, client = redis_wire(port), redis_wire(port)
        monitor.ask(b"*1\r\n$7\r\nMONITOR\r\n", b"+OK\r\n")
        client.send(b"".join(request(*line.split()) for line in lines))
        assert [LINE.fullmatch(monitor.receive_line())[2] for _ in shown] == shown


def test_monitor_shows_requests_of_all_workers_to_a_library(proxy, redis_wire):
    library = redis.Redis(port=proxy.port())
    with library.monitor() as monitor:
        for number in range(CLIENTS):
            redis_wire(proxy.port()).command("GET", "worker:%d" % number)
        shown = {monitor.next_command()["command"] for _ in range(CLIENTS)}
    assert shown == {"GET worker:%d" % number for number in range(CLIENTS)}
    library.close()


def test_a_monitor_that_does_not_read_costs_nobody_anything(proxy, redis_wire):
    monitor, client = redis_wire(proxy.port(), receive_buffer=4096), redis_wire(proxy.port())
    monitor.ask(b"*1\r\n$7\r\nMONITOR\r\n", b"+OK\r\n")
    for _ in range(400):
        assert client.command("ECHO", "x" * 10_000)[:1] == b"$"
    text = b""
    while b'[0 kvferry:0] "lines" "dropped" ' not in text:
        text = monitor.receive_line()
    wait_for(lambda: int(re.search(rb"monitor_lines_dropped:(\d+)", client.value("INFO", "stats"))[1]) > 0, 5, "dropped lines are counted")


def test_latency_histogram_has_the_shape_of_a_servers(ports, redis_wire):
    for version in (2, 3):
        for port in ports:
            client = redis_wire(port, version=version)
            client.command("CONFIG", "RESETSTAT")
            for _ in range(10):
                client.command("GET", "k")
            client.command("CLIENT", "ID")
            told = client.value("LATENCY", "HISTOGRAM", "get", "client")
            told = told if version == 3 else dict(zip(told[::2], ({part[0]: part[1], part[2]: dict(zip(part[3][::2], part[3][1::2]))} for part in told[1::2])))
            assert set(told) == {b"get", b"client|id"} and set(told[b"get"]) == {b"calls", b"histogram_usec"}
            steps = told[b"get"][b"histogram_usec"]
            assert told[b"get"][b"calls"] == 10 == max(steps.values()) and sorted(steps.values()) == [steps[bound] for bound in sorted(steps)]


def sections(text: bytes):
    """The sections of INFO, in order: names, and the names of their fields."""
    found = {}
    for line in text.decode().splitlines():
        if line.startswith("# "):
            found[line[2:]] = {}
        elif line:
            name, value = line.split(":", 1)
            found[list(found)[-1]][name] = value
    return found


def test_info_has_the_sections_of_a_server(request, ports, redis_wire):
    ours, theirs = (sections(redis_wire(port).value("INFO")) for port in ports)
    assert list(ours) == list(theirs)
    for name in ("Replication", "Clients", "CPU"):
        assert set(ours[name]) <= set(theirs[name]), name
    everything = sections(redis_wire(ports[0]).value("INFO", "everything"))
    assert {"Commandstats", "Latencystats", "Errorstats", "Slowlog"} <= set(everything)
    assert {"Pools", "Backends"} & set(everything) == ({"Pools", "Backends"} if request.node.callspec.params["ports"] == "pool" else set())


def test_statistics_are_counted_as_by_a_server_and_reset(ports, redis_wire):
    told = []
    for port in ports:
        client = redis_wire(port)
        client.command("CONFIG", "RESETSTAT")
        for words in [("GET", "a"), ("GET", "a"), ("GET",), ("SELECT", "99"), ("NOSUCH", "x"), ("SET", "n", "x"), ("INCR", "n")]:
            client.command(*words)
        stats = sections(client.value("INFO", "commandstats"))["Commandstats"]
        told.append({name: re.sub(r"usec=\d+,usec_per_call=[\d.]+,", "", value) for name, value in stats.items() if "config" not in name})
        errors = sections(client.value("INFO", "errorstats"))["Errorstats"]
        times = sections(client.value("INFO", "latencystats"))["Latencystats"]
        assert re.fullmatch(r"p50=[\d.]+,p99=[\d.]+,p99\.9=[\d.]+", times["latency_percentiles_usec_get"])
        told.append(errors)
        client.command("CONFIG", "RESETSTAT")
        assert "cmdstat_get" not in sections(client.value("INFO", "commandstats"))["Commandstats"]
        assert sections(client.value("INFO", "errorstats"))["Errorstats"] == {}
    ours = {name: value for name, value in told[0].items() if name != "cmdstat_unknown"}  # Pools pass such commands on.
    assert ours == told[2] and told[1] == told[3]


def test_client_list_has_the_fields_of_a_server(ports, redis_wire):
    names = []
    for port in ports:
        client = redis_wire(port)
        client.command("PING")  # Clients are known from their first request on.
        redis_wire(port).command("CLIENT", "SETNAME", "other")
        lines = client.value("CLIENT", "LIST").decode().splitlines()
        assert len(lines) == 2 and " name=other " in lines[1]
        assert client.value("CLIENT", "INFO").decode().split()[0] == lines[0].split()[0]
        names.append([field.split("=")[0] for field in lines[0].split()])
    assert names[0] == names[1] + ["lib-name", "lib-ver"]


def test_a_pause_holds_clients_of_all_workers(ports, redis_wire):
    for port in ports:
        operator, clients = redis_wire(port), [redis_wire(port) for _ in range(CLIENTS)]
        assert operator.value("CLIENT", "PAUSE", 60000, "WRITE") == b"OK"
        assert all(client.command("GET", "none")[:2] in (b"$-", b"_\r") for client in clients), "reads do not wait"
        assert clients[0].command("SET", "a").startswith(b"-ERR wrong number"), "malformed writes do not wait"
        for client in clients:
            client.send(b"*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\n")
        for client in clients:
            client.expect_silence(0.02)
        assert operator.value("CLIENT", "UNPAUSE") == b"OK"
        assert all(client.receive_reply() == b"+OK\r\n" for client in clients)


def test_a_pause_can_be_ended_by_others(proxy, redis_wire):
    operator, other, client = (redis_wire(proxy.port()) for _ in range(3))
    assert operator.value("CLIENT", "PAUSE", 60000) == b"OK"
    client.send(b"PING\r\n")
    wait_idle(proxy)
    assert other.value("CLIENT", "UNPAUSE") == b"OK"
    assert client.receive_reply() == b"+PONG\r\n"


def test_what_is_queued_about_no_key_is_answered_by_exec(ports, redis_wire):
    requests = [("MULTI",), ("PING",), ("PING", "x"), ("ECHO", "y"), ("TIME",), ("SELECT", "0"), ("UNWATCH",), ("SET", "k", "1"), ("GET", "k"), ("EXEC",)]
    for version in (2, 3):
        replies = []
        for port in ports:
            client = redis_wire(port, version=version)
            for words in requests[:-1]:
                assert client.command(*words) in (b"+OK\r\n", b"+QUEUED\r\n")
            reply = client.value("EXEC")
            assert len(reply[3]) == 2 and abs(int(reply[3][0]) - time.time()) < 60
            replies.append(reply[:3] + reply[4:])
        assert replies[0] == replies[1]


# KVFERRY.

def pairs(value):
    return dict(zip(value[::2], value[1::2]))


def test_operators_see_pools_and_servers(proxy, servers, redis_wire):
    client = redis_wire(proxy.port())
    for number in range(100):
        client.command("SET", "see:%d" % number, "x")
    pools = pairs(client.value("KVFERRY", "POOLS"))
    assert pairs(pools[b"main"])[b"up"] == b"2"
    backends = pairs(client.value("PROXY", "BACKENDS", "main"))
    assert set(backends) == {b"main/" + server.address.encode() for server in servers}
    assert sum(int(pairs(backend)[b"requests"]) for backend in backends.values()) == 100
    topology = [pairs(server) for server in client.value("KVFERRY", "TOPOLOGY", "main")]
    assert abs(sum(float(server[b"keys"].strip(b"%")) for server in topology) - 100) < 0.1
    lanes = [pairs(lane) for lane in client.value("KVFERRY", "LANES")]
    assert len(lanes) == 4 and {lane[b"worker"] for lane in lanes} == {b"0", b"1"}
    assert b"distribution: ketama" in client.value("KVFERRY", "CONFIG")
    assert client.value("KVFERRY", "VERSION") in client.value("INFO", "server")
    assert "no pool 'x'" in str(client.value("KVFERRY", "BACKENDS", "x"))
    told = client.value("INFO", "backends").decode()
    assert told.count("state=up") == 2 and "backend_main/" in told


def test_explain_tells_where_a_key_is(proxy, servers, redis_wire):
    client = redis_wire(proxy.port())
    client.command("SET", "where", "x")
    told = pairs(client.value("KVFERRY", "EXPLAIN", "GET", "where"))
    owner = next(server for server in servers if server.address.encode() == told[b"server"])
    assert redis_wire(owner.port).value("EXISTS", "where") == 1
    assert told[b"class"] == b"single-key" and pairs(told[b"keys"][0])[b"hashed"] == b"where"
    apart = pairs(client.value("KVFERRY", "EXPLAIN", "RENAME", *two_apart(client)))
    assert apart[b"error"].startswith(b"CROSSSLOT")


def two_apart(client):
    owners = {}
    for number in range(100):
        told = pairs(client.value("KVFERRY", "EXPLAIN", "GET", "%d:key" % number))
        owners.setdefault(told[b"server"], "%d:key" % number)
    assert len(owners) == 2
    return owners.values()


def test_one_server_can_be_asked(proxy, servers, redis_wire):
    client = redis_wire(proxy.port())
    for server in servers:
        assert client.value("KVFERRY", "BACKEND", server.address, "CONFIG", "GET", "port") == [b"port", b"%d" % server.port]
        assert b"tcp_port:%d" % server.port in client.value("INFO", "BACKEND", "main/" + server.address, "server")
    assert "there is no server 'x'" in str(client.value("KVFERRY", "BACKEND", "x", "PING"))
    refused = str(client.value("DEBUG", "JMAP"))
    assert refused == "ERR kvferry: 'debug' is refused by the proxy; operators may use KVFERRY BACKEND <label> DEBUG"


def test_reload_tells_whether_it_was_done(proxy, redis_wire):
    client = redis_wire(proxy.port())
    client.command("CONFIG", "SET", "slowlog-log-slower-than", 5)
    assert client.value("KVFERRY", "RELOAD") == b"OK"
    assert client.value("CONFIG", "GET", "slowlog-log-slower-than") == [b"slowlog-log-slower-than", b"10000"], "the file counts again"
    proxy.write("nonsense")
    error = client.value("KVFERRY", "RELOAD")
    assert isinstance(error, ReplyError) and "the running configuration stays" in str(error)


@pytest.mark.parametrize("on_down", ["keep", "rehash"])
def test_servers_leave_and_come_back_as_told(kvferry, servers, redis_wire, on_down):
    proxy = kvferry(TWO_WORKERS + pool("main", [server.port for server in servers], protocol="redis", timeout=30000,
                                       cache=True, on_down=on_down))
    client, operator = redis_wire(proxy.port()), redis_wire(proxy.port())
    one, other = two_apart(client)
    owner = pairs(client.value("KVFERRY", "EXPLAIN", "GET", one))[b"server"].decode()
    assert client.value("SET", one, "x") == client.value("SET", other, "x") == b"OK"
    client.send(request("EVAL", SLOW, 1, one))
    assert operator.value("KVFERRY", "DRAIN", owner, 5) == b"OK"
    assert client.receive_reply() == b":1\r\n", "what is under way ends"
    assert "state=draining" in operator.value("INFO", "backends").decode()

    def is_gone():
        reply = client.value("GET", one)
        return reply is None if on_down == "rehash" else isinstance(reply, ReplyError) and str(reply).startswith("UNAVAIL kvferry: no usable backend")
    wait_for(is_gone, 5, "nothing goes to the server any more")
    assert client.value("GET", other) == b"x"
    assert operator.value("KVFERRY", "EJECT", "main/" + owner) == b"OK"
    wait_for(lambda: "state=forced_down" in operator.value("INFO", "backends").decode(), 5, "it is out")
    assert operator.value("KVFERRY", "ADMIT", owner) == b"OK"
    wait_for(lambda: client.value("GET", one) == b"x", 20, "it is back, and has settled")
    assert "no server 'x'" in str(operator.value("KVFERRY", "EJECT", "x"))


def test_latency_monitors_of_the_configuration(kvferry, servers, redis_wire):
    monitors = "{reads: {commands: [get], buckets_us: [1000, 10000000]}}"
    client = redis_wire(kvferry(pool("main", [server.port for server in servers], protocol="redis", latency_monitors=monitors)).port())
    for _ in range(5):
        client.command("GET", "k")
        client.command("SET", "k", "v")
    told = client.value("INFO", "latency", "reads").decode()
    assert told.startswith("# Latency reads\r\n") and re.search(r"total\s+\d+\s+5\r\n", told), told
    told = client.value("INFO", "serverlatency", servers[0].address, "reads").decode()
    assert told.startswith("# Serverlatency "), told


def test_tools_of_a_server_work(proxy):
    def cli(*words):
        done = subprocess.run(["redis-cli", "-p", str(proxy.port()), *words], capture_output=True, timeout=30, check=False)
        assert done.returncode == 0, done.stderr
        return done.stdout
    assert b"commands_" not in cli("info", "commandstats") and b"cmdstat_" in cli("info", "commandstats")
    assert b"KVFERRY <subcommand>" in cli("kvferry", "help")
    assert b"command" in cli("latency", "doctor") or b"not recorded" in cli("latency", "doctor")


def test_ends_while_a_client_waits_for_its_answer(kvferry, redis_wire):
    """What other threads have to say is said before the process ends."""
    proxy = kvferry(TWO_WORKERS + store())
    client = redis_wire(proxy.port())
    for _ in range(50):
        client.send(b"*2\r\n$6\r\nCLIENT\r\n$4\r\nLIST\r\n*2\r\n$7\r\nKVFERRY\r\n$5\r\nLANES\r\n")
    client.receive_reply()
    proxy.process.child.terminate()
    assert proxy.process.child.wait(10) == 0
