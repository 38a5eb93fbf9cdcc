// The Lua code that RedisRecorder puts around a client's script or function library.
//
// The client's code is the function `body`. Its parameters hide every global through which it could
// reach the server's own `redis` table. Lua keeps nothing between two scripts, so each table and
// function costs time in every call. The common commands therefore take a short way, and
// `make_general` builds the rest only when a script needs it.
//
// Code with a stray `end` could leave `body`. A server therefore compiles the client's code alone,
// through kLoaderLua, before it first runs the wrapped text.
//
// RedisRecorder::set_text() replaces these words:
//
//   $KINDS      An expression in `command`, for the commands that the code names. It is 0 for one
//               that writes no key, and false for one that needs the general way. A write of one
//               key has 1 + its RedisProbe + 8 * its ExpiryRule.
//   $SPECS      The fields of a table, for the same commands in lower case: false without keys,
//               true for a read of one key, and 0 for another read. A write has its first and last
//               key, their distance, the RedisProbe, whether the old expiry is needed, and whether
//               the keys are a guess.
//   $INTERCEPT  kInterceptLua.
//   $LAST_LINE  The last line of the client's code; $TAIL_LINE is the one blamed for a tail call.
//   $VERSIONS   The version database.
//   $MARK       kDatabaseMark.
//   $BYTES_MAX  kScriptEffectBytesMax.
//   $SEARCHES   kReplicableSearchCommands; $MODULE_ERROR is kModuleWriteError.
//   $NAME       The function to call, or the SHA-1 of the script.
//   $SOURCE     What a server calls the client's code in an error.
#pragma once

#include <string_view>

namespace kvferry::convergence {

/// Runs the last argument but one if the last argument compiles. A server caches neither of them.
inline constexpr std::string_view kLoaderLua =
    R"lua(local code, text = table.remove(ARGV), table.remove(ARGV)
local chunk, problem = loadstring(code, '@user_script')
if chunk then chunk, problem = loadstring(text, '@user_script') end
if not chunk then return {err = 'ERR Error compiling script (new function): ' .. problem} end
return chunk())lua";

inline constexpr std::string_view kBodyHeadLua = "local body = function(redis, server, ...) ";
inline constexpr std::string_view kBodyTailLua = "\nend";
/// These replace the two above if the code names setfenv or one of the next four parameters, or
/// assigns to one of the first two. A server refuses that assignment at once, and the tail does so
/// at the end. The tail also binds the globals of the wrapper, which setfenv could replace.
inline constexpr std::string_view kReflectiveBodyHeadLua =
    "local body = function(redis, server, _G, getfenv, loadstring, load, getmetatable, "
    "setmetatable, ...) local kvferry_api, kvferry_globals = redis, _G "
    "local kvferry_result = (function(...) ";
inline constexpr std::string_view kReflectiveBodyTailLua = R"lua(
end)(...)
if redis ~= kvferry_api or server ~= kvferry_api or _G ~= kvferry_globals then
  error({err = 'ERR Attempt to modify a readonly table'})
end
return kvferry_result
end
local redis, _G, KEYS, ARGV, cmsgpack, math, string, table = redis, _G, KEYS, ARGV, cmsgpack, math, string, table
local error, ipairs, next, pairs, pcall, select, type, unpack = error, ipairs, next, pairs, pcall, select, type, unpack
local getmetatable, loadstring, setmetatable, tonumber, tostring = getmetatable, loadstring, setmetatable, tonumber, tostring)lua";

/// `run` calls the server. The other two are the arguments that append_script_call() adds.
inline constexpr std::string_view kTermsLua = R"lua(
local run, type = redis.pcall, type
local terms, mode = table.remove(ARGV), table.remove(ARGV))lua";

/// Defines `intercept`, which keeps a script in its database. It returns the reply to a call that
/// must not reach the server. A server may compare a name or an option only up to a zero byte.
inline constexpr std::string_view kInterceptLua = R"lua(
local barred = {select = true, swapdb = true, flushall = true, flushdb = true, move = true, migrate = true}
local function intercept(command, ...)
  if string.find(command, '%z') then return run('') end
  if command == 'pubsub' then
    return {err = 'ERR kvferry: a script on a ring cannot count subscribers, because they are ' ..
      'on all nodes; send PUBSUB from the client'}
  end
  if command == 'select' and tostring((select(2, ...))) == terms:match('^%d+', 30) then return {ok = 'OK'} end
  local is_barred = barred[command]
  for i = 4, command == 'copy' and select('#', ...) or 0 do
    is_barred = is_barred or string.match(string.lower(tostring((select(i, ...)))), '^%Z*') == 'db'
  end
  return is_barred and {err = 'ERR kvferry: a script on a ring cannot flush or leave its database, so it ' ..
    'cannot call ' .. command:upper() .. ' in this way; send the command from the client'}
