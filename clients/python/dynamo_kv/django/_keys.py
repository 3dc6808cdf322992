"""The two kinds of keys in which the cache can keep its entries. A `ttl` of None means for ever."""

import time
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress

from .. import (
    Client,
    ConditionFailedError,
    Guarded,
    GuardedValue,
    InvalidRequestError,
    NotFoundError,
    WrongTypeError,
)
from .._sync.cluster import backoff

MAX_CONFLICTS = 100  # of one change; their pauses add up to about 20 s
NOT_AN_INTEGER = "the cached value is not an integer"


class GuardedKeys:
    """Each operation is atomic, and needs a majority of the key's replicas."""

    def __init__(self, client: Client) -> None:
        self._client = client

    def get(self, keys: Iterable[str]) -> dict[str, bytes | None]:
        return {key: self._client.guarded(key).get().value for key in keys}

    def put(self, values: Mapping[str, bytes], ttl: float | None) -> None:
        for key, value in values.items():
            self._client.guarded(key).put(value, ttl=ttl)

    def add(self, key: str, value: bytes, ttl: float | None) -> bool:
        with suppress(ConditionFailedError):
            self._client.guarded(key).put(value, if_version=0, ttl=ttl)
            return True
        return False

    def touch(self, key: str, ttl: float | None) -> bool:
        def write(entry: Guarded, old: GuardedValue) -> None:
            entry.put(old.value or b"", if_version=old.version, ttl=ttl)

        return self._change(key, write) is not None

    def increment(self, key: str, delta: int) -> int | None:
        def write(entry: Guarded, old: GuardedValue) -> None:
            try:
                number = int(old.value or b"")
            except ValueError:
                raise TypeError(NOT_AN_INTEGER) from None
            try:
                entry.put(str(number + delta), if_version=old.version, expires=old.expires)
            except InvalidRequestError:  # the expiry has passed since the read
                entry.put(str(number + delta), if_version=old.version, ttl=0.001)

        replaced = self._change(key, write)
        return None if replaced is None else int(replaced) + delta

    def delete(self, key: str) -> bool:
        return self._change(key, lambda entry, old: entry.delete(if_version=old.version)) is not None

    def clear(self, prefix: str) -> None:
        for key in self._client.guarded_keys(prefix):
            self._client.guarded(key).delete()

    def _change(self, key: str, write: Callable[[Guarded, GuardedValue], None]) -> bytes | None:
        """Repeats a conditional write until it wins. Returns the old value, or None for a missing key."""
        entry = self._client.guarded(key)
        for conflicts in range(MAX_CONFLICTS):
            old = entry.get()
            with suppress(ConditionFailedError):
                if old.version:
                    write(entry, old)
                return old.value
            time.sleep(backoff(conflicts) / 4)
        raise ConditionFailedError(f"other clients keep changing the key {key!r}", "condition_failed")


class OrdinaryKeys:
    """Works on both sides of a network partition, but several clients can win the same `add`."""

    def __init__(self, client: Client) -> None:
        self._client = client

    def get(self, keys: Iterable[str]) -> dict[str, bytes | None]:
        return {key: result.value for key, result in self._client.get_many(keys).items()}

    def put(self, values: Mapping[str, bytes], ttl: float | None) -> None:
        self._client.put_many(values, overwrite=True, ttl=ttl)

    def add(self, key: str, value: bytes, ttl: float | None) -> bool:
        missing = not self._client.get(key)
        if missing:
            self.put({key: value}, ttl)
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
        existed = bool(self._client.get(key))
        self._client.delete(key)
        return existed

    def clear(self, prefix: str) -> None:
        self._client.delete_many(self._client.keys(prefix))
