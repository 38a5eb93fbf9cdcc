"""Job queues, blocked clients, subscribers and scripts go on through `kvferry pool resize`."""

import contextlib
import re

import pytest

from support.frameworks import JobQueue, url_of
from support.ports import free_port
from support.process import wait_for
from support.redis import RedisWire, request, value_of
from support.resizing import KEYS, MANUAL, PATIENCE_SECONDS, Redis, Resize, connections_at, document_block, pipeline, reload

TAGS = ["{%d}" % number for number in range(12)]


@pytest.fixture(name="resizing")
def fixture_resizing(tmp_path, cleanup, io):
    return lambda *args, **options: Resize(tmp_path, cleanup, io, Redis, *args, **options)


def wait_blocked(servers, count: int):
    def blocked():
        with contextlib.ExitStack() as clients:
            infos = [clients.enter_context(server.client()).value("INFO", "clients") for server in servers]
        return sum(int(re.search(rb"blocked_clients:(\d+)", info)[1]) for info in infos)
    wait_for(lambda: blocked() == count, PATIENCE_SECONDS, "%d clients are blocked" % count)


@pytest.mark.parametrize("framework", ["celery", "rq", "bullmq"])
def test_each_job_runs_once_through_a_resize_from_three_to_five_servers_and_back(kvferry, resizing, redis_server, tmp_path,
                                                                                 framework):
    servers = [redis_server() for _ in range(5)]
    resize = resizing(servers)
    head, _, three = document_block(MANUAL, "resize-queues").partition("  servers:")
    head = head.replace("kvferry:\n", "kvferry:\n  workers: 2\n").replace("{celery}", "{jobs}")
    head += "  timeout: 1m\n  check_timeout: 1m\n"
    five = three.replace("]", ", 127.0.0.1:6382 d, 127.0.0.1:6383 e]")
    lists = [resize.adapt("  servers:" + one) for one in (three, five, " [127.0.0.1:22122]\n")]
    resize.old, resize.new = head + lists[0], head + lists[1]
    ports = [[free_port(), free_port()] for _ in range(3)]

    def file_of(own, servers_line):
        return head.replace("22121", str(own[0])).replace("22123", str(own[1])) + servers_line

    proxies = [kvferry(file_of(own, lists[0]), ports=own) for own in ports]
    urls = [url_of(own[framework != "bullmq"]) for own in ports]
    with contextlib.ExitStack() as stack:
        # The first has the producer. The others have a worker each, and share the first one's list of jobs that have run.
        queues = []
        for number, url in enumerate(urls):
            (folder := tmp_path / str(number)).mkdir()
            queues.append(stack.enter_context(JobQueue(framework, folder, url, BULLMQ_OPTIONS='{"prefix": "{jobs}"}',
                                                       JOB_LOG=str(tmp_path / "0/jobs"))))
        queue, workers = queues[0], queues[1:]
        for worker in workers:
            worker.start_worker()

        def run_until(condition, what: str):
            """Keeps a backlog of jobs while it waits."""
            def step():
                assert all(worker.worker.is_alive() for worker in workers), "a worker has exited"
                if queue.submitted - len(queue.runs()) < 8:
                    queue.submit(8)
                return condition()
            queue.wait(step, what)

        def roll_out(servers_line):
            for proxy, own in zip(proxies, ports):
                goal = len(queue.runs()) + 3
                run_until(lambda goal=goal: len(queue.runs()) >= goal, "more jobs have run")
                reload(proxy, file_of(own, servers_line))

        wait_blocked(servers, len(workers))
        run_until(queue.runs, "a job has run")
        for goes_back in (False, True):
            resize.start(goes_back=goes_back)
            resize.wait("waiting, because the servers have other clients")
            roll_out(lists[2])
            run_until(lambda: "all keys are moved" in resize.output(), "all keys are moved")
            roll_out(lists[0] if goes_back else lists[1])
            resize.finish()
            assert bool(Redis.stored(servers[3]) | Redis.stored(servers[4])) != goes_back, "the queue has moved"
        queue.submit(3)
        queue.wait_enqueued()
        queue.wait(lambda: not queue.missing(), "all jobs have run")
        assert len(queue.acknowledged()) == queue.submitted and sorted(queue.runs()) == list(range(queue.submitted))
        assert all(worker.worker.is_alive() for worker in workers)


