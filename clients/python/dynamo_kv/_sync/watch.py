# Code generated from _async/watch.py by `make clients-fmt`. DO NOT EDIT.
"""Watches of collections."""

import json
import time
from collections.abc import Generator
from contextlib import closing

from .._errors import UnavailableError
from .._types import Checkpoint, Event, Interrupted, Reset
from .._wire import Request, event_of
from .cluster import Cluster, backoff
from .http import Node
from .system import sleep

# Times are in seconds.
WATCH_SILENCE = 12  # nodes send an event every 5 s
STAY_STEP = 2  # a watch stays this much longer at a node that is cut off, after each move in vain
MAX_STAY = 30


class Watch:
    """Follows a collection until the caller stops reading, or the client is closed."""

    def __init__(self, cluster: Cluster, request: Request) -> None:
        self._cluster = cluster
        self._request = request
        self._closings = cluster.closings

    def _is_closed(self) -> bool:
        return self._cluster.closings != self._closings

    def events(self) -> Generator[Event]:
        """Yields the events of one node after another. It also leaves a node whose replica is cut off."""
        request = self._request
        failures = 0
        moves = 0  # since a replica reached a majority
        request.query["progress"] = True
        while not self._is_closed():
            node = self._cluster.nodes[0]
            stay_until = time.monotonic() + min(moves * STAY_STEP, MAX_STAY)
            try:
                with closing(self._events_at(node)) as events:
                    for event in events:
                        if self._is_closed():
                            return
                        if isinstance(event, Reset):
                            request.query["cursor"] = None
                        if not isinstance(event, Checkpoint):
                            yield event
                            continue
                        yield event
                        request.query["cursor"] = event.cursor
                        failures = 0
                        if not event.cut_off:
                            moves = 0
                        elif time.monotonic() >= stay_until:
                            moves += 1
                            break
            except UnavailableError as error:
                if self._is_closed():
                    return
                error.may_be_stored = False
                yield Interrupted(error)
            self._cluster.demote(node)
            sleep(backoff(failures))
            failures += 1

    def _events_at(self, node: Node) -> Generator[Event]:
        cluster = self._cluster
        with (
            cluster.reporting(node, self._request) as report,
            node.use(node.connect(cluster.attempt), WATCH_SILENCE) as connection,
            cluster.interrupting(connection),
        ):
            if self._is_closed():
                raise ConnectionError("the client was closed")
            response = connection.exchange(cluster.head(node, self._request, {}), b"")
            response.describe(report)
            if response.status != 200 or not response.is_from_node:
                response.body = connection.read_body()
                raise response.error()
            rest = b""
            while part := connection.read_part():
                *lines, rest = (rest + part).split(b"\n")
                for line in lines:
                    if event := event_of(json.loads(line)):
                        yield event
            raise ConnectionError("the node has ended the watch")
