"""Sockets and background work with threads. _async/system.py has the same names for asyncio."""

import math
import os
import socket
from collections.abc import Callable
from contextlib import suppress
from ssl import SSLContext, SSLWantReadError
from threading import Event, Thread, current_thread
from time import sleep
from typing import Self

__all__ = [
    "Event",
    "Interruption",
    "Socket",
    "caller",
    "clean_up",
    "owner",
    "shield",
    "sleep",
    "start",
    "wait",
]

Interruption = BaseException  # such as KeyboardInterrupt


def owner() -> object:
    """Identifies who may use the sockets that are opened now. A forked process needs its own."""
    return os.getpid()


def caller() -> object:
    return current_thread()


def wait(event: Event, timeout: float) -> bool:
    return event.wait(None if timeout == math.inf else timeout)


def start(run: Callable[[], None]) -> Thread:
    """Runs a function in the background."""
    thread = Thread(target=run, name="dynamo-kv", daemon=True)
    thread.start()
    return thread


def shield[T](run: Callable[[], T]) -> T:
    """Runs a function. Unlike a task, a thread cannot be cancelled."""
    return run()


def clean_up(run: Callable[[], None], timeout: float) -> None:
    """Runs a function in the background, and waits up to `timeout` for it."""
    start(run).join(timeout)


class Socket:
    def __init__(self, connected: socket.socket) -> None:
        self._socket = connected

    @classmethod
    def connect(cls, host: str, port: int, tls: SSLContext | None, timeout: float) -> Self:
        plain = socket.create_connection((host, port), timeout)
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return cls(tls.wrap_socket(plain, server_hostname=host) if tls else plain)

    def send(self, data: bytes, timeout: float) -> None:
        self._socket.settimeout(timeout)
        self._socket.sendall(data)

    def receive(self, timeout: float) -> bytes:
        self._socket.settimeout(timeout)
        return self._socket.recv(1 << 16)

    def is_open(self) -> bool:
        try:
            self.receive(0)
        except OSError as error:
            return isinstance(error, BlockingIOError | SSLWantReadError)
        return False

    def interrupt(self) -> None:
        """Ends the `receive` of another thread."""
        with suppress(OSError):  # it is closed already
            socket.socket.shutdown(self._socket, socket.SHUT_RDWR)  # SSLSocket's method is not thread-safe

    def close(self) -> None:
        self._socket.close()
