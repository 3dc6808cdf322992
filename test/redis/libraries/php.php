<?php
// Runs Symfony's locks and cache tags, and Laravel's cache. The arguments are the URLs of the nodes.

declare(strict_types=1);

use Illuminate\Cache\RateLimiter;
use Symfony\Component\Cache\Adapter\RedisAdapter;
use Symfony\Component\Cache\Adapter\RedisTagAwareAdapter;
use Symfony\Component\Lock\LockFactory;
use Symfony\Component\Lock\LockInterface;
use Symfony\Component\Lock\Store\RedisStore;

foreach (['Illuminate/Cache', 'Illuminate/Redis', 'Symfony/Component/Cache', 'Symfony/Component/Lock'] as $part) {
    require "$part/autoload.php";
}
require __DIR__ . '/checks.php';

function symfonyLock(string $node, string $name): LockInterface
{
    return (new LockFactory(new RedisStore(RedisAdapter::createConnection($node))))->createLock($name, 600, autoRelease: false);
}

function symfonyTags(string $node): RedisTagAwareAdapter
{
    return new RedisTagAwareAdapter(RedisAdapter::createConnection($node), 'app');
}

function countHits(RedisTagAwareAdapter $pool, array $names): int
{
    return count(array_filter(iterator_to_array($pool->getItems($names)), fn ($item) => $item->isHit()));
}

check(1, countWinners(fn (string $node) => symfonyLock($node, 'race')->acquire()));
check(1, countWinners(fn (string $node) => laravelCache($node)->lock('laravel-race', 600)->get()));
check(1, countWinners(fn (string $node) => laravelCache($node)->add('once', 1, 600)));

// Concurrent first hits of a window can reset the count, with Redis too.
$hit = fn (string $node) => (new RateLimiter(laravelCache($node)))->hit('ann', 600);
check([1, range(2, CALLERS + 1)], [$hit($argv[1]), together($hit)]);

// A tag keeps the items of concurrent writers.
$tagged = together(function (string $node): string {
    [$pool, $name] = [symfonyTags($node), 'offer' . getmypid()];
    check(true, $pool->save($pool->getItem($name)->set('stale')->tag('offers')));
    return $name;
});
$pool = symfonyTags($argv[1]);
check([CALLERS, true, 0], [countHits($pool, $tagged), $pool->invalidateTags(['offers']), countHits($pool, $tagged)]);

[$mine, $yours] = [symfonyLock($argv[1], 'job'), symfonyLock($argv[2], 'job')];
check([true, false, false], [$mine->acquire(), $yours->acquire(), $yours->acquireRead()]);
$mine->refresh();
$mine->release();
check([true, true, false], [$yours->acquireRead(), $mine->acquireRead(), $mine->acquire()]);

$cache = laravelCache($argv[1]);
$cache->putMany(['a' => 'x', 'b' => 'y'], 600);
check(['a' => 'x', 'b' => 'y'], $cache->many(['a', 'b']));
check(true, (new RateLimiter($cache))->tooManyAttempts('ann', CALLERS));
check([true, null], [$cache->flush(), $cache->get('a')]);

// Laravel's sample configuration has the cache in database 1. Its flush ignores the reply.
$sample = laravelCache("$argv[2]/1");
$sample->put('a', 'x', 600);
check([true, null], [$sample->flush(), $sample->get('a')]);

// The script that invalidates a tag finds its keys in a set, so it cannot declare them. It also passes each page of SSCAN to
// unpack, which takes at most 8,000 values.
[$writer, $invalidator] = [symfonyTags($argv[3]), symfonyTags($argv[1])];
$prices = array_map(fn (int $i) => "price$i", range(1, 9000));
foreach (array_chunk($prices, 500) as $names) {
    foreach ($writer->getItems($names) as $item) {
        $writer->saveDeferred($item->set('stale')->tag('shop'));
    }
    check(true, $writer->commit());
}
$writer->saveDeferred($writer->getItem('weather')->set('sunny')->tag('news'));
check([true, 9000], [$writer->commit(), countHits($writer, $prices)]);
check(true, $invalidator->invalidateTags(['shop', 'unused']));
check([0, 'sunny'], [countHits($writer, $prices), $writer->getItem('weather')->get()]);
check([true, false], [$invalidator->deleteItem('weather'), $writer->hasItem('weather')]);
