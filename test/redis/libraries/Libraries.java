// Runs the rate limiter of Spring Cloud Gateway, and the locks, rate limiter and topics of Redisson. The arguments are the URLs
// of the nodes.

import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.TreeSet;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.stream.IntStream;
import org.redisson.Redisson;
import org.redisson.api.RLock;
import org.redisson.api.RateType;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;
import org.springframework.cloud.gateway.filter.ratelimit.RedisRateLimiter;
import org.springframework.core.io.ClassPathResource;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.data.redis.core.ReactiveStringRedisTemplate;
import org.springframework.data.redis.core.script.RedisScript;
import reactor.core.publisher.Flux;

public class Libraries {
  static final int LIMIT = 7;
  static final int REQUESTS = 30;
  static final long WATCHDOG_MILLIS = 9000;

  public static void main(String[] args) {
    try {
      List<String> urls = List.of(args);
      useGateway(urls.stream().map(Libraries::gatewayLimiter).toList());
      RedissonClient mine = redisson(urls.get(0));
      RedissonClient yours = redisson(urls.get(1));
      renewTwoLocks(mine, yours);
      wakeWaiter(mine, yours);
      countWithLock(List.of(mine, yours));
      useRateLimiter(List.of(mine, yours));
      useTopic(mine, yours);
      System.exit(0); // the libraries have threads that do not end
    } catch (Exception | Error e) {
      e.printStackTrace();
      System.exit(1);
    }
  }

  // A request costs the tokens of an hour, so the bucket does not refill during the test.
  static RedisRateLimiter gatewayLimiter(String url) {
    var connections = new LettuceConnectionFactory(LettuceConnectionFactory.createRedisConfiguration(url));
    connections.start();
    RedisScript<?> source = RedisScript.of(new ClassPathResource("META-INF/scripts/request_rate_limiter.lua"), List.class);
    @SuppressWarnings("unchecked") // Java has no class literal for List<Long>
    var script = (RedisScript<List<Long>>) source;
    var limiter = new RedisRateLimiter(new ReactiveStringRedisTemplate(connections), script, null);
    limiter.getConfig().put("route", new RedisRateLimiter.Config().setReplenishRate(1).setBurstCapacity(LIMIT * 3600).setRequestedTokens(3600));
    return limiter;
  }

  static void useGateway(List<RedisRateLimiter> limiters) {
    var responses = Flux.range(0, REQUESTS).flatMap(i -> limiters.get(i % limiters.size()).isAllowed("route", "ann"));
    check((long) LIMIT, responses.filter(response -> response.isAllowed()).count().block());
  }

  static RedissonClient redisson(String url) {
    var config = new Config().setLockWatchdogTimeout(WATCHDOG_MILLIS);
    config.useSingleServer().setAddress(url).setConnectionMinimumIdleSize(1).setTimeout(60_000);
    return Redisson.create(config);
  }

  // The watchdog renews both locks in one script. Without that they would expire while the other client waits.
  static void renewTwoLocks(RedissonClient mine, RedissonClient yours) throws InterruptedException {
    List<RLock> locks = List.of(mine.getLock("a"), mine.getLock("b"));
    locks.forEach(RLock::lock);
    check(false, yours.getLock("a").tryLock(WATCHDOG_MILLIS * 3 / 2, TimeUnit.MILLISECONDS));
    check(false, yours.getLock("b").tryLock());
    locks.forEach(RLock::unlock);
  }

  // The lock would last for an hour, so only the message of unlock can end the wait in time.
  static void wakeWaiter(RedissonClient mine, RedissonClient yours) throws Exception {
    mine.getLock("c").lock(1, TimeUnit.HOURS);
    var waiter = yours.getLock("c").lockAsync(1, TimeUnit.HOURS, -1);
    check(false, yours.getLock("c").tryLock(1, TimeUnit.SECONDS));
    check(false, waiter.isDone());
    mine.getLock("c").unlock();
    waiter.get(1, TimeUnit.MINUTES);
  }

  // Each caller reads and writes a counter, which is right only if the callers take turns.
  static void countWithLock(List<RedissonClient> clients) {
    countWith(clients, "count", client -> client.getLock("d"));
    countWith(clients, "fair count", client -> client.getFairLock("e"));
  }

  static void countWith(List<RedissonClient> clients, String counter, Function<RedissonClient, RLock> lockOf) {
    IntStream.range(0, REQUESTS).parallel().mapToObj(i -> clients.get(i % 2)).forEach(client -> {
      RLock lock = lockOf.apply(client);
      lock.lock(1, TimeUnit.HOURS);
      client.getAtomicLong(counter).set(client.getAtomicLong(counter).get() + 1);
      lock.unlock();
    });
    check((long) REQUESTS, clients.get(0).getAtomicLong(counter).get());
  }

  static void useRateLimiter(List<RedissonClient> clients) {
    check(true, clients.get(0).getRateLimiter("ann").trySetRate(RateType.OVERALL, LIMIT, Duration.ofHours(1)));
    check((long) LIMIT, IntStream.range(0, REQUESTS).parallel().filter(i -> clients.get(i % 2).getRateLimiter("ann").tryAcquire()).count());

    var refilling = clients.get(0).getRateLimiter("bob"); // unpacks the permits that have expired
    refilling.trySetRate(RateType.OVERALL, 2, Duration.ofMillis(200));
    check(true, IntStream.range(0, 3).allMatch(i -> refilling.tryAcquire(2, Duration.ofMinutes(1))));
  }

  static void useTopic(RedissonClient mine, RedissonClient yours) throws Exception {
    var received = new LinkedBlockingQueue<Integer>();
    yours.getTopic("news").addListener(Integer.class, (channel, number) -> received.add(number));
    IntStream.range(0, REQUESTS).parallel().forEach(i -> (i % 2 == 0 ? mine : yours).getTopic("news").publish(i));
    var numbers = new TreeSet<Integer>();
    for (int i = 0; i < REQUESTS; i++) {
      numbers.add(Objects.requireNonNull(received.poll(1, TimeUnit.MINUTES), "a message is missing"));
    }
    check(REQUESTS, numbers.size());
  }

  static void check(Object want, Object got) {
    if (!Objects.equals(want, got)) {
      throw new AssertionError("got " + got + ", want " + want);
    }
  }
}