end)lua";

/// Defines `try`, the client's redis.pcall, for Wrapper::Guard.
inline constexpr std::string_view kGuardLua = R"lua($INTERCEPT
local function try(...) return intercept(string.lower(tostring((...))), ...) or run(...) end)lua";
inline constexpr std::string_view kGuardEndLua = "\nreturn result";

/// Defines `record`, which runs a write and adds it to `log` in the form of script_report.h.
/// `written` has each written key, with its expiry if that is still known.
inline constexpr std::string_view kRecordLua = R"lua(
local keys = #KEYS < 4000 and {unpack(KEYS)} or cmsgpack.unpack(cmsgpack.pack(KEYS))
local log, count, report, written, bytes, general = {0, 0, false, false, false, false, false}, 3, {false}, {}, 0

-- Lua rounds larger integers.
local function exact(number) return type(number) == 'number' and number < 2 ^ 53 and number end

local function probe_with(probe, words)
  if probe == 1 then return exact(run('PEXPIRETIME', words[2])) end
  if probe == 2 then
    for i = 3, #words do
      local word = words[i]
      if word == '~' or type(word) == 'string' and #word == 5 and word:lower() == 'acked' then
        return exact(run('XLEN', words[2]))
      end
    end
  elseif probe == 3 then
    local time = run('TIME')
    return time[2] and time[1] * 1000 + math.floor(time[2] / 1000) or false
  elseif probe == 4 and (redis.REDIS_VERSION_NUM >= 0x70400 or (redis.VALKEY_VERSION_NUM or 0) >= 0x90000) then
    return exact(run('HPEXPIRETIME', words[2], 'FIELDS', 1, words[3])[1])
  end
  return -1
end

local function record(words, size, before, probe, ...)
  local reply = run(...)
  local shown, found = reply or false, -1
  if type(reply) == 'table' then
    if reply.err then return reply end
    shown = reply.ok == 'OK'
  end
  bytes = bytes + size
  if bytes > $BYTES_MAX then return reply, false end
  if reply and not shown then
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
    report[#report + 1], shown = copy(reply), {}
  elseif type(shown) == 'string' then
    bytes = bytes + #shown
  end
  local counts = probe == 4 or probe < 0 and words[1]:lower():sub(1, 7) == 'hincrby'
  if counts and type(shown) == 'number' and math.abs(shown) >= 2 ^ 53 then
    shown = run('HGET', words[2], words[3])
  end
  if probe > 0 then
    found = probe_with(probe, words)
  elseif probe < 0 then
    found = {probe_with(1, words), probe_with(2, words), probe_with(3, words), counts and probe_with(4, words)}
  end
  log[count + 1], log[count + 2], log[count + 3], log[count + 4] = words, before, shown, found
  count = count + 4
  return reply, found
end

-- Every server spells a small integer alike. The others become text, which the followers get too.
-- Returns the size of the words, or nothing if one has a wrong type, and whether one has changed.
local function spell(words, length)
  local size, has_changed = 16 * length, false
  for i = 1, length do
    local word = words[i]
    local kind = type(word)
    if kind == 'string' then
      size = size + #word
    elseif kind ~= 'number' then
      return
    elseif i < 3 or word % 1 ~= 0 or word >= 1e8 or word <= -1e8 then
      local is_plain = length < 8000 and word % 1 == 0 and word <= 1e15 and word >= -1e15
      local text = is_plain and ('%d'):format(word) or run('ECHO', word)
      words[i], has_changed = type(text) == 'string' and text or ('%.17g'):format(word), true
    end
  end
  return size, has_changed and length < 8000 -- Lua cannot unpack more values.
end)lua";

