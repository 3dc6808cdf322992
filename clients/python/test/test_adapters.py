"""Tests of what the adapters promise beyond the suites of their frameworks."""

import asyncio
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from hashlib import sha256
from secrets import token_hex
from typing import Any
from unittest.mock import patch
from uuid import uuid4
from warnings import catch_warnings

from django.contrib.sessions.backends.base import UpdateError
from django.core.cache import CacheHandler, CacheKeyWarning
from django.core.exceptions import ImproperlyConfigured
from django.test import override_settings
from django_settings import configure_django
from limits import parse
from limits.strategies import FixedWindowRateLimiter
from nodes import ADDRESSES, PATIENT

from dynamo_kv import Client, DynamoError, InvalidRequestError, Map, NotFoundError, RequestReport
from dynamo_kv.django.cache import DynamoCache
from dynamo_kv.django.sessions import SessionStore
from dynamo_kv.limits import DynamoStorage

configure_django()


def key_of(session: SessionStore) -> str:
    return "django/session/" + sha256(str(session.session_key).encode()).hexdigest()


class AdaptersTest(unittest.TestCase):
    def setUp(self) -> None:
        self.db = self.enterContext(Client(ADDRESSES, **PATIENT))
        self.prefix = f"{uuid4()}/"

    def cache(self, **options: object) -> DynamoCache:
        return DynamoCache(ADDRESSES, {"OPTIONS": {"prefix": self.prefix, **PATIENT, **options}})

    def storage(self) -> DynamoStorage:
        return DynamoStorage(f"dynamo://{ADDRESSES}", prefix=self.prefix, **PATIENT)

    def test_save_does_not_revive_a_session(self) -> None:
        session = SessionStore()
        session["user"] = "ada"
        session.save()
        self.assertEqual(SessionStore(session.session_key).load(), {"user": "ada"})
        before_logout = self.db.map(key_of(session)).get()
        SessionStore(session.session_key).flush()
        self.assertRaises(UpdateError, session.save)
        with patch.object(Map, "get", return_value=before_logout):  # the logout comes after the check
            session.save()
        self.assertEqual(SessionStore(session.session_key).load(), {})

    def test_second_copy_of_the_login_does_not_undo_a_logout(self) -> None:
        year = 365 * 86_400
        session = SessionStore()
        session.set_expiry(year)
        session.save()
        stored = self.db.map(key_of(session))
        login = stored.get()
        SessionStore(session.session_key).flush()
        self.assertEqual(stored.get(), {"ended": b""})
        self.assertAlmostEqual(self.db.expiry(key_of(session)).get() or 0, year, delta=300)
        stored.update(login)  # as from a node that was cut off
        self.assertFalse(session.exists(str(session.session_key)))
        session.save(must_create=True)
        self.assertTrue(session.exists(str(session.session_key)))

    def test_session_of_release_0_6_is_valid_under_a_deleted_id(self) -> None:
        session = SessionStore(uuid4().hex)
        session.delete()
        self.db.map(key_of(session)).update({"created": "", "data": session.encode({"user": "ada"})})
        self.assertEqual(session.load(), {"user": "ada"})
        session.delete()
        self.assertEqual(session.load(), {})

    def test_concurrent_counts_differ_and_take_one_request_each(self) -> None:
        paths = []

        def note(report: RequestReport) -> None:
            if report.path != "/health" and not report.error:
                paths.append(report.path)

        options = {"prefix": self.prefix, "on_request": note, **PATIENT}
        caches = [DynamoCache(node, {"OPTIONS": options}) for node in ADDRESSES.split(",")]
        storages = [DynamoStorage(f"dynamo://{node}", **options) for node in ADDRESSES.split(",")]
        self.cache().set("n", 0)
        with ThreadPoolExecutor(30) as pool:
            self.assertCountEqual(pool.map(lambda cache: cache.incr("n"), caches * 10), range(1, 31))
            self.assertCountEqual(pool.map(lambda limit: limit.incr("n", 3600), storages * 10), range(1, 31))
        self.assertEqual(len(paths), 60)

    def test_no_task_overtakes_a_call_for_many_keys(self) -> None:
        cache = self.cache()

        async def overlap() -> object:
            return await asyncio.gather(
                cache.aset_many({"a": 1, "b": 2}),
                cache.aget("b"),
                cache.aget_many("ab"),
                cache.adelete_many("ab"),
                cache.aget("b"),
            )

        self.assertEqual(asyncio.run(overlap()), [[], 2, {"a": 1, "b": 2}, None, None])

    def test_cache_increments_beyond_64_bits(self) -> None:
        cache = self.cache()
        cache.set("n", 1)
        self.assertEqual([cache.incr("n", 2**64), cache.incr("n")], [2**64 + 1, 2**64 + 2])

    def test_value_that_is_too_large_removes_the_old_one(self) -> None:
        for cache in self.cache(), self.cache(guarded=False):
            for large in bytes(1 << 20), bytes(20 << 20):
                cache.set_many({"a": "old", "b": "old"})
                with self.assertLogs("dynamo_kv", "WARNING"):
                    self.assertEqual(cache.set_many({"a": large, "b": "new"}), ["a"])
                    self.assertEqual([cache.add("a", large), cache.add("b", large)], [False, False])
                self.assertEqual(cache.get_many("ab"), {"b": "new"})

    def test_cache_logs_no_key(self) -> None:
        large = bytes(1 << 20)
        for cache in self.cache(), self.cache(guarded=False):
            with self.assertLogs("dynamo_kv", "WARNING") as logged:
                cache.set("session-id", large)
                cache.add("session-id", large)
            self.assertNotIn("session-id", "".join(logged.output))

    def test_hash_of_a_long_key_is_another_key(self) -> None:
        storage = self.storage()
        storage.incr("k" * 3000, 10**12)
        hashed = next(self.db.keys(self.prefix)).removeprefix(self.prefix)
        self.assertEqual(storage.incr(hashed, 3600), 1)

    def test_invented_cookie_gets_a_new_session(self) -> None:
        session = SessionStore("x" * 4000)
        session.save()
        self.assertEqual(len(session.session_key or ""), 32)

    def test_cache_has_one_winner_and_loses_no_increment(self) -> None:
        with ThreadPoolExecutor(4) as pool:
            self.assertEqual(sum(pool.map(lambda _: self.cache().add("n", 0), range(4))), 1)
            self.assertEqual(sorted(pool.map(lambda _: self.cache().incr("n"), range(4))), [1, 2, 3, 4])

    def test_cache_keeps_the_ttl_of_an_increment(self) -> None:
        caches = self.cache(), self.cache(guarded=False)
        for cache in caches:
            cache.set("n", 41, 3600)
        name = self.prefix + ":1:n"
        expires = self.db.guarded(name).get().expires
        self.assertEqual([cache.incr("n") for cache in caches], [42, 42])
        self.assertTrue(expires and expires == self.db.guarded(name).get().expires)
        self.assertAlmostEqual(self.db.expiry(name).get() or 0, 3600, delta=300)

    def test_cache_clears_only_its_prefix(self) -> None:
        for guarded in True, False:
            cache, other = self.cache(guarded=guarded), self.cache(guarded=guarded, prefix=uuid4().hex)
            cache.set_many({"a": None, "b": True, "c": 1})
            other.set("a", [1])
            self.assertEqual(
                [cache.touch("a", None), cache.delete("c"), cache.touch("c")], [True, True, False]
            )
            self.assertEqual(cache.get_many("abc"), {"a": None, "b": True})
            cache.clear()
            self.assertEqual([cache.get_many("abc"), other.get("a")], [{}, [1]])

    def test_two_caches_share_keys_only_if_the_settings_name_the_prefix(self) -> None:
        plain = {"BACKEND": "dynamo_kv.django.cache.DynamoCache", "LOCATION": ADDRESSES}
        named = {**plain, "OPTIONS": {"prefix": self.prefix}}
        with override_settings(
            CACHES={"default": plain, "pages": {**plain, "LOCATION": ADDRESSES.split(",")[:1]}}
        ):
            self.assertRaisesRegex(ImproperlyConfigured, "default, pages", CacheHandler().all)
        for first, second in (plain, named), (named, named), (plain, {**plain, "KEY_PREFIX": "pages"}):
            with override_settings(CACHES={"default": first, "pages": second}):
                self.assertEqual(len(CacheHandler().all()), 2)

    def test_cache_with_a_key_function_needs_its_own_prefix(self) -> None:
        plain = {"BACKEND": "dynamo_kv.django.cache.DynamoCache", "LOCATION": ADDRESSES}
        pages = {**plain, "KEY_PREFIX": "pages", "KEY_FUNCTION": lambda key, *_: key}
        with override_settings(CACHES={"default": plain, "pages": pages}):
            self.assertRaisesRegex(ImproperlyConfigured, "default, pages", CacheHandler().all)
        cache = DynamoCache(ADDRESSES, {**pages, "OPTIONS": {"prefix": self.prefix, **PATIENT}})
        cache.set("k", 1)
        cache.clear()
        self.assertIsNone(cache.get("k"))

    def test_cache_clears_only_its_key_prefix(self) -> None:
        self.enterContext(catch_warnings(action="ignore", category=CacheKeyWarning))
        entries = {"k": 1, "k" * 3000: 2}
        for guarded in True, False:
            options = {"prefix": self.prefix, "guarded": guarded, **PATIENT}
            names = ["", "site", "site:pages", "sit."]
            caches = [DynamoCache(ADDRESSES, {"KEY_PREFIX": name, "OPTIONS": options}) for name in names]
            for cache in caches:
                cache.set_many(entries)
                cache.set("k", 3, version=2)
            while caches:
                cleared = caches.pop(0)
                cleared.clear()
                self.assertEqual([cleared.get_many(entries), cleared.get("k", version=2)], [{}, None])
                self.assertEqual([cache.get_many(entries) for cache in caches], [entries] * len(caches))

    def test_cache_reads_the_entries_of_earlier_releases(self) -> None:
        self.db.guarded(self.prefix + "site:1:n").put("7")
        cache = DynamoCache(ADDRESSES, {"KEY_PREFIX": "site", "OPTIONS": {"prefix": self.prefix, **PATIENT}})
        self.assertEqual(cache.get("n"), 7)

    def test_two_storages_share_only_the_count_of_the_same_limit(self) -> None:
        first, second = (FixedWindowRateLimiter(self.storage()) for _ in range(2))
        self.assertTrue(first.hit(parse("1/hour"), "login", "ada"))
        others = [("1/hour", "search"), ("1/day", "login"), ("1/hour", "login")]
        self.assertEqual([second.hit(parse(n), scope, "ada") for n, scope in others], [True, True, False])

    def test_window_below_a_millisecond_is_refused(self) -> None:
        window: Any = 0.0005
        self.assertRaisesRegex(InvalidRequestError, "seconds", self.storage().incr, "k", window)

    def test_cache_takes_a_timeout_below_a_millisecond_as_over(self) -> None:
        cache = self.cache()
        cache.set("k", "old")
        cache.set("k", "new", 0.0005)
        self.assertIsNone(cache.get("k"))

    def test_sessions_and_limits_log_nothing(self) -> None:
        session = SessionStore()
        session["large"] = token_hex(2 << 20)
        with self.assertNoLogs(level="INFO"), self.assertRaises(DynamoError) as raised:
            self.storage().incr("secret", 3600)
            session.save()
        self.assertNotIn(str(session.session_key), str(raised.exception))

    def test_limit_has_a_fixed_window(self) -> None:
        storage = self.storage()
        self.db.counter(self.prefix + "k").add()  # a first hit that has failed halfway
        self.assertEqual([storage.incr("k", 3600), storage.incr("k", 7200), storage.get("k")], [2, 3, 3])
        self.assertAlmostEqual(storage.get_expiry("k"), time.time() + 3600, delta=300)
        with suppress(NotFoundError):  # it can expire before the answer
            self.db.expiry(self.prefix + "k").set(0.5)
        self.db.wait_for(self.prefix + "k", lambda counter: not counter)
        self.assertEqual([storage.incr("k", 3600), storage.incr("k", 3600)], [1, 2])
        self.assertEqual([storage.check(), storage.reset(), storage.get("k")], [True, 1, 0])

    def test_limit_does_not_repeat_a_hit_without_an_answer(self) -> None:
        storage = DynamoStorage(f"dynamo://{ADDRESSES}", prefix="lose-", **PATIENT)
        self.assertEqual(storage.incr("limits.", 3600), 1)  # the proxy loses the answer for this key
