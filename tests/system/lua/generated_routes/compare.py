"""Runs a plan in each way, and reports the first fault or difference."""

import itertools
import os
import re
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Optional

from generated_routes.plan import Plan, Reload
from generated_routes.proxy import Setup
from generated_routes.run import Outcome, run
from generated_routes.script import write_routes
from support.kvferry import program
from support.wire import shorten


@dataclass(frozen=True)
class Programs:
    kvferry: Path
    io: str
    memcached: Optional[Path] = None


@dataclass(frozen=True)
class Failure:
    kind: str  # The shrinker keeps a smaller plan only if it fails with the same kind.
    details: str
    events: list


def find_programs(io: str) -> Programs:
    memcached = os.environ.get("KVFERRY_MEMCACHED_PROXY")
    return Programs(program(), io, Path(memcached).absolute() if memcached else None)


def judge(plan: Plan, programs: Programs) -> Optional[Failure]:
    stopped = run(plan, Setup(programs.kvferry, "stopped", programs.io))
    failure = _fault_of(stopped)
    if not failure:
        eager = run(plan, Setup(programs.kvferry, "eager", programs.io))
        failure = _fault_of(eager) or _first_difference(stopped, eager, lambda records, _other: records)
    if failure or plan.is_redis or not programs.memcached:
        return failure
    # Leaving out one request or wait changes the course of the others, which may then meet a listed difference themselves.
    while not stopped.fault:
        reduced = plan.without_requests(stopped.excluded_keys)
        if reduced == plan and (stopped.setup.avoids_differences or not stopped.has_skippable_wait):
            break
        plan, stopped = reduced, run(reduced, replace(stopped.setup, avoids_differences=True))
    reference = run(plan, Setup(programs.memcached, "default", avoids_differences=True))
    return _fault_of(stopped) or _first_difference(stopped, reference, _normalize) or _fault_of(reference)


def report(plan: Plan, failure: Failure) -> str:
    scripts = [plan.routes, *(event.routes for event in plan.events if isinstance(event, Reload))]
    flags = {"I/O thread": plan.has_io_thread, "flash tier": plan.has_flash, "RESP3": plan.has_resp3}
    options = ["workers: %d" % plan.workers, *filter(flags.get, flags), *("stored: %s (%d bytes)" % each for each in plan.stored)]
    return "\n".join(["seed %d has FAILED: %s" % (plan.seed, failure.kind), ", ".join(options),
                      "-- After the reload:\n".join(write_routes(plan, routes) for routes in scripts),
                      *("%3d. %s" % pair for pair in enumerate(failure.events)), failure.details, ""])


def _fault_of(outcome: Outcome) -> Optional[Failure]:
    if not outcome.fault:
        return None
    kind, details = outcome.fault
    return Failure("%s in %s" % (kind, outcome.setup), details, [step.event for step in outcome.steps])


def _first_difference(one: Outcome, other: Outcome, normalize) -> Optional[Failure]:
    complete_steps = other.steps[:-1] if other.fault else other.steps
    for number, steps in enumerate(zip(one.steps, complete_steps)):
        sources = sorted({*steps[0].records, *steps[1].records}, key=lambda source: ("function" not in source[1], source))
        for source in sources:
            ours, theirs = (step.records.get(source, []) for step in steps)
            ours, theirs = normalize(ours, theirs), normalize(theirs, ours)
            if ours != theirs:
                lines = ["After event %d, the records of %s %s differ:" % (number, *source)]
                for pair in itertools.zip_longest(ours, theirs):
                    labels = ["both"] if pair[0] == pair[1] else [one.setup, other.setup]
                    lines += ["  %-28s %s" % (label, _show(record)) for label, record in zip(labels, pair)]
                return Failure("%s differs from %s" % (one.setup, other.setup), "\n".join(lines),
                               [step.event for step in one.steps[:number + 1]])
    return None


def _show(record) -> str:
    return "(nothing)" if record is None else " | ".join(shorten(value, 160)[2:].rstrip("'") for value in record)


def _normalize(records: list, other_records: list) -> list:
    """Removes from `records` what the manual lists as a difference from memcached's proxy."""
    records, other_records = ([each for each in side if each[0] != b"extension"] for side in (records, other_records))
    normal = []
    for record, other in zip(records, itertools.chain(other_records, itertools.repeat(()))):
        # In memcached, a result of the embedded store has no bytes.
        if record[0] == b"bytes" and (b"bytes", b"") in (record[:2], other[:2]):
            record = record[:1] * 2
        # memcached disarms `noreply` by changing a letter, where kvferry removes the word.
        if len(record) == 1:
            record = (record[0].replace(b" noreplY\r\n", b"\r\n", 1),)
        # memcached also disarms `q` and `noreply` in the line that the script sees.
        if record[0] == b"request":
            record = (*record[:5], re.sub(rb" (q|noreply|noreplY| )$", b"", record[5]), *record[6:])
        normal.append(record)
    return normal
