"""The open loop of the load generator keeps its schedule whatever the server does.

The only bounds on time are lower bounds that follow from the order of events, so a busy machine cannot break them.
"""

import socket
import subprocess
import threading
import time

import pytest

from support.load import assert_clean, binary, run_load
from support.process import wait_for

# The schedule is 1,000 requests on average, with a standard deviation of 32.
SCHEDULE = {"rate": 4000, "seconds": 0.25, "warmup": 0, "connections": 4}
PATIENT = {"drain": 50}
BUCKET_SHARE = 0.999  # The histogram reports at least this share of a latency.


@pytest.mark.parametrize("resp", [False, True], ids=["memcached", "redis"])
@pytest.mark.parametrize("op", ["mix", "mget"])
def test_every_scheduled_request_gets_its_own_reply(memcached, redis_server, resp, op):
    server, protocol = (redis_server(), {"resp": True}) if resp else (memcached(), {})
    run_load(server.port, op="fill", keys=500, **protocol)
    result = run_load(server.port, op=op, keys=500, verify=True, timeline=100, **SCHEDULE, **PATIENT, **protocol)
    assert 850 < result["offered"] < 1150
    assert result["timeline"] == [[result["offered"], 0]]
    assert [result[name] for name in ("misses", "wrong", "unanswered")] == [0, 0, 0]
    assert 0 < result["late_p50_us"] <= result["p50_us"]


def test_the_seed_alone_decides_the_schedule(memcached):
    server = memcached()
    first, other = (run_load(server.port, seed=seed, **SCHEDULE)["offered"] for seed in (1, 2))
    server.freeze()
    assert run_load(server.port, seed=1, drain=0.5, **SCHEDULE)["offered"] == first != other


def test_the_warm_up_is_sent_but_not_offered(memcached):
    result = run_load(memcached().port, timeline=100, **{**SCHEDULE, "warmup": 0.25}, **PATIENT)
    assert 850 < result["offered"] < 1150 and 1800 < result["timeline"][0][0] < 2200


def test_requests_limits_the_schedule(memcached):
    result = run_load(memcached().port, requests=100, **{**SCHEDULE, "seconds": 50})
    assert_clean(result)
    assert result["ops"] == result["offered"] == 100


def test_a_pause_of_the_server_shows_in_the_median(fake_backend):
    """A closed loop would send one request per connection during the pause, and its median would not move."""
    pause_seconds, thawed = 0.5, threading.Event()

    def serve(connection):
        connection.read_request()
        if not thawed.is_set():
            time.sleep(pause_seconds)
            thawed.set()
        while True:
            connection.send(b"END\r\n")
            connection.read_request()

    result = run_load(fake_backend(serve).port, **SCHEDULE, **PATIENT)
    assert result["unanswered"] == 0
    # Half of the requests were due in the first half of the schedule, and none was answered before the pause ended.
    assert result["p50_us"] > (pause_seconds - 0.6 * SCHEDULE["seconds"]) * 1e6


@pytest.mark.parametrize("value_bytes", [100, 50_000], ids=["requests fit the socket", "requests back up"])
def test_unanswered_requests_count_with_the_time_that_they_waited(memcached, value_bytes):
    server = memcached()
    server.freeze()
    result = run_load(server.port, op="set", value_bytes=value_bytes, drain=0.2, **SCHEDULE)
    assert result["ops"] == 0 and result["unanswered"] == result["offered"] > 850
    assert result["p50_us"] > 0.2e6 * BUCKET_SHARE and result["p999_us"] > 0.4e6


def test_a_pause_of_the_generator_shows_as_lateness_and_in_the_latency(memcached, load):
    server = memcached()
    binary()  # Compiling is not part of the time below.

    def run_paused_early():
        """Returns None if the pause began too late to cover the rest of the schedule."""
        began = time.monotonic()
        running = load(server.port, marks=True, **SCHEDULE, **PATIENT)
        running.wait_started()
        running.freeze()
        is_early = time.monotonic() - began <= 0.15
        time.sleep(0.5)
        running.thaw()
        result = running.finish()
        assert result["unanswered"] == 0 and 850 < result["offered"] < 1150
        return result if is_early else None

    result = wait_for(run_paused_early, 120, "a run that is paused within its schedule")
    assert result["p99_us"] >= result["late_p99_us"] > 0.25e6


@pytest.mark.parametrize("words, message", [
    *((["--rate", rate], "--rate must be a number") for rate in ("0", "-5", "10k", "nan", "1e99", "")),
    (["--drain", "-1"], "--drain must be a number"),
    *((["--rate", "10", *more], "--rate cannot be combined")
      for more in (["--depth", "1"], ["--stall", "1"], ["--reconnect"], ["--op", "fill"])),
])
def test_wrong_options_are_refused(words, message):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        argv = [binary(), "--port", str(listener.getsockname()[1]), *words]
        done = subprocess.run(argv, capture_output=True, text=True, timeout=60)
    assert done.returncode == 1 and message in done.stderr
