"""The previous release, with which the tests of upgrades run. KVFERRY_OLD_BINARY names its program."""

import os

import pytest

OLD_BINARY = os.environ.get("KVFERRY_OLD_BINARY")


def needs_release():
    """Returns the mark of a test that needs the previous release."""
    return pytest.mark.skipif(not OLD_BINARY, reason="it needs the previous release: ./test --all --only upgrades")
