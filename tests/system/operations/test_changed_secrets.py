"""A secret that has changed takes effect: at a reload, and for `redis_auth` and the servers' passwords without one."""

import contextlib
import os
import threading

import pytest

from support.admin_port import AdminPort
from support.converging_ring import DEFAULT_KEYS, PATIENCE_SECONDS
from support.fleet_proxy import cluster_config, connect, sentinel_config
from support.kvferry import one_worker, pool, program
from support.pooled_ring import PooledRing
from support.ports import free_port
from support.process import Process, wait_for
from support.redis import ReplyError
from support.redis_cluster import RedisCluster
from support.redis_sentinel import SentinelSetup

CHANGED = "a password file has changed"
LOST = "has lost the clients' password"
OLD_TOKEN, NEW_TOKEN = "old-" * 500, "new-" * 500
# Every key that holds a secret for kvferry's own clients. All name the same file.
ALL_SECRETS = """\
kvferry:
  workers: 1
  admin: {{listen: '127.0.0.1:{admin}', token: 'file:{file}'}}
  routes:
    - {{name: routed, listen: '127.0.0.1:0', protocol: redis, redis_auth: 'file:{file}', default: cache}}
cache: {{protocol: store, redis_auth: 'file:{file}', listen: {{address: '127.0.0.1:0', protocol: redis}}}}
main: {{protocol: redis, listen: '127.0.0.1:0', redis_auth: 'file:{file}', servers: ['{server}']}}
"""
USERS = ("kvferry:\n  users: ['user default on >file:%s ~* +@all']\n"
         "cache: {protocol: store, listen: {address: '127.0.0.1:0', protocol: redis}}\n")


def replace(file, text):
    fresh = file.with_suffix(".new")
    fresh.write_text(text + "\n")
    fresh.chmod(0o600)
    fresh.rename(file)


def reload_and_wait(server, config=None):
    def outcomes():
        return server.log().count("configuration applied") + server.log().count("reload failed")
    before = outcomes()
    server.reload(config)
    wait_for(lambda: outcomes() > before, PATIENCE_SECONDS, "the reload ends")


def fill_pipe(path, text):
    """Returns the thread that writes `text` as soon as the pipe has a reader."""
    writer = threading.Thread(target=path.write_text, args=(text,), daemon=True)
    writer.start()
    return writer


def wait_served(client, *words):
    wait_for(lambda: not isinstance(client.value(*words), ReplyError), PATIENCE_SECONDS, "%s succeeds" % words[0])


@pytest.fixture(name="token_file")
def fixture_token_file(tmp_path):
    replace(tmp_path / "token", OLD_TOKEN)
    return tmp_path / "token"


class AllSecrets:
    def __init__(self, kvferry, redis_server, redis_wire, file):
        self.admin, self.connect = AdminPort(), redis_wire
        self.config = ALL_SECRETS.format(admin=self.admin.port, file=file, server=redis_server().address)
        self.server = kvferry(self.config)
        self.ports = [port for owner, port in self.server.listeners() if owner in ("routed", "store", "main")]
        assert len(self.ports) == 3

    def log_in(self, secret):
        return {self.connect(port).value("AUTH", secret) == b"OK" for port in self.ports}

    def is_token(self, secret):
        return self.admin.request("metrics", Authorization="Bearer " + secret)[0] == 200

    def accept(self, secret):
        return {*self.log_in(secret), self.is_token(secret)}

    def wait_logins(self, **expected):
        wait_for(lambda: all(self.log_in(secret) == {works} for secret, works in expected.items()), PATIENCE_SECONDS,
                 "the logins are %s" % expected)


def test_a_reload_replaces_every_secret_or_none(kvferry, redis_server, redis_wire, token_file):
    places = AllSecrets(kvferry, redis_server, redis_wire, token_file)
    replace(token_file, NEW_TOKEN)
    reload_and_wait(places.server, places.config + "other: {protocol: store, durable: /dev/null/data, listen: '127.0.0.1:0'}\n")
    assert "reload failed" in places.server.log()
    assert (places.accept(OLD_TOKEN), places.is_token(NEW_TOKEN)) == ({True}, False)
    reload_and_wait(places.server, places.config)
    assert (places.accept(OLD_TOKEN), places.accept(NEW_TOKEN)) == ({False}, {True})


