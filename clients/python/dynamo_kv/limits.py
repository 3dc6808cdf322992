"""A storage for the library limits. Importing this module registers the scheme dynamo://."""

import time
from contextlib import suppress
from typing import Any

from limits.storage import Storage

from . import Client, DynamoError, NotFoundError, UnavailableError
from ._adapters import MAX_TTL, stored_key
from ._errors import suppress_fallbacks_only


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

    @property
    def base_exceptions(self) -> type[Exception]:
        return DynamoError

    def incr(self, key: str, expiry: int, amount: int = 1) -> int:
        counter = self._client.counter(self._key(key))
        try:
            return counter.hit(min(expiry, MAX_TTL), amount).count
        except UnavailableError as error:
            if not error.may_be_stored:
                raise
            return max(self._count(key), amount)  # a retry could count the hit twice

    def get(self, key: str) -> int:
        count = self._count(key)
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

    def _count(self, key: str) -> int:
        with suppress_fallbacks_only():  # each side of a network partition counts by itself
            return self._client.counter(self._key(key)).get()
        return 0

    def _seconds_left(self, key: str) -> float:
        with suppress(NotFoundError), suppress_fallbacks_only():
            return self._client.expiry(self._key(key)).get() or 0
        return 0
