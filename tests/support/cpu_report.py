"""A pytest plugin that reports the files of tests that have used most CPU time, counting the servers that they have ended."""

import collections
import os

import pytest

FILES_SHOWN = 10

_used_before = 0.0
_seconds_by_file = collections.Counter()


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport():
    """The figure travels with the report, because xdist runs the tests in other processes."""
    global _used_before
    report = (yield).get_result()
    used = sum(os.times()[:4])
    report.cpu_seconds, _used_before = used - _used_before, used


def pytest_runtest_logreport(report):
    _seconds_by_file[report.location[0]] += getattr(report, "cpu_seconds", 0.0)


def pytest_terminal_summary(terminalreporter):
    if len(_seconds_by_file) > FILES_SHOWN:
        terminalreporter.write_sep("=", "%.0f CPU seconds, most of them in these files" % _seconds_by_file.total())
        for file, seconds in _seconds_by_file.most_common(FILES_SHOWN):
            terminalreporter.write_line("%6.1f s  %s" % (seconds, file))
