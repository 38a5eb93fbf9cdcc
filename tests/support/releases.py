"""The earlier release with which the tests of upgrades run. KVFERRY_OLD_BINARY names its program."""

import os
import re
import subprocess

import pytest

OLD_BINARY = os.environ.get("KVFERRY_OLD_BINARY")
OLD_VERSION = OLD_BINARY and re.search(r"\d+\.\d+\.\d+", subprocess.check_output([OLD_BINARY, "--version"], text=True))[0]


def needs_release(version: str = ""):
    """Returns the mark of a test that needs this release, or any earlier one if none is named."""
    if not version:
        return pytest.mark.skipif(not OLD_BINARY, reason="it needs the previous release: ./test --all --only upgrades")
    return pytest.mark.skipif(OLD_VERSION != version, reason="it needs KVFERRY_OLD_BINARY=$(tools/build_release.sh %s)" % version)
