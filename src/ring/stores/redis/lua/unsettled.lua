-- Notes the keys that the following commands change outside a transaction. The arguments are the version database and the
-- encoded keys.

redis.call('SELECT', ARGV[1])
redis.call('DEL', 'kvf:unsettled')
return redis.call('SET', 'kvf:unsettled', ARGV[2])
