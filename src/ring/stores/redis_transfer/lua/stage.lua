-- Builds a large value piece by piece under a temporary name. Each call renames the partial value from `previous` to `name`,
-- and adds the elements from ARGV[12] on with `command`. An empty `command` discards the value. With "STREAM", the elements are
-- commands, each preceded by its number of words, and an XRANGE among them must find an entry.
--
-- The script returns a positive estimate of the value's size. After a failure, the partial value is gone, and the script
-- returns 0, or the server's error for a DUMP or a stream.
--
-- A server that is out of memory accepts only a value in one piece that needs no more memory than the value that it replaces. A
-- hash has the extra field `mark` until commit.lua installs it, because all its real fields may expire meanwhile.
--
-- APPEND refuses to exceed `proto-max-bulk-len`, but a script's SET does not, so the script falls back to SET. A follower can
-- thus copy a string that only its leader's higher limit has allowed. Otherwise the follower's range would stall.

local data, versions, key, previous, name, is_last, command, width, has_times, lifetime, mark = unpack(ARGV, 1, 11)
local call, room = redis.call
local function fail() call('UNLINK', name, previous == '' and name or previous) return 0 end
call('SELECT', versions)
if command == '' then fail() return 1 end
if previous ~= '' and call('EXISTS', previous) == 0 then return call('EXISTS', name) end
if type(redis.pcall('SET', 'kvf:staging', '', 'XX')) == 'table' then
  call('SELECT', data)
  room = previous == '' and is_last == '1' and call('MEMORY', 'USAGE', key, 'SAMPLES', 0)
  call('SELECT', versions)
  if not room then return fail() end
end
call('UNLINK', name)
if previous ~= '' then call('RENAME', previous, name) end
local function build()
  if command == 'RESTORE' then
    local payload = table.concat(ARGV, '', 12)
    if previous ~= '' or is_last ~= '1' then call('RPUSH', name, payload) end
    if is_last ~= '1' then return end
    payload = previous == '' and payload or table.concat(call('LRANGE', name, 0, -1))
    call('UNLINK', name)
    return call('RESTORE', name, 0, payload)
  elseif command == 'SET' then
    local text = table.concat(ARGV, '', 12)
    if previous == '' then return call('SET', name, text) end
    if type(redis.pcall('APPEND', name, text)) == 'number' then return end
    return call('SET', name, call('GET', name) .. text)
  elseif command == 'STREAM' then
    local at = 12
    while at <= #ARGV do
      local words = {unpack(ARGV, at + 1, at + ARGV[at])}
      words[words[1] == 'XGROUP' and 3 or 2] = name
      local reply = call(unpack(words))
      assert(words[1] ~= 'XRANGE' or reply[1], 'an entry was refused')
      at = at + #words + 1
    end
    return
  end
  width = tonumber(width)
  if width == 3 then call('HSET', name, mark, '') end
  local words, swap = {}, command == 'ZADD' and 1 or 0
  for i = 12, #ARGV, width do
    words[#words + 1] = ARGV[i + swap]
    words[#words + 1] = width > 1 and ARGV[i + 1 - swap] or nil
    if #words >= 1024 or i + width > #ARGV then
      call(command, name, unpack(words))
      words = {}
    end
  end
  for i = 12, width == 3 and has_times == '1' and #ARGV or 0, 3 do
    if ARGV[i + 2] ~= '-1' then call('HPEXPIREAT', name, ARGV[i + 2], 'FIELDS', 1, ARGV[i]) end
  end
end
local is_built, problem = pcall(build)
if not is_built and (command == 'RESTORE' or command == 'STREAM') then
  fail()
  return type(problem) == 'table' and problem.err or problem
end
if not is_built or room and call('MEMORY', 'USAGE', name, 'SAMPLES', 0) - #name > room then
  return fail()
end
call('PEXPIRE', name, lifetime)
return call('MEMORY', 'USAGE', name, 'SAMPLES', 32) or 1
