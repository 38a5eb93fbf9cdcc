"""Prints the messages of the channel "news" with redis-py, and goes on after a lost connection. Usage: subscriber.py PORT"""

import sys
import time

import redis

channels = redis.Redis(host="127.0.0.1", port=int(sys.argv[1])).pubsub()
channels.subscribe("news")
while True:
    try:
        print(channels.get_message(timeout=60), flush=True)
    except redis.ConnectionError:
        time.sleep(0.1)
