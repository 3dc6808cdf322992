"""The errors of both clients."""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Any


class DynamoError(Exception):
    """A failed request. `may_be_stored` is true if any attempt of a write had the outcome unknown.

    `fallbacks_only` is true if no owner of the key has answered, so that the key may or may not exist.
    """

    def __init__(self, message: str, code: str = "", *, may_be_stored: bool = False) -> None:
        super().__init__(message)
        self.code = code
        self.may_be_stored = may_be_stored
        self.fallbacks_only = False
        self.request_id: str | None = None

    def __str__(self) -> str:
        return super().__str__() + (" (the write may be stored)" if self.may_be_stored else "")


class UnavailableError(DynamoError):
    """A temporary failure of the network or the cluster."""


class InvalidRequestError(DynamoError):
    """A key, value, context or option is invalid or too large."""


class AccessError(DynamoError):
    """The user is unknown, or lacks a right."""


class NotFoundError(DynamoError):
    """The key whose TTL was read or changed does not exist."""


class WrongTypeError(DynamoError):
    """The key has another type, or is not a number."""


class ConditionFailedError(DynamoError):
    """A guarded key does not have the expected version."""


class LockedError(DynamoError):
    """Another client holds the lock."""


class LockLostError(DynamoError):
    """The lock could not be renewed in time, or its key was deleted or replaced."""


class BatchError(DynamoError):
    """Some requests of a batch have failed. `errors` has their keys; all others have succeeded."""

    errors: Mapping[str | bytes, DynamoError]


_CLASSES: dict[str, type[DynamoError]] = {
    **dict.fromkeys(["quorum", "timeout", "overloaded", "not_ready", "stopped"], UnavailableError),
    **dict.fromkeys(["wrong_clock", "stale", "no_majority"], UnavailableError),
    **dict.fromkeys(["invalid_request", "invalid_context", "too_large"], InvalidRequestError),
    **dict.fromkeys(["unauthenticated", "forbidden"], AccessError),
    **dict.fromkeys(["wrong_type", "not_a_number"], WrongTypeError),
    "not_found": NotFoundError,
    "condition_failed": ConditionFailedError,
}


@contextmanager
def suppress_fallbacks_only() -> Iterator[None]:
    """Ignores that a key may or may not exist. This suits a read before a write that must stay possible."""
    try:
        yield
    except UnavailableError as error:
        if not error.fallbacks_only:
            raise


def error_of(fields: Mapping[str, Any], status: int = 0) -> DynamoError:
    """Converts a node's error. The HTTP status classifies the codes of later releases."""
    kind = _CLASSES.get(fields["code"], UnavailableError if status in (502, 503, 504) else DynamoError)
    error = kind(fields["message"], fields["code"], may_be_stored=fields.get("outcome") == "unknown")
    had_quorum = 0 < fields.get("required", 0) <= fields.get("acknowledged", 0)
    error.fallbacks_only = error.code == "quorum" and had_quorum and not error.may_be_stored
    error.request_id = fields.get("request_id")
    return error
