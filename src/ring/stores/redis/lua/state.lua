-- Writes the state key. The arguments are the mode, both databases, the new value, and any further databases to wipe. Mode
-- "clear" takes a slot, its content and perhaps a database to flush instead. It and mode "save" return 0 if the key has
-- vanished. Mode "drop" removes the records without FLUSHDB, which would look like a flush to any other node that uses this
-- server.

if ARGV[1] == 'wipe' then
  redis.call('SELECT', ARGV[2])
  redis.call('FLUSHDB', 'ASYNC')
  for i = 5, #ARGV do
    redis.call('SELECT', ARGV[i])
    redis.call('FLUSHDB', 'ASYNC')
  end
  redis.call('SELECT', ARGV[3])
  redis.call('FLUSHDB', 'ASYNC')
end
if ARGV[1] == 'clear' and ARGV[7] then
  redis.call('SELECT', ARGV[7])
  redis.call('FLUSHDB', 'ASYNC')
end
redis.call('SELECT', ARGV[3])
if redis.call('DEL', 'kvf:state') == 0 and (ARGV[1] == 'save' or ARGV[1] == 'clear') then
  return 0
end
if ARGV[1] == 'clear' then
  redis.call('HSET', 'kvf:marks', ARGV[5], ARGV[6])
end
if ARGV[1] == 'drop' then
  redis.call('UNLINK', 'kvf:marks', 'kvf:saves')
  for segment = 0, 65535 do
    redis.call('UNLINK', 'kvf:' .. segment)
  end
end
local saves = redis.call('HGETALL', 'kvf:saves')
redis.call('HSET', 'kvf:saves', (tonumber(saves[1]) or 0) + 1, '')
if saves[1] then
  redis.call('HDEL', 'kvf:saves', saves[1])
end
redis.call('SET', 'kvf:state', ARGV[4])
return 1
