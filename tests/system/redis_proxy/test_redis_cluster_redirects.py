"""Commands through real servers while slots migrate and primaries change. No client may see MOVED or ASK."""

import itertools
import random
import re
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.certificates import Authority
from support.kvferry import pool
from support.ports import free_port
from support.process import wait_for
from support.redis import ReplyError, request, value_of
from support.redis_cluster import RedisCluster, slot_of
from support.redis_sentinel import SentinelSetup

USERS = ("user ann on >secret ~* &* +@all", "user bob on >secret ~* +@read +@write +ping")
PATIENT = {"timeout": "30s", "connect_timeout": "10s", "restart_wait": "10s", "tryagain_timeout": "30s"}
WAIT_SECONDS = 60
NOT_RUN = re.compile(r"did not run|^CLUSTERDOWN |^TRYAGAIN |because of: CLUSTERDOWN|not sent|before the command was sent"
                     r"|could not connect|no usable backend|backend was removed")
TAGS = ("{t%d}" % number for number in itertools.count())


def cluster_pool(cluster, **keys) -> str:
    return pool("main", cluster.seeds, **{"protocol": "redis_cluster", **PATIENT, **keys})


def pipeline(client, commands) -> list:
    client.send(b"".join(request(*words) for words in commands))
    return [value_of(client.receive_reply()) for _ in commands]


def other_primary(cluster, key):
    owner = cluster.owner_of(key)
    return next(node for node in cluster.primaries if node is not owner)


@pytest.fixture(name="cluster", scope="module")
def fixture_cluster(tmp_path_factory):
    with RedisCluster(tmp_path_factory.mktemp("cluster"), primaries=2, empty=1, config=USERS) as cluster:
        yield cluster


@pytest.fixture(name="connect")
def fixture_connect(redis_wire):
    def connect(port, *login, **options):
        client = redis_wire(port, *login, **options)
        client.socket.settimeout(WAIT_SECONDS)
        return client
    return connect


def through_migration(cluster, client, check, target=None):
    """Calls check(a, b) before, during and after the migration of a slot. Key a moves before key b does."""
    tag = next(TAGS)
    a, b = tag + "a", tag + "b"
    assert client.value("MSET", a, 0, b, 0) == b"OK"
    check(a, b)
    migration = cluster.begin_migration(slot_of(tag), target or other_primary(cluster, tag))
    migration.move(a)
    check(a, b)
    migration.finish()
    check(a, b)
    cluster.wait_settled()


def check_plain_commands(client):
    def check(a, b):
        commands = [("SET", a, 1), ("SET", b, 10), ("INCR", a), ("INCR", b), ("GET", a), ("GET", b)]
        assert pipeline(client, commands * 20) == [b"OK", b"OK", 2, 11, b"2", b"11"] * 20
    return check


@pytest.mark.parametrize("version", [2, 3])
def test_split_commands(kvferry, cluster, connect, version):
    client = connect(kvferry(cluster_pool(cluster)).port(), version=version)
    others = ["other%d" % number for number in range(30)]

    def check(a, b):
        for key in (a, b):
            keys = [key, *others]
            assert client.value("MSET", *itertools.chain(*zip(keys, keys))) == b"OK"
            assert client.value("MGET", *keys, "missing") == [each.encode() for each in keys] + [None]
            commands = [("MSET", key, 1, others[0], 2), ("INCR", key), ("MGET", key, others[0])]
            assert pipeline(client, commands * 5) == [b"OK", 2, [b"2", b"2"]] * 5
            assert client.value("EXISTS", *keys) == len(keys)
        assert client.value("DEL", a, *others, "missing") == len(others) + 1
    through_migration(cluster, client, check)


def test_wide_pipelined_splits_do_not_fill_a_link(kvferry, cluster, connect):
    client = connect(kvferry(cluster_pool(cluster, max_inflight=500)).port())
    keys = ["absent%d" % number for number in range(200)]
    assert pipeline(client, [("MGET", *keys)] * 20) == [[None] * len(keys)] * 20


