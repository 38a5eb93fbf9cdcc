"""Two tenants run the same framework on one Redis server, each behind its own key prefix."""

import contextlib

import pytest

from support.frameworks import JobQueue, run_application, url_of
from support.ports import free_port
from support.workloads import FRAMEWORKS, Workload, reload_and_wait

PREFIXES = ("shop:", "blog:")


def tenants(server, ports, has_spare_entry=False) -> str:
    """The spare entry changes nothing for the clients, but makes a reload rebuild their routes."""
    entry = ("    - {name: %s, listen: 127.0.0.1:%d, protocol: redis,\n"
             "       default: {rename: {child: main, from: '', to: '%s', scripts: trusted}}%s}\n")
    spare = ", map: {unused: main}" if has_spare_entry else ""
    entries = "".join(entry % (prefix[:-1], port, prefix, spare) for port, prefix in zip(ports, PREFIXES))
    pool = "main: {protocol: redis, timeout: 20s, servers: ['%s']}\n" % server.address
    return "kvferry:\n  workers: 2\n  routes:\n" + entries + pool


@pytest.fixture
def shared(kvferry, redis_server):
    server, ports = redis_server(), [free_port(), free_port()]
    yield kvferry(tenants(server, ports), ports=ports), server, ports
    with server.client() as direct:
        assert all(key.decode().startswith(PREFIXES) for key in direct.value("KEYS", "*"))


@pytest.mark.parametrize("framework", FRAMEWORKS)
def test_tenants_lose_nothing_and_share_nothing(shared, tmp_path, framework):
    proxy, server, ports = shared
    with contextlib.ExitStack() as stack:
        workloads = [stack.enter_context(Workload(framework, tmp_path / str(port), port)) for port in ports]
        for has_spare_entry in (True, False):
            for work, count in zip(workloads, (10, 7)):
                work.submit(count)
            for work in workloads:
                work.wait_done(work.submitted - 6)
            reload_and_wait(proxy, tenants(server, ports, has_spare_entry))
        for work in workloads:
            work.submit(3)
            work.check_all_done()


@pytest.mark.parametrize("framework", ["rq", "celery"])
def test_results_and_commands_reach_the_tenants_own_worker(shared, tmp_path, framework):
    _, _, (port, other_port) = shared
    queue = JobQueue(framework, tmp_path, url_of(port), IS_BEHIND_PREFIX="1")
    with queue, Workload(framework, tmp_path / "other", other_port) as other:
        other.submit(3)
        queue.check(url_of(port))
        other.check_all_done()


def test_django_deletes_only_the_tenants_own_pages(shared, tmp_path):
    _, _, (port, other_port) = shared
    with Workload("django", tmp_path / "other", other_port) as other:
        other.submit(5)
        other.wait_done(5)
        run_application("django_cache.py", "single_keys", "set_many", "delete_pattern", REDIS_URL=url_of(port),
                        OTHER_REDIS_URL=url_of(port))
        other.check_all_done()
