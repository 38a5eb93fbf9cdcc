"""Generated trees of routes behave as one server, or refuse.

`generated_trees/play` plays any range of seeds.
"""

import contextlib

import pytest

from generated_trees import files, redis_recipes
from generated_trees.plan import Listen, Plan, Send, draw
from generated_trees.redis_recipes import FORWARDED, commands_of
from generated_trees.run import play
from generated_trees.shrink import report, shrink
from generated_trees.stage import Stage
from generated_trees.trees import KINDS, ROUTES_MAX, Node
from support.redis_requests import ROWS, name_of

SEEDS = range(30)
FIRST, SECOND = Node("pool", servers=(0,)), Node("pool", servers=(1,))


@pytest.fixture(scope="module")
def stage(io, tmp_path_factory):
    with contextlib.closing(Stage(tmp_path_factory.mktemp("trees"), io)) as stage:
        yield stage


@pytest.fixture(scope="module")
def plans():
    return [draw(seed, frozenset(ROWS)) for seed in range(1500)]


@pytest.mark.parametrize("seed", SEEDS)
def test_a_tree_behaves_as_one_server(stage, seed):
    plan = draw(seed, stage.known_commands)
    if failure := play(stage, plan):
        pytest.fail(report(*shrink(stage, plan, failure)), pytrace=False)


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


@pytest.mark.parametrize("written, kind, left", [
    ({"direct": {"child": "pool0"}}, "replicas differ", ["SET"]),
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
