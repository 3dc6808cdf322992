"""Executes the commands of test/clients/testdata/cases.txt: driver.py URL python|asyncio."""

import asyncio
import inspect
import json
import ssl
import sys
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from threading import Thread
from typing import Any
from urllib.parse import unquote
from urllib.request import ProxyHandler, build_opener

import scenarios

import dynamo_kv.asyncio
from dynamo_kv import Current, Deleted, DynamoError, Reset, Row

loop = asyncio.new_event_loop()


def wait(result: Any) -> Any:
    """Returns the result of a call of either client."""
    if not inspect.isawaitable(result):
        return result
    return asyncio.run_coroutine_threadsafe(asyncio.wait_for(result, None), loop).result()


def each(items: Any) -> Iterator[Any]:
    if not inspect.isasyncgen(items):
        yield from items
        return
    with suppress(StopAsyncIteration):
        while True:
            yield wait(anext(items))


def text(value: bytes | None) -> str:
    return "missing" if value is None else value.decode(errors="surrogateescape")


def pairs(fields: dict[str, Any]) -> str:
    return ",".join(sorted(f"{name}={text(value)}" for name, value in fields.items()))


def pages(collection: Any, limit: int, cursor: str | None = None) -> Iterator[str]:
    page = wait(collection.page(limit, cursor=cursor))
    yield ",".join(row.key for row in page.rows)
    if page.cursor:
        yield from pages(collection, limit, page.cursor)


def after_put(value: str, put: Callable[[str], object]) -> Callable[[Any], bool]:
    """Returns a condition that waits for a value. Its first call begins to put that value."""
    writer = Thread(target=lambda: wait(put(value)))

    def condition(state: Any) -> bool:
        if not writer.ident:
            writer.start()
        return text(state.value) == value

    return condition


