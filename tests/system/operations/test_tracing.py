"""OpenTelemetry traces, as a collector on loopback receives them."""

import json
import time
import urllib.request

import pytest

from support import binary
from support.collector import ACCEPTED, SECONDS, Collector, tree
from support.converging_ring import ConvergingRing
from support.dnode_peer import playing
from support.dnode_recordings import write_ring_key
from support.dnode_wire import REQUEST, Frame, header
from support.kvferry import pool, run, store
from support.lua_routes import FUNCTION, RUN, pool_of
from support.memcached import Memcached
from support.ports import free_port
from support.process import wait_for
from support.redis import RedisServer, request
from support.ring import Ring, engine_in_turn
from support.wire import Wire, storage, value_reply

SERVER, CLIENT = 2, 3
STEPS = ("parse", "route", "reply")
EXPORTED = "kvferry_trace_spans_exported_total"
DROPPED = 'kvferry_trace_spans_dropped_total{reason="%s"}'
THREE_RACKS = {"east/a": 1, "east/b": 1, "east/c": 1}


@pytest.fixture(name="collector")
def fixture_collector(cleanup):
    collector = Collector()
    cleanup.add(collector.stop)
    return collector


def mapping(url: str, sampling=1, name="proxy") -> str:
    return '{otlp_traces_endpoint: "%s", service_name: %s, traces_sampling: %s}' % (url, name, sampling)


def traced(url: str, more: str = "", **keys) -> str:
    return "kvferry:\n  workers: 2\n  observability: %s\n%s" % (mapping(url, **keys), more)


def admin_key(port: int) -> str:
    return "  admin: {listen: 127.0.0.1:%d}\n" % port


def metric(port: int, name: str) -> float:
    with urllib.request.urlopen("http://127.0.0.1:%d/metrics" % port, timeout=SECONDS) as answer:
        return float(dict(line.rsplit(" ", 1) for line in answer.read().decode().splitlines())[name])


def test_requests_through_a_memcached_pool(kvferry, memcached, wire, collector):
    servers = [memcached(), memcached()]
    proxy = kvferry(traced(collector.url) + pool("main", [server.port for server in servers], hash="md5", timeout=30000))
    client = wire(proxy.port())
    before = time.time_ns()
    client.ask(storage("set", "secret-key", b"secret-value"), b"STORED\r\n")
    root = collector.wait_trace(tree("set", "backend", *STEPS))
    (parse,), (route,), (backend,), (reply,) = map(root.named, ("parse", "route", "backend", "reply"))
    assert root.start == parse.start and parse.end == route.start and route.end == backend.start
    assert backend.start < backend.end <= reply.start and reply.end == root.end
    assert abs(root.start - before) < 60e9, "the times are Unix times"
    assert (root.kind, backend.kind) == (SERVER, CLIENT) and not root.is_error
    assert root.attributes == {"db.system.name": "memcached", "kvferry.pool": "main"}
    assert backend.attributes["kvferry.backend"] in [server.address for server in servers]
    assert root.resource["service.name"] == "proxy" and collector.paths == {"/v1/traces"}

    client.ask(b"get " + b" ".join(b"secret-%d" % number for number in range(60)) + b"\r\n", b"END\r\n")
    root = collector.wait_trace(tree("get", "backend", "backend", *STEPS))
    assert {span.attributes["kvferry.backend"] for span in root.named("backend")} == {server.address for server in servers}

    large = b"secret" * 100_000
    client.ask(storage("add", "secret-large", large), b"STORED\r\n")
    client.ask(b"get secret-large\r\n", value_reply("secret-large", large) + b"END\r\n")
    collector.wait_trace(tree("add", "backend", *STEPS))
    collector.wait_trace(tree("get", "backend", *STEPS))
    with binary.BinaryClient(proxy.port()) as binary_client:
        assert binary_client.call("get", b"secret-key").value == b"secret-value"
    collector.wait_trace(tree("mg", "backend", *STEPS))
    assert not any(b"secret" in body for body in collector.bodies)


