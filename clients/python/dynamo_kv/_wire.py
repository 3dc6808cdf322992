"""Encodes requests and decodes responses of the HTTP API, without IO."""

import json
import math
from base64 import b64decode, b64encode
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from typing import Any, Literal
from urllib.parse import quote

from ._attempts import Attempts
from ._errors import DynamoError, InvalidRequestError, UnavailableError, error_of
from ._types import (
    Current,
    Data,
    Deleted,
    Duration,
    Event,
    Listed,
    Progress,
    RequestReport,
    Reset,
    Result,
    Row,
)

Json = dict[str, Any]

MIN_TTL = 0.001  # seconds


def to_bytes(data: Data) -> bytes:
    if isinstance(data, str):
        return data.encode("utf-8", "surrogateescape")
    if isinstance(data, bytes | bytearray | memoryview):
        return bytes(data)
    raise TypeError(f"keys and values must be str or bytes, not {type(data).__name__}")


def snapshot(data: Data) -> Data:
    """Returns a key that the caller cannot change any more."""
    return data if isinstance(data, str) else to_bytes(data)


def to_base64(data: Data) -> str:
    return b64encode(to_bytes(data)).decode()


def seconds(duration: Duration) -> float:
    return duration.total_seconds() if isinstance(duration, timedelta) else duration


def path_of(route: str, key: Data) -> str:
    return f"/v1/{route}/{quote(to_bytes(key), safe='')}"


def query_of(options: Mapping[str, object], own: Json) -> Json:
    """Adds the client's own parameters to the caller's. Nodes refuse the options that they do not know."""
    for name in options.keys() & own.keys():
        if options[name] not in (None, own[name]):
            raise TypeError(f"this call does not take the option {name}")
    return {**options, **own}


def parameter(name: str, value: Any) -> Data:
    """Returns the value of a parameter as nodes expect it."""
    if name in ("ttl", "window") and seconds(value) < MIN_TTL:
        message = f"the {name} is {seconds(value)} seconds; it must be at least {MIN_TTL} seconds"
        raise InvalidRequestError(message, "invalid_request")
    if name in ("ttl", "wait", "timeout", "window"):
        return f"{math.ceil(seconds(value) * 1000)}ms"
    if isinstance(value, datetime):
        return value.astimezone(UTC).isoformat()
    if isinstance(value, bool):
        return "true" if value else "false"
    return json.dumps(value) if isinstance(value, int) else to_bytes(value).decode("utf-8", "surrogateescape")


def _escape(value: Data) -> str:
    if isinstance(value, str) and value.isascii() and value.isalnum():  # as most are, and quote is slow
        return value
    return quote(to_bytes(value), safe="")


@dataclass
class Response:
    status: int
    headers: dict[str, str]  # with names in lower case
    body: bytes = b""

    @property
    def is_from_node(self) -> bool:
        """Reports whether a node has answered, and not a proxy or another server."""
        return "dynamo-request-id" in self.headers or "dynamo-context" in self.headers

    @property
    def context(self) -> str | None:
        return self.headers.get("dynamo-context")

    @property
    def version(self) -> int:
        return int(self.headers["etag"].removeprefix("W/").strip('"'))

    def describe(self, report: RequestReport) -> None:
        report.status = self.status
        report.request_id = self.headers.get("dynamo-request-id")

    def json(self) -> Json:
        return dict(json.loads(self.body))

    def error(self) -> DynamoError:
        if self.is_from_node:
            with suppress(ValueError, KeyError, TypeError):
                return error_of(self.json()["error"], self.status)
        sender = "" if self.is_from_node else " from a server that is not a node"
        message = f"HTTP status {self.status}{sender}: {self.body[:200]!r}"
        kind = UnavailableError if self.status < 400 or self.status in (502, 503, 504) else DynamoError
        refused = 400 <= self.status < 500  # otherwise a proxy may have passed the request on
        return kind(message, "http", may_be_stored=not refused)


