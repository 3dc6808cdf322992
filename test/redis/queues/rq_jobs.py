"""RQ. Its worker forks, so only the process of the job is killed."""

from datetime import timedelta

from redis import Redis
from rq import Queue, Retry, Worker

import jobs

queue = Queue(connection=Redis.from_url(jobs.URL))


def add(name: str) -> None:
    if delay := jobs.delay_of(name):
        queue.enqueue_in(timedelta(seconds=delay), jobs.perform, name)
    else:
        queue.enqueue(jobs.perform, name, retry=Retry(2))


if __name__ == "__main__":  # the scheduler's process imports this file
    jobs.run(lambda: Worker([queue]).work(with_scheduler=True), add)
