#include "core/protocol/redis_commands/waiting.h"

#include <cerrno>
#include <cmath>
#include <cstdint>
#include <cstdlib>
#include <string>

#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/key_spec.h"
#include "core/protocol/resp/integer.h"
#include "core/protocol/resp/words.h"

namespace kvferry::redis {
namespace {

using Args = std::span<const std::string_view>;
using resp::is_word;

/// A longer timeout counts as infinite, because it could overflow a clock.
constexpr double kMillisMax = 1e15;

Waiting wait_for(double milliseconds) {
  if (!(milliseconds >= 0)) {
    return {.is_possible = true, .time_max = base::Millis(0)};
  }
  if (milliseconds == 0 || milliseconds > kMillisMax) {
    return {.is_possible = true};
  }
  return {.is_possible = true,
          .time_max = base::Millis(static_cast<std::int64_t>(std::ceil(milliseconds)))};
}

/// Parses a timeout in fractional seconds. It uses strtod(), because Redis uses strtold(), which
/// accepts more forms than std::from_chars().
Waiting read_seconds(std::string_view word) {
  const std::string text(word);
  char* end = nullptr;
  errno = 0;
  const double seconds = std::strtod(text.c_str(), &end);
  const bool is_number = !text.empty() && end == text.c_str() + text.size() && errno != EINVAL;
  return wait_for(is_number ? seconds * 1000 : -1);
}

Waiting read_millis(std::string_view word) {
  std::int64_t milliseconds = 0;
  return wait_for(resp::read_integer(word, milliseconds) ? static_cast<double>(milliseconds) : -1);
}

Waiting longer_of(const Waiting& one, const Waiting& other) {
  const bool is_other_longer = !other.time_max || (one.time_max && *other.time_max > *one.time_max);
  return !one.is_possible || is_other_longer ? other : one;
}

/// An unknown option may have any number of values, so every BLOCK among the `words` that follow it
/// may be the option. The longest time counts.
Waiting find_any_block(Args words, Waiting found) {
  for (std::size_t at = 0; at + 1 < words.size(); ++at) {
    if (is_word(words[at], "block")) {
      found = longer_of(found, read_millis(words[at + 1]));
    }
  }
  return found;
}

/// [GROUP g c] [COUNT n] [CLAIM ms] [BLOCK ms] [NOACK] STREAMS ..., in any order.
Waiting find_block(Args args) {
  Waiting found;
  for (std::size_t at = 1; at + 1 < args.size() && !is_word(args[at], "streams"); ++at) {
    if (is_word(args[at], "block")) {
      found = read_millis(args[++at]);
      found.time_index = at;
    } else if (is_word(args[at], "count") || is_word(args[at], "claim")) {
      at += 1;
    } else if (is_word(args[at], "group")) {
      at += 2;
    } else if (!is_word(args[at], "noack")) {
      return find_any_block(args.subspan(at + 1), found);
    }
  }
  return found;
}

}  // namespace

Waiting waiting_of(const Command& command, Args args) {
  if (command.key_rule == KeyRule::Streams) {
    return (command.flags & kBlocking) != 0 ? find_block(args) : Waiting{};
  }
  if (command.routing != Routing::Blocked) {
    return {};
  }
  if (command.id == Id::Unknown) {
    return {.is_possible = true};  // The position of its timeout is unknown.
  }
  if (command.key_specs.empty()) {  // WAIT and WAITAOF.
    return read_millis(args.back());
  }
  // BLMPOP and BZMPOP take the timeout as their first argument, and the others as their last.
  const bool is_first = command.key_specs.front().find == KeySpec::Find::KeyNum;
  const std::size_t index = is_first ? 1 : args.size() - 1;
  Waiting waiting = read_seconds(args[index]);
  waiting.time_index = index;
  return waiting;
}

std::string waiting_time_text(const Command& command, base::Millis time) {
  constexpr std::int64_t kPerSecond = 1000;
  if (command.key_rule == KeyRule::Streams) {
    return std::to_string(time.count());
  }
  // The added second pads the fraction to three digits.
  return std::to_string(time.count() / kPerSecond) + "." +
         std::to_string(kPerSecond + time.count() % kPerSecond).substr(1);
}

}  // namespace kvferry::redis
