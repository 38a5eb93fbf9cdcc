#include "core/protocol/redis_commands/effect.h"

#include <algorithm>
#include <cstddef>
#include <cstdlib>
#include <iterator>
#include <span>
#include <string_view>

#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_traits.h"
#include "core/protocol/redis_commands/key_places.h"
#include "core/protocol/redis_commands/key_spec.h"
#include "core/protocol/redis_commands/packed_word.h"
#include "core/protocol/redis_commands/set_options.h"

namespace kvferry::redis {
namespace {

using Args = std::span<const std::string_view>;

struct KnownOption {
  std::string_view name;
  std::size_t value_count = 0;
};

/// The options with which SORT and GEORADIUS only read.
constexpr KnownOption kReadingSortOptions[] = {{"BY", 1}, {"LIMIT", 2}, {"GET", 1},
                                               {"ASC"},   {"DESC"},     {"ALPHA"}};
constexpr KnownOption kReadingGeoOptions[] = {
    {"WITHCOORD"}, {"WITHDIST"}, {"WITHHASH"}, {"COUNT", 1}, {"ANY"}, {"ASC"}, {"DESC"}};

/// Returns the number of mandatory arguments, including the name. Options follow them.
std::size_t mandatory_count(const Command& command) {
  return static_cast<std::size_t>(std::abs(command.arity));
}

bool has_only_options(const Request& request, std::span<const KnownOption> known) {
  const Args args = request.args;
  for (std::size_t at = mandatory_count(request.command); at < args.size(); ++at) {
    const auto found = std::ranges::find_if(known, [word = args[at]](const KnownOption& option) {
      return equal_letters(word, option.name);
    });
    if (found == known.end()) {
      return false;
    }
    at += found->value_count;
  }
  return true;
}

/// Whether every `step`-th argument from `first` on starts like a number, and so is not an option.
bool has_numbers(Args args, std::size_t first, std::size_t step) {
  for (std::size_t at = first; at < args.size(); at += step) {
    if (args[at].find_first_of("0123456789+-.") != 0 && !equal_letters(args[at], "inf")) {
      return false;
    }
  }
  return true;
}

/// Whether a request of an idempotent command has a form that is known to be idempotent. Any other
/// option may be a condition on the stored value, so a second run would see the first one's result.
bool is_idempotent_form(const Request& request) {
  if (!request.is_complete()) {
    return false;
  }
  const Command& command = request.command;
  if (command.key_rule == KeyRule::Set) {
    const SetOptions options = set_options_of(request.args);
    return !options.is_malformed && !options.reads_key();
  }
  if (command.id == Id::Zadd) {
    return has_numbers(request.args, 2, 2);
  }
  if (command.id == Id::Geoadd) {
    return has_numbers(request.args, 2, 3);
  }
  if (command.id == Id::Xack || command.id == Id::Xdel) {
    return has_numbers(request.args, mandatory_count(command) - 1, 1);
  }
  return request.args.size() <= mandatory_count(command) || command.has(Trait::NoOptions);
}

/// Whether `request` is a read although its command has the write flag, like SORT without STORE.
bool is_reading_form(const Request& request) {
  const KeyRule rule = request.command.key_rule;
  const bool has_such_form =
      rule == KeyRule::Sort || rule == KeyRule::GeoStore || rule == KeyRule::Bitfield;
  if (!has_such_form || !request.is_complete()) [[likely]] {
    return false;
  }
  if (rule == KeyRule::Bitfield) {
    return !is_written(sole_key_access(request.command, request.args, request.arg_count));
  }
  return rule == KeyRule::Sort ? has_only_options(request, kReadingSortOptions)
                               : has_only_options(request, kReadingGeoOptions);
}

}  // namespace

base::Effect effect_of(const Request& request) {
  if (is_always_read(request.command) || is_reading_form(request)) {
    return base::Effect::Read;
  }
  return request.command.retry == Retry::Idempotent && is_idempotent_form(request)
             ? base::Effect::IdempotentWrite
             : base::Effect::Write;
}

bool reads_old_value(const Request& request) {
  if (request.command.key_rule != KeyRule::Set) {
    return !request.command.has(Trait::IgnoresOldValue);
  }
  return set_options_of(request.args).returns_old;
}

bool changes_data(const Request& request) {
  return may_change_data(request.command) && !is_reading_form(request);
}

}  // namespace kvferry::redis
