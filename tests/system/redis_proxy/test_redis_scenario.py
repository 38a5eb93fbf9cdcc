"""Every client library goes through the same day: single commands, pipelines, transactions, scripts, blocking pops, publish and subscribe, SCAN,
and a server that stops and comes back, over a pool of two servers; first on a lone redis-server, where all of it must work too.

The steps are told in clients/scenario/README.md. No step is forgiven a shifted reply, an error that does not say why, or a lost subscription.
"""

import subprocess
import threading
import time

import pytest

from support.clients import FOLDER, program_of
from support.fleet_proxy import running_fleet
from support.kvferry import Kvferry, pool, store
from support.redis import RedisServer

SCRIPTS = sorted(path for path in (FOLDER / "scenario").iterdir() if path.stem not in ("steps", "io_client", "README"))
PROGRAM_SECONDS = 90
BACKOFF_MAX_MS = 200
# Each step, and the lines that a program says in it.
STEPS = {
    "single": ["single: 60 keys"],
    "pipeline": ["pipeline: 120 replies"],
    "transaction": ["transaction: 3 replies"],
    "script": ["script: 60 keys"],
    "blocking": ["blocking: 8 queues"],
    "subscription": ["subscription: 12 channels"],
    "scan": ["scan: 60 keys"],
    "outage": ["stop", "outage: errors say why", "start", "return: 60 keys"],
}
STORE_STEPS = ("single", "pipeline", "scan")
FLEET_STEPS = [step for step in STEPS if step != "outage"]
RETURN_OF_CHANNELS = "return: 12 channels"


def lines_of(steps):
    lines = [line for step in steps for line in STEPS[step]]
    return lines + ([RETURN_OF_CHANNELS] if "subscription" in steps and "outage" in steps else [])


def bring_back(server):
    """Each connection of each worker tries again at a time of its own. One that is served says nothing of the others before that."""
    server.start()
    time.sleep(3 * BACKOFF_MAX_MS / 1000)


def play(argv, port: int, steps, server=None):
    """Runs a program and does what it asks for; returns what it said. Without a `server` nothing is stopped."""
    child = subprocess.Popen([*argv, str(port), *steps], cwd=FOLDER / "scenario", text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                             stderr=subprocess.PIPE)
    alarm = threading.Timer(PROGRAM_SECONDS, child.kill)
    alarm.start()
    said = []
    try:
        for line in child.stdout:
            said.append(line.rstrip("\n"))
            if said[-1] in ("stop", "start"):
                if server is not None:
                    {"stop": RedisServer.kill, "start": bring_back}[said[-1]](server)
                child.stdin.write("done\n")
                child.stdin.flush()
        _, errors = child.communicate()
    finally:
        alarm.cancel()
        child.kill()
    assert child.returncode == 0, "status %s behind %s\n%s" % (child.returncode, said[-1:], errors[-3000:])
    return said


@pytest.fixture(name="programs", scope="module")
def fixture_programs(tmp_path_factory):
    return tmp_path_factory.mktemp("programs")


@pytest.fixture(name="plain", scope="module")
def fixture_plain(tmp_path_factory):
    server = RedisServer(tmp_path_factory.mktemp("plain"))
    yield server.port
    server.stop()


@pytest.mark.parametrize("script", SCRIPTS, ids=lambda path: path.stem)
def test_on_a_server(plain, programs, script):
    """What fails here is a mistake of the program."""
    wanted = [line.replace("errors say why", "no errors") for line in lines_of(STEPS)]
    assert play(program_of(script, programs), plain, STEPS) == wanted


@pytest.fixture(name="pool_of_two", scope="module")
def fixture_pool_of_two(io, tmp_path_factory):
    """The port of kvferry, and the server that stops."""
    folder = tmp_path_factory.mktemp("scenario-%s" % io)
    servers = [RedisServer(folder), RedisServer(folder)]
    try:
        # A busy machine must not look like a dead server.
        proxy = Kvferry(folder, pool("main", [server.port for server in servers], protocol="redis", timeout=30000,
                                     backoff_max="%dms" % BACKOFF_MAX_MS, on_gap="resubscribe"), io)
        try:
            yield proxy.port(), servers[0]
        finally:
            proxy.stop()
    finally:
        for server in servers:
            server.stop()


@pytest.mark.parametrize("script", SCRIPTS, ids=lambda path: path.stem)
def test_on_a_pool_of_two(pool_of_two, programs, script):
    port, server = pool_of_two
    try:
        assert play(program_of(script, programs), port, STEPS, server) == lines_of(STEPS)
    finally:
        if not server.process.is_alive():
            bring_back(server)  # The program has failed in between.


@pytest.fixture(name="fleet", scope="module", params=["cluster", "sentinel"])
def fixture_fleet(request, io, tmp_path_factory):
    with running_fleet(tmp_path_factory.mktemp("%s-%s" % (request.param, io)), io, request.param) as port:
        yield port


@pytest.mark.parametrize("script", SCRIPTS, ids=lambda path: path.stem)
def test_on_a_fleet(fleet, programs, script):
    assert play(program_of(script, programs), fleet, FLEET_STEPS) == lines_of(FLEET_STEPS)


def test_bullmq_on_a_fleet(fleet, programs):
    assert play(program_of(FOLDER / "bullmq.js", programs), fleet, []) == []


@pytest.fixture(name="embedded", scope="module")
def fixture_embedded(io, tmp_path_factory):
    proxy = Kvferry(tmp_path_factory.mktemp("store-%s" % io), store(), io)
    yield proxy.port()
    proxy.stop()


@pytest.mark.parametrize("script", SCRIPTS, ids=lambda path: path.stem)
def test_on_the_embedded_store(embedded, programs, script):
    """What it has: strings, and no servers that stop."""
    assert play(program_of(script, programs), embedded, STORE_STEPS) == lines_of(STORE_STEPS)
