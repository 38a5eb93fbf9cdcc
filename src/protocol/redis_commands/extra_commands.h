// Commands that the built-in table does not have: those that the configuration tells of, and those
// that backends have (learned_commands.h).
//
//   CommandDefinition --CommandShelf::keep()--> Command      what requests in flight point to
//   several of those --> ExtraCommands                       which one a request names
//
// Lifetime:  a Command lives as long as its shelf, which is that of the process: requests, and
// transactions that wait for EXEC, point to it. Equal definitions share one, so that reloads do not
// add up. ExtraCommands are replaced as a whole.
// Threads:   the shelf is control's; ExtraCommands and Commands are constant, for all.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "protocol/redis_commands/command.h"
#include "protocol/redis_commands/command_table.h"
#include "protocol/redis_commands/key_spec.h"

namespace kvferry::redis {

/// Longest name of such a command, subcommand and bar included; modules have long ones.
inline constexpr std::size_t kExtraNameBytesMax = 128;
/// A shelf takes no more; further ones stay unknown.
inline constexpr std::size_t kExtraCommandsMax = 20'000;

struct CommandDefinition {
  /// KeySpec::keyword is not used: the word is here.
  struct Keys {
    KeySpec spec;
    std::string keyword;
    friend bool operator==(const Keys&, const Keys&);
  };

  std::string name;  // Small letters; "json.debug|memory" for a subcommand.
  std::int16_t arity = 0;
  std::uint32_t flags = kWrite;
  std::uint32_t categories = 0;
  std::vector<Keys> keys;
  Routing routing = Routing::SingleKey;
  Merge merge = Merge::One;
  bool is_container = false;

  friend bool operator==(const CommandDefinition&, const CommandDefinition&) = default;
};

/// The rule for keys from argument `first` on, up to argument `last` (negative: from the end, -1 is
/// the last one), every `step`-th.
CommandDefinition::Keys keys_in_range(std::int16_t first, std::int16_t last, std::int16_t step);
/// The rule for keys whose number is argument `count_at`, and which follow it.
CommandDefinition::Keys keys_counted_by(std::int16_t count_at);

/// Whether a backend's `arity` for a built-in `command` allows more arguments than the table does,
/// and such a request can be forwarded. Fewer arguments are never allowed, because the code that
/// handles a command relies on those of the table.
bool extends_arity(const Command& command, std::int16_t arity) noexcept;

class CommandShelf {
 public:
  CommandShelf() = default;
  CommandShelf(const CommandShelf&) = delete;
  CommandShelf& operator=(const CommandShelf&) = delete;

  /// The command that `definition` describes; null when the shelf is full. A definition that asks
  /// for what its keys do not allow (a split whose keys are not all arguments) gets the next best.
  const Command* keep(const CommandDefinition& definition);

 private:
  struct Kept {
    CommandDefinition definition;
    std::vector<KeySpec> key_specs;
    Command command;
  };

  static void describe(Kept& kept);

  std::map<std::string, std::vector<std::unique_ptr<Kept>>, std::less<>> kept_;
  std::size_t size_ = 0;
};

class ExtraCommands {
 public:
  /// Of two definitions with one name the first counts. A definition of a built-in command only
  /// contributes its arity, to allows_count().
  ExtraCommands(CommandShelf& shelf, std::span<const CommandDefinition> definitions);

  /// What a request names of which the built-in table has found `found`, which is not Known; that
  /// again when it is not known here either.
  Resolution resolve(const Resolution& found, std::span<const std::string_view> args,
                     std::uint32_t arg_count) const noexcept;
  /// Whether a backend accepts `arg_count` arguments for a built-in `command`, although the table
  /// allows fewer.
  bool allows_count(const Command& command, std::size_t arg_count) const noexcept;
  bool empty() const noexcept { return commands_.empty(); }
  std::size_t size() const noexcept { return commands_.size(); }

 private:
  struct Entry {
    const Command* command = nullptr;
    bool is_container = false;
  };
  struct BackendArity {
    CommandId command = 0;
    std::int16_t arity = 0;
  };
  struct Hash : std::hash<std::string_view> {
    using is_transparent = void;
  };

  /// The entry `name`, or `name`|`word`, in any letter case.
  const Entry* find(std::string_view name, std::string_view word = {}) const noexcept;

  std::unordered_map<std::string, Entry, Hash, std::equal_to<>> commands_;
  std::vector<BackendArity> backend_arities_;
};

}  // namespace kvferry::redis
