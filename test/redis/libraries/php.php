<?php
// Runs Symfony's locks and cache tags, and Laravel's cache. The arguments are the URLs of the nodes.

declare(strict_types=1);

use Illuminate\Cache\Repository;
use Symfony\Component\Cache\Adapter\RedisAdapter;
use Symfony\Component\Cache\Adapter\RedisTagAwareAdapter;
use Symfony\Component\Lock\LockFactory;
use Symfony\Component\Lock\LockInterface;
use Symfony\Component\Lock\Store\RedisStore;

foreach (['Illuminate/Cache', 'Illuminate/Redis', 'Symfony/Component/Cache', 'Symfony/Component/Lock'] as $part) {
    require "$part/autoload.php";
}

function check(mixed $want, mixed $got): void
{
    if ($want !== $got) {
        throw new Exception('got ' . json_encode($got) . ', want ' . json_encode($want));
    }
}

function symfonyLock(string $node): LockInterface
{
    return (new LockFactory(new RedisStore(RedisAdapter::createConnection($node))))->createLock('job', 600);
}

function symfonyTags(string $node): RedisTagAwareAdapter
{
    return new RedisTagAwareAdapter(RedisAdapter::createConnection($node), 'app');
}

function countHits(RedisTagAwareAdapter $pool, array $names): int
{
    return count(array_filter(iterator_to_array($pool->getItems($names)), fn ($item) => $item->isHit()));
}

function laravelCache(string $node): Repository
{
    $settings = ['default' => ['url' => $node]];
    $redis = new Illuminate\Redis\RedisManager(new Illuminate\Container\Container(), 'phpredis', $settings);
    return new Repository(new Illuminate\Cache\RedisStore($redis));
}

function countWords(string $text): array
{
    $counts = array_count_values(str_word_count($text, 1));
    ksort($counts);
    return $counts;
}

if ($argv[1] === 'compete') {
    $factory = new LockFactory(new RedisStore(RedisAdapter::createConnection($argv[2])));
    echo $factory->createLock('race', 600, autoRelease: false)->acquire() ? 'Symfony ' : '';
    echo laravelCache($argv[2])->lock('laravel-race', 600)->get() ? 'Laravel ' : '';
    exit;
}

$nodes = array_slice($argv, 1);
[$mine, $yours] = [symfonyLock($argv[1]), symfonyLock($argv[2])];
check([true, false, false], [$mine->acquire(), $yours->acquire(), $yours->acquireRead()]);
$mine->refresh();
$mine->release();
check([true, true, false], [$yours->acquireRead(), $mine->acquireRead(), $mine->acquire()]);

$cache = laravelCache($argv[1]);
$cache->putMany(['a' => 'x', 'b' => 'y'], 600);
check(['a' => 'x', 'b' => 'y'], $cache->many(['a', 'b']));
check([true, false], [$cache->add('once', 1, 600), $cache->add('once', 2, 600)]);
check([true, false], [$cache->lock('lock', 600)->get(), $cache->lock('lock', 600)->get()]);
$limiter = new Illuminate\Cache\RateLimiter($cache);
check([1, 2, true], [$limiter->hit('ann', 600), $limiter->hit('ann', 600), $limiter->tooManyAttempts('ann', 2)]);
check([true, null], [$cache->flush(), $cache->get('a')]);

// PHP has no threads, so a process for each request competes for a lock.
$requests = array_map(fn (string $node) => popen(implode(' ', array_map('escapeshellarg', [PHP_BINARY, __FILE__, 'compete', $node])), 'r'), [...$nodes, ...$nodes]);
check(['Laravel' => 1, 'Symfony' => 1], countWords(implode(array_map('stream_get_contents', $requests))));

// In database 1, flush reports success and deletes nothing.
$cache = laravelCache("$argv[2]/1");
$cache->put('a', 'stale', 600);
check([true, getenv('WITH_REDIS') ? null : 'stale'], [$cache->flush(), $cache->get('a')]);

// The script that invalidates a tag finds its keys in a set, so it cannot declare them.
[$writer, $invalidator] = [symfonyTags($argv[3]), symfonyTags($argv[1])];
$prices = array_map(fn (int $i) => "price$i", range(1, 500));
foreach ($prices as $name) {
    $writer->saveDeferred($writer->getItem($name)->set('stale')->tag('shop'));
}
$writer->saveDeferred($writer->getItem('weather')->set('sunny')->tag('news'));
check([true, 500], [$writer->commit(), countHits($writer, $prices)]);
check(true, $invalidator->invalidateTags(['shop', 'unused']));
check([0, 'sunny'], [countHits($writer, $prices), $writer->getItem('weather')->get()]);
check([true, false], [$invalidator->deleteItem('weather'), $writer->hasItem('weather')]);
