"""Prints the strings, sets, sorted sets and hashes of a Redis database as lines for dynamo import."""

import json
import sys
import time
from base64 import b64encode
from datetime import datetime, timezone

import redis

FIELDS = {b"string": "value", b"set": "members", b"hash": "fields", b"zset": "scores"}
READ = {b"string": "GET", b"set": "SMEMBERS", b"hash": "HGETALL"}


def as_text(data):
    """Returns bytes, a set or a dict of them with strings. Raises an error unless all are UTF-8."""
    return convert(data, bytes.decode)


def as_base64(data):
    return convert(data, lambda b: b64encode(b).decode())


def convert(data, each):
    if isinstance(data, bytes):
        return each(data)
    if isinstance(data, float):
        return str(data)  # JSON has no infinite numbers
    if isinstance(data, dict):
        return {each(name): convert(value, each) for name, value in data.items()}
    return [each(member) for member in data]


def field(name, data):
    try:
        return {name: as_text(data)}
    except UnicodeDecodeError:
        return {name + "_base64": as_base64(data)}


def line(db, key, kind, content, millis):
    if kind == b"zset":
        content = dict(content)
    out = {**field("key", key), "db": db, **field(FIELDS[kind], content)}
    if millis >= 0:
        out["expires"] = datetime.fromtimestamp(time.time() + millis / 1000, timezone.utc).isoformat()
    return json.dumps(out)


def export_page(source, db, keys):
    """Prints the lines of some keys, and returns how many have a type that cannot be imported."""
    types = source.pipeline(transaction=False)
    for key in keys:
        types.type(key)
    reads, wanted, left_out = source.pipeline(transaction=True), [], 0
    for key, kind in zip(keys, types.execute()):
        if kind in READ:
            reads.execute_command(READ[kind], key).pttl(key)
            wanted.append((key, kind))
        elif kind == b"zset":
            reads.zrange(key, 0, -1, withscores=True).pttl(key)
            wanted.append((key, kind))
        elif kind != b"none":
            print(f"left out: the {kind.decode()} {key!r}", file=sys.stderr)
            left_out += 1
    replies = reads.execute()
    for (key, kind), content, millis in zip(wanted, replies[::2], replies[1::2]):
        if millis != -2:  # the key has gone since the scan
            print(line(db, key, kind, content, millis))
    return left_out


def main():
    if len(sys.argv) != 2:
        sys.exit("usage: export.py redis://host:6379/0")
    source = redis.Redis.from_url(sys.argv[1])
    db, cursor, left_out = source.get_connection_kwargs().get("db", 0), None, 0
    while cursor != 0:
        cursor, keys = source.scan(cursor or 0, count=500)
        left_out += export_page(source, db, keys)
    if left_out:
        sys.exit(f"keys that were left out: {left_out}")


if __name__ == "__main__":
    main()
