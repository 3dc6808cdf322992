"""Arguments and results."""

from dataclasses import dataclass, field
from datetime import datetime, timedelta
from typing import Literal, TypedDict

from ._errors import DynamoError

Data = str | bytes
Duration = float | timedelta  # a number counts seconds
Name = tuple[bytes | None, bytes]  # the collection, if there is one, and the key


class Options(TypedDict, total=False):
    """The quorum of a request, and its time limit. The defaults come from the nodes and the client."""

    r: int
    w: int
    quorum: Literal["sloppy", "strict", "local", "each"]
    timeout: Duration | None


class WriteOptions(Options, total=False):
    """The options of a write, which also say when its data expires."""

    ttl: Duration | None
    expires: datetime | None


class RangeOptions(Options, total=False):
    """Selects the rows with a prefix, or those from `start` up to but not including `stop`."""

    prefix: Data | None
    start: Data | None
    stop: Data | None


@dataclass(frozen=True)
class Result:
    """The values of a key, newest first. A write with `context` replaces all of them.

    The context of a key that was never written is the empty string, which covers no value.
    """

    siblings: list[bytes]
    context: str | None

    @property
    def value(self) -> bytes | None:
        """The newest sibling, or None if the key does not exist."""
        return self.siblings[0] if self.siblings else None

    def __bool__(self) -> bool:
        return bool(self.siblings)


@dataclass(frozen=True)
class Row(Result):
    """A row of a range or watch. Content above 2 MiB is `omitted`; read it by its key."""

    key: str
    members: set[str] = field(default_factory=set)
    fields: dict[str, bytes] = field(default_factory=dict)
    omitted: bool = False

    def __bool__(self) -> bool:
        return True


@dataclass(frozen=True)
class Page:
    """A part of a range. `cursor` continues behind its rows, and is None at the end of the range."""

    rows: list[Row]
    cursor: str | None


@dataclass
class RequestReport:
    """One HTTP request to one node. Without an answer, it has no `status` and no `request_id`."""

    method: str
    path: str
    node: str
    seconds: float = 0
    status: int | None = None
    request_id: str | None = None  # as in the node's log
    error: BaseException | None = None


@dataclass(frozen=True)
class Hit:
    """The window of a rate limit after a hit."""

    count: int
    ttl: float  # seconds until the window ends


@dataclass(frozen=True)
class GuardedValue:
    """The state of a guarded key. A missing key has no value and the version 0."""

    value: bytes | None
    version: int
    expires: datetime | None = field(default=None, compare=False)


@dataclass(frozen=True)
class Reset:
    """Discard your copy of the rows and your cursor. All existing rows follow."""


@dataclass(frozen=True)
class Deleted:
    """A row was deleted or has expired."""

    key: str


@dataclass(frozen=True)
class Checkpoint:
    """`cursor` resumes the watch here. The watched replica reaches `owners` replicas, with itself.

    With `cut_off` these are no majority, so you may lack acknowledged writes.
    """

    cursor: str
    owners: int
    cut_off: bool = False


class Listed(Checkpoint):
    """The rows that follow a reset are complete."""


class Progress(Checkpoint):
    """Further changes follow."""


class Current(Checkpoint):
    """The watch has delivered all changes of its replica."""


@dataclass(frozen=True)
class Interrupted:
    """The watch has lost its node, and tries the next one."""

    error: DynamoError


Event = Reset | Row | Deleted | Listed | Progress | Current | Interrupted
