"""Tests of what keeps earlier writes from coming back, with servers that imitate nodes."""

import asyncio
import json
import time
import unittest
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from email.message import Message
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Barrier, Event, Thread
from typing import Any
from unittest.mock import patch

from nodes import PATIENT

from dynamo_kv import AccessError, BatchError, Client, InvalidRequestError, UnavailableError
from dynamo_kv._attempts import Memory
from dynamo_kv.asyncio import Client as AsyncClient

WINDOW = 0.1  # seconds in which a node may begin an attempt


@dataclass
class Received:
    headers: Message
    items: list[dict[str, Any]]  # of a batch
    time: float  # milliseconds on the node's clock

    @property
    def begin_by(self) -> int:
        return int(self.headers["Dynamo-Begin-By"])


Answer = tuple[int, object] | None  # a status and a body; None breaks the connection
OK = 200, {"value": 1}


def failure(code: str, outcome: str = "not_written") -> object:
    return {"error": {"code": code, "outcome": outcome, "message": ""}}


UNKNOWN = 503, failure("quorum", "unknown")
FORBIDDEN = 403, failure("forbidden")


class Server(ThreadingHTTPServer):
    """Gives its answers in order, and then OK. The receipt for its nth request is rn."""

    def __init__(self, answers: list[Answer | Callable[[], Answer]]) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.address = f"127.0.0.1:{self.server_port}"
        self.answers = answers
        self.received: list[Received] = []
        self.ahead = 0  # seconds by which its clock is ahead
        self.is_old = False

    def now(self) -> float:
        return (time.time() + self.ahead) * 1000

    def sent(self, header: str) -> list[str | None]:
        return [request.headers[header] for request in self.received]


class Handler(BaseHTTPRequestHandler):
    server: Server

    def do_GET(self) -> None:
        server = self.server
        body = self.rfile.read(int(self.headers["Content-Length"]))
        items = json.loads(body)["requests"] if body.startswith(b'{"requests"') else []
        server.received.append(Received(self.headers, items, server.now()))
        receipt = f"r{len(server.received)}"
        scripted = server.answers.pop(0) if server.answers else OK
        answer = scripted() if callable(scripted) else scripted
        if answer is None:
            return
        head = f"HTTP/1.0 {answer[0]}\r\nDynamo-Request-Id: id\r\nETag: 7\r\n"
        if not server.is_old:
            head += f"Dynamo-Clock: {int(server.now())}\r\nDynamo-Receipt: {receipt}\r\n"
        with suppress(OSError):
            self.wfile.write(f"{head}\r\n{json.dumps(answer[1])}".encode())

    do_PUT = do_POST = do_DELETE = do_GET  # noqa: N815


