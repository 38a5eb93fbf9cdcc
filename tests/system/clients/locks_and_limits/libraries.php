<?php
// Laravel's lock, rate limiter and funnel, and PHP's sessions with locking, all over phpredis.

require 'Illuminate/Cache/autoload.php';
require 'Illuminate/Redis/autoload.php';

use Illuminate\Cache\{RateLimiter, RedisStore, Repository};
use Illuminate\Contracts\Redis\LimiterTimeoutException;
use Illuminate\Redis\Limiters\ConcurrencyLimiter;
use Illuminate\Redis\RedisManager;

class Libraries
{
    private $redis, $cache, $locks;

    function connect($host, $port)
    {
        $this->redis = new RedisManager(null, 'phpredis', ['default' => ['host' => $host, 'port' => $port]]);
        $this->cache = new Repository(new RedisStore($this->redis));
        ini_set('session.save_handler', 'redis');
        ini_set('session.save_path', "tcp://$host:$port");
        ini_set('redis.session.locking_enabled', '1');
        return $this->redis->ping();
    }

    function laravel_acquire($name, $seconds)
    {
        $this->locks[$name] = $this->cache->lock($name, $seconds);
        return $this->locks[$name]->block($seconds);
    }

    function laravel_try($name, $seconds)
    {
        $this->locks[$name] = $this->cache->lock($name, $seconds);
        return $this->locks[$name]->get();
    }

    function laravel_release($name)
    {
        return $this->locks[$name]->release();
    }

    function laravel_hit($name)
    {
        return (new RateLimiter($this->cache))->hit($name, 3600) <= 3;
    }

    // Like the throttle middleware, this reads the count before it raises it. It is therefore exact only for successive requests.
    function laravel_attempt_hit($name)
    {
        return (new RateLimiter($this->cache))->attempt($name, 3, fn () => true, 3600);
    }

    function laravel_funnel_hit($name)
    {
        try {
            return (new ConcurrencyLimiter($this->redis->connection(), $name, 3, 3600))->block(0);
        } catch (LimiterTimeoutException) {
            return false;
        }
    }

    // phpredis reports a refused or lost lock only as a notice or warning.
    private static function succeeds($action, $refusal)
    {
        $messages = [];
        set_error_handler(function ($level, $message) use (&$messages) { $messages[] = $message; });
        $action();
        restore_error_handler();
        if ($messages && !preg_match($refusal, $messages[0])) {
            throw new RuntimeException(implode("\n", $messages));
        }
        return !$messages;
    }

    function php_session_acquire($name, $seconds)
    {
        ini_set('redis.session.lock_expire', $seconds);
        session_id($name);
        $has_lock = self::succeeds('session_start', '/Acquire of session lock was not successful/');
        if (!$has_lock) {
            session_abort();
        }
        return $has_lock;
    }

    function php_session_try($name, $seconds)
    {
        ini_set('redis.session.lock_retries', '1');
        $has_lock = $this->php_session_acquire($name, $seconds);
        ini_restore('redis.session.lock_retries');
        return $has_lock;
    }

    function php_session_release($name)
    {
        $_SESSION['visits'] = ($_SESSION['visits'] ?? 0) + 1;
        return self::succeeds('session_write_close', '/Failed to refresh session lock/');
    }
}

$libraries = new Libraries();
while ($line = fgets(STDIN)) {
    $words = explode(' ', trim($line));
    // Output through echo would count as a page's body, after which no session can start.
    fwrite(STDOUT, $libraries->{array_shift($words)}(...$words) ? "true\n" : "false\n");
}
