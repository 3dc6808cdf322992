"""FastStream with a consumer group. A second subscriber claims the jobs that stay pending."""

import asyncio
import os

from faststream.redis import RedisBroker, StreamSub

import jobs

broker = RedisBroker(jobs.URL)
consumer = f"worker-{os.getpid()}"


@broker.subscriber(stream=StreamSub("mail", group="workers", consumer=consumer))
@broker.subscriber(stream=StreamSub("mail", group="workers", consumer=consumer, min_idle_time=3000))
async def job(name: str) -> None:
    jobs.perform(name)


async def work() -> None:
    await broker.start()
    await asyncio.Event().wait()


async def add(name: str) -> None:
    await broker.connect()
    await broker.publish(name, stream="mail")


jobs.run_async(work, add)
