"""Tests of when the calls of tasks are sent, with a cluster that answers on demand."""

import asyncio
import time
import unittest
from unittest.mock import patch

from dynamo_kv import BatchError, UnavailableError
from dynamo_kv._async.cluster import Cluster
from dynamo_kv._wire import Request, Response
from dynamo_kv.asyncio import Client


class OrderTest(unittest.IsolatedAsyncioTestCase):
    def setUp(self) -> None:
        self.open: list[tuple[Request, asyncio.Event]] = []
        self.enterContext(patch.object(Cluster, "call", self.call))
        self.db = Client("db.invalid", timeout=60)

    async def call(self, request: Request, deadline: float) -> Response:
        self.latest = request
        self.deadline = deadline
        answered = asyncio.Event()
        self.open.append((request, answered))
        await answered.wait()
        return Response(200, {"dynamo-context": "c", "etag": "1"}, b'{"value":1}')

    async def settle(self) -> None:
        for _ in range(20):  # the client needs a few turns of the loop, and no time
            await asyncio.sleep(0)

    async def answer(self, *lines: str) -> None:
        """Checks that exactly these requests are open, and answers them."""
        await self.settle()
        self.assertCountEqual([f"{r.method} {r.path.removeprefix('/v1/')}" for r, _ in self.open], lines)
        while self.open:
            self.open.pop()[1].set()

    async def test_call_waits_only_for_earlier_writes_of_its_key(self) -> None:
        db = self.db
        counter = db.counter(b"k")
        calls = asyncio.gather(
            db.put_many({"k": "1"}),
            counter.add(),
            counter.get(),
            counter.add(),
            db.delete("k"),
            db.get("k"),
            db.get_many(["k"]),
        )
        others = asyncio.gather(
            db.map("other").get(), db.collection("k").get("k"), db.guarded("k").put(""), db.guarded("k").get()
        )
        await self.answer("POST batch", "GET maps/other", "GET rows/k", "PUT guarded/k")
        await self.answer("POST counters/k", "POST counters/k", "GET guarded/k")
        await self.answer("GET counters/k", "DELETE kv/k")
        await self.answer("GET kv/k", "POST batch")
        await asyncio.gather(calls, others)

    async def test_call_that_gives_up_is_not_sent_and_lets_no_other_one_pass(self) -> None:
        session = self.db.session()
        putting = asyncio.create_task(session.put("k", "v"))
        cancelled = asyncio.create_task(self.db.delete("k"))
        await self.settle()
        cancelled.cancel()
        with self.assertRaises(UnavailableError):
            await self.db.delete("k", timeout=0.001)
        with self.assertRaises(BatchError):
            await self.db.delete_many(["k", b"k"], timeout=0.001)
        reading = asyncio.create_task(session.get("k"))
        await self.answer("PUT kv/k")
        end_of_wait = time.monotonic()
        await self.answer("GET kv/k")
        await reading
        self.assertEqual(self.latest.headers["Dynamo-Seen"], await putting)
        self.assertLessEqual(self.deadline, end_of_wait + 60)
