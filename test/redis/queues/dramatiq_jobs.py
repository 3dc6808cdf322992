"""Dramatiq. Its scripts find the jobs of a dead worker with KEYS."""

import threading

import dramatiq
from dramatiq.brokers.redis import RedisBroker

import jobs

broker = RedisBroker(url=jobs.URL, heartbeat_timeout=4000, maintenance_chance=200_000)
job = dramatiq.actor(broker=broker, min_backoff=500, max_backoff=1000)(jobs.perform)


def work() -> None:
    dramatiq.Worker(broker, worker_threads=2).start()
    threading.Event().wait()


def add(name: str) -> None:
    job.send_with_options(args=(name,), delay=1000 * jobs.delay_of(name) or None)


jobs.run(work, add)
