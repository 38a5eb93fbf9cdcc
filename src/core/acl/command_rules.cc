#include "core/acl/command_rules.h"

#include <algorithm>
#include <bit>
#include <cstdint>
#include <utility>

#include "core/acl/rule_words.h"
#include "core/base/check.h"
#include "core/base/text.h"
#include "core/protocol/redis_commands/command_names.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/redis_commands/packed_word.h"
#include "core/protocol/resp/words.h"

namespace kvferry::acl {
namespace {

using redis::Command;
using resp::is_word;

/// Whether `command` counts when ACL LIST chooses categories. Only the commands of Redis 7.0 do,
/// because later ones would change the choice.
bool is_weighed(const Command& command) noexcept {
  return redis::facts(command).since < "7.2";
}

constexpr std::uint32_t kModuleCategories = ~(redis::category_bit("bloom") - 1);
/// No weighed command has one of these categories, so ACL LIST shows them as they were given.
constexpr std::uint32_t kUnweighedCategories = kModuleCategories | redis::category_bit("array");

/// Whether `name` can be a module's command. Only those have a dot, so a misspelt ordinary command
/// is not mistaken for one.
bool is_module_name(std::string_view name) noexcept {
  return name.find('.') != std::string_view::npos && name.find('|') == std::string_view::npos;
}

}  // namespace

void CommandRules::allow_all() {
  KVF_CHECK(redis::command_count() < kCommandsMax);
  allowed_.reset();
  for (std::size_t id = 0; id < redis::command_count(); ++id) {
    allowed_.set(id);
  }
  allows_later_ = true;
  later_allowed_ = later_forbidden_ = 0;
  first_arguments_.clear();
  module_commands_.clear();
  forbidden_module_commands_ = 0;
  note_all();
}

void CommandRules::note_all() {
  has_all_ = allows_later_ && later_forbidden_ == 0 && allowed_.count() == redis::command_count() &&
             forbidden_module_commands_ == 0;
}

bool CommandRules::has_none() const noexcept {
  return allowed_.none() && !allows_later_ && later_allowed_ == 0 && first_arguments_.empty() &&
         module_commands_.empty();
}

void CommandRules::set_one(redis::CommandId id, bool is_allowed) {
  allowed_.set(id, is_allowed);
  first_arguments_.erase(id);
}

/// A rule for a container command applies to all its subcommands.
void CommandRules::set(const Command& command, bool is_allowed) {
  set_one(command.id, is_allowed);
  for (const redis::CommandId id : command.subcommands) {
    set_one(id, is_allowed);
  }
}

void CommandRules::set_category(std::uint32_t category, bool is_allowed) {
  later_allowed_ = is_allowed ? later_allowed_ | category : later_allowed_ & ~category;
  later_forbidden_ = is_allowed ? later_forbidden_ & ~category : later_forbidden_ | category;
  for (const Command& command : redis::all_commands()) {
    if ((command.categories & category) != 0) {
      set(command, is_allowed);
    }
  }
}

const bool* CommandRules::find_module_command(std::string_view name) const noexcept {
  // A lookup by the name's lower case would allocate.
  const bool* is_allowed = nullptr;
  module_commands_.any_of([name, &is_allowed](const auto& one) {
    is_allowed = is_word(name, one.text) ? &one.value : nullptr;
    return is_allowed != nullptr;
  });
  return is_allowed;
}

void CommandRules::set_module_command(std::string_view name, bool is_allowed) {
  const std::string lower = base::lower_case(name);
  if (const bool* const was_allowed = module_commands_.find(lower)) {
    forbidden_module_commands_ -= *was_allowed ? 0U : 1U;
    module_commands_.erase(lower);
  }
  module_commands_.add(lower, is_allowed);
  forbidden_module_commands_ += is_allowed ? 0U : 1U;
}

RuleError CommandRules::set_category_named(std::string_view name, bool is_allowed) {
  if (is_word(name, "all")) {
    if (is_allowed) {
      allow_all();
    } else {
      forbid_all();
    }
    return RuleError::None;
  }
  const auto found = std::ranges::find_if(
      redis::kCategoryNames, [name](std::string_view known) { return is_word(name, known); });
  if (found == redis::kCategoryNames.end()) {
    return RuleError::UnknownCommand;
  }
  set_category(redis::category_bit(*found), is_allowed);
  return RuleError::None;
}

RuleError CommandRules::allow_or_forbid(std::string_view name, bool is_allowed) {
  const Command* const command = redis::find_full_name(name);
  if (command != nullptr) {
    set(*command, is_allowed);
  } else if (is_module_name(name)) {
    set_module_command(name, is_allowed);
  } else {
    return RuleError::UnknownCommand;
  }
  return RuleError::None;
}

/// Applies a rule with a bar: "client|id" allows a subcommand, and "select|0" a command with that
/// first argument.
RuleError CommandRules::allow_with_argument(std::string_view name, std::size_t bar) {
  const Command* const command = redis::find_full_name(name.substr(0, bar));
  const std::string_view argument = name.substr(bar + 1);
  if (command == nullptr) {
    return RuleError::UnknownCommand;
  }
  if (command->name.find('|') != std::string_view::npos) {
    return RuleError::FirstArgumentOfSubcommand;
  }
  if (argument.empty()) {
    return RuleError::Syntax;
  }
  if (command->is_container()) {
    return allow_or_forbid(name, true);
  }
  if (!allowed_[command->id]) {
    first_arguments_[command->id].add(base::lower_case(argument), std::string(argument));
  }
  return RuleError::None;
}

RuleError CommandRules::apply(std::string_view rule) {
  const bool is_allowed = rule.starts_with('+');
  const std::string_view name = rule.substr(1);
  const std::size_t bar = name.rfind('|');
  RuleError error = RuleError::None;
  if (has_blank(name)) {
    error = RuleError::UnknownCommand;
  } else if (name.starts_with('@')) {
    error = set_category_named(name.substr(1), is_allowed);
  } else if (is_allowed && bar != std::string_view::npos) {
    error = allow_with_argument(name, bar);
  } else {
    error = allow_or_forbid(name, is_allowed);
  }
  note_all();
  return error;
}

bool CommandRules::has(const Command& command, Args args) const noexcept {
  if (has_all_) {
    return true;
  }
  if (command.id >= redis::command_count()) {
    return has_later(command, args);
  }
  if (allowed_[command.id]) {
    return true;
  }
  const auto arguments = first_arguments_.find(command.id);
  return args.size() > 1 && arguments != first_arguments_.end() &&
         arguments->second.any_of([args](const auto& one) { return is_word(args[1], one.text); });
}

bool CommandRules::has_later(const Command& command, Args args) const noexcept {
  if (const bool* const is_allowed = args.empty() ? nullptr : find_module_command(args[0])) {
    return *is_allowed;
  }
  if ((command.categories & later_forbidden_) != 0) {
    return false;
  }
  // An unknown command has only assumed categories, which can forbid it but cannot allow it.
  const bool is_described = &command != &redis::unknown_command();
  if (!is_described && (later_forbidden_ & kModuleCategories) != 0 && !args.empty() &&
      is_module_name(args[0])) {
    return false;  // It may belong to the forbidden module.
  }
  return allows_later_ || (is_described && (command.categories & later_allowed_) != 0);
}

bool CommandRules::names_module_command(std::string_view name) const noexcept {
  const bool* const is_allowed = find_module_command(name);
  return is_allowed != nullptr && *is_allowed;
}

/// Returns the category that best summarises the exceptions from +@all or -@all: the one with the
/// fewest wrong commands, and then the most right ones. Returns 0 if none has more right than wrong
/// ones. The categories in `named` are skipped.
std::uint32_t CommandRules::best_category(std::uint32_t named) const noexcept {
  std::uint32_t best = 0;
  std::size_t fewest_wrong = SIZE_MAX;
  std::size_t most_right = 0;
  for (std::size_t bit = 0; bit < redis::kCategoryNames.size(); ++bit) {
    const std::uint32_t category = std::uint32_t{1} << bit;
    std::size_t right = 0;
    std::size_t wrong = 0;
    for (const Command& command : redis::all_commands()) {
      if ((command.categories & category) != 0 && is_weighed(command)) {
        ++(allowed_[command.id] != allows_later_ ? right : wrong);
      }
    }
    const bool is_better = wrong < fewest_wrong || (wrong == fewest_wrong && right > most_right);
    if ((named & category) == 0 && right > wrong && is_better) {
      best = category;
      fewest_wrong = wrong;
      most_right = right;
    }
  }
  return best;
}

/// Appends the rules for single commands that turn `said` into these rules.
void CommandRules::append_differences(CommandRules said, std::string& text) const {
  for (const Command& command : redis::all_commands()) {
    const bool is_allowed = allowed_[command.id];
    if (is_allowed != said.allowed_[command.id]) {
      text.append(is_allowed ? " +" : " -").append(command.name);
      said.set(command, is_allowed);
    }
    if (const auto found = first_arguments_.find(command.id); found != first_arguments_.end()) {
      for (const auto* const one : found->second.entries()) {
        text.append(" +").append(command.name).append("|").append(one->value);
      }
    }
  }
  for (const auto* const one : module_commands_.entries()) {
    text.append(one->value ? " +" : " -").append(one->text);
  }
}

void CommandRules::append_to(std::string& text) const {
  CommandRules said;
  if (allows_later_) {
    said.allow_all();
  }
  text.append(allows_later_ ? "+@all" : "-@all");
  // `left` holds the rules that the categories written so far do not cover.
  CommandRules left = *this;
  std::uint32_t named = 0;
  while (const std::uint32_t category = left.best_category(named)) {
    named |= category;
    said.set_category(category, !allows_later_);
    left.set_category(category, allows_later_);
    const auto place = static_cast<std::size_t>(std::countr_zero(category));
    text.append(allows_later_ ? " -@" : " +@").append(redis::kCategoryNames[place]);
  }
  for (std::size_t place = 0; place < redis::kCategoryNames.size(); ++place) {
    const std::uint32_t category = std::uint32_t{1} << place;
    if ((category & kUnweighedCategories & (later_allowed_ | later_forbidden_)) != 0) {
      const bool is_allowed = (category & later_allowed_) != 0;
      said.set_category(category, is_allowed);
      text.append(is_allowed ? " +@" : " -@").append(redis::kCategoryNames[place]);
    }
  }
  append_differences(std::move(said), text);
}

}  // namespace kvferry::acl
