// Calls Spring Cloud Gateway's rate limiter, or Redisson's rate limiter or lock, from many threads.
// load_program_test.go describes the input and the output.

import com.google.gson.Gson;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Scanner;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ThreadLocalRandom;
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
import reactor.core.publisher.Mono;

public class Load {
  static final int CONCURRENT_SETUPS = 16;

  record Phase(String library, List<String> addrs, int callers, List<String> keys, int limit, int windowSeconds, long millis) {}

  // A Call reports whether a limiter lets the request pass, or whether the caller was the only holder of a lock.
  interface Call {
    boolean passes(String key) throws InterruptedException;
  }

  record Client(Call call, Runnable close) {}

  static class Result {
    final int[] calls;
    final int[] passed;
    int errors;
    String lastError;
    long slowestMillis;

    Result(int keys) {
      calls = new int[keys];
      passed = new int[keys];
    }

    synchronized void count(int key, boolean hasPassed, Duration took) {
      calls[key]++;
      if (hasPassed) {
        passed[key]++;
      }
      slowestMillis = Math.max(slowestMillis, took.toMillis());
    }

    synchronized void fail(Exception e) {
      errors++;
      lastError = e.toString();
    }
  }

  public static void main(String[] args) {
    var json = new Gson();
    try (var input = new Scanner(System.in)) {
      while (input.hasNextLine()) {
        Phase phase = json.fromJson(input.nextLine(), Phase.class);
        Set<String> heldLocks = ConcurrentHashMap.newKeySet();
        List<Client> clients = phase.addrs().stream().map(addr -> connect(phase, addr, heldLocks)).toList();
        System.out.println(json.toJson("started"));
        System.out.println(json.toJson(run(phase, clients)));
        clients.forEach(client -> client.close().run());
        System.out.println(json.toJson("closed"));
      }
      System.exit(0); // the libraries have threads that do not end
    } catch (Exception | Error e) {
      e.printStackTrace();
      System.exit(1);
    }
  }

  static Result run(Phase phase, List<Client> clients) throws InterruptedException {
    var result = new Result(phase.keys().size());
    long end = System.nanoTime() + Duration.ofMillis(phase.millis()).toNanos();
    var callers = new ArrayList<Thread>();
    for (int i = 0; i < phase.callers(); i++) {
      Call call = clients.get(i % clients.size()).call();
      callers.add(new Thread(() -> callUntil(end, call, phase.keys(), result)));
    }
    callers.forEach(Thread::start);
    for (Thread caller : callers) {
      caller.join();
    }
    return result;
  }

  static void callUntil(long end, Call call, List<String> keys, Result result) {
    do {
      int key = ThreadLocalRandom.current().nextInt(keys.size());
      long began = System.nanoTime();
      try {
        boolean passed = call.passes(keys.get(key));
        result.count(key, passed, Duration.ofNanos(System.nanoTime() - began));
      } catch (Exception e) {
        result.fail(e);
      }
    } while (System.nanoTime() < end);
  }

  static Client connect(Phase phase, String addr, Set<String> heldLocks) {
    return switch (phase.library()) {
      case "gateway" -> gateway(phase, addr);
      case "redisson-limiter" -> redissonLimiter(phase, redisson(addr));
      case "redisson-lock" -> redissonLock(heldLocks, redisson(addr));
      default -> throw new IllegalArgumentException("unknown library " + phase.library());
    };
  }

  static Client gateway(Phase phase, String addr) {
    var connections = new LettuceConnectionFactory(LettuceConnectionFactory.createRedisConfiguration("redis://" + addr));
    connections.setEagerInitialization(true);
    connections.start();
    RedisScript<?> source = RedisScript.of(new ClassPathResource("META-INF/scripts/request_rate_limiter.lua"), List.class);
    @SuppressWarnings("unchecked") // Java has no class literal for List<Long>
    var script = (RedisScript<List<Long>>) source;
    var limiter = new RedisRateLimiter(new ReactiveStringRedisTemplate(connections), script, null);

    // The bucket refills each second. For a longer window, a request must cost more tokens.
    var bucket = new RedisRateLimiter.Config()
        .setReplenishRate(phase.limit())
        .setBurstCapacity(phase.limit() * phase.windowSeconds())
        .setRequestedTokens(phase.windowSeconds());
    limiter.getConfig().put("route", bucket);

    Call call = key -> {
      var response = limiter.isAllowed("route", key).block();
      // The gateway hides errors. Only this header shows them.
      if (response.getHeaders().get(RedisRateLimiter.REMAINING_HEADER).equals("-1")) {
        throw new IllegalStateException("the gateway let a request pass after an error");
      }
      return response.isAllowed();
    };
    return new Client(call, connections::destroy);
  }

  static RedissonClient redisson(String addr) {
    var config = new Config();
    config.useSingleServer().setAddress("redis://" + addr);
    return Redisson.create(config);
  }

  static Client redissonLimiter(Phase phase, RedissonClient redisson) {
    var window = Duration.ofSeconds(phase.windowSeconds());
    Flux.fromIterable(phase.keys())
        .map(key -> redisson.getRateLimiter(key).trySetRateAsync(RateType.OVERALL, phase.limit(), window))
        .flatMap(Mono::fromCompletionStage, CONCURRENT_SETUPS)
        .blockLast();
    return new Client(key -> redisson.getRateLimiter(key).tryAcquire(), redisson::shutdown);
  }

  static Client redissonLock(Set<String> heldLocks, RedissonClient redisson) {
    Call call = key -> {
      RLock lock = redisson.getLock(key);
      lock.lock();
      try {
        boolean alone = heldLocks.add(key);
        Thread.sleep(1); // gives a second holder time to find the first
        return alone;
      } finally {
        heldLocks.remove(key);
        lock.unlock();
      }
    };
    return new Client(call, redisson::shutdown);
  }
}