def test_blocked_clients_and_subscribers_follow_their_keys_through_every_step(kvferry, resizing, redis_server, redis_wire):
    servers = [redis_server(*options) for options in Redis.PICKY_SERVERS]
    resize = resizing(servers)
    proxy = kvferry(resize.old)
    writer = redis_wire(proxy.port())
    commands = [command for tag in TAGS for command in (("BRPOP", tag + "list", 0), ("XREAD", "BLOCK", 0, "STREAMS", tag, "$"))]
    clients = [redis_wire(proxy.port()) for _ in commands]

    def block():
        for client, command in zip(clients, commands):
            client.send(request(*command))
        wait_blocked(servers, len(clients))

    def wake(step: int):
        for tag, popper, reader in zip(TAGS, clients[::2], clients[1::2]):
            entry = b"%d-1" % step
            assert pipeline(writer, [("LPUSH", tag + "list", step), ("XADD", tag, entry, "a", "b")]) == [1, entry]
            assert value_of(popper.receive_reply()) == [tag.encode() + b"list", b"%d" % step]
            assert value_of(reader.receive_reply()) == [[tag.encode(), [[entry, [b"a", b"b"]]]]]
            assert writer.value("DEL", tag) == 1  # The third server would not take the stream.
            for verb, subscriber in subscribers.items():
                writer.value(verb, tag, step)
                assert value_of(subscriber.receive_reply())[1:] == [tag.encode(), b"%d" % step]

    holder = resize.start_with_keys("--ignore", "short-lived", is_stuck=True)
    subscribers = {"PUBLISH": redis_wire(resize.port), "SPUBLISH": redis_wire(resize.port)}
    for verb, subscriber in subscribers.items():
        pipeline(subscriber, [(verb.replace("PUBLISH", "SUBSCRIBE"), tag) for tag in TAGS])
    block()
    reload(proxy, resize.during)
    wake(1)
    block()
    holder.close()
    resize.wait("cannot go on yet")
    wake(2)
    block()
    resize.release()
    resize.wait("all keys are moved")
    wake(3)
    block()
    reload(proxy, resize.new)
    wake(4)
    assert "takeover_timeout" not in resize.output() + proxy.log()


def start_paused_move(resize, writes):
    """Leaves the command in the step that moves keys, with another client that keeps the mover from beginning."""
    resize.start_with_keys()
    with RedisWire(resize.port) as client:
        pipeline(client, writes)
    resize.process.kill()
    resize.state.write_text(resize.state.read_text().replace("waiting", "moving"))
    resize.start()


def test_a_blocking_command_moves_its_keys_first(resizing, redis_server, redis_wire):
    servers = [redis_server() for _ in range(3)]
    resize = resizing(servers)
    start_paused_move(resize, [("RPUSH", tag, 1, 2) for tag in TAGS])
    client = redis_wire(resize.port)
    for tag in TAGS:
        assert client.value("BLMOVE", tag, tag + "active", "LEFT", "LEFT", 0) == b"1"
        assert pipeline(client, [("BLPOP", tag, 0), ("BLPOP", tag, 0.001)]) == [[tag.encode(), b"2"], None]
    assert Redis.stored(servers[2])


def test_a_script_finds_the_keys_that_it_forms_with_its_hash_tag(resizing, redis_server, redis_wire):
    servers = [redis_server() for _ in range(3)]
    resize = resizing(servers)
    start_paused_move(resize, [("SET", "%s:%d" % (tag, number), 1) for tag in TAGS for number in range(100)])
    script = "local sum = 0 for n = 0, 99 do sum = sum + redis.call('INCR', KEYS[1] .. ':' .. n) end return sum"
    client = redis_wire(resize.port)
    assert pipeline(client, [("EVAL", script, 1, tag) for tag in TAGS[:6]]) == [200] * 6
    for tag in TAGS[6:]:
        assert pipeline(client, [("MULTI",), ("EVAL", script, 1, tag), ("EXEC",)])[-1] == [200]
    assert Redis.stored(servers[2])


@pytest.mark.parametrize("moves, command", [(True, "GET"), (False, "INCR")])
def test_the_requests_for_a_hot_key_do_not_wait_for_each_other(resizing, redis_server, redis_wire, moves, command):
    servers = [redis_server() for _ in range(3)]
    resize = resizing(servers)
    start_paused_move(resize, [])
    client = redis_wire(resize.port)
    assert pipeline(client, [("GET", key) for key in KEYS]) == [b"1"] * len(KEYS)
    server = servers[2] if moves else servers[0]
    key = min(Redis.stored(server) - (set() if moves else Redis.stored(servers[2])))
    server.freeze()
    client.send(request(command, key) * 50)
    wait_for(lambda: max(connections_at(server.port)) >= 50 * len(request(command, key)), PATIENCE_SECONDS,
             "the server has all requests")
    server.thaw()
    assert [value_of(client.receive_reply()) for _ in range(50)] == ([b"1"] * 50 if moves else list(range(2, 52)))
