"""Generated trees of routes behave as one server, or refuse. In a fleet they keep data, and the bounds of caches.

`generated_trees/play` plays any range of seeds.
"""

import contextlib
import re
from dataclasses import replace

import pytest

from generated_trees import files, redis_recipes
from generated_trees.fleet_judge import KeyJudge, Outcome
from generated_trees.fleet_plan import COUNTERS, QUEUES, STRINGS, UNIT, Request, draw_fleet
from generated_trees.network import Failure
from generated_trees.plan import Listen, Plan, Send, draw
from generated_trees.redis_recipes import FORWARDED, commands_of
from generated_trees.run import play
from generated_trees.seeds import is_fleet, play_seed
from generated_trees.shrink import shrink
from generated_trees.stage import Stage
from generated_trees.trees import KINDS, ROUTES_MAX, Node
from support.redis_requests import ROWS, name_of

SEEDS = [seed for seed in range(15) if not is_fleet(seed)]
FLEET_SEEDS = (74, 134, 2259)  # These have a failover of memcached, a warm-up, and a refused failover of data.
FIRST, SECOND = Node("pool", servers=(0,)), Node("pool", servers=(1,))


@pytest.fixture(scope="module")
def stage(io, tmp_path_factory):
    with contextlib.closing(Stage(tmp_path_factory.mktemp("trees"), io)) as stage:
        yield stage


@pytest.fixture(scope="module")
def plans():
    return [draw(seed, frozenset(ROWS)) for seed in range(700)]


@pytest.mark.parametrize("seed", SEEDS)
def test_a_tree_behaves_as_one_server(stage, seed):
    if report := play_seed(stage, seed):
        pytest.fail(report, pytrace=False)


@pytest.mark.parametrize("seed", FLEET_SEEDS)
def test_a_fleet_keeps_its_promises(stage, seed):
    assert is_fleet(seed)
    if report := play_seed(stage, seed):
        pytest.fail(report, pytrace=False)


def test_the_seeds_send_every_forwarded_command(plans):
    sent = set()
    for step in (step for plan in plans if plan.dialect == "redis" for step in plan.steps):
        requests = getattr(step, "requests", ()) + ((step.subscribe, step.unsubscribe) if isinstance(step, Listen) else ())
        sent.update(name_of(words) for request in requests for words in commands_of(request))
    assert sorted(FORWARDED - sent) == [], "add a recipe to " + redis_recipes.__file__


def test_the_seeds_reach_every_route_and_event(plans):
    assert plans[:10] == [draw(seed, frozenset(ROWS)) for seed in range(10)]
    for dialect, kinds in KINDS.items():
        chosen = [plan for plan in plans if plan.dialect == dialect]
        assert {node.kind for plan in chosen for node in plan.tree.walk()} == {"pool", *kinds}
        assert max(sum(node.kind != "pool" for node in plan.tree.walk()) for plan in chosen) == ROUTES_MAX
        assert {plan.workers for plan in chosen} == {1, 2, 3}
        events = {step.event for plan in chosen for step in plan.steps if isinstance(step, Send)}
        assert events >= {"reload", "reload pools", "freeze", "restart"}


def test_the_fleets_put_data_below_every_route():
    fleets = [draw_fleet(seed) for seed in range(1500) if is_fleet(seed)]
    served = [fleet.tree for fleet in fleets if fleet.holds_data]
    offers = [fleet.offer for fleet in fleets if fleet.offer]
    refused = [offer.tree for offer in offers if not offer.caches]
    assert {node.kind for tree in served + refused for node in tree.walk()} >= set(KINDS["redis"])
    assert {node.variant for tree in refused for node in tree.walk() if node.kind == "pool"} == {"", *files.POOL_SETTINGS}
    assert {(offer.advice, offer.is_at_start) for offer in offers} == {
        ("cache: true", True), ("cache: true", False), ("pool resize", False)}


