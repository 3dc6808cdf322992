"""Tests of the client's calls with real nodes."""

import asyncio
import json
import unittest
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from typing import Any
from uuid import uuid4

from nodes import ADDRESSES, PATIENT

from dynamo_kv import Client, InvalidRequestError
from dynamo_kv.asyncio import Client as AsyncClient


class CallsTest(unittest.TestCase):
    def setUp(self) -> None:
        self.db = self.enterContext(Client(ADDRESSES, **PATIENT))
        self.key = uuid4().hex

    def test_handles_copy_their_keys(self) -> None:
        buffer: Any = bytearray(self.key.encode())
        guarded, lock = self.db.guarded(buffer), self.db.lock(buffer)
        buffer[0] = 0
        with lock:
            self.assertTrue(self.db.guarded(self.key).get().version)
        guarded.put("v")
        self.assertEqual(self.db.guarded(self.key).get().value, b"v")

    def test_batch_of_guarded_keys_equals_single_gets(self) -> None:
        keys = [f"{self.key}/{name}" for name in ("text", "binary", "empty", "missing")]
        for key, value in zip(keys, [b"tea", b"\xff", b""], strict=False):
            self.db.guarded(key, db=2).put(value, ttl=3600 if value else None)
        single = [self.db.guarded(key, db=2).get() for key in keys]
        found = self.db.get_many_guarded(keys, db=2)
        self.assertEqual(found, dict(zip(keys, single, strict=True)))
        self.assertEqual([state.expires is None for state in found.values()], [False, False, True, True])

    def test_writes_copy_their_values_before_they_wait(self) -> None:
        buffer: Any = bytearray(b"old")

        async def write() -> None:
            async with AsyncClient(ADDRESSES, **PATIENT) as db:
                calls = db.put(self.key, buffer), db.guarded(self.key).put(buffer)
                writes = asyncio.gather(*calls, db.map(self.key + "/map").put("field", buffer))
                # It runs when each write has reached its first wait, where the caller could cancel it.
                asyncio.get_running_loop().call_soon(buffer.reverse)
                await writes

        asyncio.run(write())
        stored = [self.db.get(self.key).value, self.db.guarded(self.key).get().value]
        self.assertEqual([*stored, *self.db.map(self.key + "/map").get().values()], [b"old"] * 3)

    def test_update_keeps_the_expiry_of_the_newest_sibling(self) -> None:
        expires = datetime.now(UTC) + timedelta(hours=2)
        self.db.put(self.key, "a", ttl=3600)
        self.db.put(self.key, "b", expires=expires)
        self.db.update(self.key, b"".join)
        self.assertAlmostEqual(self.db.expiry(self.key).get() or 0, 7200, delta=300)
        self.db.update(self.key, b"".join, ttl=3600)
        self.assertAlmostEqual(self.db.expiry(self.key).get() or 0, 3600, delta=300)
        self.db.update(self.key, b"".join, keep_ttl=False)
        self.assertIsNone(self.db.expiry(self.key).get())

    def test_guarded_update_keeps_the_expiry(self) -> None:
        key, expires = self.db.guarded(self.key), datetime.now(UTC) + timedelta(hours=2)
        key.put("a", expires=expires)
        key.update(lambda _: "b")
        self.assertEqual(key.get().expires, expires)
        key.update(lambda _: "c", ttl=3600)
        self.assertLess(key.get().expires or expires, expires)
        key.update(lambda _: "d", keep_ttl=False)
        self.assertIsNone(key.get().expires)

    def test_idempotency_key_drops_only_a_repeat(self) -> None:
        for value in "new", "paid", "new":
            self.db.put(self.key, value, overwrite=True, idempotency_key="request")
        self.assertEqual(self.db.get(self.key).siblings, [b"paid"])
        option: Any = {"idempotency_key": "request"}
        self.assertRaises(TypeError, self.db.update, self.key, b"".join, **option)

    def test_ttl_below_a_millisecond_is_refused(self) -> None:
        calls: list[Callable[[], object]] = [
            lambda: self.db.put(self.key, "v", ttl=0.0005),
            lambda: self.db.put_many({self.key: "v"}, ttl=timedelta(microseconds=60)),
            lambda: self.db.guarded(self.key).put("v", ttl=0.0005),
            lambda: self.db.expiry(self.key).set(0.0005),
            lambda: self.db.counter(self.key).hit(0.0005),
        ]
        for call in calls:
            self.assertRaisesRegex(InvalidRequestError, "seconds", call)

    def test_handles_and_results_fail_to_encode_as_json(self) -> None:
        db, key = self.db, self.key
        handles = [db, db.counter(key), db.set(key), db.map(key), db.guarded(key), db.collection(key)]
        for value in *handles, db.lock(key), db.get(key), db.guarded(key).get():
            self.assertRaises(TypeError, json.dumps, value)

    def test_context_survives_json(self) -> None:
        self.db.put(self.key, "old")
        self.db.put(self.key, "new", context=json.loads(json.dumps(self.db.get(self.key).context)))
        self.assertEqual(self.db.get(self.key).siblings, [b"new"])

    def test_numbers_are_exact(self) -> None:
        large, counter = 2**53 + 1, self.db.counter(self.key)
        self.assertEqual([counter.add(large), counter.get(), counter.hit(3600, 2).count - 2], [large] * 3)
        self.assertEqual(self.db.map(self.key + "/map").add("n", large), large)
        self.assertEqual(self.db.guarded(self.key).add(large), large)

    def test_empty_selector_deletes_nothing(self) -> None:
        rows = self.db.collection(self.key)
        rows.put("a", "v")
        selections: list[Any] = [{}, {"prefix": None}, {"prefix": ""}, {"start": "a", "stop": b""}]
        for selection in selections:
            self.assertRaisesRegex(InvalidRequestError, "delete_all", rows.delete_range, **selection)
        self.assertEqual(rows.delete_all(), 1)
