// Keeps sessions with the repository of Spring Session, and values with the cache of Spring Data Redis. It also tries the
// queue of Redisson.

import java.time.Duration;
import java.time.Instant;
import java.util.Objects;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.redisson.Redisson;
import org.redisson.config.Config;
import org.springframework.cache.Cache;
import org.springframework.data.redis.cache.RedisCacheConfiguration;
import org.springframework.data.redis.cache.RedisCacheManager;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.data.redis.core.RedisTemplate;
import org.springframework.data.redis.serializer.RedisSerializer;
import org.springframework.session.Session;
import org.springframework.session.SessionRepository;
import org.springframework.session.data.redis.RedisSessionRepository;

public class JavaFrameworks {
  public static void main(String[] args) {
    var nodes = Stream.of(args).map(LettuceConnectionFactory::createRedisConfiguration).map(LettuceConnectionFactory::new).toList();
    nodes.forEach(LettuceConnectionFactory::start);
    try {
      IntStream.range(0, 12).parallel().forEach(i -> {
        var db = template(nodes.get(i % nodes.size()));
        logIn(new RedisSessionRepository(db), db);
      });

      var settings = RedisCacheConfiguration.defaultCacheConfig().entryTtl(Duration.ofMinutes(10));
      var caches = nodes.stream().map(node -> RedisCacheManager.builder(node).cacheDefaults(settings).build().getCache("greetings")).toList();
      check("hello", caches.get(0).get("ann", () -> "hello"));
      check("hello", caches.get(1).get("ann", String.class));
      caches.get(2).clear();
      awaitRemoval(caches.get(0), "ann");
      check(1L, IntStream.range(0, 30).parallel().filter(i -> caches.get(i % caches.size()).putIfAbsent("ann", "hello") == null).count());
    } finally {
      nodes.forEach(LettuceConnectionFactory::destroy);
    }
    tryRedisson(args[0]);
  }

  // awaitRemoval reads a key until it is missing, because Cache.clear returns before it has deleted the keys.
  static void awaitRemoval(Cache cache, String key) {
    var deadline = Instant.now().plus(Duration.ofMinutes(1));
    while (cache.get(key) != null) {
      if (Instant.now().isAfter(deadline)) {
        throw new AssertionError("the cache still has " + key);
      }
    }
  }

  static RedisTemplate<String, Object> template(LettuceConnectionFactory node) {
    var db = new RedisTemplate<String, Object>();
    db.setConnectionFactory(node);
    db.setKeySerializer(RedisSerializer.string());
    db.setHashKeySerializer(RedisSerializer.string());
    db.afterPropertiesSet();
    return db;
  }

  static void tryRedisson(String url) {
    var config = new Config();
    config.useSingleServer().setAddress(url).setConnectionMinimumIdleSize(1);
    var redisson = Redisson.create(config);
    try {
      var taken = redisson.<String>getBlockingQueue("mail").takeAsync();
      redisson.getQueue("mail").add("greet");
      check("greet", taken.toCompletableFuture().join());
    } finally {
      redisson.shutdown();
    }
  }

  // logIn gives a session another ID, as Spring Security does at a login.
  static <S extends Session> void logIn(SessionRepository<S> sessions, RedisTemplate<String, Object> db) {
    S session = sessions.createSession();
    session.setAttribute("cart", "tea");
    sessions.save(session);
    String before = session.getId();

    session = sessions.findById(before);
    String after = session.changeSessionId();
    session.setAttribute("user", "ann");
    sessions.save(session);

    check(null, sessions.findById(before));
    check("tea", sessions.findById(after).getAttribute("cart"));
    check("ann", sessions.findById(after).getAttribute("user"));
    check(true, db.getExpire("spring:session:sessions:" + after) > 0);
    sessions.deleteById(after);
    check(null, sessions.findById(after));
  }

  static void check(Object want, Object got) {
    if (!Objects.equals(want, got)) {
      throw new AssertionError("got " + got + ", want " + want);
    }
  }
}