/// Defines `make_general`, whose result runs any command. It also keeps the script in its range and
/// server, and collects its messages.
inline constexpr std::string_view kGeneralLua = R"lua(
local guessed
local function make_general()
  local specs, declared, homes, message_bytes = {$SPECS}, {}, {}, 0
  local tags = terms:match(' (.*)', 30)$INTERCEPT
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
  for _, key in ipairs(keys) do declared[key], homes[home_of(key)] = true, true end
  local function keys_of(command, spec, words, ...)
    if spec == true then return {words[2]} end
    local found = {}
    if type(spec) == 'table' and not spec[6] then
      for i = spec[1], spec[2] < 0 and #words + spec[2] + 1 or spec[2], spec[3] do
        found[#found + 1] = words[i]
      end
      return found
    end
    found = words[2] and run('COMMAND', 'GETKEYS', ...) or found
    if found.err and not found.err:find('Invalid') and not found.err:find('no key') then
      found = {words[2]}
    end
    for i = 3, (command == 'sort' or command == 'sort_ro') and #words or 0 do
      found[#found + 1] = words[i]:find('*', 1, true) and words[i]
    end
    return found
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
  end
  local function write(spec, words, size, ...)
    local first, last, step, probe, looks, guesses = unpack(spec or {2, -1, 1, -1, true, true})
    local before = {}
    last = last < 0 and #words + last + 1 or math.min(last, #words)
    for i = first, last, step do
      if not declared[words[i]] and words[i]:find('$MARK', 1, true) == 1 then
        return {err = 'ERR kvferry: the ring reserves the prefix of this key; choose another name'}
      end
    end
    for i = 1, looks and last or 0 do
      before[i] = (i < first or (i - first) % step ~= 0) and -1 or exact(run('PEXPIRETIME', words[i]))
    end
    if not words[2] then return run(...) end
    local reply, found = record(words, size, before, probe, ...)
    if found ~= nil and guesses then
      guessed = guessed or {}
      guessed[#guessed + 1] = words
      for key in pairs(written) do written[key] = true end
    elseif found ~= nil then
      for i = first, last, step do written[words[i]] = true end
    end
    return reply
  end
  local function publish(words)
    if mode ~= 'logged' and mode ~= 'free' or #words ~= 3 then return run(unpack(words)) end
    message_bytes = message_bytes + #words[2] + #words[3] + 48
    if message_bytes > $BYTES_MAX then
      return {err = 'ERR kvferry: a script can publish at most $BYTES_MAX bytes; divide it'}
    end
    log[3] = log[3] or {}
    table.insert(log[3], {words[1]:upper(), words[2], words[3]})
    return 0
  end
  return function(...)
    local command = string.lower(tostring((...)))
    local answer = intercept(command, ...)
    if answer then return answer end
    local spec, publishes = specs[command], command == 'publish' or command == 'spublish'
    if spec == nil and command:find('^_?ft%.') and not ('$SEARCHES'):find(' ' .. command .. ' ', 1, true) then
      return {err = '$MODULE_ERROR'}
    end
    local reads = spec == true or spec == 0
    if not publishes and (spec == false or reads and tags == '') then return run(...) end
    local words = {...}
    local size = spell(words, select('#', ...))
    if not size then return run(...) end
    for i = 3, #words do words[i] = words[i] .. '' end
    answer = publishes and publish(words) or tags ~= '' and check_keys(command, spec, words, ...)
    if answer then return answer end
    if reads or mode ~= 'logged' and mode ~= 'free' then return run(...) end
    if #words >= 8000 then return write(spec, words, size, ...) end
    return write(spec, words, size, unpack(words))
  end
end)lua";

/// Defines `try`, the client's redis.pcall, for Wrapper::Recorder.
inline constexpr std::string_view kRecordingCallLua = R"lua(
local function try(...)
  local command, key = ...
  local kind = mode == 'free' and ($KINDS)
  if kind == 0 then return run(...) end
  local before = kind and written[key]
  if not before and not (kind and type(key) == 'string' and key:byte() ~= 254) then
    general = general or make_general()
    return general(...)
  end
  local words, probe = {...}, (kind - 1) % 8
  local size, has_changed = spell(words, select('#', ...))
  if not size then return run(...) end
  if kind > 24 then
    before = -1
  elseif not before or before == true then
    before = exact(run('PEXPIRETIME', key))
  end
  local reply, found
  if has_changed then
    reply, found = record(words, size, before, probe, unpack(words))
  else
    reply, found = record(words, size, before, probe, ...)
  end
  if found == nil then return reply end
  if probe == 1 then
    written[key] = found or true
  elseif before == -2 then
    written[key] = kind > 16 and -1 or true
  else
    written[key] = kind > 8 and kind <= 24 and before or true
  end
  return reply
end)lua";

/// Defines `api`, the client's `redis` table. Its set_repl only checks the arguments, because a
/// write that is missing from a server's append-only file would come undone under its new version.
inline constexpr std::string_view kApiLua = R"lua(
local methods = setmetatable({pcall = try, call = function(...)
  local reply = try(...)
  if type(reply) == 'table' and reply.err then error(reply) end
  return reply
end, set_repl = function(...)
  redis.set_repl(...)
  redis.set_repl(redis.REPL_ALL)
end}, {__index = redis})
local api = setmetatable({}, {__index = methods, __newindex = redis, __metatable = false})
local given)lua";

