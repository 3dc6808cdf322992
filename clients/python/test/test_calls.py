"""Tests of the client's calls with real nodes."""

import unittest
from typing import Any
from uuid import uuid4

from nodes import ADDRESSES, PATIENT

from dynamo_kv import Client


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
