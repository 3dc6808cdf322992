"""SAQ."""

import time

from saq import Queue, Worker
from saq.types import Context

import jobs

queue = Queue.from_url(jobs.URL)


async def job(_context: Context, *, name: str) -> str:
    return jobs.perform(name)


async def work() -> None:
    # Without a limit, the wait would outlast the socket timeout of redis-py.
    worker = Worker(queue, [job], concurrency=2, dequeue_timeout=2)
    worker.timers["sweep"] = 2
    await worker.start()


async def add(name: str) -> None:
    scheduled = int(time.time()) + 2 if jobs.delay_of(name) else 0
    await queue.enqueue("job", name=name, retries=5, timeout=3, scheduled=scheduled)


jobs.run_async(work, add)
