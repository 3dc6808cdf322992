"""Keeps Django's sessions and cache in the database with django-redis, and shows what does not work."""

import sys
from unittest import TestCase, mock

import django
from django.conf import settings

settings.configure(
    ALLOWED_HOSTS=["*"],
    CACHES={
        "default": {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": sys.argv[1] + "/0"},
        "builtin": {"BACKEND": "django.core.cache.backends.redis.RedisCache", "LOCATION": sys.argv[1]},
    },
    MIDDLEWARE=["django.contrib.sessions.middleware.SessionMiddleware"],
    ROOT_URLCONF=__name__,
    SECRET_KEY="only for tests",
    SESSION_ENGINE="django.contrib.sessions.backends.cache",
)
django.setup()

from django.contrib.sessions.backends.cache import SessionStore
from django.core.cache import cache, caches
from django.http import JsonResponse
from django.test import Client, override_settings
from django.urls import path
from django_redis import get_redis_connection
from redis.exceptions import ResponseError


def refused(text):
    return TestCase().assertRaisesRegex(ResponseError, text)


cache.set("greeting", {"text": "hello"}, 60)
assert cache.get("greeting") == {"text": "hello"}
assert cache.touch("greeting", 600) and 60 < cache.ttl("greeting") <= 600
assert cache.persist("greeting") and cache.ttl("greeting") is None
assert cache.get_many(["greeting", "absent"]) == {"greeting": {"text": "hello"}}
assert cache.delete("greeting") and cache.get("greeting") is None

# incr falls back to GET and SET, and loses an increment that arrives between them.
db = get_redis_connection()
cache.set("n", 0)
write = cache.client.set


def count_and_write(*args, **options):
    db.incr(cache.make_key("n"))
    return write(*args, **options)


with mock.patch.object(cache.client, "set", count_and_write):
    cache.incr("n")
assert cache.get("n") == 1

# The connection itself and Django's own backend send INCRBY.
assert db.incr(cache.make_key("n")) == 2
assert caches["builtin"].incr("n") == 3

for name in "default", "builtin":
    with refused("NX and XX are not supported"):
        caches[name].add("once", 1)
    with refused("NX and XX are not supported"):
        caches[name].get_or_set("once", 1)
    with refused("two keys cannot be used"):
        caches[name].set_many({"a": 1, "b": 2})
    with refused("FLUSHDB is not supported"):
        caches[name].clear()
with refused("NX and XX are not supported"):
    cache.lock("lock").acquire()
cache.set("n2", 0)
with refused("two keys cannot be used"):
    cache.delete_pattern("n*")

# Django creates a session with add.
with refused("NX and XX are not supported"):
    SessionStore().create()


def visit(request):
    request.session["visits"] = request.session.get("visits", 0) + 1
    request.session.cycle_key()  # as at a login
    return JsonResponse(request.session["visits"], safe=False)


urlpatterns = [path("", visit)]

with override_settings(SESSION_ENGINE="django_sessions"):
    browser = Client()
    assert [browser.get("/").json() for _ in range(3)] == [1, 2, 3]
assert len(cache.keys("django.contrib.sessions.*")) == 1
