// The Lua scripts that a Redis store runs where a transaction cannot do the job.
//
// Each script that writes begins with a deletion, after which a full server accepts its other
// commands. A script selects its databases itself, which does not affect the connection.
//
// A record holds the version of one key. Records are fields of hashes in the version database, and
// the keys of clients are in the data database.
#pragma once

#include <string_view>

#include "ring/model/version.h"

namespace kvferry::convergence {

static_assert(kSegmentBits == 16, "kStateScript names the last segment");

/// Changes records, and may remove their keys. The arguments are the number of records, the
/// version database, each record's name, hash and content, and each removal's database and key.
inline constexpr std::string_view kForcedChangeScript = R"(redis.call('SELECT', ARGV[2])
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
return replies)";

/// Runs commands and returns their replies. The arguments are the version database, and for each
/// command the number of its words and those words.
inline constexpr std::string_view kForcedCommandsScript = R"(redis.call('SELECT', ARGV[1])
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
return replies)";

/// A hash from each slot, in decimal, to the hard state of its log.
inline constexpr std::string_view kHardStatesKey = "kvf:marks";
/// A hash of the keys that scripts have written, and whose records are not yet up to date.
inline constexpr std::string_view kPendingKey = "kvf:pending";

/// Notes the keys that the following commands change outside a transaction. The arguments are the
/// version database and the encoded keys.
inline constexpr std::string_view kUnsettledScript = R"(redis.call('SELECT', ARGV[1])
redis.call('DEL', 'kvf:unsettled')
return redis.call('SET', 'kvf:unsettled', ARGV[2]))";
inline constexpr std::string_view kUnsettledKey = "kvf:unsettled";

/// A hash whose only field is the number of the last save. Each save deletes its predecessor's
/// field by name, so a second one remains if the server loads a base file and an append-only file
/// that do not adjoin. The state key cannot show that, because the later file sets it anew.
inline constexpr std::string_view kSavesKey = "kvf:saves";

/// Writes the state key. The arguments are the mode, both databases, the new value, and any further
/// databases to wipe. Mode "clear" takes a slot, its content and perhaps a database to flush
/// instead. It and mode "save" return 0 if the key has vanished. Mode "drop" removes the records
/// without FLUSHDB, which would look like a flush to any other node that uses this server.
inline constexpr std::string_view kStateScript = R"(if ARGV[1] == 'wipe' then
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
return 1)";

/// A hash from each further database that clients have written to, to the `db_base` of that time.
inline constexpr std::string_view kDatabasesKey = "kvf:databases";
/// Adds to that hash. The arguments are the version database, the field and the value.
inline constexpr std::string_view kClaimScript = R"(redis.call('SELECT', ARGV[1])
redis.call('DEL', 'kvf:staging')
return redis.call('HSET', 'kvf:databases', ARGV[2], ARGV[3]))";

/// Returns the state key of each database in ARGV, or an empty string where there is none.
inline constexpr std::string_view kOtherStatesScript = R"(local states = {}
for i, database in ipairs(ARGV) do
  local state = not redis.pcall('SELECT', database).err and redis.pcall('GET', 'kvf:state')
  states[i] = type(state) == 'string' and state or ''
end
return states)";

/// Returns how many of ARGV[2] databases from number ARGV[1] on exist. CONFIG may be forbidden.
inline constexpr std::string_view kDatabaseCountScript = R"(for count = tonumber(ARGV[2]), 2, -1 do
  if not redis.pcall('SELECT', ARGV[1] + count - 1).err then
    return count
  end
end
return 1)";

/// Returns the number of fields of KEYS[1], or 0. HLEN alone would add to the server's error count.
inline constexpr std::string_view kFieldCountScript =
    "return redis.call('TYPE', KEYS[1]).ok == 'hash' and redis.call('HLEN', KEYS[1]) or 0";

/// Returns the commands that the user may not run. A script that met one would stop halfway.
inline constexpr std::string_view kPermissionScript = R"(local denied = {}
for line in string.gmatch(ARGV[1], '[^,]+') do
  local words = {}
  for word in string.gmatch(line, '%S+') do
    words[#words + 1] = word
  end
  local is_known, is_allowed = pcall(redis.acl_check_cmd, unpack(words))
  if not (is_known and is_allowed) then
    denied[#denied + 1] = words[1]
  end
end
return table.concat(denied, ', '))";

}  // namespace kvferry::convergence