class Driver:
    def __init__(self, module: Any, settings: dict[str, Any]) -> None:
        self.module = module
        self.stranger = settings.pop("stranger")
        self.settings = settings
        self.scenarios = scenarios.Threads if module is dynamo_kv else scenarios.Tasks
        self.client: Any = None
        self.db: Any = None
        self.locks: dict[str, Any] = {}
        self.watched = ""

    def execute(self, op: str, key: str = "", *args: str) -> object:
        db = self.db
        a, b, *_ = *args, "", ""
        actions: dict[str, Callable[[], object]] = {
            "connect": lambda: self.connect(int(key or 15)),
            "put": lambda: db.put(key, a, overwrite=True, ttl=int(b) if b else None),
            "sibling": lambda: db.put(key, a),
            "delete": lambda: db.delete(key),
            "update": lambda: db.update(key, lambda old: b"+".join([*sorted(old), a.encode()])),
            "sadd": lambda: db.set(key).add(*args),
            "sremove": lambda: db.set(key).remove(a),
            "mput": lambda: db.map(key).put(a, b),
            "mremove": lambda: db.map(key).remove(a),
            "expire": lambda: db.expiry(key).set(int(a)),
            "persist": lambda: db.expiry(key).remove(),
            "rput": lambda: db.collection(key).put(a, b, overwrite=True),
            "rdelete": lambda: db.collection(key).delete(a),
            "watch": lambda: Thread(target=self.watch, args=[db.collection(key)], daemon=True).start(),
            "gappend": lambda: db.guarded(key).update(lambda old: old + a.encode()),
            "gdelete": lambda: db.guarded(key).delete(),
            "trylock": lambda: wait(db.lock(key, wait=0).acquire()).release(),
            "unlock": lambda: self.locks[key].release(),
            "close": lambda: self.client.close(),
            "consume": lambda: self.consume(key, a),
            "slip": lambda: db.put(key, "x", if_version=0),
            "stranger": lambda: self.module.Client(self.stranger, timeout=1).put(key, "x"),
            "crowd": lambda: self.scenarios.crowd(db, key, int(a)),
            "interrupt": lambda: self.scenarios.interrupt(db, key),
        }
        questions: dict[str, Callable[[], object]] = {
            "get": lambda: text(b",".join(sorted(wait(db.get(key)).siblings)) or None),
            "latest": lambda: text(wait(db.get(key)).value),
            "large": lambda: (
                wait(db.put(key, bytes(int(a)), overwrite=True)) and len(wait(db.get(key)).value)
            ),
            "fill": lambda: self.fill({f"{key}{i}": bytes(int(b)) for i in range(int(a))}),
            "keys": lambda: ",".join(each(db.keys(key))),
            "add": lambda: db.counter(key).add(int(a)),
            "count": lambda: db.counter(key).get(r=int(a or 2)),
            "members": lambda: ",".join(sorted(wait(db.set(key).get()))),
            "madd": lambda: db.map(key).add(a, int(b)),
            "fields": lambda: pairs(wait(db.map(key).get())),
            "ttl": lambda: int(wait(db.expiry(key).get()) or 0),
            "range": lambda: ",".join(
                f"{r.key}={text(r.value)}" for r in each(db.collection(key).range(start=a, limit=int(b)))
            ),
            "watched": lambda: self.watched,
            "gget": lambda: f"{text((found := wait(db.guarded(key).get())).value)} {found.version}",
            "cas": lambda: db.guarded(key).put(a, if_version=int(b)),
            "lock": lambda: self.lock(key, int(a)),
            "lost": lambda: json.dumps(self.locks[key].lost.is_set()),
            "gkeys": lambda: ",".join(each(db.guarded_keys(key))),
            "collections": lambda: ",".join(sorted(each(db.collections(key)))),
            "pages": lambda: " ".join(pages(db.collection(key), int(a))),
            "rcount": lambda: db.collection(key).count(start=a or None),
            "rclear": lambda: db.collection(key).delete_range(start=a or None),
            "rdrop": lambda: db.collection(key).delete_all(),
            "wait": lambda: text(wait(db.wait_for(key, after_put(a, partial(db.put, key)))).value),
            "gwait": lambda: text(wait(db.guarded(key).wait_for(after_put(a, db.guarded(key).put))).value),
            "flood": lambda: self.scenarios.flood(db, key, int(a)),
        }
        answer = wait((actions | questions)[op]())
        return "ok" if op in actions else answer

    def connect(self, timeout: int) -> None:
        options = {**self.settings, "timeout": timeout, "shuffle": False}
        if "ca" in options:
            options["tls"] = ssl.create_default_context(cafile=options.pop("ca"))
        self.client = self.module.Client(options.pop("addrs"), **options)
        self.db = self.client.session()

    def fill(self, values: dict[str, bytes]) -> int:
        wait(self.db.put_many(values, overwrite=True))
        results = wait(self.db.get_many(values))
        wait(self.db.delete_many(values))
        return sum(len(result.value) for result in results.values())

    def consume(self, key: str, value: str) -> None:
        read = wait(self.db.get(key))
        wait(self.db.put(key, value))
        wait(self.db.delete(key, context=read.context))

    def lock(self, key: str, ttl: int) -> object:
        self.locks[key] = wait(self.db.lock(key, ttl=ttl).acquire())
        return self.locks[key].token

    def watch(self, collection: Any) -> None:
        rows: dict[str, bytes | None] = {}
        for event in each(collection.watch()):
            match event:
                case Reset():
                    rows.clear()
                case Row():
                    rows[event.key] = event.value
                case Deleted():
                    rows.pop(event.key, None)
                case Current():
                    self.watched = pairs(rows)
        self.watched = "ended"


def main(url: str, name: str) -> None:
    Thread(target=loop.run_forever, daemon=True).start()
    web = build_opener(ProxyHandler({}))
    driver = Driver(dynamo_kv.asyncio if name == "asyncio" else dynamo_kv, json.load(web.open(url)))
    answer = "ready"
    while words := web.open(url, answer.encode(errors="surrogateescape")).read().decode().split():
        try:
            answer = str(driver.execute(*(unquote(word, errors="surrogateescape") for word in words)))
        except Exception as error:
            outcome = "unknown" if isinstance(error, DynamoError) and error.may_be_stored else "not_written"
            answer = f"{type(error).__name__.removesuffix('Error')} {outcome} # {error}"


if __name__ == "__main__":
    main(*sys.argv[1:])
