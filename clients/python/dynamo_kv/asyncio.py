"""The client for asyncio. Its results and errors are those of dynamo_kv."""

from ._async.client import Client
from ._async.collection import Collection
from ._async.guarded import Guarded
from ._async.lock import Lock
from ._async.store import Store
from ._async.typed import Counter, Expiry, Map, Set

__all__ = ["Client", "Collection", "Counter", "Expiry", "Guarded", "Lock", "Map", "Set", "Store"]
