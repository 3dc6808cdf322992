import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.masterreplica.MasterReplica;
import io.lettuce.core.resource.ClientResources;
import io.lettuce.core.resource.Delay;
import io.lettuce.core.resource.NettyCustomizer;
import io.netty.channel.Channel;
import io.netty.handler.timeout.ReadTimeoutHandler;
import java.time.Duration;
import java.util.Arrays;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import org.redisson.Redisson;
import org.redisson.config.Config;
import org.redisson.config.ConstantDelay;
import org.redisson.config.ReadMode;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.RedisSentinelClient;
import redis.clients.jedis.SslOptions;

/** Counts through Sentinel until it is killed, and prints a line for each success. See sentinel_test.go. */
public class Failover {
    static final String secret = System.getenv("REDIS_SECRET");
    static final boolean tls = secret != null;
    static final String user = tls ? "app" : null;

    public static void main(String[] args) {
        List<HostAndPort> nodes = Arrays.stream(args).skip(1).map(HostAndPort::from).toList();
        withJedis(args[0], nodes);
        withLettuce(args[0], nodes);
        withRedisson(args[0], nodes);
    }

    static void withJedis(String name, List<HostAndPort> nodes) {
        var config = DefaultJedisClientConfig.builder().timeoutMillis(2500).user(user).password(secret)
            .sslOptions(tls ? SslOptions.defaults() : null).build();
        var db = RedisSentinelClient.builder().masterName(name).sentinels(new LinkedHashSet<>(nodes))
            .clientConfig(config).sentinelClientConfig(config).build();
        repeat("Jedis", () -> db.incr("app/Jedis"));
    }

    static void withLettuce(String name, List<HostAndPort> nodes) {
        var uri = RedisURI.builder().withSentinelMasterId(name).withTimeout(Duration.ofMillis(2500)).withSsl(tls);
        if (user != null) uri.withAuthentication(user, secret);
        for (var node : nodes) {
            var sentinel = RedisURI.Builder.redis(node.getHost(), node.getPort()).withClientName("sentinel").withSsl(tls);
            if (user != null) sentinel.withAuthentication(user, secret);
            uri.withSentinel(sentinel.build());
        }
        var resources = ClientResources.builder().reconnectDelay(Delay.constant(Duration.ofMillis(250)))
            .nettyCustomizer(new NettyCustomizer() {
                public void afterChannelInitialized(Channel channel) { channel.pipeline().addFirst(new ReadTimeoutHandler(3)); }
            }).build();
        var db = RedisClient.create(resources, uri.build()).connect();
        resources.eventExecutorGroup().scheduleAtFixedRate(db.async()::ping, 1, 1, TimeUnit.SECONDS);
        repeat("Lettuce", () -> db.sync().incr("app/Lettuce"));

        var following = MasterReplica.connect(RedisClient.create(), StringCodec.UTF8, uri.build());
        repeat("Lettuce MasterReplica", () -> following.sync().incr("app/MasterReplica"));
    }

    static void withRedisson(String name, List<HostAndPort> nodes) {
        var config = new Config().setUsername(user).setPassword(secret);
        var servers = config.useSentinelServers().setMasterName(name).setReadMode(ReadMode.MASTER)
            .setConnectTimeout(2500).setRetryDelay(new ConstantDelay(Duration.ofMillis(250)))
            .setMasterConnectionMinimumIdleSize(2).setSentinelUsername(user).setSentinelPassword(secret);
        nodes.forEach(node -> servers.addSentinelAddress((tls ? "rediss://" : "redis://") + node));
        var db = Redisson.create(config);
        var topic = db.getTopic("app/Redisson");
        topic.addListener(String.class, (channel, message) -> System.out.println("ok Redisson subscriber"));
        repeat("Redisson", () -> {
            topic.publish("v");
            return db.getAtomicLong("app/Redisson").incrementAndGet();
        });
    }

    static void repeat(String client, LongSupplier increment) {
        Executors.newSingleThreadScheduledExecutor().scheduleWithFixedDelay(() -> {
            try {
                System.out.println("ok " + client + "=" + increment.getAsLong());
            } catch (RuntimeException error) {
                System.out.println(client + ": " + error);
            }
        }, 0, Long.parseLong(System.getenv("PAUSE_MS")), TimeUnit.MILLISECONDS);
    }
}
