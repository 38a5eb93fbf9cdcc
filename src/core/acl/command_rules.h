// CommandRules decides which commands a user may run, by rules such as "-@all +@read +client|id".
//
// Rules apply in order. Each allows or denies a command, a container's subcommands or a category. A
// rule can also allow a command with one first argument only ("+select|0"), as old ACL files do.
//
// A command that the table lacks is allowed by "+@all", or by its name if that contains a dot, as
// module commands do ("+json.get"). Its categories count too if they are known (extra_commands.h).
//
// Source:    ACL SETUSER and ACL LIST of redis-server 7.0.
// Threads:   It is a plain value.
#pragma once

#include <bitset>
#include <cstddef>
#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>

#include "core/acl/rule_error.h"
#include "core/acl/rule_list.h"
#include "core/protocol/redis_commands/command.h"

namespace kvferry::acl {

/// The command table must have fewer commands than this.
inline constexpr std::size_t kCommandsMax = 1024;

class CommandRules {
 public:
  using Args = std::span<const std::string_view>;

  /// Nothing is allowed at first.
  CommandRules() = default;

  void allow_all();
  void forbid_all() { *this = CommandRules(); }
  /// `rule` must start with + or -. An error leaves the rules unchanged.
  RuleError apply(std::string_view rule);

  /// Whether every command is allowed, including those that the table lacks.
  bool has_all() const noexcept { return has_all_; }
  bool has_none() const noexcept;
  /// Whether `command` is allowed with `args`, which start with its name.
  bool has(const redis::Command& command, Args args) const noexcept;
  /// Whether a command that the table does not have is allowed by its own name.
  bool names_module_command(std::string_view name) const noexcept;

  /// Appends a short list of rules with the same effect as those applied, such as "-@all +@read".
  void append_to(std::string& text) const;

  friend bool operator==(const CommandRules&, const CommandRules&) = default;

 private:
  RuleError allow_or_forbid(std::string_view name, bool is_allowed);
  RuleError allow_with_argument(std::string_view name, std::size_t bar);
  RuleError set_category_named(std::string_view name, bool is_allowed);
  void set(const redis::Command& command, bool is_allowed);
  void set_one(redis::CommandId id, bool is_allowed);
  void set_category(std::uint32_t category, bool is_allowed);
  bool has_later(const redis::Command& command, Args args) const noexcept;
  void set_module_command(std::string_view name, bool is_allowed);
  /// Returns whether the rule for `name` allows it, or null if there is no such rule.
  const bool* find_module_command(std::string_view name) const noexcept;
  void note_all();
  std::uint32_t best_category(std::uint32_t named) const noexcept;
  void append_differences(CommandRules said, std::string& text) const;

  std::bitset<kCommandsMax> allowed_;  // Indexed by CommandId.
  bool allows_later_ = false;          // Default for commands that the table lacks.
  std::uint32_t later_allowed_ = 0;    // Categories in which such commands are allowed.
  std::uint32_t later_forbidden_ = 0;  // Categories in which they are denied.
  bool has_all_ = false;
  // The first arguments with which a denied command is allowed, as written, by their lower case.
  std::map<redis::CommandId, RuleList<std::string>> first_arguments_;
  RuleList<bool> module_commands_;  // Whether each is allowed, by its name in lower case.
  std::size_t forbidden_module_commands_ = 0;
};

}  // namespace kvferry::acl
