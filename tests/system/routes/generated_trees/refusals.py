"""The errors that say that a request has not run. The reference server does not get such a request."""

import re

REFUSALS = {
    "route": r"route refuses|cannot scan across pools|levels routes (do not serve|cannot flush)"
             r"|ttl route cannot limit|outside the route's prefix|behind a key prefix|cannot append or prepend to a chunked",
    "keys apart": r"CROSSSLOT",
    "pool": r"is refused by the proxy|a command for all servers cannot run inside|SELECT was refused"
            r"|is not allowed inside a transaction|option of SORT denied",
    "bridge": r"memcached has no |cannot be translated for memcached|bridge to Redis does not|not support subscriptions",
    "rate limit": r"rate limit",
}
# No tree may refuse these for one key in database 0, unless its rate limit is reached.
EVERYDAY = {"get", "set", "del", "incr", "expire", "ttl", "exists", "hset", "hget", "hgetall", "lpush", "rpush", "lpop", "lrange",
            "sadd", "smembers", "zadd", "zrange", "eval", "delete", "add", "touch", "gets", "decr"}
EVERYDAY_ON_BRIDGES = {"get", "set", "del", "delete"}
_ANY = re.compile("|".join("(%s)" % pattern.replace("(", "(?:") for pattern in REFUSALS.values()))


def refuser(error: str) -> str:
    """Returns the key of REFUSALS that the error matches, or an empty text."""
    found = _ANY.search(error)
    return list(REFUSALS)[found.lastindex - 1] if found and "the write has run" not in error else ""
