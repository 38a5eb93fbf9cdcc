"""Applications on another host work with their own default settings, on each store as the manual starts it."""

import pytest

from support import namespaces
from support.frameworks import run_application
from support.kvferry import program
from support.process import Process, wait_for
from support.trial_node import init_ring, start_node, wait_healthy
from support.ways import WAIT_SECONDS, is_open


@pytest.mark.parametrize("way", ["cache", "durable", "ring"])
def test_laravel_django_and_rails(tmp_path, io, cleanup, way):
    if refusal := namespaces.refusal():
        pytest.skip("no namespaces can be made here (%s)" % refusal)
    network = namespaces.Network(4)
    cleanup.add(network.close)
    *servers, application = network.hosts
    address, port = servers[0].address, 8102 if way == "ring" else 6379
    if way == "ring":
        for host in servers:
            home = tmp_path / host.device / host.address
            init_ring(home.parent, "--store", "durable", "--open", "--home", home,
                      *("%s:%s:dc1" % (each.address, rack) for each, rack in zip(servers, "abc")))
            with host.entered():
                cleanup.add(start_node(home / "kvferry.yml", io).kill)
        with servers[0].entered():
            wait_healthy("127.0.0.1")
    else:
        with servers[0].entered():
            flags = ["--listen", "%s:%d" % (address, port), *["--data-dir", "data"] * (way == "durable")]
            cleanup.add(Process([program(), *flags, "--io", io], tmp_path / "log", cwd=tmp_path).kill)
            wait_for(lambda: is_open(address, port), WAIT_SECONDS, "the store listens")
    url = "redis://%s:%d/1" % (address, port)
    with application.entered():
        run_application("laravel_cache.php", REDIS_URL=url)
        run_application("django_cache.py", "single_keys", "set_many", "delete_pattern", "clear",
                        REDIS_URL=url, OTHER_REDIS_URL=url)
        run_application("rails.rb", REDIS_URL=url)
