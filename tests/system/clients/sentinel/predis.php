<?php
declare(strict_types=1);

require_once 'Predis/Autoloader.php';
Predis\Autoloader::register();

function connect(): Predis\Client
{
    $transport = getenv('CA_FILE') ? ['scheme' => 'tls', 'ssl' => ['cafile' => getenv('CA_FILE')]] : [];
    $sentinels = [];
    foreach (explode(',', getenv('SENTINELS')) as $address) {
        [$host, $port] = explode(':', $address);
        $timeouts = getenv('TIMEOUTS') ? ['timeout' => 1, 'read_write_timeout' => 1] : [];
        $sentinels[] = ['host' => $host, 'port' => (int) $port] + $transport + $timeouts;
    }
    $parameters = $transport + array_filter(['password' => getenv('PASSWORD'), 'read_write_timeout' => getenv('TIMEOUTS') ? 5 : 0]);
    return new Predis\Client($sentinels, ['replication' => 'sentinel', 'service' => 'ring', 'parameters' => $parameters]);
}

$client = connect();
for ($number = 0;; ++$number) {
    $key = "$argv[1]:$number";
    try {
        // A new client sends a read to a replica, if the Sentinel lists one, and checks its role.
        $client->get($key);
        $client->set($key, $number);
        echo $client->get($key) === "$number" ? "acknowledged $number\n" : "failed $number the value was not read back\n";
    } catch (Predis\PredisException $error) {
        echo "failed $number {$error->getMessage()}\n";
        $client = connect();  // A client never returns to a Sentinel that has failed it.
    }
    usleep(50000);
}
