"""Runs rate limiters, caches and Django Channels. The arguments are the URLs of the nodes."""

import asyncio
import sys
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta

import aiocache
import pyrate_limiter
import redis
import throttled
from channels_redis.pubsub import RedisPubSubChannelLayer
from dogpile.cache.api import NO_VALUE
from dogpile.cache.region import make_region

NODES = sys.argv[1:]
LIMIT, REQUESTS = 7, 30
WINDOW = timedelta(days=10_000)  # so that no window ends during the test


def check_limit(name: str, allows: Callable[[int], bool]) -> None:
    """Sends concurrent requests through all nodes, of which exactly LIMIT must pass."""
    with ThreadPoolExecutor(6) as pool:
        passed = sum(pool.map(lambda i: allows(i % len(NODES)), range(REQUESTS)))
    assert passed == LIMIT, f"{name} lets {passed} requests pass"


def use_throttled(algorithm: str) -> None:
    limiters = [
        throttled.Throttled(
            using=algorithm,
            quota=throttled.per_duration(WINDOW, LIMIT),
            store=throttled.RedisStore(server=url),
        )
        for url in NODES
    ]
    check_limit(algorithm, lambda i: not limiters[i].limit("ann").limited)


def use_pyrate_limiter() -> None:
    rates = [pyrate_limiter.Rate(LIMIT, pyrate_limiter.Duration.DAY)]
    buckets = [pyrate_limiter.RedisBucket.init(rates, redis.Redis.from_url(u), "p") for u in NODES]
    limiters = [pyrate_limiter.Limiter(bucket) for bucket in buckets]
    passed = [limiters[i % len(NODES)].try_acquire("ann", blocking=False) for i in range(REQUESTS)]
    assert passed == [i < LIMIT for i in range(REQUESTS)], passed


def use_dogpile() -> None:
    region = make_region().configure(
        "dogpile.cache.redis",
        arguments={
            "url": NODES[0],
            "redis_expiration_time": 600,
            "distributed_lock": True,
            "thread_local_lock": False,
        },
    )
    region.set_multi({"a": 1, "b": 2})
    assert region.get_multi(["a", "b"]) == [1, 2]
    assert [region.get_or_create("c", lambda: 3), region.get_or_create("c", lambda: 4)] == [3, 3]
    region.delete_multi(["a", "b"])
    assert region.get("a") is NO_VALUE


async def use_aiocache() -> None:
    async with aiocache.Cache.from_url(NODES[0]) as cache:
        await cache.multi_set([("a", 1), ("b", 2)], ttl=600)
        assert await cache.multi_get(["a", "b"]) == [1, 2]
        await cache.clear()
        assert await cache.add("a", 3)


async def use_channels() -> None:
    here, there = (RedisPubSubChannelLayer(hosts=[url]) for url in NODES[:2])
    channel = await there.new_channel()
    await there.group_add("room", channel)
    message = {"type": "chat", "text": "hello"}
    receiving = asyncio.ensure_future(there.receive(channel))
    while not receiving.done():  # group_add does not wait for the confirmation of SUBSCRIBE
        await here.group_send("room", message)
        await asyncio.wait([receiving], timeout=1)
    assert receiving.result() == message
    await here.flush()
    await there.flush()


for kind in throttled.RateLimiterType:
    use_throttled(kind.value)
use_pyrate_limiter()
use_dogpile()
asyncio.run(use_aiocache())
asyncio.run(use_channels())