def test_clients_may_send_both_passwords_of_a_file_whatever_is_reloaded(kvferry, redis_server, redis_wire, token_file):
    replace(token_file, "old")
    places = AllSecrets(kvferry, redis_server, redis_wire, token_file)
    replace(token_file, "new\r\nprevious: old\r")
    places.wait_logins(old=True, new=True)
    reload_and_wait(places.server)
    assert places.log_in("old") == places.log_in("new") == {True}
    assert places.log_in("previous: old") == places.log_in("") == {False}
    assert not places.is_token("old") and "only 'redis_auth' accepts the previous password" in places.server.log()
    replace(token_file, "new")
    places.wait_logins(old=False, new=True)
    assert LOST not in places.server.log()


def test_a_password_that_is_replaced_in_one_step_stays_with_a_warning(kvferry, redis_server, redis_wire, token_file):
    replace(token_file, "first")
    places = AllSecrets(kvferry, redis_server, redis_wire, token_file)
    replace(token_file, "second")
    places.wait_logins(first=True, second=True)
    places.server.wait_log(LOST + ".*previous: PASSWORD", PATIENCE_SECONDS)
    replace(token_file, "third")
    places.wait_logins(first=False, second=True, third=True)
    replace(token_file, "third\nprevious: second")
    reload_and_wait(places.server)
    assert places.log_in("second") == places.log_in("third") == {True}


def test_a_previous_password_shows_no_pool_that_would_refuse_it(kvferry, redis_server, redis_wire, tmp_path):
    replace(tmp_path / "a", "new\nprevious: old")
    replace(tmp_path / "b", "new")
    proxy = kvferry("".join(pool(name, [redis_server("--requirepass", "new").port], protocol="redis",
                                 redis_auth="file:%s" % (tmp_path / name)) for name in "ab"))
    assert isinstance(redis_wire(proxy.port("a"), "old").value("SLOWLOG", "RESET"), ReplyError)
    assert redis_wire(proxy.port("b"), "new").value("SLOWLOG", "RESET") == b"OK"


def test_a_pipe_serves_every_key_and_keeps_its_secret_until_it_is_filled_again(kvferry, redis_server, redis_wire, tmp_path):
    os.mkfifo(tmp_path / "pipe", 0o600)
    fill_pipe(tmp_path / "pipe", "first\n")
    places = AllSecrets(kvferry, redis_server, redis_wire, tmp_path / "pipe")
    reload_and_wait(places.server)
    assert places.accept("first") == {True}
    writer = fill_pipe(tmp_path / "pipe", "second\n")
    wait_for(lambda: reload_and_wait(places.server) or not writer.is_alive(), PATIENCE_SECONDS, "a reload reads the pipe")
    assert (places.accept("first"), places.accept("second")) == ({False}, {True})
    assert "reload failed" not in places.server.log()


def test_the_password_of_a_user_may_come_from_a_pipe(kvferry, redis_wire, tmp_path):
    os.mkfifo(tmp_path / "pipe", 0o600)
    fill_pipe(tmp_path / "pipe", "first\n")
    server = kvferry(USERS % (tmp_path / "pipe"))
    reload_and_wait(server)
    assert "reload failed" not in server.log() and redis_wire(server.port(), "first").value("PING") == b"PONG"


def test_the_flag_takes_the_output_of_a_command(cleanup, redis_wire, tmp_path):
    port = free_port()
    command = 'exec "$0" --workers 1 --listen 127.0.0.1:%d --password-file <(echo orchard)' % port
    store = Process(["bash", "-c", command, program()], tmp_path / "log")
    cleanup.add(store.kill)
    store.wait_listening(port)
    assert redis_wire(port).command("GET", "k").startswith(b"-NOAUTH")
    assert redis_wire(port, "orchard").value("GET", "k") is None


