"""Django's cache with django-redis, at REDIS_URL and at OTHER_REDIS_URL. The arguments name the checks."""

import os
import sys

from django.conf import settings
from django.core.cache import caches

BACKEND = {"BACKEND": "django_redis.cache.RedisCache", "KEY_PREFIX": os.environ.get("KEY_PREFIX", "")}
settings.configure(CACHES={"default": {**BACKEND, "LOCATION": os.environ["REDIS_URL"]},
                           "other": {**BACKEND, "LOCATION": os.environ["OTHER_REDIS_URL"]}})
cache, other = caches["default"], caches["other"]
PAGES = {"page:%d" % number: {"number": number} for number in range(100)}


def single_keys():
    assert cache.add("visits", 1) and not other.add("visits", 5)
    assert other.incr("visits") == 2 and cache.get("visits") == 2
    assert cache.touch("visits", 3600) and other.ttl("visits") > 300
    with cache.lock("lock"):
        assert not other.lock("lock").acquire(blocking=False)


def set_many():
    cache.set_many(PAGES)
    assert other.get_many(PAGES) == PAGES
    assert other.delete_many(PAGES) == len(PAGES)


def delete_pattern():
    for key, value in {**PAGES, "kept": 1}.items():
        cache.set(key, value)
    assert set(other.iter_keys("page:*")) == set(PAGES)
    assert other.delete_pattern("page:*") == len(PAGES)
    assert cache.get_many([*PAGES, "kept"]) == {"kept": 1}


def clear():
    for key, value in PAGES.items():
        cache.set(key, value)
    assert sorted(other.keys("page:*")) == sorted(PAGES)
    other.clear()
    assert cache.get_many(PAGES) == {} and cache.keys("*") == []


for check in sys.argv[1:]:
    globals()[check]()
