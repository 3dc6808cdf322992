"""Failover and retries, by the table "What may be retried" in docs/errors.md."""

import logging
import math
import random
import time
from collections.abc import AsyncGenerator, Callable, Hashable, Iterator, Sequence
from contextlib import contextmanager, suppress

from .._attempts import Attempts, Memory, Write
from .._errors import DynamoError, UnavailableError
from .._local import Local
from .._state import Access
from .._types import Duration, Name, RequestReport
from .._wire import Json, Request, Response, seconds
from .http import Connection, Node
from .order import Turn
from .queues import Queues
from .system import owner, sleep, start

# Times are in seconds.
MAX_NODE_TIMEOUT = 60  # the most that nodes accept
NODE_SHARE = 2 / 3  # of an attempt's time, so that the node can report its timeout and the outcome
MIN_ATTEMPT = 0.05  # a shorter attempt would only hide the previous error
PROBE_AFTER = 5  # without an answer, a node must answer a probe before it gets an unrepeatable write
RETURN_EVERY = 5  # how often the client checks whether a node that it has left is back
LONG_POLL = 2  # short, so that a waiter soon notices a frozen node


def backoff(failures: int) -> float:
    """Returns a pause that doubles from 20 ms to 1 s."""
    return min(1, 0.02 * 2.0 ** min(failures, 6)) * random.uniform(0.5, 1)


def deadline_after(duration: Duration | None) -> float:
    return math.inf if duration is None else time.monotonic() + seconds(duration)


