"""Sockets and background work with asyncio. _sync/system.py has the same names for threads."""

import asyncio
import math
import os
import time
from asyncio import Event, sleep
from collections.abc import Callable, Coroutine
from contextlib import suppress
from ssl import SSLContext
from typing import Self
from weakref import WeakSet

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

Interruption = asyncio.CancelledError

_tasks: set[asyncio.Task[object]] = set()  # the event loop has only weak references to its tasks

# A forked process shares its parent's selector. If it closed an inherited socket, even by garbage
# collection, the parent would get no more events for that socket.
_sockets: WeakSet[Socket] = WeakSet()
_inherited: set[Socket] = set()
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=lambda: _inherited.update(_sockets))


def owner() -> object:
    """Identifies who may use the sockets that are opened now."""
    return os.getpid(), asyncio.get_running_loop()


def caller() -> object:
    return asyncio.current_task()


async def wait(event: Event, timeout: float) -> bool:
    with suppress(TimeoutError):
        async with asyncio.timeout(None if timeout == math.inf else timeout):
            await event.wait()
    return event.is_set()


def start[T](run: Callable[[], Coroutine[None, None, T]]) -> asyncio.Task[T]:
    """Runs a function in the background."""
    task = asyncio.create_task(run())
    _tasks.add(task)
    task.add_done_callback(_tasks.discard)
    return task


async def shield[T](run: Callable[[], Coroutine[None, None, T]]) -> T:
    """Runs a function, which goes on if the caller is cancelled."""
    task = start(run)
    task.add_done_callback(lambda _: task.cancelled() or task.exception())  # nobody may be left to read it
    await asyncio.wait([task])
    return task.result()


async def clean_up(run: Callable[[], Coroutine[None, None, None]], timeout: float) -> None:
    """Runs a function in the background, and waits up to `timeout` for it despite cancellations."""
    deadline = time.monotonic() + timeout
    cancellation = None
    task = start(run)
    while not task.done() and (left := deadline - time.monotonic()) > 0:
        try:
            await asyncio.wait([task], timeout=left)
        except asyncio.CancelledError as error:
            cancellation = error
        if task.cancelled():  # asyncio.run cancels all tasks at its end
            task = start(run)
    if cancellation:
        raise cancellation


class Socket:
    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader = reader
        self._writer = writer
        _sockets.add(self)

    @classmethod
    async def connect(cls, host: str, port: int, tls: SSLContext | None, timeout: float) -> Self:
        async with asyncio.timeout(timeout):
            return cls(*await asyncio.open_connection(host, port, ssl=tls))

    async def send(self, data: bytes, timeout: float) -> None:
        self._writer.write(data)
        async with asyncio.timeout(timeout):
            await self._writer.drain()

    async def receive(self, timeout: float) -> bytes:
        with suppress(TimeoutError):
            async with asyncio.timeout(timeout):
                return await self._reader.read(1 << 16)
        async with asyncio.timeout(0):  # a busy event loop sees the answer and the timeout together
            return await self._reader.read(1 << 16)

    def is_open(self) -> bool:
        return not self._reader.at_eof() and not self._writer.is_closing()

    def interrupt(self) -> None:
        """Ends the `receive` of another task."""
        self.close()

    def close(self) -> None:
        if self in _inherited:
            return
        with suppress(RuntimeError):  # the event loop is closed
            self._writer.transport.abort()
