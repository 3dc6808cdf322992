"""Tests of what the adapters promise beyond the suites of their frameworks."""

import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from unittest.mock import patch
from uuid import uuid4

from django.conf import settings
from django.contrib.sessions.backends.base import UpdateError
from nodes import ADDRESSES, PATIENT

from dynamo_kv import Client, NotFoundError
from dynamo_kv.django.cache import DynamoCache
from dynamo_kv.django.sessions import SessionStore
from dynamo_kv.limits import DynamoStorage

settings.configure(SECRET_KEY=uuid4().hex, SESSION_DYNAMO={"LOCATION": ADDRESSES, "OPTIONS": PATIENT})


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
        SessionStore(session.session_key).flush()
        self.assertRaises(UpdateError, session.save)
        with patch.object(session, "exists", return_value=True):  # the logout comes after the check
            session.save()
        self.assertEqual(SessionStore(session.session_key).load(), {})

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
