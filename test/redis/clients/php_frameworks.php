<?php
// Tries PHP's own sessions with phpredis, the cache, sessions, rate limiter and job queue of Laravel, and the cache and
// rate limiter of Symfony. phpredis returns false for most errors, so much fails without an exception.

foreach (['Cache', 'Queue', 'Redis', 'Session'] as $part) {
    require "Illuminate/$part/autoload.php";
}
require 'Symfony/Component/Cache/autoload.php';
require 'Symfony/Component/RateLimiter/autoload.php';

function check($want, $got)
{
    if ($want !== $got) {
        throw new Exception('got ' . json_encode($got) . ', want ' . json_encode($want));
    }
}

ob_start();
['host' => $host, 'port' => $port] = parse_url($argv[1]);

ini_set('session.save_handler', 'redis');
ini_set('session.save_path', "tcp://$host:$port");
session_start();
$_SESSION['user'] = 'ann';
session_regenerate_id(true);
session_write_close();
$_SESSION = [];
session_start();
check(['user' => 'ann'], $_SESSION);
session_write_close();

// With locks, the session is read but not written.
ini_set('redis.session.locking_enabled', '1');
@session_start();
$_SESSION['cart'] = 'tea';
@session_write_close();
ini_set('redis.session.locking_enabled', '0');
session_start();
check(['user' => 'ann'], $_SESSION);

$app = new Illuminate\Container\Container();
$redis = new Illuminate\Redis\RedisManager($app, 'phpredis', ['default' => ['host' => $host, 'port' => $port]]);
$cache = new Illuminate\Cache\Repository(new Illuminate\Cache\RedisStore($redis));
check('hello', $cache->remember('greeting', 60, fn () => 'hello'));
check('hello', $cache->get('greeting'));
check(1, $cache->increment('n'));
check(true, $cache->forget('greeting'));
check(false, $cache->add('once', 1, 60));
$cache->putMany(['one' => 'key'], 60);
check('key', $cache->get('one'));
check(false, $cache->lock('lock', 60)->get());

// After EXECABORT, phpredis still waits for the replies of the commands that were queued.
$impatient = new Illuminate\Redis\RedisManager($app, 'phpredis', ['default' => ['host' => $host, 'port' => $port, 'read_timeout' => 1]]);
try {
    (new Illuminate\Cache\RedisStore($impatient))->putMany(['a' => 1, 'b' => 2], 60);
    throw new Exception('a transaction with two keys has raised no error');
} catch (RedisException) {
    check(null, $cache->get('a'));
}

$handler = new Illuminate\Session\CacheBasedSessionHandler($cache, 10);
$session = new Illuminate\Session\Store('app', $handler);
$session->put('user', 'ann');
$session->save();
$again = new Illuminate\Session\Store('app', $handler, $session->getId());
$again->start();
check('ann', $again->get('user'));

// The limiter cannot add its timer, and so begins again at the limit.
$limiter = new Illuminate\Cache\RateLimiter($cache);
foreach ([1, 2, 3, 1, 2] as $hits) {
    check(false, $limiter->tooManyAttempts('ann', 3));
    check($hits, $limiter->hit('ann', 60));
}

// push returns the ID of a job that is not stored.
$queue = new Illuminate\Queue\RedisQueue($redis, 'default');
$queue->setContainer($app);
check(true, is_string($queue->push('Greet')));
check([], $redis->keys('queues:*'));
check(null, $queue->pop());

$pool = new Symfony\Component\Cache\Adapter\RedisAdapter(Symfony\Component\Cache\Adapter\RedisAdapter::createConnection($argv[1]), 'app');
check('hello', $pool->get('greeting', fn () => 'hello'));
check('hello', $pool->get('greeting', fn () => 'other'));
check(true, $pool->clear());
check(false, $pool->hasItem('greeting'));

$limiters = new Symfony\Component\RateLimiter\RateLimiterFactory(
    ['id' => 'login', 'policy' => 'fixed_window', 'limit' => 3, 'interval' => '1 hour'],
    new Symfony\Component\RateLimiter\Storage\CacheStorage($pool)
);
foreach ([true, true, true, false] as $accepted) {
    check($accepted, $limiters->create('ann')->consume()->isAccepted());
}
