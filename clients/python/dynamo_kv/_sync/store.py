# Code generated from _async/store.py by `make clients-fmt`. DO NOT EDIT.
"""The operations on values and rows."""

import math
from collections.abc import Callable, Iterable, Mapping
from datetime import datetime
from typing import Unpack

from .._attempts import Write
from .._errors import BatchError, DynamoError, InvalidRequestError, suppress_fallbacks_only
from .._state import Batch, Seen, split
from .._types import Data, Duration, Name, Options, Result, WriteOptions
from .._wire import (
    Json,
    Request,
    expiry_of,
    parameter,
    path_of,
    query_of,
    result_of,
    siblings_of,
    to_base64,
    to_bytes,
)
from .cluster import Cluster, deadline_after
from .typed import Counter, Expiry, Map, Set


class Store:
    """The operations that ordinary keys and the rows of a collection share."""

    def __init__(self, cluster: Cluster, seen: Seen, collection: bytes | None) -> None:
        self._cluster = cluster
        self._seen = seen
        self._collection = collection

    def get(self, key: Data, *, seen: str | None = None, **options: Unpack[Options]) -> Result:
        """Reads a key. With a context in `seen`, the result is at least that recent."""
        result, _ = self._read(key, seen, options)
        return result

    def _read(
        self, key: Data, seen: str | None, options: Mapping[str, object]
    ) -> tuple[Result, datetime | None]:
        """Returns the values of a key, and when it expires."""
        name = self._name(key)
        request = self._request("GET", key, options)
        deadline = self._cluster.await_writes([name], request.query)
        seen = seen or self._seen.get(name)  # after the wait, so that it covers those writes
        request.headers["Dynamo-Seen"] = seen
        response = self._cluster.call(request, deadline)
        result = result_of(response)
        self._seen.read(name, seen, result.context)
        return result, expiry_of(response)

    def wait_for(
        self,
        key: Data,
        condition: Callable[[Result], object],
        *,
        wait: Duration | None = None,
        **options: Unpack[Options],
    ) -> Result | None:
        """Returns the key's state as soon as it meets a condition, or None when `wait` is over."""
        request = self._request("GET", key, options)
        self._cluster.await_writes([self._name(key)], request.query)
        seen = self._seen.get(self._name(key))
        request.headers["Dynamo-Seen"] = seen
        result = self._cluster.poll(request, result_of, condition, deadline_after(wait))
        if result is not None:
            self._seen.read(self._name(key), seen, result.context)
        return result

    def put(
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
        return self._write(key, request, context, idempotency_key)

    def delete(
        self,
        key: Data,
        *,
        context: str | None = None,
        idempotency_key: str | None = None,
        **options: Unpack[Options],
    ) -> str | None:
        """Deletes the values that `context` covers. Without a context, it deletes all values."""
        request = self._request("DELETE", key, query_of(options, {"overwrite": context is None}))
        if context == "":  # of a read that has found nothing
            return context
        return self._write(key, request, context, idempotency_key)

    def update(
        self,
        key: Data,
        change: Callable[[list[bytes]], Data],
        *,
        keep_ttl: bool = True,
        **options: Unpack[WriteOptions],
    ) -> str | None:
        """Replaces the siblings with `change(siblings)`. A concurrent write stays as a sibling.

        The key keeps its expiry, unless `ttl` or `expires` sets it or `keep_ttl=False` removes it. If the
        key expires before the write, the update starts again.
        """
        if "idempotency_key" in options:  # a repeated update has another context, so it is a new write
            raise TypeError("update does not take the option idempotency_key")
        of_read: Json = {name: value for name, value in options.items() if name in ("r", "quorum", "timeout")}
        keeps_expiry = keep_ttl and options.get("ttl") is None and options.get("expires") is None
        refused = None
        while True:
            old, expires = Result([], ""), None  # without an owner, the write becomes a sibling
            with suppress_fallbacks_only():
                old, expires = self._read(key, None, of_read)
            new = change(old.siblings)
            if keeps_expiry:
                options["expires"] = expires
            try:
                return self.put(key, new, context=old.context, **options)
            except InvalidRequestError as error:
                if not keeps_expiry or expires in (None, refused) or error.may_be_stored:
                    raise
                refused = expires  # it may have passed since the read

    def get_many[Key: Data](self, keys: Iterable[Key], **options: Unpack[Options]) -> dict[Key, Result]:
        """Reads any number of keys in batches. It raises the error of the first key that fails."""
        names = {key: self._name(key) for key in several(keys)}
        deadline = self._cluster.await_writes(list(names.values()), {**options})
        items = {key: {"op": "get", "seen": self._seen.get(name)} for key, name in names.items()}
        results = {}
        for key, found in (self._batch(items, {**options}, deadline)).items():
            if not isinstance(found, DynamoError):
                results[key] = Result(siblings_of(found.get("values", [])), found.get("context", ""))
                self._seen.read(self._name(key), items[key]["seen"], found.get("context"))
            elif found.code == "too_large":  # the response was full
                results[key] = self.get(key, **options)
            else:
                raise found
        return results

    def put_many[Key: Data](
        self, values: Mapping[Key, Data], *, overwrite: bool = False, **options: Unpack[WriteOptions]
    ) -> None:
        """Stores any number of values in batches. This is no transaction; see BatchError."""
        query: Json = {**options}
        shared: Json = {"op": "put", "overwrite": overwrite}
        for name in "ttl", "expires":
            if (when := query.pop(name, None)) is not None:
                shared[name] = parameter(name, when)
        self._write_many({k: {**shared, "value_base64": to_base64(v)} for k, v in values.items()}, query)

    def delete_many(self, keys: Iterable[Data], **options: Unpack[Options]) -> None:
        """Deletes any number of keys in batches. This is no transaction; see BatchError."""
        self._write_many({key: {"op": "delete", "overwrite": True} for key in several(keys)}, {**options})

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
        return Request(method, path, query_of(options, {"row": row}), missing_ok=method == "GET")

    def _write(self, key: Data, request: Request, context: str | None, write_id: str | None) -> str | None:
        request.headers = {"Dynamo-Context": context}
        name = self._name(key)
        response = self._cluster.write(name, request, write_id)
        self._seen.wrote(name, response.context)
        return response.context

    def _write_many(self, items: Mapping[Data, Json], query: Json) -> None:
        errors = {}
        for key, result in (self._write_batch(items, query)).items():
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

    def _write_batch[Key: Data](
        self, items: Mapping[Key, Json], query: Json
    ) -> dict[Key, Json | DynamoError]:
        turn = self._cluster.turn([self._name(key) for key in items], "write")
        try:
            deadline = turn.wait(self._cluster.timeout_of(query))
        except DynamoError as error:
            return dict.fromkeys(items, error)
        else:
            return self._batch(items, query, deadline)
        finally:
            turn.end()

    def _batch[Key: Data](
        self, items: Mapping[Key, Json], query: Json, deadline: float
    ) -> dict[Key, Json | DynamoError]:
        path = "/v1/batch" if self._collection is None else path_of("rows", self._collection)
        field = "key_base64" if self._collection is None else "row_base64"
        results: list[Json | DynamoError] = []
        failure = None  # after a failure, the remaining parts are not sent
        keys = iter(items)
        for part in split([{**item, field: to_base64(key)} for key, item in items.items()]):
            written = [key for item, key in zip(part, keys, strict=False) if item["op"] != "get"]
            writes = [Write(self._cluster.memory, self._name(key)) for key in written]
            batch = Batch(path, query, part, writes)
            try:
                if not failure:
                    self._send_batch(batch, deadline)
            except DynamoError as error:
                failure = error
            finally:
                for write in writes:
                    write.end()
            if failure:
                batch.fail(failure)
            results += batch.results
            deadline = math.inf  # each further part has its own time limit
        return dict(zip(items, results, strict=True))

    def _send_batch(self, batch: Batch, deadline: float) -> None:
        try:
            self._cluster.call(batch.request, deadline)
        except InvalidRequestError:
            if not batch.drop_receipts():
                raise
            self._cluster.call(batch.request, deadline)


def several[Key: Data](keys: Iterable[Key]) -> Iterable[Key]:
    if isinstance(keys, str):  # each character would be a key
        raise TypeError("keys is a single string; pass a list of keys")
    return keys
