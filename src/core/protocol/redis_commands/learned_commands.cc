#include "core/protocol/redis_commands/learned_commands.h"

#include <algorithm>
#include <cstdint>
#include <limits>
#include <optional>
#include <span>
#include <string>

#include "core/base/text.h"
#include "core/protocol/redis_commands/command_names.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/resp/reply_cursor.h"

namespace kvferry::redis {
namespace {

using resp::ReplyCursor;

/// A command may have subcommands, but a subcommand may not.
constexpr int kNestingMax = 2;

/// One entry of the reply to COMMAND: the definition, and the fields that it does not keep.
struct CommandEntry {
  CommandDefinition definition;
  std::int64_t first_key = 0;
  std::int64_t last_key = 0;
  std::int64_t key_step = 0;
  std::string request_policy;
  std::string response_policy;
  bool has_movable_keys = false;
};

bool fits(std::int64_t number) {
  return number >= std::numeric_limits<std::int16_t>::min() &&
         number <= std::numeric_limits<std::int16_t>::max();
}

/// Reads a list of words, and sets the bit of each one that is in `names`, ignoring `prefix`.
bool read_bits(ReplyCursor& reply, std::span<const std::string_view> names, std::string_view prefix,
               std::uint32_t& bits) {
  std::int64_t count = 0;
  if (!reply.array(count)) {
    return false;
  }
  for (std::int64_t i = 0; i < count; ++i) {
    std::string_view word;
    if (!reply.text(word)) {
      return false;
    }
    word.remove_prefix(word.starts_with(prefix) ? prefix.size() : 0);
    if (const std::optional<std::size_t> at = find_name(names, word)) {
      bits |= std::uint32_t{1} << *at;
    }
  }
  return true;
}

bool read_tips(ReplyCursor& reply, CommandEntry& entry) {
  constexpr std::string_view kRequest = "request_policy:";
  constexpr std::string_view kResponse = "response_policy:";
  std::int64_t count = 0;
  if (!reply.array(count)) {
    return false;
  }
  for (std::int64_t i = 0; i < count; ++i) {
    std::string_view tip;
    if (!reply.text(tip)) {
      return false;
    }
    if (tip.starts_with(kRequest)) {
      entry.request_policy = tip.substr(kRequest.size());
    } else if (tip.starts_with(kResponse)) {
      entry.response_policy = tip.substr(kResponse.size());
    }
  }
  return true;
}

/// {type: ..., spec: {...}}: calls `use(name, value)` for each number and text of the inner map.
template <typename Use>
bool read_search(ReplyCursor& reply, std::string_view& type, const Use& use) {
  std::int64_t fields = 0;
  if (!reply.array(fields)) {
    return false;
  }
  for (std::int64_t i = 0; i + 1 < fields; i += 2) {
    std::string_view name;
    std::int64_t inner = 0;
    if (!reply.text(name)) {
      return false;
    }
    if (name == "type") {
      if (!reply.text(type)) {
        return false;
      }
      continue;
    }
    if (!reply.array(inner)) {
      return false;
    }
    for (std::int64_t at = 0; at + 1 < inner; at += 2) {
      if (!reply.text(name) || !use(name)) {
        return false;
      }
    }
  }
  return true;
}

bool read_number(ReplyCursor& reply, std::int16_t& number) {
  std::int64_t wide = 0;
  if (!reply.integer(wide)) {
    return false;
  }
  number = fits(wide) ? static_cast<std::int16_t>(wide) : std::int16_t{0};
  return true;
}

bool read_begin(ReplyCursor& reply, CommandDefinition::Keys& keys) {
  std::string_view type;
  const bool is_good = read_search(reply, type, [&](std::string_view name) {
    std::string_view word;
    if (name != "keyword") {
      return read_number(reply, keys.spec.begin_at);  // "index", "startfrom"
    }
    const bool is_text = reply.text(word);
    keys.keyword = word;
    return is_text;
  });
  keys.spec.begin = type == "index"     ? KeySpec::Begin::Index
                    : type == "keyword" ? KeySpec::Begin::Keyword
                                        : KeySpec::Begin::Unknown;
  return is_good;
}

bool read_find(ReplyCursor& reply, KeySpec& spec) {
  std::string_view type;
  const bool is_good = read_search(reply, type, [&](std::string_view name) {
    std::int16_t& place = name == "lastkey" || name == "keynumidx" ? spec.last
                          : name == "keystep"                      ? spec.step
                                                                   : spec.limit;
    return read_number(reply, place);  // The other fields are "limit" and "firstkey".
  });
  spec.find = type == "range"    ? KeySpec::Find::Range
              : type == "keynum" ? KeySpec::Find::KeyNum
                                 : KeySpec::Find::Unknown;
  return is_good;
}

/// Whether find_keys() can use `spec`.
bool is_sound(const KeySpec& spec) {
  const bool is_known =
      spec.begin != KeySpec::Begin::Unknown && spec.find != KeySpec::Find::Unknown;
  return is_known && spec.begin_at != 0 && spec.step > 0 && spec.limit >= 0 &&
         (spec.begin == KeySpec::Begin::Keyword || spec.begin_at > 0) &&
         (spec.find == KeySpec::Find::Range || spec.last >= 0);
}

bool read_key_spec_fields(ReplyCursor& reply, CommandDefinition::Keys& keys) {
  std::int64_t fields = 0;
  if (!reply.array(fields)) {
    return false;
  }
  for (std::int64_t field = 0; field + 1 < fields; field += 2) {
    std::string_view name;
    std::uint32_t access = 0;
    const bool is_good =
        reply.text(name) && (name == "flags"          ? read_bits(reply, kAccessNames, "", access)
                             : name == "begin_search" ? read_begin(reply, keys)
                             : name == "find_keys"    ? read_find(reply, keys.spec)
                                                      : reply.skip());
    if (!is_good) {
      return false;
    }
    keys.spec.access = static_cast<std::uint16_t>(keys.spec.access | access);
  }
  return true;
}

bool read_key_specs(ReplyCursor& reply, CommandEntry& entry) {
  std::int64_t count = 0;
  if (!reply.array(count)) {
    return false;
  }
  for (std::int64_t i = 0; i < count; ++i) {
    CommandDefinition::Keys keys;
    if (!read_key_spec_fields(reply, keys)) {
      return false;
    }
    if (keys.spec.access == 0) {
      keys.spec.access = kAccessRw | kAccessAccess | kAccessUpdate;
    }
    if (is_sound(keys.spec)) {
      entry.definition.keys.push_back(std::move(keys));
    } else {
      entry.has_movable_keys = true;
    }
  }
  return true;
}

Merge merge_of(const std::string& policy, Merge otherwise) {
  return policy == "agg_sum"           ? Merge::Sum
         : policy == "agg_min"         ? Merge::Minimum
         : policy == "agg_logical_and" ? Merge::LogicalAnd
         : policy == "one_succeeded"   ? Merge::FirstSuccess
         : policy == "all_succeeded"   ? Merge::FirstOfAll
                                       : otherwise;
}

/// Decides how the command is routed.
void classify(CommandEntry& entry) {
  CommandDefinition& command = entry.definition;
  const std::uint32_t unfit = category_bit("connection");
  // BLESS SCAN names no key, so one shard would answer it with only its own keys.
  if ((command.flags & (kAdmin | kPubSub)) != 0 || (command.categories & unfit) != 0 ||
      command.name == "bless|scan") {
    command.routing = Routing::Refused;
  } else if ((command.flags & kBlocking) != 0) {
    command.routing = Routing::Blocked;
  } else if (!command.keys.empty()) {
    const Merge merge = merge_of(entry.response_policy, Merge::KeyedArray);
    const bool can_split = entry.request_policy == "multi_shard" &&
                           (merge == Merge::Sum || merge == Merge::KeyedArray);
    command.routing = can_split ? Routing::SplitKeys : Routing::SingleKey;
    command.merge = can_split ? merge : Merge::One;
  } else if (entry.request_policy == "all_shards" || entry.request_policy == "all_nodes") {
    command.routing = Routing::Broadcast;
    command.merge = merge_of(entry.response_policy, Merge::Concatenated);
  } else {
    command.routing = Routing::Keyless;
    command.merge = (command.flags & (kReadonly | kWrite)) != 0 ? Merge::Union : Merge::One;
  }
}

class ListReader {
 public:
  ListReader(std::string_view reply, std::vector<CommandDefinition>& commands)
      : reply_(reply), commands_(commands) {}

