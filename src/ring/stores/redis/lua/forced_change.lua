-- Changes records, and may remove their keys. The arguments are the number of records, the version database, each record's
-- name, hash and content, and each removal's database and key.

redis.call('SELECT', ARGV[2])
redis.call('DEL', 'kvf:staging')
local replies, removals = {0}, 3 + 3 * ARGV[1]
for i = 3, removals - 1, 3 do
  if ARGV[i + 2] == '' then
    replies[#replies + 1] = redis.call('HDEL', ARGV[i + 1], ARGV[i])
  else
    replies[#replies + 1] = redis.call('HSET', ARGV[i + 1], ARGV[i], ARGV[i + 2])
  end
end
for i = removals, #ARGV, 2 do
  redis.call('SELECT', ARGV[i])
  replies[1] = replies[1] + redis.call('UNLINK', ARGV[i + 1])
end
return replies
