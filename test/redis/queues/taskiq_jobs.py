"""taskiq with its broker for streams. A worker claims old jobs only after it has read a new one."""

from taskiq import SimpleRetryMiddleware
from taskiq.api import run_receiver_task
from taskiq_redis import RedisStreamBroker

import jobs

broker = RedisStreamBroker(jobs.URL, idle_timeout=2000, consumer_id="0")
broker.add_middlewares(SimpleRetryMiddleware())


@broker.task("job", retry_on_error=True)
async def job(name: str) -> str:
    return jobs.perform(name)


async def work() -> None:
    await broker.startup()
    await run_receiver_task(broker)


jobs.run_async(work, job.kiq)
