"""No single mistake of an operator loses an acknowledged write, and `ring status` names the mistake on every node."""

import contextlib
import itertools
import re
import socket
import ssl
import struct
import time

import pytest

from support import namespaces
from support.certificates import Authority
from support.converging_ring import CONTENTS_SCRIPT, PATIENCE_SECONDS, STORES, ConvergingRing, name_of
from support.dnode_peer import connect, exact_reader
from support.dnode_wire import REQUEST, Codec, Frame
from support.faulty_ring import FaultyRing, cut_off
from support.kvferry import run
from support.process import wait_for
from support.redis import RedisServer, ReplyError, request
from support.ring import WORKERS, RingNode, engine_in_turn

KEY_COUNT = 30
# Peers exchange their status once a second, so a wrong reaction has begun within this time.
WATCH_SECONDS = 1.5
LIBRARY = "#!lua name=%s\nredis.register_function('%s', function() return 1 end)"
NEEDS_NAMESPACES = pytest.mark.skipif(bool(namespaces.refusal()), reason="this process cannot create network namespaces")


class OperatedRing(ConvergingRing):
    """A ring of three racks in which each host has its own seeds file, which only the test changes."""

    def __init__(self, folder, turn, kind, **keys):
        folder.mkdir(exist_ok=True)
        self.kind = kind
        super().__init__(folder, engine_in_turn(turn), kind=kind, **keys)

    def __enter__(self):
        try:
            wait_healthy(self, self.nodes)
        except BaseException:
            self.stop()
            raise
        return self

    def config(self, node, **more) -> str:
        if not hasattr(node, "seeds_file"):
            self.write_seeds(node, self.nodes)
        options = "{file: %s, interval: 50ms}" % node.seeds_file
        text = super().config(node, dyn_seed_provider="file_provider", dyn_seed_options=options, **more)
        return re.sub(r"  dyn_seeds:\n(  - .*\n)+", "", text)

    def write_seeds(self, node, hosts):
        node.seeds_file = self.folder / ("seeds%d" % node.client_port)
        fresh = node.seeds_file.with_suffix(".new")
        fresh.write_text("".join(host.seed + "\n" for host in hosts))
        fresh.rename(node.seeds_file)

    def new_store(self):
        store = STORES[self.kind][0](self.folder)
        self._ends.callback(store.stop)
        return store

    def new_host(self, member, store):
        """Returns a host that has the member's name and another address. It does not run yet."""
        host = RingNode(member.datacenter, member.rack, member.token)
        host.store = store
        self.write_seeds(host, [host if node is member else node for node in self.nodes])
        self.nodes.append(host)
        return host


def address_of(node) -> str:
    return "%s:%d" % (node.peer_host, node.peer_port)


def command(ring, node, verb: str, *words):
    """Runs `kvferry ring` against the node, and returns the exit status and all output."""
    with ring.inside(node):
        done = run("ring", *verb.split(), "127.0.0.1:%d" % node.console_port, *words, seconds=PATIENCE_SECONDS)
    return done.returncode, done.stdout + done.stderr


def succeed(ring, node, verb: str, *words) -> str:
    code, output = command(ring, node, verb, *words)
    assert code == 0, output
    return output


def wait_healthy(ring, nodes):
    """Waits until the nodes have one list of members, and any one of them may fail."""
    def is_healthy():
        reports = [ring.report(node) for node in nodes]
        roles = {replica["role"] for report in reports for each in report["ranges"] for replica in each["replicas"]}
        return (len({(report["ring_id"], report["generation"]) for report in reports}) == 1 and roles == {"leader", "follower"}
                and all(report["generation"] and not report["blocked_by"] for report in reports))

    ring.wait_serving(nodes)
    ring.wait(is_healthy, "the members agree on their list and follow a leader")


def list_of(ring, node) -> tuple:
    report = ring.report(node)
    return report["ring_id"], report["generation"], {member["name"]: member["address"] for member in report["members"]}