def test_what_a_cluster_cannot_do_is_refused(kvferry, cluster, connect):
    client = connect(kvferry(cluster_pool(cluster)).port())
    first, second = (cluster.key_on(cluster.primaries[0], prefix) for prefix in "xy")
    for words, error in ((("RENAME", first, second), b"-CROSSSLOT"), (("SWAPDB", 0, 1), b"-ERR"),
                         (("MOVE", first, 1), b"-ERR MOVE is not allowed in cluster mode"), (("SELECT", 1), b"-ERR")):
        assert client.command(*words).startswith(error), words
    replies = pipeline(client, [("SELECT", 0), ("MULTI",), ("GET", first), ("GET", second), ("EXEC",)])
    assert [str(reply).split()[0] for reply in replies[3:]] == ["CROSSSLOT", "EXECABORT"]


def test_transactions_and_scripts_run_once(kvferry, cluster, connect):
    client = connect(kvferry(cluster_pool(cluster)).port())
    body = "return redis.call('incr', KEYS[1])"
    sha = client.value("SCRIPT", "LOAD", body)

    def check(a, _):
        for node in cluster.nodes:
            node.run("SCRIPT", "FLUSH")
        replies = pipeline(client, [("SET", a, 0), ("EVALSHA", sha, 1, a)])
        replies += pipeline(client, [("MULTI",), ("PING",), ("INCR", a), ("EVALSHA", sha, 1, a), ("EXEC",), ("EVAL", body, 1, a)])
        assert replies[1] == 1 and replies[-2:] == [[b"PONG", 2, 3], 4]
    through_migration(cluster, client, check)


def test_a_command_on_half_migrated_keys_waits(kvferry, cluster, connect):
    client = connect(kvferry(cluster_pool(cluster)).port())
    tag = next(TAGS)
    assert pipeline(client, [("SADD", tag + "a", 1), ("SADD", tag + "b", 2)]) == [1, 1]
    migration = cluster.begin_migration(slot_of(tag), other_primary(cluster, tag))
    migration.move(tag + "a")
    migration.source.run("CONFIG", "RESETSTAT")
    client.send(request("SUNIONSTORE", tag + "a", tag + "a", tag + "b"))
    wait_for(lambda: migration.source.info("INFO", "errorstats"), WAIT_SECONDS, "the source has declined the command")
    migration.finish()
    assert value_of(client.receive_reply()) == 2
    cluster.wait_settled()


def test_a_command_on_half_migrated_keys_is_not_split(kvferry, cluster, connect):
    client = connect(kvferry(cluster_pool(cluster, tryagain_timeout="50ms")).port())
    tag = next(TAGS)
    a, b = tag + "a", tag + "b"
    assert client.value("MSET", a, 1, b, 1) == b"OK"
    migration = cluster.begin_migration(slot_of(tag), other_primary(cluster, tag))
    migration.move(a)
    replies = [client.command(*words) for words in (("MSET", a, 2, b, 2), ("DEL", a, b), ("MGET", a, b))]
    migration.finish()
    cluster.wait_settled()
    assert all(reply.startswith(b"-TRYAGAIN") for reply in replies), replies
    assert client.value("MGET", a, b) == [b"1", b"1"]


def test_a_redirect_that_a_script_makes_up_is_not_followed(kvferry, cluster, connect):
    client = connect(kvferry(cluster_pool(cluster)).port())
    key = next(TAGS)
    body = "redis.call('incr', KEYS[1]) return redis.error_reply(ARGV[1])"
    moved = "MOVED %d %s" % (slot_of(key), other_primary(cluster, key).address)
    assert "may have run" in str(client.value("EVAL", body, 1, key, moved))
    assert str(client.value("EVAL", body, 1, key, "TRYAGAIN later")) == "TRYAGAIN later"
    assert client.value("GET", key) == b"2"
    assert pipeline(client, [("SET", key, "-" + moved), ("GET", key)]) == [b"OK", b"-" + moved.encode()]


def test_large_values(kvferry, cluster, connect):
    client = connect(kvferry(cluster_pool(cluster)).port())

    def check(a, b):
        for size in (100_000, 3_000_000):
            value = random.randbytes(size)
            assert pipeline(client, [("SET", a, value), ("SET", b, value)]) == [b"OK", b"OK"]
            assert pipeline(client, [("STRLEN", a), ("GET", b), ("GET", a), ("GET", b)]) == [size, value, value, value]
    through_migration(cluster, client, check)


