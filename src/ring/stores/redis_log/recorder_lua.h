// The Lua code that RedisRecorder puts behind a client's script or function library.
//
// The client's code is the function `body`. Its parameters hide every global through which it could
// reach the server's own `redis` table. RedisRecorder::set_text() adds these locals:
//
//   specs       For each command that the code names: false without keys, true for a read of one
//               key, and 0 for another read. A write has its first and last key, their distance,
//               the RedisProbe, whether the old expiry is needed, and whether the keys are a guess.
//   last_line   The last line of the client's code; `tail_line` is the one blamed for a tail call.
//   versions    The version database.
//   mark        kDatabaseMark.
//   bytes_max   kScriptEffectBytesMax.
//   searches    kReplicableSearchCommands; `module_error` is kModuleWriteError.
//   name        The function to call; nil for a script.
#pragma once

#include <string_view>

namespace kvferry::convergence {

inline constexpr std::string_view kBodyHeadLua = "local body = function(redis, server, ...) ";
/// Replaces kBodyHeadLua if the code names one of the next four parameters.
inline constexpr std::string_view kReflectiveBodyHeadLua =
    "local body = function(redis, server, _G, getfenv, loadstring, load, getmetatable, "
    "setmetatable, ...) ";

/// Takes the fields of ScriptTerms from the arguments, and checks the keys of a call.
inline constexpr std::string_view kKeyGuardLua = R"lua(
local run, pop, declared, homes = redis.pcall, table.remove, {}, {}
local prefix, field, tags, database, mode = pop(ARGV), pop(ARGV), pop(ARGV), pop(ARGV), pop(ARGV)
local function home_of(key)
  local home = #tags == 1 and key or ''
  for i = 1, #tags - 1, 2 do
    local open = key:find(tags:sub(i, i), 1, true)
    local close = open and key:find(tags:sub(i + 1, i + 1), open + 1, true)
    local part = close and close > open + 1 and key:sub(open + 1, close - 1) or key
    home = home .. #part .. ':' .. part
  end
  return home
end
for _, key in ipairs(KEYS) do declared[key], homes[home_of(key)] = true, true end
local function keys_of(command, spec, words, ...)
  if spec == true then return {words[2]} end
  local keys = {}
  if type(spec) == 'table' and not spec[6] then
    for i = spec[1], spec[2] < 0 and #words + spec[2] + 1 or spec[2], spec[3] do
      keys[#keys + 1] = words[i]
    end
    return keys
  end
  keys = words[2] and run('COMMAND', 'GETKEYS', ...) or keys
  if keys.err and not keys.err:find('Invalid') and not keys.err:find('no key') then
    keys = {words[2]}
  end
  for i = 3, (command == 'sort' or command == 'sort_ro') and #words or 0 do
    keys[#keys + 1] = words[i]:find('*', 1, true) and words[i]
  end
  return keys
end
local function check_keys(command, spec, words, ...)
  for _, key in ipairs(keys_of(command, spec, words, ...)) do
    if not declared[key] and not homes[home_of(key)] then
      return {err = "ERR kvferry: the script has not declared the key '" ..
        key:sub(1, 100):gsub('%c', '?') .. (mode == 'unordered' and
        "', as it must while no log orders its keys; pass it in KEYS, or see kvferry ring status" or
        "', which may be in another range or server; pass it in KEYS, or set hash_tag and give " ..
        "it the hash tag of a declared key, as in {jobs}:1 and {jobs}:2")}
    end
  end
end)lua";

/// Defines `api`, the client's `redis` table. An element of `calls` has the words of a write, its
/// reply, the old expiry for each word, and the reply to each kind of probe. Once the calls are too
/// large, `copies` is set, and the followers copy the written keys.
inline constexpr std::string_view kRecorderLua = R"lua(
local calls, written, guessed, messages, bytes, message_bytes, strays = {}, {}, {}, {}, 0, 0, false
local function copy(value)
  if type(value) ~= 'table' then
    bytes = bytes + (type(value) == 'string' and #value or 0)
    return value
  end
  local result = {}
  for k, v in pairs(value) do result[k] = copy(v) end
  for i = 1, table.maxn(value) do result[i] = result[i] or copy end -- A function gives a null.
  return result
end
local exact_max = 2 ^ 53 -- Lua rounds larger integers.
local function expiry_of(key)
  local time = run('PEXPIRETIME', key)
  return type(time) == 'number' and time >= exact_max and {err = 'ERR rounded'} or time
end
local expires_fields = redis.REDIS_VERSION_NUM >= 0x70400 or
  (redis.VALKEY_VERSION_NUM or 0) >= 0x90000
local copies
local function record(spec, words, ...)
  local first, last, step, probe, looks, guesses = unpack(spec or {2, -1, 1, -1, true, true})
  local before, trims, size = {}, false, 0
  last = last < 0 and #words + last + 1 or math.min(last, #words)
  for i = first, last, step do
    if not declared[words[i]] and words[i]:sub(1, #mark) == mark then
      return {err = 'ERR kvferry: the ring reserves the prefix of this key; choose another name'}
    end
  end
  for i = 1, #words do size, trims = size + #words[i] + 16, trims or words[i] == '~' end
  for i = 1, looks and last or 0 do
    before[i] = i >= first and (i - first) % step == 0 and expiry_of(words[i]) or -1
  end
  local reply = run(...)
  if not words[2] or type(reply) == 'table' and reply.err then return reply end
  bytes = bytes + size
  copies = bytes > bytes_max
  if not copies then
    local counts = probe == 4 or probe < 0 and words[1]:lower():sub(1, 7) == 'hincrby'
    local is_rounded = counts and type(reply) == 'number' and math.abs(reply) >= exact_max
    calls[#calls + 1] = {words, is_rounded and run('HGET', words[2], words[3]) or copy(reply) or {},
      before, (probe == 1 or probe < 0) and expiry_of(words[2]) or 0,
      (probe == 2 or probe < 0) and trims and
        copy(run('XRANGE', words[2], '-', '+', 'COUNT', 1)) or 0,
      (probe == 3 or probe < 0) and run('TIME') or 0,
      counts and expires_fields and run('HPEXPIRETIME', words[2], 'FIELDS', 1, words[3]) or 0}
  end
  if guesses then
    guessed[#guessed + 1], strays = words, true
  else
    for i = first, last, step do
      written[words[i]], strays = true, strays or not declared[words[i]]
    end
  end
  return reply
end
local function refuse(words)
  return {err = 'ERR kvferry: a script on a ring cannot flush or leave its database, so it ' ..
    'cannot make this call of ' .. words[1]:upper() .. '; send the command from the client'}
end
local function publish(words)
  if mode ~= 'logged' or #words ~= 3 then return run(unpack(words)) end
  message_bytes = message_bytes + #words[2] + #words[3] + 48
  if message_bytes > bytes_max then
    return {err = 'ERR kvferry: a script can publish at most ' .. bytes_max .. ' bytes; divide it'}
  end
  messages[#messages + 1] = {words[1]:upper(), words[2], words[3]}
  return 0
end
local special = {publish = publish, spublish = publish, swapdb = refuse, flushall = refuse,
  flushdb = refuse, move = refuse, migrate = refuse,
  select = function(words) return words[2] == database and {ok = 'OK'} or refuse(words) end,
  copy = function(words)
    for i = 4, #words do
      if words[i]:lower() == 'db' then return refuse(words) end
    end
  end}
local function try(...)
  local command = tostring((...)):lower()
  local spec, handler = specs[command], special[command]
  if spec == nil and command:find('^_?ft%.') and not searches:find(' ' .. command .. ' ', 1, true) then
    return {err = module_error}
  end
  local reads = spec == true or spec == 0
  if not handler and (spec == false or reads and tags == '') then return run(...) end
  local words = {...}
  local is_wide = #words >= 8000 -- Lua cannot unpack so many values.
  for i = 1, select('#', ...) do
    local word = words[i]
    if type(word) == 'number' then
      local text = (is_wide or word % 1 ~= 0 or math.abs(word) > 1e15) and run('ECHO', word)
      words[i] = type(text) == 'string' and text or ('%.17g'):format(word)
    elseif type(word) ~= 'string' then
      return run(...)
    end
  end
  local answer = handler and handler(words) or
    tags ~= '' and check_keys(command, spec, words, ...)
  if answer then return answer end
  if reads or mode ~= 'logged' then return run(...) end
  if is_wide then return record(spec, words, ...) end
  return record(spec, words, unpack(words))
end
local methods = setmetatable({pcall = try, call = function(...)
  local reply = try(...)
  if type(reply) == 'table' and reply.err then error(reply) end
  return reply
end}, {__index = redis})
local api = setmetatable({}, {__index = methods, __newindex = redis, __metatable = false})
local given = {api, api})lua";

/// Adds the further arguments of kReflectiveBodyHeadLua to `given`.
inline constexpr std::string_view kReflectionLua = R"lua(
local hidden = {redis = 1, server = 2, _G = 3, getfenv = 4, loadstring = 5, load = 6}
local globals = setmetatable({}, {__newindex = _G, __metatable = false,
  __index = function(_, key) return given[hidden[key]] or _G[key] end})
local function compile(code, label)
  local chunk, problem = loadstring(code, label)
  if not chunk then return nil, problem end
  return loadstring('local redis, server, _G, getfenv, loadstring, load = ... ' ..
    'return function(...) ' .. code .. '\nend', label or code)(unpack(given))
end
given = {api, api, globals,
  function(...)
    local found = getfenv(...)
    return found == _G and globals or found
  end,
  compile,
  function(reader, label)
    local code = ''
    for piece in reader do
      if piece == '' then break end
      code = code .. piece
    end
    return compile(code, label)
  end,
  function(value) return getmetatable(value == globals and _G or value) end,
  function(value, meta) return setmetatable(value == globals and _G or value, meta) end})lua";

/// Runs the client's code. The reply has the calls, or instead the value for `kvf:pending` if they
/// are too large; whether that value was stored; the line of an error or 0; the messages; and the
/// result.
inline constexpr std::string_view kRunnerLua = R"lua(
local line = 0
local _, result = xpcall(function()
  if not name then return (body(unpack(given))) end
  local callback
  function methods.register_function(entry, code)
    if type(entry) == 'table' then entry, code = entry.function_name, entry.callback end
    if entry == name then callback = code end
  end
  if not redis.acl_check_cmd('FCALL', name, 0) and mode ~= 'read' then
    return {err = "NOPERM this user has no permissions to run the 'fcall' command"}
  end
  body(unpack(given))
  methods.register_function = nil
  return (callback(KEYS, ARGV))
end, function(problem)
  line = tail_line
  for level = 3, 5 do
    local at = tonumber(select(2, pcall(error, '', level)):match(':(%d+): $') or '')
    if at and at <= last_line then line = at break end
  end
  if type(problem) ~= 'table' then return {err = 'ERR ' .. tostring(problem)} end
  return {err = type(problem.err) == 'string' and problem.err or 'ERR unknown error'}
end)
if mode == 'unordered' then return result end
if strays or copies then
  local pending = {prefix}
  local function defer(words)
    pending[#pending + 1] = '*' .. #words .. '\r\n'
    for _, word in ipairs(words) do
      pending[#pending + 1] = '$' .. #word .. '\r\n' .. word .. '\r\n'
    end
  end
  if database ~= '0' then defer({'SELECT', database}) end
  for _, words in ipairs(guessed) do defer(words) end
  for key in pairs(written) do
    if copies or not declared[key] then defer({'DEL', key}) end
  end
  pending, strays = table.concat(pending), true
  calls = copies and pending or calls
  redis.call('SELECT', versions)
  run('DEL', 'kvf:staging')
  run('HSET', 'kvf:pending', field, pending)
end
return {calls, strays and 1 or 0, line, messages, result})lua";

}  // namespace kvferry::convergence
