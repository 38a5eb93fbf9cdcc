#include "core/acl/script_check.h"

#include <algorithm>
#include <array>
#include <fmt/format.h>
#include <iterator>
#include <optional>
#include <vector>

#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/redis_commands/command_traits.h"
#include "core/protocol/redis_commands/key_spec.h"
#include "core/protocol/resp/glob.h"
#include "core/protocol/resp/words.h"

namespace kvferry::acl {
namespace {

// The last argument is a MessagePack array: the three errors, and the selectors. A selector has
// its commands, the key patterns for each of the four sets of rights, the channel patterns, and a
// word that is empty unless all keys may be read. A command is ";name place place...", and a place
// is a letter, the rights that it needs, and up to three numbers and a word:
//
//   r first,last,step    a range of keys; a negative `last` counts from the end
//   n at,first,step      as many keys as the argument `at` says
//   w from,,,word        the key after each `word`
//   o from,,,word        the first key, if `word` occurs
//   s, p, c              the streams of XREAD, the patterns of SORT, and a channel
//
// The code calls no method of a string, because a script can replace those on some servers.
constexpr std::string_view kCheckLua = R"lua(local redis = (function(api, rules)
local find, match, gmatch, lower, format = string.find, string.match, string.gmatch, string.lower,
string.format
local type, tonumber, select, error, invoke, try = type, tonumber, select, error, api.call, api.pcall
local words, count
local function text(at)
local value = words[at + 1]
return type(value) == 'number' and format('%.17g', value) or type(value) == 'string' and value or ''
end
local function option(at) return match(lower(text(at)), '^%Z*') end
local function fits(patterns, first, last, step)
for at = first, last < count and last or count - 1, step do
local name, found = text(at)
for i = 1, #patterns do found = found or find(name, patterns[i]) end
if not found then return false end
end
return true
end
local function allows(selector, kind, keys, a, b, c, word)
if kind == 'r' then return fits(keys, a, b < 0 and count + b or b, c) end
if kind == 'n' then return fits(keys, b, b + ((tonumber(text(a)) or 0) - 1) * c, c) end
if kind == 'c' then return fits(selector[6], 1, 1, 1) end
for at = a, count - 1 do
local name = option(at)
if kind == 's' and name == 'streams' then return fits(keys, at + 1, at + (count - at - 1) / 2, 1) end
if kind == 's' and name == 'group' then return allows(selector, kind, keys, at + 3) end
if name == word and not (kind == 'o' and fits(keys, 1, 1, 1) or
kind == 'w' and fits(keys, at + 1, at + 1, 1)) then return false end
if kind == 'p' and selector[7] == '' and at + 1 < count and
(name == 'get' or name == 'by' and find(text(at + 1), '*', 1, true)) then return false end
end
return true
end
local function judge(selector)
local name = match(lower(text(0)), '^[%w_.-]+$')
local _, last = find(selector[1], ';' .. (name or '') .. ' ', 1, true)
if name and not last then
_, last = find(selector[1], ';' .. name .. '|' .. (match(lower(text(1)), '^[%w_-]+$') or '') .. ' ',
1, true)
end
if not last then return 1 end
for kind, rights, a, b, c, word in
gmatch(match(selector[1], '^[^;]*', last), ' (%a)(%d)(%d*),?([%d-]*),?(%d*),?(%a*)') do
a = tonumber(a) or 1
if not allows(selector, kind, selector[rights + 2], a, tonumber(b) or a, tonumber(c) or 1, word ~= ''
and word) then return kind == 'c' and 3 or 2 end
end
end
local function refusal(...)
words, count = {...}, select('#', ...)
local nearest = 1
for i = 4, #rules do
local verdict = judge(rules[i])
if not verdict then return nil end
if verdict > nearest then nearest = verdict end
end
return {err = rules[nearest]}
end
local methods = {}
methods.call = function(...)
local refused = refusal(...)
if refused then error(refused) end
return invoke(...)
end
methods.pcall = function(...) return refusal(...) or try(...) end
methods.acl_check_cmd = function(...) return api.acl_check_cmd(...) and not refusal(...) end
setmetatable(methods, {__index = api})
return setmetatable({}, {__index = methods, __newindex = api, __metatable = false})
end)(redis, cmsgpack.unpack(table.remove(ARGV)))
local server = redis;)lua";

