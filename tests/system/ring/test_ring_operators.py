"""What operators of a ring see and set: Dynomite's port for tools, missed writes, the decision log; and the edges of a client's connection."""

import json
import time
import urllib.error
import urllib.request

import pytest

from support.process import wait_for
from support.redis import bulk, request
from support.ring import Ring

OK = b"+OK\r\n"
SECONDS = 30


@pytest.fixture(scope="module")
def ring(tmp_path_factory, io):
    """The last node of the datacenter, and the only one of the other, are dead."""
    with Ring(tmp_path_factory.mktemp("ring"), io, {"east/a": 1, "east/b": 1, "east/c": 1, "west/a": 1}, played=[2, 3], timeout=30000,
              read_consistency="DC_QUORUM", write_consistency="DC_QUORUM") as made:
        made.wait_connected()
        yield made


def name_of(node) -> str:
    return "%s:%d" % (node.peer_host, node.peer_port)


def test_endpoints_have_the_bodies_of_dynomite(ring):
    node = ring.nodes[1]
    assert node.console("/help").startswith("/info\n/help\n/ping\n") and node.console("/help").endswith("\n\n")
    for path in ("/loglevelup", "/logleveldown", "/setloglevel/6", "/historeset", "/peer/up/127.0.0.1", "/state/normal", "/set_consistency/write/dc_each_safe_quorum/force"):
        assert node.console(path) == "OK\r\n", path
    assert node.console("/get_consistency") == "Read Consistency: DC_QUORUM\r\nWrite Consistency: DC_EACH_SAFE_QUORUM\r\n"
    assert node.console("/state/get_state") == "State: NORMAL\n"
    for word, factor in (("3", 3), ("0", 1), ("11", 10), ("-1", 1), ("x", 1)):
        assert node.console("/set_timeout_factor/" + word) == "OK\r\n"
        assert node.console("/get_timeout_factor") == "Timeout factor: %d\n" % factor
    assert node.console("/read_repairs/disable") == "Read Repairs: DISABLED\r\n"
    for path, status in (("/read_repairs/enable", "501"), ("/loglevelupper", "404"), ("/set_consistency/read/dc_each_safe_quorum", "400")):
        with pytest.raises(urllib.error.HTTPError, match=status):
            node.console(path)
    strange = urllib.request.Request("http://127.0.0.1:%d/loglevelup" % node.console_port, headers={"Sec-Fetch-Site": "cross-site"})
    with pytest.raises(urllib.error.HTTPError, match="403"):
        urllib.request.urlopen(strange, timeout=SECONDS)


def test_info_counts_requests_and_forgets_latencies_when_told(ring):
    node = ring.nodes[0]
    with node.client() as client:
        client.ask(request("ZADD", "sorted", 1, "a"), b":1\r\n")
    wait_for(lambda: node.figures()["peer_response_bytes"] > 0, SECONDS, "figures are renewed")
    info = json.loads(node.console("/stats"))
    server = info["dyn_o_mite"][node.store.address]
    assert (len(info), len(info["dyn_o_mite"]), len(server)) == (43, 46, 34)
    assert server["redis_req_sortedsets"] == 1 and info["99_cross_zone_latency"] > 0 and info["latency_max"] > 0
    node.console("/historeset")
    assert json.loads(node.console("/info"))["latency_max"] == 0


def test_metrics_tell_who_has_missed_which_writes_since_when(ring):
    node, _, near, far = ring.nodes
    begun = time.time()
    with node.client() as client:
        client.ask(request("APPEND", "missed", "x") * 2 + request("STRLEN", "missed"), b":1\r\n:2\r\n:2\r\n")
    sample = 'kvferry_ring_missed_writes_total{node="%s",command="append",reason="not_connected",scope="%s"}'
    expected = {sample % (name_of(near), "node"): 2, sample % (name_of(far), "datacenter"): 2}
    wait_for(lambda: {name: count for name, count in node.metrics().items() if '"append",reason' in name or '"strlen",reason' in name} == expected,
             SECONDS, "the writes are counted, and the read is not")
    first, last = (node.metrics()['kvferry_ring_missed_write_timestamp_seconds{node="%s",which="%s"}' % (name_of(near), which)] for which in ("first", "last"))
    assert begun - 3600 < first <= last + 1 and begun - 2 <= last <= time.time() + 1


def test_the_decision_log_names_rule_winner_and_divergent_copy(ring):
    node = ring.nodes[0]
    with node.store.client() as store, node.client() as client:
        store.ask(request("SET", "apart", "1"), OK)
        node.console("/setloglevel/7")
        wait_for(lambda: client.command("GET", "apart") and "decision" in node.server.log(), SECONDS, "decisions are logged")
        node.console("/setloglevel/6")
    node.server.wait_log(r"decision session=\d+ command=get consistency=DC_QUORUM rule=first_reply elapsed_us=\d+ "
                         r"copies=\S+=(winner\S+=divergent|divergent\S+=winner),%s=not_connected" % name_of(ring.nodes[2]))


def test_each_request_is_timed_from_parse_to_reply(ring):
    with ring.nodes[0].client() as client:
        client.ask(request("CONFIG", "SET", "slowlog-log-slower-than", 0), OK)
        client.ask(request("SET", "timed", "1"), OK)
        assert [b"SET", b"timed", b"1"] in [entry[3] for entry in client.value("SLOWLOG", "GET")]


@pytest.mark.parametrize("last, reply", [(b"", b""), (request("QUIT") + request("PING"), OK), (b"*1\r\n$x\r\n", b"-ERR Protocol error: invalid bulk length\r\n")],
                         ids=["end of input", "quit", "parse error"])
def test_a_connection_ends_after_its_last_reply_and_replies_keep_their_order(ring, last, reply):
    slow = ring.nodes[1].store
    with ring.nodes[0].client(seconds=SECONDS) as client:
        slow.freeze()
        try:
            for byte in request("SET", "edge", "1") + request("ECHO", "at once") + request("GET", "edge"):
                client.send(bytes([byte]))
            if last:
                client.send(last)
            else:
                client.half_close()
            client.expect_silence(0.1)
        finally:
            slow.thaw()
        client.expect_closed(OK + bulk(b"at once") + bulk(b"1") + reply)


def test_a_client_that_says_nothing_is_closed_when_the_file_wants_it(tmp_path, io):
    with Ring(tmp_path, io, {"dc/a": 1}, client_idle_timeout="200ms") as ring_, ring_.nodes[0].client(seconds=SECONDS) as client:
        client.expect_closed()


def test_reads_stay_in_their_rack_without_failover_and_wait_by_the_timeout_factor(tmp_path, io):
    with Ring(tmp_path, io, {"dc/a": 2, "dc/b": 1}, read_failover="off", timeout=50) as ring_:
        node, owner, _ = ring_.nodes
        node.console("/set_timeout_factor/2")
        ring_.wait_connected()
        owner.server.process.freeze()
        try:
            with node.client(seconds=SECONDS) as client:
                client.ask(request("DYNO_CONFIG:CONN_CONSISTENCY", "DC_ONE"), OK)
                begun = time.monotonic()
                client.ask(request("GET", "a"), b"-ERR Peer: Peer Node refused connection\r\n")
                assert time.monotonic() - begun > 0.35
        finally:
            owner.server.process.thaw()
