"""A flag that cannot take effect as written draws a warning, and the server starts."""

import pytest

from support.kvferry import pool, program, run, store
from support.ports import free_port
from support.process import Process, wait_for

NO_SUCH_HOST = "x" * 64 + ".invalid"  # The resolver refuses so long a label without a query.


@pytest.mark.parametrize("size", ["0", "256", "512kb"])
def test_a_store_below_the_minimum_gets_the_minimum(kvferry, wire, size):
    server = kvferry(store(), "--memory", size)
    server.wait_log("--memory is below the minimum")
    client = wire(server.port())
    client.send(b"stats\r\n")
    assert b"STAT limit_maxbytes 1048576\r\n" in list(iter(client.receive_line, b"END\r\n"))


@pytest.mark.parametrize("flag, value, cause", [("-s", "0", "-s must be a port"), ("-s", "none", "-s must be a port"),
                                                ("-a", NO_SUCH_HOST, "-a: cannot resolve")], ids=["zero", "text", "host"])
def test_the_pools_are_served_without_an_impossible_stats_port(kvferry, wire, flag, value, cause):
    server = kvferry(pool("main", [free_port()]), flag, value)
    server.wait_log("serving without the stats port: " + cause)
    assert wire(server.port()).ask_line(b"version\r\n").startswith(b"VERSION")


def test_flags_that_a_configuration_makes_idle_are_named(kvferry):
    server = kvferry(pool("main", [free_port()]), "--memory", "256mb", "--listen", "127.0.0.1:0")
    server.wait_log("--listen has no effect")
    server.wait_log("memory'? has no effect")


def test_explain_names_what_it_ignores_beside_a_file_of_keys(tmp_path):
    (tmp_path / "a.yml").write_text(pool("main", [1], 2))
    (tmp_path / "keys").write_text("a\n")
    done = run("explain", "-c", tmp_path / "a.yml", "--keys", tmp_path / "keys", "--tsv")
    assert done.returncode == 0 and "no effect beside --keys" in done.stderr


def test_a_file_that_a_later_one_replaces_is_named(tmp_path, cleanup):
    link, first, second = tmp_path / "dynomite", tmp_path / "first.yml", tmp_path / "second.yml"
    link.symlink_to(program())
    second.write_text(store())
    process = Process([link, "-c", first, "-c", second], tmp_path / "log")
    cleanup.add(process.kill)
    wait_for(lambda: "configuration applied" in process.output(), 20, "kvferry starts")
    assert "first.yml' is not read" in process.output()
