"""Keeps the earlier writes of a key from coming back after a delete or overwrite, without IO.

Each attempt of a write has a number, by which a retry cancels the earlier ones, and a time after which no
node begins it. The client remembers the receipt of each successful write and the ID of each failed one, and
sends them with the next write of the key. Times are in seconds, and monotonic unless a comment says more.
"""

import math
import secrets
import threading
import time
from typing import NamedTuple

from ._errors import DynamoError
from ._local import Local
from ._types import Name

# The limits of the nodes.
MAX_NUMBER = 255
MAX_RECEIPTS = 32

GENERATION_KEYS = 10_000
GENERATION_BYTES = 2 << 20  # of keys and receipts
BEGIN_WITHIN = 1  # short, because the retry after a broken connection waits this long
CLOCK_MARGIN = 0.01  # for the rounding of clocks and timers
READING_LIFETIME = 60  # after this time, two clocks may have drifted apart

# After these errors, a node may still begin the attempt. After a timeout, it is too late for that.
UNANSWERED = ("network", "http", "stopped")


class NodeClock:
    """Estimates the clock of one node from its answers. The estimate lags, which is the safe side."""

    def __init__(self) -> None:
        self.round_trip = 0.0  # of the latest write
        self._offset = math.inf  # the node's Unix time minus our monotonic time
        self._read_at = -math.inf

    def read(self, milliseconds: int) -> None:
        now = time.monotonic()
        self._offset = milliseconds / 1000 - now
        self._read_at = now

    def now(self) -> float:
        """Returns the node's Unix time."""
        now = time.monotonic()
        if now - self._read_at > READING_LIFETIME:
            return min(now + self._offset, time.time())
        return now + self._offset


class Earlier(NamedTuple):
    """The earlier writes of one key."""

    receipts: tuple[str, ...] = ()  # and the IDs of failed writes; oldest first
    not_before: float = -math.inf  # until then, a node may still begin one of them


_NONE = Earlier()


class Memory:
    """The earlier writes of the keys that were written last. A full generation replaces the older one."""

    def __init__(self) -> None:
        self._mutex = Local(threading.Lock)  # guards all changes; `get` does not need it
        self._recent: dict[Name, Earlier] = {}
        self._older: dict[Name, Earlier] = {}
        self._bytes = 0  # in _recent

    def get(self, name: Name) -> Earlier:
        return self._recent.get(name) or self._older.get(name, _NONE)

    def add(self, name: Name, receipt: str | None, replaced: tuple[str, ...], not_before: float) -> None:
        """Replaces some receipts of a key. Those that concurrent writes have added stay."""
        with self._mutex.get():
            old = self.get(name)
            receipts: tuple[str, ...] = ()
            if old.receipts != replaced:
                receipts = tuple(other for other in old.receipts if other not in replaced)
            if receipt and receipt not in receipts:
                receipts = (*receipts, receipt)[-MAX_RECEIPTS:]
            new = Earlier(receipts, max(old.not_before, not_before))
            if name in self._recent:
                self._bytes -= sum(map(len, old.receipts))
            else:
                self._bytes += len(name[0] or b"") + len(name[1])
            self._bytes += sum(map(len, new.receipts))
            self._recent[name] = new
            if len(self._recent) >= GENERATION_KEYS or self._bytes >= GENERATION_BYTES:
                self._older = self._recent
                self._recent = {}
                self._bytes = 0