def test_a_request_too_large_to_resend_says_that_it_did_not_run(kvferry, cluster, connect):
    client = connect(kvferry(cluster_pool(cluster)).port())
    key = next(TAGS)
    migration = cluster.begin_migration(slot_of(key), other_primary(cluster, key))
    assert "too large to resend; it did not run" in str(client.value("SET", key, b"x" * (20 << 20)))
    assert client.value("EXISTS", key) == 0
    migration.cancel()


def test_a_node_without_slots_takes_a_migrating_key(kvferry, cluster, connect):
    client = connect(kvferry(cluster_pool(cluster, slow_lane="[incr]")).port())
    through_migration(cluster, client, check_plain_commands(client), cluster.nodes[-1])


def test_passthrough_users(kvferry, cluster, connect):
    proxy = kvferry(cluster_pool(cluster, auth_mode="passthrough"))
    ann, bob = connect(proxy.port(), "ann", "secret"), connect(proxy.port(), "bob", "secret")
    through_migration(cluster, ann, check_plain_commands(ann))
    key = next(TAGS)
    migration = cluster.begin_migration(slot_of(key), other_primary(cluster, key))
    reply = bob.value("SET", key, 1)  # Newer servers let every user send ASKING.
    assert reply == b"OK" or "+asking" in str(reply)
    migration.finish()
    cluster.wait_settled()


def test_routes(kvferry, cluster, connect):
    routes = ("kvferry:\n  routes:\n    - name: front\n      listen: 127.0.0.1:0\n      protocol: redis\n"
              "      default: { readwrite: { read: main, write: main } }\n")
    client = connect(kvferry(routes + cluster_pool(cluster)).port("front"))
    through_migration(cluster, client, check_plain_commands(client))


def test_lua(kvferry, cluster, connect, tmp_path):
    script, port = tmp_path / "routes.lua", free_port()
    script.write_text("""
        function mcp_config_pools() return mcp.named_pool("main") end
        function mcp_config_routes(pool)
            local fgen = mcp.funcgen_new()
            local handle = fgen:new_handle(pool)
            fgen:ready({ f = function(rctx) return function(req) return rctx:enqueue_and_wait(req, handle) end end })
            mcp.attach(mcp.RESP_ANY, fgen)
        end""")
    kvferry('kvferry:\n  lua: { file: "%s", listen: "127.0.0.1:%d" }\n' % (script, port) + cluster_pool(cluster), ports=[port])
    client = connect(port)
    through_migration(cluster, client, check_plain_commands(client))


@pytest.fixture(name="secured", scope="module")
def fixture_secured(tmp_path_factory):
    folder = tmp_path_factory.mktemp("secured")
    with RedisCluster(folder, primaries=2, tls=Authority(folder), password="secret") as cluster:
        yield cluster


def test_tls_and_a_password(kvferry, secured, connect):
    proxy = kvferry(cluster_pool(secured, redis_auth="secret", tls='{ ca: "%s" }' % secured.nodes[0].tls.cert))
    client = connect(proxy.port(), "secret")
    through_migration(secured, client, check_plain_commands(client))


class Counters:
    """One client's keys, with every value that each key may have after the replies so far."""

    def __init__(self, keys, seed):
        self.random = random.Random(seed)
        self.possible = {key: {0} for key in keys}
        self.commands = self.errors = 0

    def next_command(self):
        if self.random.random() < 0.1:
            return ("MGET", *self.random.sample(list(self.possible), 5))
        key, number = self.random.choice(list(self.possible)), self.random.randrange(1, 10**6)
        return self.random.choice([("GET", key), ("INCRBY", key, number), ("INCRBY", key, number), ("GETSET", key, number)])

    def check_mget(self, keys, reply):
        if isinstance(reply, ReplyError):
            assert not re.search(r"\b(MOVED|ASK)\b", str(reply)), (keys, reply)
            self.commands += 1
            self.errors += 1
            return
        for key, value in zip(keys, reply, strict=True):
            assert int(value) in self.possible[key], (key, value, self.possible[key])
            self.possible[key] = {int(value)}
        self.commands += 1

    def check(self, words, reply):
        if words[0] == "MGET":
            self.check_mget(words[1:], reply)
            return
        name, key = words[:2]
        before = self.possible[key]

        def after(value):
            return value if name == "GET" else words[2] if name == "GETSET" else value + words[2]
        self.commands += 1
        if isinstance(reply, ReplyError):
            self.errors += 1
            if "may have run" in str(reply):
                self.possible[key] = {after(value) for value in before} | before
            else:
                assert NOT_RUN.search(str(reply)), (words, reply)
            return
        seen = int(reply) - (words[2] if name == "INCRBY" else 0)
        assert seen in before, (words, reply, before)
        self.possible[key] = {after(seen)}

    def run(self, client, is_over):
        """Keeps a second batch in flight, so that new commands arrive while older ones are redirected."""
        batches = []
        while batches or not is_over():
            while len(batches) < 2 and not is_over():
                batches.append([self.next_command() for _ in range(50)])
                client.send(b"".join(request(*words) for words in batches[-1]))
            for words in batches.pop(0) if batches else ():
                self.check(words, value_of(client.receive_reply()))


