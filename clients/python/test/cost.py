"""Prints the CPU time of requests in microseconds: cost.py get|put AT-ONCE dynamo-kv|redis ADDRESS COUNT."""

import asyncio
import sys
import time
from functools import partial
from typing import Any

import redis.asyncio

import dynamo_kv.asyncio

VALUE = b"x" * 100
op, at_once, library, address, count = sys.argv[1:]
keys = [f"key/{i % 1000}" for i in range(int(count))]


def connect(ours: Any, theirs: Any) -> Any:
    """Returns a function that sends the request for a key."""
    if library == "redis":
        db = theirs.from_url(f"redis://{address}/100")
        return db.get if op == "get" else partial(db.set, value=VALUE)
    db = ours.Client(address)
    return db.get if op == "get" else partial(db.put, value=VALUE, overwrite=True)


def with_one_thread() -> None:
    request = connect(dynamo_kv, redis)
    for key in keys:
        request(key)


async def with_tasks() -> None:
    request, left = connect(dynamo_kv.asyncio, redis.asyncio), iter(keys)

    async def work() -> None:
        for key in left:
            await request(key)

    await asyncio.gather(*(work() for _ in range(int(at_once))))


def measure() -> int:
    began = time.process_time_ns()
    if at_once == "1":
        with_one_thread()
    else:
        asyncio.run(with_tasks())
    return (time.process_time_ns() - began) // 1000


measure()  # warms up
print(measure())
