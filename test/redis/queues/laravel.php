<?php
// The queue of Laravel, with block_for. queues_test.go describes the arguments and the jobs.

foreach (['Queue', 'Redis', 'Events'] as $part) {
    require "Illuminate/$part/autoload.php";
}

use Illuminate\Contracts\Debug\ExceptionHandler;
use Illuminate\Queue\{Capsule\Manager, Worker, WorkerOptions};

class MailJob
{
    public function fire(Illuminate\Contracts\Queue\Job $job, string $name): void
    {
        $folder = getenv('JOBS_FOLDER');
        if (in_array($name, ['retry', 'killed']) && !file_exists("$folder/$name") && touch("$folder/$name")) {
            $name === 'killed' ? posix_kill(getmypid(), SIGKILL) : throw new Exception('this job fails once');
        }
        file_put_contents("$folder/runs", "$name\n", FILE_APPEND);
        $job->delete();
    }
}

class ErrorLog implements ExceptionHandler
{
    public function report(Throwable $e) { error_log($e->getMessage()); }
    public function shouldReport(Throwable $e) { return true; }
    public function render($request, Throwable $e) {}
    public function renderForConsole($output, Throwable $e) {}
}

[, $mode, $url] = $argv;
$capsule = new Manager();
$app = $capsule->getContainer();
$events = new Illuminate\Events\Dispatcher($app);
$app->instance('redis', new Illuminate\Redis\RedisManager($app, 'phpredis', ['default' => ['url' => $url]]));
$app->instance(Illuminate\Contracts\Events\Dispatcher::class, $events);
$capsule->addConnection(['driver' => 'redis', 'connection' => 'default', 'queue' => 'mail', 'retry_after' => 4, 'block_for' => 1]);

if ($mode === 'work') {
    $worker = new Worker($capsule->getQueueManager(), $events, new ErrorLog(), fn () => false);
    exit($worker->daemon('default', 'mail', new WorkerOptions(backoff: 1, sleep: 0, maxTries: 3)));
}
while ($name = trim((string) fgets(STDIN))) {
    $name === 'delay' ? $capsule->getConnection()->later(1, 'MailJob', $name) : $capsule->getConnection()->push('MailJob', $name);
    echo "added $name\n";
}
