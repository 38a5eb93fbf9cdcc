<?php
// PHP's extension "memcached" buffers writes without replies, and reads many keys while some fail.
// Usage: php memcached_failing.php PORT PREFIX. Ends with status 0 when each reply belonged to its request.
declare(strict_types=1);

$client = new Memcached();
$client->setOptions([Memcached::OPT_NOREPLY => true, Memcached::OPT_TCP_NODELAY => true, Memcached::OPT_POLL_TIMEOUT => 30000]);
$client->addServer('127.0.0.1', (int) $argv[1]);

for ($turn = 0; $turn < 3; $turn++) {
    $keys = array_map(fn (int $number): string => "$argv[2]$turn:$number", range(0, 19));
    $client->setMulti(array_combine($keys, $keys));
    foreach ([$keys, array_slice($keys, 0, 1), array_slice($keys, 5, 3)] as $asked) {
        foreach ($client->getMulti($asked) ?: [] as $key => $value) {
            if (!in_array($key, $asked, true) || $value !== $key) {
                fprintf(STDERR, "%s came for %s\n", $key, implode(' ', $asked));
                exit(1);
            }
        }
    }
}