def test_requests_through_a_redis_pool(kvferry, redis_server, redis_wire, collector):
    ports = [redis_server().port, redis_server().port]
    proxy = kvferry(traced(collector.url) + pool("main", ports, protocol="redis", hash="md5", timeout=30000))
    client = redis_wire(proxy.port())
    assert client.value("MGET", *("secret-%d" % number for number in range(60))) == [None] * 60
    assert collector.wait_trace(tree("mget", "backend", "backend", *STEPS)).attributes["db.system.name"] == "redis"
    assert client.value("SET", "secret-key", b"secret" * 100_000) == b"OK"
    collector.wait_trace(tree("set", "backend", *STEPS))
    client.ask(request("MULTI") + request("INCR", "secret-count") + request("EXEC"), b"+OK\r\n+QUEUED\r\n*1\r\n:1\r\n")
    collector.wait_trace(tree("exec", "backend", *STEPS))
    assert client.value("BLPOP", "secret-list", "0.01") is None
    assert collector.wait_trace(tree("blpop", "backend", *STEPS)).named("backend")[0].attributes["kvferry.backend"]
    assert "WRONGTYPE" in str(client.value("LLEN", "secret-key"))
    root = collector.wait_trace(tree("llen", "backend", *STEPS))
    assert root.is_error and root.attributes["error.type"] == "error_reply"
    assert not any(b"secret" in body for body in collector.bodies)


def test_requests_to_the_embedded_store(kvferry, wire, redis_wire, collector):
    port = kvferry(traced(collector.url + "/custom") + store()).port()
    wire(port).ask(storage("set", "k", b"v"), b"STORED\r\n")
    assert redis_wire(port).value("GET", "k") == b"v"
    for command in ("set", "get"):
        assert collector.wait_trace(tree(command, "parse", "store", "reply")).attributes["kvferry.pool"] == "store"
    assert collector.paths == {"/custom"}


def test_a_failover_route_shows_the_backend_that_timed_out(kvferry, memcached, wire, collector):
    frozen, spare = memcached(), memcached()
    frozen.freeze()
    routes = "  routes:\n    - {listen: 127.0.0.1:0, default: {failover: {children: [first, second]}}}\n"
    pools = ("first: {protocol: memcache, timeout: 100ms, servers: [%s]}\n"
             "second: {protocol: memcache, timeout: 30s, servers: [%s]}\n")
    wire(kvferry(traced(collector.url, routes) + pools % (frozen.address, spare.address)).port()).ask(b"get k\r\n", b"END\r\n")
    root = collector.wait_trace(tree("get", "backend", "backend", *STEPS))
    outcomes = {span.attributes["kvferry.backend"]: span.attributes.get("error.type") for span in root.named("backend")}
    assert outcomes == {frozen.address: "timeout", spare.address: None} and not root.is_error


@pytest.mark.parametrize("pool_options", ["", "iothread = true"])
def test_a_lua_route_shows_its_backend(kvferry, memcached, wire, collector, tmp_path, pool_options):
    server, port = memcached(), free_port()
    script = tmp_path / "routes.lua"
    script.write_text(FUNCTION % (pool_of(server.port, "readtimeout = 30", pool_options), RUN))
    kvferry(traced(collector.url, "  lua: {file: %s, listen: 127.0.0.1:%d}\n" % (script, port)), ports=[port])
    wire(port).ask(b"mg k v\r\n", b"EN\r\n")
    backend, = collector.wait_trace(tree("mg", "backend", *STEPS)).named("backend")
    assert backend.attributes == {"kvferry.backend": server.address}


def test_a_reload_switches_tracing_on_and_sets_its_rate(kvferry, wire, collector):
    admin = free_port()
    proxy = kvferry("kvferry:\n  workers: 2\n" + admin_key(admin) + store())
    client = wire(proxy.port())
    client.ask(b"delete k\r\n", b"NOT_FOUND\r\n")
    proxy.reload(traced(collector.url, admin_key(admin), sampling=0.1) + store())
    proxy.wait_log(r"configuration applied.*version\W+2\b", SECONDS)
    client.ask(b"get k\r\n" * 4000, b"END\r\n" * 4000)
    wait_for(lambda: metric(admin, EXPORTED) == len(collector.spans()) > 4 * 280, SECONDS, "a tenth of the requests arrives")
    assert {root.name for root in collector.roots()} == {"get"} and len(collector.roots()) < 520


@pytest.mark.parametrize("kind", [RedisServer, Memcached])
def test_a_trace_continues_through_the_nodes_of_a_ring(tmp_path, collector, kind):
    racks = {"east/a": 1, "east/b": 1, "west/a": 1}
    with Ring(tmp_path, engine_in_turn(int(kind is Memcached)), racks, store=kind, played=[0], timeout=30000,
              observability=mapping(collector.url, sampling=0, name="peer")) as ring:
        ring.start(ring.nodes[0], observability=mapping(collector.url, name="coordinator"))
        ring.wait_connected()
        with Wire(ring.nodes[0].client_port) as client:
            if kind is Memcached:
                client.ask(storage("set", "k", b"v"), b"STORED\r\n")
            else:
                client.ask(request("SET", "k", "v"), b"+OK\r\n")
        at_peer = tree("peer", tree("set", "backend", *STEPS))
        root = collector.wait_trace(tree("set", "backend", at_peer, at_peer, *STEPS))
        assert root.resource["service.name"] == "coordinator" and len(collector.roots()) == 1
        peers = {span.attributes["kvferry.peer"] for span in root.named("peer")}
        assert peers == {"127.0.0.1:%d" % node.peer_port for node in ring.nodes[1:]}
        remote = [span.children[0] for span in root.named("peer")]
        assert {span.resource["service.name"] for span in remote} == {"peer"}
        assert len({span.resource["service.instance.id"] for span in remote}) == 2