def watch_list(ring, nodes, expected: tuple):
    """Checks for a while that the nodes keep this list of members."""
    end = time.monotonic() + WATCH_SECONDS
    while time.monotonic() < end:
        assert [list_of(ring, node) for node in nodes] == [expected] * len(nodes)
        time.sleep(0.1)


def notices(ring, node, kind: str) -> list:
    return [notice for notice in ring.report(node)["notices"] if notice["kind"] == kind]


def wait_notice(ring, node, kind: str, address: str, *phrases) -> str:
    """Waits until the node's report, metrics and status have a notice about the address, and returns the status."""
    def find_status():
        texts = [each["text"] for each in notices(ring, node, kind)
                 if each["address"] == address and all(phrase in each["text"] for phrase in phrases)]
        status = command(ring, node, "status")[1] if texts else ""
        return any(prefix + text in status for text in texts for prefix in ("\nwarning: ", "\nblocked: ")) and status

    status = ring.wait(find_status, "%s has a notice '%s' about %s with %s" % (name_of(node), kind, address, phrases))
    ring.wait(lambda: node.metrics()['kvferry_ring_notices{kind="%s"}' % kind] >= 1, "the metric counts the notice")
    return status


def check_keys(ring, nodes, values: dict):
    for node in nodes:
        with ring.strings(node) as client:
            assert {key: client.get(key) for key in values} == values


def check_serving(ring, nodes, values: dict):
    """Checks that the nodes accept a new key, which is added to `values`, and return all the others."""
    key = "added:%d" % len(values)
    with ring.strings(nodes[0]) as client:
        ring.wait(lambda: client.set(key, b"new"), "a write is acknowledged")
    values[key] = b"new"
    check_keys(ring, nodes, values)


def check_refusing(ring, node):
    for level in ("DC_ONE", "DC_QUORUM"):
        with ring.client(node, level) as client:
            for words in (("GET", "key:1"), ("GET", "other:1"), ("SET", "key:1", "wrong"), ("DEL", "other:1"), ("FLUSHALL",)):
                assert isinstance(client.value(*words), ReplyError), (level, words)


def everything_in(server) -> tuple:
    """Returns the keys of all databases of a Redis server with their values and expiry times, and its libraries.

    It leaves out kvf:state and kvf:saves, which any node writes as it opens the server, before it can know the server's ring.
    """
    keys = {}
    with server.client() as client:
        for database in range(16):
            assert client.value("SELECT", database) == b"OK"
            for key, kind, value, expiry in client.value("EVAL_RO", CONTENTS_SCRIPT, 0):
                keys[database, key] = (dict(zip(value[::2], value[1::2])) if kind == b"hash" else value, expiry)
        keys.pop((15, b"kvf:state"))
        keys.pop((15, b"kvf:saves"))
        return keys, client.value("FUNCTION", "LIST", "WITHCODE")


def check_unchanged(server, before: tuple):
    keys, libraries = everything_in(server)
    assert not {key: (before[0].get(key), keys.get(key)) for key in {*before[0], *keys} if before[0].get(key) != keys.get(key)}
    assert libraries == before[1]


def fill(ring, name: str) -> dict:
    """Writes keys with that prefix to all replicas. A ring over Redis also gets a function library."""
    values = ring.fill(ring.nodes[0], KEY_COUNT, name + ":")
    ring.wait_stored(values)
    if ring.kind == "redis":
        with ring.client(ring.nodes[0]) as client:
            assert client.value("FUNCTION", "LOAD", LIBRARY % (name, name)) == name.encode()
        ring.wait(lambda: all(everything_in(node.store)[1] for node in ring.nodes), "all stores have the library")
    return values


@contextlib.contextmanager
def retired_ring(folder, kind: str):
    """Yields a ring with the usual names, its id and its keys. It has just been flushed, and only its stores still run."""
    with OperatedRing(folder / "other", 0, kind) as other:
        with other.strings(other.nodes[0]) as client:
            assert client.flush()
        values = fill(other, "other")
        ring_id = other.report(other.nodes[0])["ring_id"]
        for node in other.nodes:
            other.terminate(node)
        yield other, ring_id, values


