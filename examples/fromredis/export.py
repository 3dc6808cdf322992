"""Prints the keys of a Redis database as lines for dynamo import."""

import json
import sys
import time
from base64 import b64encode
from datetime import datetime, timezone

import redis

FIELDS = {b"string": "value", b"set": "members", b"hash": "fields", b"zset": "scores", b"list": "elements"}
READ = {
    b"string": lambda reads, key: reads.get(key),
    b"set": lambda reads, key: reads.smembers(key),
    b"hash": lambda reads, key: reads.hgetall(key),
    b"zset": lambda reads, key: reads.zrange(key, 0, -1, withscores=True),
    b"list": lambda reads, key: reads.lrange(key, 0, -1),
    b"stream": lambda reads, key: reads.execute_command("XINFO", "STREAM", key, "FULL", "COUNT", 0),
}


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


def by_name(reply):
    """Returns the dict of a reply that has names and values in turns."""
    return dict(zip(map(bytes.decode, reply[::2]), reply[1::2]))


def consumer(info):
    pending = [{"id": entry.decode(), "delivered": at, "deliveries": count} for entry, at, count in info["pending"]]
    active = info.get("active-time", -1)
    return {**field("name", info["name"]), "seen": info["seen-time"], "active": active if active >= 0 else None, "pending": pending}


def group(info):
    return {
        **field("name", info["name"]),
        "last_id": info["last-delivered-id"].decode(),
        "entries_read": info.get("entries-read"),
        "consumers": [consumer(by_name(each)) for each in info["consumers"]],
    }


def stream(info):
    return {
        "entries": [{"id": entry.decode(), **field("fields", fields)} for entry, fields in info["entries"]],
        "last_id": info["last-generated-id"].decode(),
        "max_deleted_id": info.get("max-deleted-entry-id", b"0").decode(),
        "entries_added": info.get("entries-added", 0),
        "groups": [group(by_name(each)) for each in info["groups"]],
    }


def line(db, key, kind, content, millis):
    if kind == b"zset":
        content = dict(content)
    value = {"stream": stream(by_name(content))} if kind == b"stream" else field(FIELDS[kind], content)
    out = {**field("key", key), "db": db, **value}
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
            READ[kind](reads, key).pttl(key)
            wanted.append((key, kind))
        elif kind != b"none":
            print(f"left out: the {kind.decode()} {key!r}", file=sys.stderr)
            left_out += 1
    replies = reads.execute(raise_on_error=False)
    for (key, kind), content, millis in zip(wanted, replies[::2], replies[1::2]):
        if millis == -2:  # the key has gone since the scan
            continue
        if isinstance(content, Exception):
            raise content
        print(line(db, key, kind, content, millis))
    return left_out


def main():
    if len(sys.argv) != 2:
        sys.exit("usage: export.py redis://host:6379/0")
    source = redis.Redis.from_url(sys.argv[1], protocol=2)
    db, cursor, left_out = source.get_connection_kwargs().get("db", 0), None, 0
    while cursor != 0:
        cursor, keys = source.scan(cursor or 0, count=500)
        left_out += export_page(source, db, keys)
    if left_out:
        sys.exit(f"keys that were left out: {left_out}")


if __name__ == "__main__":
    main()
