"""A start right behind the end of another process."""

import socket
import threading

from support.kvferry import store
from support.ports import free_port
from support.wire import Wire


def test_a_port_that_is_let_go_late_is_waited_for(kvferry):
    """So does the kernel with those of a killed process that used io_uring."""
    port = free_port()
    threading.Timer(0.3, socket.create_server(("127.0.0.1", port)).close).start()
    kvferry(store(port=port))
    with Wire(port) as client:
        client.ask(b"mn\r\n", b"MN\r\n")