@pytest.mark.parametrize("kind, keeps_address", [("redis", False), ("durable-redis", False), ("durable-redis", True)])
def test_a_replacement_with_the_store_of_another_ring_stays_out(tmp_path, kind, keeps_address):
    with OperatedRing(tmp_path, keeps_address, kind) as ring:
        first, second, dead = ring.nodes
        values, members = fill(ring, "key"), list_of(ring, first)
        with retired_ring(tmp_path, kind) as (other, other_id, other_values):
            donor = other.nodes[2]
            before = everything_in(donor.store) if kind == "redis" else None
            ring.take_down(dead)
            host = dead if keeps_address else ring.new_host(dead, None)
            host.store = donor.store
            ring.start(host)

            place = donor.store.address if kind == "redis" else str(donor.store.path)
            for node in (host, first, second):
                wait_notice(ring, node, "foreign_store", address_of(host), name_of(host), place, "give it an empty store")
                assert command(ring, node, "status")[0] == 1
            assert ring.report(host)["state"] == "foreign"
            code, output = command(ring, first, "add", host.seed)
            assert code == 1 and place in output, output
            check_refusing(ring, host)
            watch_list(ring, [first, second], members)
            check_serving(ring, [first, second], values)
            ring.wait_stored({**values, **dict.fromkeys(other_values)}, [first, second])

            ring.terminate(host)
            if kind == "redis":
                check_unchanged(donor.store, before)
            # The donor runs alone, so no peer can repair its store.
            other.start(donor)
            other.wait(lambda: other.report(donor)["ring_id"] == other_id, "the store still belongs to its ring")
            with other.replica(donor) as store:
                assert {key: store.get(key) for key in (*values, *other_values)} == {**dict.fromkeys(values), **other_values}

        host.store = ring.new_store()
        ring.start(host)
        succeed(ring, first, "add", host.seed)
        wait_healthy(ring, [first, second, host])
        ring.wait_stored(values, [host])


def test_a_running_node_leaves_a_server_with_the_data_of_another_ring_alone(tmp_path, cleanup):
    with OperatedRing(tmp_path, 0, "redis") as ring:
        first, second, third = ring.nodes
        values, members = fill(ring, "key"), list_of(ring, first)
        with retired_ring(tmp_path, "redis") as (other, _, other_values):
            before = everything_in(other.nodes[2].store)
            with other.nodes[2].store.client() as client:
                assert client.value("SAVE") == b"OK"
        third.store.kill()
        swapped = RedisServer(other.folder, port=third.store.port)  # It loads the dump in that folder.
        cleanup.add(swapped.stop)

        for node in (third, first, second):
            wait_notice(ring, node, "foreign_store", address_of(third), swapped.address, "give it an empty store")
        check_refusing(ring, third)
        watch_list(ring, [first, second], members)
        check_serving(ring, [first, second], values)
        ring.wait_stored({**values, **dict.fromkeys(other_values)}, [first, second])
        check_unchanged(swapped, before)

        ring.terminate(third)
        swapped.kill()
        third.store.start()
        ring.start(third)
        wait_healthy(ring, ring.nodes)
        ring.wait_stored(values, [third])


@pytest.mark.parametrize("turn, kind", enumerate(["redis", "durable-redis", "embedded-redis", "memcached"]))
def test_a_forgotten_trial_host_does_not_flush_the_ring(tmp_path, turn, kind):
    with OperatedRing(tmp_path, turn, kind) as ring:
        values, members = fill(ring, "key"), list_of(ring, ring.nodes[0])
        with retired_ring(tmp_path, kind) as (trial, _, trial_values):
            host = trial.nodes[2]
            trial.write_seeds(host, [*ring.nodes[:2], host])
            trial.start(host)
            # These stores keep no ring id over a restart, so their host looks like a replacement that was not announced.
            notice = "proposed" if kind in ("embedded-redis", "memcached") else "foreign_store"
            for node in ring.nodes[:2]:
                wait_notice(ring, node, notice, address_of(host), name_of(host), "stop")
            watch_list(ring, ring.nodes, members)
            check_serving(ring, ring.nodes, values)
            ring.wait_stored({**values, **dict.fromkeys(trial_values)})


