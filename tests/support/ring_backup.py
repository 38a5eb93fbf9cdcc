"""Runs `kvferry ring backup` and `restore`, and makes and compares the data that they move."""

import contextlib
import http.server
import random
import threading
import urllib.request

from support.kvferry import run
from support.redis import ReplyError, request, value_of

TRANSFER_SECONDS = 1800
LIBRARY = "#!lua name=shop\nredis.register_function('answer', function() return 42 end)"

FILL_SCRIPT = """
local writes = {{'SET'}, {'RPUSH', 'b', 'a'}, {'SADD', 'a'}, {'HSET', 'a', '', 'b'}, {'ZADD', '-inf', 'a', '0.1'},
                {'XADD', '1-1', 'a'}, {'PFADD'}}
for number = tonumber(ARGV[1]), ARGV[2] - 1 do
  local key, words = 'data:' .. number, {unpack(writes[number % #writes + 1])}
  table.insert(words, 2, key)
  table.insert(words, string.rep('\\0\\255\\r\\n' .. number, 10))
  redis.call(unpack(words))
  if words[1] == 'XADD' then redis.call('XGROUP', 'CREATE', key, 'workers', '$') end
  if number % 3 == 0 then redis.call('PEXPIREAT', key, string.format('4000%09d', number)) end
end
"""

DIGEST_SCRIPT = """
local reads = {string = {'GET'}, list = {'LRANGE', 0, -1}, set = {'SORT_RO', 'ALPHA'}, hash = {'HGETALL'},
               zset = {'ZRANGE', 0, -1, 'WITHSCORES'}, stream = {'XRANGE', '-', '+'}}
local page, digests = redis.call('SCAN', ARGV[1], 'MATCH', 'data:*', 'COUNT', 5000), {}
for _, key in ipairs(page[2]) do
  local kind = redis.call('TYPE', key).ok
  local value = redis.call(reads[kind][1], key, unpack(reads[kind], 2))
  if kind == 'hash' then value = {#value, redis.call('HMGET', key, 'a', 'b')} end
  if kind == 'zset' then for at = 2, #value, 2 do value[at] = tonumber(value[at]) end end
  if kind == 'stream' then value = {value, redis.call('XPENDING', key, 'workers')} end
  table.insert(digests, redis.sha1hex(cmsgpack.pack(key, kind, value, redis.call('PEXPIRETIME', key))))
end
return {page[1], table.concat(digests, ' ')}
"""


def fill_all_types(server, count: int):
    """Writes the keys data:N directly to a Redis server. A third of them expire in the year 2096."""
    with server.client(seconds=60) as client:
        for first in range(0, count, 5000):
            assert client.value("EVAL", FILL_SCRIPT, 0, first, min(count, first + 5000)) is None


def digests_of(*servers) -> set:
    """Returns a hash of the name, type, content and expiry of each key data:N."""
    digests = set()
    for server in servers:
        with server.client(seconds=60) as client:
            cursor = None
            while cursor != b"0":
                cursor, page = client.value("EVAL", DIGEST_SCRIPT, 0, cursor or 0)
                digests.update(page.split())
    return digests


def address_of(node) -> str:
    return node if isinstance(node, str) else "127.0.0.1:%d" % node.console_port


def succeeds(verb: str, node, *arguments) -> str:
    """Returns what the command has printed."""
    done = run("ring", verb, address_of(node), *arguments, seconds=TRANSFER_SECONDS)
    assert (done.returncode, done.stderr) == (0, ""), done.stdout + done.stderr
    return done.stdout


def fails(verb: str, node, *arguments, status: int = 1) -> str:
    """Returns the command's error."""
    done = run("ring", verb, address_of(node), *arguments, seconds=TRANSFER_SECONDS)
    assert done.returncode == status, done.stdout + done.stderr
    return done.stderr


@contextlib.contextmanager
def interrupted_console(node, action, times: int = 1):
    """Yields the address of a relay to the node's console, which calls `action()` before the second page of a range."""
    calls = []

    class Relay(http.server.BaseHTTPRequestHandler):
        def relay(self):
            body = self.rfile.read(int(self.headers["Content-Length"]))
            if self.path.endswith("/backup") and int.from_bytes(body[24:32], "little") == 1 and len(calls) < times:
                calls.append(action())
            url = "http://" + address_of(node) + self.path
            with contextlib.suppress(OSError), urllib.request.urlopen(url, body or None) as reply:
                content = reply.read()
                self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(content), content))

        do_GET = do_POST = relay

    with http.server.HTTPServer(("127.0.0.1", 0), Relay) as server:
        thread = threading.Thread(target=server.serve_forever, args=(0.02,))
        thread.start()
        try:
            yield "127.0.0.1:%d" % server.server_port
        finally:
            server.shutdown()
            thread.join()
    assert calls, "the action has not run to its end"


class Bank(threading.Thread):
    """Moves money between strings, and coins between lists, within each hash tag, for as long as its context lasts."""

    TAGS = ["{north}", "{south}", "{east}", "{west}"]

    def __init__(self, client, accounts: int):
        super().__init__(daemon=True)
        self.rounds = 0
        self._client, self._numbers, self._stopping = client, range(accounts), threading.Event()
        for tag in self.TAGS:
            self._ask(client, [("SET", "%smoney%d" % (tag, number), 100) for number in self._numbers])
            self._ask(client, [("RPUSH", "%scoins%d" % (tag, number), number) for number in self._numbers])

    @staticmethod
    def _ask(client, commands) -> list:
        client.send(b"".join(request(*words) for words in commands))
        replies = [value_of(client.receive_reply()) for _ in commands]
        assert not any(isinstance(reply, ReplyError) for reply in replies), replies[-1]
        return replies

    def run(self):
        chance = random.Random(1)
        while not self._stopping.is_set():
            for tag in self.TAGS:
                commands = [("INCR", tag + "rounds")]
                for _ in range(5):
                    payer, payee = chance.sample(self._numbers, 2)
                    amount = chance.randrange(1000)
                    commands += [("DECRBY", "%smoney%d" % (tag, payer), amount), ("INCRBY", "%smoney%d" % (tag, payee), amount),
                                 ("RPOPLPUSH", "%scoins%d" % (tag, payer), "%scoins%d" % (tag, payee))]
                self._ask(self._client, [("MULTI",), *commands, ("EXEC",)])
            self.rounds += 1

    def audit(self, client) -> int:
        """Checks that no money and no coin is lost or doubled, and returns how many rounds all tags have."""
        for tag in self.TAGS:
            money = self._ask(client, [("GET", "%smoney%d" % (tag, number)) for number in self._numbers])
            coins = self._ask(client, [("LRANGE", "%scoins%d" % (tag, number), 0, -1) for number in self._numbers])
            assert sum(map(int, money)) == 100 * len(self._numbers), tag
            assert sorted(int(coin) for purse in coins for coin in purse) == list(self._numbers), tag
        return min(int(client.value("GET", tag + "rounds")) for tag in self.TAGS)

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, failure, *_):
        has_lasted = self.is_alive()
        self._stopping.set()
        self.join()
        assert failure or has_lasted, "a transfer has failed"
