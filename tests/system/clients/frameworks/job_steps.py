"""The parts that the job queues in Python share."""

import os
import sys


def record(number):
    with open(os.environ["JOB_LOG"], "a") as log:
        log.write("%d\n" % number)


def job_id(number):
    """Returns None, which lets the framework choose, unless JOB_ID is set."""
    return "%s-%d" % (os.environ["JOB_ID"], number) if "JOB_ID" in os.environ else None


def job_numbers():
    return range(int(sys.argv[2]))


def enqueue_input(enqueue):
    for number in map(int, sys.stdin):
        try:
            enqueue(number)
            print("acknowledged", number, flush=True)
        except Exception as error:
            print("failed", number, repr(error), flush=True)
