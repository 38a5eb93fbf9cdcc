// KeyShare selects the keys that a mirror gets.
//
// Threads: This is a plain value.
#pragma once

#include <cstdint>
#include <string_view>

#include "proxy/route/route_spec.h"

namespace kvferry::route {

struct KeyShare {
  static constexpr std::uint32_t kAllKeysPercent = 100;

  std::uint32_t percent = kAllKeysPercent;
  KeySample sample{};

  bool is_whole() const noexcept {
    return percent >= kAllKeysPercent && sample.keys.empty() && sample.from <= 0 && sample.to >= 1;
  }
  bool covers(std::string_view key) const noexcept;
};

}  // namespace kvferry::route
