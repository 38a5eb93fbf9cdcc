#include "core/acl/database_rules.h"

#include <algorithm>
#include <cstddef>
#include <limits>
#include <utility>

#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/resp/integer.h"
#include "core/protocol/resp/words.h"

namespace kvferry::acl {
namespace {

constexpr std::string_view kDatabaseListPrefix = "db=";
constexpr std::int64_t kDatabaseMax = std::numeric_limits<std::int32_t>::max();

/// Whether `command` reads or writes the selected database. Channels belong to no database.
bool uses_selected_database(const redis::Command& command) noexcept {
  constexpr std::uint32_t kData = redis::kWrite | redis::kReadonly;
  return (command.flags & redis::kPubSub) == 0 &&
         ((command.flags & kData) != 0 || !command.key_specs.empty());
}

}  // namespace

std::optional<RuleError> DatabaseRules::apply(std::string_view rule) {
  if (resp::is_word(rule, "alldbs") || resp::is_word(rule, "resetdbs")) {
    databases_.clear();
    has_all_ = resp::is_word(rule, "alldbs");
    return RuleError::None;
  }
  if (resp::is_word(rule.substr(0, kDatabaseListPrefix.size()), kDatabaseListPrefix)) {
    return set_list(rule.substr(kDatabaseListPrefix.size()));
  }
  return std::nullopt;
}

RuleError DatabaseRules::set_list(std::string_view list) {
  std::vector<std::int64_t> databases;
  for (std::size_t at = 0; at <= list.size();) {
    const std::size_t end = std::min(list.find(',', at), list.size());
    std::int64_t database = 0;
    if (!resp::read_integer(list.substr(at, end - at), database) || database < 0 ||
        database > kDatabaseMax) {
      return RuleError::Syntax;
    }
    databases.push_back(database);
    at = end + 1;
  }
  std::ranges::sort(databases);
  databases.erase(std::ranges::unique(databases).begin(), databases.end());
  databases_ = std::move(databases);
  has_all_ = false;
  return RuleError::None;
}

bool DatabaseRules::has(std::int64_t database) const noexcept {
  return std::ranges::binary_search(databases_, database);
}

/// An argument that has not arrived, or is not a number, is denied.
Denial DatabaseRules::check_argument(Args args, std::size_t at) const noexcept {
  if (at >= args.size()) {
    return {.kind = Denial::Kind::Database};
  }
  std::int64_t database = 0;
  if (resp::read_integer(args[at], database) && has(database)) {
    return {};
  }
  return {.kind = Denial::Kind::Database, .argument = static_cast<std::uint32_t>(at)};
}

Denial DatabaseRules::check(const redis::Command& command, Args args,
                            std::uint32_t database) const noexcept {
  if (has_all_) [[likely]] {
    return {};
  }
  if (command.id == redis::Id::Select) {
    return check_argument(args, 1);
  }
  if (command.id == redis::Id::Flushall || (uses_selected_database(command) && !has(database))) {
    return {.kind = Denial::Kind::Database};
  }
  if (command.id == redis::Id::Move) {
    return check_argument(args, 2);
  }
  for (std::size_t at = 3; command.id == redis::Id::Copy && at < args.size(); ++at) {
    const Denial denial = resp::is_word(args[at], "db") ? check_argument(args, at + 1) : Denial{};
    if (denial) {
      return denial;
    }
  }
  return {};
}

std::string DatabaseRules::text() const {
  if (databases_.empty()) {
    return has_all_ ? "alldbs" : "resetdbs";
  }
  std::string text;
  for (const std::int64_t database : databases_) {
    text.append(text.empty() ? kDatabaseListPrefix : ",").append(std::to_string(database));
  }
  return text;
}

}  // namespace kvferry::acl
