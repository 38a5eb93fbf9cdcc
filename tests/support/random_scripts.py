"""Seeded random Lua scripts over all commands of the store, whose replies do not depend on the server's clock or hash order."""

import random
import re

KEYS = ["k0", "k1", "k2", "k3"]
# Absolute expiry times lie after this one, in the year 2100, and relative ones long before it.
ABSOLUTE_SECONDS_MIN = 4_102_444_800
# Relative expiry times are multiples of this, so a script can round the time that has passed away.
TTL_STEP_SECONDS = 10_000

# A word in angle brackets names a method or an entry of CHOICES, and a word in square brackets is optional.
COMMANDS = """
GET <key>; GET <key>; SET <key> <scalar>; SET <key> <integer>; SET <key> <scalar> [<condition>] [GET] [<expiry>]
SET <key> <scalar> <expiry> [<condition>]; SET <key> <scalar> KEEPTTL [GET]; SETNX <key> <scalar>; SETEX <key> <seconds> <scalar>
PSETEX <key> <milliseconds> <scalar>; GETSET <key> <scalar>; GETDEL <key>; GETEX <key> [<expiry>]; GETEX <key> PERSIST
MGET <key> [<key>] [<key>]; MSET <key> <scalar> <key> <scalar>; MSETNX <key> <scalar> <key> <scalar>; APPEND <key> <scalar>
STRLEN <key>; GETRANGE <key> <index> <index>; SUBSTR <key> <index> <index>; SETRANGE <key> <index> <scalar>
INCR <key>; DECR <key>; INCRBY <key> <integer>; DECRBY <key> <number>; INCRBYFLOAT <key> <fraction>
GETBIT <key> <index>; SETBIT <key> <index> <bit>; BITCOUNT <key>; BITCOUNT <key> <index> <index> [<unit>]
BITPOS <key> <bit> [<index>]; BITPOS <key> <bit> <index> <index> [<unit>]; BITOP <operator> <key> <key> [<key>]
EXPIRE <key> <seconds> [<comparison>]; PEXPIRE <key> <milliseconds> [<comparison>]; EXPIREAT <key> <date> [<comparison>]
PEXPIREAT <key> <exact_date> [<comparison>]; PERSIST <key>; DEL <key> [<key>]; UNLINK <key> [<key>]; EXISTS <key> [<key>]
TOUCH <key> [<key>]; TYPE <key>; RENAME <key> <key>; RENAMENX <key> <key>; COPY <key> <key> [REPLACE]
PING [<scalar>]; ECHO <scalar>; PUBLISH channel <scalar>
"""
FLUSHES = "FLUSHDB [SYNC]; FLUSHALL [ASYNC]"
# These functions remove the clock and the hash order from the replies of the remaining commands.
PRELUDE = """local out, a, b = {}, 7, 'text'
local function ttl(name, key, unit)
  local left = redis.call(name, key) / unit
  return left < 0 and left * unit or left > 1e9 and 'absolute' or math.floor(left / %d + 0.5)
end
local function expiry(name, key, unit)
  local time = redis.call(name, key)
  return (time < 0 or time / unit >= %d) and time or 'relative'
end
local function size()
  redis.call('EXISTS', 'k0', 'k1', 'k2', 'k3') -- Redis counts an expired key until something looks at it.
  return redis.call('DBSIZE')
end
local function sorted(keys) table.sort(keys) return keys end
local function scan(pattern)
  local cursor, seen, keys = '0', {}, {}
  repeat
    local page = redis.call('SCAN', cursor, 'MATCH', pattern, 'COUNT', 100000)
    for _, key in ipairs(page[2]) do keys[#keys + 1] = not seen[key] and key or nil seen[key] = true end
    cursor = page[1]
  until cursor == '0'
  return sorted(keys)
end
""" % (TTL_STEP_SECONDS, ABSOLUTE_SECONDS_MIN)

