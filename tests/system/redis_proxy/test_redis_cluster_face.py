"""Clients that know only clusters, on listeners that stand in for one: a pool of two servers, the embedded store, two proxies."""

import subprocess
from pathlib import Path

import pytest
import redis
from redis.cluster import RedisCluster

from support.kvferry import pool, store
from support.ports import free_port
from support.redis import value_of

SCRIPTS = Path(__file__).resolve().parents[1] / "clients"
PROGRAM_SECONDS = 50
SLOTS = 16384
KEYS = 300


@pytest.fixture(name="ports", params=["pool", "store", "two"])
def fixture_ports(request, kvferry, redis_server):
    """The ports of the nodes that clients see."""
    if request.param == "store":
        config = store() + "  present_as: cluster\n"
        return [kvferry(config.replace("kvferry:", "kvferry:")).port()]
    servers = [redis_server().port, redis_server().port]
    if request.param == "pool":
        return [kvferry(pool("main", servers, protocol="redis", timeout=30000, present_as="cluster")).port()]
    ports = [free_port(), free_port()]
    announced = "[%s]" % ", ".join("127.0.0.1:%d" % port for port in ports)
    config = "".join(pool("node%d" % number, servers, port, protocol="redis", timeout=30000, present_as="cluster",
                          cluster_announce=announced) for number, port in enumerate(ports))
    kvferry(config, ports=ports)
    return ports


def test_redis_py(ports):
    client = RedisCluster(host="127.0.0.1", port=ports[0])
    assert {node.port for node in client.get_nodes()} == set(ports)
    assert client.cluster_info()["cluster_state"] == "ok"
    for number in range(KEYS):
        assert client.set("rc:%d" % number, number)
    assert [client.get("rc:%d" % number) for number in range(KEYS)] == [b"%d" % number for number in range(KEYS)]
    assert client.mset_nonatomic({"rc:a": 1, "rc:b": 2}) and client.mget_nonatomic("rc:a", "rc:b", "rc:none") == [b"1", b"2", None]
    with client.pipeline() as pipeline:
        for number in range(KEYS):
            pipeline.incr("rc:%d" % number)
        assert pipeline.execute() == [number + 1 for number in range(KEYS)]
    slot = client.keyslot("rc:1")
    assert slot == client.cluster_keyslot("rc:1")
    assert client.cluster_countkeysinslot(slot) >= 1 and "rc:1" in client.cluster_get_keys_in_slot(slot, 100)
    assert client.delete(*["rc:%d" % number for number in range(KEYS)]) == KEYS
    client.close()


def test_ioredis(ports):
    assert (SCRIPTS / "node_modules").exists(), "run `npm ci` in tests/system/clients"
    done = subprocess.run(["node", "ioredis_cluster.js", str(ports[0]), str(len(ports))], cwd=SCRIPTS, capture_output=True, text=True,
                          timeout=PROGRAM_SECONDS, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def cli(*args, stdin=None):
    done = subprocess.run(["redis-cli", *map(str, args)], input=stdin, capture_output=True, timeout=PROGRAM_SECONDS, check=False)
    assert done.returncode == 0, (args, done.stdout, done.stderr)
    return done.stdout


def test_redis_cli(ports):
    assert cli("-c", "-p", ports[-1], stdin=b"set cc:1 x\nset cc:2 y\nget cc:1\nget cc:2\ndel cc:1 cc:2\n") == b"OK\nOK\nx\ny\n2\n"
    checked = cli("--cluster", "check", "127.0.0.1:%d" % ports[0])
    assert b"[OK] All nodes agree about slots configuration." in checked and b"[OK] All %d slots covered." % SLOTS in checked, checked


def test_all_slots_have_one_node(ports, redis_wire):
    for port in ports:
        client = redis_wire(port)
        ranges = sorted((first, last, node[1]) for first, last, node in client.value("CLUSTER", "SLOTS"))
        assert [node for _, _, node in ranges] == ports
        assert ranges[0][0] == 0 and ranges[-1][1] == SLOTS - 1
        assert all(left[1] + 1 == right[0] for left, right in zip(ranges, ranges[1:]))
        nodes = client.value("CLUSTER", "NODES").decode().splitlines()
        assert [line.split()[1].split("@")[0] for line in nodes if "myself" in line] == ["127.0.0.1:%d" % port]
        assert client.value("CLUSTER", "MYID").decode() == next(line.split()[0] for line in nodes if "myself" in line)
        assert len(client.value("CLUSTER", "SHARDS")) == len(ports)
        assert client.value("READONLY") == client.value("READWRITE") == client.value("ASKING") == b"OK"


def test_slots_and_shards_have_the_shape_of_a_servers(kvferry, redis_server, redis_wire):
    server = redis_server("--cluster-enabled", "yes", "--cluster-port", free_port())
    direct = redis_wire(server.port)
    direct.command("CLUSTER", "ADDSLOTSRANGE", 0, SLOTS - 1)
    ours = redis_wire(kvferry(store() + "  present_as: cluster\n").port())

    def shape(value):
        if isinstance(value, dict):
            return {name: shape(part) for name, part in value.items()}
        return [shape(part) for part in value] if isinstance(value, list) else type(value)

    for version in (2, 3):
        for client in (direct, ours):
            client.command("HELLO", version)
        for words in (("SLOTS",), ("SHARDS",), ("MYID",), ("INFO",), ("NODES",), ("LINKS",), ("COUNTKEYSINSLOT", 5), ("GETKEYSINSLOT", 5, 1),
                      ("COUNTKEYSINSLOT", "x"), ("COUNTKEYSINSLOT", 99999), ("GETKEYSINSLOT", 5, -1), ("REPLICAS", "x")):
            theirs, mine = direct.command("CLUSTER", *words), ours.command("CLUSTER", *words)
            assert theirs[:1] == mine[:1], words
            if theirs[:1] == b"-":
                assert theirs == mine
            else:
                assert shape(value_of(theirs)) == shape(value_of(mine)), words


def test_redis_py_refuses_what_is_no_cluster(kvferry):
    with pytest.raises(redis.exceptions.RedisClusterException):
        RedisCluster(host="127.0.0.1", port=kvferry(store()).port())