constexpr std::array<std::string_view, 3> kCallErrors = {
    "ERR The user executing the script can't run this command or subcommand",
    "ERR The user executing the script can't access at least one of the keys mentioned in the "
    "command arguments",
    "ERR The user executing the script can't publish to the channel mentioned in the command"};

/// These globals lead to the server's own `redis` table.
constexpr std::array<std::string_view, 5> kReflectiveGlobals = {"_G", "getfenv", "setfenv",
                                                                "loadstring", "load"};
constexpr std::size_t kSelectorFields = 7;

bool is_ascii_letter(char byte) noexcept {
  return (byte >= 'a' && byte <= 'z') || (byte >= 'A' && byte <= 'Z');
}

bool has_identifier(std::string_view code, std::string_view name) noexcept {
  for (std::size_t at = code.find(name); at != std::string_view::npos;
       at = code.find(name, at + 1)) {
    const std::size_t end = at + name.size();
    // A letter before the name may end a number, so only one after it rules the name out.
    if (end == code.size() || !is_ascii_letter(code[end])) {
      return true;
    }
  }
  return false;
}

void pack_header(char type, std::size_t size, std::string& out) {
  out += type;
  for (const unsigned shift : {24U, 16U, 8U, 0U}) {
    out += static_cast<char>(size >> shift);
  }
}

void pack_array(std::size_t size, std::string& out) {
  pack_header('\xdd', size, out);
}

void pack_text(std::string_view text, std::string& out) {
  pack_header('\xdb', text.size(), out);
  out += text;
}

void append_lua_literal(char byte, std::string& out) {
  const bool is_plain = is_ascii_letter(byte) || (byte >= '0' && byte <= '9');
  out.append(is_plain ? "" : "%").push_back(byte == '\0' ? 'z' : byte);
}

/// Returns the size of the set with which `glob` begins, as resp::matches_glob() reads it.
std::size_t glob_set_bytes(std::string_view glob) noexcept {
  std::size_t at = glob.starts_with("[^") ? 2 : 1;
  for (; at < glob.size() && glob[at] != ']'; ++at) {
    if (glob[at] == '\\' && at + 1 < glob.size()) {
      ++at;
    } else if (at + 2 < glob.size() && glob[at + 1] == '-') {
      at += 2;
    }
  }
  return std::min(at + 1, glob.size());
}

/// Returns the bytes that a glob's `set` in brackets matches, as the inside of a Lua set.
std::string lua_members_of(std::string_view set) {
  std::string members;
  for (int value = 0; value < 256; ++value) {
    const auto byte = static_cast<char>(value);
    if (resp::matches_glob(set, std::string_view(&byte, 1))) {
      append_lua_literal(byte, members);
    }
  }
  return members;
}

/// Returns the Lua pattern that matches what `glob` matches, or nothing if no name does.
std::optional<std::string> lua_pattern_of(std::string_view glob) {
  std::string pattern = "^";
  while (!glob.empty()) {
    std::size_t size = 1;
    if (glob.front() == '*') {
      size = glob.find_first_not_of('*');
      if (size == std::string_view::npos) {
        return pattern;
      }
      pattern += ".-";
    } else if (glob.front() == '?') {
      pattern += '.';
    } else if (glob.front() == '[') {
      size = glob_set_bytes(glob);
      const std::string members = lua_members_of(glob.substr(0, size));
      if (members.empty()) {
        return std::nullopt;
      }
      pattern.append("[").append(members).append("]");
    } else {
      size = glob.front() == '\\' && glob.size() > 1 ? 2 : 1;
      append_lua_literal(glob[size - 1], pattern);
    }
    glob.remove_prefix(size);
  }
  return pattern + "$";
}

void pack_patterns(const std::vector<std::string_view>& globs, std::string& out) {
  std::string packed;
  std::size_t count = 0;
  for (const std::string_view glob : globs) {
    if (const std::optional<std::string> pattern = lua_pattern_of(glob)) {
      pack_text(*pattern, packed);
      ++count;
    }
  }
  pack_array(count, out);
  out += packed;
}

