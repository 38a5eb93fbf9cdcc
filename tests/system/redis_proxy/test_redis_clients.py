"""Client libraries and tools for Redis with their default options, on the embedded store and through pools of each kind."""

import asyncio
import contextlib
import subprocess
from pathlib import Path

import pytest

from support.clients import FOLDER, program_of
from support.fleet_proxy import running_fleet
from support.kvferry import Kvferry, pool, store
from support.redis import RedisServer
from support.redis_clients import PROGRAM_SECONDS, SCRIPTS, use_redis_cli, use_redis_py, use_redis_py_asyncio, use_script


@contextlib.contextmanager
def running(folder: Path, io: str, kind: str):
    """A pool over two servers or an embedded store; gives the port."""
    with contextlib.ExitStack() as ends:
        config = store()
        if kind == "pool":
            servers = [RedisServer(folder), RedisServer(folder)]
            for server in servers:
                ends.callback(server.stop)
            # A busy machine must not look like a dead server.
            config = pool("main", [server.port for server in servers], protocol="redis", timeout=30000)
        proxy = Kvferry(folder, config, io)
        ends.callback(proxy.stop)
        yield proxy.port()


@pytest.fixture(scope="module", params=["pool", "store"])
def target(request, io, tmp_path_factory):
    """The kind of what is served, and its port."""
    with running(tmp_path_factory.mktemp("redis-%s-%s" % (request.param, io)), io, request.param) as port:
        yield request.param, port


@pytest.fixture(scope="module", params=["cluster", "sentinel"])
def fleet(request, io, tmp_path_factory):
    with running_fleet(tmp_path_factory.mktemp("redis-%s-%s" % (request.param, io)), io, request.param) as port:
        yield "pool", port


@pytest.fixture(scope="module")
def plain(tmp_path_factory):
    server = RedisServer(tmp_path_factory.mktemp("plain"))
    yield "pool", server.port
    server.stop()


# redis-py.


def test_redis_py(target):
    use_redis_py(*target)


def test_redis_py_asyncio(target):
    asyncio.run(use_redis_py_asyncio(target[1]))


# redis-cli and redis-benchmark.


@pytest.mark.parametrize("version", [[], ["-3"]], ids=["2", "3"])
def test_redis_cli(target, version):
    use_redis_cli(target[1], *version)


def use_redis_benchmark(port, tests, *options):
    done = subprocess.run(["redis-benchmark", "-p", str(port), "-n", "5000", "-r", "1000", "-q", "--csv", "-t", tests, *options],
                          capture_output=True, timeout=PROGRAM_SECONDS, check=False)
    output = (done.stdout + done.stderr).decode()
    assert done.returncode == 0 and "Error" not in output and "WARNING" not in output, output
    for name in tests.upper().split(","):
        assert '"%s' % name.split("_")[0] in output.upper(), output


def test_redis_benchmark(target):
    kind, port = target
    tests = "ping_inline,ping_mbulk,set,get,incr,mset" if kind == "pool" else "ping_mbulk,set,get,incr,mset"
    use_redis_benchmark(port, tests)
    use_redis_benchmark(port, "set,get,incr,mset", "-P", "16")
    use_redis_benchmark(port, "set,get", "-3")
    if kind == "pool":
        use_redis_benchmark(port, "lpush,rpush,lpop,rpop,sadd,hset,spop,zadd,zpopmin,lrange_100")


# Clients in other languages: scripts that end with status 0 when every answer was right.


@pytest.fixture(scope="module")
def programs(tmp_path_factory):
    """Where programs are compiled."""
    return tmp_path_factory.mktemp("programs")


@pytest.mark.parametrize("script", SCRIPTS)
def test_clients_in_other_languages(target, programs, script):
    use_script(program_of(FOLDER / script, programs), target[1], target[0])


def use_all_clients(kind, port, programs):
    use_redis_py(kind, port)
    asyncio.run(use_redis_py_asyncio(port))
    use_redis_cli(port)
    use_redis_cli(port, "-3")
    for script in SCRIPTS:
        use_script(program_of(FOLDER / script, programs), port, kind)


def test_all_clients_on_a_fleet(fleet, programs):
    use_all_clients(*fleet, programs)


# The same against a redis-server: what fails here is a mistake of the test.

def test_these_tests_pass_on_a_server(plain, programs):
    use_all_clients(*plain, programs)