  bool read() { return read_all(0) && reply_.is_over(); }

 private:
  bool read_all(int depth) {
    std::int64_t count = 0;
    if (!reply_.array(count) || (count > 0 && depth == kNestingMax)) {
      return false;
    }
    for (std::int64_t i = 0; i < count; ++i) {
      if (!read_one(depth)) {
        return false;
      }
    }
    return true;
  }

  bool read_one(int depth) {
    CommandEntry entry;
    CommandDefinition& command = entry.definition;
    std::int64_t fields = 0;
    std::string_view name;
    std::int64_t arity = 0;
    command.flags = 0;
    if (!reply_.array(fields) || fields < 6 || !reply_.text(name) || !reply_.integer(arity) ||
        !read_flags(entry) || !reply_.integer(entry.first_key) || !reply_.integer(entry.last_key) ||
        !reply_.integer(entry.key_step)) {
      return false;
    }
    command.name = name;
    command.arity = fits(arity) ? static_cast<std::int16_t>(arity) : std::int16_t{0};
    // Redis 6.0 added the categories, and 7.0 the fields after them.
    const std::size_t before = commands_.size();
    const bool is_good =
        (fields < 7 || read_bits(reply_, kCategoryNames, "@", command.categories)) &&
        (fields < 8 || read_tips(reply_, entry)) && (fields < 9 || read_key_specs(reply_, entry)) &&
        (fields < 10 || read_all(depth + 1));
    for (std::int64_t i = 10; i < fields && is_good; ++i) {
      reply_.skip();
    }
    command.is_container = commands_.size() != before;
    finish(entry);
    return is_good;
  }

