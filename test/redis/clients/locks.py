"""Uses the locks and transactions of redis-py from several threads, through all nodes."""

import os
import sys
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from unittest import TestCase

import redis

CALLERS, CALLS = 8, 40

nodes = [redis.Redis.from_url(url, decode_responses=True) for url in sys.argv[1:]]
db = nodes[0]
raises = TestCase().assertRaisesRegex


def together(call: Callable[[redis.Redis], int]) -> list[int]:
    """Returns the results of CALLS calls from several threads, sorted."""
    with ThreadPoolExecutor(CALLERS) as pool:
        return sorted(pool.map(lambda i: call(nodes[i % len(nodes)]), range(CALLS)))


# Only the holder of a lock can extend and release it.
mine, yours = db.lock("job", timeout=600), db.lock("job", timeout=600)
assert mine.acquire(blocking=False) and not yours.acquire(blocking=False)
assert mine.extend(600) and 600 < db.ttl("job") <= 1200
assert mine.reacquire() and db.ttl("job") <= 600
with raises(redis.exceptions.LockNotOwnedError, "no longer owned"):
    yours.do_release("another token")
mine.release()
assert yours.acquire(blocking=False)

# A lock ends by itself.
assert yours.extend(0.05, replace_ttl=True)
assert mine.acquire(blocking_timeout=60) and not yours.owned()
mine.release()

# The lock protects a read and a write, and each holder has a higher fencing token.
tokens: list[int] = []


def count_with_lock(db: redis.Redis) -> int:
    with db.lock("job", timeout=600, sleep=0.005) as lock:
        if not os.environ["WITH_REDIS"]:
            holder, token = db.execute_command("GUARD.VERSION", "job")
            assert holder == lock.local.token.decode()
            tokens.append(int(token))
        n = int(db.get("count") or 0) + 1
        db.set("count", n)
        return n


assert together(count_with_lock) == list(range(1, CALLS + 1))
assert tokens == sorted(set(tokens))


# WATCH does the same without a lock.
def count_with_watch(pipe: redis.client.Pipeline) -> int:
    n = int(pipe.get("watched") or 0) + 1
    pipe.multi()
    pipe.set("watched", n)
    return n


assert together(lambda db: db.transaction(count_with_watch, "watched", value_from_callable=True)) == list(range(1, CALLS + 1))
