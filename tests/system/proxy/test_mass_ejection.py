"""Many backends of one pool fail at the same moment."""

from support.kvferry import pool
from support.process import wait_for

SERVERS = 1000


def test_another_pool_is_served_while_all_backends_are_ejected(kvferry, memcached, wire, tmp_path_factory):
    folder = tmp_path_factory.mktemp("s")  # The path of a Unix socket must be short.
    missing = ["%s/%d:1" % (folder, number) for number in range(SERVERS)]
    proxy = kvferry("kvferry:\n  workers: 2\n" + pool("small", [memcached().port])
                    + pool("big", missing, hash="md5", on_down="rehash", server_failure_limit=1, server_retry_timeout="1h"))
    user, bystanders = wire(proxy.port("big")), [wire(proxy.port("small")) for _ in range(4)]
    get = b"get %s\r\n" % b" ".join(b"key%d" % number for number in range(5000))

    def are_all_ejected():
        reply = user.ask_line(get)
        for bystander in bystanders:
            bystander.ask(b"get k\r\n", b"END\r\n")
        return reply == b"SERVER_ERROR kvferry: no usable backend (pool big)\r\n"
    wait_for(are_all_ejected, 60, "the placement is empty")
    wait_for(lambda: proxy.log().count("backend ejected") == SERVERS, 20, "each ejection is logged once")
