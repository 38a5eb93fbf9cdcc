"""The flash tier as operators see it: settings, statistics, capacity, failing disks, restarts and upgrades.

KVFERRY_FULL_SIZE=1 makes the capacity test write 1.5 GB through 64 MB of memory.
"""

import os
import pwd
import re
import resource
import tempfile
import urllib.request
from pathlib import Path

import pytest

from support import flash
from support.flash import FROM_DISK, SECONDS, get, hits, names, value_for
from support.kvferry import pool, run, store
from support.ports import free_port
from support.process import IS_SANITIZED, wait_for
from support.redis import ReplyError, request
from support.upgrades import Lineage, Traffic
from support.wire import Wire

LISTEN = ("-l", "127.0.0.1:0")
KEYS = names("key", 100)
MARGIN_MEGABYTES = 64


def configuration(tier: str, more: str = "") -> str:
    return store() + "kvferry:\n  workers: 2\n  store: {flash: %s}\n%s" % (tier, more)


def test_more_values_than_memory_all_read_back(memcached_mode, tmp_path):
    memory, size, count = (64, "2g", 75000) if os.environ.get("KVFERRY_FULL_SIZE") else (16, "256m", 3000)
    server = memcached_mode(*LISTEN, "-m", memory, "-o", "ext_path=%s:%s" % (tmp_path / "flash", size))
    keys = names("key", count)
    flash.put(server.port(), keys)
    flash.expect_all(server.port(), keys)
    assert flash.stats(server.port())["evictions"] == 0
    print("peak resident memory: %d KiB" % server.process.peak_rss_kb())
    assert IS_SANITIZED or server.process.peak_rss_kb() < (memory + MARGIN_MEGABYTES) * 1024
    server.stop()
    (tmp_path / "flash").unlink()


@pytest.mark.parametrize("options, message", [
    ("ext_path=@/f", "must be a file and a size"), ("ext_path=@/f:0m", "must be a file and a size"),
    ("ext_path=@/f:1000", "must be a file and a size"), ("ext_path=@/f:1g:fast", "one of the buckets"),
    ("ext_path=@/f:8m", "is smaller than -o ext_page_size (64mb)"), ("ext_path=@/f:1g,ext_wbuf_size=3", "must be a multiple of"),
    ("ext_path=@/f:1g,ext_wbuf_size=1 -I 2m", "-I (2mb) cannot be larger than -o ext_wbuf_size (1mb)"),
    ("ext_max_frag=nan", "a fraction from 0 to 1"), ("ext_threads=0", "a number from 1 to"),
    ("ext_path=@/none/f:64m", "/none/f")])
def test_a_bad_option_fails_the_start(tmp_path, options, message):
    done = run("memcached", *LISTEN, "-o", *options.replace("@", str(tmp_path)).split())
    assert done.returncode != 0 and message in done.stderr, done.stderr


@pytest.mark.parametrize("tier, message", [
    ("{path: f}", "'flash' needs 'path' and 'size'"), ("{path: f, size: 1mb}", "is smaller than 'page_size'"),
    ("{path: f, size: 1gb}, item_size_max: 8mb", "cannot be larger than 'write_buffer_size'"),
    ("{path: f, size: 64mb, low_ttl: 1m}", "have no effect on a flash tier of fewer than 8 pages"),
    ("{path: f, size: 1gb, drop_under: 2}", "'drop_under' has no effect without 'drop_unread'"),
    ("{path: f, size: 1gb}, snapshot: f", "the flash file and the snapshot are both 'f'"),
    ("{path: /none/f, size: 1gb}", "there is no directory '/none'")])
def test_check_names_a_bad_key(tmp_path, tier, message):
    (tmp_path / "kvferry.yml").write_text(configuration(tier))
    done = run("check", tmp_path / "kvferry.yml")
    assert message in done.stdout + done.stderr


def test_a_flash_tier_that_nothing_uses_gets_a_warning(kvferry, tmp_path):
    server = kvferry(pool("a", [free_port()]) + "kvferry:\n  store: {flash: %s}\n" % flash.mapping(tmp_path))
    server.wait_log("'flash' has no effect")


def test_files_are_exclusive_and_several_add_up(memcached_mode, tmp_path):
    server = memcached_mode(*LISTEN, "-o", flash.suboptions(tmp_path / "a", "4m", ",ext_path=%s:8m:compact" % (tmp_path / "b")))
    server.wait_log("the bucket 'compact' of -o ext_path has no effect")
    flash.put_on_flash(server.port(), names("key", 300))
    flash.expect_all(server.port(), names("key", 300))
    assert flash.stats(server.port())["extstore_limit_maxbytes"] == 12 << 20
    pages = flash.stats(server.port(), "extstore")
    assert len(pages) == 6 * 4 and sum(pages["%d:bytes" % number] for number in range(6)) >= 300 * 20000
    second = run("memcached", *LISTEN, "-o", flash.suboptions(tmp_path / "a", "4m"))
    assert second.returncode != 0 and str(tmp_path / "a") in second.stderr


