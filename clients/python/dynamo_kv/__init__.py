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
from ._sync.client import Client
from ._sync.collection import Collection
from ._sync.guarded import Guarded
from ._sync.lock import Lock
from ._sync.store import Store
from ._sync.typed import Counter, Expiry, Map, Set
from ._types import (
    Checkpoint,
    Current,
    Deleted,
    Event,
    GuardedValue,
    Hit,
    Interrupted,
    Listed,
    Options,
    Page,
    Progress,
    RangeOptions,
    RequestReport,
    Reset,
    Result,
    Row,
    WriteOptions,
)

__all__ = [
    "AccessError",
    "BatchError",
    "Checkpoint",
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
    "Hit",
    "Interrupted",
    "InvalidRequestError",
    "Listed",
    "Lock",
    "LockLostError",
    "LockedError",
    "Map",
    "NotFoundError",
    "Options",
    "Page",
    "Progress",
    "RangeOptions",
    "RequestReport",
    "Reset",
    "Result",
    "Row",
    "Set",
    "Store",
    "UnavailableError",
    "WriteOptions",
    "WrongTypeError",
]
