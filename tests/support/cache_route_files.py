"""The routes with tiers that the tests of both protocols share."""

import re

import pytest

WARMUP, LEVELS = "warmup: {cold: a, warm: b%s}", "levels: {l1: a, l2: b%s}"
TIERS = pytest.mark.parametrize("tiers", [WARMUP, LEVELS], ids=["warmup", "levels"])


def pools_in(route):
    return sorted(set(re.findall(r"(?<=[ \[])[abc](?=[,}\]])", route)))
