"""Recipes for every Redis command that a route can get.

A recipe has commands that are separated by ` ; `. A word may have alternatives `a|b`, in which a comma separates words. `$s`
is any key of a type, and `$S` is one key of that type for the whole recipe. `$k` and `$K` take any type. The other
placeholders are in `RedisRequests._value`.
"""

import hashlib
import itertools
import random
import re
from dataclasses import dataclass

from generated_trees.trees import Node
from support.redis_requests import ROWS, name_of

GROUPS = ("{a}", "{b}", "{c}")
SCRIPTS = {
    "count": "return redis.call('INCR', KEYS[1])",
    "read": "return redis.call('GET', KEYS[1])",
    "swap": "local old = redis.call('GET', KEYS[1]) redis.call('SET', KEYS[2], old or ARGV[1]) return old",
    "unlock": "if redis.call('GET', KEYS[1]) then return redis.call('DEL', KEYS[1]) end return 0",
    "echo": "return ARGV[1]",
}
DIGESTS = {name: hashlib.sha1(body.encode()).hexdigest() for name, body in SCRIPTS.items()}
BODIES = {DIGESTS[name]: body for name, body in SCRIPTS.items()}
LIBRARY = ("#!lua name=lib\nredis.register_function('count', function(keys) return redis.call('INCR', keys[1]) end)\n"
           "redis.register_function{function_name='read', flags={'no-writes'}, "
           "callback=function(keys) return redis.call('GET', keys[1]) end}")
DUMPED_STRING = bytes.fromhex("0008726573746f72656409006597e91486e96945").decode("latin-1")

