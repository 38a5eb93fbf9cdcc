"""Judges waits and elections by the limits in docs/reference/ring.md."""

import dataclasses
import math
import time

OUTAGE_SECONDS_MAX = 5
FSYNCS_PER_OUTAGE = 12
COPIED_BYTES_PER_SECOND = 100_000_000  # A snapshot of a large key pauses its server.
SILENT_STORE_SECONDS = 0.6
PAUSE_SECONDS_MAX = 30
WEIGHED_KEYS, SLOW_KEYS, WIDE_KEYS = 2048, 16_384, 200_000
SECONDS_PER_STALL = 2  # What the election after one stall of the machine can cost.


@dataclasses.dataclass
class SlowCommand:
    """A command of at least WEIGHED_KEYS keys, or one that frees a large key."""

    keys: int
    began: float
    ended: float = math.inf

    @property
    def seconds(self) -> float:
        return min(self.ended, time.monotonic()) - self.began

    def meets(self, began: float) -> bool:
        """Whether something that began then has met this command. Followers apply it after its reply."""
        return began < self.ended + self.seconds

    def extra_seconds(self, began: float) -> float:
        """Returns how much longer a request that began then may wait because of this command."""
        is_recent = self.keys >= WEIGHED_KEYS and began < self.ended + PAUSE_SECONDS_MAX
        return is_recent * PAUSE_SECONDS_MAX + self.meets(began) * (60 if self.keys >= SLOW_KEYS else 2 * self.seconds)


class Timing:
    """`undecided` lists the broken rules that a busy machine can explain. A run with one has neither passed nor failed."""

    def __init__(self, machine, fsync_ms: int = 0, largest_key_bytes: int = 0):
        self.machine, self.slow_commands, self.undecided = machine, [], []
        self.pause_seconds = FSYNCS_PER_OUTAGE * fsync_ms / 1000 + largest_key_bytes / COPIED_BYTES_PER_SECOND

    def may_fail(self, began: float) -> bool:
        """The guarantees allow errors beside a wide command that has lasted longer than a pause."""
        return any(each.keys > WIDE_KEYS and each.seconds > PAUSE_SECONDS_MAX and each.meets(began)
                   for each in self.slow_commands)

    def may_elect(self, began: float) -> bool:
        """A leader hands its range over when its store is silent for too long."""
        return any(each.seconds > SILENT_STORE_SECONDS and each.meets(began) for each in self.slow_commands)

    def object(self, complaint: str, began: float, stalls_needed: float = 1):
        """Fails the run, unless the machine has stalled so often since `began`."""
        stalls = self.machine.stalls_since(began)
        assert stalls >= stalls_needed, "%s; the machine has stalled %d times meanwhile" % (complaint, stalls)
        self.undecided.append("%s, but the machine has stalled %d times meanwhile" % (complaint, stalls))

    def check_wait(self, what: str, began: float, seconds_max: float = OUTAGE_SECONDS_MAX):
        seconds = time.monotonic() - began
        seconds_max += self.pause_seconds + max((each.extra_seconds(began) for each in self.slow_commands), default=0)
        if seconds > seconds_max:
            self.object("%s has taken %.1f s, and the manual allows %.1f s" % (what, seconds, seconds_max), began,
                        (seconds - seconds_max) / SECONDS_PER_STALL)