def test_pipelined_commands_keep_their_order_through_migrations_and_a_failover(kvferry, connect, tmp_path):
    total, seed = 100_000, random.randrange(1 << 32)
    print("seed", seed)
    keys = ["{slot%d}%d" % (number % 10, number) for number in range(100)]
    models = [Counters(keys[first:first + 25], seed + first) for first in range(0, len(keys), 25)]
    is_over = threading.Event()

    with RedisCluster(tmp_path, primaries=3, replicas=1) as cluster, ThreadPoolExecutor(len(models)) as threads:
        proxy = kvferry(cluster_pool(cluster, on_partial="error"))
        client = connect(proxy.port())
        assert client.value("MSET", *itertools.chain(*((key, 0) for key in keys))) == b"OK"
        runs = [threads.submit(model.run, connect(proxy.port()), is_over.is_set) for model in models]

        def commands():
            assert not any(run.done() and run.result() is None for run in runs)
            return sum(model.commands for model in models)

        def migrate_back_and_forth(count):
            for key in itertools.cycle(keys[:10]):
                home = cluster.owner_of(key)
                for target in (other_primary(cluster, key), home):
                    migration = cluster.begin_migration(slot_of(key), target)
                    migration.move(key)
                    migration.finish()
                    cluster.wait_settled()
                if commands() >= count:
                    return

        try:
            migrate_back_and_forth(total // 2)
            victim = cluster.owner_of(keys[0])
            replica = cluster.replicas_of(victim)[0]
            # Replication is asynchronous, so an acknowledged write survives only if the replica has caught up.
            victim.run("CLIENT", "PAUSE", 600_000, "WRITE")
            replica.wait_synced(victim)
            victim.kill()
            cluster.promote(replica)
            migrate_back_and_forth(max(total, commands() + total // 4))
        finally:
            is_over.set()
        for run in runs:
            run.result()
        for model in models:
            for key in model.possible:
                model.check(("GET", key), cluster.owner_of(key).run("GET", key))
        done, errors = (sum(getattr(model, name) for model in models) for name in ("commands", "errors"))
        print("%d commands, %d errors" % (done, errors))
        assert done - errors >= total // 2
        assert all(isinstance(value, bytes) for value in pipeline(client, [("GET", key) for key in keys]))


def test_writes_that_wait_for_a_dead_primary_reach_its_successor_in_order(kvferry, connect, tmp_path):
    with SentinelSetup(tmp_path) as setup:
        proxy = kvferry("kvferry:\n  workers: 1\nmain:\n  dialect: kvferry\n  listen: 127.0.0.1:0\n"
                        "  protocol: redis_sentinel\n  masters: [main]\n"
                        "  timeout: 60s\n  restart_wait: 60s\n  sentinels: [%s]\n" % setup.addresses[0])
        client = connect(proxy.port())
        assert client.value("EXISTS", "list") == 0
        setup.primary().kill()
        # The read is repeated if the proxy has not seen the connection close yet.
        client.send(request("EXISTS", "list"))
        proxy.wait_log("(?i)refused", WAIT_SECONDS)
        writer = connect(proxy.port())
        writer.send(b"".join(request("RPUSH", "list", number) for number in range(500)))
        primary = setup.failover()
        assert [value_of(writer.receive_reply()) for _ in range(500)] == list(range(1, 501))
        assert primary.run("LRANGE", "list", 0, -1) == [b"%d" % number for number in range(500)]
