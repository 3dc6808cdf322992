"""Runs rate limiters, caches and Django Channels. The arguments are the URLs of the nodes."""

import asyncio
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from uuid import uuid4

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


def together[T](call: Callable[[int], T]) -> list[T]:
    """Makes concurrent calls, each with the index of a node, and returns their results."""
    with ThreadPoolExecutor(6) as pool:
        return list(pool.map(lambda i: call(i % len(NODES)), range(REQUESTS)))


def check_limit(name: str, allows: Callable[[int], bool]) -> None:
    """Sends concurrent requests through all nodes, of which exactly LIMIT must pass."""
    passed = sum(together(allows))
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
    now = time.time_ns() // 1_000_000

    # Each request has its own limiter, because a limiter refuses while another thread uses it.
    def allows(i: int) -> bool:
        bucket = pyrate_limiter.RedisBucket.init(rates, redis.Redis.from_url(NODES[i]), "p")
        # The script does not count requests with a later time, so concurrent ones exceed the limit
        # with Redis too, unless the clock stands still.
        bucket.now = lambda: now
        return bool(pyrate_limiter.Limiter(bucket).try_acquire("ann", blocking=False))

    check_limit("pyrate-limiter", allows)


def use_dogpile() -> None:
    settings = {"redis_expiration_time": 600, "distributed_lock": True, "thread_local_lock": False}
    regions = [
        make_region().configure("dogpile.cache.redis", arguments={"url": url, **settings})
        for url in NODES
    ]
    regions[0].set_multi({"a": 1, "b": 2})
    assert regions[1].get_multi(["a", "b"]) == [1, 2]
    regions[2].delete_multi(["a", "b"])
    assert regions[0].get("a") is NO_VALUE

    # Only the holder of the lock creates the value.
    values = together(lambda i: regions[i].get_or_create("c", uuid4))
    assert len(set(values)) == 1, values


async def use_aiocache() -> None:
    caches = [aiocache.Cache.from_url(url) for url in NODES]
    await caches[0].multi_set([("a", 1), ("b", 2)], ttl=600)
    assert await caches[1].multi_get(["a", "b"]) == [1, 2]
    await caches[2].clear()
    adds = await asyncio.gather(*(c.add("a", 3) for c in caches * 4), return_exceptions=True)
    assert adds.count(True) == 1, adds
    numbers = await asyncio.gather(*(c.increment("n") for c in caches * 4))
    assert sorted(numbers) == list(range(1, len(numbers) + 1)), numbers
    await asyncio.gather(*(c.close() for c in caches))


async def use_channels() -> None:
    layers = [RedisPubSubChannelLayer(hosts=[url]) for url in NODES]
    channel = await layers[0].new_channel()
    await layers[0].group_add("room", channel)
    receiving = asyncio.ensure_future(layers[0].receive(channel))
    while not receiving.done():  # group_add does not wait for the confirmation of SUBSCRIBE
        await layers[1].group_send("room", {"type": "hello"})
        await asyncio.wait([receiving], timeout=1)

    sends = (layers[i % len(NODES)].group_send("room", {"n": i}) for i in range(REQUESTS))
    await asyncio.gather(*sends)
    numbers: list[int] = []
    while len(numbers) < REQUESTS:
        message = await asyncio.wait_for(layers[0].receive(channel), 60)
        if "n" in message:
            numbers.append(message["n"])
    assert sorted(numbers) == list(range(REQUESTS)), numbers
    await asyncio.gather(*(layer.flush() for layer in layers))


for kind in throttled.RateLimiterType:
    use_throttled(kind.value)
use_pyrate_limiter()
use_dogpile()
asyncio.run(use_aiocache())
asyncio.run(use_channels())
