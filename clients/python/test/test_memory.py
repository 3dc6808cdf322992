"""Sends the same random calls to each adapter and to its framework's store in memory.

SEED chooses other calls. Each allowance here is in docs/frameworks.md, "Differences from stores in memory".
"""

import asyncio
import os
import time
import unittest
import warnings
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from operator import methodcaller
from random import Random
from threading import Lock
from typing import Any
from uuid import uuid4

from asgiref.sync import sync_to_async
from django.contrib.sessions.backends import cache as cached_sessions
from django.contrib.sessions.backends.base import CreateError, SessionBase, UpdateError
from django.core.cache import CacheKeyWarning
from django.core.cache.backends.locmem import LocMemCache
from django_settings import configure_django
from limits.storage import MemoryStorage, Storage
from nodes import ADDRESSES, PATIENT

from dynamo_kv.django.cache import DynamoCache
from dynamo_kv.django.sessions import SessionStore
from dynamo_kv.limits import DynamoStorage

configure_django()

SEED = os.environ.get("SEED", "1")
ROUNDS = 80
HOUR = 3600
CENTURIES = 10**10
KEYS = ["a", "é /../?%", "\ud800", "é" * 1100, "é" * 1100 + "2"]

Call = Callable[[Any], object]  # gets a store


async def outcome_of(call: Call, store: object) -> object:
    """Runs a call as the asynchronous methods of Django do. Returns its result, or the class of its error."""
    try:
        return await sync_to_async(call)(store)
    except (CreateError, UpdateError, TypeError, ValueError) as error:
        return type(error)


def in_threads(call: Call, store: object) -> list[str]:
    """Makes a call four times at once. Threads have no order, so it sorts the results."""
    with ThreadPoolExecutor(4) as pool:
        return sorted(map(repr, pool.map(call, [store] * 4)))


def save(key: str, data: dict[str, int], must_create: bool, engine: type[SessionBase]) -> None:
    session = engine(key)
    vars(session)["_session_cache"] = data  # as if it was loaded earlier
    session.save(must_create)


def on_session(key: str, call: Call, engine: type[SessionBase]) -> object:
    return call(engine(key))


def hours_left(key: str, storage: Storage) -> int:
    return round((storage.get_expiry(key) - time.time()) / HOUR)


class LockedMemory(MemoryStorage):
    """MemoryStorage reads the result of a hit outside of its lock, so threads could get the same count."""

    STORAGE_SCHEME: list[str] = []  # noqa: RUF012  # as the base class declares it
    _hitting = Lock()

    def incr(self, key: str, expiry: float, amount: int = 1) -> int:
        with self._hitting:
            return super().incr(key, expiry, amount)


class MemoryTest(unittest.IsolatedAsyncioTestCase):
    def setUp(self) -> None:
        self.enterContext(warnings.catch_warnings(action="ignore", category=CacheKeyWarning))
        self.pick = Random(SEED).choice
        self.options = {"prefix": f"{uuid4()}/", **PATIENT}

    async def compare(self, ours: object, theirs: object, choices: Callable[[], list[Call]]) -> None:
        """Each round begins some calls without waiting in between."""
        for number in range(ROUNDS):
            calls = [self.pick(choices()) for _ in range(self.pick([1, 2, 4, 8]))]
            got = await asyncio.gather(*(outcome_of(call, ours) for call in calls))
            want = await asyncio.gather(*(outcome_of(call, theirs) for call in calls))
            self.assertEqual(got, want, f"SEED={SEED}, round {number}: {calls}")

    def calls_of_cache(self) -> list[Call]:
        key = self.pick(KEYS)
        value = self.pick([0, 7, -1, "7", b"", None, [1], "x" * 20_000])
        timeout = self.pick([None, HOUR, CENTURIES])
        return [
            methodcaller("set", key, value, timeout),
            methodcaller("set_many", {key: value, "a": 1}, timeout),
            methodcaller("add", key, value, timeout),
            methodcaller("get_or_set", key, value, timeout),
            methodcaller("touch", key, timeout),
            methodcaller("incr", key, self.pick([1, 0, -7])),
            methodcaller("incr_version", key),
            methodcaller("get", key, "missing", self.pick([1, 2])),
            methodcaller("get_many", KEYS),
            methodcaller("has_key", key),
            methodcaller("delete", key),
            self.pick([methodcaller("delete_many", [key, "a"]), methodcaller("clear")]),
        ]

    async def test_guarded_cache(self) -> None:
        def choices() -> list[Call]:
            contested = [methodcaller(name, self.pick(KEYS), 1) for name in ("add", "incr", "delete")]
            return [*self.calls_of_cache(), *(partial(in_threads, call) for call in contested)]

        await self.compare(
            DynamoCache(ADDRESSES, {"OPTIONS": self.options}), LocMemCache("guarded", {}), choices
        )

    async def test_ordinary_cache(self) -> None:
        ours = DynamoCache(ADDRESSES, {"OPTIONS": {**self.options, "guarded": False}})
        await self.compare(ours, LocMemCache("ordinary", {}), self.calls_of_cache)

    async def test_sessions(self) -> None:
        keys = [uuid4().hex for _ in range(3)]

        def choices() -> list[Call]:
            key = self.pick(keys)
            data = {"n": self.pick(range(100)), "_session_expiry": self.pick([0, HOUR, CENTURIES])}
            methods = [
                methodcaller("load"),
                methodcaller("exists", key),
                methodcaller(self.pick(["flush", "cycle_key"])),
            ]
            return [
                partial(save, key, data, True),
                partial(save, key, data, False),
                *(partial(on_session, key, call) for call in methods),
            ]

        await self.compare(SessionStore, cached_sessions.SessionStore, choices)

    async def test_limits(self) -> None:
        def choices() -> list[Call]:
            key = self.pick(KEYS)
            hit = methodcaller("incr", key, self.pick([HOUR, 2 * HOUR]), self.pick([1, 3]))
            return [
                hit,
                partial(in_threads, hit),
                methodcaller("get", key),
                partial(hours_left, key),
                methodcaller("clear", key),
            ]

        await self.compare(DynamoStorage(f"dynamo://{ADDRESSES}", **self.options), LockedMemory(), choices)
