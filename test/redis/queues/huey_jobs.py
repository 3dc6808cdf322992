"""Huey, with acknowledgements."""

from huey import RedisHuey

import jobs

huey = RedisHuey(url=jobs.URL, acks=True, lease_timeout=4)
job = huey.task(retries=2, retry_delay=1)(jobs.perform)


def add(name: str) -> None:
    if huey.dlq_count():  # Huey leaves it to the application to repeat the jobs of dead workers
        huey.storage.dlq_requeue()
    if delay := jobs.delay_of(name):
        job.schedule((name,), delay=delay)
    else:
        job(name)


jobs.run(lambda: huey.create_consumer().run(), add)