# The letter of each type of key, the recipe that fills such a key, and the recipe that reads all of it.
TYPES = {
    "s": ("SET $S $v", "GET $S"), "n": ("SET $N $big", "GET $N"), "l": ("RPUSH $L m1 m2 m3 m2", "LRANGE $L 0 -1"),
    "h": ("HSET $H m1 $v m2 $v count 5", "HGETALL $H"), "e": ("SADD $E m1 m2 m3 $v $v $v $v", "SMEMBERS $E"),
    "z": ("ZADD $Z 1 m1 2 m2 3 m3", "ZRANGE $Z 0 -1 WITHSCORES"), "p": ("PFADD $P m1 $v", "PFCOUNT $P"),
    "g": ("GEOADD $G 13.36 38.11 m1 15.08 37.5 m2", "ZRANGE $G 0 -1 WITHSCORES"),
    "a": ("ARSET $A 0 m1 m2 5", "ARGETRANGE $A 0 9"), "u": ("VADD $U VALUES 2 1 2 m1 ; VADD $U VALUES 2 3 1 m2", "VCARD $U"),
    "x": ("XADD $X 1-1 f $v ; XADD $X 2-1 f $v ; XADD $X 3-1 f $v ; XGROUP CREATE $X group 0 ; "
          "XREADGROUP GROUP group ann COUNT 1 STREAMS $X >", "XRANGE $X - +"),
}
RECIPES = {
    "s": """
        GET $s / GET $s / GET $s / SET $s $v / SET $s $v / SET $s $v NX|XX|GET|KEEPTTL|NX,PX,$ms|EX,$ttl|EXAT,$at
        SET $S $v NX PX $ms ; GET $S / SETNX $s $v / SETEX $s $ttl $v / PSETEX $s $ms $v / GETSET $s $v / GETDEL $s
        GETEX $s |PERSIST|EX,$ttl / APPEND $s $v / STRLEN $s / GETRANGE $s 0 $i / SUBSTR $s 1 $i / SETRANGE $s $i $v
        MGET $s $s $s / MSET $s $v $s $v / MSETNX $s $v $s $v / LCS $s $s / SETBIT $s $i 0|1 / GETBIT $s $i / BITCOUNT $s
        BITPOS $s 1 / BITOP AND|OR|XOR $s $s $s / BITFIELD $s GET,u4,0|INCRBY,u4,4,1 / BITFIELD_RO $s GET u4 0
        RESTORE $s 0|$ms $dump |REPLACE / EVAL $body_swap 2 $s $s $v / EVALSHA $sha_unlock 1 $s / EVAL_RO $body_read 1 $s
        EVALSHA_RO $sha_read 1 $s / FUNCTION LOAD REPLACE $library ; FCALL_RO read 1 $s
        DELEX $s |IFNE,$v / SET $S m1 ; DELIFEQ $S $m / DIGEST $s / MSETEX 2 $s $v $s $v |NX EX $ttl""",
    "n": """
        GET $n / INCR $n / INCR $n / DECR $n / INCRBY $n $i / DECRBY $n $i / INCRBYFLOAT $n 2.0 / SET $n $big
        EVAL $body_count 1 $n / EVALSHA $sha_count 1 $n / EVALSHA $sha_count 1 $n / SCRIPT LOAD $body_count
        SCRIPT LOAD $body_count ; EVALSHA $sha_count 1 $n / FUNCTION LOAD REPLACE $library ; FCALL count 1 $n
        INCREX $n BYINT $i |EX,$ttl""",
    "l": """
        LPUSH $l $m / RPUSH $l $m $v / RPUSH $l $v / LPUSHX $l $m / RPUSHX $l $m / LPOP $l |2 / RPOP $l |2 / LLEN $l
        LRANGE $l 0 -1 / LINDEX $l $i / LINSERT $l BEFORE|AFTER $m $v / LPOS $l $m / LREM $l 0|1|-1 $m / LSET $l $i $v
        LTRIM $l 0|1 $i / LMOVE $l $l LEFT|RIGHT LEFT|RIGHT / RPOPLPUSH $l $l / LMPOP 2 $l $l LEFT|RIGHT |COUNT,2
        RPUSH $L $v ; BLPOP $l $L $wait / RPUSH $L $v ; BRPOP $L $l $wait / RPUSH $L $v ; BRPOPLPUSH $L $l $wait
        RPUSH $L $v ; BLMOVE $L $l LEFT|RIGHT LEFT|RIGHT $wait / RPUSH $L $v ; BLMPOP $wait 2 $l $L LEFT|RIGHT |COUNT,2
        BLPOP $l $wait / SORT $l ALPHA |STORE,$l / SORT_RO $l ALPHA DESC
        MSET $group#m1 3 $group#m2 1 ; SORT $l BY,$group#*|ALPHA,GET,$group#*|BY,nosort,GET,#,GET,$group#* |STORE,$l""",
    "h": """
        HSET $h $m $v / HSET $h $m $v $m $v / HMSET $h $m $v / HSETNX $h $m $v / HGET $h $m / HMGET $h $m $m / HGETALL $h
        HDEL $h $m $m / HEXISTS $h $m / HKEYS $h / HVALS $h / HLEN $h / HSTRLEN $h $m / HINCRBY $h count $i
        HINCRBYFLOAT $h real 0.5 / HRANDFIELD $h |2 / HSCAN $h 0 COUNT 1000 / HEXPIRE $h $ttl FIELDS 1 $m
        HPEXPIRE $h $ms FIELDS 1 $m / HEXPIREAT $h $at FIELDS 1 $m / HPEXPIREAT $h $at000 FIELDS 1 $m / HPERSIST $h FIELDS 1 $m
        HTTL|HPTTL|HEXPIRETIME|HPEXPIRETIME $h FIELDS 2 $m $m / HGETDEL $h FIELDS 1 $m / HGETEX $h |EX,$ttl FIELDS 1 $m
        HSETEX $h |FNX EX $ttl FIELDS 1 $m $v""",
    "e": """
        SADD $e $m $v / SREM $e $m $m / SMEMBERS $e / SCARD $e / SISMEMBER $e $m / SMISMEMBER $e $m $m / SPOP $e / SPOP $e 2
        SRANDMEMBER $e |2 / SMOVE $e $e $m / SDIFF $e $e / SINTER $e $e / SUNION $e $e / SINTERCARD 2 $e $e
        SDIFFSTORE $e $e $e / SINTERSTORE $e $e $e / SUNIONSTORE $e $e $e / SSCAN $e 0 COUNT 1000""",
    "z": """
        ZADD $z |NX|XX|GT,CH $i $m / ZINCRBY $z $i $m / ZREM $z $m / ZCARD $z / ZSCORE $z $m / ZMSCORE $z $m $m / ZCOUNT $z 1 $i
        ZRANK $z $m / ZREVRANK $z $m / ZRANGE $z 0 -1 |WITHSCORES / ZREVRANGE $z 0 $i / ZRANGEBYSCORE $z 1 +inf
        ZREVRANGEBYSCORE $z +inf 1 / ZRANGEBYLEX $z - + / ZREVRANGEBYLEX $z + - / ZLEXCOUNT $z - + / ZRANGESTORE $z $z 0 $i
        ZREMRANGEBYRANK $z 0 0 / ZREMRANGEBYSCORE $z $i $i / ZREMRANGEBYLEX $z - + / ZPOPMIN $z |2 / ZPOPMAX $z |2
        ZMPOP 2 $z $z MIN|MAX |COUNT,2 / ZRANDMEMBER $z |2 / ZSCAN $z 0 COUNT 1000 / ZDIFF 2 $z $z / ZINTER 2 $z $z
        ZUNION 2 $z $z WITHSCORES / ZINTERCARD 2 $z $z / ZDIFFSTORE $z 2 $z $z / ZINTERSTORE $z 2 $z $z / ZUNIONSTORE $z 2 $z $z
        ZADD $Z $i $m ; BZPOPMIN $z $Z $wait / ZADD $Z $i $m ; BZPOPMAX $Z $z $wait
        ZADD $Z $i $m ; BZMPOP $wait 2 $z $Z MIN|MAX |COUNT,2""",
    "p": "PFADD $p $v $m / PFCOUNT $p |$p / PFMERGE $p $p",
    "g": """
        GEOADD $g 14.$i 38 $m / GEODIST $g $m $m / GEOHASH $g $m / GEOPOS $g $m / GEORADIUS $g 15 37 200 km ASC |STORE,$g
        GEORADIUS_RO $g 15 37 200 km ASC / GEORADIUSBYMEMBER $g $m 200 km ASC |STOREDIST,$g / GEORADIUSBYMEMBER_RO $g $m 9 km ASC
        GEOSEARCH $g FROMLONLAT 15 37 BYRADIUS 200 km ASC / GEOSEARCHSTORE $g $g FROMLONLAT 15 37 BYRADIUS 200 km""",
    "x": """
        XADD $x |NOMKSTREAM|MAXLEN,3 * f $v / XADD $x * f $v / XADD $x $unique-1|$unique-* f $v / XLEN $x / XRANGE $x - +
        XREVRANGE $x + - COUNT 2 / XDEL $x $id / XTRIM $x MAXLEN,2|MINID,$id / XSETID $x $unique-0
        XREAD |COUNT,1|BLOCK,1 STREAMS $x,0|$x,$x,0,$id / XACK $x group $id / XPENDING $x group |-,+,10
        XREADGROUP GROUP group ann|bob |COUNT,1|NOACK|BLOCK,1 STREAMS $x,>|$x,>|$x,0 / XCLAIM $x group bob 0 $id |JUSTID
        XAUTOCLAIM $x group bob 0 0 |COUNT,1|JUSTID / XGROUP CREATE $x group|other 0|$ |MKSTREAM / XGROUP SETID $x group 0|$
        XGROUP CREATECONSUMER $x group cy / XGROUP DELCONSUMER $x group ann / XGROUP DESTROY $x other|group
        XINFO STREAM $x / XINFO GROUPS $x / XINFO CONSUMERS $x group / XACKDEL $x group IDS 1 $id / XDELEX $x IDS 1 $id
        XNACK $x group FAIL IDS 1 $id / XCFGSET $x IDMP-MAXSIZE 50 / XIDMPRECORD $x $m $v $id""",
    "a": """
        ARCOUNT|ARLEN|ARNEXT|ARINFO $a / ARGET|ARDEL|ARSEEK|ARLASTITEMS $a $i / ARDELRANGE|ARGETRANGE|ARSCAN|ARMGET $a 1 $i
        ARGREP $a 0 9 EXACT $m / ARINSERT $a $v / ARSET|ARMSET $a $i $m / AROP $a 0 9 USED / ARRING $a 3 $v""",
    "u": """
        VADD $u VALUES 2 $unique 1 $m / VCARD|VDIM|VINFO $u / VEMB|VGETATTR|VISMEMBER|VLINKS|VREM $u $m / VRANDMEMBER $u
        VRANGE $u - + / VSETATTR $u $m {} / VSIM $u VALUES 2 1 1""",
}
FOR_ANY_TYPE = """
    DEL $k / DEL $k / DEL $k $k $k / UNLINK $k $k / EXISTS $k |$k / TOUCH $k $k / TYPE $k / RENAME $k $k / RENAMENX $k $k
    COPY $k $k |REPLACE|DB,1,REPLACE / MOVE $k 1 / EXPIRE $k $ttl|$ttl|0 / EXPIRE $k $ttl NX|XX|GT|LT / PEXPIRE $k $ms
    EXPIREAT $k $at / PEXPIREAT $k $at000 / PERSIST $k / TTL $k / PTTL $k / EXPIRETIME $k / PEXPIRETIME $k / DUMP $k
    OBJECT ENCODING|FREQ|IDLETIME|REFCOUNT $k / MEMORY USAGE $k"""
