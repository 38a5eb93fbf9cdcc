#include "store/local/redis/expiry.h"

#include <limits>

#include "core/protocol/resp/integer.h"

namespace kvferry::local {

namespace {

constexpr std::int64_t kTimeMax = std::numeric_limits<std::int64_t>::max();
constexpr std::int64_t kTimeMin = std::numeric_limits<std::int64_t>::min();
constexpr std::int64_t kPerSecond = 1000;

}  // namespace

Expiry read_expiry(std::string_view text, ExpiryForm form, bool is_past_good, std::int64_t now_ms) {
  std::int64_t number = 0;
  if (!resp::read_integer(text, number)) {
    return {.error = ExpiryError::NoInteger};
  }
  const Expiry out_of_range{.error = ExpiryError::OutOfRange};
  if (!is_past_good && number <= 0) {
    return out_of_range;
  }
  if (form.is_in_seconds) {
    if (number > kTimeMax / kPerSecond || number < kTimeMin / kPerSecond) {
      return out_of_range;
    }
    number *= kPerSecond;
  }
  if (form.is_relative) {
    if (number > kTimeMax - now_ms) {
      return out_of_range;
    }
    number += now_ms;
  }
  return {.at_ms = number};
}

}  // namespace kvferry::local