# The first alternative of each entry leads to the end of the expansion, and is the only one beyond DEPTH_MAX.
CHOICES = {
    "key": ["'k0'", "'k1'", "'k2'", "'k3'", "KEYS[1]", "KEYS[2]", "'k' .. 4 / 2"],
    "condition": ["'NX'", "'XX'", "'nx'"],
    "comparison": ["'NX'", "'XX'", "'GT'", "'LT'"],
    "expiry": ["'EX', <seconds>", "'PX', <milliseconds>", "'EXAT', <date>", "'PXAT', <exact_date>"],
    "unit": ["'BIT'", "'BYTE'"],
    "operator": ["'AND'", "'OR'", "'XOR'", "'NOT'"],
    "bit": ["0", "1", "'1'"],
    "index": ["0", "1", "2", "7", "20", "-1", "-3", "'4'", "10 / 2"],
    "pattern": ["'*'", "'k[01]'", "'?3'", "'none'"],
    "junk": ["'x'", "1.5", "-1", "0", "{}", "true", "nil", "'1 '"],
    "fraction": ["0.1", "-2.5", "1e3", "'3.0e-2'", "1 / 3", "5"],
    "integer": ["1", "0", "-1", "3", "42", "-17", "255", "65536", "2147483647", "-2147483648", "4294967296", "2 ^ 53", "10 / 2"],
    "extreme": ["1e15", "1e17", "123456789012345678", "2 ^ 63", "-2 ^ 63", "1e100", "1e-7", "3.999", "-0.5", "math.huge",
                "-math.huge", "math.pi", "0.1 + 0.2"],
    "number": ["<integer>", "<integer>", "<extreme>", "(<number> + <number>)", "(<number> - <number>)", "(<number> * <number>)",
               "(<integer> / 7)", "(<integer> % 5)", "math.floor(<number>)", "math.ceil(<number>)", "math.abs(<number>)",
               "math.max(<number>, <number>)", "#(<text>)", "(tonumber(<text>) or 0)", "('10' + <number>)", "tonumber('ff', 16)",
               "bit.<bit_operator>(<integer>, <integer>)", "bit.bnot(<number>)", "bit.tobit(<number>)", "bit.bswap(<integer>)"],
    "bit_operator": ["band", "bor", "bxor", "lshift", "rshift", "arshift", "rol", "ror"],
    "literal": ["'abc'", "''", "'12'", "'-7'", "'3.50'", "' 5'", "'0x1F'", "'1e2'", "'9223372036854775807'", "'two words'",
                r"'line\r\nend'", r"'\0\255'", r"'\195\169/\"'", "ARGV[1]", "ARGV[2]"],
    "text": ["<literal>", "<literal>", "(<text> .. <scalar>)", "tostring(<number>)", "tostring(<boolean>)", "type(<value>)",
             "string.format(<number_format>, <number>)", "string.format('%s|%5s|%q', <scalar>, <text>, <text>)",
             "string.format(<integer_format>, <integer>)", "string.sub(<text>, <index>, <index>)", "string.rep(<text>, 3)",
             "(<text>):upper()", "(<text>):reverse()", "(string.gsub(<text>, <lua_pattern>, <replacement>))",
             "(string.match(<text>, <lua_pattern>) or 'none')", "table.concat({<scalar>, <scalar>}, ',')", "bit.tohex(<integer>)",
             "redis.sha1hex(<text>)", "cjson.encode(<value>)"],
    "number_format": ["'%g'", "'%.3f'", "'%.17g'", "'%e'", "'%s'", "'%10.2f'"],
    "integer_format": ["'%d'", "'%05d'", "'%x'", "'%-6i|'", "'%o'"],
    "lua_pattern": ["'%d+'", "'(%a)(%a)'", "'^.-e'", "'[^%w]'", "'%s*$'", "'.?'", "'%f[%w]%w+'", "'(.)%1'", "'%z'"],
    "replacement": ["'_'", "'%0%0'", "'[%1]'", "string.upper", "{a = 'A', ['12'] = 13}"],
    "scalar": ["<literal>", "<text>", "<number>"],
    "boolean": ["true", "false", "(<number> < <number>)", "(<value> == <value>)", "(not <value>)"],
    "table": ["{}", "{<value>}", "{<value>, <value>, <value>}", "{<value>, nil, <value>}", "{<value>, name = <value>}",
              "{ok = <value>}", "{err = <value>}", "{double = <value>}", "{big_number = <text>}", "{set = {x = true, [3] = 1}}",
              "{map = {x = <value>, y = <value>}}", "{verbatim_string = {format = 'txt', string = <text>}}",
              "redis.status_reply(<text>)", "redis.error_reply(<text>)", "{string.find(<text>, <lua_pattern>)}",
              "{string.byte(<text>, 1, 3)}", "{pcall(cjson.decode, <text>)}", "{unpack(ARGV)}", "KEYS"],
    "query": ["size()", "ttl('TTL', <key>, 1)", "ttl('PTTL', <key>, 1000)", "expiry('EXPIRETIME', <key>, 1)",
              "expiry('PEXPIRETIME', <key>, 1000)", "sorted(redis.call('KEYS', <pattern>))", "scan(<pattern>)",
              "redis.call('EXISTS', redis.call('RANDOMKEY') or 'none')", "#redis.call('TIME')"],
    "value": ["<scalar>", "<scalar>", "<boolean>", "nil", "a", "b", "<table>", "<table>", "<call>", "<query>",
              "cjson.decode(cjson.encode(<value>))", "cjson.null"],
    "failure": ["error(<text>)", "error(<text>, 0)", "error({err = <text>})", "error(redis.error_reply(<text>))",
                "assert(<value>, <text>)", "a = <value> + 1", "b = <value> .. 'x'", "a = undefined", "undefined = 1",
                "a = (<value>).field", "redis.call('GET')", "redis.call('MULTI')"],
    "statement": ["out[#out + 1] = <call>"] * 6 + [
        "out[#out + 1] = <value>", "out[#out + 1] = <value>", "out[#out + 1] = <query>", "a = <value>", "b = <call>",
        "out[#out + 1] = type(<call>)", "out[#out + 1] = cjson.encode(<call>)", "redis.setresp(<protocol>)",
        "if <value> then <statement> else <statement> end", "for i = 1, 3 do out[#out + 1] = redis.pcall('APPEND', <key>, i) end",
        "out[#out + 1] = {pcall(function() <statement>; <failure> end)}", "if <boolean> and <boolean> then <failure> end",
        "out[#out + 1] = {pcall(function() return <value>, <call> end)}"],
    "protocol": ["2", "3", "3"],
    "result": ["out"] * 6 + ["<value>", "<call>", "{out, a, b}"],
    "shebang": [""] * 12 + ["#!lua\n", "#!lua flags=no-writes\n", "#!lua flags=allow-oom,allow-stale\n",
                            "#!lua flags=no-cluster,allow-cross-slot-keys\n"],
}
DEPTH_MAX = 5
MISTAKE_RATE = 0.06
# kvferry intends to check their ranges even for a missing key, so they get no wrong arguments.
STRICTER_COMMANDS = ["BITCOUNT", "BITPOS"]


