<?php
// The settings of a wiki with its sessions, caches and jobs in Redis. WIKI is the folder that the installer has written.

declare(strict_types=1);

require getenv('WIKI') . '/LocalSettings.php';

$wgObjectCaches['redis'] = [
    'class' => 'RedisBagOStuff',
    'servers' => [getenv('REDIS_ADDR')],
];
$wgMainCacheType = 'redis';
$wgSessionCacheType = 'redis';
$wgParserCacheType = 'redis';
$wgMainStash = 'redis';

$wgJobTypeConf['default'] = [
    'class' => 'JobQueueRedis',
    'redisServer' => getenv('REDIS_ADDR'),
    'redisConfig' => [],
    'daemonized' => true,
];
$wgJobRunRate = 0; // only runJobs.php runs jobs

// No window ends during a test.
$wgRateLimits['edit'] = ['user' => [3, 86400]];
$wgPasswordAttemptThrottle = [['count' => 6, 'seconds' => 86400]];

$wgPingback = false;
$wgUseInstantCommons = false;
$wgEnableEmail = false;

// Debian's defaults are folders in /var.
$wgCacheDirectory = getenv('WIKI') . '/cache';
$wgDBerrorLog = 'php://stderr';
$wgDebugLogGroups = array_fill_keys(['exception', 'fatal'], 'php://stderr');
$wgDebugLogGroups['redis'] = ['destination' => 'php://stderr', 'level' => 'warning'];
