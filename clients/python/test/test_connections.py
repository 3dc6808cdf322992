"""Tests of queues, time limits and the choice of nodes, with servers that imitate nodes."""

import asyncio
import unittest
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from queue import SimpleQueue
from threading import Event, Thread
from typing import Any
from unittest.mock import patch

from nodes import PATIENT

from dynamo_kv import Client, DynamoError, Interrupted, RequestReport, UnavailableError
from dynamo_kv.asyncio import Client as AsyncClient


class Server(ThreadingHTTPServer):
    """Gives the same answer to all requests, while `awake` is set."""

    request_queue_size = 64

    def __init__(self, body: str) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.address = f"127.0.0.1:{self.server_port}"
        self.status, self.header, self.body = 200, "Dynamo-Request-Id: id", body
        self.paths: SimpleQueue[str] = SimpleQueue()
        self.connections: set[object] = set()
        self.awake = Event()
        self.awake.set()


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: Server

    def do_GET(self) -> None:
        server = self.server
        self.rfile.read(int(self.headers["Content-Length"]))
        server.connections.add(self)
        server.paths.put(self.path)
        server.awake.wait()
        head = f"HTTP/1.1 {server.status}\r\n{server.header}\r\nContent-Length: {len(server.body)}"
        with suppress(OSError):
            self.wfile.write(f"{head}\r\n\r\n{server.body}".encode())

    do_PUT = do_POST = do_DELETE = do_GET  # noqa: N815


class ConnectionsTest(unittest.TestCase):
    def serve(self, body: str = "x") -> Server:
        server = self.enterContext(Server(body))
        Thread(target=server.serve_forever, args=[0.01]).start()
        self.addCleanup(server.shutdown)
        self.addCleanup(server.awake.set)
        return server

    def connect(self, *servers: Server, **options: Any) -> Client:
        return self.enterContext(Client([s.address for s in servers], shuffle=False, **PATIENT, **options))

    def test_many_requests_share_few_connections(self) -> None:
        server = self.serve()

        async def flood() -> None:
            async with AsyncClient(server.address, max_in_flight=3, **PATIENT) as db:
                await asyncio.gather(*(db.get("k") for _ in range(200)))

        asyncio.run(flood())
        self.assertEqual((len(server.connections), server.paths.qsize()), (3, 200))

    def test_time_in_a_moving_queue_does_not_count(self) -> None:
        server = self.serve()
        answers: list[RequestReport] = []

        async def flood() -> None:
            async with AsyncClient(
                server.address, max_in_flight=1, on_request=answers.append, **PATIENT
            ) as db:
                await asyncio.gather(*(db.get("k") for _ in range(10)))

        with patch("dynamo_kv._async.cluster.time", monotonic=lambda: 20 * len(answers)):
            asyncio.run(flood())
        self.assertEqual([answer.status for answer in answers], [200] * 10)

    def test_timeout_of_a_call_ends_its_wait_in_the_queue(self) -> None:
        server = self.serve()
        server.awake.clear()
        db = self.connect(server, max_in_flight=1)
        with ThreadPoolExecutor() as pool:
            first = pool.submit(db.get, "k")
            server.paths.get()
            with self.assertRaises(UnavailableError) as caught:
                db.put("k", "v", timeout=0.01)
            server.awake.set()
        self.assertFalse(caught.exception.may_be_stored)
        self.assertTrue(server.paths.empty())
        self.assertEqual([first.result().value, db.get("k").value], [b"x", b"x"])

    def test_timeout_of_a_call_ends_its_wait_for_a_node(self) -> None:
        server = self.serve()
        server.awake.clear()
        db = Client(server.address, timeout=3600)
        for call in db.ping, db.counter("k").get, db.guarded("k").get, db.collection("c").count:
            with self.assertRaises(UnavailableError):
                call(timeout=0.01)

    def test_answer_of_a_stranger_is_no_result(self) -> None:
        stranger = self.serve('{"error": {"code": "not_found", "message": ""}}')
        stranger.header = "Location: /login"
        node = self.serve()
        for stranger.status in 200, 302:
            self.assertEqual(self.connect(stranger, node).get("k").value, b"x")
            self.assertIsInstance(next(self.connect(stranger).collection("c").watch()), Interrupted)
            with self.assertRaisesRegex(UnavailableError, "not a node.*may be stored"):
                self.connect(stranger, node).counter("k").add()
        stranger.status = 404
        with self.assertRaisesRegex(DynamoError, "not a node"):
            self.connect(stranger).get("k")

    @patch("dynamo_kv._sync.cluster.RETURN_EVERY", -1)
    @patch("dynamo_kv._sync.cluster.start", lambda run: run())
    def test_returns_to_a_node_that_is_back(self) -> None:
        first = self.serve("first")
        first.status = 503
        db = self.connect(first, self.serve("second"))
        self.assertEqual([db.get("k").value, db.get("k").value], [b"second"] * 2)
        first.status = 200
        self.assertEqual(db.get("k").value, b"first")
        paths = [first.paths.get().partition("?")[0] for _ in range(4)]
        self.assertEqual(paths, ["/v1/kv/k", "/health", "/health", "/v1/kv/k"])

    def test_waiters_for_a_lock_do_not_fail_one_after_another(self) -> None:
        server = self.serve()
        server.status = 403

        async def crowd() -> list[object]:
            async with AsyncClient(server.address, **PATIENT) as db:
                return [
                    *await asyncio.gather(
                        *(db.lock("k").acquire() for _ in range(20)), return_exceptions=True
                    )
                ]

        self.assertEqual({type(outcome) for outcome in asyncio.run(crowd())}, {DynamoError})
        self.assertGreater(len(server.connections), 1)

    def test_hook_gets_each_attempt(self) -> None:
        first, second = self.serve(), self.serve()
        first.status = 503
        reports: list[RequestReport] = []
        self.connect(first, second, on_request=reports.append).put("k", "v")
        self.assertEqual({(r.method, r.path, r.request_id) for r in reports}, {("PUT", "/v1/kv/k", "id")})
        outcomes = [(r.node, r.status, r.error is None) for r in reports]
        self.assertEqual(outcomes, [(first.address, 503, False), (second.address, 200, True)])

    def test_failure_of_the_hook_is_logged(self) -> None:
        with self.assertLogs("dynamo_kv"):
            self.assertEqual(self.connect(self.serve(), on_request=lambda _: 1 / 0).get("k").value, b"x")

    @patch("dynamo_kv._sync.watch.WATCH_SILENCE", 3600)
    def test_close_ends_a_watch_at_a_silent_node(self) -> None:
        server = self.serve()
        server.awake.clear()
        db = self.connect(server)
        with ThreadPoolExecutor() as pool:
            events = pool.submit(lambda: list(db.collection("c").watch()))
            server.paths.get()
            db.close()
        self.assertEqual(events.result(), [])

    def test_no_option_is_dropped(self) -> None:
        db: Any = self.connect(self.serve())
        self.assertRaises(TypeError, db.set("k").delete, context="c")
        self.assertRaises(TypeError, db.delete, "k", row="r")
        self.assertRaises(TypeError, db.collection("c").delete_range, start="a", to="m")
        self.assertRaises(TypeError, list, db.keys(limit=1))