@pytest.mark.parametrize("turn, kind", enumerate(["redis", "durable-redis"]))
def test_a_replaced_host_stays_out_until_it_is_told_to_join(tmp_path, turn, kind):
    with OperatedRing(tmp_path, turn, kind) as ring:
        first, second, old = ring.nodes
        values = fill(ring, "key")
        ring.take_down(old)
        successor = ring.new_host(old, ring.new_store())
        ring.start(successor)
        succeed(ring, first, "add", successor.seed)
        wait_healthy(ring, [first, second, successor])
        members = list_of(ring, first)
        assert members[2][name_of(old)] == address_of(successor)

        ring.start(old)
        for node in (old, first, second):
            wait_notice(ring, node, "replaced", address_of(old), "kvferry ring join")
        ring.kill(first)
        watch_list(ring, [second, successor], members)
        check_serving(ring, [second, successor], values)
        assert ring.report(old)["state"] == "replaced" and command(ring, old, "status")[0] == 1

        ring.start(first)
        wait_healthy(ring, [first, second, successor])
        ring.terminate(successor)
        ring.wait_state(successor, "down", seen_by=[first, second])
        assert ring.report(old)["state"] == "replaced"
        succeed(ring, old, "join")
        wait_healthy(ring, [first, second, old])
        assert list_of(ring, first)[2][name_of(old)] == address_of(old)
        ring.wait_stored(values, [old])
        check_serving(ring, [old, first], values)


@pytest.mark.parametrize("has_right_port", [True, False], ids=["wrong rack", "wrong rack and port"])
def test_a_typo_in_the_seeds_adds_no_voter(tmp_path, has_right_port):
    with OperatedRing(tmp_path, has_right_port, "embedded-redis") as ring:
        first, second, third = ring.nodes
        values, members = fill(ring, "key"), list_of(ring, first)
        typo = RingNode(third.datacenter, "cc", third.token)
        typo.peer_port = third.peer_port if has_right_port else typo.peer_port
        ring.write_seeds(first, [first, second, typo])
        wait_notice(ring, first, "proposed", address_of(typo), name_of(typo), "counts in no quorum")
        watch_list(ring, ring.nodes, members)

        # With a fourth voter, the two remaining nodes would be no majority.
        ring.take_down(second)
        check_serving(ring, [first, third], values)
        ring.write_seeds(first, ring.nodes)
        ring.wait(lambda: not ring.report(first)["notices"], "the notices end with the typo")
        check_serving(ring, [first, third], values)
        for node in (first, third):
            assert list_of(ring, node) == members and node.metrics()["kvferry_ring_members_generation"] == members[1]


@NEEDS_NAMESPACES
def test_a_node_that_is_cut_off_cannot_remove_the_others(tmp_path):
    with FaultyRing(tmp_path, engine_in_turn(0), kind="embedded-redis", has_network=True, timeout=1000) as ring:
        alone, *majority = ring.start_all().nodes
        wait_healthy(ring, ring.nodes)
        values, members = ring.fill(alone, KEY_COUNT), list_of(ring, alone)
        with cut_off(ring, alone):
            for node in majority:
                ring.wait_state(node, "down", seen_by=[alone])
                code, output = command(ring, alone, "remove", name_of(node))
                assert code == 1 and "ring remove --force" in output, output
            with ring.strings(alone) as client:
                assert not client.set("minority", b"wrong")
            check_serving(ring, majority, values)
        wait_healthy(ring, ring.nodes)
        assert [list_of(ring, node) for node in ring.nodes] == [members] * 3
        check_serving(ring, ring.nodes, values)


