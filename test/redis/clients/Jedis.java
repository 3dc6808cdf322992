import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.IntStream;
import java.util.stream.Stream;

import redis.clients.jedis.RedisClient;
import redis.clients.jedis.params.ScanParams;
import redis.clients.jedis.params.SetParams;

/** Uses the database with Jedis, in the plain configuration. */
class Jedis {
    public static void main(String[] args) {
        try (var db = RedisClient.create(args[0])) {
            // Strings, which may end after some time
            db.set("greeting", "hello", SetParams.setParams().ex(60));
            check("hello", db.get("greeting"));
            check(true, db.ttl("greeting") > 0 && db.ttl("greeting") <= 60);
            check(null, db.get("missing"));

            // Counters, in a pipeline. Each command takes effect on its own.
            try (var pipe = db.pipelined()) {
                pipe.incr("visits");
                pipe.incrBy("visits", 9);
                pipe.decr("visits");
                check(List.of(1L, 10L, 9L), pipe.syncAndReturnAll());
            }

            // Sets
            check(2L, db.sadd("fruits", "apple", "pear"));
            check(true, db.sismember("fruits", "pear"));
            check(Set.of("apple", "pear"), db.smembers("fruits"));

            // Hashes
            check(2L, db.hset("user:1", Map.of("name", "Ann", "logins", "1")));
            check(2L, db.hincrBy("user:1", "logins", 1));
            check(Map.of("name", "Ann", "logins", "2"), db.hgetAll("user:1"));

            // The keys that match a pattern
            db.mset("user:2", "Bob", "user:3", "Eve");
            var found = new TreeSet<String>();
            var cursor = ScanParams.SCAN_POINTER_START;
            do {
                var page = db.scan(cursor, new ScanParams().match("user:*"));
                found.addAll(page.getResult());
                cursor = page.getCursor();
            } while (!cursor.equals(ScanParams.SCAN_POINTER_START));
            check(Set.of("user:1", "user:2", "user:3"), found);
        }

        // Concurrent clients of all nodes get different numbers, and only one gets a lock.
        var nodes = Stream.of(args).map(RedisClient::create).toList();
        var callers = IntStream.range(0, 30).mapToObj(i -> nodes.get(i % nodes.size())).toList();
        check(30L, callers.parallelStream().map(node -> node.incr("id")).distinct().count());
        check(1L, callers.parallelStream().filter(node -> node.set("lock", "mine", SetParams.setParams().nx()) != null).count());
        nodes.forEach(RedisClient::close);
    }

    private static void check(Object want, Object got) {
        if (want == null ? got != null : !want.equals(got)) {
            throw new AssertionError("got " + got + ", want " + want);
        }
    }
}
