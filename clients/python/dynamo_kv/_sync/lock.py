# Code generated from _async/lock.py by `make clients-fmt`. DO NOT EDIT.
"""Locks that renew themselves."""

import time
from contextlib import suppress
from functools import partial
from typing import Self

from .._errors import DynamoError, LockedError, LockLostError, UnavailableError
from .._local import Local
from .._types import Data, Duration
from .._wire import seconds
from .cluster import Cluster, backoff, deadline_after
from .lease import LOST_AFTER, RENEW_AFTER, Lease
from .queues import Queue
from .system import Event, Interruption, caller, start, wait


class _State:
    """What one process knows of a lock object. Only the caller that has entered `users` sets the fields."""

    def __init__(self) -> None:
        self.users = Queue(1)
        self.lost = Event()
        self.lease: Lease | None = None
        self.holder: object = None  # the thread or task


class Lock:
    """A lock that renews itself. Threads or tasks that share the object take turns. It is not reentrant.

    `token` is the fencing token. A forked process does not hold the locks of its parent.
    """

    def __init__(self, cluster: Cluster, key: Data, db: int, ttl: Duration, timeout: Duration | None) -> None:
        if seconds(ttl) < 1:
            raise ValueError(f"the ttl of a lock is {ttl}; it must be at least 1 second")
        self.token = 0
        self._key = key
        self._timeout = timeout
        self._new_lease = partial(Lease, cluster, key, db, seconds(ttl))
        self._state = Local(_State)

    @property
    def lost(self) -> Event:
        """Is set when the holder must stop its work."""
        return self._state.get().lost

    def __enter__(self) -> Self:
        return self.acquire()

    def __exit__(self, kind: object, error: object, traceback: object) -> None:
        try:
            self.release()
        except DynamoError:
            if error is None:
                raise

    def acquire(self) -> Self:
        """Waits for the lock, or raises LockedError when the time to wait is over."""
        state = self._state.get()
        if state.lease and state.holder is caller():
            raise RuntimeError("this lock is already acquired")
        deadline = deadline_after(self._timeout)
        lease = self._new_lease()
        if not state.users.enter(deadline - time.monotonic()):
            raise LockedError(f"another thread or task uses the lock {self._key!r}", "locked")
        try:
            if not lease.acquire(deadline):
                raise LockedError(f"another client holds the lock {self._key!r}", "locked")
        except Exception, Interruption:
            state.users.leave()
            lease.abandon()
            raise
        self.token = lease.version
        state.lost.clear()
        state.holder = caller()
        state.lease = lease
        start(partial(self._renew, lease))
        return self

    def check(self) -> None:
        """Raises LockLostError unless the lock is held. Unlike `lost`, it is right even after a pause."""
        lease = self._state.get().lease
        if lease and lease.until(LOST_AFTER) <= 0:
            self.lost.set()
        if self.lost.is_set() or not lease:
            raise LockLostError(f"the lock {self._key!r} is not held any more", "lock_lost")

    def release(self) -> None:
        """Releases the lock, but never that of another holder. Raises LockLostError if it was lost."""
        state = self._state.get()
        with suppress(LockLostError):
            self.check()
        lease, state.lease = state.lease, None
        if not lease:
            return
        try:
            self._delete(lease)
            if self.lost.is_set():
                self.check()
        finally:
            lease.pass_turn()
            state.users.leave()

    def _delete(self, lease: Lease) -> None:
        lease.ended.set()
        try:
            if not lease.write("DELETE"):
                self.lost.set()
        except DynamoError:
            if not self.lost.is_set():
                raise
        except Interruption:
            lease.abandon()
            raise

    def _renew(self, lease: Lease) -> None:
        try:
            while not wait(lease.ended, max(lease.until(RENEW_AFTER), backoff(1))):
                left = lease.until(LOST_AFTER)
                with suppress(UnavailableError):
                    if left <= 0 or self.lost.is_set() or not lease.write("PUT", time.monotonic() + left):
                        break
        except DynamoError:
            pass  # a refusal, which a retry would not change
        except Interruption:
            lease.pass_turn()  # the lock will expire
            raise
        if not lease.ended.is_set():
            self.lost.set()
            lease.pass_turn()
