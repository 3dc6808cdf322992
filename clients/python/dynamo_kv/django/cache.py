"""A cache backend for Django."""

import logging
import pickle
import re
from collections.abc import Iterable
from typing import Any

from asgiref.sync import sync_to_async
from django.conf import settings
from django.core.cache.backends.base import DEFAULT_TIMEOUT, BaseCache
from django.core.exceptions import ImproperlyConfigured

from .. import DynamoError
from .._adapters import HASHED, MAX_TTL, stored_key
from .._wire import MIN_TTL
from ._clients import client_for
from ._keys import REFUSALS, GuardedKeys, OrdinaryKeys

KEY_SETTINGS = {
    "KEY_PREFIX": "",
    "VERSION": 1,
}  # the parts of a key that come from the settings, with defaults


def _encode(value: object) -> bytes:
    """Stores an integer as text, which nodes can increment."""
    return str(value).encode() if type(value) is int else pickle.dumps(value, pickle.HIGHEST_PROTOCOL)


def _decode(data: bytes) -> Any:
    return pickle.loads(data) if data.startswith(pickle.PROTO) else int(data)  # noqa: S301  # as Django does


def _is_over(ttl: float | None) -> bool:
    return ttl is not None and ttl < MIN_TTL  # a computed timeout can be that short


def _warn(prefix: str, refusal: DynamoError) -> None:
    # The key stays out of the log, because it can be a secret, such as the ID of a session.
    logging.getLogger("dynamo_kv").warning("a value with the prefix %r is not cached: %s", prefix, refusal)


def _addresses(location: str | Iterable[str]) -> set[str]:
    return {address.strip() for address in (location.split(",") if isinstance(location, str) else location)}


def _may_share_keys(a: dict[str, Any], b: dict[str, Any]) -> bool:
    """Reports whether two caches on the same nodes can have the same key, or clear each other."""
    places = [
        (options.get("prefix"), options.get("guarded", True))
        for options in (a.get("OPTIONS", {}), b.get("OPTIONS", {}))
    ]
    if places[0] != places[1]:
        return False
    if a.get("KEY_FUNCTION") or b.get("KEY_FUNCTION"):
        return True  # a function can return any key
    return all(a.get(name, default) == b.get(name, default) for name, default in KEY_SETTINGS.items())


def _refuse_shared_keys(backend: str, location: str | Iterable[str], params: dict[str, Any]) -> None:
    """Raises an error if the settings have several caches with the same keys as this one."""
    aliases = [
        alias
        for alias, other in (settings.CACHES if settings.configured else {}).items()
        if other.get("BACKEND") == backend
        and _addresses(other.get("LOCATION", "")) & _addresses(location)
        and _may_share_keys(other, params)
    ]
    if len(aliases) > 1:
        raise ImproperlyConfigured(
            f"the caches {', '.join(aliases)} would share their keys; give each its own prefix in OPTIONS, "
            "or name the same prefix if they should share them"
        )