@patch("dynamo_kv._attempts.BEGIN_WITHIN", WINDOW)
class AttemptsTest(unittest.TestCase):
    def serve(self, *answers: Answer | Callable[[], Answer]) -> tuple[Server, Client]:
        server = self.enterContext(Server([*answers]))
        Thread(target=server.serve_forever, args=[0.01]).start()
        self.addCleanup(server.shutdown)
        return server, Client(server.address, **PATIENT)

    def test_number_grows_only_after_an_unknown_outcome(self) -> None:
        server, db = self.serve((503, failure("quorum")), UNKNOWN, (503, failure("overloaded")))
        db.put("k", "v")
        self.assertEqual(server.sent("Dynamo-Attempt"), ["1", "1", "2", "2"])

    @patch("dynamo_kv._attempts.MAX_NUMBER", 2)
    def test_write_fails_after_the_last_number(self) -> None:
        _, db = self.serve(UNKNOWN, UNKNOWN)
        self.assertRaises(UnavailableError, db.put, "k", "v")

    def test_each_kind_of_write_passes_on_the_receipt_of_its_key(self) -> None:
        server, db = self.serve()
        db.put("k", "v")
        db.set(b"k").add("m")
        db.expiry("k").set(60)
        db.session().delete("k")
        db.collection("k").put("k", "v")
        db.collection("k").map("k").delete()
        db.put("other", "v")
        self.assertEqual(server.sent("Dynamo-Receipts"), [None, "r1", "r2", "r3", None, "r5", None])

    def test_reads_increments_and_guarded_keys_take_no_part(self) -> None:
        server, db = self.serve()
        db.put("k", "v")
        db.get("k")
        db.counter("k").add()
        db.guarded("k").put("v")
        db.delete("k")
        self.assertEqual(set(server.sent("Dynamo-Attempt")[1:-1]), {None})
        self.assertEqual([sent for sent in server.sent("Dynamo-Receipts") if sent], ["r1"])

    def test_next_write_names_only_the_failed_writes_that_may_be_stored(self) -> None:
        server, db = self.serve(OK, UNKNOWN, FORBIDDEN, FORBIDDEN, UNKNOWN)
        db.put("k", "v")
        for _ in range(2):
            self.assertRaises(AccessError, db.put, "k", "v")
        db.delete("k")
        db.delete("k")
        failed = server.sent("Idempotency-Key")[1]
        self.assertRegex(str(failed), "^[0-9a-f]{32}$")
        self.assertEqual(server.sent("Dynamo-Receipts")[3:], [f"r1,{failed}"] * 3 + ["r6"])

    def test_own_id_is_neither_numbered_nor_named(self) -> None:
        server, db = self.serve(UNKNOWN, FORBIDDEN)
        self.assertRaises(AccessError, db.put, "k", "v", idempotency_key="mine")
        db.delete("k")
        self.assertEqual(server.sent("Dynamo-Attempt"), ["0", "0", "1"])
        self.assertEqual(server.sent("Dynamo-Receipts"), [None] * 3)

    def test_retry_waits_until_an_unanswered_attempt_cannot_begin(self) -> None:
        for answer in None, (502, "proxy"), (503, failure("stopped", "unknown")):
            server, db = self.serve(answer)
            db.put("k", "v")
            first, second = server.received
            self.assertGreater(second.time, first.begin_by, answer)

    def test_write_waits_for_a_cancelled_one_and_names_it(self) -> None:
        async def cancel_and_delete(in_batch: bool) -> None:
            arrived, released = Event(), Event()

            def hang() -> None:
                arrived.set()
                released.wait()

            server, _ = self.serve(hang)
            db = AsyncClient(server.address, **PATIENT)
            putting = asyncio.create_task(db.put_many({"k": "v"}) if in_batch else db.put("k", "v"))
            deleting = asyncio.create_task(db.delete("k"))
            await asyncio.to_thread(arrived.wait)
            putting.cancel()
            await deleting
            released.set()
            put, delete = server.received
            put_id = put.items[0]["idempotency_key"] if in_batch else put.headers["Idempotency-Key"]
            self.assertEqual(delete.headers["Dynamo-Receipts"], put_id)
            self.assertGreater(delete.time, put.begin_by)

        for in_batch in False, True:
            asyncio.run(cancel_and_delete(in_batch))

    def test_write_that_cannot_wait_is_not_sent(self) -> None:
        server, db = self.serve(None)
        with patch("dynamo_kv._attempts.BEGIN_WITHIN", 30), patch("dynamo_kv._attempts.MAX_NUMBER", 1):
            self.assertRaises(UnavailableError, db.put, "k", "v")
        with self.assertRaises(UnavailableError) as caught:
            db.delete("k", timeout=1)
        self.assertEqual((caught.exception.may_be_stored, len(server.received)), (False, 1))

    def test_concurrent_writes_keep_both_receipts(self) -> None:
        both = Barrier(2)

        def meet(receipt: str) -> Answer:
            both.wait()
            return 200, {"results": [{"receipt": receipt}]}

        server, db = self.serve(OK, lambda: meet("a"), lambda: meet("b"))
        db.put("k", "v")
        with ThreadPoolExecutor(2) as pool:
            list(pool.map(db.put_many, [{"k": "1"}, {"k": "2"}]))
        db.delete("k")
        self.assertIn(server.sent("Dynamo-Receipts")[-1], ["a,b", "b,a"])

    def test_node_corrects_the_clock_of_the_client(self) -> None:
        for ahead, answers in (3600, [(504, failure("timeout"))]), (-3600, []):
            server, _ = self.serve(*answers)
            server.ahead = ahead
            other, _ = self.serve()
            db = Client([server.address, other.address], shuffle=False, **PATIENT)
            db.put("k", "v")
            db.put("k", "v")
            self.assertEqual(other.received, [])
            for request in server.received[1:]:
                self.assertAlmostEqual(request.begin_by, request.time, delta=60_000)

    def test_batch_keeps_the_outcome_of_each_key(self) -> None:
        first = [{"receipt": "a"}, failure("stopped", "unknown"), failure("quorum"), failure("forbidden")]
        second = [failure("forbidden"), {"receipt": "c"}]
        server, db = self.serve(
            (200, {"results": first}), (200, {"results": second}), (200, {"results": [{}] * 4})
        )
        self.assertRaises(BatchError, db.put_many, dict.fromkeys("abcd", "v"))
        db.delete_many([*"abcd"])
        put, retry, delete = server.received
        self.assertEqual(server.sent("Dynamo-Attempt"), ["1", "2", "1"])
        self.assertGreater(retry.time, put.begin_by)
        receipts = [item.get("receipts") for item in delete.items]
        self.assertEqual(receipts, [["a"], [put.items[1]["idempotency_key"]], ["c"], None])
        self.assertIsNone(delete.headers["Dynamo-Receipts"])

    def test_only_an_old_node_gets_a_refused_batch_again_without_receipts(self) -> None:
        refusal = 400, failure("invalid_request")
        server, db = self.serve(OK, refusal, refusal, (200, {"results": [{}]}), refusal, refusal)
        db.put("k", "v")
        self.assertRaises(BatchError, db.delete_many, ["k"])
        server.is_old = True
        db.delete_many(["k"])
        with self.assertRaises(BatchError) as caught:
            db.delete_many(["k"])
        self.assertIsInstance(caught.exception.errors["k"], InvalidRequestError)
        receipts = [request.items[0].get("receipts") for request in server.received[1:]]
        self.assertEqual(receipts, [["r1"], ["r1"], None, ["r1"], None])

    def test_memory_is_bounded(self) -> None:
        for size, kept in (40, 10_000), (2048, 1000):
            memory = Memory()
            names = [(None, b"%d" % i) for i in range(4 * kept)]
            for name in names:
                memory.add(name, "r" * size, (), 0)
            remembered = [name for name in names if memory.get(name).receipts]
            self.assertEqual(remembered[-kept:], names[-kept:])
            self.assertLess(len(remembered), 2.1 * kept)

    def test_hot_key_keeps_its_latest_receipts_and_displaces_no_other_key(self) -> None:
        memory = Memory()
        cold, hot = (None, b"cold"), (None, b"hot")
        memory.add(cold, "r", (), 0)
        receipts = [f"{i:2048}" for i in range(3000)]
        for receipt in receipts:
            memory.add(hot, receipt, (), 0)
        self.assertEqual([*memory.get(hot).receipts], receipts[-32:])
        self.assertEqual(memory.get(cold).receipts, ("r",))
