import io.lettuce.core.RedisClient;
import java.util.Arrays;
import java.util.LinkedHashSet;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.function.ToLongFunction;
import org.redisson.Redisson;
import org.redisson.config.Config;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.RedisSentinelClient;

/** Counts through Sentinel with default options until it is killed. See defaults_clients_test.go. */
public class Count {
    public static void main(String[] nodes) {
        var jedis = RedisSentinelClient.builder().masterName("mymaster")
            .sentinels(new LinkedHashSet<>(Arrays.stream(nodes).map(HostAndPort::from).toList())).build();
        repeat("Jedis", jedis::incr);

        var lettuce = RedisClient.create("redis-sentinel://" + String.join(",", nodes) + "#mymaster").connect();
        repeat("Lettuce", lettuce.sync()::incr);

        var config = new Config();
        var servers = config.useSentinelServers().setMasterName("mymaster");
        for (var node : nodes) servers.addSentinelAddress("redis://" + node);
        var redisson = Redisson.create(config);
        redisson.getBucket("Redisson").isExists(); // a read prefers a replica
        repeat("Redisson", key -> redisson.getAtomicLong(key).incrementAndGet());
    }

    static void repeat(String client, ToLongFunction<String> increment) {
        Executors.newSingleThreadScheduledExecutor().scheduleWithFixedDelay(() -> {
            try {
                System.out.println(client + " = " + increment.applyAsLong(client));
            } catch (RuntimeException error) {
                System.out.println(client + " ! " + error);
            }
        }, 0, 50, TimeUnit.MILLISECONDS);
    }
}
