"""The first node is frozen. It is the first owner of some keys."""

import unittest
from concurrent.futures import ThreadPoolExecutor

from nodes import ADDRESSES

from dynamo_kv.limits import DynamoStorage


class FrozenTest(unittest.TestCase):
    def test_frozen_owner_fails_no_hit(self) -> None:
        storage = DynamoStorage("dynamo://" + ADDRESSES.partition(",")[2], timeout=60)
        with ThreadPoolExecutor(24) as pool:
            counts = set(pool.map(lambda user: storage.incr(f"user{user}", 3600), range(24)))
        self.assertLessEqual(counts, {1, 2})
