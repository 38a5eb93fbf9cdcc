"""The training of tools/build_optimized still works with the program and the load generator. Nothing is built here."""

import runpy

import pytest

from support import load
from support.kvferry import program


@pytest.fixture
def exercise(monkeypatch):
    monkeypatch.syspath_prepend(load.ROOT / "bench")  # This also undoes the tool's own change of the path.
    return runpy.run_path(str(load.ROOT / "tools" / "build_optimized"))["exercise"]


@pytest.mark.parametrize("protocol", ["memcache", "redis"])
def test_the_whole_load_is_answered(exercise, protocol):
    """The tool raises an exception for an error reply, and for a server that does not exit normally."""
    exercise(program(), load.binary(), "auto", protocol)


def test_a_program_that_does_not_start_is_reported(exercise):
    with pytest.raises(RuntimeError, match="ended at once"):
        exercise("false", load.binary(), "auto", "redis")
