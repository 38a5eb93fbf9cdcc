// The Lua scripts with which a Redis store reads and builds values in bounded steps.
//
// Snapshots and staged values are keys of the version database. They expire if a node abandons
// them.
#pragma once

#include <string_view>

namespace kvferry::convergence {

/// Answers like MGET, but with at most ARGV[1] + 1 bytes.
inline constexpr std::string_view kShortStringScript =
    "return {redis.call('TYPE', KEYS[1]).ok == 'string' and "
    "redis.call('GETRANGE', KEYS[1], 0, ARGV[1])}";

/// Reads a value or its next piece. The reply has the Encoding; the next position, which is empty
/// after the last piece, and "snapshot" if the value needs one; and the content.
///
/// `snapshot` names the copy to read instead of the key, and the empty position makes it. `budget`
/// is 0 for the whole value. `dumps` is "all" if the receiver has the same format, and "expiring"
/// if it has no other way to learn the expiry times of fields, which are read if `has_times` is
/// "1".
inline constexpr std::string_view kLoadScript = R"lua(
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
return {encoding, at, content})lua";

/// It follows kLoadScript as the function `load`, and runs that for the keys from ARGV[11] on,
/// until their contents have ARGV[10] bytes, with the same 32 more for each element. The reply has
/// one element for each key, which is 0 for an error.
inline constexpr std::string_view kLoadWaveScript = R"lua(
local arguments, room, replies = {unpack(ARGV, 1, 9)}, tonumber(ARGV[10]), {}
for i = 11, #ARGV do
  arguments[3] = ARGV[i]
  local has_run, reply = pcall(load, arguments)
  replies[i - 10] = has_run and reply or 0
  local content = has_run and reply[3] or ''
  for _, word in ipairs(type(content) == 'table' and content or {content}) do room = room - #word - 32 end
  if room <= 0 then break end
end
return replies)lua";

/// Restores keys from DUMPs and sets their records. After the version database and a size, each key
/// has its database, name, expiry and payload, and its record's hash, field and content. The reply
/// has 1 for each key that was restored, and 0 for one that is unchanged. RESTORE would block the
/// server while it frees the old value, so a key above that size is left alone.
inline constexpr std::string_view kRestoreWaveScript = R"lua(
local call, bytes_max, replies = redis.call, tonumber(ARGV[2]), {}
for i = 3, #ARGV, 7 do
  local data, key, expiry, payload, segment, field, record = unpack(ARGV, i, i + 6)
  call('SELECT', data)
  local is_restored = (call('MEMORY', 'USAGE', key) or 0) <= bytes_max and
    not redis.pcall('RESTORE', key, expiry, payload, 'REPLACE', 'ABSTTL').err
  if is_restored then
    call('SELECT', ARGV[1])
    call('HSET', segment, field, record)
  end
  replies[#replies + 1] = is_restored and 1 or 0
end
return replies)lua";

/// Adds the elements from ARGV[12] on to the staged value `previous`, which is then called `name`.
/// It returns 1, or 0 if that has failed and nothing is left. `command` is "" to discard the value.
///
/// A full server takes only a whole value that needs no more memory than the one that it replaces.
/// A hash has the field `mark` until it is installed, because all its own fields may expire.
/// APPEND refuses to exceed `proto-max-bulk-len`, but a script's SET does not. A follower can thus
/// copy a string that only its leader's limit has allowed, without which its range would stall.
inline constexpr std::string_view kStageScript = R"lua(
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
    local payload = ARGV[12]
    if previous ~= '' or is_last ~= '1' then call('RPUSH', name, payload) end
    if is_last ~= '1' then return end
    payload = previous == '' and payload or table.concat(call('LRANGE', name, 0, -1))
    call('UNLINK', name)
    return call('RESTORE', name, 0, payload)
  elseif command == 'SET' then
    if previous == '' then return call('SET', name, ARGV[12]) end
    if type(redis.pcall('APPEND', name, ARGV[12])) == 'number' then return end
    return call('SET', name, call('GET', name) .. ARGV[12])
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
if not pcall(build) or room and call('MEMORY', 'USAGE', name, 'SAMPLES', 0) - #name > room then
  return fail()
end
call('PEXPIRE', name, lifetime)
return 1)lua";

/// Moves a staged value into place, and sets its record unless `segment` is empty. `expiry` is not
/// above 0 for none. A transaction would replace the key even if the staged value had been evicted.
inline constexpr std::string_view kCommitScript = R"lua(
local data, versions, key, name, expiry, mark, segment, field, record = unpack(ARGV)
local call = redis.call
call('SELECT', versions)
call('DEL', 'kvf:staging')
if call('MOVE', name, data) == 0 then
  return {err = 'ERR kvferry: the store has lost or refused the pieces of the value'}
end
call('SELECT', data)
call('UNLINK', key)
call('RENAME', name, key)
if call('TYPE', key).ok == 'hash' then call('HDEL', key, mark) end
if tonumber(expiry) > 0 then call('PEXPIREAT', key, expiry) else call('PERSIST', key) end
call('SELECT', versions)
if record ~= '' then call('HSET', segment, field, record)
elseif segment ~= '' then call('HDEL', segment, field) end
return {ok = 'OK'})lua";

}  // namespace kvferry::convergence