class RandomScripts:
    def __init__(self, seed: int, has_flushes: bool = True):
        self._chance = random.Random(seed)
        self._commands = [form.split() for form in re.split("[;\n]", COMMANDS + FLUSHES * has_flushes) if form.strip()]
        # GT and LT would compare two equal relative times by the clock, so none occurs twice.
        self._steps = self._chance.sample(range(1, 5000), 2000)

    def script(self) -> str:
        statements = "<statement>;\n" * self._chance.randint(1, 8)
        return self._expand("<shebang>") + PRELUDE + self._expand(statements + "return <result>")

    def arguments(self) -> list:
        """Returns the words that follow the script in EVAL."""
        return [2, *self._chance.choices(KEYS, k=2), *self._chance.choices(["5", "-1.25", "word", b"\x00\r\n", '{"a":[1]}'], k=2)]

    def _expand(self, text: str, depth: int = 0) -> str:
        return re.sub(r"<(\w+)>", lambda match: self._expand(self._choose(match[1], depth), depth + 1), text)

    def _choose(self, name: str, depth: int) -> str:
        if name not in CHOICES:
            return str(getattr(self, "_" + name)())
        is_recursive = any("<" in choice for choice in CHOICES[name])
        return CHOICES[name][0] if depth > DEPTH_MAX and is_recursive else self._chance.choice(CHOICES[name])

    def _call(self) -> str:
        name, *form = self._chance.choice(self._commands)
        words = [word.strip("[]") for word in form if not word.startswith("[") or self._chance.random() < 0.5]
        words = [word if word.startswith("<") else "'%s'" % word for word in [self._chance.choice([name, name.lower()]), *words]]
        if self._chance.random() < MISTAKE_RATE and name not in STRICTER_COMMANDS:
            words[-1:] = self._chance.choice([[], ["<junk>"], [words[-1], "<junk>"]]) if len(words) > 1 else [words[0], "<junk>"]
        return "redis.%s(%s)" % (self._chance.choice(["call", "pcall", "pcall"]), ", ".join(words))

    def _seconds(self) -> int:
        return self._steps.pop() * TTL_STEP_SECONDS

    def _milliseconds(self) -> int:
        return self._seconds() * 1000

    def _date(self) -> int:
        return self._chance.choice([1, *range(ABSOLUTE_SECONDS_MIN, ABSOLUTE_SECONDS_MIN + 5)])

    def _exact_date(self) -> int:
        return self._date() * 1000 + self._chance.choice([0, 1, 499, 500, 999])
