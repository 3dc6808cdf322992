# Code generated from _async/typed.py by `make clients-fmt`. DO NOT EDIT.
"""Counters, sets, maps and TTLs."""

import json
import secrets
from collections.abc import Iterable, Mapping
from datetime import datetime
from typing import Unpack

from .._state import Access
from .._types import Data, Duration, Hit, Name, Options, WriteOptions
from .._wire import Json, Request, Response, fields_of, members_of, path_of, query_of, to_base64, to_bytes
from .cluster import Cluster


class _Handle:
    _route: str

    def __init__(self, cluster: Cluster, key: Data, row: Data | None) -> None:
        self._cluster = cluster
        self._path = path_of(self._route, key)
        self._row = row
        self._name: Name = (None, to_bytes(key)) if row is None else (to_bytes(key), to_bytes(row))

    def _request(self, method: str, options: Mapping[str, object]) -> Request:
        # The context of a set or map can outgrow the header limits of proxies.
        return Request(method, self._path, query_of(options, {"row": self._row, "context": False}))

    def _call(self, access: Access, request: Request) -> Response:
        if access == "write":
            return self._cluster.write(self._name, request)
        if access == "increment":
            request.headers["Idempotency-Key"] = secrets.token_hex(16)
        return self._cluster.call_in_order(self._name, access, request)


class _Typed(_Handle):
    def _read(self, options: Options) -> Json:
        request = self._request("GET", options)
        request.missing_ok = True
        return (self._call("read", request)).json()

    def _change(self, change: Json, options: WriteOptions, access: Access = "write") -> Json:
        request = self._request("POST", options)
        request.body = json.dumps(change).encode()
        request.repeatable = access != "increment"
        return (self._call(access, request)).json()

    def delete(self, **options: Unpack[Options]) -> None:
        """Deletes the whole key."""
        self._call("write", self._request("DELETE", options))


class Counter(_Typed):
    """An integer of 64 bits whose concurrent increments all count."""

    _route = "counters"

    def add(self, amount: int = 1, **options: Unpack[WriteOptions]) -> int:
        """Returns the new number. Do not retry after an error with `may_be_stored`."""
        return int((self._change({"add": amount}, options, "increment"))["value"])

    def hit(self, window: Duration, amount: int = 1, **options: Unpack[Options]) -> Hit:
        """Is `add` for a rate limit. It sets only a missing TTL, and concurrent hits get different counts."""
        request = self._request("POST", {**options, "window": window or 0})  # None must not become an add
        request.body = json.dumps({"add": amount}).encode()
        request.repeatable = False
        request.urgent = True
        body = (self._call("increment", request)).json()
        return Hit(body["value"], body["ttl_ms"] / 1000)

    def get(self, **options: Unpack[Options]) -> int:
        """Returns the number, which is 0 for a missing key."""
        return int((self._read(options)).get("value", 0))


class Set(_Typed):
    """A set in which an addition wins over a concurrent removal."""

    _route = "sets"

    def add(self, *members: Data, **options: Unpack[WriteOptions]) -> None:
        if members:
            self._change({"add_base64": [to_base64(m) for m in members]}, options)

    def remove(self, *members: Data, **options: Unpack[WriteOptions]) -> None:
        if members:
            self._change({"remove_base64": [to_base64(m) for m in members]}, options)

    def get(self, **options: Unpack[Options]) -> set[str]:
        """Returns all members."""
        return members_of(self._read(options))


class Map(_Typed):
    """A map whose fields merge independently."""

    _route = "maps"

    def put(self, field: Data, value: Data, **options: Unpack[WriteOptions]) -> None:
        self._change({"put_base64": {to_base64(field): to_base64(value)}}, options)

    def update(
        self, fields: Mapping[str, Data], *, remove: Iterable[Data] = (), **options: Unpack[WriteOptions]
    ) -> None:
        """Puts several fields, and removes those in `remove`, in one step."""
        if isinstance(remove, str):  # each character would be a field
            raise TypeError("remove is a single string; pass a list of fields")
        puts = {to_base64(name): to_base64(value) for name, value in fields.items()}
        removals = [to_base64(name) for name in remove]
        if puts or removals:
            self._change({"put_base64": puts, "remove_base64": removals}, options)

    def add(self, field: Data, amount: int = 1, **options: Unpack[WriteOptions]) -> int:
        """Returns the field's new number. Do not retry after an error with `may_be_stored`."""
        change = {"add_base64": {to_base64(field): amount}}
        return int((self._change(change, options, "increment"))["value"])

    def remove(self, *fields: Data, **options: Unpack[WriteOptions]) -> None:
        if fields:
            self._change({"remove_base64": [to_base64(f) for f in fields]}, options)

    def get(self, **options: Unpack[Options]) -> dict[str, bytes]:
        """Returns all fields."""
        return fields_of(self._read(options))


class Expiry(_Handle):
    """The TTL of a key of any type. All methods raise NotFoundError for a missing key."""

    _route = "ttl"

    def get(self, **options: Unpack[Options]) -> float | None:
        """Returns the seconds until the key expires, or None if it never does."""
        body = (self._call("read", self._request("GET", options))).json()
        return body["ttl_ms"] / 1000 if "ttl_ms" in body else None

    def set(self, when: Duration | datetime, **options: Unpack[Options]) -> None:
        name = "expires" if isinstance(when, datetime) else "ttl"
        self._call("write", self._request("PUT", query_of(options, {name: when})))

    def remove(self, **options: Unpack[Options]) -> None:
        self._call("write", self._request("DELETE", options))
