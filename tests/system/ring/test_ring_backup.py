"""`kvferry ring backup` and `restore`: what docs/ring-runbook.md promises."""

import contextlib
import os
import time
import urllib.error
import urllib.request
from pathlib import Path

import pytest

from support import namespaces, redis_programs
from support.backlog import figure
from support.converging_ring import ConvergingRing, name_of, write_every_type
from support.kvferry import program, run
from support.ports import free_port
from support.process import Process
from support.redis import RedisServer
from support.ring import engine_in_turn
from support.ring_backup import (LIBRARY, TRANSFER_SECONDS, Bank, address_of, digests_of, fails, fill_all_types,
                                 interrupted_console, succeeds)
from support.wire import storage, value_reply

FIXTURE = Path(__file__).resolve().parents[2] / "data/ring_backup/format1.kvb"
ONE_NODE = {"dc/a": 1}
# These take several pages.
LARGE_STRINGS = {"key:%d" % number: b"%04d" % number * 5000 for number in range(200)}


@pytest.fixture(name="start")
def start_fixture(tmp_path):
    with contextlib.ExitStack() as rings:
        def start(racks=None, kind="redis", **keys):
            ring = ConvergingRing(tmp_path, engine_in_turn(len(kind)), racks, kind, hash_tag="'{}'", repair_interval=None, **keys)
            return rings.enter_context(ring).wait_serving()
        yield start


@pytest.fixture(name="source")
def source_fixture(tmp_path):
    server = RedisServer(tmp_path)
    yield server
    server.stop()


@pytest.fixture(name="file")
def file_fixture(tmp_path):
    (tmp_path / "backups").mkdir()
    return tmp_path / "backups/ring.kvb"


def write_large_strings(ring):
    with ring.strings(ring.nodes[0]) as client:
        assert all(client.set(key, value) for key, value in LARGE_STRINGS.items())


def assert_has_large_strings(ring):
    with ring.strings(ring.nodes[0]) as client:
        assert [key for key, value in LARGE_STRINGS.items() if client.get(key) != value] == []


def peak_kb_of(folder, verb, node, operand) -> int:
    """Runs the command, and returns its largest resident size."""
    command, peak = Process([program(), "ring", verb, address_of(node), operand], folder / (verb + ".log")), 0
    while command.is_alive():
        with contextlib.suppress(OSError, AttributeError):  # It may just have ended.
            peak = command.peak_rss_kb()
        time.sleep(0.05)
    assert command.child.returncode == 0, command.output()
    return peak


