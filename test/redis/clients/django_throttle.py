"""Limits the rate of requests with Django REST framework, and counts them in Django's cache for Redis."""

import sys
from concurrent.futures import ThreadPoolExecutor

import django
from django.conf import settings

settings.configure(
    ALLOWED_HOSTS=["*"],
    CACHES={"default": {"BACKEND": "django.core.cache.backends.redis.RedisCache", "LOCATION": sys.argv[1]}},
    REST_FRAMEWORK={"DEFAULT_THROTTLE_RATES": {"anon": "3/hour"}, "UNAUTHENTICATED_USER": None},
    ROOT_URLCONF=__name__,
)
django.setup()

from django.core.cache import cache
from django.test import Client, RequestFactory
from django.urls import path
from rest_framework.decorators import api_view, throttle_classes
from rest_framework.request import Request
from rest_framework.response import Response
from rest_framework.throttling import AnonRateThrottle


@api_view()
@throttle_classes([AnonRateThrottle])
def greet(request):
    return Response("hello")


urlpatterns = [path("", greet)]


def browse(user):
    return [Client(REMOTE_ADDR=f"192.0.2.{user}").get("/").status_code for _ in range(4)]


# The throttle reads and writes in two steps, so concurrent requests of one user could exceed the limit with any server.
with ThreadPoolExecutor(6) as pool:
    codes = list(pool.map(browse, range(12)))
assert codes == [[200, 200, 200, 429]] * 12, codes
request = Request(RequestFactory(REMOTE_ADDR="192.0.2.1").get("/"))
assert len(cache.get(AnonRateThrottle().get_cache_key(request, greet))) == 3
