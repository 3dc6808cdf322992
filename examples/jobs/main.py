"""A job queue with a stream. Usage: main.py URL OTHER_URL"""

import sys
import uuid
from typing import Any

import redis

GROUP = "workers"
PATIENCE_MS = 500  # after which a job counts as abandoned; it must be longer than any job

Job = tuple[str, dict[str, str]]


def take(db: redis.Redis, queue: str, worker: str) -> Job | None:
    """Returns an abandoned job, or waits a moment for a new one."""
    claimed: Any = db.xautoclaim(queue, GROUP, worker, PATIENCE_MS, count=1)
    jobs: list[Job] = claimed[1]
    if not jobs:
        streams: Any = db.xreadgroup(GROUP, worker, {queue: ">"}, count=1, block=PATIENCE_MS)
        jobs = streams[0][1] if streams else []
    return jobs[0] if jobs else None


def finish(db: redis.Redis, queue: str, job_id: str) -> None:
    """Acknowledges a job and deletes it, so that the stream stays short."""
    both = db.pipeline()
    both.xack(queue, GROUP, job_id)
    both.xdel(queue, job_id)
    both.execute()


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    here, there = (redis.from_url(url, decode_responses=True, protocol=2) for url in sys.argv[1:])
    queue = f"example:mail:{uuid.uuid4()}"
    here.xgroup_create(queue, GROUP, mkstream=True)
    for name in ["ada", "bob", "cy"]:
        here.xadd(queue, {"to": name})

    if job := take(here, queue, "first"):
        print("the first worker takes the mail to", job[1]["to"], "and dies")

    sent = []
    while there.xlen(queue):
        if job := take(there, queue, "second"):
            sent.append(job[1]["to"])
            finish(there, queue, job[0])
    print("the second worker has sent the mails to", ", ".join(sorted(sent)))
    there.delete(queue)


if __name__ == "__main__":
    main()
