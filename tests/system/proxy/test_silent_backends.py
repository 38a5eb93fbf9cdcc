"""A server that has never answered is not reported as up, although no client has sent a request."""

import re
import time

import pytest

from support.admin_port import PATIENCE_SECONDS, AdminPort, traffic
from support.converging_ring import Strings
from support.kvferry import pool
from support.ports import free_port
from support.process import wait_for
from support.wire import storage

WARNING = "backend has never answered"
SEVERAL_CHECKS_SECONDS = 4


def states(admin):
    found = re.findall(r'kvferry_backend_state\{.*backend="(\w+)".*state="(\w+)"\} 1', admin.request("metrics")[2])
    assert dict(found) == {each["label"]: each["state"] for each in admin.json("stats.json")["backends"]}
    return dict(found)


def start(kvferry, protocol, servers, **keys):
    admin = AdminPort()
    entries = ["127.0.0.1:%d:1 %s" % (port, label) for label, port in servers.items()]
    return kvferry("kvferry:\n" + admin.settings + pool("main", entries, protocol=protocol, hash="murmur", **keys)), admin


@pytest.mark.parametrize("keys", [{}, {"cache": True, "on_down": "rehash"}, {"check_interval": "1s", "fall": 1000}],
                         ids=["plain", "ejecting", "checked"])
@pytest.mark.parametrize("protocol", ["memcache", "redis"])
def test_a_mistyped_port_is_down_until_a_server_answers_there(kvferry, memcached, redis_server, redis_wire, wire, protocol, keys):
    start_server, wrong = redis_server if protocol == "redis" else memcached, free_port()
    proxy, admin = start(kvferry, protocol, {"right": start_server().port, "wrong": wrong}, check_timeout="1m", **keys)
    proxy.wait_log(WARNING + ".*wrong.*cannot connect", PATIENCE_SECONDS)
    proxy.reload()
    proxy.wait_log("configuration applied version=2", PATIENCE_SECONDS)
    assert states(admin) == {"right": "up", "wrong": "down"}
    assert "cannot connect" in admin.request("stats.json")[2]
    if protocol == "redis":
        info = redis_wire(proxy.port()).value("INFO", "backends", "pools").decode()
        assert re.search("main/wrong:.*state=down", info) and "backends=2,up=1" in info
    else:
        client = wire(proxy.port())
        client.send(b"stats proxybe\r\n")
        assert any(re.search(rb"wrong.* down", line) for line in iter(client.receive_line, b"END\r\n"))
    start_server(port=wrong)
    admin.wait_state("wrong", "up")
    assert proxy.log().count(WARNING) == 1 and "backend ejected" not in proxy.log()


@pytest.mark.parametrize("fault, reason", [("kill", "cannot connect: Connection refused"), ("freeze", "no reply within 50 ms")])
def test_checks_and_requests_give_an_outage_one_reason(kvferry, memcached, wire, fault, reason):
    server = memcached()
    getattr(server, fault)()
    proxy, admin = start(kvferry, "memcache", {"gone": server.port}, timeout=50 if fault == "freeze" else 0, connect_timeout="1m")
    client, reasons = Strings(wire(proxy.port())), set()
    with traffic(lambda: client.get("a")):
        admin.wait_state("gone", "down")
        end = time.monotonic() + SEVERAL_CHECKS_SECONDS
        while time.monotonic() < end:
            reasons.add(admin.json("stats.json")["backends"][0].get("down_reason"))
            time.sleep(0.02)
    assert reasons - {None} == {reason}


def test_many_servers_are_all_checked(kvferry, memcached):
    right, wrong = memcached().port, free_port()
    servers = {"s%d" % number: wrong if number % 2 else right for number in range(100)}
    proxy, admin = start(kvferry, "memcache", servers, check_timeout="1m")
    wait_for(lambda: proxy.log().count(WARNING) == 50, PATIENCE_SECONDS, "each wrong server is reported")
    assert list(states(admin).values()).count("down") == 50


def test_a_server_of_the_other_protocol_is_down(kvferry, memcached, redis_server):
    for protocol, server in (("memcache", redis_server()), ("redis", memcached())):
        start(kvferry, protocol, {"wrong": server.port})[1].wait_state("wrong", "down")


def test_a_reply_to_a_client_counts_if_the_check_is_refused(kvferry, fake_backend, wire):
    def serve(connection):
        while True:
            connection.send(b"ERROR\r\n" if connection.read_request() == b"version\r\n" else b"STORED\r\n")

    proxy, admin = start(kvferry, "memcache", {"old": fake_backend(serve).port}, timeout=0)
    admin.wait_state("old", "down")
    wire(proxy.port()).ask(storage("set", "key", b"value"), b"STORED\r\n")
    admin.wait_state("old", "up")