WITHOUT_KEYS = """
    DBSIZE / DBSIZE / KEYS *|$group* / KEYS * / SCAN 0 COUNT 1000 / RANDOMKEY / FLUSHDB / FLUSHALL / FLUSHDB / WAIT 0 0
    PUBLISH $channel $v / SCRIPT EXISTS $sha_count / SCRIPT FLUSH|KILL / EVAL $body_echo 0 $v / LASTSAVE / LOLWUT VERSION 1
    FUNCTION LIST|DUMP|STATS|KILL|FLUSH|DELETE,lib|RESTORE,damaged / MEMORY PURGE / MODULE LIST / UNWATCH / WAITAOF 0 0 0"""
FOR_SUBSCRIBERS = """
    PUBLISH $channel $v / PUBLISH $channel $v / SPUBLISH $channel $v / SPUBLISH $channel $v / PUBSUB NUMPAT
    PUBSUB CHANNELS|SHARDCHANNELS |$group* / PUBSUB NUMSUB|SHARDNUMSUB $channel"""
SUBSCRIPTIONS = ("SUBSCRIBE $channel ; UNSUBSCRIBE", "PSUBSCRIBE $group*|* ; PUNSUBSCRIBE", "SSUBSCRIBE $channel ; SUNSUBSCRIBE")
# Each has a command that empties a key, one that waits for it, and one with which another client ends the wait.
WAITS = ("DEL $L ; BLPOP|BRPOP $L 30 ; RPUSH $L $v", "DEL $Z ; BZPOPMIN $Z 30 ; ZADD $Z 1 $v",
         "DEL $X ; XREAD BLOCK 30000 STREAMS $X 0 ; XADD $X * f $v")
