#include "protocol/redis_commands/effect.h"

#include <algorithm>
#include <array>
#include <string_view>

#include "protocol/redis_commands/key_places.h"
#include "protocol/redis_commands/key_spec.h"
#include "protocol/redis_commands/packed_word.h"

namespace kvferry::redis {
namespace {

/// With these options, SET, ZADD and similar commands depend on the stored value, so a second run
/// would see the result of the first.
constexpr std::array<std::string_view, 4> kConditions = {"NX", "XX", "GET", "INCR"};

bool may_have_condition(const Request& request) {
  return !request.is_complete() || std::ranges::any_of(request.args, [](std::string_view word) {
    return std::ranges::any_of(
        kConditions, [word](std::string_view condition) { return equal_letters(word, condition); });
  });
}

/// Whether `request` is a read although its command has the write flag, like SORT without STORE.
bool is_reading_form(const Request& request) {
  const KeyRule rule = request.command.key_rule;
  const bool has_such_form =
      rule == KeyRule::Sort || rule == KeyRule::GeoStore || rule == KeyRule::Bitfield;
  if (!has_such_form || !request.is_complete()) [[likely]] {
    return false;
  }
  KeyPlaces keys;
  find_keys(request.command, request.args, keys);
  return std::ranges::none_of(keys.all(),
                              [](const KeyPlace& key) { return is_written(key.access); });
}

}  // namespace

base::Effect effect_of(const Request& request) {
  if (is_always_read(request.command) || is_reading_form(request)) {
    return base::Effect::Read;
  }
  return request.command.retry == Retry::Idempotent && !may_have_condition(request)
             ? base::Effect::IdempotentWrite
             : base::Effect::Write;
}

bool changes_data(const Request& request) {
  return may_change_data(request.command) && !is_reading_form(request);
}

}  // namespace kvferry::redis
