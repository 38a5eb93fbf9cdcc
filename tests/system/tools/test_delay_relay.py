"""The benchmarks' delay relay passes every byte in order, and never delivers a reply early."""

import socket
import subprocess
import time

import pytest

from support.load import RELAY_SOURCES, assert_clean, built_tool, run_load
from support.ports import free_port
from support.process import Process, wait_for

DELAY_US = 20_000


@pytest.fixture
def relay(tmp_path, cleanup):
    def start(server_port):
        port = free_port()
        argv = [str(built_tool("kvferry-delay", RELAY_SOURCES)), str(DELAY_US), "127.0.0.1", "%d:%d" % (port, server_port)]
        process = Process(argv, tmp_path / "relay.log")
        cleanup.add(process.kill)
        process.wait_listening(port)
        return port, process
    return start


@pytest.mark.parametrize("value_bytes", [100, 500_000])
def test_pipelined_replies_arrive_whole_and_not_early(memcached, relay, value_bytes):
    port, _ = relay(memcached().port)
    data = {"keys": 10, "value_bytes": value_bytes, "verify": True, "stall": 50}
    assert_clean(run_load(port, op="fill", **data))
    result = run_load(port, op="get", connections=2, depth=50, requests=200, seconds=50, warmup=0, **data)
    assert_clean(result)
    assert result["hits"] == 200 and result["p50_us"] > DELAY_US


def test_the_last_reply_arrives_before_the_end_of_the_stream(fake_backend, relay):
    def serve(connection):
        connection.read_request()
        connection.send(b"END\r\n")
        connection.close()

    port, _ = relay(fake_backend(serve).port)
    with socket.create_connection(("127.0.0.1", port), 50) as client:
        began = time.monotonic()
        client.sendall(b"get key\r\n")
        assert client.makefile("rb").read() == b"END\r\n"
        assert time.monotonic() - began > DELAY_US / 1e6


def test_clients_that_leave_with_replies_pending_leave_no_socket_behind(memcached, relay):
    port, process = relay(memcached().port)
    run_load(port, depth=10, seconds=0.05, warmup=0, drain=0)
    # Three standard streams, epoll, the timer and the listener remain.
    wait_for(lambda: process.descriptor_count() == 6, 50, "the relay has closed its connections")


def test_a_client_is_disconnected_if_the_server_is_down(relay):
    port, _ = relay(free_port())
    with socket.create_connection(("127.0.0.1", port), 50) as client:
        assert client.recv(1) == b""


@pytest.mark.parametrize("words", ["", "1ms 127.0.0.1 1:2", "5 localhost 1:2", "5 127.0.0.1 1", "5 127.0.0.1 1:70000"])
def test_wrong_arguments_print_the_usage(words):
    done = subprocess.run([built_tool("kvferry-delay", RELAY_SOURCES), *words.split()], capture_output=True, timeout=60)
    assert done.returncode == 1 and done.stderr.startswith(b"usage:")
