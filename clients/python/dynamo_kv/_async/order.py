"""Keeps the order of the calls for one key. _sync/order.py has the same names for threads."""

import asyncio
import math
import time
from collections.abc import Hashable, Sequence
from dataclasses import dataclass

from .._errors import UnavailableError
from .._state import Access


@dataclass(slots=True)
class _Writes:
    """The writes of one key."""

    all: asyncio.Future[None]  # is done when all of them have ended
    before_increments: asyncio.Future[None] | None = None  # the same, up to the latest that is no increment
    open: int = 0  # the number of those that have not ended


class Order:
    """The keys that have open writes."""

    def __init__(self) -> None:
        self.writes: dict[Hashable, _Writes] = {}


class Turn:
    """The place of a call behind the earlier writes of its keys. A write must call `end`."""

    def __init__(self, order: Order, names: Sequence[Hashable], access: Access) -> None:
        self._writes = order.writes
        self._names = names
        self._earlier = []
        for name in names:
            if writes := self._writes.get(name):
                ended = writes.before_increments if access == "increment" else writes.all
                if ended and not ended.done():
                    self._earlier.append(ended)
        self._ended = None if access == "read" else self._begin_write(access)

    async def wait(self, timeout: float) -> float:
        """Waits for the earlier writes. Returns the deadline of the call, or infinity if there were none."""
        if not self._earlier:
            return math.inf
        deadline = time.monotonic() + timeout
        _, pending = await asyncio.wait(self._earlier, timeout=None if timeout == math.inf else timeout)
        if pending:
            raise UnavailableError("timed out behind earlier writes of the key; nothing was sent", "timeout")
        return deadline

    def end(self) -> None:
        if self._ended is None:
            return
        self._ended.set_result(None)
        for name in self._names:
            writes = self._writes[name]
            writes.open -= 1
            if writes.open == 0:
                del self._writes[name]

    def _begin_write(self, access: Access) -> asyncio.Future[None]:
        ended: asyncio.Future[None] = asyncio.Future()
        for name in self._names:
            if writes := self._writes.get(name):
                # A write that gives up its wait ends before the earlier ones. Later calls must wait for both.
                writes.all = _both(writes.all, ended)
            else:
                writes = self._writes[name] = _Writes(ended)
            writes.open += 1
            if access != "increment":
                writes.before_increments = writes.all
        return ended


def _both(first: asyncio.Future[None], second: asyncio.Future[None]) -> asyncio.Future[None]:
    """Is like asyncio.gather, whose result would keep the whole chain of a busy key in memory."""
    both: asyncio.Future[None] = asyncio.Future()
    first.add_done_callback(lambda _: second.add_done_callback(lambda _: both.set_result(None)))
    return both
