"""Counts through Sentinel until it is killed, and prints a line for each success. See sentinel_test.go."""

import os
import sys
import time

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry


def connect(name, nodes, db=0, **access):
    options = dict(socket_connect_timeout=1, retry=Retry(NoBackoff(), 0), **access)
    sentinel = redis.Sentinel(nodes, sentinel_kwargs=dict(socket_timeout=1, **options))
    return sentinel.master_for(name, db=db, socket_timeout=2.5, **options)


name = sys.argv[1]
nodes = [(host, int(port)) for host, port in (addr.split(":") for addr in sys.argv[2:])]
pause = int(os.environ["PAUSE_MS"]) / 1000
access = {}
if ca := os.environ.get("REDIS_CA"):
    access = dict(username="app", password=os.environ["REDIS_SECRET"], ssl=True, ssl_ca_certs=ca)

db = connect(name, nodes, **access)

while True:
    try:
        print(f"ok redis-py={db.incr('app/redis-py')}", flush=True)
    except redis.RedisError as error:
        print("redis-py:", error, flush=True)
    time.sleep(pause)
