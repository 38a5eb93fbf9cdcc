"""CLIENT TRACKING through static pools and routes: it behaves as on a server, and no client keeps a stale value."""

import re
import urllib.request

import pytest

from support.caching_client import EVERYTHING, SECONDS, CachingClient, check_client_caches, check_node_redis
from support.kvferry import one_worker, pool, store
from support.ports import free_port
from support.process import wait_for
from support.redis import ReplyError, request, value_of
from support.ring import Ring
from support.upgrades import Lineage

PATIENT = {"timeout": "30s", "connect_timeout": "30s", "backoff_max": "100ms"}


def redis_pool(servers, port=0, **keys) -> str:
    return pool("main", [server.port for server in servers], port, protocol="redis", **PATIENT, **keys)


def routes(entry: str, port=0, **pools) -> str:
    lines = ["kvferry:", "  workers: 1", "  routes:", "    - {listen: 127.0.0.1:%d, protocol: redis, %s}" % (port, entry)]
    lines += ["%s: {protocol: redis, cache: true, timeout: 30s, connect_timeout: 30s, servers: [%s:1]}"
              % (name, server.address)
              for name, server in pools.items()]
    return "\n".join(lines) + "\n"


def feeds_of(direct) -> list:
    """Returns the ids of a server's clients that track in broadcast mode."""
    return re.findall(r"(?m)^id=(\d+) .* flags=\w*B", direct.value("CLIENT", "LIST").decode())


@pytest.fixture
def server(redis_server):
    return redis_server(kind="reference")


@pytest.fixture
def direct(server):
    with server.client(seconds=SECONDS) as client:
        yield client


@pytest.fixture
def port(kvferry, server):
    return kvferry("kvferry:\n  workers: 2\n" + redis_pool([server])).port()


@pytest.fixture
def both(port, server):
    """The ports of the server and of the proxy, for checks that must hold on each."""
    return server.port, port


@pytest.fixture
def caching(cleanup):
    def connect(*args, **options):
        client = CachingClient(*args, **options)
        cleanup.add(client.close)
        return client
    return connect


def changed(client, direct, *keys, fence="fence") -> list:
    """Writes the keys past the proxy, and returns which invalidations that gives. The client must be watching `fence`."""
    for key in (*keys, fence):
        direct.value("INCR", key)
    while not {fence, EVERYTHING} & set(client.invalidated):
        client.take_push(client.receive_reply())
    found, client.invalidated = client.invalidated, []
    assert EVERYTHING not in found
    return sorted(key for key in found if key != fence)


DIALOGUE = """TRACKING on PREFIX a|TRACKING on OPTIN OPTOUT|TRACKING on BCAST OPTIN|TRACKING on REDIRECT 99999
TRACKING on REDIRECT x|TRACKING on REDIRECT|TRACKING maybe|TRACKING on BCAST PREFIX a PREFIX b PREFIX ab
CACHING yes|TRACKING on|CACHING yes|CACHING no|TRACKING on BCAST|TRACKING on OPTIN NOLOOP|CACHING no|CACHING x
CACHING yes|PING|TRACKING on OPTOUT|TRACKING off|TRACKING on OPTOUT|CACHING no|TRACKING off
TRACKING on BCAST PREFIX b: PREFIX a:|TRACKING on BCAST PREFIX a:1|TRACKING on BCAST PREFIX c NOLOOP
TRACKING on|RESET|TRACKING on BCAST|TRACKING off"""


@pytest.mark.parametrize("version", [2, 3])
def test_commands_are_answered_as_by_a_server(both, redis_wire, version):
    def transcript(client):
        for line in re.split(r"[|\n]", DIALOGUE):
            words = [line] if line in ("PING", "RESET") else ["CLIENT", *line.split()]
            yield (line, client.command(*words), client.command("CLIENT", "TRACKINGINFO"), client.command("CLIENT", "GETREDIR"),
                   re.findall(rb" (?:flags|redir)=\S+", client.command("CLIENT", "INFO")))

    real, ours = (list(transcript(redis_wire(each, version=version, seconds=SECONDS))) for each in both)
    assert ours == real


def test_keys_that_were_read_are_invalidated_once(both, direct, caching):
    for each in both:
        client = caching(each)
        client.run("MGET", "a", "b", "fence")
        client.run("EVAL", "return redis.call('GET', KEYS[1])", 1, "script")
        assert changed(client, direct, "a", "unread", "script") == ["a", "script"]
        client.run("GET", "fence")
        assert changed(client, direct, "a", "b") == ["b"]
        direct.value("FLUSHALL")
        assert client.wait_invalidated(EVERYTHING) == [EVERYTHING]


