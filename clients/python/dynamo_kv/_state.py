"""What both clients remember of sessions and batches, without IO."""

import json
import threading
from collections import OrderedDict
from collections.abc import Iterator
from typing import Literal

from ._attempts import Attempts, Write
from ._errors import DynamoError, UnavailableError, error_of
from ._local import Local
from ._types import Name
from ._wire import Json, Request, Response

SESSION_KEYS = 2000  # about as many as a session of the Go client has
BATCH_REQUESTS = 250  # nodes allow 1,000; smaller batches are retried sooner
BATCH_BYTES = 4 << 20  # nodes allow 16 MiB
SECONDS_PER_REQUEST = 0.005  # of a batch, added to its time limit

Access = Literal["read", "write", "increment"]  # an increment is a write that waits for no other increment


class Seen:
    """The latest contexts of the keys that a session has used most recently."""

    def __init__(self, size: int) -> None:
        self._size = size
        self._mutex = Local(threading.Lock)
        self._contexts: OrderedDict[Name, str] = OrderedDict()

    def get(self, name: Name) -> str | None:
        return self._contexts.get(name)

    def wrote(self, name: Name, context: str | None) -> None:
        if self._size == 0:  # not a session
            return
        with self._mutex.get():
            self._store(name, context)

    def read(self, name: Name, sent: str | None, context: str | None) -> None:
        """Stores the context of a read, unless the read may have missed a write of the session."""
        with self._mutex.get():
            if self.get(name) == sent:
                self._store(name, context)

    def _store(self, name: Name, context: str | None) -> None:
        if context:
            self._contexts[name] = context
            self._contexts.move_to_end(name)
        if len(self._contexts) > self._size:
            self._contexts.popitem(last=False)


class Batch:
    """The items of one HTTP request. Each retry has only the items that have failed temporarily."""

    def __init__(self, path: str, query: Json, items: list[Json], writes: list[Write]) -> None:
        """`writes` has one element for each item, or none if the items are gets."""
        self.results: list[Json | DynamoError] = [{} for _ in items]
        self.request = Request("POST", path, query, accept=self._accept)
        self.request.extra_time = len(items) * SECONDS_PER_REQUEST
        self._items = items
        self._writes = writes
        if writes:
            self.request.attempts = Attempts(writes, is_batch=True)
            for item, write in zip(items, writes, strict=True):
                write.recall()
                item["idempotency_key"] = write.id
                if write.receipts:
                    item["receipts"] = write.receipts
        self._uncertain: set[int] = set()  # items that had the outcome unknown
        self._prepare(list(range(len(items))))

    def _prepare(self, pending: list[int]) -> None:
        self._pending = pending
        self.request.body = json.dumps({"requests": [self._items[i] for i in pending]}).encode()
        if self.request.attempts:
            self.request.attempts.writes = [self._writes[i] for i in pending]

    def drop_receipts(self) -> bool:
        """Removes the receipts after a refusal, if a node of release 0.9 may have refused just them."""
        attempts = self.request.attempts
        if not (attempts and attempts.node_is_old and any(write.receipts for write in attempts.writes)):
            return False
        for i in self._pending:
            self._items[i].pop("receipts", None)
            self._writes[i].receipts = ()
        self._prepare(self._pending)
        return True

    def _accept(self, response: Response) -> None:
        temporary: dict[int, DynamoError] = {}
        for i, result in zip(self._pending, response.json()["results"], strict=True):
            if "error" not in result or result["error"]["code"] == "not_found":
                self.results[i] = result
                if self._writes:
                    self._writes[i].succeed(result.get("receipt"))
                continue
            error = error_of(result["error"])
            if self._writes:
                self._writes[i].fail(error)
            self._note(i, error)
            if isinstance(error, UnavailableError) and not error.fallbacks_only:
                temporary[i] = error
        self._prepare(list(temporary))
        for error in temporary.values():
            raise UnavailableError(error.args[0], error.code)

    def _note(self, i: int, error: DynamoError) -> None:
        if error.may_be_stored or self.request.may_be_stored:
            self._uncertain.add(i)
        error.may_be_stored = i in self._uncertain and self._items[i]["op"] != "get"
        self.results[i] = error

    def fail(self, error: DynamoError) -> None:
        """Gives an error to all items that have no final result."""
        for i in self._pending:
            self._note(i, type(error)(error.args[0], error.code))


def split(items: list[Json]) -> Iterator[list[Json]]:
    """Divides items among HTTP requests."""
    part: list[Json] = []
    total = 0
    for item in items:
        size = sum(len(value) for value in item.values() if isinstance(value, str))
        full = len(part) == BATCH_REQUESTS or total + size > BATCH_BYTES
        if part and full:
            yield part
            part, total = [], 0
        part.append(item)
        total += size
    if part:
        yield part
