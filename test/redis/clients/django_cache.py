"""Keeps Django's sessions and cache in the database, with django-redis and with Django's own backend."""

import sys
from concurrent.futures import ThreadPoolExecutor

import django
from django.conf import settings

URLS, CALLS = sys.argv[1:], 30
BACKENDS = "django_redis.cache.RedisCache", "django.core.cache.backends.redis.RedisCache"

settings.configure(
    ALLOWED_HOSTS=["*"],
    CACHES={
        "default": {"BACKEND": BACKENDS[0], "LOCATION": URLS[0]},
        **{f"{backend}{i}": {"BACKEND": backend, "LOCATION": url} for backend in BACKENDS for i, url in enumerate(URLS)},
    },
    MIDDLEWARE=["django.contrib.sessions.middleware.SessionMiddleware"],
    ROOT_URLCONF=__name__,
    SECRET_KEY="only for tests",
    SESSION_ENGINE="django.contrib.sessions.backends.cache",
)
django.setup()

from django.core.cache import cache, caches
from django.http import JsonResponse
from django.test import Client
from django.urls import path


def together(backend, call):
    """Returns the results of concurrent calls through all nodes, sorted."""
    with ThreadPoolExecutor(6) as pool:
        return sorted(pool.map(lambda i: call(caches[f"{backend}{i % len(URLS)}"]), range(CALLS)))


for backend in BACKENDS:
    one = caches[f"{backend}0"]
    one.set("n", 0)
    assert together(backend, lambda c: c.incr("n")) == list(range(1, CALLS + 1))
    assert sum(together(backend, lambda c: bool(c.add("once", 1)))) == 1
    assert sum(together(backend, lambda c: c.delete("once"))) == 1
    assert one.get_or_set("c", 3) == 3
    one.set_many({"a": 1, "b": 2})
    assert one.get_many(["a", "b", "absent"]) == {"a": 1, "b": 2}
    one.delete_many(["a", "c"])
    assert one.get_many(["a", "b", "c"]) == {"b": 2}
    one.clear()
    assert one.get("b") is None

cache.set("greeting", {"text": "hello"}, 60)
assert cache.get("greeting") == {"text": "hello"}
assert cache.touch("greeting", 600) and 60 < cache.ttl("greeting") <= 600
assert cache.persist("greeting") and cache.ttl("greeting") is None
cache.set_many({"n1": 1, "n2": 2})
assert cache.delete_pattern("n*") == 2
assert sum(together(BACKENDS[0], lambda c: c.lock("lock").acquire(blocking=False))) == 1


def visit(request):
    request.session["visits"] = request.session.get("visits", 0) + 1
    request.session.cycle_key()  # as at a login
    return JsonResponse(request.session["visits"], safe=False)


def browse(_):
    browser = Client()
    return [browser.get("/").json() for _ in range(3)]


urlpatterns = [path("", visit)]

assert together(BACKENDS[0], browse) == [[1, 2, 3]] * CALLS
assert len(cache.keys("django.contrib.sessions.*")) == CALLS
