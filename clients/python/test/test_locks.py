"""Tests of locks and waiting with real nodes."""

import asyncio
import unittest
from concurrent.futures import ThreadPoolExecutor
from unittest.mock import patch

from nodes import ADDRESSES, PATIENT

from dynamo_kv import Client, LockedError, LockLostError, RequestReport
from dynamo_kv.asyncio import Client as AsyncClient


class LocksTest(unittest.TestCase):
    def setUp(self) -> None:
        self.db = self.enterContext(Client(ADDRESSES, **PATIENT))
        self.key = self.id()

    def assert_free(self) -> None:
        self.assertTrue(self.db.guarded(self.key).wait_for(lambda found: not found.version, wait=30))

    def test_waiters_of_one_client_need_two_requests_each(self) -> None:
        reports: list[RequestReport] = []
        db = self.enterContext(Client(ADDRESSES, on_request=reports.append, **PATIENT))
        with ThreadPoolExecutor(40) as pool:
            list(pool.map(lambda _: db.lock(self.key, ttl=3600).acquire().release(), range(40)))
        self.assertLess(len(reports), 120)  # 80, and the retries of a busy machine

    def test_shared_object_has_one_holder(self) -> None:
        with self.db.lock(self.key, ttl=3600, wait=0) as lock, ThreadPoolExecutor() as pool:
            self.assertRaises(RuntimeError, lock.acquire)
            self.assertIsInstance(pool.submit(lock.acquire).exception(), LockedError)
        self.assert_free()

    def test_lost_lock_does_not_block_the_queue(self) -> None:
        lost = self.db.lock(self.key, ttl=1).acquire()
        self.db.guarded(self.key).delete()
        with self.db.lock(self.key, ttl=3600):
            self.assertRaises(LockLostError, lost.release)

    def test_interrupted_acquisition_leaves_no_lock(self) -> None:
        interruptions = [KeyboardInterrupt]

        def interrupt(_: RequestReport) -> None:
            if interruptions:
                raise interruptions.pop()

        db = self.enterContext(Client(ADDRESSES, on_request=interrupt, **PATIENT))
        self.assertRaises(KeyboardInterrupt, db.lock(self.key, ttl=3600).acquire)
        self.assert_free()

    @patch("dynamo_kv._async.lease.ABANDON_SECONDS", 60)
    def test_end_of_the_event_loop_releases_a_lock(self) -> None:
        async def main(cancellations: int) -> None:
            leads = asyncio.Event()

            async def lead() -> None:
                async with AsyncClient(ADDRESSES, **PATIENT) as db, db.lock(self.key, ttl=3600):
                    leads.set()
                    await asyncio.Future()

            task = asyncio.create_task(lead())
            await leads.wait()
            for _ in range(cancellations):  # as anyio does
                task.cancel()
                await asyncio.sleep(0)

        for cancellations in range(6):
            asyncio.run(main(cancellations))
            self.assert_free()

    def test_wait_ends_without_a_change(self) -> None:
        reports: list[RequestReport] = []
        db = self.enterContext(Client(ADDRESSES, on_request=reports.append, **PATIENT))
        self.assertIsNone(db.wait_for(self.key, bool, wait=0.2))
        self.assertIsNone(db.guarded(self.key).wait_for(lambda found: found.version, wait=0.2))
        self.assertLess(len(reports), 10)  # the node waits, and the client does not poll
