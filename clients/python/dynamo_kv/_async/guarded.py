"""Compare-and-set and locks."""

import math
import secrets
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Self

from .._errors import ConditionFailedError, DynamoError, LockedError, LockLostError, UnavailableError
from .._types import Data, Duration, GuardedValue
from .._wire import Request, Response, path_of, seconds, to_bytes
from .cluster import Cluster, backoff
from .system import Event, Task, sleep, wait

# Shares of a lock's TTL. The first two are those of the Go client.
RENEW_AFTER = 1 / 3
LOST_AFTER = 4 / 5
ATTEMPT = 1 / 8  # several nodes can be asked before the lock is lost
LONG_POLL_SECONDS = 2  # short, so that a waiter soon notices a frozen node


def _request(method: str, key: Data, db: int, if_version: int | None = None) -> Request:
    request = Request(method, path_of("guarded", key), {"db": db}, missing_ok=method == "GET")
    if if_version is not None:
        request.headers = {"If-Match": f'"{if_version}"'} if if_version else {"If-None-Match": "*"}
    return request


def _value_of(response: Response) -> GuardedValue:
    return GuardedValue(None, 0) if response.status == 404 else GuardedValue(response.body, response.version)


class Guarded:
    """A linearizable key. Its writes are not retried once they may be stored."""

    def __init__(self, cluster: Cluster, key: Data, db: int) -> None:
        self._cluster = cluster
        self._key = key
        self._db = db

    async def get(self) -> GuardedValue:
        return _value_of(await self._cluster.call(_request("GET", self._key, self._db)))

    async def put(self, value: Data, *, if_version: int | None = None, ttl: Duration | None = None) -> int:
        """Returns the new version. `if_version=0` requires that the key is missing."""
        request = _request("PUT", self._key, self._db, if_version)
        request.query["ttl"] = ttl
        request.body = to_bytes(value)
        request.repeatable = False
        return (await self._cluster.call(request)).version

    async def delete(self, *, if_version: int | None = None) -> None:
        request = _request("DELETE", self._key, self._db, if_version)
        request.repeatable = False
        await self._cluster.call(request)

    async def update(self, change: Callable[[bytes | None], Data], *, ttl: Duration | None = None) -> int:
        """Stores `change(value)`. If another write comes first, it starts again, until the timeout."""
        deadline = time.monotonic() + self._cluster.timeout
        conflicts = 0
        while True:
            old = await self.get()
            new = change(old.value)
            try:
                return await self.put(new, if_version=old.version, ttl=ttl)
            except ConditionFailedError:
                if time.monotonic() > deadline:
                    raise
            await sleep(backoff(conflicts) / 4)
            conflicts += 1


class Lock:
    """A lock that renews itself. It is not reentrant, and each thread or task needs its own object.

    `token` is the fencing token. The event `lost` is set when the holder must stop its work.
    """

    def __init__(self, cluster: Cluster, key: Data, db: int, ttl: Duration, timeout: Duration | None) -> None:
        if seconds(ttl) < 1:
            raise ValueError(f"the ttl of a lock is {ttl}; it must be at least 1 second")
        self.token = 0
        self.lost = Event()
        self._cluster = cluster
        self._key = key
        self._db = db
        self._ttl = seconds(ttl)
        self._timeout = math.inf if timeout is None else seconds(timeout)
        self._holder = b""  # unique, so that a read shows whether a write without an answer has won
        self._version = 0
        self._written = (0.0, 0.0)  # monotonic and wall time before the latest successful write
        self._stop = Event()
        self._renewer: Task | None = None

    async def __aenter__(self) -> Self:
        return await self.acquire()

    async def __aexit__(self, kind: object, error: object, traceback: object) -> None:
        try:
            await self.release()
        except DynamoError:
            if error is None:
                raise

    async def acquire(self) -> Self:
        """Waits for the lock, or raises LockedError when the time to wait is over."""
        if self._renewer:
            raise RuntimeError("this lock is already acquired")
        deadline = time.monotonic() + self._timeout
        self._holder = secrets.token_hex(16).encode()
        self._version = 0
        while other := await self._take():
            left = deadline - time.monotonic()
            if left <= 0:
                raise LockedError(f"another client holds the lock {self._key!r}", "locked")
            if other.version:
                await self._wait_while(other.version, min(left, LONG_POLL_SECONDS))
            self._version = 0
        self.token = self._version
        self.lost.clear()
        self._stop.clear()
        self._renewer = Task(self._renew)
        return self

    def check(self) -> None:
        """Raises LockLostError unless the lock is held. Unlike `lost`, it is right even after a pause."""
        if self._until(LOST_AFTER) <= 0:
            self.lost.set()
        if self.lost.is_set() or not self._renewer:
            raise LockLostError(f"the lock {self._key!r} is not held any more", "lock_lost")

    async def release(self) -> None:
        """Releases the lock, but never that of another holder. Raises LockLostError if it was lost."""
        if not self._renewer:
            return
        with suppress(LockLostError):
            self.check()
        was_lost = self.lost.is_set()
        renewer, self._renewer = self._renewer, None
        self._stop.set()
        await renewer.join()
        try:
            was_lost |= await self._write("DELETE", math.inf) is not None
        except UnavailableError:
            if not was_lost:
                raise
        if was_lost:
            self.lost.set()
            self.check()

    def _until(self, share: float) -> float:
        # The monotonic clock stands still while the machine is suspended.
        age = max(time.monotonic() - self._written[0], time.time() - self._written[1])
        return self._ttl * share - age

    async def _take(self) -> GuardedValue | None:
        other = await self._write("PUT", math.inf)
        if not other and self._until(RENEW_AFTER) <= 0:  # a failover has used up much of the TTL
            return await self._write("PUT", math.inf)
        return other

    async def _wait_while(self, version: int, limit: float) -> None:
        request = _request("GET", self._key, self._db)
        request.headers["If-None-Match"] = f'"{version}"'
        request.query["wait"] = limit
        request.extra_time = limit
        await self._cluster.call(request)

    async def _write(self, method: str, deadline: float) -> GuardedValue | None:
        """Puts or deletes the key at the known version. It returns what the key has if that fails."""

        async def call(request: Request) -> Response:
            # An acquisition is not hurried: its late copy could take the lock again after the release.
            attempt = self._ttl * ATTEMPT if self._version else math.inf
            return await self._cluster.call(request, deadline - time.monotonic(), attempt)

        while True:
            request = _request(method, self._key, self._db, self._version)
            if method == "PUT":
                request.query["ttl"] = self._ttl
                request.body = self._holder
            began = (time.monotonic(), time.time())
            with suppress(ConditionFailedError):
                self._version = (await call(request)).version
                self._written = began
                return None
            found = _value_of(await call(_request("GET", self._key, self._db)))
            if found.value != self._holder:
                deleted_earlier = method == "DELETE" and request.may_be_stored
                return None if deleted_earlier else found
            self._version = found.version  # an attempt without an answer has won

    async def _renew(self) -> None:
        while not await wait(self._stop, max(self._until(RENEW_AFTER), backoff(1))):
            try:
                self.check()
                if await self._write("PUT", time.monotonic() + self._until(LOST_AFTER)):
                    break
            except UnavailableError:
                continue
            except DynamoError:
                break
        if not self._stop.is_set():
            self.lost.set()
