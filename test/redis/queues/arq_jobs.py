"""arq."""

from arq import Retry, Worker, create_pool
from arq.connections import RedisSettings

import jobs

settings = RedisSettings.from_dsn(jobs.URL)


async def job(_context: dict[str, object], name: str) -> str:
    try:
        return jobs.perform(name)
    except RuntimeError:
        raise Retry(defer=1) from None


async def work() -> None:
    await Worker([job], redis_settings=settings, job_timeout=1).async_run()  # type: ignore[list-item]


async def add(name: str) -> None:
    pool = await create_pool(settings)
    await pool.enqueue_job("job", name, _defer_by=jobs.delay_of(name))
    await pool.aclose()


jobs.run_async(work, add)
