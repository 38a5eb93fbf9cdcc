-- Returns the number of fields of KEYS[1], or 0. HLEN alone would add to the server's error count.

return redis.call('TYPE', KEYS[1]).ok == 'hash' and redis.call('HLEN', KEYS[1]) or 0
