"""Clients cannot take the descriptors that backends need."""

import pytest

from support.kvferry import one_worker, pool
from support.process import wait_idle

REFUSAL = b"ERROR Too many open connections\r\n"


@pytest.mark.parametrize("backends", [1, 40])
def test_accepted_clients_are_served_while_a_crowd_is_refused(kvferry, memcached, wire, backends):
    """Forty backends need more than the fixed reserve, which is a quarter of the descriptors."""
    server = memcached()
    servers = ["%s:1 s%d" % (server.address, number) for number in range(backends)]
    proxy = kvferry(one_worker(pool("main", servers, timeout="20s")), descriptors=128)
    clients = [wire(proxy.port()) for _ in range(250)]
    assert clients[-1].receive_line() == REFUSAL
    wait_idle(proxy)
    clients[0].ask(b"get %s\r\n" % b" ".join(b"key%d" % number for number in range(500)), b"END\r\n")


def test_a_reload_adjusts_the_reserve_and_warns_when_it_cannot(kvferry, memcached, wire):
    server = memcached()

    def config(connections):
        return one_worker(pool("main", [server.port], server_connections=connections))

    def clients_max():
        client.send(b"stats\r\n")
        return int(dict(line.split()[1:3] for line in iter(client.receive_line, b"END\r\n"))[b"max_connections"])

    proxy = kvferry(config(1), descriptors=80)
    client = wire(proxy.port())
    before = clients_max()
    proxy.reload(config(11))
    proxy.wait_log(r"configuration applied.*version\W+2\b")
    assert clients_max() == before - 10
    assert "limit on open files" not in proxy.log()
    proxy.reload(config(60))
    proxy.wait_log("the limit on open files is too low")