@pytest.mark.parametrize("mode, answer, tracked", [("OPTIN", "yes", ["a", "m1", "m2"]), ("OPTOUT", "no", ["b", "c"])])
def test_client_caching_applies_to_one_command_or_transaction(both, direct, caching, mode, answer, tracked):
    opt = "CLIENT CACHING " + answer
    for each in both:
        client = caching(each, mode)
        fence = [opt] * (mode == "OPTIN") + ["GET fence"]
        for line in [opt, "GET a", "GET b", opt, "PING", "GET c", opt, "MULTI", "GET m1", "GET m2", "EXEC", *fence]:
            assert not isinstance(client.run(*line.split()), ReplyError)
        assert changed(client, direct, "a", "b", "c", "m1", "m2") == tracked


def test_broadcasts_follow_the_prefixes(both, direct, caching):
    for each in both:
        client = caching(each, "BCAST", "PREFIX", "a:", "PREFIX", "fence")
        assert changed(client, direct, "a:1", "b:1", "a:2") == ["a:1", "a:2"]


@pytest.mark.parametrize("options, messages", [
    ((), [[b"a:1"], [b"a:2"], [b"b:1"]]), (("BCAST", "PREFIX", "a:", "PREFIX", "b:"), [[b"a:1", b"a:2"], [b"b:1"]])])
def test_a_message_names_one_key_or_the_keys_of_one_prefix(both, direct, caching, options, messages):
    for each in both:
        client = caching(each, *options)
        client.fetch("a:1", "a:2", "b:1")
        direct.value("MSET", "a:1", 1, "a:2", 1, "b:1", 1)
        assert [value_of(client.receive_reply())[1] for _ in messages] == messages


def test_broadcasts_name_only_keys_that_the_user_may_read(kvferry, server, direct, caching):
    users = ["user ann on >secret ~shop:* ~fence %W~log:* -@all +@connection +@hash +strlen (%R~news:* +get)",
             "user bob on >secret ~fence +@all"]
    port = kvferry("kvferry:\n  users: %s\n" % users + redis_pool([server])).port()
    client = caching(port, "BCAST", login=("ann", "secret"))
    assert changed(client, direct, "shop:1", "private", "log:1", "news:1") == ["news:1", "shop:1"]
    assert client.run("STRLEN", "log:1") == 1  # No broadcast would end the life of this reply.
    assert client.wait_invalidated("log:1") == ["log:1"]
    assert client.run("AUTH", "bob", "secret") == b"OK"
    direct.value("INCR", "shop:1")
    assert client.wait_invalidated(EVERYTHING) == [EVERYTHING]
    assert changed(client, direct, "shop:1") == []


def test_an_own_write_is_invalidated_with_its_reply_unless_noloop(both, direct, caching):
    for each in both:
        client, quiet = caching(each), caching(each, "NOLOOP")
        client.fetch("own")
        client.run("SET", "own", 1)
        client.run("PING")
        assert client.invalidated == ["own"]
        quiet.fetch("written", "kept", "fence")
        quiet.run("SET", "written", 1)
        quiet.run("SET", "kept", 1, "XX")  # It changes nothing, so the key stays tracked.
        assert changed(quiet, direct, "kept") == ["kept"]
        direct.value("DEL", "kept")


def test_a_failed_write_under_noloop_leaves_nothing_unwatched(port, direct, caching):
    direct.value("SET", "k", "text")
    client = caching(port, "NOLOOP")
    client.hold("k")
    assert isinstance(client.run("INCR", "k"), ReplyError)
    direct.value("SET", "k", "new")
    client.wait_dropped("k")


