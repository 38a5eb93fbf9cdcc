"""Plays one plan."""

import collections
import contextlib

from generated_trees.contents import check_contents
from generated_trees.files import McrouterFile, YamlFile
from generated_trees.judge import show
from generated_trees.memcache_judge import MemcacheJudge
from generated_trees.network import Client, Error, Failure, Network, encode
from generated_trees.plan import Listen, Plan, Scan, Send, Wake
from generated_trees.redis_judge import RedisJudge, is_noscript
from generated_trees.redis_recipes import BODIES
from generated_trees.refusals import refuser
from generated_trees.stage import REFERENCE, Proxy, Stage, settle
from generated_trees.trees import ANSWERING_EARLY

TIMEOUT_MS = 60_000
FROZEN_TIMEOUT_MS = 20
FROZEN_SECONDS = 0.05
SCAN_PAGES_MAX = 500


def file_of(plan: Plan, address, log_folder, tree, version: int = 0, pools_version: int = 0) -> str:
    timeout_ms = (FROZEN_TIMEOUT_MS if plan.fault == "freeze" else TIMEOUT_MS) + pools_version
    if plan.dialect == "mcrouter":
        return McrouterFile(address, timeout_ms).text(tree, version)
    return YamlFile(plan.protocol, address, {"timeout": timeout_ms}, plan.tree.cache_servers, log_folder).text(tree, version)


def play(stage: Stage, plan: Plan, counts: collections.Counter = None):
    """Returns the plan's Failure, or None. Adds the numbers of requests and refusals to `counts`."""
    with contextlib.ExitStack() as ends:
        run = _Run(stage, plan, ends)
        try:
            run.play(collections.Counter() if counts is None else counts)
        except Failure as failure:
            failure.steps_played = run.steps_played
            return run.crash() or failure
    return None


