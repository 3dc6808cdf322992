"""Limits the requests of each user, with one counter for each user and minute."""

import os
import time
import uuid

from dynamo_kv import Client


class RateLimiter:
    """Allows each user `limit` requests in each window of `seconds`.

    The limit is approximate. Concurrent requests can get the same count, and each side of a
    divided cluster counts on its own. Do not use it for a quota that must never be exceeded.
    """

    def __init__(self, db: Client, limit: int, seconds: int) -> None:
        self.db = db
        self.limit = limit
        self.seconds = seconds

    def allow(self, user: str, now: float) -> bool:
        """Count a request at the Unix time `now`, and return whether it is within the limit.

        Raises DynamoError if the cluster cannot count it. The caller decides whether to
        serve the request then.
        """
        key = f"rate:{user}:{int(now // self.seconds)}"
        count = self.db.counter(key).add(ttl=2 * self.seconds)
        return count <= self.limit


def main() -> None:
    with Client(os.environ.get("DYNAMO_ADDR") or "127.0.0.1:7171") as db:
        limiter = RateLimiter(db, limit=3, seconds=60)
        ids = {"ada": str(uuid.uuid4()), "bob": str(uuid.uuid4())}  # new users in each run
        start = time.time()

        def request(name: str, now: float) -> None:
            print(f"{name}: {'allowed' if limiter.allow(ids[name], now) else 'refused'}")

        for _ in range(4):
            request("ada", start)
        request("bob", start)
        print("a minute later")
        request("ada", start + 60)


if __name__ == "__main__":
    main()