def test_redirect_reaches_clients_of_all_workers_in_both_versions(both, direct, redis_wire):
    for each in both:
        for version in (2, 3) * 4:
            receiver, reader = (redis_wire(each, version=version, seconds=SECONDS) for _ in range(2))
            number, key = receiver.value("CLIENT", "ID"), b"k%d" % reader.value("CLIENT", "ID") + b":%d" % each
            receiver.value("SUBSCRIBE", "__redis__:invalidate")
            assert reader.value("CLIENT", "TRACKING", "ON", "REDIRECT", number) == b"OK"
            assert reader.value("CLIENT", "GETREDIR") == number
            reader.value("GET", key)
            direct.value("SET", key, 1)
            head = [b"message", b"__redis__:invalidate"] if version == 2 else [b"invalidate"]
            assert value_of(receiver.receive_reply()) == [*head, [key]]
        reader.value("GET", "last")
        receiver.close()
        wait_for(lambda r=reader, n=number: r.value("CLIENT", "LIST", "ID", n) == b"txt:", SECONDS, "the receiver is gone")
        direct.value("INCR", "last")
        assert value_of(reader.receive_reply()) == [b"tracking-redir-broken", number]
        assert b" flags=tR " in reader.value("CLIENT", "INFO")


def test_an_invalidation_follows_the_reply_that_it_outdates(kvferry, server, direct, redis_server, caching):
    slow = redis_server()
    port = kvferry(routes('map: {"slow": b}, default: a', a=server, b=slow)).port()
    client, witness = caching(port), caching(port, "BCAST")
    direct.value("SET", "k", "old")
    witness.wait_invalidated("k")
    slow.freeze()
    client.send(request("SET", "slow", 1) + request("GET", "k"))
    wait_for(lambda: b"cmdstat_get:" in direct.value("INFO", "commandstats"), SECONDS, "the read has run")
    direct.value("SET", "k", "new")
    witness.wait_invalidated("k")
    slow.thaw()
    assert [value_of(client.receive_reply()) for _ in range(2)] == [b"OK", b"old"]
    client.cache["k"] = b"old"
    client.wait_dropped("k")


def test_a_blocked_client_is_invalidated_and_watch_is_covered(port, direct, caching):
    client = caching(port)
    client.run("WATCH", "watched")
    client.fetch("watched", "fence")
    client.run("UNWATCH")
    client.send(request("BLPOP", "jobs", 0))
    wait_for(lambda: b"blocked_clients:1" in direct.value("INFO", "clients"), SECONDS, "BLPOP blocks")
    assert changed(client, direct, "watched") == ["watched"]


def test_no_stale_value_survives_writes_past_the_proxy(kvferry, redis_server, redis_wire):
    servers = [redis_server(), redis_server()]
    writers = [redis_wire(server.port, seconds=SECONDS) for server in servers]
    check_client_caches(kvferry(redis_pool(servers)).port(), ["key%d" % number for number in range(0, 800, 100)],
                        lambda key, value: [writer.value("SET", key, value) for writer in writers])


def test_node_redis_caches_and_is_invalidated(port, server):
    check_node_redis(port, "key", server.port)


def test_nothing_is_cached_while_changes_cannot_be_reported(port, direct, caching):
    client = caching(port)
    client.hold("k")
    direct.value("ACL", "SETUSER", "default", "-client|tracking")
    direct.value("CLIENT", "KILL", "ID", *feeds_of(direct))
    client.wait_invalidated(EVERYTHING)
    client.fetch("k")
    assert client.wait_invalidated("k") == ["k"]
    direct.value("ACL", "SETUSER", "default", "+@all")
    client.wait_invalidated(EVERYTHING)
    client.hold("k")
    direct.value("SET", "k", 1)
    client.wait_dropped("k")


def test_a_silent_server_invalidates_everything(port, server, caching):
    client = caching(port)
    client.hold("k")
    server.freeze()
    client.wait_invalidated(EVERYTHING)
    server.thaw()


def test_a_full_table_invalidates_its_oldest_key(kvferry, server, caching):
    admin = free_port()
    proxy = kvferry("kvferry:\n  admin: {listen: 127.0.0.1:%d}\n" % admin + redis_pool([server], tracking_table_keys=2))
    client = caching(proxy.port("main"))
    client.fetch("a", "b", "c")
    assert client.wait_invalidated("a") == ["a"]
    assert b"tracking_clients:1\r" in client.run("INFO", "clients")
    with urllib.request.urlopen("http://127.0.0.1:%d/metrics" % admin, timeout=SECONDS) as reply:
        metrics = reply.read().decode()
    assert 'kvferry_redis_tracked_keys{pool="main"} 2' in metrics
    assert 'kvferry_redis_invalidations_total{pool="main",cause="evicted"} 1' in metrics


