"""Plays one fleet, and reports its failure."""

import collections
import contextlib
import re
import time

from generated_trees.files import YamlFile, shown_address
from generated_trees.fleet_judge import READING, KeyJudge, Outcome
from generated_trees.fleet_plan import CLIENTS, PROXIES, QUEUES, RESTART_WAIT_MS, Fleet, Request, Round
from generated_trees.judge import show
from generated_trees.memcache_judge import ERRORS, MemcacheJudge
from generated_trees.network import Client, Error, Failure, Network, encode
from generated_trees.stage import Proxy, Stage, settle

# Pools that divert keys expect all proxies to notice an outage and its end at about the same time. They allow for
# `check_timeout`, and for half of `restart_wait`.
STALL_MS = RESTART_WAIT_MS // 2
RECOVERY_MS = 600  # This long after a longer stall, the proxies agree again.
# These make an outage of a few rounds long enough for an ejection, and let a server settle within a second.
POOL_SETTINGS = {"timeout": 60_000, "check_interval": "50ms", "check_timeout": "500ms", "fall": 2, "rise": 1,
                 "server_failure_limit": 2, "server_retry_timeout": 50, "backoff_min": "10ms", "backoff_max": "40ms"}
LAG_SECONDS = 0.01
MAY_HAVE_RUN = re.compile(r"may have run|has run|^PARTIAL|^SERVER_ERROR")


def _file_of(fleet: Fleet, address, log_folder, tree, caches: frozenset, version: int) -> str:
    settings = {**POOL_SETTINGS, "restart_wait": "%dms" % fleet.restart_wait_ms}
    return YamlFile(fleet.dialect, address, settings, caches, log_folder).text(tree, version)


def play_fleet(stage: Stage, fleet: Fleet, counts: collections.Counter = None) -> str:
    """Returns the report of the fleet's failure, or "". Adds the numbers of requests and refusals to `counts`."""
    with contextlib.ExitStack() as ends:
        run = _FleetRun(stage, fleet, ends, collections.Counter() if counts is None else counts)
        try:
            run.play()
        except Failure as failure:
            return run.report(failure)
    return ""


