"""A client for Dynamo in Go. dynamo_kv.asyncio has the same client for asyncio."""

from ._errors import (
    AccessError,
    BatchError,
    ConditionFailedError,
    DynamoError,
    InvalidRequestError,
    LockedError,
    LockLostError,
    NotFoundError,
    UnavailableError,
    WrongTypeError,
)
from ._sync.client import Client, Collection, Store
from ._sync.guarded import Guarded, Lock
from ._sync.typed import Counter, Expiry, Map, Set
from ._types import (
    Current,
    Deleted,
    Event,
    GuardedValue,
    Interrupted,
    Options,
    Reset,
    Result,
    Row,
    WriteOptions,
)

__all__ = [
    "AccessError",
    "BatchError",
    "Client",
    "Collection",
    "ConditionFailedError",
    "Counter",
    "Current",
    "Deleted",
    "DynamoError",
    "Event",
    "Expiry",
    "Guarded",
    "GuardedValue",
    "Interrupted",
    "InvalidRequestError",
    "Lock",
    "LockLostError",
    "LockedError",
    "Map",
    "NotFoundError",
    "Options",
    "Reset",
    "Result",
    "Row",
    "Set",
    "Store",
    "UnavailableError",
    "WriteOptions",
    "WrongTypeError",
]
