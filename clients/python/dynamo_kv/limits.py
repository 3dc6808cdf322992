"""A storage for the library limits. Importing this module registers the scheme dynamo://."""

import math
import time
from contextlib import suppress
from typing import Any

from limits.storage import Storage

from . import Client, Counter, DynamoError, Hit, NotFoundError, UnavailableError
from ._adapters import MAX_TTL, stored_key

OLD_RELEASE = 5  # seconds for which the nodes are assumed not to know windows


class DynamoStorage(Storage):
    """Keeps a counter for each fixed window. Further options are those of Client."""

    STORAGE_SCHEME = ["dynamo"]  # noqa: RUF012  # as the base class declares it

    def __init__(
        self, uri: str, wrap_exceptions: bool = False, prefix: str = "limits/", **options: Any
    ) -> None:
        super().__init__(uri, wrap_exceptions=wrap_exceptions)
        if not prefix:
            raise ValueError("the prefix must not be empty, because reset() deletes all keys that have it")
        self._client = Client(uri.removeprefix("dynamo://"), **options)
        self._prefix = prefix
        self._refused_window = -math.inf  # monotonic time when a node has last refused that parameter

    @property
    def base_exceptions(self) -> type[Exception]:
        return DynamoError

    def incr(self, key: str, expiry: int, amount: int = 1) -> int:
        window = min(expiry, MAX_TTL)
        counter = self._client.counter(self._key(key))
        try:
            if hit := self._try_hit(counter, window, amount):
                return hit.count
            count = counter.add(amount)
        except UnavailableError as error:
            if not error.may_be_stored:
                raise
            count = max(counter.get(), amount)  # a retry could count the hit twice
        # Each such hit checks the TTL, so the window also ends if the first hit has failed halfway.
        with suppress(NotFoundError):
            ttl = self._client.expiry(self._key(key))
            if ttl.get() is None:
                ttl.set(window)
        return count

    def get(self, key: str) -> int:
        count = self._client.counter(self._key(key)).get()
        # A window begins with its TTL. Otherwise a test before each hit could refuse it for ever.
        return count if count and self._seconds_left(key) else 0

    def get_expiry(self, key: str) -> float:
        return time.time() + self._seconds_left(key)

    def check(self) -> bool:
        with suppress(DynamoError):
            self._client.ping()
            return True
        return False

    def clear(self, key: str) -> None:
        self._client.delete(self._key(key))

    def reset(self) -> int:
        keys = set(self._client.keys(self._prefix, confirm_deletes=True))
        self._client.delete_many(keys)
        return len(keys)

    def _key(self, key: str) -> str:
        return stored_key(self._prefix, key)

    def _try_hit(self, counter: Counter, window: float, amount: int) -> Hit | None:
        """Counts with one request. Returns None if the nodes run a release that cannot do that."""
        if time.monotonic() - self._refused_window < OLD_RELEASE:
            return None
        try:
            return counter.hit(window, amount)
        except DynamoError as error:
            if 'parameter "window" is unknown' in str(error):
                self._refused_window = time.monotonic()
            elif error.code != "unsupported":
                raise
            return None

    def _seconds_left(self, key: str) -> float:
        with suppress(NotFoundError):
            return self._client.expiry(self._key(key)).get() or 0
        return 0
