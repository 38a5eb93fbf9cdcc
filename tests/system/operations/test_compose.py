"""Runs the services of the Compose file as plain processes."""

import pytest

from support import namespaces
from support.compose import SECRETS, WAIT_SECONDS, compose_config, make_containers, wait_healthy
from support.managed_ring import processes_in
from support.process import wait_for


def test_the_file_demands_a_password():
    done = compose_config({**SECRETS, "CLIENT_PASSWORD": ""})
    assert done.returncode != 0 and "set it in the file .env" in done.stderr


def test_the_services_form_a_ring_whose_volumes_keep_its_data(tmp_path, cleanup):
    if refusal := namespaces.refusal():
        pytest.skip(f"no namespaces can be made here ({refusal})")
    network = namespaces.Network(3)
    cleanup.add(network.close)
    first, second, third = containers = make_containers(tmp_path, network.hosts)
    for container in containers:
        container.start()
        cleanup.add(container.kill)
        if container is first:
            with first.host.entered():
                first.process.wait_listening(8102)
            assert not first.is_healthy(), "one node of three has no quorum"
    wait_healthy(*containers)
    assert first.ask("RPUSH", "jobs", "one") == 1
    assert "NOAUTH" in str(second.ask("LLEN", "jobs", login=()))
    primaries = [[name.encode(), b"8104"] for each in containers for name in (each.root.name, each.host.address)]
    wait_for(lambda: third.ask("SENTINEL", "get-master-addr-by-name", "ring", port=8103, login=()) in primaries, WAIT_SECONDS,
             "the Sentinel port names a primary")

    first.kill()
    assert second.process.terminate() == 0 and not processes_in(second.data)
    wait_for(lambda: not third.is_healthy(), WAIT_SECONDS, "the check fails without a majority")
    third.kill()
    for container in containers:
        container.start()
    wait_healthy(*containers)
    assert third.ask("LRANGE", "jobs", 0, -1) == [b"one"]