def test_the_seeds_of_one_node_do_not_replace_a_silent_durable_majority(tmp_path):
    with OperatedRing(tmp_path, 0, "durable-redis") as ring:
        alone, *majority = ring.nodes
        values, members = fill(ring, "key"), list_of(ring, alone)
        for node in majority:
            ring.kill(node)
        successors = [ring.new_host(node, ring.new_store()) for node in majority]
        for node in (*successors, alone):
            ring.write_seeds(node, [alone, *successors])
        for node in successors:
            ring.start(node)
        for node in successors:
            wait_notice(ring, alone, "proposed", address_of(node), "ring add --force")
        watch_list(ring, [alone], members)

        for node in successors:
            ring.kill(node)
        ring.write_seeds(alone, [alone, *majority])
        for node in majority:
            ring.start(node)
        wait_healthy(ring, [alone, *majority])
        check_serving(ring, [alone, *majority], values)


def test_a_member_with_an_empty_seeds_file_serves_from_its_stored_list(tmp_path):
    with OperatedRing(tmp_path, 1, "durable-redis") as ring:
        first, second, third = ring.nodes
        values = fill(ring, "key")
        ring.terminate(third)
        ring.write_seeds(third, [])
        ring.start(third)
        wait_healthy(ring, ring.nodes)
        ring.kill(first)
        check_serving(ring, [third, second], values)


def test_a_scrub_decides_no_tie_while_a_member_is_down(tmp_path):
    with OperatedRing(tmp_path, 0, "redis") as ring:
        wrong, right, away = ring.nodes
        values = fill(ring, "key")
        ring.wait_stored(values)
        ring.terminate(away)
        with ring.replica(wrong) as store:
            assert store.set("key:1", b"wrong")
        succeed(ring, wrong, "scrub")
        ring.wait(lambda: "a member did not answer" in wrong.server.log(), "the node logs the undecided keys")
        ring.wait_stored(values, [right])
        ring.start(away)
        wait_healthy(ring, ring.nodes)
        succeed(ring, wrong, "scrub")
        ring.wait_stored(values)


def test_a_server_that_has_evicted_is_refilled_once_its_policy_is_corrected(tmp_path):
    with OperatedRing(tmp_path, 1, "redis") as ring:
        node = ring.nodes[2]
        values = fill(ring, "key")
        ring.wait_stored(values)
        with node.store.client() as store:
            assert store.value("CONFIG", "SET", "maxmemory-policy", "allkeys-lru", "maxmemory", "1gb") == b"OK"
            ring.wait(lambda: "may evict version records" in node.server.log(), "the node notices the policy")
            wait_healthy(ring, ring.nodes)
            # The order of evictions is random, so the test removes one key itself.
            assert store.value("DEL", "key:1") == 1
            assert store.value("SETRANGE", "ballast", 4000000, "b") == 4000001
            used = int(re.search(rb"used_memory:(\d+)", store.value("INFO", "memory"))[1])
            assert store.value("CONFIG", "SET", "maxmemory", used - 500000) == b"OK"
            ring.wait(lambda: b"evicted_keys:0" not in store.value("INFO", "stats"), "the server evicts")
            assert store.value("CONFIG", "SET", "maxmemory-policy", "noeviction", "maxmemory", 0) == b"OK"
        ring.wait_stored(values)


def test_a_removal_without_a_majority_must_be_forced(tmp_path):
    with OperatedRing(tmp_path, 1, "durable-redis") as ring:
        survivor, *dead = ring.nodes
        values, members = fill(ring, "key"), list_of(ring, survivor)
        for node in dead:
            ring.take_down(node)
        code, output = command(ring, survivor, "remove", name_of(dead[0]))
        assert code == 1 and "ring remove --force" in output, output
        watch_list(ring, [survivor], members)

        for node in dead:
            output = succeed(ring, survivor, "remove --force --no-wait", name_of(node))
            assert "warning: acknowledged writes that only the unreachable members have are lost" in output
            ring.wait_state(node, "left", seen_by=[survivor])
        check_serving(ring, [survivor], values)


