-- Adds to the hash kDatabasesKey. The arguments are the version database, the field and the value.

redis.call('SELECT', ARGV[1])
redis.call('DEL', 'kvf:staging')
return redis.call('HSET', 'kvf:databases', ARGV[2], ARGV[3])