/// Sets `given` to the arguments of kReflectiveBodyHeadLua.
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

/// These define `start`, which runs the client's code.
inline constexpr std::string_view kScriptStartLua = R"lua(
local function start()
  if given then return (body(unpack(given))) end
  return (body(api, api))
end)lua";
inline constexpr std::string_view kFunctionStartLua = R"lua(
local function start()
  local callback
  function methods.register_function(entry, code)
    if type(entry) == 'table' then entry, code = entry.function_name, entry.callback end
    if entry == '$NAME' then callback = code end
  end
  local may_call = redis.acl_check_cmd('FCALL', '$NAME', 0)
  if not may_call and not (mode == 'read' and redis.acl_check_cmd('FCALL_RO', '$NAME', 0)) then
    return {err = "NOPERM this user has no permissions to run the 'fcall' command"}
  end
  body(unpack(given or {api, api}))
  function methods.register_function()
    error({err = 'ERR redis.register_function can only be called on FUNCTION LOAD command'})
  end
  return (callback(KEYS, ARGV))
end)lua";

/// Runs `start`, and sets `result`. An error gets the location that a server would add. Afterwards
/// no call reaches the server, not even from a finalizer of the client's code.
inline constexpr std::string_view kRunnerLua = R"lua(
local _, result = xpcall(start, function(problem)
  local line = $TAIL_LINE
  for level = 3, 5 do
    local at = tonumber(select(2, pcall(error, '', level)):match(':(%d+): $') or '')
    if at and at <= $LAST_LINE then line = at break end
  end
  local text = type(problem) ~= 'table' and 'ERR ' .. tostring(problem) or problem.err
  text = type(text) == 'string' and text:gsub('user_script:', '$SOURCE:', 1) or 'ERR unknown error'
  return {err = text .. ' script: $NAME, on @$SOURCE:' .. line .. '.'}
end)
run = nil)lua";

/// Returns the report. Lua cannot find the records of undeclared keys, so it stores commands that
/// name them in `kvf:pending`. If the writes are too large to report, that value names all written
/// keys, and replaces the calls.
inline constexpr std::string_view kReportLua = R"lua(
if mode == 'unordered' then return result end
local copies = bytes > $BYTES_MAX
for i = 1, copies and 0 or #keys do
  if written[keys[i]] then written[keys[i]] = nil end
end
if guessed or next(written) then
  local database = terms:match('^%d+', 30)
  local pending = {terms:sub(13, 29), database == '0' and '' or
    '*2\r\n$6\r\nSELECT\r\n$' .. #database .. '\r\n' .. database .. '\r\n'}
  for key in pairs(written) do
    pending[#pending + 1] = ('*2\r\n$3\r\nDEL\r\n$%d\r\n'):format(#key) .. key .. '\r\n'
  end
  for i = 1, guessed and #guessed or 0 do
    pending[#pending + 1] = '*' .. #guessed[i] .. '\r\n'
    for _, word in ipairs(guessed[i]) do pending[#pending + 1] = '$' .. #word .. '\r\n' .. word .. '\r\n' end
  end
  pending, log[1] = table.concat(pending), 1
  redis.call('SELECT', '$VERSIONS')
  if type(redis.pcall('HSET', 'kvf:pending', terms:sub(1, 12), pending)) == 'table' then
    redis.pcall('DEL', 'kvf:staging')
    redis.pcall('HSET', 'kvf:pending', terms:sub(1, 12), pending)
  end
  if copies then log, report, count = {2, 0, log[3], pending}, {false}, 4 end
end
for i = count + 1, 7 do log[i] = nil end
log[2] = #report - 1
report[1] = cmsgpack.pack(log)
report[#report + 1] = result
return report)lua";

}  // namespace kvferry::convergence