def test_leaving_warns_that_no_spare_replica_is_left(tmp_path):
    with OperatedRing(tmp_path, 0, "embedded-redis") as ring:
        *staying, leaving = ring.nodes
        values = fill(ring, "key")
        output = succeed(ring, leaving, "leave")
        assert "warning: dc will have 2 replicas of each key and no spare replica" in output
        ring.wait_state(leaving, "left", seen_by=staying)
        check_serving(ring, staying, values)


QUIET_SECONDS = 1  # The shortest back-off is a tenth of this.


def tls_keys(authority, certificate) -> dict:
    return {"peer_tls_cert": certificate.cert, "peer_tls_key": certificate.key, "peer_tls_ca": authority.cert}


@pytest.mark.parametrize("has_expired", [False, True], ids=["another CA", "expired"])
def test_a_member_with_a_bad_certificate_is_named(tmp_path, has_expired):
    authority = Authority(tmp_path / "ca")
    bad = authority.issue("bad", days=-1) if has_expired else Authority(tmp_path / "ca", "other").issue("bad")
    with OperatedRing(tmp_path, has_expired, "embedded-redis", **tls_keys(authority, authority.issue("good"))) as ring:
        first, second, third = ring.nodes
        values = fill(ring, "key")
        ring.take_down(third)
        ring.start(third, **tls_keys(authority, bad))
        for node, peer in ((first, third), (second, third), (third, third)):
            status = wait_notice(ring, node, "tls", address_of(peer), name_of(peer), "fails the TLS handshake", "renew")
            assert "force" not in status
            assert command(ring, node, "status")[0] == 1
        check_serving(ring, [first, second], values)

        ring.terminate(third)
        ring.start(third)
        wait_healthy(ring, ring.nodes)
        ring.wait(lambda: not any(notices(ring, node, "tls") for node in ring.nodes), "the notices end")
        ring.wait_stored(values, [third])


@pytest.mark.parametrize("convergence", ["on", "off"])
def test_nodes_that_reject_each_other_back_off_until_one_is_mended(tmp_path, convergence):
    authority = Authority(tmp_path / "ca")
    good = authority.issue("good")
    with ConvergingRing(tmp_path, engine_in_turn(len(convergence)), {"dc/a": 1, "dc/b": 1}, "embedded-redis",
                        convergence=convergence, **tls_keys(authority, good)) as ring:
        staying, expired = ring.nodes

        def failures() -> float:
            return staying.metrics()['kvferry_ring_events_total{event="peer_failures"}']

        def is_quiet() -> bool:
            before = failures()
            time.sleep(QUIET_SECONDS)
            return failures() == before

        ring.terminate(expired)
        ring.start(expired, **tls_keys(authority, authority.issue("bad", days=-1)))
        ring.wait(is_quiet, "the attempts have become rare")

        # A peer that is admitted resets the back-off, so that each link soon makes several attempts.
        context = ssl.create_default_context(cafile=authority.cert)
        context.load_cert_chain(good.cert, good.key)
        before = failures()
        with context.wrap_socket(socket.create_connection((staying.peer_host, staying.peer_port)), server_hostname="localhost"):
            wait_for(lambda: failures() >= before + 6 * WORKERS, 15, "all workers retry")

        ring.terminate(expired)
        ring.start(expired)
        ring.wait_connected()