def test_renamed_keys_are_reported_under_the_names_of_the_client(kvferry, server, direct, caching):
    port = kvferry(routes('map: {"app:": {rename: {child: a, to: "tenant:"}}}', a=server)).port()
    client, broadcast = caching(port), caching(port, "BCAST")
    client.fetch("app:1")
    for key in ("other", "app:2", "tenant:1"):
        direct.value("SET", key, 1)
    assert client.wait_invalidated("app:1") == broadcast.wait_invalidated("app:1") == ["app:1"]


@pytest.mark.parametrize("what", ["servers", "routes"])
def test_a_reload_that_moves_keys_invalidates_everything(kvferry, redis_server, caching, what):
    servers, port = [redis_server(), redis_server()], free_port()
    configs = [redis_pool([server], port) if what == "servers" else
               routes("map: {other: %s}, default: %s" % names, port, a=servers[0], b=servers[1])
               for names, server in zip([("b", "a"), ("a", "b")], servers)]
    proxy = kvferry(configs[0])
    client = caching(port)
    client.hold("k")
    proxy.reload(configs[1])
    client.wait_invalidated(EVERYTHING)
    client.hold("k")
    with servers[1].client() as direct:
        direct.value("SET", "k", 1)
    client.wait_dropped("k")


def test_a_client_whose_new_target_cannot_be_tracked_is_closed(kvferry, server, caching):
    port = free_port()
    proxy = kvferry(routes("default: a", port, a=server))
    client = caching(port)
    proxy.reload(routes("default: a", port) + "a: {protocol: store}\n")
    assert client.replies_before(b"")[-1] == b""


def test_users_of_the_servers_can_track(kvferry, server, direct, caching):
    direct.value("ACL", "SETUSER", "ann", "on", ">secret", "~*", "+@all")
    client = caching(kvferry(redis_pool([server], auth_mode="passthrough")).port(), login=("ann", "secret"))
    client.fetch("k", "fence")
    assert changed(client, direct, "k") == ["k"]


def test_targets_without_tracking_refuse_it(kvferry, redis_server, memcached, redis_wire):
    old = one_worker(redis_pool([redis_server("--rename-command", "HELLO", "")]))
    bridged = routes("default: {bridge: {child: m}}") + "m: {servers: [127.0.0.1:%d:1]}\n" % memcached().port
    for config, reason in [(old, "Redis 6 or later"), (store(), "embedded store"), (bridged, "bridges")]:
        client = redis_wire(kvferry(config).port(), version=3, seconds=SECONDS)
        assert reason in str(client.value("CLIENT", "TRACKING", "ON"))
        assert client.value("CLIENT", "GETREDIR") == -1
        assert client.value("GET", "k") is None


@pytest.mark.parametrize("route, is_refused", [
    ("failover: {children: [a, b]}", True), ("allfastest: {ttl: 0, children: [a, b]}", True),
    ("random: {children: [a, b]}", True),
    ("zfailover: {children: {x: a, y: b}, local_zone: x}", True), ("allsync: {ttl: 0, children: [a, b]}", False)])
def test_routes_whose_answering_child_varies_refuse_it(kvferry, server, redis_wire, route, is_refused):
    port = kvferry(routes('map: {"k": {%s}}, default: a' % route, a=server, b=server)).port()
    reply = redis_wire(port, version=3, seconds=SECONDS).command("CLIENT", "TRACKING", "ON")
    assert b"another child answers" in reply if is_refused else reply == b"+OK\r\n"


def test_a_ring_without_convergence_refuses_it(tmp_path, io):
    with Ring(tmp_path, io, {"dc/rack": 1}) as ring, ring.nodes[0].client(seconds=SECONDS) as client:
        assert b"on a ring needs 'convergence: on'" in client.command("CLIENT", "TRACKING", "ON")
        assert client.value("CLIENT", "GETREDIR") == -1


def test_an_upgrade_closes_tracking_clients_and_their_receivers(tmp_path, cleanup, io, server, redis_wire, caching):
    port = free_port()
    lineage = Lineage(tmp_path, io, redis_pool([server], port))
    cleanup.add(lineage.stop)
    lineage.wait_started()
    receiver, plain = redis_wire(port, version=3, seconds=SECONDS), redis_wire(port, seconds=SECONDS)
    clients = [caching(port), caching(port, "REDIRECT", receiver.value("CLIENT", "ID")), receiver]
    assert plain.value("PING") == b"PONG"
    lineage.upgrade()
    for client in clients:
        assert client.replies_before(b"")[-1] == b""
    assert plain.value("PING") == b"PONG"
