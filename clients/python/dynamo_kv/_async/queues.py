"""The queues in which requests, and waiters for a lock, take turns."""

import threading
import time
from collections import OrderedDict
from weakref import WeakValueDictionary

from .order import Order
from .system import Event, sleep, wait

# A waiter of this client learns first that a lock is free. Regular pauses let other clients win it too.
YIELD_EVERY_SECONDS = 1
YIELD_SECONDS = 0.05


class Queue:
    """A semaphore that admits its waiters in the order of their arrival."""

    def __init__(self, places: int) -> None:
        self._mutex = threading.Lock()  # guards the fields below
        self._free = places
        self._waiters: OrderedDict[Event, None] = OrderedDict()

    async def enter(self, timeout: float) -> bool:
        """Reports whether the caller got a place in time. It must then call `leave`."""
        with self._mutex:
            if self._free:
                self._free -= 1
                return True
            turn = Event()
            self._waiters[turn] = None
        try:
            await wait(turn, timeout)
        except BaseException:
            if self._stop_waiting(turn):
                self.leave()
            raise
        return self._stop_waiting(turn)

    def leave(self) -> None:
        with self._mutex:
            if self._waiters:
                self._waiters.popitem(last=False)[0].set()
            else:
                self._free += 1

    def _stop_waiting(self, turn: Event) -> bool:
        """Removes a waiter, and reports whether it has got a place."""
        with self._mutex:
            self._waiters.pop(turn, None)
            return turn.is_set()


class LockQueue(Queue):
    """Lets one waiter at a time ask the cluster for a lock. This only saves requests; the cluster decides."""

    def __init__(self) -> None:
        super().__init__(1)
        self.failures = 0  # of acquisitions
        self._yielded = time.monotonic()

    async def enter(self, timeout: float) -> bool:
        """After a failure, no waiter gets the turn. In an outage they would time out one after another."""
        failures = self.failures
        has_turn = await super().enter(timeout)
        if has_turn and self.failures != failures:
            self.leave()
            return False
        return has_turn

    async def yield_to_other_clients(self) -> None:
        if time.monotonic() - self._yielded > YIELD_EVERY_SECONDS:
            await sleep(YIELD_SECONDS)
            self._yielded = time.monotonic()


class Queues:
    """All queues of a client."""

    def __init__(self, max_in_flight: int) -> None:
        # Held locks have their own queue, so that a flood of requests does not delay their renewals.
        self.in_flight = {"requests": Queue(max_in_flight), "locks": Queue(max_in_flight)}
        self.order = Order()
        self._mutex = threading.Lock()  # guards _locks
        self._locks: WeakValueDictionary[tuple[int, bytes], LockQueue] = WeakValueDictionary()

    def of_lock(self, db: int, key: bytes) -> LockQueue:
        with self._mutex:
            return self._locks.setdefault((db, key), LockQueue())
