<?php
// Laravel's cache beside its sessions, with the two connections of its config/database.php.

require 'Illuminate/Cache/autoload.php';
require 'Illuminate/Redis/autoload.php';

use Illuminate\Cache\{RedisStore, Repository};
use Illuminate\Redis\RedisManager;

$server = parse_url(getenv('REDIS_URL'));
$address = ['host' => $server['host'], 'port' => $server['port']];
$redis = new RedisManager(null, 'phpredis', [
    'options' => ['prefix' => 'laravel_database_'],
    'default' => $address + ['database' => '0'],
    'cache' => $address + ['database' => '1'],
]);
$sessions = new Repository(new RedisStore($redis, 'laravel_cache', 'default'));
$cache = new Repository(new RedisStore($redis, 'laravel_cache', 'cache'));

$sessions->put('session', 'alice', 7200);
$cache->put('page', 'old', 600);
$seen = [$cache->get('page'), $cache->get('session'), $cache->flush(), $cache->get('page'), $sessions->get('session')];
if ($seen !== ['old', null, true, null, 'alice']) {
    var_export($seen);
    exit(1);
}
