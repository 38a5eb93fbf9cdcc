-- Runs commands and returns their replies. The arguments are the version database, and for each command the number of its words
-- and those words.

redis.call('SELECT', ARGV[1])
local refusal = redis.pcall('DEL', 'kvf:staging')
if type(refusal) == 'table' then
  return refusal
end
local replies, at = {}, 2
local function run()
  return redis.pcall(unpack(ARGV, at + 1, at + ARGV[at]))
end
while ARGV[at] do
  local has_run, reply = pcall(run)
  replies[#replies + 1] = not has_run and {err = 'ERR too many arguments for a script'} or reply
  at = at + 1 + ARGV[at]
end
return replies
