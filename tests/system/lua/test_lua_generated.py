"""Generated routes behave the same whether or not Lua's collector runs, and as they do in memcached's proxy.

`generated_routes/play` plays any range of seeds.
"""

import re
from dataclasses import replace

import pytest

from generated_routes import grammar
from generated_routes.compare import find_programs, judge, report
from generated_routes.plan import Function, Handle, Reload, Routes, draw
from generated_routes.script import ATTACHMENTS, write_routes
from generated_routes.shrink import shrink

SEEDS = range(18)


def check(seed: int, programs):
    plan = draw(seed)
    if failure := judge(plan, programs):
        pytest.fail(report(*shrink(plan, failure, programs)), pytrace=False)


@pytest.mark.parametrize("seed", SEEDS)
def test_the_collector_changes_nothing(io, seed):
    check(seed, replace(find_programs(io), memcached=None))


def test_memcached_s_proxy_behaves_the_same(io):
    programs = find_programs(io)
    if not programs.memcached:
        pytest.skip("KVFERRY_MEMCACHED_PROXY names no memcached that was built with its proxy")
    for seed in SEEDS:
        check(seed, programs)


def test_the_seeds_reach_every_fragment_and_option():
    plans = [draw(seed) for seed in range(900)]
    assert plans[:10] == [draw(seed) for seed in range(10)]
    for is_redis, rules in (False, grammar.MEMCACHED), (True, grammar.REDIS):
        chosen = [plan for plan in plans if plan.is_redis == is_redis]
        scripts = "".join(write_routes(plan, plan.routes) for plan in chosen)
        texts = [text for rule in {**grammar.COMMON, **grammar.FLASH, **rules}.values() for _, text in grammar.weighted(rule)]
        assert [part for text in texts for part in re.split(r"@\w+", text) if part not in scripts] == []
        assert {plan.workers for plan in chosen} == {1, 2, 3}
        assert any(plan.has_flash for plan in chosen) and any(plan.has_io_thread for plan in chosen)
        assert any(isinstance(event, Reload) for plan in chosen for event in plan.events)
    assert {plan.routes.attachment for plan in plans} == set(ATTACHMENTS)


def test_a_route_that_depends_on_the_collector_fails_and_is_shrunk(io):
    culprit = "t:note('value', 'collector', collectgarbage('isrunning'))"
    function = Function("f1", (Handle("p1"),), ("t:enqueue(req, h0)", culprit, "res = t:wait_handle(h0, nil)"), "res")
    plan = replace(draw(0), routes=Routes((function,), ("f1",) * 3, "commands"), workers=1, stored=(), events=draw(0).events[:2])
    programs = replace(find_programs(io), memcached=None)

    shrunk, failure = shrink(plan, judge(plan, programs), programs)

    assert failure.kind == "kvferry (collector stopped) differs from kvferry (collector eager)"
    assert [each.body for each in shrunk.routes.functions] == [(culprit,)]
    assert len(shrunk.events) == 1
