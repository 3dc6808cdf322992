"""The client, and the operations on values and rows."""

import copy
import random
import secrets
from collections.abc import AsyncGenerator, Callable, Iterable, Mapping
from ssl import SSLContext
from typing import Self, TypeVar, Unpack

from .._errors import BatchError, DynamoError
from .._state import SESSION_KEYS, Batch, Name, Seen, split
from .._types import Data, Duration, Event, Options, Result, Row, WriteOptions
from .._wire import (
    Json,
    Request,
    name_of,
    parameter,
    path_of,
    result_of,
    row_of,
    seconds,
    siblings_of,
    to_base64,
    to_bytes,
)
from .cluster import Cluster
from .guarded import Guarded, Lock
from .http import Node
from .typed import Counter, Expiry, Map, Set

Key = TypeVar("Key", bound=Data)

LIST_SECONDS = 30  # for a page of keys, as in the HTTP API


class Store:
    """The operations that ordinary keys and the rows of a collection share."""

    def __init__(self, cluster: Cluster, seen: Seen, collection: bytes | None) -> None:
        self._cluster = cluster
        self._seen = seen
        self._collection = collection

    async def get(self, key: Data, *, seen: str | None = None, **options: Unpack[Options]) -> Result:
        """Reads a key. With a context in `seen`, the result is at least that recent."""
        seen = seen or self._seen.get(self._name(key))
        request = self._request("GET", key, options)
        request.headers["Dynamo-Seen"] = seen
        result = result_of(await self._cluster.call(request))
        self._seen.read(self._name(key), seen, result.context)
        return result

    async def put(
        self,
        key: Data,
        value: Data,
        *,
        context: str | None = None,
        overwrite: bool = False,
        idempotency_key: str | None = None,
        **options: Unpack[WriteOptions],
    ) -> str | None:
        """Stores a value, and returns its context. Without `context` or `overwrite`, it adds a sibling."""
        request = self._request("PUT", key, {**options, "overwrite": overwrite or None})
        request.body = to_bytes(value)
        return await self._write(key, request, context, idempotency_key)

    async def delete(
        self,
        key: Data,
        *,
        context: str | None = None,
        idempotency_key: str | None = None,
        **options: Unpack[Options],
    ) -> str | None:
        """Deletes the values that `context` covers. Without a context, it deletes all values."""
        request = self._request("DELETE", key, {**options, "overwrite": None if context else True})
        return await self._write(key, request, context, idempotency_key)

    async def update(
        self, key: Data, change: Callable[[list[bytes]], Data], **options: Unpack[WriteOptions]
    ) -> str | None:
        """Replaces the siblings with `change(siblings)`. A concurrent write stays as a sibling."""
        quorum: Json = {name: value for name, value in options.items() if name in ("r", "quorum")}
        old = await self.get(key, **quorum)
        return await self.put(key, change(old.siblings), context=old.context, **options)

    async def get_many(self, keys: Iterable[Key], **options: Unpack[Options]) -> dict[Key, Result]:
        """Reads any number of keys in batches. It raises the error of the first key that fails."""
        items = {key: {"op": "get", "seen": self._seen.get(self._name(key))} for key in _several(keys)}
        results = {}
        for key, found in (await self._batch(items, {**options})).items():
            if not isinstance(found, DynamoError):
                results[key] = Result(siblings_of(found.get("values", [])), found.get("context"))
                self._seen.read(self._name(key), items[key]["seen"], found.get("context"))
            elif found.code == "too_large":  # the response was full
                results[key] = await self.get(key, **options)
            else:
                raise found
        return results

    async def put_many(
        self, values: Mapping[Key, Data], *, overwrite: bool = False, **options: Unpack[WriteOptions]
    ) -> None:
        """Stores any number of values in batches. This is no transaction; see BatchError."""
        query: Json = {**options}
        shared: Json = {"op": "put", "overwrite": overwrite}
        for name in "ttl", "expires":
            if (when := query.pop(name, None)) is not None:
                shared[name] = parameter(name, when)
        await self._write_many(
            {k: {**shared, "value_base64": to_base64(v)} for k, v in values.items()}, query
        )

    async def delete_many(self, keys: Iterable[Data], **options: Unpack[Options]) -> None:
        """Deletes any number of keys in batches. This is no transaction; see BatchError."""
        await self._write_many(
            {key: {"op": "delete", "overwrite": True} for key in _several(keys)}, {**options}
        )

    def counter(self, key: Data) -> Counter:
        return Counter(self._cluster, *self._locate(key))

    def set(self, key: Data) -> Set:
        return Set(self._cluster, *self._locate(key))

    def map(self, key: Data) -> Map:
        return Map(self._cluster, *self._locate(key))

    def expiry(self, key: Data) -> Expiry:
        return Expiry(self._cluster, *self._locate(key))

    def _name(self, key: Data) -> Name:
        return self._collection, to_bytes(key)

    def _locate(self, key: Data) -> tuple[Data, Data | None]:
        """Returns the name in the path, and the parameter row."""
        return (key, None) if self._collection is None else (self._collection, to_bytes(key))

    def _request(self, method: str, key: Data, options: Mapping[str, object]) -> Request:
        name, row = self._locate(key)
        path = path_of("kv" if row is None else "rows", name)
        return Request(method, path, {**options, "row": row}, missing_ok=method == "GET")

    async def _write(
        self, key: Data, request: Request, context: str | None, write_id: str | None
    ) -> str | None:
        request.headers = {"Dynamo-Context": context, "Idempotency-Key": write_id or secrets.token_hex(16)}
        response = await self._cluster.call(request)
        self._seen.wrote(self._name(key), response.context)
        return response.context

    async def _write_many(self, items: Mapping[Data, Json], query: Json) -> None:
        for item in items.values():
            item["idempotency_key"] = secrets.token_hex(16)
        errors = {}
        for key, result in (await self._batch(items, query)).items():
            if isinstance(result, DynamoError):
                errors[key] = result
            else:
                self._seen.wrote(self._name(key), result.get("context"))
        if errors:
            first = next(iter(errors.values()))
            message = f"{len(errors)} of {len(items)} writes have failed; the first: {first.args[0]}"
            error = BatchError(
                message, first.code, may_be_stored=any(e.may_be_stored for e in errors.values())
            )
            error.errors = errors
            raise error

    async def _batch(self, items: Mapping[Key, Json], query: Json) -> dict[Key, Json | DynamoError]:
        path = "/v1/batch" if self._collection is None else path_of("rows", self._collection)
        field = "key_base64" if self._collection is None else "row_base64"
        results: list[Json | DynamoError] = []
        failure = None  # after a failure, the remaining parts are not sent
        for part in split([{**item, field: to_base64(key)} for key, item in items.items()]):
            batch = Batch(path, query, part)
            try:
                if not failure:
                    await self._cluster.call(batch.request)
            except DynamoError as error:
                failure = error
            if failure:
                batch.fail(failure)
            results += batch.results
        return dict(zip(items, results, strict=True))