def history_of(key: str, text: str) -> list:
    """Each round lasts 500 ms. `pop=2` has returned the value of `push2`, and `pop?` has failed but may have run."""
    history = []
    for place, requests in enumerate(text.split(" | ")):
        for word in requests.split():
            verb, number, values, error = re.fullmatch(r"([a-z]+)(\d*)(?:=([\d.,]+))?(\??)", word).groups("")
            outcome = Outcome(Request(0, verb, key, int(number or 0) * UNIT, word), place, 500 * place, error=error)
            history.append(replace(outcome, values=tuple(round(float(each) * UNIT) for each in values.split(",") if each)))
    return history


@pytest.mark.parametrize("key, is_data, bound_ms, right, wrong, kind", [
    (STRINGS[0], False, 1000, "set1 | set2 | get=1 | get", "set1 | set2 | get=1 | get=1", "outlives the bound"),
    (STRINGS[0], False, 0, "set1 delete | get=1", "set1 | delete | get=1", "outlives the bound"),
    (STRINGS[0], False, 0, "set1 | set2? | get=1", "set1 | get=2 | set2", "no write has stored"),
    (STRINGS[0], True, 0, "set1 | delete? | get", "delete | set1 | get", "has vanished"),
    (QUEUES[0], False, 1000, "push1 | pop=1 | pop=1", "push1 | pop=1 | list | pop=1", "outlives the bound"),
    (QUEUES[0], True, 0, "push1 push2 | pop? | list=2", "push1 push2 | pop? | list", "has vanished"),
    (QUEUES[0], True, 0, "push1 | pop=1 pop | list", "push1 | pop=1 pop=1 | list", "delivered twice"),
    (COUNTERS[0], True, 0, "set1 | incr=1.000001 get=1", "set1 | incr=1.000001 | get=1", "has vanished"),
    (COUNTERS[0], True, 0, "set1 | incr? | get=1.000001", "set1 | incr? | get=1.000002", "has run twice"),
    (COUNTERS[0], True, 0, "set1 | incr=1.000002 incr=1.000001", "set1 | incr=1.000001 incr=1.000001", "one result"),
])
def test_the_judge_of_a_fleet_tells_right_from_wrong(key, is_data, bound_ms, right, wrong, kind):
    KeyJudge(key, history_of(key, right), bound_ms, is_data).judge()
    with pytest.raises(Failure, match=kind):
        KeyJudge(key, history_of(key, wrong), bound_ms, is_data).judge()


@pytest.mark.parametrize("written, kind, left", [
    ({"direct": {"child": "pool1"}}, "a replica has old data", ["SET"]),
    ({"readwrite": {"read": "pool1", "write": "pool0"}}, "the reply to GET differs", ["SET", "GET"]),
    ({"error": {"text": "the error route refuses it"}}, "an everyday command is refused", ["SET"]),
])
def test_a_wrong_route_fails_and_is_shrunk(stage, monkeypatch, written, kind, left):
    """The file has another route than the plan's `allsync`, which stays for one command so that both pools are in use."""
    write_route = files.YamlFile._route

    def write_wrong_route(file, node, prefix):
        route = write_route(file, node, prefix)
        return {"commands": {"lolwut": route, "all": written}} if node.kind == "allsync" else route
    monkeypatch.setattr(files.YamlFile, "_route", write_wrong_route)
    monkeypatch.setattr(stage, "patience", 5)
    tree = Node("direct", (Node("allsync", (FIRST, SECOND)),))
    plan = Plan(0, "redis", tree, (Send(0, (("SET", "{a}s1", "v"), ("ECHO", "x"), ("GET", "{a}s1"))), Send(1, (("PING",),))))

    shrunk, failure = shrink(stage, plan, play(stage, plan))

    assert (failure.kind, shrunk.tree.kind) == (kind, "allsync")
    assert [words[0] for step in shrunk.steps for words in step.requests] == left