@pytest.mark.parametrize("count", [10_000, pytest.param(1_000_000, marks=pytest.mark.slow)])
def test_a_backup_under_transfers_restores_every_invariant_into_a_ring_of_another_size(tmp_path, start, source, file, count):
    fill_all_types(source, count)
    old, new = start({"dc/a": 2, "dc/b": 1, "dc/c": 1}), start({"dc/a": 3})
    copied = run("copy", "redis://" + source.address, "redis://127.0.0.1:%d" % old.nodes[0].client_port, seconds=TRANSFER_SECONDS)
    assert copied.returncode == 0, copied.stderr
    peaks = {}
    processes = [node.server.process for node in old.nodes]
    with old.client(old.nodes[2]) as client, Bank(client, count // 100) as bank:
        acknowledged = old.wait(lambda: bank.rounds, "the transfers have begun")
        for process in processes:
            process.reset_peak_rss()
        before = [process.rss_kb() for process in processes]
        peaks["backup"] = peak_kb_of(tmp_path, "backup", old.nodes[0], file)
        growth = max(process.peak_rss_kb() - kb for process, kb in zip(processes, before))
    peaks["restore"] = peak_kb_of(tmp_path, "restore", new.nodes[1], file)
    with new.client(new.nodes[0]) as client:
        assert acknowledged <= bank.audit(client) < bank.rounds
        assert " wrote %d keys from 2 ranges" % client.value("DBSIZE") in (tmp_path / "backup.log").read_text()
    expected = digests_of(source)
    assert (len(expected), len(expected ^ digests_of(*(node.store for node in new.nodes)))) == (count, 0)
    print("%d bytes, %d rounds; peaks of %s KiB; a node grew by %d KiB" % (file.stat().st_size, bank.rounds, peaks, growth))
    if os.environ.get("KVFERRY_BUILD") in ("dev", "release"):  # Sanitizers keep freed memory.
        assert max(peaks.values()) < 64 * 1024 and growth < 48 * 1024


@pytest.mark.parametrize("racks, kind, target", [
    (None, "redis", "memcached"), (ONE_NODE, "redis", "durable-redis"), (None, "durable-redis", "embedded-memcached"),
    (None, "memcached", "embedded-redis"), (ONE_NODE, "embedded-redis", "durable-memcached"),
    (ONE_NODE, "durable-memcached", "redis")])
def test_a_backup_has_no_write_from_after_its_start_and_fits_another_kind_of_store(start, file, racks, kind, target):
    old, new = start(racks, kind), start({"dc/a": 2}, target)
    write_large_strings(old)
    with old.strings(old.nodes[0]) as client:
        assert client.set("expiring", b"", 5000) and client.set("deleted", b"1") and client.delete("deleted")

        def change_keys():
            for number, key in enumerate(list(LARGE_STRINGS)[::5]):
                assert client.delete(key) if number % 2 else client.set(key, b"1") and client.increment(key) == 2
                assert client.set("new:%d" % number, b"1")

        with interrupted_console(old.nodes[0], change_keys) as address:
            assert "backup: wrote 201 keys from 1 range" in succeeds("backup", address, file)
    assert file.stat().st_mode & 0o777 == 0o600
    assert succeeds("restore", new.nodes[0], file).endswith("restore: wrote 201 keys\n")
    assert_has_large_strings(new)
    with new.strings(new.nodes[1]) as client:
        assert client.get("expiring") == b"" and 4000 < client.seconds_left("expiring") <= 5002


def test_databases_libraries_and_large_values_survive_and_replace_keeps_other_keys(start, file):
    ring = start()
    node = ring.nodes[0]
    with ring.client(node) as client, ring.client(node) as other:
        write_every_type(client, "")
        for end in range(100, 3001, 100):
            assert client.value("RPUSH", "long", *(b"%999d" % number for number in range(end - 100, end))) == end
        assert client.value("FUNCTION", "LOAD", LIBRARY) == b"shop"
        assert other.value("SELECT", 7) == other.value("SET", "", "seven") == b"OK"
        expected = ring.wait_equal()
        assert "24 keys and 1 function library" in succeeds("backup", node, file)
        assert client.value("FUNCTION", "FLUSH") == other.value("FLUSHDB") == client.value("MSET", "list", 1, "kept", 1) == b"OK"
        assert client.value("RPUSH", "long", "more") == 3001 and client.value("EXPIRE", "string", 1000) == 1
        assert "accepts its 24 keys" in succeeds("restore", node, "--check", file) and other.value("DBSIZE") == 0
        ring.wait(lambda: node.metrics()["kvferry_ring_store_items"], "the node has measured its store")
        assert "not empty" in fails("restore", node, file)
        succeeds("restore", ring.nodes[1], "--replace", file)
        assert ring.wait_equal() == {**expected, "kept": (b"1", -1)}
        assert (other.value("GET", ""), client.value("FCALL", "answer", 1, "kept")) == (b"seven", 42)


def test_a_damaged_or_cut_file_changes_nothing_and_format_1_restores(start, source, file):
    ring, sound = start(ONE_NODE), FIXTURE.read_bytes()
    node = ring.nodes[0]
    for content, words in [(sound[:-13], "cut short"), (b"", "cut short"), (sound + b"\n", "bytes follow"),
                           (b"REDIS0010", "RDB file"), (b"KVFRINGB\5\0\0\0", "has format 5"),
                           (sound[:-99] + bytes([sound[-99] ^ 1]) + sound[-98:], "checksum")]:
        file.write_bytes(content)
        error = fails("restore", node, file)
        assert words in error and "Nothing was restored" in error
    assert "not a regular file" in fails("restore", node, file.parent)
    assert "not a regular file" in fails("backup", node, file.parent)
    assert "cannot open" in fails("restore", node, file / "x") and "cannot create" in fails("backup", node, file / "x")
    with ring.client(node) as client:
        assert ring.report(node)["counters"]["updates"] == 0 and client.value("FUNCTION", "LIST") == []
        assert "wrote 8 keys and 1 function library; 1 key had expired" in succeeds("restore", node, FIXTURE)
    fill_all_types(source, 7)
    assert digests_of(source) == digests_of(node.store)


@pytest.mark.parametrize("kind", ["embedded-redis", "embedded-memcached", "memcached", "durable-redis"])
def test_what_a_store_of_strings_cannot_hold_is_refused_before_anything_is_written(start, file, kind):
    source, ring = start(ONE_NODE), start(ONE_NODE, kind)
    misfits = [(("SADD", "odd\x1b", 1), r"'odd\x1b' is not a string"), (("FUNCTION", "LOAD", LIBRARY), "name=shop"),
               (("SET", "big", "v" * (34_000_000 if kind == "durable-redis" else 2_000_000)), "does not take the key 'big'"),
               (("SET", "k" * (251 if "memcached" in kind else 4097), 1), "too long")]
    misfits += [(("SELECT", 3), "of database 3")] * ("memcached" in kind)
    with source.client(source.nodes[0]) as server, ring.strings(ring.nodes[0]) as client:
        for command, words in misfits:
            assert server.value("FLUSHALL") == server.value("FUNCTION", "FLUSH") == b"OK"
            server.value(*command)
            assert server.value("SET", "fine", 1) == b"OK"
            succeeds("backup", source.nodes[0], file)
            error = fails("restore", ring.nodes[0], file)
            assert words in error and "Nothing was restored" in error and client.get("fine") is None


def test_too_much_data_is_refused_and_a_store_that_fills_up_or_evicts_is_reported(tmp_path, start, file):
    source = start(ONE_NODE)
    with source.client(source.nodes[0]) as server:
        assert all(server.value("SET", key, value, "EX", 5000) == b"OK" for key, value in LARGE_STRINGS.items())
    succeeds("backup", source.nodes[0], file)
    for limit, policy, words in [("3mb", "noeviction", "Nothing was restored"), ("4mb", "noeviction", "may hold a part"),
                                 ("4mb", "volatile-lru", "has evicted")]:
        options = ("--maxmemory", limit, "--maxmemory-policy", policy)
        ring = start(ONE_NODE, store=lambda _, given=options: RedisServer(tmp_path, *given))
        assert words in fails("restore", ring.nodes[0], file)


def test_memcacheds_flags_survive_and_no_redis_ring_drops_them(start, file):
    old, new = start(ONE_NODE, "memcached"), start(ONE_NODE, "durable-memcached")
    with old.client(old.nodes[0]) as writer, new.client(new.nodes[0]) as reader:
        writer.ask(storage("set", "pickled", b"1", flags=77), b"STORED\r\n")
        succeeds("backup", old.nodes[0], file)
        succeeds("restore", new.nodes[0], file)
        reader.ask(b"get pickled\r\n", value_reply("pickled", b"1", 77) + b"END\r\n")
    assert "client flags" in fails("restore", start(ONE_NODE).nodes[0], file)


@pytest.mark.parametrize("kind", redis_programs.CURRENT)
def test_expiring_hash_fields_survive_and_only_they_tie_a_hash_to_its_server_version(start, file, kind):
    if not redis_programs.program(kind):
        pytest.skip("%s is not on the PATH" % redis_programs.CURRENT[kind].title)
    old, new = (start(ONE_NODE, store=lambda folder: RedisServer(folder, kind=kind)) for _ in range(2))
    earlier = start(ONE_NODE, store=lambda folder: RedisServer(folder, kind="reference"))
    with old.client(old.nodes[0]) as writer, new.client(new.nodes[0]) as reader:
        assert writer.value("HSET", "hash", "a", 1, "b", 2) == 2
        succeeds("backup", old.nodes[0], file)
        succeeds("restore", earlier.nodes[0], file)
        assert writer.value("HPEXPIREAT", "hash", 4 * 10 ** 12, "FIELDS", 1, "a") == [1]
        succeeds("backup", old.nodes[0], file)
        succeeds("restore", new.nodes[0], file)
        assert reader.value("HPEXPIRETIME", "hash", "FIELDS", 2, "a", "b") == [4 * 10 ** 12, -1]
        error = fails("restore", earlier.nodes[0], "--replace", file)
        assert "expiring fields" in error and "Nothing was restored" in error


@pytest.mark.parametrize("kind", redis_programs.CURRENT)
def test_the_check_of_a_large_dump_tries_its_format_without_loading_it(start, file, kind):
    if not redis_programs.program(kind):
        pytest.skip("%s is not on the PATH" % redis_programs.CURRENT[kind].title)
    # A node that may not rebuild streams saves them as DUMPs.
    user = ("--user", "default", "on", "nopass", "~*", "&*", "+@all", "-xsetid")
    ring = start(ONE_NODE, store=lambda folder: RedisServer(folder, *user, kind=kind))
    earlier = start(ONE_NODE, store=lambda folder: RedisServer(folder, kind="reference"))
    node = ring.nodes[0]
    with ring.client(node) as client:
        assert all(client.value("XADD", "events", "*", "text", os.urandom(100_000)) for _ in range(80))
    succeeds("backup", node, file)
    before = figure(node, "total_net_input_bytes")
    succeeds("restore", node, "--check", file)
    assert figure(node, "total_net_input_bytes") - before < 2_000_000
    error = fails("restore", earlier.nodes[0], file)
    assert "does not take the key 'events'" in error and "Nothing was restored" in error


def test_undeclared_keys_of_scripts_are_saved_by_a_follower_and_fail_a_sole_replica(start, file):
    def append_to_all(ring):
        with ring.client(ring.nodes[0]) as client:
            assert client.value("EVAL", "for n = 0, 199 do redis.call('APPEND', 'key:' .. n, '!') end", 1, "other") is None

    three, sole = start(), start(ONE_NODE)
    write_large_strings(three)
    with interrupted_console(three.nodes[0], lambda: append_to_all(three)) as address:
        succeeds("backup", address, file)
    succeeds("restore", sole.nodes[0], file)
    assert_has_large_strings(sole)
    with interrupted_console(sole.nodes[0], lambda: append_to_all(sole), times=100) as address:
        assert "undeclared key" in fails("backup", address, file)


def test_a_backup_outlasts_a_lost_replica_and_a_failed_one_keeps_the_earlier_file(start, file):
    ring = start()
    write_large_strings(ring)
    succeeds("backup", ring.nodes[0], file)
    replica = next(node for node in ring.nodes if name_of(node).encode() in file.read_bytes()[-99:])
    with interrupted_console(ring.nodes[0], replica.store.kill) as address:
        output = succeeds("backup", address, file)
    assert "trying again" in output and "wrote 200 keys" in output
    assert "is down" in fails("restore", ring.nodes[0], "--replace", file)
    earlier = file.read_bytes()
    with interrupted_console(ring.nodes[0], lambda: ring.kill(ring.nodes[0])) as address:
        assert "No backup was written" in fails("backup", address, file)
    assert list(file.parent.iterdir()) == [file] and file.read_bytes() == earlier
    new = start(ONE_NODE)
    succeeds("restore", new.nodes[0], file)
    assert_has_large_strings(new)


@pytest.mark.slow
def test_a_backup_fails_if_no_majority_confirms_its_position(start, file):
    ring = start()
    write_large_strings(ring)
    follower = next(node for node in ring.nodes if name_of(node) != ring.report(node)["ranges"][0]["leader"])
    with interrupted_console(follower, lambda: [ring.kill(node) for node in ring.nodes if node is not follower]) as address:
        assert "leader" in fails("backup", address, file) and not file.exists()


def test_a_stalled_backup_gives_way_to_writes(start, file):
    ring = start(ONE_NODE)
    with ring.client(ring.nodes[0]) as client:
        keys = range(480)
        assert all(client.value("SETRANGE", key, 100_000, "x") > 0 for key in keys)
        with interrupted_console(ring.nodes[0], lambda: client.value("DEL", *keys)) as address:
            output = succeeds("backup", address, file)
    assert "read too slowly" in output and "wrote 0 keys" in output


def test_passwords_call_for_the_admin_token_and_browsers_are_refused(tmp_path, start, file):
    def statuses(**fields):
        found = []
        for path in ("profile", "backup", "restore"):
            url = "http://%s/convergence/data/1/%s" % (address_of(node), path)
            try:
                with urllib.request.urlopen(urllib.request.Request(url, b"?", fields)) as response:
                    found.append(response.status)
            except urllib.error.HTTPError as error:
                found.append(error.code)
        return found

    ring, token = start(ONE_NODE), tmp_path / "token"
    node = ring.nodes[0]
    assert statuses() == [200, 400, 400] and statuses(Origin="null") == [403] * 3
    node.server.wait_log("POST /convergence/data/1/backup")
    config = ring.config(node) + "  users: ['user default on >app allkeys +@all']\n"
    node.server.reload(config)
    ring.wait(lambda: statuses() == [403] * 3, "the node has users")
    assert "set `token` under `admin`" in fails("backup", node, file)
    node.server.reload(config + "  admin: {listen: '127.0.0.1:%d', token: sesame}\n" % free_port())
    ring.wait(lambda: statuses() == [401] * 3, "the node has a token")
    token.write_text("wrong\n")
    assert "wrote 0 keys" in succeeds("backup", node, file)
    assert "not this node's" in fails("backup", node, file, "--token-file", token)
    token.write_text("sesame\n")
    assert "wrote 0 keys" in succeeds("backup", node, file, "--token-file", token)
    assert "wrote 0 keys" in succeeds("restore", node, file, "--token-file", token)


def test_without_a_token_only_loopback_may_read_the_data(tmp_path, file):
    if namespaces.refusal():
        pytest.skip(namespaces.refusal())
    with contextlib.closing(namespaces.Namespace()) as host:
        host.ip("link set lo up", "address add 10.0.1.2/32 dev lo")
        with host.entered(), ConvergingRing(tmp_path, "epoll", ONE_NODE, "embedded-redis", stats_listen="10.0.1.2:22222"):
            assert "another host" in fails("backup", "10.0.1.2:22222", file)


def test_mistakes_in_the_command_are_explained(file):
    nobody = "127.0.0.1:%d" % free_port()
    for verb, arguments, words in [("backup", [], "one file"), ("backup", [file, "--replace"], "no option"),
                                   ("backup", ["redis://" + nobody], "only to a file"),
                                   ("restore", ["redis://" + nobody], "`kvferry copy SOURCE TARGET`"),
                                   ("restore", [file, "--check", "--replace"], "no effect"),
                                   ("backup", [file, "--token-file"], "needs")]:
        assert words in fails(verb, nobody, *arguments, status=2).splitlines()[0]
    assert "check that the node is running" in fails("backup", nobody, file, status=3) and not file.exists()
