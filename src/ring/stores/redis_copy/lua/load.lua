-- Reads a value or its next piece. The reply has the Encoding; the next position, which is empty after the last piece, and
-- "snapshot" if the value needs one; and the content.
--
-- `snapshot` names the copy to read instead of the key, and the empty position makes it. `budget` is 0 for the whole value.
-- `dumps` is "all" if the receiver has the same format, and "expiring" if it has no other way to learn the expiry times of
-- fields, which are read if `has_times` is "1".

local data, versions, key, snapshot, at, budget, dumps, has_times, lifetime = unpack(ARGV)
local call = redis.call
budget = tonumber(budget)
call('SELECT', snapshot ~= '' and at ~= '' and versions or data)
local readers = {string = {0}, list = {2, 'LRANGE'}, set = {3, 'SSCAN', 'SMEMBERS'},
  hash = {4, 'HSCAN', 'HGETALL'}, zset = {5, 'ZRANGE'}}
local kind = call('TYPE', snapshot ~= '' and at ~= '' and snapshot or key).ok
local reader = readers[kind]
if kind == 'none' then return {} end
local encoding = reader and reader[1] or 1
if at == '' and encoding ~= 0 then
  local is_small = budget == 0 or call('MEMORY', 'USAGE', key) <= budget and
    call('MEMORY', 'USAGE', key, 'SAMPLES', 0) <= budget
  if is_small and (not reader or dumps == 'all' or dumps == 'expiring' and kind == 'hash') then
    local payload = call('DUMP', key)
    local expires = kind == 'hash' and payload:byte() >= 22
    if not reader or expires and has_times ~= '1' or not expires and dumps == 'all' then
      return {1, '', payload}
    end
  elseif not reader and snapshot == '' then
    return {1, 'snapshot', ''}
  end
end
if snapshot ~= '' then
  if at == '' then
    local payload = not reader and call('DUMP', key)
    call('SELECT', versions)
    call('DEL', snapshot)
    if payload then
      call('SET', snapshot, payload)
    else
      call('SELECT', data)
      call('COPY', key, snapshot, 'DB', versions)
      call('SELECT', versions)
    end
  end
  key = snapshot
  call('PEXPIRE', key, lifetime)
end
local is_first, content = at == '', {}
at = is_first and '0' or at
if encoding < 2 and budget == 0 then
  content, at = call('MGET', key)[1], ''
elseif encoding < 2 then
  content = call('GETRANGE', key, at, at + budget - 1)
  at = at + budget < call('STRLEN', key) and ('%d'):format(at + budget) or ''
else
  local count, bytes, steps = 2, 0, 0
  repeat
    local words
    if reader[3] and budget == 0 then
      words, at = call(reader[3], key), ''
    elseif reader[3] then
      at, words = unpack(call(reader[2], key, at, 'COUNT', count))
      at = at == '0' and '' or at
    else
      local last = budget == 0 and -1 or at + count - 1
      words = kind == 'zset' and call('ZRANGE', key, at, last, 'WITHSCORES') or call('LRANGE', key, at, last)
      at = (budget == 0 or #words == 0) and '' or ('%d'):format(last + 1)
    end
    local size = #content
    for i, word in ipairs(words) do content[size + i], bytes = word, bytes + #word + 32 end
    steps = steps + count
    count = math.min(4 * count, 512, math.ceil((budget - bytes) * steps / (bytes + 1)))
  until at == '' or bytes >= budget
end
if kind == 'hash' and has_times == '1' then
  local triples, expires = {}, not is_first or at ~= ''
  for i = 1, #content, 2 do
    local time, size = call('HPEXPIRETIME', key, 'FIELDS', 1, content[i])[1], #triples
    triples[size + 1], triples[size + 2] = content[i], content[i + 1]
    triples[size + 3], expires = ('%d'):format(time < -1 and 1 or time), expires or time ~= -1
  end
  if expires then encoding, content = 6, triples end
end
if snapshot ~= '' and at == '' then call('UNLINK', key) end
return {encoding, at, content}