# memcached's counters cannot be negative.
FOR_BRIDGES = """
    GET $s / GET $n / MGET $s $s $n / EXISTS $s / SET $s $v |NX|XX|EX,$ttl / SETEX $s $ttl $v / SETNX $s $v / MSET $s $v $s $v
    DEL $s |$s / UNLINK $n / EXPIRE $s $ttl / INCR $n / INCRBY $n $i / APPEND $s $v / HSET $h $m $v / TTL $s"""
# Each value names its key.
FOR_FAULTS = "GET $s / GET $s / MGET $s $s $s / SET $S $S=$v / GETSET $S $S=$v / SET $S $S=$v ; GET $S / DEL $s / GETDEL $s"
PLACEHOLDER = re.compile(r"\$([A-Z]|[a-z_]+)")
FORWARDED = {name for name, row in ROWS.items() if row["routing"] not in ("local", "refused")}


@dataclass(frozen=True)
class Transaction:
    commands: tuple
    end: str = "EXEC"


def commands_of(request) -> tuple:
    """Returns the commands that a client sends for a request, which is a tuple of words or a Transaction."""
    return (("MULTI",), *request.commands, (request.end,)) if isinstance(request, Transaction) else (request,)


def recipes(text: str) -> list:
    return re.split(r" / |\n\s*", text.strip())


def keys_of(letters, groups=GROUPS) -> list:
    return [group + letter + digit for group in groups for letter in letters for digit in "12"]


KEYS = keys_of([*TYPES, "w"])  # These are the keys of both protocols.


