#include "proxy/route/replicas/recorded_script.h"

#include <algorithm>
#include <fmt/format.h>

#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/redis_commands/command_traits.h"
#include "core/protocol/resp/reply_cursor.h"

namespace kvferry::route {
namespace {

constexpr std::string_view kRecorderMark = "local kvferry_calls = {} ";

// The script may change a reply after its call, so the wrapper copies it. A number in a reply loses
// its fraction, so the words are kept as texts; only the server knows how it spells a fraction.
constexpr std::string_view kRecorderHead =
    "local real = redis "
    "local function copy(value) "
    "if type(value) ~= 'table' then return value end "
    "local out = {} for key, each in pairs(value) do out[key] = copy(each) end return out end "
    "local function recorded(call) return function(...) "
    "local reply, words = call(...), {...} "
    "if type(reply) == 'table' and reply.err then return reply end "
    "for i, word in ipairs(words) do if type(word) == 'number' then "
    "words[i] = word % 1 == 0 and math.abs(word) < 2^53 and string.format('%.0f', word) "
    "or real.call('ECHO', word) end end "
    "kvferry_calls[#kvferry_calls + 1] = {words, kept[words[1]:lower()] and copy(reply) or false} "
    "return reply end end "
    "local redis = setmetatable({call = recorded(real.call), pcall = recorded(real.pcall)}, "
    "{__index = real}) "
    "local server = redis "
    "local ok, result = pcall(function() ";
constexpr std::string_view kRecorderTail =
    "\nend) "
    "if not ok then "
    "local text = tostring(type(result) == 'table' and result.err or result) "
    "result = {err = text:find('^%u+ ') and text or 'ERR ' .. text} end "
    "return {kvferry_calls, result}";

/// A line such as "#!lua flags=allow-oom" must stay the first.
std::size_t code_begin(std::string_view body) {
  return body.starts_with("#!") ? std::min(body.find('\n'), body.size() - 1) + 1 : 0;
}

/// Returns the Lua table of the commands whose replies the wrapper keeps.
std::string kept_table() {
  std::string table = "local kept = {";
  for (const redis::Command& command : redis::all_commands()) {
    if (command.has(redis::Trait::Nondeterministic)) {
      table += fmt::format("['{}'] = true, ", command.name);
    }
  }
  return table + "} ";
}

}  // namespace

bool uses_chance(std::string_view body) {
  constexpr std::string_view kQuotes = "'\"";
  for (std::size_t at = body.find_first_of(kQuotes); at != std::string_view::npos;) {
    const std::size_t end = body.find_first_of(kQuotes, at + 1);
    const redis::Command* const command = redis::find_command(body.substr(at + 1, end - at - 1));
    if (command != nullptr &&
        (command->has(redis::Trait::Nondeterministic) ||
         redis::facts(*command).tips.find("nondeterministic") != std::string_view::npos)) {
      return true;
    }
    at = end;
  }
  return body.find("math.random") != std::string_view::npos;
}

std::string with_recorder(std::string_view body) {
  static const std::string kKept = kept_table();
  const std::size_t begin = code_begin(body);
  return fmt::format("{}{}{}{}{}{}", body.substr(0, begin), kRecorderMark, kKept, kRecorderHead,
                     body.substr(begin), kRecorderTail);
}

bool has_recorder(std::string_view body) noexcept {
  return body.substr(code_begin(body)).starts_with(kRecorderMark);
}

std::optional<Recording> read_recording(std::string_view reply) {
  std::vector<std::string_view> parts;
  std::vector<std::string_view> calls;
  if (!resp::split_array(reply, parts) || parts.empty() || !resp::split_array(parts[0], calls)) {
    return std::nullopt;
  }
  Recording recording{.calls = {}, .reply = parts.size() > 1 ? parts[1] : std::string_view()};
  for (const std::string_view each : calls) {
    Recording::Call& call = recording.calls.emplace_back();
    if (!resp::split_array(each, parts) || parts.size() != 2 ||
        !resp::split_words(parts[0], call.words) || call.words.empty()) {
      return std::nullopt;
    }
    call.reply = parts[1];
  }
  return recording;
}

}  // namespace kvferry::route
