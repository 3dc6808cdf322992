# Code generated from _async/guarded.py by `make clients-fmt`. DO NOT EDIT.
"""Compare-and-set."""

import json
import time
from collections.abc import Callable
from datetime import datetime

from .._errors import ConditionFailedError, InvalidRequestError
from .._state import Access
from .._types import Data, Duration, GuardedValue
from .._wire import Json, Request, Response, expiry_of, path_of, to_bytes, value_of
from .cluster import Cluster, backoff, deadline_after
from .system import sleep


def guarded_request(
    method: str, key: Data, db: int, if_version: int | None = None, **query: object
) -> Request:
    request = Request(method, path_of("guarded", key), {"db": db, **query}, missing_ok=method == "GET")
    if if_version is not None:
        request.headers = {"If-Match": f'"{if_version}"'} if if_version else {"If-None-Match": "*"}
    return request


def guarded_value(response: Response) -> GuardedValue:
    if response.status == 404:
        return GuardedValue(None, 0)
    return GuardedValue(response.body, response.version, expiry_of(response))


def guarded_value_in_batch(result: Json) -> GuardedValue:
    if "values" not in result:
        return GuardedValue(None, 0)
    [found] = result["values"]
    expires = datetime.fromisoformat(found["expires"]) if "expires" in found else None
    return GuardedValue(value_of(found), int(result["version"]), expires)


class Guarded:
    """A linearizable key. Its writes are not retried once they may be stored."""

    def __init__(self, cluster: Cluster, key: Data, db: int) -> None:
        self._cluster = cluster
        self._key = to_bytes(key)
        self._db = db
        self._name = (db, self._key)  # for the order of calls

    def get(self, *, timeout: Duration | None = None) -> GuardedValue:
        return guarded_value(self._call("read", guarded_request("GET", self._key, self._db, timeout=timeout)))

    def wait_for(
        self,
        condition: Callable[[GuardedValue], object],
        *,
        wait: Duration | None = None,
        timeout: Duration | None = None,
    ) -> GuardedValue | None:
        """Returns the key's state as soon as it meets a condition, or None when `wait` is over."""
        request = guarded_request("GET", self._key, self._db, timeout=timeout)
        self._cluster.await_writes([self._name], request.query)
        return self._cluster.poll(request, guarded_value, condition, deadline_after(wait))

    def put(
        self,
        value: Data,
        *,
        if_version: int | None = None,
        ttl: Duration | None = None,
        expires: datetime | None = None,
        timeout: Duration | None = None,
    ) -> int:
        """Returns the new version. `if_version=0` requires that the key is missing."""
        request = guarded_request(
            "PUT", self._key, self._db, if_version, ttl=ttl, expires=expires, timeout=timeout
        )
        request.body = to_bytes(value)
        return (self._call("write", request)).version

    def delete(
        self, *, if_version: int | None = None, if_exists: bool = False, timeout: Duration | None = None
    ) -> None:
        request = guarded_request("DELETE", self._key, self._db, if_version, timeout=timeout)
        if if_exists:
            request.headers.setdefault("If-Match", "*")  # a version is the stricter condition
        self._call("write", request)

    def add(
        self,
        amount: int = 1,
        *,
        if_exists: bool = False,
        ttl: Duration | None = None,
        expires: datetime | None = None,
        timeout: Duration | None = None,
    ) -> int:
        """Adds to an integer, which begins at 0, and returns the sum. By default the key keeps its TTL."""
        request = guarded_request("POST", self._key, self._db, ttl=ttl, expires=expires, timeout=timeout)
        request.body = json.dumps({"add": amount}).encode()
        if if_exists:
            request.headers["If-Match"] = "*"
        return int((self._call("increment", request)).json()["value"])

    def touch(self, ttl: Duration | None, *, timeout: Duration | None = None) -> None:
        """Sets the TTL, or removes it with None. Raises NotFoundError for a missing key."""
        method = "DELETE" if ttl is None else "PUT"
        query = {"db": self._db, "ttl": ttl, "timeout": timeout}
        self._call("write", Request(method, path_of("ttl", self._key), query))

    def update(
        self,
        change: Callable[[bytes | None], Data],
        *,
        ttl: Duration | None = None,
        keep_ttl: bool = True,
        timeout: Duration | None = None,
    ) -> int:
        """Stores `change(value)`. If another write comes first, it starts again, until the timeout.

        The key keeps its expiry, unless `ttl` sets it or `keep_ttl=False` removes it.
        """
        deadline = deadline_after(timeout or self._cluster.timeout)
        conflicts = 0
        refused = None
        while True:
            old = self.get(timeout=timeout)
            new = change(old.value)
            kept = old.expires if keep_ttl and ttl is None else None
            try:
                return self.put(new, if_version=old.version, ttl=ttl, expires=kept, timeout=timeout)
            except InvalidRequestError:
                if kept in (None, refused):
                    raise
                refused = kept  # it may have passed since the read
            except ConditionFailedError:
                if time.monotonic() > deadline:
                    raise
            sleep(backoff(conflicts) / 4)
            conflicts += 1

    def _call(self, access: Access, request: Request) -> Response:
        request.repeatable = access == "read"
        return self._cluster.call_in_order(self._name, access, request)