class Cluster:
    """Sends all requests to the first node. A node that fails becomes the last one, until it is back."""

    def __init__(
        self,
        nodes: list[Node],
        authorization: str | None,
        timeout: float,
        attempt: float,
        max_in_flight: int,
        on_request: Callable[[RequestReport], object] | None,
    ) -> None:
        self.nodes = nodes  # replaced and never changed, so that threads need no lock
        self.timeout = timeout
        self.attempt = attempt
        self.queues = Local(lambda: Queues(max_in_flight), owner)
        self.memory = Memory()
        self.closings = 0  # a watch ends when this number changes
        self._preferred = nodes  # the order without failures
        self._authorization = authorization
        self._on_request = on_request
        self._watching = Local(set[Connection])
        self._served = -math.inf  # monotonic time of the latest final answer to a request of a queue
        self._return_at = math.inf  # monotonic time of the next check of preferred nodes

    def demote(self, node: Node) -> None:
        self._return_at = time.monotonic() + RETURN_EVERY
        self.nodes = sorted(self.nodes, key=lambda other: other is node)
        node.disconnect()

    def head(self, node: Node, request: Request, query: Json) -> bytes:
        return request.head(query, {"Host": node.name, "Authorization": self._authorization})

    def end_watches(self) -> None:
        self.closings += 1
        for connection in self._watching.get().copy():
            connection.socket.interrupt()

    @contextmanager
    def interrupting(self, connection: Connection) -> Iterator[None]:
        """Lets `end_watches` interrupt a connection."""
        watching = self._watching.get()
        watching.add(connection)
        try:
            yield
        finally:
            watching.discard(connection)

    @contextmanager
    def reporting(self, node: Node, request: Request) -> Iterator[RequestReport]:
        """Reports an HTTP request to the hook when it has ended."""
        report = RequestReport(request.method, request.path, node.name)
        began = time.monotonic()
        try:
            yield report
        except BaseException as error:
            report.error = None if isinstance(error, GeneratorExit) else error
            raise
        finally:
            report.seconds = time.monotonic() - began
            try:
                if self._on_request:
                    self._on_request(report)
            except Exception:  # it must not hide the outcome of a write
                logging.getLogger("dynamo_kv").exception("on_request has failed")

    def turn(self, names: Sequence[Hashable], access: Access) -> Turn:
        return Turn(self.queues.get().order, names, access)

    def timeout_of(self, query: Json) -> float:
        """Returns the time limit of a call with these options."""
        own = query.get("timeout")
        if own is None:
            return self.timeout
        if not seconds(own) > 0:
            raise ValueError(f"timeout is {own}; it must be above 0")
        return seconds(own)

    async def await_writes(self, names: Sequence[Hashable], query: Json) -> float:
        """Lets a read wait for the earlier writes of its keys, and returns its deadline."""
        return await self.turn(names, "read").wait(self.timeout_of(query))

    async def call_in_order(self, name: Hashable, access: Access, request: Request) -> Response:
        """Runs a request when the earlier writes of its key have ended."""
        turn = self.turn([name], access)
        try:
            deadline = await turn.wait(self.timeout_of(request.query))
            return await self.call(request, deadline)
        finally:
            turn.end()

    async def write(self, name: Name, request: Request, own_id: str | None = None) -> Response:
        """Runs a repeatable write of an ordinary key or row in order, and remembers its outcome."""
        write = Write(self.memory, name, own_id)
        request.headers["Idempotency-Key"] = write.id
        request.attempts = Attempts([write], is_batch=False)
        turn = self.turn([name], "write")
        try:
            response = await self.call(request, await turn.wait(self.timeout_of(request.query)))
            write.succeed(response.headers.get("dynamo-receipt"))
            return response
        finally:
            write.end()
            turn.end()

    async def call(self, request: Request, deadline: float = math.inf, attempt: float = math.inf) -> Response:
        """Runs a request when it has its turn. `deadline` and `attempt` can shorten the time limits."""
        began = time.monotonic()
        extra = request.extra_seconds()
        patience = min(attempt, self.attempt) + extra
        timeout = self.timeout + 2 * extra
        if request.query.get("timeout") is not None:
            timeout = self.timeout_of(request.query) + request.query.get("wait", 0)
            deadline = min(deadline, began + timeout)
        if began > self._return_at and self.nodes[0] is not self._preferred[0]:
            self._return_at = began + RETURN_EVERY
            start(self._return_to_preferred)
        if not request.queue:
            return await self._retry(request, patience, min(deadline, began + timeout))

        def end() -> float:  # time in the queue counts only while the cluster answers no other request
            return min(deadline, max(began, self._served) + timeout)

        queue = self.queues.get().in_flight[request.queue]
        if await queue.enter(deadline - began):
            try:
                if time.monotonic() < end():
                    return await self._retry(request, patience, end())
            finally:
                queue.leave()
        raise UnavailableError("timed out behind other requests of this client; nothing was sent", "timeout")

    async def _retry(self, request: Request, patience: float, deadline: float) -> Response:
        attempts = request.attempts
        if attempts:
            await self._await_unanswered(attempts, deadline)
        failures = 0
        while True:
            node = self.nodes[0]
            try:
                response = await self._try(node, request, patience, deadline)
                self._note_served(request)
                return response
            except DynamoError as error:
                if attempts:
                    attempts.fail(error)
                request.may_be_stored |= error.may_be_stored and request.method != "GET"
                error.may_be_stored = request.may_be_stored
                if not isinstance(error, UnavailableError) or error.fallbacks_only:
                    self._note_served(request)
                    raise
                pause = 0.0
                if not (attempts and attempts.was_our_fault(error)):
                    self.demote(node)
                    failures += 1
                    if failures % len(self.nodes) == 0:  # all nodes have failed, so they may just be slow
                        pause = backoff(failures // len(self.nodes))
                        patience *= 2 if error.code == "timeout" else 1
                if attempts:
                    pause = max(pause, attempts.pause())
                could_run_twice = request.may_be_stored and not request.repeatable
                out_of_time = time.monotonic() + pause + MIN_ATTEMPT > deadline
                if could_run_twice or out_of_time or (attempts and attempts.are_used_up()):
                    raise
            await sleep(pause)

    async def _await_unanswered(self, attempts: Attempts, deadline: float) -> None:
        """Waits until no node can begin an earlier write of the keys that was left without an answer."""
        attempts.recall()
        pause = attempts.pause()
        if pause <= 0:
            return
        if time.monotonic() + pause > deadline:
            raise UnavailableError("timed out behind earlier writes of the key; nothing was sent", "timeout")
        await sleep(pause)

    def _note_served(self, request: Request) -> None:
        if request.queue:
            self._served = time.monotonic()

    async def _try(self, node: Node, request: Request, patience: float, deadline: float) -> Response:
        def left() -> float:
            return max(MIN_ATTEMPT, deadline - time.monotonic())

        patience = min(patience, left())
        if not request.repeatable and time.monotonic() - node.answered > PROBE_AFTER:
            await self._probe(node, patience)
        # Without a retry, giving up early gains nothing, unless the caller is in a hurry.
        limit = patience if request.repeatable or request.urgent else left()
        query: Json = {"timeout": min(limit * NODE_SHARE, MAX_NODE_TIMEOUT)}
        if request.attempts:
            request.headers |= request.attempts.begin(node.clock, query["timeout"], request.extra_seconds())
        response = await self._send(node, request, query, patience, limit)
        if request.accept:
            request.accept(response)
        return response

    async def _send(
        self, node: Node, request: Request, query: Json, connect: float, limit: float
    ) -> Response:
        """Sends one HTTP request, and raises an error unless a node reports success."""
        head = self.head(node, request, query)
        with self.reporting(node, request) as report:
            with node.use(await node.connect(connect), limit) as connection:
                if request.attempts:
                    request.attempts.note_sending()
                response = await connection.exchange(head, request.body)
                if request.attempts:
                    request.attempts.note_answer(node.clock, response.headers.get("dynamo-clock", ""))
                response.body = await connection.read_body()
            response.describe(report)
            if response.is_from_node and (response.status <= 300 or response.status == 304):
                return response
            error = response.error()
            if error.code == "not_found" and request.missing_ok:
                return response
            raise error

    async def _probe(self, node: Node, limit: float) -> None:
        try:
            await self._send(node, Request("GET", "/health"), {}, limit, limit)
        except DynamoError as error:
            error.may_be_stored = False
            if error.code in ("network", "timeout"):  # any answer will do: a proxy may hide this path
                raise

    async def _return_to_preferred(self) -> None:
        """Moves to the first preferred node that can serve all keys, so that clients spread evenly again."""
        health = Request("GET", "/health", {"available": "all", "filled": True})
        for node in self._preferred[: self._preferred.index(self.nodes[0])]:
            with suppress(DynamoError):
                await self._send(node, health, {}, self.attempt, self.attempt)
                left = self.nodes[0]
                self.nodes = [node, *(other for other in self._preferred if other is not node)]
                left.disconnect()
                return

    async def pages(self, request: Request, limit: int | None = None) -> AsyncGenerator[Json]:
        """Yields the pages of a list. With a limit, they have at most that many rows together."""
        while limit is None or limit > 0:
            if limit:
                request.query["limit"] = min(limit, 1000)
            page = (await self.call(request)).json()
            yield page
            if "cursor" not in page:
                return
            request.query["cursor"] = page["cursor"]
            limit = limit and limit - len(page.get("rows") or [])

    async def poll[T](
        self,
        request: Request,
        decode: Callable[[Response], T],
        condition: Callable[[T], object],
        deadline: float,
    ) -> T | None:
        """Reads a key after each change, until it meets a condition. Returns None at the deadline."""
        request.query["wait"] = LONG_POLL  # without an ETag, the node answers at once
        while True:
            response = await self.call(request)
            if response.status != 304:
                if condition(state := decode(response)):
                    return state
                request.headers["If-None-Match"] = response.headers.get("etag", '"0"')
            wait = min(deadline - time.monotonic(), LONG_POLL)
            if wait <= 0:
                return None
            request.query["wait"] = request.extra_time = wait
            request.queue = None  # it would keep the write that it waits for from being sent
