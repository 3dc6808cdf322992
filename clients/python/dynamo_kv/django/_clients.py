"""Shares clients, because Django makes a backend object for each request or thread."""

from collections.abc import Iterable, Mapping
from functools import cache
from typing import Any

from .. import Client

_shared = cache(Client)


def client_for(location: str | Iterable[str], options: Mapping[str, Any]) -> Client:
    return _shared(location if isinstance(location, str) else tuple(location), **options)
