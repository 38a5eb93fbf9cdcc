"""Treats the slot map as go-redis does: it reads it again only after a redirect, and tries a request four times."""

import contextlib
import itertools
import os
import ssl
import sys
import time

import redis
from redis.crc import key_slot

ATTEMPTS = 4
connections = {}


def ask(address: tuple, *words):
    if address not in connections:
        connections[address] = redis.SSLConnection(host=address[0], port=int(address[1]), password=os.environ["PASSWORD"],
                                                   ssl_ca_certs=os.environ["CA_FILE"], ssl_cert_reqs=ssl.CERT_REQUIRED)
    try:
        connections[address].send_command(*words)
        return connections[address].read_response()
    except redis.ConnectionError:
        del connections[address]
        raise


def write(key: str, value: int):
    global slots
    address = next((each[2][0].decode(), each[2][1]) for each in slots if each[0] <= key_slot(key.encode()) <= each[1])
    for attempt in range(ATTEMPTS):
        try:
            return ask(address, "SET", key, value)
        except (redis.ResponseError, redis.ConnectionError) as error:
            if attempt == ATTEMPTS - 1:
                raise
            if str(error).startswith("MOVED"):
                host, port = str(error).split()[2].split(":")
                address = (host, int(port))
                with contextlib.suppress(redis.ConnectionError):  # The connection may date from before that node's restart.
                    slots = ask(address, "CLUSTER", "SLOTS")
            time.sleep(0.008 * 2 ** attempt)


slots = ask(tuple(os.environ["NODES"].split(",")[0].split(":")), "CLUSTER", "SLOTS")
for number in itertools.count():
    try:
        write(f"{sys.argv[1]}:{number}", number)
        print("acknowledged", number, flush=True)
    except redis.RedisError as error:
        print("failed", number, error, flush=True)
    time.sleep(0.01)
