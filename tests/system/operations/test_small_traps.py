"""Messages of the command line that could mislead."""

from support.kvferry import program, run
from support.ports import free_port
from support.process import Process
from support.trial_node import init_ring


def test_memory_sizes_a_durable_store_without_a_warning(tmp_path, cleanup):
    port = free_port()
    server = Process([program(), "--listen", "127.0.0.1:%d" % port, "--data-dir", tmp_path / "data", "--memory", "256mb"],
                     tmp_path / "log")
    cleanup.add(server.kill)
    server.wait_listening(port)
    assert "no effect" not in server.output()


def test_a_size_that_is_too_small_gets_no_example_that_is_refused_too(tmp_path):
    done = run("--data-dir", tmp_path / "data", "--memory", 512)
    assert done.returncode != 0 and "from 8mb to 256gb" in done.stderr and "16kb" not in done.stderr


def test_check_takes_a_script_in_any_letter_case(tmp_path):
    (tmp_path / "ROUTES.LUA").write_text("function mcp_config_pools() return {} end function mcp_config_routes() end")
    assert run("check", tmp_path / "ROUTES.LUA").returncode == 0


def test_the_version_lists_the_optional_features():
    lines = run("--version", "--verbose").stdout.splitlines()
    assert lines[0] + "\n" == run("--version").stdout
    assert {"durable stores: yes", "scripts in the stores: yes"} <= set(lines)


def test_init_names_its_store_and_the_command_that_follows(tmp_path):
    assert "holds only strings" in init_ring(tmp_path / "one", "--store", "durable", "10.0.1.2:a:dc1")
    output = init_ring(tmp_path / "two", "--from", tmp_path / "one", "10.0.2.2:b:dc1")
    assert "\n  kvferry ring add 10.0.2.2:8101:b:dc1:0\n" in output