class DynamoCache(BaseCache):
    """Uses guarded keys, because programs lock with `add`. The option `guarded` turns that off."""

    def __init__(self, location: str | Iterable[str], params: dict[str, Any]) -> None:
        super().__init__(params)
        options = dict(params.get("OPTIONS", {}))
        if "prefix" not in options:
            _refuse_shared_keys(f"{type(self).__module__}.{type(self).__name__}", location, params)
        self._prefix: str = options.pop("prefix", "django/cache/")
        if not self._prefix:
            raise ValueError("the prefix must not be empty, because clear() deletes all keys that have it")
        kind = GuardedKeys if options.pop("guarded", True) else OrdinaryKeys
        self._keys = kind(client_for(location, options))
        self._has_key_function = bool(params.get("KEY_FUNCTION"))
        # All keys of this cache have this text after the prefix.
        self._owner = f"{self.key_prefix}:" if self.key_prefix and not self._has_key_function else ""

    def get(self, key: Any, default: Any = None, version: int | None = None) -> Any:
        return self.get_many([key], version).get(key, default)

    def get_many(self, keys: Iterable[Any], version: int | None = None) -> dict[Any, Any]:
        names = {self._name(key, version): key for key in keys}
        return {names[name]: _decode(data) for name, data in self._keys.get(names).items() if data}

    def set(
        self, key: Any, value: Any, timeout: float | None = DEFAULT_TIMEOUT, version: int | None = None
    ) -> None:
        self.set_many({key: value}, timeout, version)

    def set_many(
        self, data: dict[Any, Any], timeout: float | None = DEFAULT_TIMEOUT, version: int | None = None
    ) -> list[Any]:
        if _is_over(ttl := self._ttl(timeout)):
            self.delete_many(data, version)
            return []
        keys = {self._name(key, version): key for key in data}
        refused = self._keys.put({name: _encode(data[key]) for name, key in keys.items()}, ttl)
        for name, error in refused.items():
            _warn(self._prefix, error)
            self._keys.delete(name)  # its old value is out of date
        return [keys[name] for name in refused]

    def add(
        self, key: Any, value: Any, timeout: float | None = DEFAULT_TIMEOUT, version: int | None = None
    ) -> bool:
        if _is_over(ttl := self._ttl(timeout)):
            return not self.has_key(key, version)
        name = self._name(key, version)
        try:
            return self._keys.add(name, _encode(value), ttl)
        except DynamoError as error:
            if error.code not in REFUSALS:
                raise
            _warn(self._prefix, error)
            return False

    def touch(self, key: Any, timeout: float | None = DEFAULT_TIMEOUT, version: int | None = None) -> bool:
        if _is_over(ttl := self._ttl(timeout)):
            return self.delete(key, version)
        return self._keys.touch(self._name(key, version), ttl)

    def incr(self, key: Any, delta: int = 1, version: int | None = None) -> int:
        if not isinstance(delta, int):
            raise TypeError(f"delta is {delta!r}; it must be an integer")
        number = self._keys.increment(self._name(key, version), int(delta))  # True is no number in JSON
        if number is None:
            raise ValueError(f"the key {key!r} is not in the cache")
        return number

    async def aincr(self, key: Any, delta: int = 1, version: int | None = None) -> int:
        """Replaces Django's method, which reads and then writes, and so loses concurrent increments."""
        return await sync_to_async(self.incr)(key, delta, version)

    # Django's own methods await one key after the other, so later calls would overtake them.

    async def aget_many(self, keys: Iterable[Any], version: int | None = None) -> dict[Any, Any]:
        return await sync_to_async(self.get_many)(keys, version)

    async def aset_many(
        self, data: dict[Any, Any], timeout: float | None = DEFAULT_TIMEOUT, version: int | None = None
    ) -> list[Any]:
        return await sync_to_async(self.set_many)(data, timeout, version)

    async def adelete_many(self, keys: Iterable[Any], version: int | None = None) -> None:
        await sync_to_async(self.delete_many)(keys, version)

    def delete(self, key: Any, version: int | None = None) -> bool:
        return self._keys.delete(self._name(key, version))

    def clear(self) -> None:
        """Deletes all versions of the keys, but leaves those with another KEY_PREFIX."""
        start = self._prefix + self._owner
        if self._has_key_function:  # its keys can have any form
            self._keys.clear(start, lambda _: True)
            return
        # Django's keys are KEY_PREFIX:VERSION:KEY. The version tells the prefix "site" from "site:pages".
        version = rf"(-?\d+|{re.escape(str(self.version))})"
        plain = re.escape(f"{self._prefix}{self.key_prefix}") + f":{version}:"
        self._keys.clear(start, re.compile(f"{plain}|{re.escape(start + HASHED)}").match)

    def _name(self, key: Any, version: int | None) -> str:
        return stored_key(self._prefix, self.make_and_validate_key(key, version), self._owner)

    def _ttl(self, timeout: float | None) -> float | None:
        ttl = self.default_timeout if timeout is DEFAULT_TIMEOUT else timeout
        return None if ttl is None else min(ttl, MAX_TTL)
