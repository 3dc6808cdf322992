<?php
// What the PHP programs share. Their arguments are the URLs of the nodes.

declare(strict_types=1);

const CALLERS = 9;

function check(mixed $want, mixed $got): void
{
    if ($want !== $got) {
        throw new Exception('got ' . json_encode($got) . ', want ' . json_encode($want));
    }
}

// Makes concurrent calls, each with the URL of a node, and returns their results, sorted. PHP has no threads, so each call has a
// process. A call must open its own connection, and the parent must not have a session, which each process would save at its end.
function together(callable $call): array
{
    $nodes = array_slice($_SERVER['argv'], 1);
    $pipes = [];
    for ($i = 0; $i < CALLERS; $i++) {
        [$pipes[], $pipe] = stream_socket_pair(STREAM_PF_UNIX, STREAM_SOCK_STREAM, 0);
        if (pcntl_fork() === 0) {
            fread($pipe, 1); // all calls begin together
            fwrite($pipe, json_encode($call($nodes[$i % count($nodes)])));
            exit;
        }
        fclose($pipe);
    }
    foreach ($pipes as $pipe) {
        fwrite($pipe, '!');
    }
    $results = array_map(fn ($pipe) => json_decode(stream_get_contents($pipe), flags: JSON_THROW_ON_ERROR), $pipes);
    sort($results);
    return $results;
}

function countWinners(callable $call): int
{
    return count(array_filter(together($call)));
}

function laravelRedis(string $node): Illuminate\Redis\RedisManager
{
    return new Illuminate\Redis\RedisManager(new Illuminate\Container\Container(), 'phpredis', ['default' => ['url' => $node]]);
}

function laravelCache(string $node): Illuminate\Cache\Repository
{
    return new Illuminate\Cache\Repository(new Illuminate\Cache\RedisStore(laravelRedis($node)));
}
