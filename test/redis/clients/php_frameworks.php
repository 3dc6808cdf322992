<?php
// Tries PHP's own sessions with phpredis, the cache and sessions of Laravel, and the cache and
// rate limiter of Symfony.

use Symfony\Component\Cache\Adapter\RedisAdapter;

foreach (['Cache', 'Redis', 'Session'] as $part) {
    require "Illuminate/$part/autoload.php";
}
foreach (['Cache', 'Lock', 'RateLimiter'] as $part) {
    require "Symfony/Component/$part/autoload.php";
}
require __DIR__ . '/../libraries/checks.php';

function startSession(string $node): void
{
    ini_set('session.save_handler', 'redis');
    ini_set('session.save_path', str_replace('redis:', 'tcp:', $node));
    session_start();
}

function symfonyCache(string $node): RedisAdapter
{
    return new RedisAdapter(RedisAdapter::createConnection($node), 'app');
}

// With its lock, a session counts all concurrent requests.
check(range(1, CALLERS), together(function (string $node): int {
    ini_set('redis.session.locking_enabled', '1');
    ini_set('redis.session.lock_retries', '-1'); // by default, a request goes on without the lock after 20 ms
    session_id('shared');
    startSession($node);
    $_SESSION['visits'] = ($_SESSION['visits'] ?? 0) + 1;
    session_write_close();
    return $_SESSION['visits'];
}));

check(range(1, CALLERS), together(fn (string $node) => laravelCache($node)->increment('n')));

check(CALLERS, countWinners(function (string $node) use ($argv): bool {
    $open = fn (string $node, ?string $id) => new Illuminate\Session\Store('app', new Illuminate\Session\CacheBasedSessionHandler(laravelCache($node), 10), $id);
    $session = $open($node, null);
    $session->put('user', getmypid());
    $session->save();
    $again = $open($argv[1], $session->getId());
    $again->start();
    return $again->get('user') === getmypid();
}));

check(3, countWinners(function (string $node): bool {
    $limiters = new Symfony\Component\RateLimiter\RateLimiterFactory(
        ['id' => 'login', 'policy' => 'fixed_window', 'limit' => 3, 'interval' => '1 hour'],
        new Symfony\Component\RateLimiter\Storage\CacheStorage(symfonyCache($node)),
        new Symfony\Component\Lock\LockFactory(new Symfony\Component\Lock\Store\RedisStore(RedisAdapter::createConnection($node)))
    );
    return $limiters->create('ann')->consume()->isAccepted();
}));

startSession($argv[1]);
$_SESSION['user'] = 'ann';
session_regenerate_id(true);
session_write_close();
$_SESSION = [];
startSession($argv[2]);
check(['user' => 'ann'], $_SESSION);

$cache = laravelCache($argv[1]);
check('hello', $cache->remember('greeting', 60, fn () => 'hello'));
check('hello', $cache->get('greeting'));
check(true, $cache->forget('greeting'));

$pool = symfonyCache($argv[1]);
check('hello', $pool->get('greeting', fn () => 'hello'));
check('hello', $pool->get('greeting', fn () => 'other'));
check(true, $pool->clear());
check(false, $pool->hasItem('greeting'));
