import itertools
import os
import sys
import time

from redis.cluster import ClusterNode, RedisCluster
from redis.exceptions import RedisClusterException, RedisError


def connect():
    nodes = [ClusterNode(host, int(port)) for host, port in (text.split(":") for text in os.environ["NODES"].split(","))]
    return RedisCluster(startup_nodes=nodes, password=os.environ["PASSWORD"], ssl=True, ssl_ca_certs=os.environ["CA_FILE"])


client = connect()
if os.environ.get("SCAN"):
    print(b"\n".join(client.scan_iter()).decode())
    sys.exit()
for number in itertools.count():
    try:
        client = client or connect()
        client.set(f"{sys.argv[1]}:{number}", number)
        print("acknowledged", number, flush=True)
    except (RedisError, RedisClusterException, IndexError) as error:
        print("failed", number, error, flush=True)
        # When release 4.3 reloads the map after a node has died, it can fail to copy its own options. It also keeps the old
        # roles of the nodes, and so finds no primary if all of them were replicas.
        if "cannot pickle" in str(error) or isinstance(error, IndexError):
            client = None
    time.sleep(0.05)
