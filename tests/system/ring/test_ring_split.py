"""What operators and clients see when the keys of a rack are divided among several nodes."""

import itertools
import re
import shutil

import pytest

from support.converging_ring import PATIENCE_SECONDS
from support.growing_ring import GrowingRing
from support.kvferry import run
from support.redis import ReplyError, request, value_of
from support.trial_ring import CONSOLE_PORT, THREE_HOSTS, numbered

WARNING = re.compile("warning: .*transactions, scripts.*job queues.*keyspace events")


def grow_files(folder, count: int, *options) -> list:
    """Returns the results of `ring init` for three nodes, and then for each further one."""
    hosts = ["127.0.0.%d:%s" % (number + 1, THREE_HOSTS[number % 3]) for number in range(count)]
    return [run("ring", "init", "--out", folder / "2", *options, *hosts[:3]),
            *(run("ring", "init", "--from", folder / str(at - 1), "--out", folder / str(at), hosts[at])
              for at in range(3, count))]


def test_nine_nodes_have_even_shares_and_only_the_first_split_draws_the_warning(tmp_path):
    steps = grow_files(tmp_path, 9)
    assert re.findall(r"([\d.]+) %", steps[-1].stdout) == ["33.3"] * 9
    assert [bool(WARNING.search(step.stderr)) for step in steps] == [False, True] + [False] * 5
    further_rack = run("ring", "init", "--from", tmp_path / "2", "--out", tmp_path / "rack", "127.0.0.4:d:dc1")
    assert (further_rack.returncode, further_rack.stderr) == (0, "")


def listed_by_script(ring, level: str, verb: str, declared: str, *words):
    with ring.client(ring.nodes[0], level) as client:
        return client.value(verb, "return redis.call(unpack(ARGV))", 1, declared, *words)


def events_before_marker(subscriber) -> list:
    """Returns the channel and the payload of each message before the first about a marker."""
    events = []
    while b"marker" not in (reply := subscriber.receive_reply()):
        events.append(value_of(reply)[-2:])
    return events


@pytest.fixture(scope="module", name="split")
def fixture_split(tmp_path_factory, io):
    """Returns a ring whose first rack has got a second node, and what the operator and the clients saw meanwhile."""
    with GrowingRing(tmp_path_factory.mktemp("split"), io, "redis") as ring:
        first = ring.start_all().nodes[0]
        ring.write(first, {**numbered("page", 100), **numbered("{book}", 5)})
        ring.wait_equal()
        with first.store.client() as store:
            assert store.value("CONFIG", "SET", "notify-keyspace-events", "KEA") == b"OK"
        for level in ("DC_QUORUM", "DC_ONE"):
            assert len(listed_by_script(ring, level, "EVAL_RO", "other", "KEYS", "page:*")) == 100
        with ring.client(first) as blocked, ring.client(first) as by_prefix, ring.client(first) as by_star:
            blocked.send(request("BRPOP", *numbered("queue", 20), 0))
            by_prefix.command("PSUBSCRIBE", "__key*")
            by_star.command("PSUBSCRIBE", "*")
            seen = {"add": ring.grow("a:dc1", "--split"), "pop": value_of(blocked.receive_reply())}
            ring.wait_equal()
            ring.write(first, numbered("marker", 20))
            seen["events"] = events_before_marker(by_prefix) + events_before_marker(by_star)
        yield ring, seen


def test_add_warns_before_the_first_split(split):
    assert WARNING.match(split[1]["add"])


def test_a_blocked_pop_that_the_split_divides_gets_crossslot(split):
    assert str(split[1]["pop"]).startswith("CROSSSLOT")


def test_a_handover_announces_no_key_as_deleted(split):
    ring, seen = split
    assert 0 < sum(key.startswith("page") for key in ring.contents(ring.nodes[0])) < 100
    assert seen["events"] == []


@pytest.mark.parametrize("level", ["DC_QUORUM", "DC_ONE"])
@pytest.mark.parametrize("verb", ["EVAL", "EVAL_RO"])
def test_a_script_lists_only_keys_with_the_tag_of_a_declared_one(split, level, verb):
    ring, _ = split
    for declared, *words in [("{book}", "KEYS", "page:*"), ("page:*", "keys", "page:*"), ("{b*}", "KEYS", "{b*}:1"),
                             ("other", "KEYS", "{book}:*"), ("{book}", "SCAN", 0), ("{book}", "DBSIZE"), ("{book}", "RANDOMKEY"),
                             ("{book}", "SCAN", 0, "MATCH", "{book}:*", "MATCH", "*")]:
        reply = listed_by_script(ring, level, verb, declared, *words)
        assert isinstance(reply, ReplyError) and "sees the keys of one node" in str(reply), words
    assert len(listed_by_script(ring, level, verb, "{book}:0", "KEYS", "{book}:*")) == 5
    assert len(listed_by_script(ring, level, verb, "{book}:0", "SCAN", 0, "COUNT", 1000, "match", "{book}:*")[1]) == 5