def test_the_extstore_command_changes_settings(memcached_mode, wire, tmp_path):
    port = memcached_mode(*LISTEN, "-o", flash.suboptions(tmp_path / "flash")).port()
    flash.put_on_flash(port, KEYS)
    client = wire(port, seconds=SECONDS)
    for words in ("item_age 900", "recache_rate 1", "max_frag 0.5", "drop_unread 1", "free_memchunks 1 2"):
        client.ask(b"extstore %s\r\n" % words.encode(), b"OK\r\n")
    for words in ("", "item_age", "item_age x", "max_frag 2", "colour 1"):
        client.ask(b"extstore %s\r\n" % words.encode(), b"ERROR\r\n")
    expected = {"ext_item_age": 900, "ext_recache_rate": 1, "ext_max_frag": "0.50", "ext_drop_unread": "yes",
                "ext_wbuf_size": 1 << 20}
    assert expected.items() <= flash.stats(port, "settings").items()
    client.ask(get(KEYS) * 2, hits(KEYS) * 2)
    assert flash.stats(port)["recache_from_extstore"] == len(KEYS)


def test_a_reload_changes_the_tuning_but_not_the_file(kvferry, tmp_path):
    admin = "  admin: {listen: '127.0.0.1:%d'}\n" % (port := free_port())
    server = kvferry(configuration(flash.mapping(tmp_path, item_age="1h"), admin))
    items = server.port("store")
    flash.put(items, KEYS)
    server.reload(configuration(flash.mapping(tmp_path), admin))
    flash.wait_moved(items)
    server.reload(configuration(flash.mapping(tmp_path / "other"), admin))
    server.wait_log("of 'flash' cannot change while kvferry runs", SECONDS)
    flash.expect_all(items, KEYS)
    assert (tmp_path / "kvferry.flash").exists()
    with urllib.request.urlopen("http://127.0.0.1:%d/metrics" % port, timeout=SECONDS) as response:
        assert b'kvferry_store_value{name="extstore_objects_used"} 100\n' in response.read()


def test_a_command_whose_values_exceed_the_memory_limit_does_not_run(kvferry, redis_wire, tmp_path):
    port = kvferry(configuration(flash.mapping(tmp_path), "  memory_limit: 32mb\n")).port()
    keys = names("key", 20)
    flash.put_on_flash(port, keys, 500000)
    client = redis_wire(port, seconds=SECONDS)
    refusal = client.value("BITOP", "OR", "all", *keys)
    assert isinstance(refusal, ReplyError) and str(refusal).startswith("OVERLOAD")
    assert client.value("EXISTS", "all") == 0 and flash.stats(port)["get_oom_extstore"] == 1


@pytest.mark.parametrize("env", [FROM_DISK, {}], ids=["disk", "page-cache"])
def test_damaged_values_are_misses(memcached_mode, wire, tmp_path, env):
    file = tmp_path / "flash"
    server = memcached_mode(*LISTEN, "-o", flash.suboptions(file, "8m"), env=env)
    flash.put_on_flash(server.port(), KEYS)
    contents = file.read_bytes()
    with open(file, "r+b") as opened:
        for key in KEYS[:2]:
            place = contents.index(value_for(key)[:64]) + 9000
            os.pwrite(opened.fileno(), bytes([contents[place] ^ 1]), place)
    client = wire(server.port(), seconds=SECONDS)
    client.ask(b"append key0 0 0 1\r\na\r\n" + get(KEYS), b"NOT_STORED\r\n" + hits(KEYS[2:]))
    figures = flash.stats(server.port())
    assert figures["badcrc_from_extstore"] >= 2 and (figures["miss_from_extstore"], figures["curr_items"]) == (2, 98)
    os.truncate(file, 0)
    client.ask(get(KEYS), b"END\r\n")
    server.wait_log(r"(?i)(warn|error).*flash", SECONDS)


