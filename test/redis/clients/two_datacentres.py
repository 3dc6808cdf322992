"""Uses Django's own sessions, limits and the default pipeline of redis-py in database 100 of one datacentre.

The arguments are a folder for cookies, the phase (before, copied, cut or merged), and the addresses of its nodes.
"""

import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import django
import limits
import redis
from django.conf import settings

COOKIES, PHASE, URLS = Path(sys.argv[1]), sys.argv[2], [f"redis://{addr}/100" for addr in sys.argv[3:]]
HITS = 30

settings.configure(
    CACHES={"default": {"BACKEND": "django.core.cache.backends.redis.RedisCache", "LOCATION": URLS}},
    SECRET_KEY="only for tests",
)
django.setup()

from django.contrib.sessions.backends.cache import SessionStore

nodes = [redis.Redis.from_url(url) for url in URLS]
limiters = [limits.strategies.FixedWindowRateLimiter(limits.storage.storage_from_string(url)) for url in URLS]
limit = limits.parse("40/hour")


def visit(user: str, earlier: int) -> None:
    """Counts HITS concurrent requests of a user, at all nodes."""

    def count(i: int) -> tuple[int, bool]:
        visits, _ = nodes[i % len(URLS)].pipeline().incr(user).expire(user, 3600).execute()
        return visits, limiters[i % len(URLS)].hit(limit, user)

    with ThreadPoolExecutor(6) as pool:
        visits, allowed = zip(*pool.map(count, range(HITS)))
    assert sorted(visits) == list(range(earlier + 1, earlier + HITS + 1)), visits
    assert sum(allowed) == min(HITS, limit.amount - earlier), allowed


def expect(user: str, total: int) -> None:
    for db, limiter in zip(nodes, limiters):
        counts = int(db.get(user)), limiter.storage.get(limit.key_for(user))
        assert counts == (total, total), (user, counts)
        assert 0 < db.ttl(user) <= 3600


def log_in() -> None:
    session = SessionStore()
    session.create()
    session["user"] = "ann"
    session.cycle_key()
    session.save()
    assert SessionStore(session.session_key)["user"] == "ann"
    (COOKIES / session.session_key).touch()


if PHASE == "before":
    log_in()
    visit("ann", 0)
elif PHASE == "copied":
    expect("ann", HITS)
elif PHASE == "cut":
    log_in()
    visit("ann", HITS)
    visit("bob", 0)
else:
    assert [SessionStore(cookie.name)["user"] for cookie in COOKIES.iterdir()] == ["ann"] * 3
    expect("ann", 3 * HITS)
    expect("bob", 2 * HITS)
