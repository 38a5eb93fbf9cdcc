// DatabaseRules: the databases that a selector allows.
//
//   alldbs     all databases, which is the default
//   resetdbs   none
//   db=0,3     these databases, in place of the earlier ones
//
// The numbers are those that the client sees, before a pool adds its `db_base`.
//
// Source:    Valkey 9.1: ACL SETUSER.
// Threads:   Plain values. Checks allocate nothing.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/acl/denial.h"
#include "core/acl/rule_error.h"
#include "core/protocol/redis_commands/command.h"

namespace kvferry::acl {

class DatabaseRules {
 public:
  using Args = std::span<const std::string_view>;

  /// Returns nothing if `rule` is not about databases. An error leaves the rules unchanged.
  std::optional<RuleError> apply(std::string_view rule);

  bool has_all() const noexcept { return has_all_; }
  /// Checks a request of a client that has selected `database`.
  Denial check(const redis::Command& command, Args args, std::uint32_t database) const noexcept;
  /// Returns one rule with the same effect.
  std::string text() const;

  friend bool operator==(const DatabaseRules&, const DatabaseRules&) = default;

 private:
  RuleError set_list(std::string_view list);
  bool has(std::int64_t database) const noexcept;
  Denial check_argument(Args args, std::size_t at) const noexcept;

  std::vector<std::int64_t> databases_;  // Sorted. It is empty if has_all_ is set.
  bool has_all_ = true;
};

}  // namespace kvferry::acl