def _several(keys: Iterable[Key]) -> Iterable[Key]:
    if isinstance(keys, str):  # each character would be a key
        raise TypeError("keys is a single string; pass a list of keys")
    return keys


class Collection(Store):
    """Rows in the order of their keys."""

    _collection: bytes

    async def range(
        self,
        *,
        prefix: Data | None = None,
        start: Data | None = None,
        stop: Data | None = None,
        reverse: bool = False,
        limit: int | None = None,
        **options: Unpack[Options],
    ) -> AsyncGenerator[Row, None]:
        """Yields the rows with a prefix, or from `start` up to but not including `stop`."""
        query = {**options, "prefix": prefix, "from": start, "to": stop, "reverse": reverse or None}
        request = Request("GET", path_of("rows", self._collection), query, extra_time=1)
        async for row in self._cluster.pages(request, "rows", limit):
            yield row_of(row)

    def watch(
        self,
        *,
        prefix: Data | None = None,
        cursor: str | None = None,
        quorum: str | None = None,
        r: int | None = None,
    ) -> AsyncGenerator[Event, None]:
        """Yields all rows and then their changes. After a failure, it resumes at another node."""
        query = {"prefix": prefix or None, "cursor": cursor, "quorum": quorum, "r": r}
        return self._cluster.watch(Request("GET", path_of("watch", self._collection), query))


class Client(Store):
    """A client for a cluster. It connects with its first request. Share it across your program.

    `timeout` limits a request with all its retries. After `attempt_timeout` without an answer, the client
    asks the next node. With `shuffle=False`, it tries the addresses in the given order.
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
    ) -> None:
        listed = addresses.split(",") if isinstance(addresses, str) else addresses
        nodes = [Node(address.strip(), tls) for address in listed]
        if not nodes:
            raise ValueError("the client needs at least one address")
        if seconds(timeout) <= 0 or seconds(attempt_timeout) < 1:
            # A node refuses the writes that have waited for it only if it was frozen for a second.
            raise ValueError("timeout must be above 0, and attempt_timeout at least 1 second")
        if (user is None) != (secret is None):
            raise ValueError("pass both user and secret, or neither")
        if secret and not all(node.is_private() for node in nodes):
            raise ValueError("a secret is sent to other machines only with TLS; pass tls, or use https://")
        if shuffle:
            random.shuffle(nodes)
        authorization = "Basic " + to_base64(f"{user}:{secret}") if user else None
        super().__init__(
            Cluster(nodes, authorization, seconds(timeout), seconds(attempt_timeout)), Seen(0), None
        )

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *error: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Closes the idle connections. End your watches and release your locks first."""
        for node in self._cluster.nodes:
            node.disconnect()

    def session(self) -> Self:
        """Returns a client with the same connections, whose gets see its own latest put or delete."""
        session = copy.copy(self)
        session._seen = Seen(SESSION_KEYS)
        return session

    def collection(self, name: Data) -> Collection:
        return Collection(self._cluster, self._seen, to_bytes(name))

    def guarded(self, key: Data, *, db: int = 1) -> Guarded:
        return Guarded(self._cluster, key, db)

    def lock(self, key: Data, *, ttl: Duration = 15, wait: Duration | None = None, db: int = 1) -> Lock:
        """Returns a lock, which a `with` statement acquires. `wait` limits the wait for another holder."""
        return Lock(self._cluster, key, db, ttl, wait)

    async def keys(self, prefix: Data = "", **options: Unpack[Options]) -> AsyncGenerator[str, None]:
        """Yields the ordinary keys that have a prefix, in no order."""
        request = Request("GET", "/v1/keys", {**options, "prefix": prefix or None}, extra_time=LIST_SECONDS)
        async for entry in self._cluster.pages(request, "keys"):
            yield name_of(entry, "key")
