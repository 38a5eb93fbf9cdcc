"""Numbered writes to Django's cache with django-redis. Each one stores a page, and counts itself under a lock."""

import os
import sys

from django.conf import settings
from django.core.cache import cache

import job_steps

settings.configure(CACHES={"default": {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": os.environ["REDIS_URL"],
                                       "TIMEOUT": 3600}})


def page_of(number):
    return {"number": number, "writer": os.environ["JOB_LOG"]}


def write(number):
    cache.set("page:%d" % number, page_of(number))
    with cache.lock("lock", timeout=60):
        cache.add("pages", 0)
        cache.incr("pages")
    job_steps.record(number)


def results():
    pages = {"page:%d" % number: page_of(number) for number in job_steps.job_numbers()}
    assert cache.get_many(pages) == pages
    assert cache.get("pages") == len(pages)


{"enqueue": lambda: job_steps.enqueue_input(write), "results": results}[sys.argv[1]]()
