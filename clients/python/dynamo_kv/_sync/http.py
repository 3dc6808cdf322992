# Code generated from _async/http.py by `make clients-fmt`. DO NOT EDIT.
"""HTTP/1.1 connections to one node.

This code never resends a request, and its errors say whether a request was sent. The rules for retries
depend on both.
"""

import math
import time
from collections import deque
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from ipaddress import ip_address
from ssl import SSLContext, create_default_context
from urllib.parse import urlsplit

from .._attempts import NodeClock
from .._errors import UnavailableError
from .._wire import Response
from .system import Socket, owner

MAX_IDLE_CONNECTIONS = 64  # for each node
MAX_IDLE_SECONDS = 30  # below the usual limits of load balancers
MAX_HEAD_BYTES = 1 << 20  # a context has at most half of that
LARGE_BODY_BYTES = 1 << 18  # a node that refuses a larger body closes the connection without reading it


class Connection:
    def __init__(self, socket: Socket) -> None:
        self.socket = socket
        self.timeout = 0.0  # seconds of silence after which a read fails
        self._owner = owner()
        self._used = time.monotonic()
        self._buffer = bytearray()
        self._chunked = False
        self._length: int | None = 0  # of the unread body; None: not known
        self._keep_alive = False

    def is_idle(self) -> bool:
        return self._keep_alive and self._length == 0 and not self._buffer

    def is_reusable(self) -> bool:
        recent = time.monotonic() - self._used < MAX_IDLE_SECONDS
        return recent and self._owner == owner() and self.socket.is_open()

    def exchange(self, head: bytes, body: bytes) -> Response:
        """Sends a request, and returns the response without its body."""
        self._used = time.monotonic()
        if len(body) > LARGE_BODY_BYTES:
            self.socket.send(head[:-2] + b"Expect: 100-continue\r\n\r\n", self.timeout)
            response = self._read_head()
            if response.status != 100:
                self._keep_alive = False
                return response
            head = b""
        self.socket.send(head + body, self.timeout)
        return self._read_head()

    def _read_head(self) -> Response:
        first, *lines = (self._read_through(b"\r\n\r\n")).split("\r\n")
        protocol, status, *_ = first.split()
        headers = {}
        for line in lines:
            name, _, value = line.partition(":")
            headers[name.lower()] = value.strip()
        self._keep_alive = protocol == "HTTP/1.1" and headers.get("connection", "").lower() != "close"
        self._chunked = "transfer-encoding" in headers
        self._length = int(headers["content-length"]) if "content-length" in headers else None
        if status in ("204", "304"):
            self._length = 0
        return Response(int(status), headers)

    def read_part(self) -> bytes:
        """Returns the next part of the body, or nothing at its end."""
        if self._length is not None:
            part = self._read(self._length)
            self._length = 0
            return part
        if not self._chunked:  # the body ends with the connection
            return self._read(len(self._buffer)) or self.socket.receive(self.timeout)
        part = self._read(int((self._read_through(b"\n")).partition(";")[0], 16))
        while self._read_through(b"\n"):  # trailers
            pass
        if not part:
            self._length = 0
        return part

    def read_body(self) -> bytes:
        parts = []
        while part := self.read_part():
            parts.append(part)
        return b"".join(parts)

    def _read_through(self, mark: bytes) -> str:
        while (end := self._buffer.find(mark)) < 0:
            if len(self._buffer) > MAX_HEAD_BYTES:
                raise ConnectionError("the answer is not HTTP")
            self._fill()
        return (self._read(end + len(mark))).decode("latin-1").strip()

    def _read(self, size: int) -> bytes:
        while len(self._buffer) < size:
            self._fill()
        data = bytes(self._buffer[:size])
        del self._buffer[:size]
        return data

    def _fill(self) -> None:
        data = self.socket.receive(self.timeout)
        if not data:
            raise ConnectionError("the connection was closed")
        self._buffer += data


class Node:
    def __init__(self, address: str, tls: SSLContext | None) -> None:
        url = urlsplit(address if "://" in address else f"{'https' if tls else 'http'}://{address}")
        has_more = url.path.strip("/") or url.query or "@" in url.netloc
        if url.scheme not in ("http", "https") or not url.hostname or has_more:
            raise ValueError("an address must look like host:7171 or https://host:7171")
        if tls and url.scheme == "http":
            raise ValueError(f"{address} does not use TLS; remove http:// or the argument tls")
        self.name = url.netloc
        self.answered = -math.inf  # monotonic time of the latest answer since the latest failure
        self.clock = NodeClock()
        self._tls = (tls or create_default_context()) if url.scheme == "https" else None
        self._host = url.hostname
        self._port = url.port or ((443 if self._tls else 80) if "://" in address else 7171)
        self._idle: deque[Connection] = deque()  # threads share it; append and pop are atomic

    def is_private(self) -> bool:
        """Reports whether nobody on the network can read a request."""
        with suppress(ValueError):
            return bool(self._tls) or self._host == "localhost" or ip_address(self._host).is_loopback
        return False

    def connect(self, timeout: float) -> Connection:
        """Returns a connection, which the caller must pass to `use`."""
        try:
            return self._take_idle() or Connection(Socket.connect(self._host, self._port, self._tls, timeout))
        except OSError as error:
            raise self._failure(error, sent=False) from error

    # An asynchronous generator would not do here: a stopping event loop could close it before its watch.
    @contextmanager
    def use(self, connection: Connection, timeout: float) -> Iterator[Connection]:
        """Converts the failures of a connection, and keeps or closes it afterwards."""
        connection.timeout = timeout
        keep = False
        try:
            yield connection
            self.answered = time.monotonic()
            keep = len(self._idle) < MAX_IDLE_CONNECTIONS and connection.is_idle()
        except (OSError, ValueError) as error:
            raise self._failure(error, sent=True) from error
        finally:
            if keep:
                self._idle.append(connection)
            else:
                connection.socket.close()

    def _failure(self, error: Exception, *, sent: bool) -> UnavailableError:
        code = "timeout" if isinstance(error, TimeoutError) else "network"
        return UnavailableError(f"{self.name}: {str(error) or code}", code, may_be_stored=sent)

    def _take_idle(self) -> Connection | None:
        with suppress(IndexError):
            while not (connection := self._idle.pop()).is_reusable():
                connection.socket.close()
            return connection
        return None

    def disconnect(self) -> None:
        self.answered = -math.inf
        while connection := self._take_idle():
            connection.socket.close()
