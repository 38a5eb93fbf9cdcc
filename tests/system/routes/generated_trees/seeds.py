"""Decides what a seed plays."""

import collections

from generated_trees.fleet_plan import draw_fleet
from generated_trees.fleet_run import play_fleet
from generated_trees.plan import draw
from generated_trees.run import play
from generated_trees.shrink import SHRINK_SECONDS, headline, report, shrink
from generated_trees.stage import Stage

SEEDS_PER_FLEET = 5


def is_fleet(seed: int) -> bool:
    return seed % SEEDS_PER_FLEET == SEEDS_PER_FLEET - 1


def play_seed(stage: Stage, seed: int, counts: collections.Counter = None, shrink_seconds: float = SHRINK_SECONDS) -> str:
    """Returns the report of the seed's failure, or "". Without time for shrinking, the report has only the difference."""
    if is_fleet(seed):
        return play_fleet(stage, draw_fleet(seed), counts)
    plan = draw(seed, stage.known_commands)
    failure = play(stage, plan, counts)
    if failure and not shrink_seconds:
        return "%s\n%s\n" % (headline(plan, failure), failure.details)
    return report(*shrink(stage, plan, failure, shrink_seconds)) if failure else ""
