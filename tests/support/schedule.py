"""Decides on which I/O engines each file of system tests runs, and how the files are spread over pytest's processes."""

import os
import zlib

import pytest

from support.kvferry import uring_refusal

ENGINES = ["epoll", "uring"]
# The engines differ only in how they move bytes, so these subjects run on both.
ON_BOTH_ENGINES = {
    # Transport
    "test_basic_proxy", "test_bad_backends", "test_descriptor_reserve", "test_memcached_listeners", "test_workers",
    "test_moved_names",
    # TLS
    "test_lua_tls", "test_redis_tls", "test_tls",
    # Back-pressure
    "test_big_values", "test_clients_behave_badly", "test_redis_slow_reader", "test_stalled_uploads",
    "test_downloads", "test_value_sizes", "test_crowds",
    # Upgrades and restarts
    "test_restart", "test_takeover", "test_client_max_age",
}
# These files take longest. They start first, so that no process is left with one of them at the end.
LONGEST = [
    "test_ring_backlog", "test_ring_job_queues", "test_ring_scale", "test_ring_failover", "test_ring_backup",
    "test_ring_large_values", "test_ring_backlog_copies", "test_chart_rollouts",
    "test_takeover", "test_ring_six", "test_clients_behave_badly", "test_redis_scenario", "test_redis_differential", "test_cases",
    "test_redis_clients", "test_ring_recordings", "test_ring", "test_big_values", "test_convergence_repair", "test_failures",
    "test_redis_cluster_followers", "test_tls", "test_lua_clients", "test_dashboard", "test_range_log_faults",
]


def engines_of(module: str) -> list:
    """Returns the engines of KVFERRY_IO if it is set. Otherwise most files get one engine, which their name selects."""
    if "KVFERRY_IO" in os.environ:
        return os.environ["KVFERRY_IO"].split(",")
    if module in ON_BOTH_ENGINES:
        return ENGINES
    return ["epoll"] if uring_refusal() else [ENGINES[zlib.crc32(module.encode()) % len(ENGINES)]]


def arrange(items: list):
    """Orders the tests, skips the slow ones, and keeps a file in one process unless its tests name their own xdist_group."""
    ranks = {module: rank for rank, module in enumerate(LONGEST)}
    items.sort(key=lambda item: ranks.get(item.path.stem, len(ranks)))
    for item in items:
        if item.get_closest_marker("slow") and not os.environ.get("KVFERRY_SLOW"):
            item.add_marker(pytest.mark.skip(reason="a slow test: ./test --all runs it, as does KVFERRY_SLOW=1"))
        if not item.get_closest_marker("xdist_group"):
            item.add_marker(pytest.mark.xdist_group(item.path.stem))
