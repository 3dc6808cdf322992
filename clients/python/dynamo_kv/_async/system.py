"""Sockets and background work with asyncio. _sync/system.py has the same names for threads."""

import asyncio
from asyncio import Event, sleep
from collections.abc import Callable, Coroutine
from contextlib import suppress
from ssl import SSLContext
from typing import Self

__all__ = ["Event", "Socket", "Task", "owner", "sleep", "wait"]


def owner() -> object:
    """Identifies who may use the sockets that are opened now."""
    return asyncio.get_running_loop()


async def wait(event: Event, timeout: float) -> bool:
    with suppress(TimeoutError):
        async with asyncio.timeout(timeout):
            await event.wait()
    return event.is_set()


class Task:
    def __init__(self, run: Callable[[], Coroutine[None, None, None]]) -> None:
        self._task = asyncio.create_task(run())

    async def join(self) -> None:
        await self._task


class Socket:
    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader = reader
        self._writer = writer

    @classmethod
    async def connect(cls, host: str, port: int, tls: SSLContext | None, timeout: float) -> Self:
        async with asyncio.timeout(timeout):
            return cls(*await asyncio.open_connection(host, port, ssl=tls))

    async def send(self, data: bytes, timeout: float) -> None:
        self._writer.write(data)
        async with asyncio.timeout(timeout):
            await self._writer.drain()

    async def receive(self, timeout: float) -> bytes:
        async with asyncio.timeout(timeout):
            return await self._reader.read(1 << 16)

    def is_open(self) -> bool:
        return not self._reader.at_eof() and not self._writer.is_closing()

    def close(self) -> None:
        with suppress(RuntimeError):  # the event loop is closed
            self._writer.transport.abort()
