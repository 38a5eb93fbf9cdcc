// Commands that read and set expiry times.
#include <algorithm>
#include <fmt/format.h>

#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_traits.h"
#include "store/local/redis/store_commands.h"

namespace kvferry::local {

using store::EditOptions;
using store::ItemCopy;

namespace {

/// The options NX, XX, GT and LT of EXPIRE.
struct Conditions {
  bool if_none = false;
  bool if_any = false;
  bool if_later = false;
  bool if_earlier = false;
};

/// Parses the options. Returns the error, or an empty text.
std::string read_conditions(std::span<const std::string_view> words, Conditions& conditions) {
  for (const std::string_view word : words) {
    if (is_word(word, "nx")) {
      conditions.if_none = true;
    } else if (is_word(word, "xx")) {
      conditions.if_any = true;
    } else if (is_word(word, "gt")) {
      conditions.if_later = true;
    } else if (is_word(word, "lt")) {
      conditions.if_earlier = true;
    } else {
      return fmt::format("ERR Unsupported option {}", word);
    }
  }
  if (conditions.if_none && (conditions.if_any || conditions.if_later || conditions.if_earlier)) {
    return "ERR NX and XX, GT or LT options at the same time are not compatible";
  }
  if (conditions.if_later && conditions.if_earlier) {
    return "ERR GT and LT options at the same time are not compatible";
  }
  return {};
}

/// Whether `conditions` allow changing `exptime` to `wanted`. No expiry counts as infinitely late.
bool do_hold(const Conditions& conditions, base::Instant exptime, base::Instant wanted) {
  const bool has_exptime = exptime != base::kNever;
  if ((conditions.if_none && has_exptime) || (conditions.if_any && !has_exptime)) {
    return false;
  }
  if (conditions.if_later && (!has_exptime || wanted <= exptime)) {
    return false;
  }
  return !conditions.if_earlier || !has_exptime || wanted < exptime;
}

constexpr std::int64_t kNoKey = -2;
constexpr std::int64_t kNoExpiry = -1;

/// Rounds to the nearest second.
std::int64_t seconds_of(std::int64_t milliseconds) {
  return (milliseconds + 500) / 1000;
}

}  // namespace

void StoreCommands::expire(Request& request) {
  Conditions conditions;
  if (const std::string error = read_conditions(request.args.subspan(3), conditions);
      !error.empty()) {
    request.reply.error(error);
    return;
  }
  const ExpiryForm form{.is_in_seconds = !request.command.has(redis::Trait::Milliseconds),
                        .is_relative = request.command.id == redis::Id::Expire ||
                                       request.command.id == redis::Id::Pexpire};
  const Expiry expiry = read_expiry(request.args[2], form, true, request.now_ms);
  if (expiry.error != ExpiryError::None) {
    write_error(request, expiry.error);
    return;
  }
  const base::Instant wanted = instant_of(expiry.at_ms, request.offset);
  bool is_set = false;
  const bool is_done = edit(request, request.args[1], [&](ItemCopy& copy, EditOptions& stored) {
    is_set = copy.is_found && do_hold(conditions, copy.exptime, wanted);
    if (!is_set) {
      return Edit::Keep;
    }
    if (expiry.at_ms <= request.now_ms) {
      return Edit::Remove;
    }
    stored.exptime = wanted;
    return Edit::SetExptime;
  });
  if (is_done) {
    request.reply.integer(is_set ? 1 : 0);
  }
}

void StoreCommands::time_to_live(Request& request) {
  const Look look = look_at(request, request.args[1], Access::DoesNot);
  if (!look.is_found || look.exptime == base::kNever) {
    request.reply.integer(look.is_found ? kNoExpiry : kNoKey);
    return;
  }
  const std::int64_t left_ms =
      std::max<std::int64_t>(milliseconds_of(look.exptime, request.offset) - request.now_ms, 0);
  request.reply.integer(request.command.has(redis::Trait::Milliseconds) ? left_ms
                                                                        : seconds_of(left_ms));
}

void StoreCommands::expire_time(Request& request) {
  const Look look = look_at(request, request.args[1], Access::DoesNot);
  if (!look.is_found || look.exptime == base::kNever) {
    request.reply.integer(look.is_found ? kNoExpiry : kNoKey);
    return;
  }
  const std::int64_t at_ms = milliseconds_of(look.exptime, request.offset);
  request.reply.integer(request.command.has(redis::Trait::Milliseconds) ? at_ms
                                                                        : seconds_of(at_ms));
}

void StoreCommands::persist(Request& request) {
  bool is_set = false;
  const bool is_done = edit(request, request.args[1], [&](ItemCopy& copy, EditOptions& stored) {
    is_set = copy.is_found && copy.exptime != base::kNever;
    stored.exptime = base::kNever;
    return is_set ? Edit::SetExptime : Edit::Keep;
  });
  if (is_done) {
    request.reply.integer(is_set ? 1 : 0);
  }
}

}  // namespace kvferry::local
