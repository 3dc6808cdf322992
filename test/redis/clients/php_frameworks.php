<?php
// Tries PHP's own sessions with phpredis, the cache, sessions and job queue of Laravel, and the cache and
// rate limiter of Symfony.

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

ini_set('redis.session.locking_enabled', '1');
session_start();
$_SESSION['cart'] = 'tea';
session_write_close();
ini_set('redis.session.locking_enabled', '0');
session_start();
check(['user' => 'ann', 'cart' => 'tea'], $_SESSION);

$app = new Illuminate\Container\Container();
$redis = new Illuminate\Redis\RedisManager($app, 'phpredis', ['default' => ['host' => $host, 'port' => $port]]);
$cache = new Illuminate\Cache\Repository(new Illuminate\Cache\RedisStore($redis));
check('hello', $cache->remember('greeting', 60, fn () => 'hello'));
check('hello', $cache->get('greeting'));
check(1, $cache->increment('n'));
check(true, $cache->forget('greeting'));

$handler = new Illuminate\Session\CacheBasedSessionHandler($cache, 10);
$session = new Illuminate\Session\Store('app', $handler);
$session->put('user', 'ann');
$session->save();
$again = new Illuminate\Session\Store('app', $handler, $session->getId());
$again->start();
check('ann', $again->get('user'));

// Without lists, push returns the ID of a job that is not stored.
$queue = new Illuminate\Queue\RedisQueue($redis, 'default');
$queue->setContainer($app);
check(true, is_string($queue->push('Greet')));
check((bool) getenv('WITH_REDIS'), $queue->pop() !== null);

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