def test_a_node_with_several_tokens_joins_by_its_host_and_leave_shows_the_shares_first(tmp_path, io):
    with GrowingRing(tmp_path, io, "memory", (*THREE_HOSTS, "a:dc1")) as ring:
        values = ring.write(ring.start_all().nodes[0], numbered("key", 100))
        assert "warning" not in ring.grow("a:dc1")
        assert re.search(r"tokens: '\d+,\d+'", ring.nodes[-1].file.read_text())
        table = ring.shrink(ring.nodes[3]).split("leave:")[0]
        assert re.findall(r"33.3 % +([\d.]+) %", table) == ["33.3", "66.7", "0.0"]
        assert ring.read(ring.nodes[-1], values) == values


def send_to(ring, node, *commands):
    with ring.client(node) as client:
        for command in commands:
            assert not isinstance(client.value(*command), ReplyError), command


def transaction(keys) -> list:
    return [("MULTI",), *(("INCR", key) for key in keys), ("EXEC",)]


def refusal(node, verb: str, *words) -> str:
    done = run("ring", verb, "%s:%d" % (node.local_host, CONSOLE_PORT), *words, seconds=PATIENCE_SECONDS)
    assert done.returncode == 1 and "ring %s --split" % verb in done.stderr and "hash tag" in done.stderr, done
    assert "secret" not in done.stderr and "--force" not in done.stderr
    return done.stderr


def test_no_addition_splits_requests_that_any_node_has_served_unless_the_operator_insists(tmp_path, io):
    keys = list(numbered("secret", 20))
    requests = {"transactions": transaction(keys), "scripts": [("EVAL", "return 1", len(keys), *keys)],
                "blocking commands": [("BLPOP", *numbered("secret list", 20), 0.01)],
                "multi-key commands": [("SUNION", *numbered("secret set", 20))], "SORT": [("SORT", "list", "BY", "secret:*")]}
    with GrowingRing(tmp_path, io, "redis") as ring:
        members = list(ring.start_all().nodes)
        new, = ring.plan(["a:dc1"])
        ring.start(new)
        for number, (kind, commands) in enumerate(requests.items()):
            send_to(ring, members[(number + 1) % 3], *commands)
            text = refusal(members[0], "add", new.peer_host)
            assert [each in text for each in requests] == [at <= number for at in range(len(requests))], (kind, text)

        for node in members:
            shutil.copy(new.home / "seeds", node.home / "seeds.new").rename(node.home / "seeds")
        for node in members:
            ring.wait(lambda node=node: "ring add --split" in str(ring.report(node)["notices"]), "discovery holds the node back")
        send_to(ring, members[0], *transaction(keys))

        assert "lost" not in ring.operate(members[0], "add", "--split", new.peer_host)
        assert len(ring.wait_healthy().report(members[0])["ranges"]) == 2


def test_requests_that_survive_a_change_do_not_stop_it(tmp_path, io):
    untagged, tagged = numbered("key", 20), list(numbered("{tag}", 20))
    with GrowingRing(tmp_path, io, "memory") as ring:
        first = ring.start_all().nodes[0]
        ring.write(first, untagged)
        send_to(ring, first, ("MGET", *untagged), ("DEL", *untagged), *transaction(tagged), *transaction(["alone"]),
                ("EVAL", "return 1", len(tagged), *tagged))
        ring.grow("a:dc1")

        def is_served(pair) -> bool:
            return not isinstance(ring.ask(first, "EVAL", "return 1", 2, *pair), ReplyError)

        assert 0 < sum(map(is_served, zip(untagged, numbered("other", 20)))) < 20
        ring.grow("d:dc1")
        ring.shrink(ring.nodes[3])


@pytest.mark.slow
def test_a_node_with_several_tokens_does_not_leave_if_its_heirs_would_split_a_request(tmp_path, io):
    with GrowingRing(tmp_path, io, "memory", (*THREE_HOSTS, "a:dc1")) as ring:
        ring.start_all().grow("a:dc1")
        with ring.client(ring.nodes[0]) as client:
            for pair in itertools.combinations(numbered("secret", 40), 2):
                client.value("EVAL", "return 1", 2, *pair)
        assert "scripts" in refusal(ring.nodes[-1], "leave")
        ring.operate(ring.nodes[-1], "leave", "--split")
