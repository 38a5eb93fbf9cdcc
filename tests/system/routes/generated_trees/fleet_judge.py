"""Judges the history of one key in a fleet.

Only rounds order the requests: when a round ends, all processes are at rest, so none of its requests is still on its way. The
judge's clock counts only the pauses between rounds. It therefore never runs ahead of the real time, however slow the machine is.
"""

import collections
from dataclasses import dataclass

from generated_trees.fleet_plan import COUNTERS, QUEUES, UNIT, Request
from generated_trees.judge import show
from generated_trees.network import Failure


@dataclass(frozen=True)
class Outcome:
    request: Request
    round: int
    clock_ms: int
    values: tuple = ()  # The numbers that a read, a pop or an increment has returned.
    error: str = ""
    may_have_run: bool = True
    may_be_old: bool = False  # The proxies have just stalled for longer than their file allows for.

    def __str__(self) -> str:
        reply = self.error or " ".join(map(str, self.values)) or ("nothing" if self.request.verb in READING else "done")
        return "round %d at %d ms, client %d: %s -> %s" % (self.round, self.clock_ms, self.request.client,
                                                           show(self.request.text), reply)


READING = ("get", "list", "pop", "incr")
# Every key is absent before the first round.
START = Outcome(Request(0, "delete", "", 0, "the start"), -1, 0)


class KeyJudge:
    """`bound_ms` is the time for which the file lets a replaced value be served."""

    def __init__(self, key: str, history: list, bound_ms: int, is_data: bool):
        self._key, self._bound_ms, self._is_data = key, bound_ms, is_data
        self._history = [each for each in history if each.request.key == key and each.may_have_run]

    def judge(self):
        reads = self._acknowledged(*READING)
        if self._is_data and self._key in QUEUES:
            self._check_queue()
        elif self._is_data:
            for read in reads:
                (self._check_count if self._key in COUNTERS else self._check_miss)(read)
        for read in reads:
            for value in read.values:
                self._check_age(read, value - value % UNIT)

    def _sent(self, *verbs) -> list:
        return [each for each in self._history if each.request.verb in verbs]

    def _acknowledged(self, *verbs) -> list:
        return [each for each in self._sent(*verbs) if not each.error]

    def _must_show(self, write: Outcome, read: Outcome) -> bool:
        return write.round < read.round and read.clock_ms - write.clock_ms >= self._bound_ms

    def _replacement(self, write: Outcome, read: Outcome):
        """Returns a request that has replaced what `write` has written, and that `read` must show."""
        later = [each for each in self._acknowledged("set", "delete") if each.round > write.round]
        later += [each for each in self._acknowledged("pop") if write.request.value in each.values]
        return next((each for each in later if self._must_show(each, read)), None)

    def _fail(self, kind: str, *lines):
        last = max(each.round for each in lines if isinstance(each, Outcome))
        raise Failure(kind, "\n  ".join(map(str, lines)), [each for each in self._history if each.round <= last])

    def _check_age(self, read: Outcome, value: int):
        writes = [each for each in self._sent("set", "push") if each.request.value == value and each.round <= read.round]
        if not writes and (value or self._key not in COUNTERS):  # A counter that a cache has lost starts at 0.
            self._fail("a value that no write has stored is served", value, read)
        if writes and not read.may_be_old and (replacement := self._replacement(writes[-1], read)):
            self._fail("a replaced value outlives the bound of %d ms" % self._bound_ms, writes[-1], replacement, read)

    def _check_miss(self, read: Outcome):
        last_delete = [each for each in (START, *self._sent("delete")) if each.round <= read.round][-1]
        if not read.values and (write := self._replacement(last_delete, read)):
            self._fail("an acknowledged write has vanished", write, read)

    def _check_count(self, read: Outcome):
        start, count = self._acknowledged("set")[-1].request.value, sum(read.values)
        least = sum(self._must_show(each, read) for each in self._acknowledged("incr"))
        if count - start < least:
            self._fail("an acknowledged write has vanished", "the counter has reached %d" % (start + least), read)
        if count - start > (most := sum(each.round <= read.round for each in self._sent("incr"))):
            self._fail("a write has run twice", "the counter can have reached only %d" % (start + most), read)
        if len(same := [each for each in self._acknowledged("incr") if each.values == read.values]) > 1:
            self._fail("two increments have one result", *same)

    def _check_queue(self):
        """The history ends with a read of the whole queue."""
        pops, left = self._acknowledged("pop"), self._acknowledged("list")[-1]
        found = collections.Counter(job for each in (*pops, left) for job in each.values)
        for job in (job for job, count in found.items() if count > 1):
            self._fail("a job is delivered twice", *(each for each in (*pops, left) if job in each.values))
        lost = [each for each in self._acknowledged("push") if each.request.value not in found]
        if len(lost) > (unanswered := len(self._sent("pop")) - len(pops)):
            self._fail("an acknowledged write has vanished",
                       "%d jobs are lost, and only %d pops may have run without a reply" % (len(lost), unanswered), lost[0], left)
