"""Celery. A URL that begins with sentinel:// has the addresses of several sentinels."""

from celery import Celery

import jobs

app = Celery(broker=jobs.URL)
app.conf.task_acks_late = True
options: dict[str, object] = {"visibility_timeout": 5}
if jobs.URL.startswith("sentinel://"):
    sentinel = {"socket_timeout": 1, "socket_connect_timeout": 1}
    options |= {"master_name": "mymaster", "socket_timeout": 2.5, "sentinel_kwargs": sentinel}
else:
    app.conf.result_backend = jobs.URL
app.conf.broker_transport_options = options
job = app.task(name="job", autoretry_for=(RuntimeError,), default_retry_delay=1)(jobs.perform)


def work() -> None:
    app.worker_main(["worker", "--pool=solo", "--without-mingle", "--without-gossip"])


jobs.run(work, lambda name: job.apply_async([name], countdown=jobs.delay_of(name) or None))
