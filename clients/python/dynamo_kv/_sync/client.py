# Code generated from _async/client.py by `make clients-fmt`. DO NOT EDIT.
"""The client."""

import copy
import random
from collections.abc import Callable, Generator, Iterable, Mapping
from ssl import SSLContext
from typing import Self, Unpack

from .._errors import DynamoError, InvalidRequestError
from .._state import SESSION_KEYS, Seen
from .._types import (
    Data,
    Duration,
    GuardedValue,
    Options,
    RequestReport,
)
from .._wire import (
    Json,
    Request,
    name_of,
    query_of,
    seconds,
    snapshot,
    to_base64,
    to_bytes,
)
from .cluster import Cluster
from .collection import Collection
from .guarded import Guarded, guarded_value_in_batch
from .http import Node
from .lock import Lock
from .store import Store, several

LIST_SECONDS = 30  # for a page of keys, as in the HTTP API


class Client(Store):
    """A client for a cluster. It connects with its first request. Share it across your program.

    `timeout` limits a request with all its retries. After `attempt_timeout` without an answer, the client
    asks the next node. With `shuffle=False`, it tries the addresses in the given order. Requests beyond
    `max_in_flight` wait for their turn. `on_request` is called after each HTTP request.
    """

    def __init__(
        self,
        addresses: str | Iterable[str],
        *,
        user: str | None = None,
        secret: str | None = None,
        tls: SSLContext | None = None,
        timeout: Duration = 5,
        attempt_timeout: Duration = 1.5,
        shuffle: bool = True,
        max_in_flight: int = 32,
        on_request: Callable[[RequestReport], object] | None = None,
    ) -> None:
        listed = addresses.split(",") if isinstance(addresses, str) else addresses
        nodes = [Node(address.strip(), tls) for address in listed]
        if not nodes:
            raise ValueError("the client needs at least one address")
        if seconds(timeout) <= 0 or seconds(attempt_timeout) < 1:
            # A node refuses the writes that have waited for it only if it was frozen for a second.
            raise ValueError("timeout must be above 0, and attempt_timeout at least 1 second")
        if not isinstance(max_in_flight, int) or max_in_flight < 1:
            raise ValueError(f"max_in_flight is {max_in_flight!r}; it must be an integer above 0")
        if (user is None) != (secret is None):
            raise ValueError("pass both user and secret, or neither")
        if secret and not all(node.is_private() for node in nodes):
            raise ValueError("a secret is sent to other machines only with TLS; pass tls, or use https://")
        if shuffle:
            random.shuffle(nodes)
        authorization = "Basic " + to_base64(f"{user}:{secret}") if user else None
        cluster = Cluster(
            nodes, authorization, seconds(timeout), seconds(attempt_timeout), max_in_flight, on_request
        )
        super().__init__(cluster, Seen(0), None)
        self._is_session = False

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *error: object) -> None:
        self.close()

    def close(self) -> None:
        """Ends all watches, and closes the idle connections. Closing a session ends no watch."""
        if not self._is_session:
            self._cluster.end_watches()
        for node in self._cluster.nodes:
            node.disconnect()

    def ping(self, *, guarded: bool = False, timeout: Duration | None = None) -> None:
        """Raises UnavailableError unless a node can serve all ordinary keys, or with `guarded` all keys."""
        query = {"available": "all" if guarded else "ordinary", "timeout": timeout}
        self._cluster.call(Request("GET", "/health", query))

    def session(self) -> Self:
        """Returns a client with the same connections, whose gets see its own latest put or delete."""
        session = copy.copy(self)
        session._seen = Seen(SESSION_KEYS)
        session._is_session = True
        return session

    def collection(self, name: Data) -> Collection:
        return Collection(self._cluster, self._seen, to_bytes(name))

    def guarded(self, key: Data, *, db: int = 1) -> Guarded:
        return Guarded(self._cluster, key, db)

    def get_many_guarded[Key: Data](
        self, keys: Iterable[Key], *, db: int = 1, timeout: Duration | None = None
    ) -> dict[Key, GuardedValue]:
        """Reads guarded keys in batches, each on its own. It raises the error of the first that fails."""
        items: dict[Key, Json] = {key: {"op": "get", "db": db} for key in several(keys)}
        query = {"timeout": timeout}
        deadline = self._cluster.await_writes([(db, to_bytes(key)) for key in items], query)
        results = {}
        for key, found in (self._batch(items, query, deadline)).items():
            if not isinstance(found, DynamoError):
                results[key] = guarded_value_in_batch(found)
            elif isinstance(found, InvalidRequestError):
                # The response was full, or the node is of release 0.10, whose batches have no guarded keys.
                results[key] = self.guarded(key, db=db).get(timeout=timeout)
            else:
                raise found
        return results

    def lock(self, key: Data, *, ttl: Duration = 15, wait: Duration | None = None, db: int = 1) -> Lock:
        """Returns a lock, which a `with` statement acquires. `wait` limits the wait for another holder."""
        return Lock(self._cluster, snapshot(key), db, ttl, wait)

    def keys(
        self, prefix: Data = "", *, confirm_deletes: bool = False, **options: Unpack[Options]
    ) -> Generator[str]:
        """Yields the ordinary keys that have a prefix, in no order.

        Pass `confirm_deletes` if you delete them. It completes earlier deletes that too few nodes store.
        """
        return self._names("keys", snapshot(prefix), options, confirm_deletes=confirm_deletes)

    def guarded_keys(
        self, prefix: Data = "", *, db: int = 1, timeout: Duration | None = None
    ) -> Generator[str]:
        """Yields the guarded keys that have a prefix, in no order."""
        return self._names("guarded", snapshot(prefix), {"db": db, "timeout": timeout})

    def collections(
        self, prefix: Data = "", *, confirm_deletes: bool = False, **options: Unpack[Options]
    ) -> Generator[str]:
        """Yields the names of the collections that have a prefix, in no order."""
        return self._names("collections", snapshot(prefix), options, confirm_deletes=confirm_deletes)

    def _names(
        self, route: str, prefix: Data, options: Mapping[str, object], *, confirm_deletes: bool = False
    ) -> Generator[str]:
        entries, name = ("collections", "name") if route == "collections" else ("keys", "key")
        query = query_of(options, {"prefix": prefix or None, "limit": None})
        headers = {"Dynamo-Confirm-Deletes": "default" if confirm_deletes else None}
        request = Request("GET", f"/v1/{route}", query, headers, extra_time=LIST_SECONDS)
        for page in self._cluster.pages(request):
            for entry in page.get(entries) or []:
                yield name_of(entry, name)
