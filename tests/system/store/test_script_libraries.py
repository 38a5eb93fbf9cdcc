"""The locks, sessions and rate limits of real libraries work on kvferry's own stores, with the default options of both.

The slow form runs the same tests on Redis, to show that they expect what a server does.
"""

import contextlib
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from support import clients
from support.process import wait_for
from support.script_stores import REFERENCE, STORES, running_store
from support.ways import WAIT_SECONDS
from support.wire import has_input

FOLDER = clients.FOLDER / "locks_and_limits"
LOCKS = {"redis_py": ".py", "redlock": ".js", "laravel": ".php", "php_session": ".php"}
EXTENSIBLE_LOCKS = ["redis_py", "redlock"]  # The two others have no such call.
LIMITS = {"flask_limiter": ".py", "rate_limiter_flexible": ".js", "laravel": ".php", "laravel_funnel": ".php"}
SUCCESSIVE_LIMITS = {**LIMITS, "laravel_attempt": ".php"}
CLIENTS = 3
HOUR_SECONDS = 3600
TURNS = 5


class Application:
    """One program in FOLDER."""

    def __init__(self, suffix: str):
        self._child = subprocess.Popen(clients.program_of(FOLDER / ("libraries" + suffix), FOLDER), text=True,
                                       stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def ask(self, *words) -> bool:
        print(*words, file=self._child.stdin, flush=True)
        assert has_input(self._child.stdout, WAIT_SECONDS), "no answer to %s" % (words,)
        answer = self._child.stdout.readline()
        assert answer in ("true\n", "false\n"), (words, answer)
        return answer == "true\n"

    def close(self):
        self._child.kill()
        self._child.communicate()


@pytest.fixture(name="programs", scope="module")
def fixture_programs():
    with contextlib.ExitStack() as ends:
        yield {suffix: [ends.enter_context(contextlib.closing(Application(suffix))) for _ in range(CLIENTS)]
               for suffix in (".py", ".js", ".php")}


@pytest.fixture(name="store", scope="module", params=[*STORES, pytest.param(REFERENCE, marks=pytest.mark.slow)])
def fixture_store(request, tmp_path_factory, io, programs):
    with running_store(request.param, tmp_path_factory.mktemp(request.param), io) as store:
        for applications in programs.values():
            for number, application in enumerate(applications):
                assert application.ask("connect", *store.address(number))
        yield store


def name_for(purpose: str, library: str) -> str:
    """The result is also valid as the id of a PHP session."""
    return "%s-%s-name" % (purpose, library.replace("_", ""))


def seconds_left(store, pattern: str) -> list:
    with store.client() as client:
        return [client.value("TTL", key) for key in client.value("KEYS", pattern)]


def concurrently(action, arguments) -> list:
    with ThreadPoolExecutor(len(arguments)) as threads:
        return list(threads.map(action, arguments))


@pytest.mark.parametrize("library", LOCKS)
def test_a_lock_excludes_others_until_its_release(store, programs, library):
    name, applications = name_for("exclusive", library), programs[LOCKS[library]]
    for holder in applications:
        assert holder.ask(library + "_try", name, HOUR_SECONDS)
        assert not any(other.ask(library + "_try", name, HOUR_SECONDS) for other in applications if other is not holder)
        assert holder.ask(library + "_release", name)


@pytest.mark.parametrize("library", LOCKS)
def test_a_lock_protects_a_counter_from_concurrent_clients(store, programs, library):
    name = name_for("contended", library)

    def take_turns(number):
        application = programs[LOCKS[library]][number]
        with store.client(number) as client:
            for _ in range(TURNS):
                # Redlock and phpredis give up after two seconds, which a busy machine may exceed.
                wait_for(lambda: application.ask(library + "_acquire", name, HOUR_SECONDS), WAIT_SECONDS, "the lock is free")
                client.value("SET", name + ":count", int(client.value("GET", name + ":count") or 0) + 1)
                assert application.ask(library + "_release", name)

    concurrently(take_turns, range(CLIENTS))
    with store.client() as client:
        assert int(client.value("GET", name + ":count")) == CLIENTS * TURNS
        if library == "php_session":
            assert client.value("GET", "PHPREDIS_SESSION:" + name) == b"visits|i:%d;" % (CLIENTS * TURNS)


@pytest.mark.parametrize("library", EXTENSIBLE_LOCKS)
def test_a_lock_can_be_extended(store, programs, library):
    name, (holder, other, _) = name_for("extended", library), programs[LOCKS[library]]
    assert holder.ask(library + "_try", name, HOUR_SECONDS)
    assert holder.ask(library + "_extend", name, 10 * HOUR_SECONDS)
    left, = seconds_left(store, name)
    assert 9 * HOUR_SECONDS < left <= 11 * HOUR_SECONDS
    assert not other.ask(library + "_try", name, HOUR_SECONDS)
    assert holder.ask(library + "_release", name)


def test_a_lock_expires_and_its_former_holder_cannot_release_the_next(store, programs):
    """All libraries share the one second of waiting."""
    began = time.monotonic()
    for library, suffix in LOCKS.items():
        assert programs[suffix][0].ask(library + "_acquire", name_for("expiring", library), 1)
    for library, suffix in LOCKS.items():
        name, (former, holder, other) = name_for("expiring", library), programs[suffix]
        wait_for(lambda: holder.ask(library + "_try", name, HOUR_SECONDS), WAIT_SECONDS, "the lock expires")
        assert time.monotonic() - began > 0.9
        assert library not in EXTENSIBLE_LOCKS or not former.ask(library + "_extend", name, 1)
        assert not former.ask(library + "_release", name), library
        assert not other.ask(library + "_try", name, HOUR_SECONDS), library
        assert holder.ask(library + "_release", name), library


@pytest.mark.parametrize("library", SUCCESSIVE_LIMITS)
def test_a_limit_of_three_admits_the_first_three(store, programs, library):
    name, applications = name_for("successive", library), programs[SUCCESSIVE_LIMITS[library]]
    assert [application.ask(library + "_hit", name) for application in applications * 2] == [True] * 3 + [False] * 3
    left = seconds_left(store, "*%s*" % name)
    assert left and all(HOUR_SECONDS / 2 < seconds <= HOUR_SECONDS for seconds in left)


@pytest.mark.parametrize("library", LIMITS)
def test_a_limit_of_three_admits_three_of_concurrent_clients(store, programs, library):
    for turn in range(TURNS):
        name = name_for("concurrent%d" % turn, library)
        applications = programs[LIMITS[library]]
        # Concurrent first requests can make Laravel reset its count, on Redis too.
        first = library == "laravel" and applications[0].ask("laravel_hit", name)
        answers = concurrently(lambda each: [each.ask(library + "_hit", name) for _ in range(3)], applications)
        assert first + sum(map(sum, answers)) == 3