def test_status_warns_of_a_peer_certificate_that_expires_soon(tmp_path):
    authority = Authority(tmp_path / "ca")
    certificate = authority.issue("node", days=365)
    with OperatedRing(tmp_path, 1, "embedded-redis", **tls_keys(authority, certificate)) as ring:
        node = ring.nodes[0]
        assert str(certificate.cert) not in succeed(ring, node, "status")
        authority.issue("node", days=3)
        ring.reload(node)
        phrase = "the certificate in '%s' expires on" % certificate.cert
        ring.wait(lambda: any(phrase in each["text"] for each in notices(ring, node, "certificate")), "the report has the notice")
        assert re.search("^warning: %s: %s .*; renew it$" % (name_of(node), re.escape(phrase)), command(ring, node, "status")[1],
                         re.MULTILINE)


# The following functions encode the structs of src/ring/members/messages.h.
HELLO_FRAME = 67
HELLO_EPOCH = 2 ** 64 - 1
REFUSAL = b"-"


def stamp(moment: int = 0, origin: int = 0) -> bytes:
    return struct.pack("<QI", moment, origin)


def string(text: str) -> bytes:
    return bytes([len(text)]) + text.encode()


def roster_entry() -> bytes:
    return string("dc") + string("z") + struct.pack("<BQB", 1, 0, 0) + stamp()


def member_list(ring_id: int = 0, generation: int = 0, members=()) -> bytes:
    return struct.pack("<QIQ", ring_id, 0, generation) + stamp() + bytes([len(members)]) + b"".join(members)


def hello(listed: bytes = member_list(), process: int = 1) -> bytes:
    envelope = bytes(8) + stamp(HELLO_EPOCH)
    sender = b"\x02" + stamp(1, process) + roster_entry() + string("") + string("store")
    state = bytes(8) + string("") + stamp() + bytes(7)
    about_receiver = bytes(8) + string("") + bytes(5)
    client_ports = (string("") + bytes(2)) * 2
    return envelope + sender + listed + state + about_receiver + client_ports


def hello_with_a_wrong_list(ring_id: int) -> bytes:
    """The list has a later generation, and the id of its only member does not match that member's name."""
    member = struct.pack("<Q", 1) + roster_entry() + string("127.0.0.1:1") + b"\x00" + stamp() + b"\x00"
    return hello(member_list(ring_id, 99, [member]))


@contextlib.contextmanager
def peer_port(node):
    """Yields a function that sends one frame to the node's peer port, and returns the payload of the reply."""
    with connect((node.peer_host, node.peer_port)) as connection, connection.makefile("rb") as stream:
        codec, ids = Codec(exact_reader(stream)), itertools.count(1)

        def ask(payload: bytes, frame_type: int) -> bytes:
            connection.sendall(codec.compose(Frame(next(ids), frame_type, payload)))
            return codec.read().payload

        yield ask


MALFORMED_HELLOS = {
    "is incomplete": lambda _: hello()[:-1],
    "does not have the length of its format": lambda _: hello() + bytes(200),  # More than a trace and a profile.
    "names no valid process": lambda _: hello(process=0),
    "list of members in the hello is malformed": hello_with_a_wrong_list,
}


@pytest.mark.parametrize("problem", MALFORMED_HELLOS)
def test_a_malformed_hello_is_logged_and_changes_nothing(tmp_path, problem):
    with OperatedRing(tmp_path, 0, "embedded-redis") as ring:
        node = ring.nodes[0]
        values, members = fill(ring, "key"), list_of(ring, node)
        with peer_port(node) as ask:
            assert ask(request("EXISTS", "kvferry:hello:1"), REQUEST) == b"+1\r\n"
            assert ask(MALFORMED_HELLOS[problem](int(members[0], 16)), HELLO_FRAME) == REFUSAL
            node.server.wait_log("ignoring a malformed message from another node.*" + problem)
            assert not ring.report(node)["notices"]
            # The intact hello gets an answer, so the damage is what caused the refusal.
            assert ask(hello(), HELLO_FRAME) != REFUSAL
        ring.wait(lambda: ring.report(node)["counters"]["malformed_messages"] == 1, "the message is counted")
        check_serving(ring, ring.nodes, values)
        assert [list_of(ring, each) for each in ring.nodes] == [members] * 3
