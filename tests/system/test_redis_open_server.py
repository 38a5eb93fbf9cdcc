"""A pool with `redis_auth` uses a server that has no password, as twemproxy does."""

from support.kvferry import pool
from support.redis import value_of


def test_clients_need_the_password_and_the_server_does_not(kvferry, redis_server, redis_wire):
    server = redis_server()
    port = kvferry(pool("main", [server.port], protocol="redis", redis_auth="secret", db_base=2, databases=1)).port()
    assert redis_wire(port).command("GET", "a").startswith(b"-NOAUTH")
    client, subscriber = redis_wire(port, "secret"), redis_wire(port, "secret")
    assert client.value("SET", "a", "1") == b"OK"
    assert b"db2:keys=1," in redis_wire(server.port).value("INFO", "keyspace")
    assert subscriber.value("SUBSCRIBE", "news") == [b"subscribe", b"news", 1]
    assert client.value("PUBLISH", "news", "x") == 1
    assert value_of(subscriber.receive_reply()) == [b"message", b"news", b"x"]
