"""The parts that the job queues in Python share."""

import os
import sys


def record(number):
    with open(os.environ["JOB_LOG"], "a") as log:
        log.write("%d\n" % number)


def enqueue_input(enqueue):
    for number in map(int, sys.stdin):
        try:
            enqueue(number)
            print("acknowledged", number, flush=True)
        except Exception as error:
            print("failed", number, repr(error), flush=True)
