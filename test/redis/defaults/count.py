"""Counts through Sentinel with default options until it is killed. See defaults_clients_test.go."""

import os
import sys
import threading
import time

import redis
from django.conf import settings
from django.core.cache import cache


def repeat(client, increment):
    while True:
        try:
            line = f"{client} = {increment(client)}\n"
        except redis.RedisError as error:
            line = f"{client} ! {error}\n"
        os.write(1, line.encode())  # one write, so that the threads do not mix their lines
        time.sleep(0.05)


nodes = [(host, int(port)) for host, port in (addr.split(":") for addr in sys.argv[1:])]
settings.configure(
    DJANGO_REDIS_CONNECTION_FACTORY="django_redis.pool.SentinelConnectionFactory",
    CACHES={
        "default": {
            "BACKEND": "django_redis.cache.RedisCache",
            "LOCATION": "redis://mymaster",
            "OPTIONS": {"CLIENT_CLASS": "django_redis.client.SentinelClient", "SENTINELS": nodes},
        }
    },
)
db = redis.Sentinel(nodes).master_for("mymaster")
threading.Thread(target=repeat, args=("redis-py", db.incr)).start()
cache.get("django-redis")  # a read asks for a replica first
repeat("django-redis", lambda key: cache.incr(key, ignore_key_check=True))
