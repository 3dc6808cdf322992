"""Sockets and background work with threads. _async/system.py has the same names for asyncio."""

import os
import socket
from collections.abc import Callable
from ssl import SSLContext, SSLWantReadError
from threading import Event, Thread
from time import sleep
from typing import Self

__all__ = ["Event", "Socket", "Task", "owner", "sleep", "wait"]


def owner() -> object:
    """Identifies who may use the sockets that are opened now. A forked process needs its own."""
    return os.getpid()


def wait(event: Event, timeout: float) -> bool:
    return event.wait(timeout)


class Task(Thread):
    def __init__(self, run: Callable[[], None]) -> None:
        super().__init__(target=run, name="dynamo-kv", daemon=True)
        self.start()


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

    def close(self) -> None:
        self._socket.close()