class RedisRequests:
    """Draws the requests of one plan, most of them for a few types of keys. `known` has the commands that the servers know."""

    def __init__(self, chance: random.Random, tree: Node, has_faults: bool, known: frozenset):
        self._chance, self._tree, self._known, self._serial = chance, tree, known, itertools.count(10)
        self._only = FOR_FAULTS if has_faults else FOR_BRIDGES if tree.has("bridge") else ""
        self.is_limited = bool(self._only)
        letters = "sssnnllheezpgxx" + "a" * ("arset" in known) + "u" * ("vadd" in known)
        chosen = "s" if has_faults else "sn" if self._only else chance.sample(letters, chance.choice((1, 2, 2)))
        self.letters = sorted(set(chosen))
        self.groups = GROUPS[:2]
        self._has_faults, self._bound = has_faults, {}

    def fill(self) -> list:
        recipe_of = {letter: "SET $S $S=$v" if self._has_faults else TYPES[letter][0] for letter in self.letters}
        return [command for key in keys_of(self.letters, self.groups) if self._chance.random() < 0.8
                for command in self.expand(recipe_of[key[-2]], key)]

    def start(self) -> list:
        """Many applications load their scripts when they start."""
        has_scripts = not self.is_limited and self._chance.random() < 0.6
        return [("SCRIPT", "LOAD", body) for body in SCRIPTS.values() if has_scripts] + self.fill()

    def read(self, key: str) -> tuple:
        return self.expand(TYPES[key[-2]][1], key)[0]

    def keys(self) -> list:
        return keys_of(self.letters, self.groups)

    def some(self, key: str = "", has_keys: bool = False) -> list:
        """Returns the requests of one recipe or transaction. With `key`, most of them concern that key."""
        share = self._chance.random()
        if self.is_limited or share > 0.2:
            return self._commands(key)
        if share < 0.09:
            return [self.transaction(key, has_keys)]
        if share < 0.18 and not has_keys:
            return self._from(WITHOUT_KEYS, key)
        return self._in_other_database(key or self._chance.choice(self.keys()))

    def transaction(self, key: str, has_keys: bool = False) -> Transaction:
        group, self.groups = self.groups, (key[:3] or self._chance.choice(self.groups),) * 9 + self.groups
        commands = [command for _ in range(self._chance.randint(1, 3)) for command in self._commands(key)]
        self.groups = group
        if self._chance.random() < 0.1:
            commands += self._from("PUBLISH $channel $v" + " / DBSIZE / KEYS *" * (not has_keys), key)
        return Transaction(tuple(commands), "DISCARD" if self._chance.random() < 0.05 else "EXEC")

    def _in_other_database(self, key: str) -> list:
        there, back, writes = ("SELECT", "1"), ("SELECT", "0"), self.expand(TYPES[key[-2]][0], key) + self._commands(key)
        if self._chance.random() < 0.5:
            return [there, *writes, self.read(key), back]
        return [there, *writes[:1], self.read(key), back, Transaction((there, *writes)), there, self.read(key), back]

    def _commands(self, key: str) -> list:
        letter = key[-2] if key else self._chance.choice(self.letters)
        return self._from(self._only or (FOR_ANY_TYPE if self._chance.random() < 0.25 else RECIPES[letter]), key, letter)

    def _from(self, text: str, key: str, letter: str = "s") -> list:
        while True:
            commands = self.expand(self._chance.choice(recipes(text)), key, letter)
            if all(map(self._is_comparable, commands)):
                return commands

    def _is_comparable(self, words: tuple) -> bool:
        name = name_of(words)
        if name not in self._known:
            return False
        if name in ("function|load", "function|delete"):  # A server that is added later has no functions.
            return not self._tree.has_late_routes
        return not (self._tree.limits_ttls and name == "expire" and len(words) > 3)

    def for_subscribers(self) -> list:
        return self._from(FOR_SUBSCRIBERS, "")

    def expand(self, recipe: str, key: str = "", letter: str = "s") -> list:
        chance = self._chance
        self._bound = {"group": key[:3] or chance.choice(self.groups), "key": key, "letter": letter}
        commands = []
        for command in recipe.split(" ; "):
            words = [word for choice in command.split() for word in chance.choice(choice.split("|")).split(",") if word]
            commands.append(tuple(PLACEHOLDER.sub(lambda found: self._value(found[1]), word) for word in words))
        return commands

    def _key(self, letter: str, is_bound: bool) -> str:
        chance, preferred = self._chance, self._bound["key"]
        letter = self._bound["letter"] if letter == "k" else letter
        if preferred[-2:-1] == letter and (is_bound or chance.random() < 0.7):
            return preferred
        # The other types would make replies depend on a server's order of members, or on a cached count.
        if letter in "lhx" and not self.is_limited and chance.random() < 0.03:
            letter = "s"
        return (self._bound["group"] if chance.random() < 0.8 else chance.choice(self.groups)) + letter + chance.choice("12")

    def _value(self, name: str) -> str:
        chance, serial = self._chance, next(self._serial)
        if name.isupper():
            return self._bound.setdefault(name, self._key(name.lower(), True))
        if name in TYPES or name == "k":
            return self._key(name, False)
        kind, _, script = name.partition("_")
        if script:
            return (SCRIPTS if kind == "body" else DIGESTS)[script]
        # No two TTLs are close, so that the clock does not decide which is the longer one.
        seconds = 10_000 + serial * 37 % 4001 * 400
        return str({
            "v": "v%d" % serial, "m": "m%d" % chance.randint(1, 4), "i": chance.randrange(5), "id": "%d-1" % chance.randint(1, 3),
            "big": 5000 + serial, "unique": serial, "ttl": seconds, "ms": seconds * 1000, "at": 2_100_000_000 + seconds,
            "wait": 0.002, "dump": DUMPED_STRING, "library": LIBRARY, "group": self._bound["group"],
            "channel": chance.choice(self.groups) + "news"}[name])
