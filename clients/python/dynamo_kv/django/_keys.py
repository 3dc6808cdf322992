"""The two kinds of keys in which the cache can keep its entries. A `ttl` of None means for ever."""

import time
from collections.abc import Callable, Collection, Iterable, Mapping
from contextlib import suppress
from typing import Any

from .. import (
    BatchError,
    Client,
    ConditionFailedError,
    DynamoError,
    Guarded,
    InvalidRequestError,
    NotFoundError,
    WrongTypeError,
)
from .._errors import suppress_fallbacks_only
from .._sync.cluster import backoff

MAX_CONFLICTS = 100  # of one increment; their pauses add up to about 20 s
NOT_AN_INTEGER = "the cached value is not an integer"
REFUSALS = ("too_large", "storage_full")  # the codes with which working nodes refuse a value


class GuardedKeys:
    """Each operation is atomic, and needs a majority of the key's replicas."""

    def __init__(self, client: Client) -> None:
        self._client = client

    def get(self, keys: Collection[str]) -> dict[str, bytes | None]:
        if len(keys) == 1:  # a single get needs no JSON
            return {key: self._client.guarded(key).get().value for key in keys}
        return {key: state.value for key, state in self._client.get_many_guarded(keys).items()}

    def put(self, values: Mapping[str, bytes], ttl: float | None) -> dict[str, DynamoError]:
        """Returns the keys whose values the nodes have refused."""
        refused = {}
        for key, value in values.items():
            try:
                self._client.guarded(key).put(value, ttl=ttl)
            except DynamoError as error:
                if error.code not in REFUSALS:
                    raise
                refused[key] = error
        return refused

    def add(self, key: str, value: bytes, ttl: float | None) -> bool:
        with suppress(ConditionFailedError):
            self._client.guarded(key).put(value, if_version=0, ttl=ttl)
            return True
        return False

    def touch(self, key: str, ttl: float | None) -> bool:
        with suppress(NotFoundError):
            self._client.guarded(key).touch(ttl)
            return True
        return False

    def increment(self, key: str, delta: int) -> int | None:
        entry = self._client.guarded(key)
        try:
            return entry.add(delta, if_exists=True)
        except ConditionFailedError:
            return None
        except DynamoError as error:
            may_exceed_64_bits = error.code in ("not_a_number", "invalid_request")
            if not may_exceed_64_bits:
                raise
        return _increment_by_puts(entry, delta)

    def delete(self, key: str) -> bool:
        with suppress(ConditionFailedError):
            self._client.guarded(key).delete(if_exists=True)
            return True
        return False

    def clear(self, prefix: str, is_own: Callable[[Any], object]) -> None:
        for key in filter(is_own, self._client.guarded_keys(prefix)):
            self._client.guarded(key).delete()


def _increment_by_puts(entry: Guarded, delta: int) -> int | None:
    """Repeats a conditional put until it wins. Returns the sum, or None for a missing key."""
    for conflicts in range(MAX_CONFLICTS):
        old = entry.get()
        if old.value is None:
            return None
        try:
            number = int(old.value) + delta
        except ValueError:
            raise TypeError(NOT_AN_INTEGER) from None
        with suppress(ConditionFailedError):
            try:
                entry.put(str(number), if_version=old.version, expires=old.expires)
            except InvalidRequestError:  # the expiry has passed since the read
                entry.put(str(number), if_version=old.version, ttl=0.001)
            return number
        time.sleep(backoff(conflicts) / 4)
    raise ConditionFailedError("other clients keep changing the key", "condition_failed")


class OrdinaryKeys:
    """Works on both sides of a network partition, but several clients can win the same `add`."""

    def __init__(self, client: Client) -> None:
        self._client = client

    def get(self, keys: Iterable[str]) -> dict[str, bytes | None]:
        return {key: result.value for key, result in self._client.get_many(keys).items()}

    def put(self, values: Mapping[str, bytes], ttl: float | None) -> dict[str, DynamoError]:
        """Returns the keys whose values the nodes have refused."""
        # A value that no batch can carry fails all keys behind it, so the largest ones go last.
        by_size = dict(sorted(values.items(), key=lambda item: len(item[1])))
        try:
            self._client.put_many(by_size, overwrite=True, ttl=ttl)
        except BatchError as batch:
            if any(error.code not in REFUSALS for error in batch.errors.values()):
                raise
            return {key: batch.errors[key] for key in values if key in batch.errors}
        return {}

    def add(self, key: str, value: bytes, ttl: float | None) -> bool:
        missing = True
        with suppress_fallbacks_only():
            missing = not self._client.get(key)
        if missing:
            self._client.put(key, value, overwrite=True, ttl=ttl)
        return missing

    def touch(self, key: str, ttl: float | None) -> bool:
        with suppress(NotFoundError):
            if ttl is None:
                self._client.expiry(key).remove()
            else:
                self._client.expiry(key).set(ttl)
            return True
        return False

    def increment(self, key: str, delta: int) -> int | None:
        try:
            ttl = self._client.expiry(key).get()
            number = self._client.counter(key).add(delta)
        except NotFoundError:
            return None
        except WrongTypeError as error:
            raise TypeError(NOT_AN_INTEGER) from error
        if ttl and number == delta:  # if the key has just expired, the new counter has no TTL
            self.touch(key, ttl)
        return number

    def delete(self, key: str) -> bool:
        existed = False
        with suppress_fallbacks_only():
            existed = bool(self._client.get(key))
        self._client.delete(key)
        return existed

    def clear(self, prefix: str, is_own: Callable[[Any], object]) -> None:
        self._client.delete_many(filter(is_own, self._client.keys(prefix, confirm_deletes=True)))
