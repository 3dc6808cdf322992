"""Tests with answers that real nodes do not give on demand."""

import asyncio
import json
import unittest
from http.server import BaseHTTPRequestHandler, HTTPServer
from itertools import islice
from threading import Thread
from typing import Any

from nodes import PATIENT

from dynamo_kv import AccessError, BatchError, Client, Listed, Progress, UnavailableError
from dynamo_kv.asyncio import Client as AsyncClient
from dynamo_kv.django.cache import DynamoCache
from dynamo_kv.limits import DynamoStorage


def failure(code: str, outcome: str = "not_written") -> object:
    return {"error": {"code": code, "outcome": outcome, "message": ""}}


class AnswersTest(unittest.TestCase):
    def serve(self, *answers: tuple[int, object]) -> Client:
        """Returns a client that gets these statuses and bodies, and notes its requests in `sent`."""
        self.sent: list[Any] = []
        sent = self.sent

        class Handler(BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                self.body = self.rfile.read(int(self.headers["Content-Length"]))
                status, body = answers[len(sent)]
                sent.append(self)
                head = f"HTTP/1.0 {status}\r\nDynamo-Context: c{len(sent)}\r\nETag: 7\r\n"
                head += "Dynamo-Expires: 2100-01-31T10:00:00Z\r\n\r\n" if body == "expiring" else "\r\n"
                self.wfile.write(head.encode())
                self.wfile.write(json.dumps(body).encode() + b"\n")

            do_PUT = do_POST = do_GET  # noqa: N815

        server = self.enterContext(HTTPServer(("127.0.0.1", 0), Handler))
        Thread(target=server.serve_forever, args=[0.01]).start()
        self.addCleanup(server.shutdown)
        self.address = f"127.0.0.1:{server.server_port}"
        return Client(self.address, timeout=60, attempt_timeout=60)

    def test_put_keeps_its_id_and_an_unknown_outcome(self) -> None:
        with self.assertRaises(AccessError) as caught:
            self.serve((502, "proxy"), (403, failure("forbidden"))).put("k", "v")
        self.assertTrue(caught.exception.may_be_stored)
        first, second = (request.headers["Idempotency-Key"] for request in self.sent)
        self.assertTrue(first and first == second)

    def test_update_starts_again_if_the_key_has_expired(self) -> None:
        answers = (200, "expiring"), (400, failure("invalid_request")), (404, failure("not_found")), (200, "")
        self.serve(*answers).update("k", lambda _: "v")
        self.assertEqual(["expires" in request.path for request in self.sent], [False, True, False, False])
        self.serve(*answers).guarded("k").update(lambda _: "v")
        self.assertEqual(["expires" in request.path for request in self.sent], [False, True, False, False])

    def test_updates_and_limits_work_on_fallbacks_alone(self) -> None:
        no_owner = 503, {"error": {"code": "quorum", "acknowledged": 2, "required": 2, "message": ""}}
        db = self.serve(no_owner, no_owner, (200, ""), no_owner)
        with self.assertRaises(UnavailableError) as caught:
            db.get("k")
        self.assertTrue(caught.exception.fallbacks_only)
        db.update("k", lambda siblings: str(len(siblings)))
        self.assertEqual(self.sent[2].body, b"0")
        self.assertEqual(DynamoStorage(f"dynamo://{self.address}", **PATIENT).get("user"), 0)

    def test_limit_reads_the_count_after_an_unknown_outcome(self) -> None:
        self.serve((200, ""), (503, failure("quorum", "unknown")), (200, {"value": 3}))
        self.assertEqual(DynamoStorage(f"dynamo://{self.address}", **PATIENT).incr("k", 60), 3)
        self.assertEqual([request.command for request in self.sent], ["GET", "POST", "GET"])

    def test_cache_counts_beyond_64_bits(self) -> None:
        self.serve((200, ""), (409, failure("not_a_number")), (200, 2**64), (200, ""))
        self.assertEqual(DynamoCache(self.address, {"OPTIONS": PATIENT}).incr("k"), 2**64 + 1)
        self.assertEqual((int(self.sent[-1].body), self.sent[-1].headers["If-Match"]), (2**64 + 1, '"7"'))

    def test_only_lists_for_deletes_confirm_them(self) -> None:
        self.assertEqual(list(self.serve((200, {}), (200, {}), (200, {})).keys()), [])
        DynamoStorage(f"dynamo://{self.address}", **PATIENT).reset()
        DynamoCache(self.address, {"OPTIONS": {**PATIENT, "guarded": False}}).clear()
        confirmed = [request.headers["Dynamo-Confirm-Deletes"] for request in self.sent]
        self.assertEqual(confirmed, [None, "default", "default"])

    def test_clearing_fails_with_a_later_page(self) -> None:
        pages = [(200, {"keys": [], "cursor": "x"}), (503, failure("quorum")), (403, failure("forbidden"))]
        self.serve(*pages, *pages)  # the last error ends the retries
        self.assertRaises(AccessError, DynamoStorage(f"dynamo://{self.address}", **PATIENT).reset)
        cache = DynamoCache(self.address, {"OPTIONS": {**PATIENT, "guarded": False}})
        self.assertRaises(AccessError, cache.clear)

    def test_increment_is_retried_only_if_not_written(self) -> None:
        probe = (200, "")
        with self.assertRaises(UnavailableError) as caught:
            self.serve(probe, (503, failure("quorum")), probe, (503, failure("quorum", "unknown"))).counter(
                "k"
            ).add()
        self.assertTrue(caught.exception.may_be_stored)
        self.assertEqual([request.command for request in self.sent], ["GET", "POST"] * 2)

    def test_session_sends_the_context_of_its_write(self) -> None:
        session = self.serve((200, ""), (200, "")).session()
        session.put("k", "v")
        session.get("k")
        self.assertEqual(self.sent[1].headers["Dynamo-Seen"], "c1")

    def test_guarded_keys_are_read_singly_if_a_node_refuses_their_batch(self) -> None:
        db = self.serve((400, failure("invalid_request")), (200, 1), (404, failure("not_found")))
        self.assertEqual([state.version for state in db.get_many_guarded(["a", "b"]).values()], [7, 0])
        self.assertEqual([request.command for request in self.sent], ["POST", "GET", "GET"])

    def test_batch_retries_only_temporary_failures(self) -> None:
        results = [{}, failure("timeout", "unknown"), failure("too_large")]
        db = self.serve((200, {"results": results}), (200, {"results": [failure("storage_full")]}))
        with self.assertRaises(BatchError) as caught:
            db.put_many({"a": "1", "b": "2", "c": "3"})
        self.assertEqual(
            {k: e.may_be_stored for k, e in caught.exception.errors.items()}, {"b": True, "c": False}
        )
        first, second = (json.loads(request.body)["requests"] for request in self.sent)
        self.assertEqual(second, first[1:2])

    def test_range_continues_after_an_empty_page(self) -> None:
        db = self.serve((200, {"rows": [], "cursor": "x"}), (200, {"rows": [{"row": "a"}]}))
        self.assertEqual([row.key for row in db.collection("c").range()], ["a"])
        self.assertIn("cursor=x", self.sent[1].path)

    def test_watch_drops_its_cursor_at_a_reset(self) -> None:
        reset = (200, {"reset": True})
        db = self.serve((200, {"current": True, "cursor": "x", "owners": 3}), reset, reset)
        list(islice(db.collection("c").watch(), 5))
        self.assertEqual(["cursor=x" in request.path for request in self.sent], [False, True, False])

    def test_watch_leaves_a_node_that_is_cut_off(self) -> None:
        db = self.serve(
            (200, {"listed": True, "cursor": "x", "owners": 1, "cut_off": True}),
            (200, {"progress": True, "cursor": "y", "owners": 2}),
        )
        events = list(islice(db.collection("c").watch(), 2))
        self.assertEqual(events, [Listed("x", 1, cut_off=True), Progress("y", 2)])
        self.assertIn("cursor=x", self.sent[1].path)

    def test_open_watches_end_quietly_with_the_event_loop(self) -> None:
        self.serve(*[(200, {"reset": True})] * 10)
        watches = [AsyncClient(self.address).collection("c").watch() for _ in range(10)]

        async def begin() -> None:
            for watch in watches:
                await anext(watch)

        with self.assertNoLogs("asyncio"):
            asyncio.run(begin())

    def test_secret_needs_tls(self) -> None:
        with self.assertRaisesRegex(ValueError, "only with TLS"):
            Client("db.invalid", user="ann", secret="x")  # noqa: S106