/// Returns nothing if the check cannot find the keys of `spec`.
std::optional<std::string> place_of_spec(const redis::KeySpec& spec) {
  using redis::KeySpec;
  const int rights = rights_for(spec.access);
  if ((spec.access & redis::kAccessNotKey) != 0) {
    return "";
  }
  if (spec.begin == KeySpec::Begin::Keyword && spec.find == KeySpec::Find::Range &&
      spec.last == 0 && spec.begin_at > 0) {
    std::string word(spec.keyword);
    std::ranges::transform(word, word.begin(), resp::small_letter);
    return fmt::format(" w{}{},,,{}", rights, spec.begin_at, word);
  }
  if (spec.begin == KeySpec::Begin::Index && spec.find == KeySpec::Find::KeyNum) {
    return fmt::format(" n{}{},{},{}", rights, spec.begin_at + spec.last,
                       spec.begin_at + spec.limit, spec.step);
  }
  if (spec.begin != KeySpec::Begin::Index || spec.find != KeySpec::Find::Range || spec.limit > 1) {
    return std::nullopt;
  }
  const int last = spec.last < 0 ? spec.last : spec.begin_at + spec.last;
  return last == 1 ? fmt::format(" r{}", rights)
                   : fmt::format(" r{}{},{},{}", rights, spec.begin_at, last, spec.step);
}

std::optional<std::string> places_of_command(const redis::Command& command) {
  switch (command.key_rule) {
    case redis::KeyRule::Set:
      return " r2 o33,,,get";
    case redis::KeyRule::Sort:
      return " r1 w22,,,store p02";
    case redis::KeyRule::Streams:
      return fmt::format(" s{}", int{rights_for(command.key_specs[0].access)});
    default:
      break;
  }
  std::string places = command.has(redis::Trait::Publishes) ? " c0" : "";
  for (const redis::KeySpec& spec : command.key_specs) {
    const std::optional<std::string> place = place_of_spec(spec);
    if (!place) {
      return std::nullopt;
    }
    places += *place;
  }
  return places.empty() ? " " : places;
}

/// Returns the text of each command that a script can call, by the command's id, or an empty one.
const std::vector<std::string>& command_entries() {
  static const std::vector<std::string> kEntries = [] {
    std::vector<std::string> entries;
    for (const redis::Command& command : redis::all_commands()) {
      const bool is_callable = (command.flags & redis::kNoScript) == 0 && !command.is_container() &&
                               command.routing != redis::Routing::Refused;
      const auto places = is_callable ? places_of_command(command) : std::nullopt;
      entries.push_back(places ? fmt::format(";{}{}", command.name, *places) : "");
    }
    return entries;
  }();
  return kEntries;
}

}  // namespace

bool is_restricted(const User& user, const CommandRules& denied) noexcept {
  return !user.has_everything() || user.additions().role == Role::Write || !denied.has_none();
}

std::string with_check(std::string_view body) {
  std::size_t code_at = 0;
  if (body.starts_with("#!")) {
    code_at = std::min(body.find('\n'), body.size() - 1) + 1;
  }
  std::string text(body.substr(0, code_at));
  std::ranges::replace_copy(kCheckLua, std::back_inserter(text), '\n', ' ');
  for (const std::string_view name : kReflectiveGlobals) {
    // Naming one makes the ring's own wrapper slower, so only those in the body are hidden.
    if (has_identifier(body, name)) {
      text.append("local ").append(name).append(";");
    }
  }
  return text.append(body.substr(code_at));
}

std::string check_argument(const User& user, const CommandRules& denied, const CommandRules* open,
                           std::span<const std::uint32_t> databases) {
  std::string out;
  pack_array(kCallErrors.size() + user.selectors().size(), out);
  for (const std::string_view error : kCallErrors) {
    pack_text(error, out);
  }
  for (const Selector& selector : user.selectors()) {
    std::string commands;
    for (const redis::Command& command : redis::all_commands()) {
      const std::array args = {command.name};
      const auto is_barred_in = [&](std::uint32_t database) {
        return static_cast<bool>(selector.databases().check(command, args, database));
      };
      const bool is_open = !command.is_gated || open == nullptr || open->has(command, args);
      if (is_open && !denied.has(command, args) && selector.commands().has(command, args) &&
          std::ranges::none_of(databases, is_barred_in)) {
        commands += command_entries()[command.id];
      }
    }
    pack_array(kSelectorFields, out);
    pack_text(commands, out);
    for (std::uint8_t rights = 0; rights <= kUseKeys; ++rights) {
      pack_patterns(selector.key_patterns(rights), out);
    }
    pack_patterns(selector.channel_patterns(), out);
    pack_text(selector.may_read_all_keys() ? "*" : "", out);
  }
  return out;
}

}  // namespace kvferry::acl