def test_a_peer_without_tracing_serves_traced_requests(tmp_path, collector):
    with Ring(tmp_path, engine_in_turn(0), THREE_RACKS, played=[0], timeout=30000, write_consistency="DC_SAFE_QUORUM") as ring:
        ring.start(ring.nodes[0], observability=mapping(collector.url))
        ring.wait_connected()
        with ring.nodes[0].client() as client:
            assert client.value("INCR", "n") == 1
        assert not any(span.is_error for span in collector.wait_trace(tree("incr", "backend", "peer", "peer", *STEPS)).children)


def test_a_malformed_trace_context_is_ignored(tmp_path, collector):
    with Ring(tmp_path, engine_in_turn(1), {"east/a": 1}, timeout=30000, observability=mapping(collector.url)) as ring:
        node = ring.nodes[0]
        with Wire(node.peer_port) as peer:
            for command, data in ((b"INCR", b"hello"), (b"DECR", b"00-%s-%s-01" % (b"a" * 32, b"b" * 16))):
                payload = request(command, "n")
                peer.send(header(Frame(id=1, type=REQUEST, payload=payload, data=data), len(payload)) + payload)
                assert b"$2014$" in peer.receive_line() and peer.receive_line().startswith(b":")
        wait_for(lambda: any(span.kind == SERVER for span in collector.spans()), SECONDS, "the second request is traced")
        served = [(span.name, span.trace, span.parent) for span in collector.spans() if span.kind == SERVER]
        assert served == [("decr", "a" * 32, "b" * 16)]


def test_frames_for_c_nodes_stay_as_they_are(tmp_path, collector):
    with Ring(tmp_path, engine_in_turn(0), {"east/a": 1, "east/b": 1}, played=[1], timeout=30000, gossip_compat="c",
              write_consistency="DC_SAFE_QUORUM", observability=mapping(collector.url)) as ring, playing(ring.nodes[1]) as c_node:
        ring.wait_connected(1)
        with ring.nodes[0].client() as client:
            assert client.value("INCR", "n") == 1
        collector.wait_trace(tree("incr", "backend", "peer", *STEPS))
        assert [frame.data for frame in c_node.frames] == [b"d"] and not c_node.complaints


def test_frames_with_dynomite_encryption_carry_no_trace(tmp_path, collector):
    with Ring(tmp_path, engine_in_turn(1), {"east/a": 1, "east/b": 1}, timeout=30000, secure_server_option="all",
              pem_key_file=write_ring_key(tmp_path), write_consistency="DC_SAFE_QUORUM",
              observability=mapping(collector.url)) as ring:
        ring.wait_connected()
        with ring.nodes[0].client() as client:
            assert [client.value("INCR", "n"), client.value("DECR", "n")] == [1, 0]
        collector.wait_trace(tree("decr", "backend", "peer", *STEPS))


def test_the_convergence_engine_is_one_span(tmp_path, collector):
    with ConvergingRing(tmp_path, engine_in_turn(0), kind="embedded-redis", observability=mapping(collector.url)) as ring:
        ring.wait_serving()
        with ring.nodes[0].client() as client:
            assert client.value("INCR", "n") == 1
        collector.wait_trace(tree("incr", "convergence", *STEPS))


FAILURES = {"garbage": b"\x00\xffnot HTTP\r\n\r\n", "error": b"HTTP/1.1 503 Busy\r\nContent-Length: 0\r\n\r\n", "closes": b"",
            "endless": b"HTTP/1.1 200 OK\r\n\r\n" + b"x" * 200_000}


