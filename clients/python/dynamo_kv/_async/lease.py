"""The requests of one acquisition of a lock."""

import math
import secrets
import time
from contextlib import suppress

from .._errors import ConditionFailedError, DynamoError
from .._types import Data, GuardedValue
from .._wire import Request, Response, to_bytes
from .cluster import Cluster
from .guarded import guarded_request, guarded_value
from .queues import LockQueue, Queue
from .system import Event, clean_up, shield

# Shares of a lock's TTL. The first two are those of the Go client.
RENEW_AFTER = 1 / 3
LOST_AFTER = 4 / 5
ATTEMPT = 1 / 8  # several nodes can be asked before the lock is lost
ABANDON_SECONDS = 1  # how long a failed or cancelled caller waits for the removal of its value


class Lease:
    """The guarded key of a lock, as one holder knows it."""

    def __init__(self, cluster: Cluster, key: Data, db: int, ttl: float) -> None:
        self.version = 0  # of this holder's value; 0 if the key is not known to have it
        self.ended = Event()  # no further acquisition or renewal may begin
        self._cluster = cluster
        self._key = key
        self._db = db
        self._ttl = ttl
        self._holder = secrets.token_hex(16).encode()  # shows whether a write without an answer has won
        self._written = (0.0, 0.0)  # monotonic and wall time before the latest successful write
        self._unanswered = False  # the latest write may have taken effect
        self._writing = Queue(1)
        self._turn: list[LockQueue] = []  # the queue in which it has the turn; pop is atomic

    def until(self, share: float) -> float:
        """Returns the seconds until a share of the TTL is over."""
        # The monotonic clock stands still while the machine is suspended.
        age = max(time.monotonic() - self._written[0], time.time() - self._written[1])
        return self._ttl * share - age

    async def acquire(self, deadline: float) -> bool:
        """Waits for the lock. It asks the cluster at least once, even if its turn has not come."""
        queue = self._cluster.queues.get().of_lock(self._db, to_bytes(self._key))
        if await queue.enter(deadline - time.monotonic()):
            self._turn.append(queue)
            await queue.yield_to_other_clients()
        try:
            return await self._take_when_free(deadline)
        except DynamoError:
            queue.failures += 1
            raise

    async def _take_when_free(self, deadline: float) -> bool:
        while not await shield(self._take):  # an interrupted write could take effect after `abandon`
            if time.monotonic() >= deadline:
                return False
            request = guarded_request("GET", self._key, self._db)
            await self._cluster.poll(request, guarded_value, self._is_free, deadline)
        return True

    def pass_turn(self) -> None:
        """Lets the next waiter of this client ask for the lock."""
        with suppress(IndexError):
            self._turn.pop().leave()

    async def write(self, method: str, deadline: float = math.inf) -> bool:
        """Puts or deletes this holder's value. It returns False if the key has changed."""
        await self._writing.enter(math.inf)
        try:
            if method == "PUT" and self.ended.is_set():
                return False
            return await self._write(method, deadline)
        finally:
            self._writing.leave()

    async def abandon(self) -> None:
        """Removes the value that an interrupted or failed request may have left."""
        self.ended.set()
        try:
            if self.version or self._unanswered:
                await clean_up(self._remove, ABANDON_SECONDS)
        finally:
            self.pass_turn()

    async def _remove(self) -> None:
        await self._writing.enter(math.inf)
        try:
            with suppress(DynamoError):  # the TTL releases the lock
                if self._unanswered and not self.version:  # a read could overtake the write
                    await self._write("PUT", math.inf)
                if self.version:
                    await self._write("DELETE", math.inf)
        finally:
            self._writing.leave()

    def _is_free(self, found: GuardedValue) -> bool:
        return found.value in (None, self._holder)

    async def _take(self) -> bool:
        taken = await self.write("PUT")
        if taken and self.until(RENEW_AFTER) <= 0:  # a failover has used up much of the TTL
            return await self.write("PUT")
        return taken

    async def _write(self, method: str, deadline: float) -> bool:
        while method == "PUT" or self.version:
            request = guarded_request(method, self._key, self._db, self.version)
            if method == "PUT":
                request.query["ttl"] = self._ttl
                request.body = self._holder
            began = (time.monotonic(), time.time())
            self._unanswered = True
            try:
                response = await self._call(request, deadline)
            except DynamoError as error:
                self._unanswered = error.may_be_stored
                if not isinstance(error, ConditionFailedError):
                    raise
            else:
                self.version = response.version if method == "PUT" else 0
                self._written = began
                self._unanswered = False
                return True
            await self._read_version(deadline)  # an attempt without an answer may have won
            if not self.version:
                return method == "DELETE" and request.may_be_stored
        return False

    async def _read_version(self, deadline: float) -> None:
        found = guarded_value(await self._call(guarded_request("GET", self._key, self._db), deadline))
        self.version = found.version if found.value == self._holder else 0
        self._unanswered = False

    async def _call(self, request: Request, deadline: float) -> Response:
        # An acquisition is not hurried: its late copy could take the lock again after the release.
        if not self.version:
            return await self._cluster.call(request, deadline)
        request.queue = "locks"
        return await self._cluster.call(request, deadline, self._ttl * ATTEMPT)
