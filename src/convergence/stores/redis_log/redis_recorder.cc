#include "convergence/stores/redis_log/redis_recorder.h"

#include <algorithm>
#include <array>
#include <set>

#include "base/number_text.h"
#include "convergence/stores/resp_text.h"
#include "pool/redis/script_cache.h"
#include "protocol/redis_commands/command_ids.h"
#include "protocol/redis_commands/command_table.h"
#include "protocol/resp/words.h"

namespace kvferry::convergence {
namespace {

constexpr char kPendingFormat = 1;

/// Follows the client's code, which is the function `body`, and the locals that set_text() adds.
///
/// `specs` describes the commands whose names occur in that code. It has false for a read, and
/// otherwise the first and last key, their distance, the RedisProbe, whether the old expiry is
/// needed, and whether the keys are only a guess. The reply has the calls, whether keys are
/// pending, the line of an error or 0, and the result. A call has its words, its reply, the old
/// expiry for each word, and the reply to each kind of probe.
constexpr std::string_view kRecorderLua = R"lua(
local run, calls, pending, declared, line = redis.pcall, {}, {}, {}, 0
local prefix, field = table.remove(ARGV), table.remove(ARGV)
for _, key in ipairs(KEYS) do declared[key] = true end
local function copy(value)
  if type(value) ~= 'table' then return value end
  local result = {}
  for k, v in pairs(value) do result[k] = copy(v) end
  for i = 1, table.maxn(value) do result[i] = result[i] or copy end -- A function gives a null.
  return result
end
local function defer(words)
  pending[#pending + 1] = '*' .. #words .. '\r\n'
  for _, word in ipairs(words) do pending[#pending + 1] = '$' .. #word .. '\r\n' .. word .. '\r\n' end
end
local function try(...)
  local spec = specs[tostring((...)):lower()]
  if spec == false then return run(...) end
  local first, last, step, probe, looks, guesses = unpack(spec or {2, -1, 1, -1, true, true})
  local words, before, trims = {...}, {}, false
  for i = 1, select('#', ...) do
    local word = words[i]
    if type(word) == 'number' then
      local text = (word % 1 ~= 0 or math.abs(word) > 1e15) and run('ECHO', word)
      words[i] = type(text) == 'string' and text or ('%.17g'):format(word)
    elseif type(word) ~= 'string' then
      return run(...)
    end
    trims = trims or word == '~'
  end
  last = last < 0 and #words + last + 1 or math.min(last, #words)
  for i = 1, looks and last or 0 do
    before[i] = i >= first and (i - first) % step == 0 and run('PEXPIRETIME', words[i]) or -1
  end
  local reply = run(unpack(words))
  if not words[2] or type(reply) == 'table' and reply.err then return reply end
  calls[#calls + 1] = {words, copy(reply) or {}, before,
    (probe == 1 or probe < 0) and run('PEXPIRETIME', words[2]) or 0,
    (probe == 2 or probe < 0) and trims and run('XRANGE', words[2], '-', '+', 'COUNT', 1) or 0,
    (probe == 3 or probe < 0) and run('TIME') or 0}
  if guesses then
    defer(words)
  else
    for i = first, last, step do
      if not declared[words[i]] then
        declared[words[i]] = true
        defer({'DEL', words[i]})
      end
    end
  end
  return reply
end
local api = setmetatable({pcall = try, call = function(...)
  local reply = try(...)
  if type(reply) == 'table' and reply.err then error(reply) end
  return reply
end}, {__index = redis})
local _, result = xpcall(function()
  if not name then return (body(api, api)) end
  local callback
  function api.register_function(given, code)
    if type(given) == 'table' then given, code = given.function_name, given.callback end
    if given == name then callback = code end
  end
  if not redis.acl_check_cmd('FCALL', name, 0) then
    return {err = "NOPERM this user has no permissions to run the 'fcall' command"}
  end
  body(api, api)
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
if pending[1] then
  redis.call('SELECT', database)
  run('DEL', 'kvf:staging')
  run('HSET', 'kvf:pending', field, prefix .. table.concat(pending))
end
return {calls, #pending, line, result})lua";

/// Returns the element of `specs` for `command`.
std::string lua_spec_of(const redis::Command& command) {
  for (const redis::CommandId id : command.subcommands) {
    if (redis::command(id).is_write()) {
      return lua_spec_of(redis::command(id));
    }
  }
  if (!command.is_write() || command.key_rule == redis::KeyRule::None) {
    return "false";
  }
  if ((command.flags & redis::kMovableKeys) != 0) {
    return "{2,-1,1,0,true,true}";
  }
  std::string spec = "{";
  for (const int number : {command.first_key + 1, command.last_key + (command.last_key < 0 ? 0 : 1),
                           int{command.key_step}, static_cast<int>(probe_for(command))}) {
    spec += std::to_string(number) + ",";
  }
  return spec + (needs_old_expiry(command) ? "true}" : "}");
}

/// Returns the table `specs`, or nothing if `code` could reach the server's own `redis` table.
std::optional<std::string> lua_specs_for(std::string_view code) {
  constexpr std::string_view kLetters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ_";
  std::set<redis::CommandId> named;
  while (!code.empty()) {
    const std::string_view word = code.substr(0, code.find_first_not_of(kLetters));
    code.remove_prefix(std::max<std::size_t>(word.size(), 1));
    if (word == "_G" || word == "getfenv" || word == "loadstring" ||
        (word == "load" && code.starts_with('('))) {
      return std::nullopt;
    }
    if (const redis::Command* command = word.empty() ? nullptr : redis::find_command(word)) {
      named.insert(command->id);
    }
  }
  std::string specs = "{";
  for (const redis::CommandId id : named) {
    specs.append("['")
        .append(redis::command(id).name)
        .append("']=")
        .append(lua_spec_of(redis::command(id)))
        .append(",");
  }
  return specs + "}";
}

/// Returns the first line of a script with its line end if it is a shebang, and otherwise "".
std::string_view shebang_in(std::string_view code) noexcept {
  return code.starts_with("#!") ? code.substr(0, code.find('\n') + 1) : std::string_view();
}

/// Returns the value of `name` in an array of names and values, or "".
std::string_view value_named(std::string_view pairs, std::string_view name) {
  std::vector<std::string_view> parts;
  resp::split_array(pairs, parts);
  for (std::size_t i = 0; i + 1 < parts.size(); i += 2) {
    if (resp::bulk_of(parts[i]) == name) {
      return parts[i + 1];
    }
  }
  return {};
}

/// Returns the shebang of a script that has the flags in the array `reply`.
std::string shebang_with(std::string_view reply) {
  std::string flags;
  resp::ReplyCursor cursor(reply);
  std::int64_t count = 0;
  cursor.array(count);
  for (std::string_view flag; cursor.text(flag);) {
    flags.append(flags.empty() ? " flags=" : ",").append(flag);
  }
  return "#!lua" + flags + "\n";
}

}  // namespace

// The client's code keeps its line numbers. A tail call leaves no trace of its line, so an error in
// one is ascribed to the first line that has one.
void RedisRecorder::set_text(WrappedScript& script, std::string_view shebang,
                             std::string_view code) {
  if (bytes_ > kWrappedScriptBytesMax) {
    by_body_.clear();
    by_digest_.clear();
    functions_.clear();
    bytes_ = 0;
  }
  bytes_ += (2 * (shebang.size() + code.size())) + kRecorderLua.size();
  script.is_read_only = shebang.find("no-writes") != std::string_view::npos;
  const std::optional<std::string> specs = lua_specs_for(code);
  if (script.is_read_only || !specs || code.starts_with("#!")) {
    return;
  }
  const auto line_at = [&](std::size_t offset) {
    return std::to_string(std::ranges::count(code.substr(0, offset), '\n') +
                          (shebang.empty() ? 1 : 2));
  };
  script.text.append(shebang).append("local body = function(redis, server, ...) ").append(code);
  script.text += "\nend local specs, last_line, tail_line, database, name = " + *specs + "," +
                 line_at(code.size()) + "," + line_at(code.find("return redis.call")) + "," +
                 version_db_ + (script.is_function ? ",'" + script.name + "'" : "");
  script.text += kRecorderLua;
  script.digest = pool::ScriptDigest::of(script.text).text();
}

WrappedScriptPtr RedisRecorder::wrap_script(std::string_view body) {
  if (const auto found = by_body_.find(body); found != by_body_.end()) {
    return found->second;
  }
  auto script = std::make_shared<WrappedScript>();
  script->body = body;
  script->name = pool::ScriptDigest::of(body).text();
  const std::string_view shebang = shebang_in(body);
  set_text(*script, shebang, body.substr(shebang.size()));
  by_body_.emplace(script->body, script);
  by_digest_.emplace(script->name, script);
  return script;
}

WrappedScriptPtr RedisRecorder::find_script(std::string_view digest) const {
  const auto found = by_digest_.find(digest);
  return found != by_digest_.end() && (found->second->is_loaded || found->second->is_read_only)
             ? found->second
             : nullptr;
}

void RedisRecorder::set_libraries(std::string_view reply) {
  if (reply != libraries_) {
    libraries_ = reply;
    functions_.clear();
  }
}

WrappedScriptPtr RedisRecorder::wrap_function(std::string_view name) {
  if (const auto found = functions_.find(name); found != functions_.end()) {
    return found->second;
  }
  std::vector<std::string_view> libraries;
  std::vector<std::string_view> functions;
  resp::split_array(libraries_, libraries);
  for (const std::string_view library : libraries) {
    resp::split_array(value_named(library, "functions"), functions);
    const auto function = std::ranges::find_if(functions, [name](std::string_view pairs) {
      return resp::bulk_of(value_named(pairs, "name")) == name;
    });
    const std::string_view code = resp::bulk_of(value_named(library, "library_code")).value_or("");
    if (function != functions.end() && resp::is_word(code.substr(0, code.find(' ')), "#!lua")) {
      auto script = std::make_shared<WrappedScript>();
      script->name = name;
      script->is_function = true;
      set_text(*script, shebang_with(value_named(*function, "flags")),
               code.substr(shebang_in(code).size()));
      functions_.emplace(script->name, script);
      return script;
    }
  }
  return nullptr;
}

bool ScriptReport::read(std::string_view reply, const WrappedScript& script) {
  if (!resp::split_array(reply, parts_) || parts_.size() < 3 ||
      !resp::split_array(parts_[0], calls_)) {
    return false;
  }
  has_pending_keys_ = resp::integer_of(parts_[1]) != 0;
  client_reply_ = parts_.size() > 3 ? parts_[3] : kNullBulk;
  if (const std::int64_t line = resp::integer_of(parts_[2]).value_or(0); line != 0) {
    constexpr std::string_view kScriptSource = "user_script:";
    const std::string_view source = script.is_function ? "user_function:" : kScriptSource;
    error_ = client_reply_.substr(0, client_reply_.size() - 2);
    if (const std::size_t at = error_.find(kScriptSource); at != std::string::npos) {
      error_.replace(at, kScriptSource.size(), source);
    }
    error_.append(" script: ").append(script.name).append(", on @").append(source);
    client_reply_ = error_.append(Decimal(line).text()).append(".\r\n");
  }
  return true;
}

// The compiler meets the wrapper where an unfinished script ends.
std::string_view ScriptReport::read_failure(std::string_view reply, const WrappedScript& script) {
  constexpr std::string_view kHead = "-ERR Error compiling script (new function): user_script:";
  const std::string_view rest = reply.starts_with(kHead) ? reply.substr(kHead.size()) : "";
  const std::int64_t last_line = rest.empty() ? 0 : std::ranges::count(script.body, '\n') + 1;
  const std::size_t begin = rest.find(':');
  const std::size_t end = rest.rfind(" near '");
  if (base::leading_number<std::int64_t>(rest) <= last_line || end == std::string_view::npos ||
      begin > end) {
    return reply;
  }
  error_.assign(kHead).append(Decimal(last_line).text()).append(rest.substr(begin, end - begin));
  return error_.append(" near '<eof>'\r\n");
}

void ScriptReport::derive(RedisEffects& effects, std::span<const EffectKey> declared,
                          std::int64_t unix_ms) {
  constexpr std::size_t kCallParts = 6;
  for (const std::string_view call : calls_) {
    if (!resp::split_array(call, parts_) || parts_.size() != kCallParts ||
        !resp::split_words(parts_[0], words_) || words_.size() < 2 ||
        !resp::split_array(parts_[2], probes_)) {
      effects.report_opaque(declared);
      continue;
    }
    expiry_.clear();
    for (const std::string_view probe : probes_) {
      expiry_.push_back(resp::integer_of(probe).value_or(kUncertainExpiry));
    }
    expiry_.resize(words_.size(), kPersistent);
    keys_.clear();
    const redis::Command& command = *redis::resolve(words_).command;
    if (!command.is_write() && command.id != redis::Id::Unknown) {
      continue;
    }
    if (effects.add_keys(command, words_, expiry_, keys_)) {
      const auto probe = static_cast<std::size_t>(probe_for(command, words_));
      effects.derive({.command = &command,
                      .words = words_,
                      .bytes = parts_[0],
                      .keys = keys_,
                      .reply = parts_[1],
                      .probe = probe == 0 ? std::string_view() : parts_[2 + probe],
                      .unix_ms = unix_ms,
                      .is_from_script = true});
    } else if (command.id == redis::Id::Unknown || command.key_rule != redis::KeyRule::None) {
      keys_.push_back({.name = words_[1]});
      std::ranges::copy_if(declared, std::back_inserter(keys_), [this](const EffectKey& key) {
        return key.name != words_[1] && std::ranges::count(words_, key.name) != 0;
      });
      effects.report_opaque(keys_);
    }
  }
}

std::string pending_prefix(const Version& version) {
  const std::array<char, kVersionBytes> packed = pack_version(version);
  return std::string(1, kPendingFormat).append(packed.data(), packed.size());
}

bool read_pending(std::string_view value, std::vector<Record>& records) {
  const std::optional<Version> version = value.starts_with(kPendingFormat)
                                             ? unpack_version(value.substr(1, kVersionBytes))
                                             : std::nullopt;
  if (!version) {
    return false;
  }
  RedisEffects finder({});
  std::vector<std::string_view> words;
  std::vector<EffectKey> keys;
  for (resp::ReplyCursor commands(value.substr(1 + kVersionBytes)); !commands.is_over();) {
    std::string_view bytes;
    if (!commands.value(bytes) || !resp::split_words(bytes, words) || words.size() < 2) {
      return false;
    }
    const redis::Command& command = *redis::resolve(words).command;
    if (!finder.add_keys(command, words, {}, keys) && command.id == redis::Id::Unknown) {
      keys.push_back({.name = words[1]});
    }
  }
  for (const EffectKey& key : keys) {
    if (key.is_written) {
      records.push_back({std::string(key.name), *version});
    }
  }
  return true;
}

}  // namespace kvferry::convergence
