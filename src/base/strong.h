// Strong<Tag, T> wraps a number in a distinct type, so that ids, indexes and counts of different
// kinds cannot be mixed up.
#pragma once

#include <compare>

namespace kvferry::base {

template <typename Tag, typename T>
class Strong {
 public:
  constexpr Strong() = default;
  constexpr explicit Strong(T value) noexcept : value_(value) {}
  constexpr T get() const noexcept { return value_; }
  friend constexpr auto operator<=>(const Strong&, const Strong&) = default;

 private:
  T value_{};
};

}  // namespace kvferry::base