def test_a_failing_disk_keeps_values_in_memory_until_it_recovers(memcached_mode, tmp_path):
    server = memcached_mode(*LISTEN, "-m", 16, "-o", flash.suboptions(tmp_path / "flash"))
    port = server.port()
    flash.put_on_flash(port, KEYS)
    limits = resource.prlimit(server.process.pid, resource.RLIMIT_FSIZE)
    # The log is a file too, and stays far below this limit.
    resource.prlimit(server.process.pid, resource.RLIMIT_FSIZE, (1 << 20, limits[1]))
    later = names("later", 1500)
    flash.put(port, later)
    server.wait_log("File too large", SECONDS)
    flash.expect_all(port, later[-50:])
    assert flash.stats(port)["extstore_write_errors"] > 0
    resource.prlimit(server.process.pid, resource.RLIMIT_FSIZE, limits)
    flash.wait_moved(port)
    assert flash.stats(port)["extstore_failing"] == 0
    flash.expect_all(port, later[-50:])


def test_a_shutdown_ends_the_requests_that_wait(kvferry, wire, redis_wire, tmp_path):
    server = kvferry(configuration(flash.mapping(tmp_path), "  drain_timeout: 100ms\n"), prefix=["env", "KVFERRY_TEST_HOOKS=1"])
    flash.put_on_flash(server.port(), KEYS)
    wire(server.port(), seconds=SECONDS, receive_buffer=4096).ask((get(KEYS) + b"append key0 0 0 1\r\na\r\n") * 50, b"VALUE")
    transaction = request("WATCH", "key1") + request("MULTI") + request("MGET", *KEYS) + request("EXEC")
    redis_wire(server.port(), seconds=SECONDS, receive_buffer=4096).ask(transaction * 50, b"+OK")
    server.stop()
    assert "drain deadline reached" in server.log()


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can change its user")
def test_the_file_belongs_to_the_user_that_the_server_runs_as(memcached_mode):
    with tempfile.TemporaryDirectory() as folder:
        os.chmod(folder, 0o777)
        memcached_mode(*LISTEN, "-u", "nobody", "-o", flash.suboptions(folder, "4m")).stop()
        status = (Path(folder) / "kvferry.flash").stat()
    assert (status.st_uid, status.st_mode & 0o077) == (pwd.getpwnam("nobody").pw_uid, 0)


def test_a_warm_restart_keeps_the_values_on_flash(memcached_mode, wire, tmp_path):
    options = (*LISTEN, "-e", tmp_path / "snapshot", "-o", flash.suboptions(tmp_path / "flash"))
    keys = []
    for generation in range(2):
        server = memcached_mode(*options)
        keys += names("generation%d-" % generation, 100)
        flash.put_on_flash(server.port(), keys[-100:])
        flash.expect_all(server.port(), keys)
        server.stop()
        assert (tmp_path / "snapshot").stat().st_size < 100000
    (tmp_path / "flash").unlink()
    server = memcached_mode(*options)
    server.wait_log(r"dropped items whose flash file .*items=200")
    wire(server.port()).ask(get(keys), b"END\r\n")


def test_upgrades_keep_the_values_on_flash(tmp_path, cleanup, io):
    port = free_port()
    server = Lineage(tmp_path, io, store(port=port), store="{flash: %s}" % flash.mapping(tmp_path))
    cleanup.add(server.stop)
    server.wait_started()
    keys = list(KEYS)
    flash.put_on_flash(port, keys)
    reader = Wire(port, seconds=SECONDS)
    cleanup.add(reader.close)
    with Traffic(lambda _: reader.ask(get(KEYS[:5]) * 3, hits(KEYS[:5]) * 3)) as traffic:
        server.launch(stop_at="end").kill()
        server.wait_log(server.current, "upgrade failed")
        for generation in range(2):
            keys += names("generation%d-" % generation, 100)
            flash.put_on_flash(port, keys[-100:])
            server.upgrade()
            traffic.wait_progress()
    flash.expect_all(port, keys)
    assert flash.stats(port)["extstore_objects_used"] == len(keys)


def test_scripts_read_from_flash(scripted, wire, tmp_path):
    server = scripted("""
function mcp_config_pools()
    mcp.register_cron("look", { every = 1, func = function()
        print("pages: " .. tostring(mcp.server_stats("extstore")["0:bucket"] ~= nil))
        io.stdout:flush()
    end })
end
function mcp_config_routes()
    mcp.attach(mcp.CMD_ANY_STORAGE, function(request) return mcp.internal(request) end)
end
""", "-o", flash.suboptions(tmp_path / "flash"), env=FROM_DISK)
    flash.put_on_flash(server.port(), KEYS)
    wire(server.port(), seconds=SECONDS).ask(get(KEYS) + b"append key1 0 0 1\r\n!\r\nmg key1 v\r\n",
                                             hits(KEYS) + b"STORED\r\nVA 20001\r\n" + value_for("key1") + b"!\r\n")
    wait_for(lambda: re.search("pages: true", server.log()), SECONDS, "the script sees the pages")