def test_each_kind_of_connection_logs_in_with_the_current_token(kvferry, redis_server, redis_wire, token_file):
    server = redis_server("--requirepass", OLD_TOKEN)
    direct = server.client(OLD_TOKEN)
    proxy = kvferry(one_worker(pool("main", [server.port], protocol="redis", server_auth="file:%s" % token_file,
                                    check_interval="20ms", check_timeout="30s", timeout="30s", on_gap="resubscribe")))
    client, subscriber, tracker = (redis_wire(proxy.port(), version=3) for _ in range(3))
    assert client.value("SET", "k", "v") == tracker.value("CLIENT", "TRACKING", "on") == b"OK"
    assert tracker.value("GET", "k") == b"v" and subscriber.value("SUBSCRIBE", "news")[2] == 1
    assert direct.value("ACL", "SETUSER", "default", ">" + NEW_TOKEN) == b"OK"
    replace(token_file, NEW_TOKEN)
    proxy.wait_log(CHANGED, PATIENCE_SECONDS)
    assert direct.value("ACL", "SETUSER", "default", "<" + OLD_TOKEN) == b"OK"
    assert direct.value("CLIENT", "KILL", "USER", "default", "SKIPME", "yes") >= 3
    assert direct.value("CONFIG", "RESETSTAT") == b"OK"
    wait_served(client, "GET", "k")
    assert client.value("BLPOP", "list", 0.001) is None
    wait_for(lambda: direct.value("PUBSUB", "NUMSUB", "news")[1] == 1, PATIENCE_SECONDS, "the subscription returns")
    wait_for(lambda: b"cmdstat_ping" in direct.value("INFO", "commandstats"), PATIENCE_SECONDS, "a health check logs in")
    assert direct.value("ACL", "LOG") == []
    assert proxy.log().count("configuration applied") == 1 and "new-new" not in proxy.log()


def test_a_rejected_link_tries_a_new_token_with_its_next_request(kvferry, redis_server, redis_wire, token_file):
    server = redis_server("--requirepass", NEW_TOKEN)
    proxy = kvferry(one_worker(pool("main", [server.port], protocol="redis", server_auth="file:%s" % token_file, timeout="30s")))
    client = redis_wire(proxy.port())
    assert b"credentials rejected" in client.command("GET", "k")
    replace(token_file, NEW_TOKEN)
    proxy.wait_log(CHANGED, PATIENCE_SECONDS)
    assert client.value("GET", "k") is None


@pytest.mark.parametrize("spoil", [os.unlink, lambda file: replace(file, "")], ids=["removed", "emptied"])
def test_the_last_token_stays_while_its_file_is_unusable(kvferry, redis_server, redis_wire, token_file, spoil):
    server = redis_server("--requirepass", OLD_TOKEN)
    proxy = kvferry(pool("main", [server.port], protocol="redis", server_auth="file:%s" % token_file, timeout="30s"))
    spoil(token_file)
    proxy.wait_log("cannot use a password file.*%s" % token_file, PATIENCE_SECONDS)
    assert redis_wire(proxy.port()).value("BLPOP", "list", 0.001) is None


@pytest.mark.parametrize("kind", ["cluster", "sentinel"])
def test_a_topology_source_follows_its_password_file(kvferry, tmp_path, token_file, kind):
    secret = "file:%s" % token_file
    with contextlib.ExitStack() as ends:
        if kind == "cluster":
            config = cluster_config(ends.enter_context(RedisCluster(tmp_path, primaries=1, password="right")), server_auth=secret)
        else:
            setup = ends.enter_context(SentinelSetup(tmp_path, replicas=0, password="right", sentinel_password="right"))
            config = sentinel_config(setup, server_auth=secret, sentinel_auth=secret)
        proxy = kvferry(config)
        proxy.wait_log("WRONGPASS", PATIENCE_SECONDS)
        replace(token_file, "right")
        with connect(proxy) as client:
            wait_served(client, "SET", "k", "v")


def test_the_store_of_a_ring_follows_its_password_file(io, redis_server, tmp_path, token_file):
    server = redis_server("--requirepass", NEW_TOKEN)

    class Ring(PooledRing):
        def config(self, node, **more) -> str:
            node.store.pool = "{protocol: redis, server_auth: 'file:%s', servers: ['%s']}" % (token_file, server.address)
            return super().config(node, **more)

    with Ring(tmp_path, io, {"dc/a": 1}, **DEFAULT_KEYS) as ring:
        wait_for(lambda: server.client(NEW_TOKEN).value("ACL", "LOG"), PATIENCE_SECONDS, "the old token is rejected")
        replace(token_file, NEW_TOKEN)
        with ring.nodes[0].client(seconds=PATIENCE_SECONDS) as client:
            wait_served(client, "SET", "k", "v")
