import itertools
import os
import sys
import time

import redis

sentinels = [(host, int(port)) for host, port in (text.split(":") for text in os.environ["SENTINELS"].split(","))]
timeouts = {"socket_timeout": 5, "sentinel_kwargs": {"socket_timeout": 1}} if os.environ.get("TIMEOUTS") else {}
client = redis.Sentinel(sentinels, **timeouts).master_for("ring")
for number in itertools.count():
    try:
        client.set(f"{sys.argv[1]}:{number}", number)
        print("acknowledged", number, flush=True)
    except redis.RedisError as error:
        print("failed", number, error, flush=True)
    time.sleep(0.05)
