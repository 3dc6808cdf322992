"""The client for asyncio. Its results and errors are those of dynamo_kv."""

from ._async.client import Client, Collection, Store
from ._async.guarded import Guarded, Lock
from ._async.typed import Counter, Expiry, Map, Set

__all__ = ["Client", "Collection", "Counter", "Expiry", "Guarded", "Lock", "Map", "Set", "Store"]
