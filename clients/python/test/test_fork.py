"""Tests of clients that a forked process has inherited."""

import asyncio
import gc
import multiprocessing
import unittest
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from threading import Event, current_thread, main_thread
from unittest.mock import patch

from nodes import ADDRESSES, PATIENT

from dynamo_kv import Client, LockLostError
from dynamo_kv.asyncio import Client as AsyncClient


class ForkTest(unittest.TestCase):
    def setUp(self) -> None:
        self.paused, self.resumed = Event(), Event()

    def in_child(self, work: Callable[[], object]) -> None:
        child = multiprocessing.get_context("fork").Process(target=work)
        child.start()
        self.addCleanup(child.kill)
        child.join(30)
        self.assertEqual(child.exitcode, 0)

    def pause(self, *_: object) -> None:
        if current_thread() is not main_thread():
            self.paused.set()
            self.resumed.wait()

    def fork_during_pause(self, db: Client) -> None:
        with db, ThreadPoolExecutor() as pool:
            pool.submit(db.get, "k")
            self.paused.wait()
            try:
                self.in_child(lambda: db.get("k"))
            finally:
                self.resumed.set()

    def test_thread_holds_the_mutex_of_the_session(self) -> None:
        with patch("dynamo_kv._state.Seen._store", self.pause):
            self.fork_during_pause(Client(ADDRESSES, **PATIENT))

    def test_thread_holds_the_last_place_in_flight(self) -> None:
        self.fork_during_pause(Client(ADDRESSES, max_in_flight=1, on_request=self.pause, **PATIENT))

    def test_child_does_not_hold_the_lock_of_its_parent(self) -> None:
        with Client(ADDRESSES, **PATIENT) as db, db.lock(self.id(), ttl=3600) as lock:
            self.in_child(lambda: self.assertRaises(LockLostError, lock.check))
            self.in_child(lock.release)
            self.assertEqual(db.guarded(self.id()).get().version, lock.token)

    def test_child_leaves_the_connections_of_asyncio_alone(self) -> None:
        async def main() -> None:
            async with AsyncClient(ADDRESSES, timeout=30) as db:
                await db.counter(self.id()).delete()
                self.in_child(lambda: (asyncio.run(db.get("k")), gc.collect()))
                self.assertEqual(await db.counter(self.id()).add(), 1)

        asyncio.run(main())
