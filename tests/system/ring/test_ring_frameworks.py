"""Real frameworks work on a ring with their default options."""

from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

from support.faulty_ring import FaultyRing
from support.frameworks import PATIENCE_SECONDS, QUEUES, JobQueue, run_application, url_of

INCREMENTS = 20


@pytest.fixture(name="ring", scope="module")
def fixture_ring(tmp_path_factory, io):
    with FaultyRing(tmp_path_factory.mktemp("ring"), io) as ring:
        yield ring.start_all()


@pytest.fixture(name="sharded_ring", scope="module")
def fixture_sharded_ring(tmp_path_factory, io):
    with FaultyRing(tmp_path_factory.mktemp("sharded"), io, {"dc/a": 2, "dc/b": 2, "dc/c": 2}) as ring:
        yield ring.start_all()


@pytest.fixture(name="clients")
def fixture_clients(ring):
    clients = [redis.Redis(host="127.0.0.1", port=node.client_port, socket_timeout=PATIENCE_SECONDS) for node in ring.nodes]
    yield clients
    for client in clients:
        client.connection_pool.disconnect()


def two_urls(ring, database=0) -> dict:
    return {"REDIS_URL": url_of(ring.nodes[0].client_port, database),
            "OTHER_REDIS_URL": url_of(ring.nodes[-1].client_port, database)}


def repeat_concurrently(clients, action):
    with ThreadPoolExecutor(len(clients)) as threads:
        list(threads.map(action, clients * INCREMENTS))


def test_redis_py_pipeline(clients):
    replies = clients[0].pipeline().set("count", 1).incr("count").rpush("list", "a", "b").lrange("list", 0, -1).execute()
    assert replies == [True, 2, 2, [b"a", b"b"]]
    failure, count = clients[1].pipeline().incr("list").incr("count").execute(raise_on_error=False)
    assert "WRONGTYPE" in str(failure) and count == 3


def test_redis_py_transaction_loses_no_update(clients):
    def increment(pipeline):
        value = int(pipeline.get("watched") or 0)
        pipeline.multi()
        pipeline.set("watched", value + 1)

    repeat_concurrently(clients, lambda client: client.transaction(increment, "watched"))
    assert int(clients[0].get("watched")) == len(clients) * INCREMENTS


def test_redis_py_lock_excludes_the_clients_of_other_nodes(clients):
    def increment(client):
        with client.lock("lock", timeout=600, blocking_timeout=PATIENCE_SECONDS) as lock:
            value = int(client.get("guarded") or 0)
            assert lock.extend(1)
            client.set("guarded", value + 1)

    repeat_concurrently(clients, increment)
    assert int(clients[0].get("guarded")) == len(clients) * INCREMENTS


@pytest.mark.parametrize("database", [0, 1])
def test_django_cache_stays_in_its_database(ring, database):
    with ring.client(ring.nodes[1]) as neighbour:
        assert [neighbour.value("SELECT", 1 - database), neighbour.value("SET", "neighbour", "kept")] == [b"OK", b"OK"]
        run_application("django_cache.py", "single_keys", "set_many", "delete_pattern", "clear", **two_urls(ring, database))
        assert neighbour.value("GET", "neighbour") == b"kept"


@pytest.mark.parametrize("framework", QUEUES)
def test_job_queue(ring, tmp_path, framework):
    with JobQueue(framework, tmp_path, url_of(ring.nodes[0].client_port)) as queue:
        queue.check(url_of(ring.nodes[-1].client_port))
    ring.wait_equal()


@pytest.mark.parametrize("adapter", ["createAdapter", "createShardedAdapter"])
def test_socket_io_reaches_the_clients_of_another_node(ring, adapter):
    run_application("socket_io.js", adapter, **two_urls(ring))


def test_rate_limiters_on_two_nodes_share_their_limit(ring):
    run_application("rate_limiter.js", **two_urls(ring))


def test_django_cache_finds_the_keys_of_all_ranges(sharded_ring):
    run_application("django_cache.py", "single_keys", "delete_pattern", "clear", **two_urls(sharded_ring, 1))


def test_django_set_many_needs_a_hash_tag_with_several_ranges(sharded_ring):
    with pytest.raises(AssertionError, match="hash.tag"):
        run_application("django_cache.py", "set_many", **two_urls(sharded_ring))
    run_application("django_cache.py", "set_many", KEY_PREFIX="{cache}", **two_urls(sharded_ring))


def test_bullmq_works_with_a_hash_tag_on_several_ranges(sharded_ring, tmp_path):
    url, other_url = two_urls(sharded_ring).values()
    with JobQueue("bullmq", tmp_path, url, BULLMQ_OPTIONS='{"prefix": "{bull}"}') as queue:
        queue.check(other_url)
    sharded_ring.wait_equal()


def test_socket_io_and_rate_limiters_need_no_hash_tag(sharded_ring):
    run_application("socket_io.js", "createAdapter", **two_urls(sharded_ring))
    run_application("rate_limiter.js", **two_urls(sharded_ring))
