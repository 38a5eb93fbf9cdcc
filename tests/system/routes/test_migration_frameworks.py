"""RQ, Celery and Django's cache go on through a migration from one pool to two and back to one, and lose nothing."""

import pytest

from support.redis_route_files import calls_of
from support.workloads import FRAMEWORKS, Workload

BOTH = {
    "allsync": "{allsync: {children: [a, b]}}",
    "mirror": "{split: {child_a: a, child_b: b, writes_only: true}}",
    "prefixed": "{allsync: {children: [a, b]}}",
}


@pytest.mark.parametrize("framework", FRAMEWORKS)
@pytest.mark.parametrize("name, last", [("allsync", "b"), ("prefixed", "b"), ("mirror", "a")])
def test_a_migration_loses_nothing(redis_route, tmp_path, framework, name, last):
    def behind_prefix(route: str) -> str:
        return "{rename: {from: '', to: 'shop:', child: %s}}" % route if name == "prefixed" else route

    routed = redis_route(behind_prefix("a"))
    with Workload(framework, tmp_path / "work", routed.port) as work:
        work.submit(10)
        work.wait_done(4)
        routed.reload(behind_prefix(BOTH[name]))
        work.submit(10)
        work.wait_done(20)
        copy_older_keys(routed)
        work.submit(20)
        work.wait_done(24)
        routed.reload(behind_prefix(last))
        work.submit(10)
        work.check_all_done()
    assert sum(calls_of(routed.servers["b"], command) for command in ("lrem", "eval")) > 0


def copy_older_keys(routed):
    """Gives the new pool what was stored before it got the writes. The application is idle meanwhile."""
    host, port = routed.servers["b"].address.split(":")
    old = routed.direct("a")
    assert old.value("MIGRATE", host, port, "", 0, 20000, "COPY", "REPLACE", "KEYS", *old.value("KEYS", "*")) == b"OK"