  bool read_flags(CommandEntry& entry) {
    if (!read_bits(reply_, kFlagNames, "", entry.definition.flags)) {
      return false;
    }
    entry.has_movable_keys = (entry.definition.flags & kMovableKeys) != 0;
    return true;
  }

  void finish(CommandEntry& entry) {
    CommandDefinition& command = entry.definition;
    if (const Command* const built_in = find_full_name(command.name)) {
      if (extends_arity(*built_in, command.arity)) {
        command.name = built_in->name;
        commands_.push_back(std::move(command));
      }
      return;
    }
    if (command.keys.empty() && entry.first_key > 0 && fits(entry.first_key) &&
        fits(entry.last_key) && fits(entry.key_step)) {
      command.keys.push_back(keys_in_range(
          static_cast<std::int16_t>(entry.first_key), static_cast<std::int16_t>(entry.last_key),
          static_cast<std::int16_t>(std::max<std::int64_t>(entry.key_step, 1))));
    }
    if (command.keys.empty() && entry.has_movable_keys && !command.is_container) {
      return;
    }
    command.name = base::lower_case(command.name);
    classify(entry);
    commands_.push_back(std::move(command));
  }

  ReplyCursor reply_;
  std::vector<CommandDefinition>& commands_;
};

}  // namespace

bool read_command_reply(std::string_view reply, std::vector<CommandDefinition>& commands) {
  return ListReader(reply, commands).read();
}

}  // namespace kvferry::redis