@dataclass
class Request:
    method: str
    path: str
    query: dict[str, Any] = field(default_factory=dict)  # None is left out, here and in headers
    headers: dict[str, str | None] = field(default_factory=dict)
    body: bytes = b""
    repeatable: bool = True  # may be retried after the outcome unknown
    urgent: bool = False  # the caller prefers the outcome unknown to a wait beyond one attempt
    missing_ok: bool = False  # not_found is a response, not an error
    extra_time: float = 0  # seconds that the node may need beyond those of a simple request
    accept: Callable[[Response], None] | None = None  # raises UnavailableError to ask for a retry
    queue: Literal["requests", "locks"] | None = "requests"  # where it waits for its turn; None: nowhere
    may_be_stored: bool = False  # an attempt had the outcome unknown
    attempts: Attempts | None = None  # for repeatable writes of ordinary keys and rows

    def extra_seconds(self) -> float:
        """Returns `extra_time`, and a second for each MiB of the body."""
        return self.extra_time + len(self.body) / (1 << 20)

    def head(self, query: Mapping[str, Any], headers: Mapping[str, str | None]) -> bytes:
        """Returns the request line and the headers, with those of one attempt."""
        given = {**self.query, **query}.items()
        pairs = [f"{k}={_escape(parameter(k, v))}" for k, v in given if v is not None]
        lines = [f"{self.method} {self.path}?{'&'.join(pairs)} HTTP/1.1", f"Content-Length: {len(self.body)}"]
        for name, value in {**self.headers, **headers}.items():
            if value and not (value.isascii() and value.isprintable()):
                raise ValueError(f"the value for {name} must be printable ASCII")
            if value:
                lines.append(f"{name}: {value}")
        return "\r\n".join([*lines, "", ""]).encode()


def _decode_name(text: str) -> str:
    return b64decode(text).decode("utf-8", "surrogateescape")


def name_of(entry: Json, name: str) -> str:
    return str(entry[name]) if name in entry else _decode_name(entry[name + "_base64"])


def _newest_first(values: list[Json]) -> list[Json]:
    # Timestamps are in UTC, with fractions of any length. Without the Z they sort as text.
    return sorted(values, key=lambda v: v["timestamp"].rstrip("Z"), reverse=True)


def expiry_of(response: Response) -> datetime | None:
    """Returns when the key of a get expires. Of several siblings, the newest one counts."""
    if response.status == 300:
        text = _newest_first(response.json()["siblings"])[0].get("expires")
    else:
        text = response.headers.get("dynamo-expires")
    return datetime.fromisoformat(text) if text else None


def value_of(found: Json) -> bytes:
    return to_bytes(found.get("value", "")) or b64decode(found.get("data") or found.get("value_base64", ""))


def siblings_of(values: list[Json]) -> list[bytes]:
    return [value_of(v) for v in _newest_first(values)]


def result_of(response: Response) -> Result:
    if response.status == 300:
        body = response.json()
        return Result(siblings_of(body["siblings"]), body["context"])
    return Result([] if response.status == 404 else [response.body], response.context or "")


def members_of(body: Json) -> set[str]:
    return {*(body.get("members") or []), *map(_decode_name, body.get("members_base64", []))}


def fields_of(body: Json) -> dict[str, bytes]:
    text = {name: to_bytes(value) for name, value in (body.get("fields") or {}).items()}
    return text | {_decode_name(k): b64decode(v or "") for k, v in body.get("fields_base64", {}).items()}


def row_of(row: Json) -> Row:
    siblings = siblings_of(row.get("values", []))
    return Row(
        siblings,
        row.get("context", ""),
        name_of(row, "row"),
        members_of(row),
        fields_of(row),
        "omitted" in row,
    )


def event_of(line: Json) -> Event | None:
    """Converts a line of a watch, or raises its error. It returns None for lines of later releases."""
    if "error" in line:
        raise error_of(line["error"], 503 if line.get("unavailable") else 0)
    if line.get("reset"):
        return Reset()
    for name, kind in (("listed", Listed), ("progress", Progress), ("current", Current)):
        if line.get(name):
            return kind(line["cursor"], line.get("owners", 1), line.get("cut_off", False))
    if line.get("deleted"):
        return Deleted(name_of(line, "row"))
    return row_of(line) if "row" in line or "row_base64" in line else None