class Write:
    """One write of an ordinary key or row. The caller must call `end`, even if it is cancelled."""

    def __init__(self, memory: Memory, name: Name, own_id: str | None = None) -> None:
        self.id = own_id or secrets.token_hex(16)
        # The application can use its own ID in several calls, whose attempts nobody can put in order.
        self.number = 0 if own_id else 1
        self.receipts: tuple[str, ...] = ()  # the same in all attempts
        self.not_before = -math.inf  # for the next attempt
        self.open_until: float | None = None  # when the attempt in flight can begin at the latest
        self._memory = memory
        self._name = name
        self._in_doubt = False  # an attempt had the outcome unknown, and none has succeeded

    def recall(self) -> None:
        """Looks up the earlier writes of the key, before the first attempt."""
        self.receipts, self.not_before = self._memory.get(self._name)

    def succeed(self, receipt: str | None) -> None:
        self.open_until = None
        self._in_doubt = False
        if receipt:  # nodes of release 0.9 give none
            self._memory.add(self._name, receipt, self.receipts, -math.inf)

    def fail(self, error: DynamoError) -> None:
        """Notes the error of the attempt in flight."""
        if error.may_be_stored and self.open_until is not None:
            self._in_doubt = True
            if self.number:
                self.number += 1
            if error.code in UNANSWERED:
                self.not_before = self.open_until
        self.open_until = None

    def end(self) -> None:
        """Lets the next write of the key cancel this one, if it has failed and may be stored."""
        if self._in_doubt or self.open_until is not None:
            not_before = self.not_before if self.open_until is None else self.open_until
            self._memory.add(self._name, self.id if self.number else None, (), not_before)


class Attempts:
    """The attempts of one request, which has a single write or the pending writes of a batch."""

    def __init__(self, writes: list[Write], *, is_batch: bool) -> None:
        self.writes = writes
        self.node_is_old = False  # the latest answer is that of a node of release 0.9
        self._is_batch = is_batch
        self._round_trip = 0.0  # of the latest attempt that got an answer
        # These describe the latest attempt.
        self._began = 0.0
        self._open_until = 0.0
        self._begin_by = math.inf  # Unix time
        self._clock_was_behind = False

    def recall(self) -> None:
        """Looks up the earlier writes. A batch has done that already, because its body has the receipts."""
        if not self._is_batch:
            self.writes[0].recall()

    def pause(self) -> float:
        """Returns how long the next attempt must wait. Otherwise an unanswered one could replace it."""
        return max(write.not_before for write in self.writes) - time.monotonic()

    def are_used_up(self) -> bool:
        return any(write.number > MAX_NUMBER for write in self.writes)

    def begin(self, clock: NodeClock, node_timeout: float, extra_time: float) -> dict[str, str | None]:
        """Returns the headers of the next attempt."""
        # On a slow link, the estimate of the clock and the request are both late.
        delay = 2 * max(self._round_trip, clock.round_trip)
        window = min(node_timeout, BEGIN_WITHIN + extra_time + delay)
        self._begin_by = clock.now() + window
        self._began = time.monotonic()
        self._open_until = self._began + window + CLOCK_MARGIN
        self._clock_was_behind = False
        number = max(write.number for write in self.writes)
        for write in self.writes:
            write.number = number
        return {
            "Dynamo-Attempt": str(number),
            "Dynamo-Begin-By": str(int(self._begin_by * 1000)),
            "Dynamo-Receipts": None if self._is_batch else ",".join(self.writes[0].receipts),
        }

    def note_sending(self) -> None:
        for write in self.writes:
            write.open_until = self._open_until

    def note_answer(self, clock: NodeClock, reading: str) -> None:
        """Takes the header Dynamo-Clock of an answer."""
        self.node_is_old = not reading.isdecimal()
        if self.node_is_old:
            return
        clock.read(int(reading))
        self._round_trip = clock.round_trip = time.monotonic() - self._began
        node_time_at_sending = int(reading) / 1000 - self._round_trip  # or later
        self._clock_was_behind = node_time_at_sending > self._begin_by

    def fail(self, error: DynamoError) -> None:
        for write in self.writes:
            write.fail(error)

    def was_our_fault(self, error: DynamoError) -> bool:
        """Reports whether the node has refused the attempt because of our clock, which is now corrected."""
        return self._clock_was_behind and error.code == "timeout"
