"""Uses a cluster through a client that is generated from its OpenAPI description."""

import base64
import os
from http import HTTPStatus
from io import BytesIO
from uuid import uuid4

from dynamo_client import Client, models
from dynamo_client.api.counters import add_to_counter
from dynamo_client.api.guarded import put_guarded
from dynamo_client.api.monitoring import get_status
from dynamo_client.api.rows import get_range, put_row
from dynamo_client.api.sets import change_set, get_set
from dynamo_client.api.ttl import get_ttl
from dynamo_client.api.values import get_value, list_keys, put_value, run_batch
from dynamo_client.types import UNSET, File, Response, Unset

PREFIX = f"example/{uuid4()}/"  # new keys in each run


def check[T](answer: Response[T]) -> Response[T]:
    """Return an answer, or raise its error. The generated client returns errors as values."""
    if isinstance(answer.parsed, models.ErrorResponse):
        raise RuntimeError(f"{answer.parsed.error.code}: {answer.parsed.error.message}")
    return answer


def body[T](kind: type[T], answer: Response[T | models.ErrorResponse]) -> T:
    """Return the body of an answer, which must have this type."""
    parsed = check(answer).parsed
    if not isinstance(parsed, kind):
        raise RuntimeError(f"unexpected answer {answer.status_code}: {answer.content!r}")
    return parsed


def value(text: str) -> File:
    return File(payload=BytesIO(text.encode()))


def merge_siblings(db: Client) -> None:
    """Let two clients change the same cart, and merge what they have written."""
    key = PREFIX + "cart"
    first = check(put_value.sync_detailed(key, client=db, body=value("milk"), overwrite=True))
    seen = first.headers["Dynamo-Context"]
    for cart in ("milk,bread", "milk,eggs"):
        check(put_value.sync_detailed(key, client=db, body=value(cart), dynamo_context=seen))

    read = check(get_value.sync_detailed(key, client=db)).parsed
    if isinstance(read, models.Siblings):
        carts = sorted(base64.b64decode(sibling.data).decode() for sibling in read.siblings)
        print("siblings:", carts)
        merged = value(",".join(sorted({item for cart in carts for item in cart.split(",")})))
        check(put_value.sync_detailed(key, client=db, body=merged, dynamo_context=read.context))
    print("merged:", check(get_value.sync_detailed(key, client=db)).content.decode())


def count(db: Client) -> None:
    """Add to a counter that expires."""
    key = PREFIX + "visits"
    change = models.CounterChange(add=42)
    added = add_to_counter.sync_detailed(key, client=db, body=change, ttl="30m")
    visits = body(models.Counter, added).value
    ttl_ms = body(models.Expiry, get_ttl.sync_detailed(key, client=db)).ttl_ms or 0
    print(f"visits: {visits}, for {round(ttl_ms / 60_000)} more minutes")


def collect(db: Client) -> None:
    """Change a set."""
    key = PREFIX + "basket"
    for change in (
        models.SetChange(add=["tea", "milk"]),
        models.SetChange(add=["bread"], remove=["milk"]),
    ):
        check(change_set.sync_detailed(key, client=db, body=change))
    print("basket:", body(models.SetMembers, get_set.sync_detailed(key, client=db)).members)


def reserve(db: Client) -> None:
    """Let two clients try to create the same guarded key."""
    key = PREFIX + "seat"
    for name in ("Ann", "Bob"):
        answer = put_guarded.sync_detailed(key, client=db, body=value(name), if_none_match="*")
        if answer.status_code == HTTPStatus.PRECONDITION_FAILED:
            print(name, "comes too late")
        else:
            check(answer)
            print(name, "has the seat")


def put_and_list(db: Client) -> None:
    """Write several keys in one request, and list them with their values."""
    prefix = PREFIX + "user/"
    puts = [
        models.BatchRequest(models.BatchRequestOp.PUT, prefix + key, value=name, overwrite=True)
        for key, name in {"1": "Ann", "2": "Bob"}.items()
    ]
    batch = run_batch.sync_detailed(client=db, body=models.Batch(puts))
    for result in body(models.BatchResults, batch).results:
        if not isinstance(result.error, Unset):  # each request can fail by itself
            raise RuntimeError(result.error.message)

    users: list[str] = []
    cursor: str | Unset = UNSET
    while True:
        answer = list_keys.sync_detailed(client=db, prefix=prefix, values=True, cursor=cursor)
        page = body(models.KeyPage, answer)
        for entry in page.keys:
            name = str(entry.key).removeprefix(PREFIX)
            users += [f"{name}={v.value}" for v in entry.values or []]
        if not (cursor := page.cursor):
            break
    print("users:", sorted(users))


def read_rows(db: Client) -> None:
    """Write two rows, and read them with the latest one first."""
    inbox = PREFIX + "inbox"
    for day in ("2030-01-30", "2030-01-31"):
        check(put_row.sync_detailed(inbox, client=db, row=day, body=value("hi"), overwrite=True))
    page = body(models.RowPage, get_range.sync_detailed(inbox, client=db, reverse=True))
    print("inbox:", [row.row for row in page.rows])


def main() -> None:
    with Client(os.environ.get("DYNAMO_URL") or "http://127.0.0.1:7171") as db:
        print("nodes:", len(body(models.Status, get_status.sync_detailed(client=db)).members))
        merge_siblings(db)
        count(db)
        collect(db)
        reserve(db)
        put_and_list(db)
        read_rows(db)


if __name__ == "__main__":
    main()