class _Run:
    def __init__(self, stage: Stage, plan: Plan, ends: contextlib.ExitStack):
        self._stage, self._plan, self._ends = stage, plan, ends
        self._network = ends.enter_context(contextlib.closing(Network(stage.patience)))
        self._protocols = plan.tree.protocols(plan.protocol)
        self.steps_played = 0
        self._may_be_busy = plan.tree.has(*ANSWERING_EARLY)  # Whether writes may be on their way when all replies have come.
        self._reloads, self._pool_reloads, self._last_client = 0, 0, 0
        self._proxy = self._port = self._judge = self._clients = None

    def play(self, counts: collections.Counter):
        plan, stage = self._plan, self._stage
        for number, protocol in (*self._protocols.items(), (REFERENCE, plan.protocol)):
            stage.empty(protocol, number)
        self._proxy = self._ends.enter_context(contextlib.closing(Proxy(stage, "proxy")))
        self._proxy.start(self._file(plan.tree.at_start()), plan.workers, plan.dialect == "mcrouter")
        self._port = self._proxy.wait_for_load(self._network)
        self._judge = (RedisJudge if plan.protocol == "redis" else MemcacheJudge)(plan.tree, counts, self._connect_to_reference)
        self._clients = [self._connect(self._port, self._network) for _ in range(3)]
        for self.steps_played, step in enumerate(plan.steps, 1):
            {Send: self._send, Scan: self._scan, Wake: self._wake, Listen: self._listen}[type(step)](step)
        for client in self._clients:
            self._judge.expect_in_step(client)
        self._settle()
        if not plan.fault:
            self._check_contents()
        for client in self._clients:
            client.close()
        self._proxy.stop(self._network)

    def crash(self):
        return self._proxy.crash() if self._port else None

    def _server(self, number: int):
        return self._stage.server(self._protocols[number], number)

    def _address(self, protocol: str, number: int, is_direct: bool) -> str:
        port = self._stage.server(protocol, number).port
        return "127.0.0.1:%d" % (self._network.relay_to(port) if number == self._plan.slow_server and not is_direct else port)

    def _file(self, tree) -> str:
        return file_of(self._plan, self._address, self._proxy.log_folder, tree, self._reloads, self._pool_reloads)

    def _connect(self, port: int, network: Network = None) -> Client:
        client = self._ends.enter_context(contextlib.closing(Client(port, network)))
        if self._plan.protocol == "redis" and self._plan.resp == 3:
            client.call("HELLO", "3")
        return client

    def _connect_to_reference(self) -> Client:
        return self._connect(self._stage.server(self._plan.protocol, REFERENCE).port)

    def _settle(self):
        settle(self._network, [self._proxy.process, *(self._server(number).process for number in self._protocols)])

    def _turn_to(self, client):
        """No route orders the requests of different clients, so a client begins when the servers have the other's writes."""
        if (client is None or client != self._last_client) and self._may_be_busy:
            self._settle()
            self._may_be_busy = self._plan.tree.has(*ANSWERING_EARLY)
        self._last_client = client

    def _check_contents(self):
        try:
            check_contents(self._stage, self._plan, self._reloads > 0)
        except Failure:
            self._network.poll(self._stage.patience / 100)  # A process that looks idle may be waiting for a timer.
            self._settle()
            check_contents(self._stage, self._plan, self._reloads > 0)

    def _send(self, step: Send):
        self._turn_to(None if step.beside else step.client)
        if step.lags:
            self._network.lag()
        texts = [self._judge.encode(request) for request in step.requests]
        middle = len(texts) // 2 if step.event else len(texts)
        batches = [(step.client, step.requests), (1 - step.client, step.beside), (2, step.noise)]
        self._clients[2].send("".join(map(self._judge.encode, step.noise[::2])))
        self._clients[step.client].send("".join(texts[:middle]))
        self._clients[1 - step.client].send("".join(map(self._judge.encode, step.beside)))
        self._cause(step)
        self._clients[step.client].send("".join(texts[middle:]))
        self._clients[2].send("".join(map(self._judge.encode, step.noise[1::2])))
        batches[2] = 2, step.noise[::2] + step.noise[1::2]
        replies = [[self._receive(client, request) for request in requests] for client, requests in batches]
        for (client, requests), got in zip(batches, replies):
            if self._plan.fault:
                self._judge_despite_fault(requests, got, client != 2)
            elif client != 2:
                for request, reply in zip(requests, got):
                    self._judge.judge(client, request, reply)
        if step.event.startswith("reload"):
            self._judge.forget_servers()
        self._may_be_busy |= any(isinstance(each, str) and " noreply" in each for each in step.requests + step.beside)
        for (client, requests), got in zip(batches[:2], replies):
            self._retry_scripts(client, [request for request, reply in zip(requests, got) if is_noscript(reply)])

    def _receive(self, client: int, request):
        try:
            return self._judge.receive(self._clients[client], request)
        except Failure as failure:
            raise Failure(failure.kind, "%s: %s" % (show(request), failure.details)) from None

    def _ask(self, client: int, request):
        self._clients[client].send(self._judge.encode(request))
        reply = self._receive(client, request)
        self._judge.judge(client, request, reply)
        return reply

    def _retry_scripts(self, client: int, requests: list):
        """After NOSCRIPT, some libraries send the script with EVAL, and others load it and repeat EVALSHA."""
        for words in requests:
            if self._plan.seed % 2:
                self._ask(client, (words[0].replace("SHA", ""), BODIES[words[1]], *words[2:]))
            elif self._ask(client, ("SCRIPT", "LOAD", BODIES[words[1]])) == words[1] and is_noscript(self._ask(client, words)):
                raise Failure("a loaded script is unknown", show(words))

    def _cause(self, step: Send):
        if step.event.startswith("reload"):
            self._reloads += 1
            self._pool_reloads += step.event == "reload pools"
            self._proxy.reload(self._file(self._plan.tree))
            self._proxy.wait_for_load(self._network)
        elif step.event and step.server in self._protocols:
            if step.event == "restart":
                self._stage.kill(self._protocols[step.server], step.server)
                self._stage.revive(self._protocols[step.server], step.server)
            elif step.event == "fill":
                self._stage.client("redis", step.server).call("CONFIG", "SET", "maxmemory", "1")
            else:
                server = self._server(step.server)
                server.freeze()
                self._network.alarm = FROZEN_SECONDS, server.thaw
                self._ends.callback(self._thaw, server)

    def _thaw(self, server):
        """The server runs the requests that it has got while it was frozen, which must not reach the next plan."""
        server.thaw()
        settle(self._network, [server.process])

    def _judge_despite_fault(self, requests: tuple, replies: list, is_ordered: bool):
        for request, reply in zip(requests, replies):
            if any(not value.startswith(key + "=") for key, value in self._judge.values(request, reply)):
                raise Failure("a reply has another key's value", "%s gets %r" % (show(request), reply))
        if self._plan.fault == "fill" and is_ordered:
            for write, read, written, value in zip(requests, requests[1:], replies, replies[1:]):
                is_acknowledged = (write[0], written, read) == ("SET", "OK", ("GET", write[1]))
                if is_acknowledged and not isinstance(value, Error) and value != write[2]:
                    raise Failure("an acknowledged write is not read", "after %s, GET gets %r" % (show(write), value))

    def _scan(self, step: Scan):
        self._turn_to(step.client)
        cursor, found = "0", []
        for page in range(SCAN_PAGES_MAX):
            (self._network.lag if page % 2 and page < 6 else self._network.catch_up)()
            reply = self._clients[step.client].call(*step.command, cursor, "COUNT", "1")
            if isinstance(reply, Error):
                break
            cursor, found = reply[0], found + reply[1]
            if cursor == "0":
                reply = [cursor, found]
                break
        else:
            raise Failure("a scan does not end", show(step.command))
        self._judge.judge(step.client, (*step.command, "0", "COUNT", "1000"), reply)

    def _wake(self, step: Wake):
        self._send(Send(0, (step.emptying,)))
        self._turn_to(None)
        self._clients[0].send(encode(step.waiting))
        self._settle()
        self._ask(1, step.waking)
        self._judge.judge(0, step.waiting, self._receive(0, step.waiting))

    def _listen(self, step: Listen):
        subscriber, reference = self._connect(self._port, self._network), self._connect_to_reference()
        reply = subscriber.call(*step.subscribe)
        if isinstance(reply, Error) and refuser(reply):
            return
        got, wanted = [reply], [reference.call(*step.subscribe)]
        self._send(Send(step.client, step.requests))
        self._settle()
        for client, replies in (reference, wanted), (subscriber, got):
            client.send(encode(step.unsubscribe))
            while isinstance(replies[-1], list) and not replies[-1][0].endswith("unsubscribe"):
                replies.append(client.redis_reply())
            client.close()
        self._settle()
        # Only the messages of one channel keep their order, since each channel may have another server.
        if sorted(wanted, key=_channel) != sorted(got, key=_channel):
            raise Failure("a subscriber gets other messages",
                          "%s\n  one server: %r\n  the routes: %r" % (show(step.subscribe), wanted, got))


def _channel(message) -> str:
    return str(message[-2])
