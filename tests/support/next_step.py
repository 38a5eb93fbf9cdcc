"""Reads the last lines of a failing `kvferry ring status`, and types the commands in them."""

import re
import shlex

from support.converging_ring import PATIENCE_SECONDS
from support.kvferry import run


def next_steps(console: str) -> list:
    """Returns each advice with its commands. A healthy ring has none, and one with a member down has two."""
    done = run("ring", "status", console, seconds=PATIENCE_SECONDS)
    found = re.search(r"(?m)^next: (.*\n(?:  .*\n)*(?:Only if .*\n(?:  .*\n)+)?)\Z", done.stdout)
    assert bool(found) == (done.returncode == 1), done.stdout + done.stderr
    steps = re.findall(r"(.+)\n((?:  .*\n)*)", found[1] if found else "")
    return [(advice, [line.strip() for line in commands.splitlines()]) for advice, commands in steps]


def wait_step(ring, console: str, words: str) -> list:
    """Waits until an advice or one of its commands has `words`, and returns that advice's commands."""
    steps = []

    def find_step():
        steps[:] = next_steps(console)
        return [commands for advice, commands in steps if any(words in text for text in [advice, *commands])]

    try:
        return ring.wait(find_step, "status advises: " + words)[0]
    except AssertionError as failure:
        raise AssertionError("%s\nlast advice: %s" % (failure, steps)) from None


def type_commands(commands: list) -> str:
    output = ""
    for command in commands:
        program, *words = shlex.split(command)
        done = run(*words, seconds=PATIENCE_SECONDS)
        assert program == "kvferry" and done.returncode == 0, "%s\n%s%s" % (command, done.stdout, done.stderr)
        output += done.stdout
    return output
