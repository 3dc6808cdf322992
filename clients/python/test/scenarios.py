"""The commands of the driver that differ between threads and tasks."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

from dynamo_kv import Client
from dynamo_kv.asyncio import Client as AsyncClient


class Threads:
    @staticmethod
    def crowd(db: Client, key: str, count: int) -> None:
        lock, total = db.lock(key, ttl=3600), db.guarded(key + "/sum")

        def add(_: int) -> None:
            with lock:
                total.put((total.get().value or b"") + b"x")

        with ThreadPoolExecutor(count) as pool:
            list(pool.map(add, range(count)))

    @staticmethod
    def interrupt(db: Client, key: str) -> None:
        with suppress(KeyboardInterrupt), db.lock(key, ttl=3600):
            raise KeyboardInterrupt

    @staticmethod
    def flood(db: Client, key: str, count: int) -> int:
        with ThreadPoolExecutor(100) as pool:
            return sum(len(result.value or b"") for result in pool.map(db.get, [key] * count))


class Tasks:
    @staticmethod
    async def crowd(db: AsyncClient, key: str, count: int) -> None:
        lock, total = db.lock(key, ttl=3600), db.guarded(key + "/sum")

        async def add() -> None:
            async with lock:
                await total.put(((await total.get()).value or b"") + b"x")

        await asyncio.gather(*(add() for _ in range(count)))

    @staticmethod
    async def interrupt(db: AsyncClient, key: str) -> None:
        async def hold() -> None:
            async with db.lock(key, ttl=3600):
                pass

        for turns in range(10):
            task = asyncio.create_task(hold())
            for _ in range(turns):
                await asyncio.sleep(0)
            task.cancel()
            await asyncio.wait([task])

    @staticmethod
    async def flood(db: AsyncClient, key: str, count: int) -> int:
        results = await asyncio.gather(*(db.get(key) for _ in range(count)))
        return sum(len(result.value or b"") for result in results)
