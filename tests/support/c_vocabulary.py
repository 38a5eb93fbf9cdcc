"""The requests that a node of Dynomite's C implementation accepts. It closes the connection on all others."""

import re

ANY = 1 << 20
# The least and the most arguments behind the name.
ARGUMENTS = {name: counts for counts, names in {
    (0, 0): b"ping",
    (0, 1): b"info",
    (1, 1): b"""ttl pttl persist type dump get strlen incr decr hlen hkeys hvals hgetall lpop rpop llen scard smembers srandmember zcard pfcount keys""",
    (2, 2): b"""expire expireat pexpire pexpireat getset setnx append incrby decrby incrbyfloat getbit hget hexists lpushx rpushx lindex rpoplpush
                sismember zscore zrank zrevrank slaveof""",
    (3, 3): b"""restore setex psetex getrange setrange setbit hset hsetnx hincrby hincrbyfloat lrange lset lrem ltrim smove zcount zlexcount zincrby
                zremrangebyrank zremrangebyscore zremrangebylex""",
    (4, 4): b"linsert",
    (1, ANY): b"""del exists mget mset sort set bitcount hmset hmget hdel hscan lpush rpush sadd srem spop sunion sinter sdiff sdiffstore sinterstore
                  sunionstore sscan zadd zrem zrange zrevrange zrangebyscore zrevrangebyscore zrangebylex zrevrangebylex zunionstore zinterstore zscan
                  pfadd geoadd geodist geohash geopos georadius georadiusbymember scan json.set json.del json.arrappend json.arrinsert json.get
                  json.type json.mget json.arrlen json.objkeys json.objlen""",
    (3, ANY): b"eval evalsha",
}.items() for name in names.split()}
SUBCOMMAND_WORDS = {b"script load": 3, b"script exists": 3, b"script flush": 2, b"script kill": 2, b"config get": 3}
MEMCACHED = re.compile((rb"(gets?( +KEY)+|((set|add|replace|append|prepend) +KEY( +\d+){3}|cas +KEY( +\d+){4}|(incr|decr|touch) +KEY +\d+|delete +KEY)"
                        rb"( +noreply)?) *\r\n").replace(b"KEY", rb"[^\x00-\x20\x7f]{1,250}"))


def accepts_redis(words: list) -> bool:
    name = words[0].lower()
    if name not in ARGUMENTS:
        return SUBCOMMAND_WORDS.get(b" ".join(words[:2]).lower()) == len(words)
    least, most = ARGUMENTS[name]
    if not least <= len(words) - 1 <= most or (name == b"mset" and len(words) % 2 == 0):
        return False
    if name.startswith(b"eval"):
        return words[2].isdigit() and 1 <= int(words[2]) <= len(words) - 3 and words[3] != b""
    return words[1:2] != [b""]


def accepts_memcached(payload: bytes) -> bool:
    return MEMCACHED.match(payload) is not None
