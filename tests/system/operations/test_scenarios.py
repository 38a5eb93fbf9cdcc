"""The scenarios of tests/scenarios draw what they promise, their patterns notice a loss, and a few short ones pass."""

import os
import random
import subprocess
import types
from contextlib import closing

import pytest

from scenarios.client import Client
from scenarios.patterns import PATTERNS
from scenarios.plan import NAMES, RingPlan, Use, draw
from support import namespaces
from support.kvferry import ROOT, uring_refusal
from support.process import IS_SANITIZED
from support.redis import RedisWire
from support.ring_shapes import SHAPES

# A managed ring, a ring over Redis that grows, and a full cache in each protocol.
SHORT_SEEDS, SHORT_MEGABYTES = [6, 44, 52, 64], 2
STEPS, CLIENTS = 100, 2
# These patterns keep no data for an audit, so their steps must notice.
CHECKED_IN_STEPS = {"limiter"}
WITHOUT_LASTING_DATA = {"locks", "messages"}


class Node:
    datacenter, rack, token, is_struck, strikes = "dc1", "a", 0, False, 0


def test_the_seeds_reach_every_shape_pattern_and_event():
    plans = [draw(seed, 300) for seed in range(500)]
    rings = [plan for plan in plans if isinstance(plan, RingPlan)]
    assert plans == [draw(seed, 300) for seed in range(500)]
    assert {plan.shape for plan in rings} == set(SHAPES)
    assert {part.name for plan in plans for part in [*plan.events, *getattr(plan, "uses", [])]} == NAMES
    assert max(use.items * use.item_bytes for plan in rings for use in plan.uses) > 200_000_000


@pytest.mark.parametrize("name", PATTERNS)
def test_a_pattern_passes_on_one_server_and_notices_that_it_was_emptied(redis_server, name):
    server, node, chance = redis_server(), Node(), random.Random(1)
    ring = types.SimpleNamespace(running=lambda: [node], wide_commands=[], patience_seconds=60,
                                 client=lambda *_, **_port: RedisWire(server.port, seconds=60))
    use = Use(name, items=50, item_bytes=100, lifetime_ms=3_600_000, clients=CLIENTS, rate=1000)
    with closing(PATTERNS[name](use)) as pattern, closing(Client(ring, use, chance)) as client:
        def work():
            for number in range(STEPS):
                pattern.step(client, number % CLIENTS, chance)

        pattern.fill(client)
        work()
        pattern.audit(client)
        client.must("FLUSHALL")
        if name not in WITHOUT_LASTING_DATA:
            with pytest.raises(AssertionError):
                work() if name in CHECKED_IN_STEPS else pattern.audit(client)


@pytest.mark.parametrize("seed", SHORT_SEEDS)
def test_a_short_seed_passes(seed):
    plan = draw(seed, SHORT_MEGABYTES)
    if refusal := namespaces.refusal() or (plan.io == "uring" and uring_refusal()):
        pytest.skip("this machine cannot play the seed: %s" % refusal)
    if IS_SANITIZED:
        pytest.skip("the scenarios judge the memory, which a sanitizer multiplies")
    done = subprocess.run([ROOT / "tests/scenarios/play", str(seed), "--megabytes", str(SHORT_MEGABYTES)],
                          capture_output=True, text=True, check=False)
    assert done.returncode == 0 and str(plan).splitlines()[0] in done.stdout, done.stdout + done.stderr


def test_failed_seeds_print_their_plans_and_do_not_share_a_process(tmp_path):
    """The clients of a failed seed may still run, and would write into the next ring of their process."""
    if refusal := namespaces.refusal():
        pytest.skip("this machine cannot play a seed: %s" % refusal)
    broken, players = tmp_path / "broken", tmp_path / "players"
    broken.write_text("#!/bin/sh\necho $PPID >> %s\necho 'this program is broken' >&2\nexit 1\n" % players)
    broken.chmod(0o755)
    done = subprocess.run([ROOT / "tests/scenarios/play", "5", "--count", "2"], capture_output=True, text=True, check=False,
                          env={**os.environ, "KVFERRY_BINARY": str(broken), "TMPDIR": str(tmp_path)})
    assert done.returncode == 1 and done.stdout.endswith("These seeds have failed: 5 6\n"), done.stdout + done.stderr
    assert all("seed %d has FAILED: %s\n" % (seed, draw(seed, 300)) in done.stdout for seed in (5, 6)), done.stdout
    assert done.stdout.count("this program is broken") == len(set(players.read_text().split())) == 2
