"""Client libraries and tools that people use, through a pool and on the embedded store, unchanged."""

import pytest

from support.kvferry import running
from support.memcached import Memcached
from support.memcached_clients import (test_libmemcached_tools, test_memcslap_runs_to_its_end, test_node_clients,  # noqa: F401
                                       test_php_memcached, test_pylibmc, test_pymemcache, test_python_memcached,
                                       use_node, use_php, use_pylibmc, use_pymemcache, use_python_memcached,
                                       use_tools)


@pytest.fixture(scope="module", params=["pool", "store"])
def port(request, io, tmp_path_factory):
    """The port of a pool over two servers, then of an embedded store."""
    folder = tmp_path_factory.mktemp("clients-%s-%s" % (request.param, io))
    with running(folder, io, 2 if request.param == "pool" else 0) as server:
        yield server.port()


@pytest.fixture(scope="module")
def plain_port(tmp_path_factory):
    server = Memcached(tmp_path_factory.mktemp("plain"))
    yield server.port
    server.stop()


# pymemcache: its storage commands say noreply unless told otherwise.


# pylibmc: libmemcached underneath, text protocol.


# python-memcached: the oldest of them.


# The tools of libmemcached.


# Node.js.


# PHP, with the extension that talks through libmemcached.


# The same against memcached itself: what fails here is a mistake of the test.

def test_these_tests_pass_on_memcached(plain_port, tmp_path):
    use_pymemcache(plain_port)
    use_pylibmc(plain_port)
    use_python_memcached(plain_port)
    use_tools(plain_port, tmp_path)
    test_memcslap_runs_to_its_end(plain_port)
    use_node("memcached.js", plain_port)
    use_node("memcache_client.js", plain_port)
    use_php(plain_port)
