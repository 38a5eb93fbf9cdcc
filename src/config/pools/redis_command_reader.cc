#include "config/pools/redis_command_reader.h"

#include <algorithm>
#include <array>
#include <fmt/format.h>
#include <string_view>
#include <utility>

#include "config/choices.h"
#include "config/field.h"
#include "config/reader.h"
#include "core/base/text.h"
#include "core/protocol/redis_commands/command_names.h"
#include "core/protocol/redis_commands/command_table.h"

namespace kvferry::config {
namespace {

using redis::CommandDefinition;
using redis::Merge;
using redis::Routing;

constexpr std::int64_t kPlaceMax = 1000;

/// In the order of kCommandClassWords.
constexpr std::array kClasses = {Routing::SingleKey, Routing::SameSlotKeys, Routing::SplitKeys,
                                 Routing::Keyless,   Routing::Broadcast,    Routing::Blocked,
                                 Routing::Refused};
static_assert(kClasses.size() == kCommandClassWords.size());
/// In the order of kCommandMergeWords.
constexpr std::array kMerges = {Merge::Sum,         Merge::Minimum,      Merge::AllOk,
                                Merge::FirstOfAll,  Merge::FirstSuccess, Merge::KeyedArray,
                                Merge::Concatenated};
static_assert(kMerges.size() == kCommandMergeWords.size());

/// Returns null if the command has no keys, or if an argument gives their number.
const redis::KeySpec* key_range(const CommandDefinition& command) {
  const bool has_range =
      !command.keys.empty() && command.keys.front().spec.find != redis::KeySpec::Find::KeyNum;
  return has_range ? &command.keys.front().spec : nullptr;
}

constexpr Key<CommandDraft> kCommandKeys[] = {
    {{.name = "first",
      .type = ValueType::Int,
      .most = kPlaceMax,
      .default_text = "1, or 0 where the class has no keys",
      .doc = "Position of the first key, counted from 1 after the name; 0 means no keys."},
     {read_to_draft<&CommandDraft::first>,
      [](const CommandDefinition& command, const Writer& writer) {
        if (command.keys.empty()) {
          return writer.value(0);
        }
        const redis::KeySpec* const range = key_range(command);
        return range == nullptr ? YamlValue() : writer.value(range->begin_at);
      }}},
    {{.name = "last",
      .type = ValueType::Int,
      .least = -kPlaceMax,
      .most = kPlaceMax,
      .default_text = "`first`",
      .doc = "Position of the last key; -1 is the last argument."},
     {read_to_draft<&CommandDraft::last>,
      [](const CommandDefinition& command, const Writer& writer) {
        const redis::KeySpec* const range = key_range(command);
        if (range == nullptr) {
          return YamlValue();
        }
        return writer.value(range->last < 0 ? range->last : range->begin_at + range->last);
      }}},
    {{.name = "step",
      .type = ValueType::Int,
      .least = 1,
      .most = kPlaceMax,
      .default_text = "1",
      .doc = "Distance between keys."},
     {read_to_draft<&CommandDraft::step>,
      [](const CommandDefinition& command, const Writer& writer) {
        const redis::KeySpec* const range = key_range(command);
        return range == nullptr ? YamlValue() : writer.value(range->step);
      }}},
    {{.name = "count_at",
      .type = ValueType::Int,
      .least = 1,
      .most = kPlaceMax,
      .doc = "Position of an argument that counts the keys after it. It replaces `first`, `last` "
             "and `step`."},
     {read_to_draft<&CommandDraft::count_at>,
      [](const CommandDefinition& command, const Writer& writer) {
        const bool is_counted = !command.keys.empty() && key_range(command) == nullptr;
        return is_counted ? writer.value(command.keys.front().spec.begin_at) : YamlValue();
      }}},
    {{.name = "arity",
      .type = ValueType::Int,
      .least = -kPlaceMax,
      .most = kPlaceMax,
      .default_text = "0",
      .doc =
          "Argument count, including the name. A negative value is a minimum, and 0 allows any."},
     kField<CommandDraft, &CommandDefinition::arity>},
    {{.name = "readonly",
      .type = ValueType::Bool,
      .default_text = "false",
      .doc = "Whether the command only reads."},
     {[](CommandDraft& command, const Value& value, Reader&) {
        command.definition.flags = value.flag ? redis::kReadonly : redis::kWrite;
      },
      [](const CommandDefinition& command, const Writer& writer) {
        return writer.value((command.flags & redis::kReadonly) != 0);
      }}},
    {{.name = "class",
      .type = ValueType::Enum,
      .default_text = "by its keys",
      .doc = "How the command is routed. `multi-key-split` needs every argument to be a key, "
             "`keyless-any` rotates over the servers, `broadcast` goes to all, and `blocked` marks "
             "a blocking command.",
      .choices = kCommandClassWords},
     {[](CommandDraft& command, const Value& value, Reader&) {
        command.definition.routing = kClasses[value.choice];
        command.has_class = true;
      },
      [](const CommandDefinition& command, const Writer& writer) {
        return writer.value(choice_of(kClasses, command.routing));
      }}},
    {{.name = "merge",
      .type = ValueType::Enum,
      .doc = "How replies are combined; required for `multi-key-split` and `broadcast`. "
             "`first-of-all` returns the first reply if all succeed, `first-success` needs one "
             "success, and `keyed-array` restores key order.",
      .choices = kCommandMergeWords},
     {[](CommandDraft& command, const Value& value, Reader&) {
        command.definition.merge = kMerges[value.choice];
        command.has_merge = true;
      },
      [](const CommandDefinition& command, const Writer& writer) {
        return writer.value(choice_of(kMerges, command.merge));
      }}},
};

constexpr Key<RedisClientOptions> kEmulationKeys[] = {
    {{.name = "server",
      .type = ValueType::Text,
      .default_text = "redis",
      .doc = "Server name in `HELLO`."},
     {read_field<RedisClientOptions, &RedisClientOptions::server_name>,
      [](const RedisClientOptions& clients, const Writer&) {
        return yaml_scalar(clients.server_name);
      }}},
    {{.name = "version",
      .type = ValueType::Text,
      .default_text = "the lowest of the servers'",
      .doc = "Version in `HELLO` and `INFO`, by which some libraries choose commands."},
     {[](RedisClientOptions& clients, const Value& value, Reader& reader) {
        const bool is_version =
            !value.text.empty() && value.text.find_first_not_of("0123456789.") == std::string::npos;
        if (!is_version) {
          reader.fail_value(value, "E-range",
                            fmt::format("'version' must be digits with dots between them, such as "
                                        "7.0.15, found '{}'",
                                        value.text));
        }
        clients.server_version = value.text;
      },
      write_field<RedisClientOptions, &RedisClientOptions::server_version>}},
};

/// Whether `name` is a valid command name, such as "json.get" or "ft.config|get".
bool is_name(std::string_view name) {
  return !name.empty() && name.size() <= redis::kExtraNameBytesMax &&
         std::ranges::all_of(name, [](char byte) { return byte > ' ' && byte <= '~'; });
}

void settle_keys(CommandDraft& draft) {
  CommandDefinition& command = draft.definition;
  const std::int16_t first = draft.first_key();
  if (draft.count_at) {
    command.keys.push_back(redis::keys_counted_by(*draft.count_at));
  } else if (first != 0) {
    command.keys.push_back(redis::keys_in_range(first, draft.last_key(), draft.step));
  }
  if (!draft.has_class) {
    const bool has_one = !draft.count_at && draft.last_key() == first;
    command.routing = command.keys.empty() ? Routing::Keyless
                      : has_one            ? Routing::SingleKey
                                           : Routing::SameSlotKeys;
  }
}

/// Returns how the keys of `draft` contradict each other, or an empty text if they do not.
std::string_view misfit(const CommandDraft& draft) {
  const Routing routing = draft.definition.routing;
  const Merge merge = draft.definition.merge;
  const bool has_only_keys = draft.first_key() == 1 && draft.last_key() == -1 && !draft.count_at;
  if (draft.last && *draft.last > 0 && *draft.last < draft.first_key()) {
    return "'last' must not be less than 'first'";
  }
  if (draft.has_class && draft.is_keyed() && draft.first_key() == 0 && !draft.count_at) {
    return "its class needs keys";
  }
  if (routing == Routing::SplitKeys) {
    const bool is_fitting = merge == Merge::KeyedArray || merge == Merge::Sum ||
                            merge == Merge::Minimum || merge == Merge::AllOk;
    return !has_only_keys ? "a split command must have only keys as arguments: first: 1, last: -1"
           : !is_fitting  ? "'merge' must be sum, minimum, all-ok or keyed-array for its class"
                          : "";
  }
  if (routing == Routing::Broadcast && (!draft.has_merge || merge == Merge::KeyedArray)) {
    return "a broadcast command needs 'merge', which cannot be keyed-array";
  }
  return {};
}

}  // namespace

std::span<const Key<CommandDraft>> command_keys() {
  return kCommandKeys;
}

std::span<const Key<RedisClientOptions>> emulation_keys() {
  return kEmulationKeys;
}

void read_commands(const Value& value, Reader& reader, std::vector<CommandDefinition>& commands) {
  for (const Node::Entry& entry : value.node->entries) {
    if (reader.is_full()) {
      return;
    }
    CommandDraft draft;
    std::string& name = draft.definition.name;
    name = base::lower_case(entry.key->text);
    if (!is_name(name)) {
      reader.fail(*entry.key, "E-range", "commands",
                  fmt::format("'{}' cannot be the name of a command", entry.key->text));
      continue;
    }
    if (redis::find_full_name(name) != nullptr) {
      // This is no error, because the table gains commands that older files had to describe.
      reader.note(Severity::Warning, *entry.key, "W60", "commands",
                  fmt::format("'{}' is known to kvferry, so this entry has no effect", name),
                  "remove the entry");
      continue;
    }
    if (!entry.value->is_mapping()) {
      reader.fail(entry.value->is_absent() ? *entry.key : *entry.value, "E-type", "commands",
                  fmt::format("command '{}' must be a mapping of keys, found {}", name,
                              entry.value->is_absent() ? "nothing" : entry.value->kind_text()),
                  "write {first: 1} for a command with one key after its name");
      continue;
    }
    const std::size_t errors_before = reader.error_count();
    reader.read_mapping(*entry.value, command_keys(), {.noun = "a command"}, draft);
    if (const std::string_view why = misfit(draft);
        !why.empty() && reader.error_count() == errors_before) {
      reader.fail(*entry.key, "E-range", "commands", fmt::format("command '{}': {}", name, why));
    }
    settle_keys(draft);
    commands.push_back(std::move(draft.definition));
  }
}

void read_emulation(const Value& value, Reader& reader, RedisClientOptions& clients) {
  reader.read_mapping(*value.node, emulation_keys(), {.noun = "'emulate'"}, clients);
}

YamlValue write_commands(const PoolConfig& pool, const Writer& writer) {
  YamlEntries commands;
  for (const CommandDefinition& command : pool.redis_clients.commands) {
    commands.emplace_back(command.name, writer.flow_mapping(command_keys(), command));
  }
  return commands.empty() ? YamlValue() : yaml_flow_mapping(commands);
}

YamlValue write_emulation(const PoolConfig& pool, const Writer& writer) {
  const YamlValue written = writer.flow_mapping(emulation_keys(), pool.redis_clients);
  const YamlValue defaults = writer.flow_mapping(emulation_keys(), RedisClientOptions());
  return written.text == defaults.text ? YamlValue() : written;
}

}  // namespace kvferry::config
