"""Uses the database with redis-py, in the plain configuration."""

import sys
from concurrent.futures import ThreadPoolExecutor

import redis

db = redis.Redis.from_url(sys.argv[1], decode_responses=True)

# Strings, which may end after some time
db.set("greeting", "hello", ex=60)
assert db.get("greeting") == "hello"
assert 0 < db.ttl("greeting") <= 60
assert db.get("missing") is None

# Counters, in a pipeline. Each command takes effect on its own.
with db.pipeline(transaction=False) as pipe:
    assert pipe.incr("visits").incrby("visits", 9).decr("visits").execute() == [1, 10, 9]

# Sets
assert db.sadd("fruits", "apple", "pear") == 2
assert db.sismember("fruits", "pear")
assert db.smembers("fruits") == {"apple", "pear"}

# Hashes
assert db.hset("user:1", mapping={"name": "Ann", "logins": 1}) == 2
assert db.hincrby("user:1", "logins", 1) == 2
assert db.hgetall("user:1") == {"name": "Ann", "logins": "2"}

# The keys that match a pattern
db.mset({"user:2": "Bob", "user:3": "Eve"})
assert set(db.scan_iter("user:*")) == {"user:1", "user:2", "user:3"}

# redis-py sends a pipeline as a transaction unless told otherwise.
assert db.pipeline().incr("visits").incr("hits").expire("hits", 60).execute() == [10, 1, True]

# Concurrent clients of all nodes get different numbers, and only one gets a one-time code.
nodes = [redis.Redis.from_url(url) for url in sys.argv[1:]] * 4
with ThreadPoolExecutor(len(nodes)) as pool:
    assert sorted(pool.map(lambda node: node.incr("id"), nodes * 20)) == list(range(1, 20 * len(nodes) + 1))
    for code in range(20):
        db.set("code", code)
        assert sum(pool.map(lambda node: node.getdel("code") is not None, nodes)) == 1
