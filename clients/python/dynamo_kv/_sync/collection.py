# Code generated from _async/collection.py by `make clients-fmt`. DO NOT EDIT.
"""Ranges and watches of rows."""

from collections.abc import Generator, Mapping
from typing import Unpack

from .._errors import InvalidRequestError
from .._types import Data, Event, Options, Page, RangeOptions, Row
from .._wire import (
    Json,
    Request,
    path_of,
    query_of,
    row_of,
    snapshot,
)
from .store import Store
from .watch import Watch

PAGE_SECONDS = 1  # that a node may need for a page of rows
SWEEP_SECONDS = 10  # for a part of a count or delete


class Collection(Store):
    """Rows in the order of their keys."""

    _collection: bytes

    def range(
        self,
        *,
        reverse: bool = False,
        limit: int | None = None,
        cursor: str | None = None,
        **options: Unpack[RangeOptions],
    ) -> Generator[Row]:
        """Yields the selected rows. With the cursor of a page, it begins behind that page."""
        for page in self._pages(options, reverse, limit, cursor):
            for row in page.get("rows") or []:
                yield row_of(row)

    def page(
        self, limit: int, *, reverse: bool = False, cursor: str | None = None, **options: Unpack[RangeOptions]
    ) -> Page:
        """Returns up to `limit` rows of a range, and the cursor for the next page."""
        if limit < 1:
            raise ValueError(f"limit is {limit}; it must be at least 1")
        parts = [part for part in self._pages(options, reverse, limit, cursor)]
        return Page(
            [row_of(row) for part in parts for row in part.get("rows") or []], parts[-1].get("cursor")
        )

    def count(self, **options: Unpack[RangeOptions]) -> int:
        """Counts the selected rows, by default all."""
        return self._sweep("GET", options)

    def delete_range(self, **options: Unpack[RangeOptions]) -> int:
        """Deletes the selected rows. After a failover, the count can be too low."""
        given = [options.get("prefix"), options.get("start"), options.get("stop")]
        selectors = [selector for selector in given if selector is not None]
        if not selectors or not all(selectors):  # a variable may be empty by mistake
            message = "pass prefix, start or stop, and none that is empty; delete_all deletes all rows"
            raise InvalidRequestError(message, "invalid_request")
        return self._sweep("DELETE", options)

    def delete_all(self, **options: Unpack[Options]) -> int:
        """Deletes all rows, like `delete_range`."""
        return self._sweep("DELETE", query_of(options, {"prefix": None, "start": None, "stop": None}))

    def watch(
        self,
        *,
        prefix: Data | None = None,
        cursor: str | None = None,
        quorum: str | None = None,
        r: int | None = None,
    ) -> Generator[Event]:
        """Yields all rows and then their changes. After a failure, it resumes at another node."""
        query = {"prefix": snapshot(prefix) if prefix else None, "cursor": cursor, "quorum": quorum, "r": r}
        return Watch(self._cluster, Request("GET", path_of("watch", self._collection), query)).events()

    def _pages(
        self, options: RangeOptions, reverse: bool, limit: int | None, cursor: str | None
    ) -> Generator[Json]:
        query = {**_selection(options), "reverse": reverse or None, "cursor": cursor}
        request = Request("GET", path_of("rows", self._collection), query, extra_time=PAGE_SECONDS)
        return self._cluster.pages(request, limit)

    def _sweep(self, method: str, options: Mapping[str, object]) -> int:
        request = Request(
            method, path_of("collections", self._collection), _selection(options), extra_time=SWEEP_SECONDS
        )
        count = 0
        for part in self._cluster.pages(request):
            count += part["count"]
            request.may_be_stored |= method == "DELETE" and count > 0
        return count


def _selection(options: Mapping[str, object]) -> Json:
    query: Json = {**options}
    own = {"from": query.pop("start", None), "to": query.pop("stop", None), "limit": None}
    return query_of(query, own)
