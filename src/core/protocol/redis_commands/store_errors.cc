#include "core/protocol/redis_commands/store_errors.h"

#include "core/base/store_keys.h"
#include "core/base/text.h"
#include "core/protocol/redis_commands/command_errors.h"
#include "core/protocol/redis_commands/command_table.h"

namespace kvferry::redis {
namespace {

constexpr std::string_view kOnlyStringsHint =
    "(kvferry: this store holds only strings and lacks this command; for other types and "
    "functions, use Redis servers, as kvferry ring init --store managed does)";

/// Redis's error for an unknown command quotes its name first. The arguments may be secret.
std::string_view command_quoted_in(std::string_view error) {
  base::take_until(error, "'");
  const Command* const command = find_command(base::take_until(error, "'"));
  return command == nullptr ? std::string_view() : command->name;
}

}  // namespace

std::string missing_command_error(std::span<const std::string_view> args) {
  // Clients that probe for a command look for the beginning of Redis's own error.
  std::string error;
  append_unknown_command(args, error);
  return error.append(kOnlyStringsHint);
}

std::optional<StoreRefusal> store_refusal_in(std::string_view reply) {
  using Kind = StoreRefusal::Kind;
  const auto has = [reply](std::string_view error) {
    return reply.find(error) != std::string_view::npos;
  };
  if (has(base::kLongKeyError)) {
    return StoreRefusal{.kind = Kind::KeyLength};
  }
  if (has(kOnlyStringsHint)) {
    return StoreRefusal{.kind = Kind::DataType, .command = command_quoted_in(reply)};
  }
  if (has(kOnlyFirstDatabaseError.substr(0, kOnlyFirstDatabaseError.find(" until")))) {
    return StoreRefusal{.kind = Kind::Database};
  }
  return std::nullopt;
}

}  // namespace kvferry::redis
