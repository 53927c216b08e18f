<?php
// Symfony Messenger on a Redis transport.  Arguments: the DSN, and "send" or a number of messages
// to handle.  The job "bad" always fails.  Each attempt is printed.
foreach (['Messenger', 'Messenger/Bridge/Redis', 'EventDispatcher'] as $part) {
    require_once "Symfony/Component/$part/autoload.php";
}

use Symfony\Component\EventDispatcher\EventDispatcher;
use Symfony\Component\Messenger as M;
use Symfony\Component\Messenger\Bridge\Redis\Transport as R;

class Job
{
    public function __construct(public string $name, public float $due, public string $body)
    {
    }
}

class OneService implements Psr\Container\ContainerInterface
{
    public function __construct(private object $service)
    {
    }

    public function get($id): mixed
    {
        return $this->service;
    }

    public function has($id): bool
    {
        return true;
    }
}

function handle(Job $job): void
{
    echo $job->name, microtime(true) < $job->due ? ' too early' : '', "\n";
    if ($job->name === 'bad') {
        throw new RuntimeException('failed');
    }
}

[, $dsn, $task] = $argv;
$transport = new R\RedisTransport(R\Connection::fromDsn($dsn, ['delete_after_ack' => true]));

if ($task === 'send') {
    $delays = ['a' => 0, 'bad' => 0, 'b' => 0, 'later' => 1500, 'tomorrow' => 86_400_000];
    foreach ($delays as $name => $ms) {
        // Symfony rounds the time down to milliseconds.
        $job = new Job($name, microtime(true) + ($ms - 1) / 1000, bin2hex(random_bytes(10_000)));
        $transport->send(new M\Envelope($job, [new M\Stamp\DelayStamp($ms)]));
    }
    exit;
}

$handlers = new M\Handler\HandlersLocator([Job::class => ['handle']]);
$bus = new M\MessageBus([new M\Middleware\HandleMessageMiddleware($handlers)]);
$events = new EventDispatcher();
$events->addSubscriber(new M\EventListener\SendFailedMessageForRetryListener(
    new OneService($transport), new OneService(new M\Retry\MultiplierRetryStrategy())));
$events->addSubscriber(new M\EventListener\StopWorkerOnMessageLimitListener((int) $task));
(new M\Worker(['async' => $transport], $bus, $events))->run();