class _FleetRun:
    def __init__(self, stage: Stage, fleet: Fleet, ends: contextlib.ExitStack, counts: collections.Counter):
        self._stage, self._fleet, self._ends, self._counts = stage, fleet, ends, counts
        self._network = self._closed_at_end(Network(stage.patience))
        self._proxies = [self._closed_at_end(Proxy(stage, "proxy%d" % number)) for number in range(PROXIES)]
        protocols = {**(fleet.offer.tree.protocols(fleet.dialect) if fleet.offer else {}), **fleet.tree.protocols(fleet.dialect)}
        self._kinds = {number: "durable" if protocol == "redis" else protocol for number, protocol in protocols.items()}
        self._has_accepted_offer = self._is_failing = False
        self._clients, self._history, self._events = [], [], []
        self._round = self._clock_ms = self._recovered_ms = 0
        self._rested = time.monotonic()

    def _closed_at_end(self, thing):
        return self._ends.enter_context(contextlib.closing(thing))

    def play(self):
        fleet = self._fleet
        for number, kind in self._kinds.items():
            self._stage.empty(kind, number)
        if not fleet.restarts:  # The relay may be cut before any file names it.
            self._network.relay_to(self._stage.server(self._kinds[fleet.failing_server], fleet.failing_server).port)
        self._ends.callback(self._end_outage)
        self._ends.callback(self._end_lag)
        self._start()
        self._repeat(fleet.first)
        for each in fleet.rounds:
            self._play_round(each)
        self._repeat(fleet.last)
        self._counts["fleets with data" if fleet.holds_data else "fleets with caches"] += 1
        for key in sorted({each.request.key for each in self._history}, key=lambda key: (key not in QUEUES, key)):
            KeyJudge(key, self._history, fleet.bound_ms, fleet.holds_data).judge()
        if self._has_accepted_offer:
            raise Failure("a file that endangers data is accepted", "its refusal should say " + fleet.offer.advice)
        for client in self._clients:
            client.close()
        for proxy in self._proxies:
            proxy.stop(self._network)

    def _address(self, protocol: str, number: int, is_direct: bool) -> str:
        port = self._stage.server(self._kinds[number], number).port
        is_relayed = number == self._fleet.failing_server and not self._fleet.restarts and not is_direct
        return "127.0.0.1:%d" % (self._network.relay_to(port) if is_relayed else port)

    def _tree_and_caches(self, is_offered: bool) -> tuple:
        """A fleet that has accepted the offer keeps it, so that the history shows the harm."""
        fleet = self._fleet
        return (fleet.offer.tree, fleet.offer.caches) if is_offered or self._has_accepted_offer else (
            fleet.tree, fleet.tree.cache_servers)

    def _file(self, proxy: Proxy, version: int, is_offered: bool = False) -> str:
        tree, caches = self._tree_and_caches(is_offered)
        is_whole = version or is_offered or self._has_accepted_offer
        return _file_of(self._fleet, self._address, proxy.log_folder, tree if is_whole else tree.at_start(), caches, version)

    def _start(self):
        fleet, first = self._fleet, self._proxies[0]
        if fleet.offer and fleet.offer.is_at_start:
            first.start(self._file(first, 0, is_offered=True), fleet.workers)
            self._judge_offer(first)
            first.process.kill()
        for proxy in self._proxies:
            proxy.start(self._file(proxy, 0), fleet.workers)
        ports = [proxy.wait_for_load(self._network) for proxy in self._proxies]
        self._clients = [self._closed_at_end(Client(ports[client % PROXIES], self._network)) for client in range(CLIENTS)]
        self._rested = time.monotonic()

    def _judge_offer(self, proxy: Proxy):
        offer, refusal = self._fleet.offer, proxy.refusal(self._network)
        self._has_accepted_offer = not refusal
        if refusal and not (offer.advice in refusal and any("pool%d" % number in refusal for number in offer.servers)):
            raise Failure("a refusal lacks the pool or the advice", "%s\n  should say %s" % (refusal[-1000:], offer.advice))
        self._counts["files refused"] += bool(refusal)

    def _repeat(self, each: Round):
        end = time.monotonic() + self._stage.patience
        while failed := [outcome for outcome in self._play_round(each) if outcome.error]:
            if time.monotonic() > end:
                raise Failure("a request fails while all servers are up", str(failed[0]))

    def _play_round(self, each: Round) -> list:
        middle = len(each.requests) // 2
        self._send(each.requests[:middle])
        for event in each.events:
            self._cause(event)
        self._send(each.requests[middle:])
        replies = []
        try:
            replies.extend(map(self._receive, each.requests))
        except Failure as failure:
            request = each.requests[len(replies)]
            raise Failure(failure.kind, "round %d, client %d, %s: %s"
                          % (self._round, request.client, show(request.text), failure.details)) from None
        self._end_lag()
        down = self._fleet.failing_server if self._is_failing and self._fleet.restarts else None
        servers = [self._stage.server(kind, number) for number, kind in self._kinds.items() if number != down]
        settle(self._network, [each.process for each in (*self._proxies, *servers)])
        may_be_old = self._is_upset_by_stall(each)
        outcomes = [Outcome(request, self._round, self._clock_ms, **reply, may_be_old=may_be_old)
                    for request, reply in zip(each.requests, replies)]
        self._history += outcomes
        self._counts["requests in fleets"] += len(outcomes)
        self._counts["requests in fleets after a stall"] += len(outcomes) * may_be_old
        self._network.pause(each.pause_ms / 1000)
        self._round, self._clock_ms = self._round + 1, self._clock_ms + each.pause_ms
        return outcomes

    def _is_upset_by_stall(self, each: Round) -> bool:
        """Call this at rest. No process can have stalled for longer than the time since the last rest."""
        last, self._rested = self._rested, time.monotonic() + each.pause_ms / 1000
        if time.monotonic() - last > STALL_MS / 1000:
            self._recovered_ms = self._clock_ms + RECOVERY_MS
        return self._clock_ms < self._recovered_ms and any(node.may_divert for node in self._fleet.tree.walk())

    def _send(self, requests: tuple):
        is_redis = self._fleet.dialect == "redis"
        for number, client in enumerate(self._clients):
            client.send("".join(encode(request.text.split()) if is_redis else request.text + "\r\n"
                                for request in requests if request.client == number))

    def _receive(self, request: Request) -> dict:
        """Returns the fields of an Outcome that the reply decides."""
        client = self._clients[request.client]
        if self._fleet.dialect == "redis":
            reply = client.redis_reply()
            words = reply if isinstance(reply, list) else [reply]
            error = next((word for word in words if isinstance(word, Error)), "")
        else:
            reply = MemcacheJudge.receive(client, request.text)
            words = [each for each in reply if isinstance(each, str)] or reply[0][:1]
            error = " ".join(reply[-1]) if reply[-1][0] in ERRORS else ""
        if error:  # Only data depends on an error that tells whether a write has run.
            return {"error": error, "may_have_run": not self._fleet.holds_data or bool(MAY_HAVE_RUN.search(error))}
        return {"values": tuple(int(word) for word in words if request.verb in READING and str(word).isdigit())}

    def _cause(self, event: str):
        fleet = self._fleet
        self._events.append("round %d: %s" % (self._round, event))
        if event == "offer":
            self._proxies[0].reload(self._file(self._proxies[0], 0, is_offered=True))
            self._judge_offer(self._proxies[0])
        elif event.startswith("reload"):
            proxy = self._proxies[int(event[-1])]
            proxy.reload(self._file(proxy, 1))
            proxy.wait_for_load(self._network)
        elif event == "lag":
            server = self._stage.server(self._kinds[0], 0)
            server.freeze()
            self._network.alarm = LAG_SECONDS, server.thaw
        elif event == "return":
            self._end_outage()
        else:
            self._is_failing = True
            if fleet.restarts:
                self._stage.kill("durable", fleet.failing_server)
            else:
                self._network.cut()

    def _end_lag(self):
        if self._network.alarm:
            self._network.ring()

    def _end_outage(self):
        if self._is_failing and self._fleet.restarts:
            self._stage.revive("durable", self._fleet.failing_server)
        elif self._is_failing:
            self._network.mend()
        self._is_failing = False

    def report(self, failure: Failure) -> str:
        """Returns the file, the events, and the history of the key that shows the failure."""
        fleet, (tree, caches) = self._fleet, self._tree_and_caches(failure.kind.startswith("a refusal"))
        if self._clients:
            failure = next(filter(None, (proxy.crash() for proxy in self._proxies)), failure)
        return "\n".join([
            "seed %d has FAILED: %s, with a fleet of %s %s" % (fleet.seed, failure.kind, fleet.dialect, tree), failure.details,
            "workers: %d; server %d %s" % (fleet.workers, fleet.failing_server, "restarts" if fleet.restarts else "is cut off"),
            _file_of(fleet, shown_address, "deletes", tree, caches, 0).rstrip(), "; ".join(self._events),
            *map(str, failure.history), ""])
