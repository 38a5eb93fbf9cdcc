"""Every command of the table goes through every route, and gets the reply of one server or a declared refusal."""

import contextlib
import random
import re

import pytest

from generated_trees import memcache_recipes, redis_recipes
from generated_trees.plan import Listen, Plan, Send
from generated_trees.redis_recipes import FORWARDED, Transaction, commands_of, recipes
from generated_trees.run import play
from generated_trees.shrink import report, shrink
from generated_trees.stage import Stage
from generated_trees.trees import KINDS, Node
from support.kvferry import run
from support.redis_requests import ROWS, name_of
from support.routed_servers import pipeline

POOLS = tuple(Node("pool", servers=(number,)) for number in range(3))
VARIANTS = {"readwrite": "allsync", "commands": "get", "rename": "p:", "migrate": "before"}
WITH_ONE_CHILD = {"direct", "commands", "rename", "ttl", "nearcache", "ratelim", "chunks", "coalesce"}
WITHOUT_SERVERS = {"null": "{'null': {}}", "error": "{error: {text: closed}}"}


def tree_of(kind: str) -> Node:
    if kind in ("random", "bridge", "same_data"):
        return Node(kind, servers=(0,))
    if kind == "allasync":  # It answers as `null` does, so only a mirror can have it.
        return Node("split", POOLS[:2], "async")
    return Node(kind, POOLS[:1 if kind in WITH_ONE_CHILD else 3 if kind == "allmajority" else 2], VARIANTS.get(kind, ""))


def spellings(requests, text: str, key: str) -> list:
    """Returns a pipeline for each recipe, and further ones for the recipes that choose among commands."""
    found = {}
    for recipe in recipes(text):
        for _ in range(40 if "|" in recipe else 1):
            commands = tuple(requests.expand(recipe, key, key[-2]))
            found.setdefault((recipe, *map(name_of, commands)), commands)
    return list(found.values())


def is_comparable(tree: Node, words: tuple) -> bool:
    """A `ttl` route changes what EXPIRE's conditions find, and the keys of SORT's patterns are not read back from memcached."""
    if tree.kind == "ttl":
        return name_of(words) != "expire" or len(words) == 3
    return tree.kind != "bridge" or name_of(words) != "mset" or "#" not in words[1]


def redis_steps(tree: Node, unknown: frozenset = frozenset()) -> list:
    """Leaves out the commands in `unknown`, which the reference server lacks."""
    requests = redis_recipes.RedisRequests(random.Random(1), tree, False, frozenset(ROWS))
    steps = []
    for letter, text in [*redis_recipes.RECIPES.items(), ("s", redis_recipes.FOR_ANY_TYPE), ("s", redis_recipes.WITHOUT_KEYS)]:
        key = "{a}%s1" % letter
        steps.append(Send(0, tuple(requests.expand(redis_recipes.TYPES[letter][0], key))))
        steps += [Send(0, commands) for commands in spellings(requests, text, key) if name_of(commands[-1]) not in unknown
                  and is_comparable(tree, commands[0])]
    steps += [Send(0, (("WATCH", "{a}s1"), Transaction((("SET", "{a}s1", "v"),), end))) for end in ("EXEC", "DISCARD")]
    heard = tuple(command for commands in spellings(requests, redis_recipes.FOR_SUBSCRIBERS, "{a}s1") for command in commands)
    return steps + [Listen(0, *requests.expand(recipe), heard) for recipe in redis_recipes.SUBSCRIPTIONS]


def requests_in(steps: list) -> list:
    return [words for step in steps
            for request in step.requests + ((step.subscribe, step.unsubscribe) if isinstance(step, Listen) else ())
            for words in commands_of(request)]


def memcache_steps(tree: Node) -> list:
    requests = memcache_recipes.MemcacheRequests(random.Random(1), tree, False, False)
    return [Send(0, tuple(requests.some("{a}%s1" % letter))) for letter in "snw" for _ in range(150)]


@pytest.fixture(scope="module")
def stage(io, tmp_path_factory):
    with contextlib.closing(Stage(tmp_path_factory.mktemp("trees"), io)) as stage:
        yield stage


def first_cells(table: str) -> str:
    return "\n".join(re.findall(r"^\| [^|]*", table, re.MULTILINE))


def test_each_route_has_a_row_and_is_tested_here():
    _, kinds, _, rows, _ = re.split(r"\| route \| what it does|\| trait \||\| routes \| refused|\| routes \| argument",
                                    run("config", "keys").stdout)
    names, with_row = (set(re.findall(r"(?:^\| |, )`(\w+)`", first_cells(table), re.MULTILINE)) for table in (kinds, rows))
    assert names == with_row - {"map"} | {"prefixes"}, "add a row to route_table.cc"
    assert names == {*KINDS["memcache"], *WITHOUT_SERVERS, "allasync", "regions"}


def test_each_command_has_a_recipe():
    assert sorted(FORWARDED - set(map(name_of, requests_in(redis_steps(POOLS[0]))))) == []


@pytest.mark.parametrize("dialect, kind", [(dialect, kind) for dialect in ("redis", "memcache")
                                           for kind in [*KINDS[dialect], "allasync"]])
def test_each_command_behaves_as_on_one_server_or_is_refused(stage, dialect, kind):
    tree = tree_of(kind)
    steps = redis_steps(tree, {"waitaof"} - stage.known_commands) if dialect == "redis" else memcache_steps(tree)
    plan = Plan(0, dialect, tree, tuple(steps))
    if failure := play(stage, plan):
        pytest.fail(report(*shrink(stage, plan, failure)), pytrace=False)


@pytest.mark.parametrize("route", WITHOUT_SERVERS.values(), ids=WITHOUT_SERVERS.keys())
def test_a_route_without_servers_answers_each_command_once(redis_route, route):
    client = redis_route("map: {unused: a}, default: " + route).client
    commands = [words for words in requests_in(redis_steps(POOLS[0])) if "subscribe" not in name_of(words)]
    assert len(pipeline(client, *commands)) == len(commands)
    client.expect_in_step()


def test_regions_pass_each_command_on(memcached_route):
    routed = memcached_route("{regions: {local: /east/1/, children: {/east/1/: a}}}")
    lines = [line for step in memcache_steps(POOLS[0]) for line in step.requests if not re.search(r"\$cas|^g..?s|\b[ct]\b", line)]
    replies = []
    for client in (routed.client, routed.direct("a")):
        routed.direct("a").ask(b"flush_all\r\n", b"OK\r\n")
        client.send("\r\n".join([*lines, "mn", ""]).encode())
        replies.append(list(iter(client.receive_line, b"MN\r\n")))
    assert replies[0] == replies[1] and len(replies[0]) > len(lines) / 2