@pytest.mark.parametrize("failure", FAILURES)
def test_a_failing_collector_costs_spans_until_it_recovers(kvferry, wire, collector, failure):
    admin = free_port()
    collector.answer = FAILURES[failure]
    proxy = kvferry(traced(collector.url, admin_key(admin)) + store())
    client = wire(proxy.port())
    client.ask(b"get k\r\n" * 100, b"END\r\n" * 100)
    wait_for(lambda: metric(admin, DROPPED % "export") == 400, SECONDS, "every span is counted as dropped")
    assert metric(admin, EXPORTED) == 0
    collector.answer = ACCEPTED
    wait_for(lambda: client.ask(b"get k\r\n", b"END\r\n") or metric(admin, EXPORTED), SECONDS, "spans are exported again")
    proxy.wait_log("the collector accepts spans again", SECONDS)
    assert proxy.log().count("dropping spans") == 1


def test_spans_that_the_collector_rejects_count_as_dropped(kvferry, wire, collector):
    admin = free_port()
    collector.answer = b'HTTP/1.1 200 OK\r\n\r\n{"partialSuccess": {"rejectedSpans": "1", "errorMessage": "over quota"}}'
    proxy = kvferry(traced(collector.url, admin_key(admin)) + store())
    wire(proxy.port()).ask(b"get k\r\n" * 100, b"END\r\n" * 100)
    wait_for(lambda: metric(admin, EXPORTED) + metric(admin, DROPPED % "rejected") == 400, SECONDS, "every span is counted")
    assert metric(admin, DROPPED % "rejected") == len(collector.bodies)
    proxy.wait_log("over quota", SECONDS)


def test_a_batch_is_sent_again_after_the_wait_that_the_collector_asks_for(kvferry, wire, collector):
    admin = free_port()
    collector.answer = b"HTTP/1.1 429 Too Many Requests\r\nRetry-After: 2\r\nContent-Length: 0\r\n\r\n"
    proxy = kvferry(traced(collector.url, admin_key(admin)) + store())
    client, began = wire(proxy.port()), time.monotonic()
    client.ask(b"get k\r\n", b"END\r\n")
    proxy.wait_log("the collector asks for a pause", SECONDS)
    collector.answer = ACCEPTED
    client.ask(b"get k\r\n", b"END\r\n")
    wait_for(lambda: metric(admin, EXPORTED) == 8, SECONDS, "the spans of both requests are exported")
    assert time.monotonic() - began >= 2
    assert collector.bodies[0] == collector.bodies[1]


def test_an_absent_collector_costs_spans(kvferry, wire):
    admin = free_port()
    proxy = kvferry(traced("http://127.0.0.1:%d" % free_port(), admin_key(admin)) + store())
    wire(proxy.port()).ask(b"get k\r\n" * 100, b"END\r\n" * 100)
    wait_for(lambda: metric(admin, DROPPED % "export") == 400, SECONDS, "every span is counted as dropped")


def test_a_silent_collector_overflows_the_queue_and_holds_up_nothing(kvferry, wire, collector):
    admin = free_port()
    collector.answer = None
    proxy = kvferry(traced(collector.url, admin_key(admin)) + store())
    client = wire(proxy.port())

    def has_overflowed():
        client.ask(b"get k\r\n" * 1000, b"END\r\n" * 1000)
        return collector.bodies and metric(admin, DROPPED % "queue")
    wait_for(has_overflowed, SECONDS, "the queue overflows")
    proxy.reload("kvferry:\n  workers: 2\n" + store())
    proxy.wait_log(r"configuration applied.*version\W+2\b", SECONDS)
    client.ask(b"get k\r\n", b"END\r\n")


def problems_of(tmp_path, config: str) -> list:
    file = tmp_path / "check.yml"
    file.write_text(config)
    return [(problem["severity"], problem["message"]) for problem in json.loads(run("check", "--json", "-c", file).stdout)]


@pytest.mark.parametrize("keys, text", [
    ("otlp_traces_endpoint: localhost:4317", "must be an http or https URL"),
    ("otlp_traces_endpoint: http://h:0", "must be an http or https URL"),
    ("traces_sampling: 5", "fraction from 0 to 1"), ("traces_sampling: nan", "fraction from 0 to 1"),
    ("servicename: a", "did you mean")])
def test_a_bad_mapping_is_an_error_but_only_a_warning_in_a_node(tmp_path, keys, text):
    (severity, message), = problems_of(tmp_path, "kvferry:\n  observability:\n    %s\n" % keys + store(port=1))
    assert severity == "error" and text in message
    node = ("node:\n  listen: 127.0.0.1:1\n  dyn_listen: 127.0.0.1:2\n  tokens: '0'\n  servers: [127.0.0.1:3:1]\n"
            "  observability:\n    %s\n")
    found = problems_of(tmp_path, node % keys)
    assert any(message.startswith("tracing stays off") and text in message for _, message in found), found
    assert "error" not in dict(found)
