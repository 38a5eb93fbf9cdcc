"""Reads the last lines of a failing `kvferry ring status`, and types the commands in them."""

import re
import shlex

from support.converging_ring import PATIENCE_SECONDS
from support.kvferry import run


def next_step(console: str) -> tuple:
    """Returns the advice and its commands, or (None, []) if the ring is healthy."""
    done = run("ring", "status", console, seconds=PATIENCE_SECONDS)
    found = re.search(r"(?m)^next: (.*)\n((?:  .*\n)*)\Z", done.stdout)
    assert bool(found) == (done.returncode == 1), done.stdout + done.stderr
    return (found[1], [line.strip() for line in found[2].splitlines()]) if found else (None, [])


def wait_step(ring, console: str, words: str) -> list:
    """Waits until the advice or one of its commands has `words`, and returns the commands."""
    steps = []

    def has_words() -> bool:
        steps.append(next_step(console))
        return any(words in text for text in [steps[-1][0] or "", *steps[-1][1]])

    try:
        ring.wait(has_words, "status advises: " + words)
    except AssertionError as failure:
        raise AssertionError("%s\nlast advice: %s" % (failure, steps[-1:])) from None
    return steps[-1][1]


def type_commands(commands: list) -> str:
    output = ""
    for command in commands:
        program, *words = shlex.split(command)
        done = run(*words, seconds=PATIENCE_SECONDS)
        assert program == "kvferry" and done.returncode == 0, "%s\n%s%s" % (command, done.stdout, done.stderr)
        output += done.stdout
    return output
