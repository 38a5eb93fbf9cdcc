#include "core/acl/selector.h"

#include <algorithm>
#include <optional>

#include "core/acl/rule_words.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/redis_commands/command_traits.h"
#include "core/protocol/redis_commands/key_spec.h"
#include "core/protocol/resp/glob.h"
#include "core/protocol/resp/words.h"

namespace kvferry::acl {
namespace {

using redis::Command;
using redis::CommandId;
using resp::is_word;

constexpr std::string_view kAll = "*";

/// Returns the right that a letter between % and ~ grants, or 0 for an invalid letter.
std::uint8_t right_of(char letter) noexcept {
  switch (resp::small_letter(letter)) {
    case 'r':
      return kReadKeys;
    case 'w':
      return kWriteKeys;
    default:
      return 0;
  }
}

/// Returns the prefix of a key pattern with these rights.
std::string_view right_mark(std::uint8_t rights) noexcept {
  switch (rights) {
    case kReadKeys:
      return "%R~";
    case kWriteKeys:
      return "%W~";
    default:
      return "~";
  }
}

/// Describes which arguments of a command are channels: all of them, or only the first.
struct ChannelUse {
  bool has_many = false;
  bool are_patterns = false;
};

std::optional<ChannelUse> channel_use(const Command& command) noexcept {
  if ((command.flags & redis::kPubSub) == 0) {
    return std::nullopt;
  }
  if (command.has(redis::Trait::Publishes)) {
    return ChannelUse{};
  }
  if (command.id == redis::Id::Subscribe || command.id == redis::Id::Ssubscribe) {
    return ChannelUse{.has_many = true};
  }
  if (command.id == redis::Id::Psubscribe) {
    return ChannelUse{.has_many = true, .are_patterns = true};
  }
  return std::nullopt;  // Leaving a channel needs no permission.
}

}  // namespace

Selector Selector::everything() {
  Selector made;
  made.commands_.allow_all();
  made.has_all_keys_ = made.has_all_channels_ = true;
  return made;
}

RuleError Selector::add_keys(std::string_view pattern, std::uint8_t rights) {
  const bool is_all = pattern == kAll && rights == kUseKeys;
  if (has_all_keys_ && !is_all) {
    return RuleError::KeysAfterAll;
  }
  if (has_blank(pattern)) {
    return RuleError::Syntax;
  }
  std::uint8_t& granted = keys_.add(pattern);
  granted |= rights;
  if (pattern == kAll && granted == kUseKeys) {
    keys_.clear();
    has_all_keys_ = true;
  }
  return RuleError::None;
}

/// %R~pattern, %W~pattern, %RW~pattern.
RuleError Selector::add_keys_by_right(std::string_view rule) {
  std::uint8_t rights = 0;
  std::size_t at = 1;
  for (; at < rule.size() && rule[at] != '~'; ++at) {
    const std::uint8_t right = right_of(rule[at]);
    if (right == 0 || (rights & right) != 0) {
      return RuleError::Syntax;
    }
    rights |= right;
  }
  // As in Redis, "%R" alone is an empty pattern, which matches only the empty key.
  return rights == 0 ? RuleError::Syntax
                     : add_keys(rule.substr(std::min(at + 1, rule.size())), rights);
}

RuleError Selector::add_channels(std::string_view pattern) {
  if (pattern == kAll) {
    channels_.clear();
    has_all_channels_ = true;
    return RuleError::None;
  }
  if (has_all_channels_) {
    return RuleError::ChannelsAfterAll;
  }
  if (has_blank(pattern)) {
    return RuleError::Syntax;
  }
  channels_.add(pattern);
  return RuleError::None;
}

RuleError Selector::apply(std::string_view rule) {
  if (rule.empty()) {
    return RuleError::Syntax;
  }
  switch (rule.front()) {
    case '+':
    case '-':
      return commands_.apply(rule);
    case '~':
      return add_keys(rule.substr(1), kUseKeys);
    case '%':
      return add_keys_by_right(rule);
    case '&':
      return add_channels(rule.substr(1));
    default:
      break;
  }
  if (const std::optional<RuleError> error = databases_.apply(rule)) {
    return *error;
  }
  if (is_word(rule, "allkeys")) {
    return add_keys(kAll, kUseKeys);
  }
  if (is_word(rule, "allchannels")) {
    return add_channels(kAll);
  }
  if (is_word(rule, "allcommands")) {
    commands_.allow_all();
  } else if (is_word(rule, "nocommands")) {
    commands_.forbid_all();
  } else if (is_word(rule, "resetkeys")) {
    keys_.clear();
    has_all_keys_ = false;
  } else if (is_word(rule, "resetchannels")) {
    channels_.clear();
    has_all_channels_ = false;
  } else {
    return RuleError::Syntax;
  }
  return RuleError::None;
}

std::uint8_t rights_for(std::uint16_t access) noexcept {
  return static_cast<std::uint8_t>((redis::is_read(access) ? kReadKeys : 0) |
                                   (redis::is_written(access) ? kWriteKeys : 0));
}

std::vector<std::string_view> Selector::key_patterns(std::uint8_t rights) const {
  std::vector<std::string_view> patterns(has_all_keys_ ? 1U : 0U, kAll);
  for (const auto* const one : keys_.entries()) {
    if ((one->value & rights) == rights) {
      patterns.emplace_back(one->text);
    }
  }
  return patterns;
}

std::vector<std::string_view> Selector::channel_patterns() const {
  std::vector<std::string_view> patterns(has_all_channels_ ? 1U : 0U, kAll);
  for (const auto* const one : channels_.entries()) {
    patterns.emplace_back(one->text);
  }
  return patterns;
}

bool Selector::may_use_key(std::string_view key, std::uint16_t access) const noexcept {
  const std::uint8_t needed = rights_for(access);
  return keys_.any_of([key, needed](const auto& one) {
    return (one.value & needed) == needed && resp::matches_glob(one.text, key);
  });
}

bool Selector::may_read_all_keys() const noexcept {
  const std::uint8_t* const rights = keys_.find(kAll);
  return has_all_keys_ || (rights != nullptr && (*rights & kReadKeys) != 0);
}

bool Selector::may_use_channel(std::string_view channel, bool is_pattern) const noexcept {
  return has_all_channels_ || channels_.any_of([channel, is_pattern](const auto& one) {
    return is_pattern ? one.text == channel : resp::matches_glob(one.text, channel);
  });
}

Denial Selector::check_channels(const AccessRequest& ask) const noexcept {
  const std::optional<ChannelUse> use = channel_use(ask.command);
  if (!use) {
    return {};
  }
  const std::size_t end = use->has_many ? ask.args.size() : 2;
  for (std::size_t at = 1; at < end && at < ask.args.size(); ++at) {
    if (!may_use_channel(ask.args[at], use->are_patterns)) {
      return {.kind = Denial::Kind::Channel, .argument = static_cast<std::uint32_t>(at)};
    }
  }
  return {};
}

Denial Selector::check(const AccessRequest& ask) const noexcept {
  const bool is_free = (ask.command.flags & redis::kNoAuth) != 0;
  if (!is_free && !commands_.has(ask.command, ask.args)) {
    return {.kind = Denial::Kind::Command};
  }
  // The key positions of an unknown command are unknown, so a user without access to all keys needs
  // a rule that names the command.
  const bool is_unknown = &ask.command == &redis::unknown_command();
  if (is_unknown && !has_all_keys_ && !commands_.names_module_command(ask.args.front())) {
    return {.kind = Denial::Kind::Command};
  }
  if (const Denial denial = databases_.check(ask.command, ask.args, ask.database)) {
    return denial;
  }
  if (!has_all_keys_) {
    for (const redis::KeyPlace& place : ask.keys.all()) {
      const bool is_key = (place.access & redis::kAccessNotKey) == 0;
      if (is_key && !may_use_key(ask.args[place.index], place.access)) {
        return {.kind = Denial::Kind::Key, .argument = place.index};
      }
    }
  }
  return has_all_channels_ ? Denial{} : check_channels(ask);
}

std::string Selector::commands_text() const {
  std::string text;
  commands_.append_to(text);
  return text;
}

std::string Selector::keys_text() const {
  if (has_all_keys_) {
    return "~*";
  }
  std::string text;
  for (const auto* const one : keys_.entries()) {
    text.append(text.empty() ? "" : " ");
    text.append(right_mark(one->value)).append(one->text);
  }
  return text;
}

std::string Selector::channels_text() const {
  if (has_all_channels_) {
    return "&*";
  }
  std::string text;
  for (const auto* const one : channels_.entries()) {
    text.append(text.empty() ? "&" : " &").append(one->text);
  }
  return text;
}

void Selector::append_to(std::string& text) const {
  if (const std::string keys = keys_text(); !keys.empty()) {
    text.append(keys).append(" ");
  }
  const std::string channels = channels_text();
  text.append(has_all_channels_ ? "" : "resetchannels ");
  text.append(channels).append(channels.empty() ? "" : " ");
  if (!databases_.has_all()) {
    text.append(databases_.text()).append(" ");
  }
  commands_.append_to(text);
}

}  // namespace kvferry::acl
