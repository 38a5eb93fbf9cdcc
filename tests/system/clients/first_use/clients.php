<?php
// The PHP clients of Redis and memcached.
declare(strict_types=1);

$name = $argv[1];
[$host, $port, $password, $ca] = [getenv('HOST'), (int) getenv('PORT'), getenv('PASSWORD'), getenv('CA')];
[$text, $counter, $large] = ["{{$name}}:text", "{{$name}}:counter", str_repeat('x', 200000)];

function check(bool $condition, string $what): void
{
    if (!$condition) {
        fwrite(STDERR, "wrong: $what\n");
        exit(1);
    }
}

function use_redis($client, callable $transaction): void
{
    global $text, $counter, $large;
    $client->setex($text, 600, $large);
    check($client->get($text) === $large, 'get');
    check($client->incr($counter) === 1, 'incr');
    check($client->mget([$counter, 'none'])[0] === '1', 'mget');
    check($transaction() === [2, '2'], 'transaction');
    check($client->del([$text, $counter]) === 2, 'del');
}

if ($name === 'phpredis') {
    $client = new Redis();
    $client->connect($ca ? "tls://$host" : $host, $port, 0, null, 0, 0, $ca ? ['stream' => ['cafile' => $ca]] : []);
    check(!$password || $client->auth($password), 'auth');
    use_redis($client, fn () => $client->multi()->incr($counter)->get($counter)->exec());
    check(isset($client->info()['redis_version']), 'info');
    // Symfony's tag-aware cache reads this before it saves an item.
    check(is_string($client->info('Memory')['maxmemory_policy']), 'the eviction policy');
} elseif ($name === 'predis') {
    require_once current(array_filter(array_map('stream_resolve_include_path', ['Predis/Autoloader.php', 'php-nrk-Predis/Autoloader.php'])));
    Predis\Autoloader::register();
    $client = new Predis\Client(['host' => $host, 'port' => $port] + ($password ? ['password' => $password] : [])
        + ($ca ? ['scheme' => 'tls', 'ssl' => ['cafile' => $ca]] : []));
    use_redis($client, fn () => $client->transaction()->incr($counter)->get($counter)->execute());
    check(isset($client->info()['Server']['redis_version']), 'info');
} else {
    $client = new Memcached();
    $client->addServer($host, $port);
    check($client->set($text, $large, 600), 'set');
    $found = $client->get($text, null, Memcached::GET_EXTENDED);
    check($found['value'] === $large, 'get');
    check($client->cas($found['cas'], $text, 'short'), 'cas');
    check($client->add($counter, 1) && $client->increment($counter, 2) === 3, 'increment');
    check($client->getMulti([$text, $counter]) == [$text => 'short', $counter => 3], 'getMulti');
    check($client->delete($text) && $client->delete($counter), 'delete');
    check(isset(current($client->getStats())['version']) && count($client->getVersion()) === 1, 'stats');
}
