"""Failover and retries, by the table "What may be retried" in docs/errors.md."""

import json
import math
import random
import time
from collections.abc import AsyncGenerator
from contextlib import aclosing

from .._errors import DynamoError, UnavailableError
from .._types import Checkpoint, Event, Interrupted, Listed, Reset
from .._wire import Json, Request, Response, event_of
from .http import Node
from .system import sleep

# Times are in seconds.
MAX_NODE_TIMEOUT = 60  # the most that nodes accept
NODE_SHARE = 2 / 3  # of an attempt's time, so that the node can report its timeout and the outcome
MIN_ATTEMPT = 0.05  # a shorter attempt would only hide the previous error
PROBE_AFTER = 5  # without an answer, a node must answer a probe before it gets an unrepeatable write
WATCH_SILENCE = 12  # nodes send an event every 5 s
STAY_STEP = 2  # a watch stays this much longer at a node that is cut off, after each move in vain
MAX_STAY = 30
OLD_RELEASE = 60  # how long a node is assumed not to know the parameter context


def backoff(failures: int) -> float:
    """Returns a pause that doubles from 20 ms to 1 s."""
    return min(1, 0.02 * 2.0 ** min(failures, 6)) * random.uniform(0.5, 1)


class Cluster:
    """Sends all requests to the first node. A node that fails becomes the last one."""

    def __init__(self, nodes: list[Node], authorization: str | None, timeout: float, attempt: float) -> None:
        self.nodes = nodes  # replaced and never changed, so that threads need no lock
        self.timeout = timeout
        self._authorization = authorization
        self._attempt = attempt

    def _demote(self, node: Node) -> None:
        self.nodes = sorted(self.nodes, key=lambda other: other is node)
        node.disconnect()

    def _head(self, node: Node, request: Request, query: Json) -> bytes:
        return request.head(query, {"Host": node.name, "Authorization": self._authorization})

    async def call(self, request: Request, timeout: float = math.inf, attempt: float = math.inf) -> Response:
        """Runs a request. `timeout` and `attempt` can shorten the client's time limits."""
        extra = request.extra_time + len(request.body) / (1 << 20)
        deadline = time.monotonic() + min(timeout, self.timeout + 2 * extra)
        patience = min(attempt, self._attempt) + extra
        failures = 0
        while True:
            node = self.nodes[0]
            try:
                return await self._try(node, request, patience, deadline)
            except DynamoError as error:
                request.may_be_stored |= error.may_be_stored and request.method != "GET"
                error.may_be_stored = request.may_be_stored
                if not isinstance(error, UnavailableError):
                    raise
                self._demote(node)
                failures += 1
                pause = 0.0
                if failures % len(self.nodes) == 0:  # all nodes have failed, so they may just be slow
                    pause = backoff(failures // len(self.nodes))
                    patience *= 2 if error.code == "timeout" else 1
                could_run_twice = request.may_be_stored and not request.repeatable
                if could_run_twice or time.monotonic() + pause + MIN_ATTEMPT > deadline:
                    raise
            await sleep(pause)

    async def _try(self, node: Node, request: Request, patience: float, deadline: float) -> Response:
        def left() -> float:
            return max(MIN_ATTEMPT, deadline - time.monotonic())

        patience = min(patience, left())
        if not request.repeatable and time.monotonic() - node.answered > PROBE_AFTER:
            await self._probe(node, patience)
        limit = patience if request.repeatable else left()  # without a retry, giving up early gains nothing
        query: Json = {"timeout": min(limit * NODE_SHARE, MAX_NODE_TIMEOUT)}
        if time.monotonic() - node.refused_context < OLD_RELEASE:
            query["context"] = None
        head = self._head(node, request, query)
        with node.use(await node.connect(patience), limit) as connection:
            response = await connection.exchange(head, request.body)
            response.body = await connection.read_body()
        if response.status <= 300 or response.status == 304:
            if request.accept:
                request.accept(response)
            return response
        error = response.error()
        if error.code == "not_found" and request.missing_ok:
            return response
        if 'parameter "context" is unknown' in str(error) and "context" not in query:  # release 0.4
            node.refused_context = time.monotonic()
            return await self._try(node, request, patience, deadline)
        raise error

    async def _probe(self, node: Node, limit: float) -> None:
        try:
            with node.use(await node.connect(limit), limit) as connection:
                await connection.exchange(self._head(node, Request("GET", "/health"), {}), b"")
                await connection.read_body()
        except UnavailableError as error:
            error.may_be_stored = False
            raise

    async def pages(
        self, request: Request, name: str, limit: int | None = None
    ) -> AsyncGenerator[Json, None]:
        """Yields the entries in the field `name` of all pages."""
        while limit is None or limit > 0:
            request.query["limit"] = limit and min(limit, 1000)
            page = (await self.call(request)).json()
            entries = page.get(name) or []
            for entry in entries:
                yield entry
            if "cursor" not in page:
                return
            request.query["cursor"] = page["cursor"]
            limit = limit and limit - len(entries)

    async def watch(self, request: Request) -> AsyncGenerator[Event, None]:
        """Follows a collection. It also leaves a node whose replica is cut off from most others."""
        failures = 0
        most_owners = 1  # nodes of release 0.4 do not say that they are cut off
        moves = 0  # since a replica reached a majority
        request.query["progress"] = True
        while True:
            node = self.nodes[0]
            stay_until = time.monotonic() + min(moves * STAY_STEP, MAX_STAY)
            try:
                async with aclosing(self._events(node, request)) as events:
                    async for event in events:
                        if isinstance(event, Reset):
                            request.query["cursor"] = None
                        if not isinstance(event, Checkpoint):
                            yield event
                            continue
                        if not request.query["cursor"] and not isinstance(event, Listed):  # release 0.4
                            yield Listed(event.cursor, event.owners)
                        yield event
                        request.query["cursor"] = event.cursor
                        failures = 0
                        most_owners = max(most_owners, event.owners)
                        seems_cut_off = not request.query["progress"] and 2 * event.owners <= most_owners
                        if not event.cut_off and not seems_cut_off:
                            moves = 0
                        elif time.monotonic() >= stay_until:
                            moves += 1
                            break
            except UnavailableError as error:
                error.may_be_stored = False
                yield Interrupted(error)
            except DynamoError as error:
                if not request.query["progress"] or 'parameter "progress" is unknown' not in str(error):
                    raise
                request.query["progress"] = None  # release 0.4
                continue
            request.query["progress"] = True
            self._demote(node)
            await sleep(backoff(failures))
            failures += 1

    async def _events(self, node: Node, request: Request) -> AsyncGenerator[Event, None]:
        head = self._head(node, request, {})
        with node.use(await node.connect(self._attempt), WATCH_SILENCE) as connection:
            response = await connection.exchange(head, b"")
            if response.status != 200:
                response.body = await connection.read_body()
                raise response.error()
            rest = b""
            while part := await connection.read_part():
                *lines, rest = (rest + part).split(b"\n")
                for line in lines:
                    if event := event_of(json.loads(line)):
                        yield event
            raise ConnectionError("the node has ended the watch")
