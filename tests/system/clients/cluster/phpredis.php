<?php
declare(strict_types=1);

// Release 5.3 can crash when one client is redirected twice for a slot. So few consecutive keys have different slots.
const WRITES_PER_CLIENT = 200;

function connect(): RedisCluster
{
    return new RedisCluster(null, explode(',', getenv('NODES')), 0, 0, false, getenv('PASSWORD'), ['cafile' => getenv('CA_FILE')]);
}

$client = connect();
if (getenv('SCAN')) {
    foreach ($client->_masters() as $primary) {
        $cursor = null;
        do {
            echo implode("\n", $client->scan($cursor, $primary) ?: []), "\n";
        } while ($cursor);
    }
    exit;
}
for ($number = 0;; ++$number) {
    try {
        $client = $client && $number % WRITES_PER_CLIENT ? $client : connect();
        echo $client->set("$argv[1]:$number", "$number") ? "acknowledged $number\n" : "failed $number {$client->getLastError()}\n";
    } catch (RedisException | RedisClusterException $error) {
        echo "failed $number {$error->getMessage()}\n";
        $client = null;  // As in a web application, the next request has a new client.
    }
    usleep(50000);
}
