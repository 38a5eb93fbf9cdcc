"""The routes with tiers that the tests of both protocols share."""

import re

import pytest

WARMUP, LEVELS = "warmup: {cold: a, warm: b, ttl: 0%s}", "levels: {l1: a, l2: b, ttl: 600%s}"
TIERS = pytest.mark.parametrize("tiers", [WARMUP, LEVELS], ids=["warmup", "levels"])
# Each route with its limit on the TTL of a copy. Only a warm-up may have none.
TTL_LIMITS = pytest.mark.parametrize(
    "route, limit", [(WARMUP % "", 0), (WARMUP.replace("ttl: 0", "ttl: 500") % "", 500), (LEVELS % "", 600)]
)


def pools_in(route):
    return sorted(set(re.findall(r"(?<=[ \[])[abc](?=[,}\]])", route)))
