// Tagged: an integer that cannot be mistaken for one with another tag.
//
//   using Term = Tagged<struct TermTag, std::uint32_t>;
//
// It converts to and from plain integers, so it can count, index and be written as a literal. But
// assigning, comparing, adding or subtracting two different tags does not compile.
//
// Threads: plain values.
#pragma once

#include <concepts>
#include <cstddef>
#include <functional>
#include <limits>
#include <tuple>

namespace kvferry::base {

template <typename Tag, std::unsigned_integral Integer>
struct Tagged {
  Integer value = 0;

  constexpr Tagged() noexcept = default;
  constexpr Tagged(Integer number) noexcept  // NOLINT(google-explicit-constructor)
      : value(number) {}
  constexpr operator Integer() const noexcept {  // NOLINT(google-explicit-constructor)
    return value;
  }

  constexpr Tagged& operator+=(Integer count) noexcept { return *this = value + count; }
  constexpr Tagged& operator-=(Integer count) noexcept { return *this = value - count; }
  constexpr Tagged& operator++() noexcept { return *this += 1; }
  constexpr Tagged& operator--() noexcept { return *this -= 1; }
  /// A number plus or minus a count keeps its tag. The distance between two has none.
  template <std::integral Count>
  constexpr Tagged operator+(Count count) const noexcept {
    return value + static_cast<Integer>(count);
  }
  template <std::integral Count>
  constexpr Tagged operator-(Count count) const noexcept {
    return value - static_cast<Integer>(count);
  }

  template <typename Other>
  static constexpr bool kIsForeign = !std::same_as<Other, Tag>;
  template <typename Other, typename Any>
    requires kIsForeign<Other>
  Tagged(Tagged<Other, Any>) = delete;
  template <typename Other, typename Any>
    requires kIsForeign<Other>
  bool operator==(Tagged<Other, Any>) const = delete;
  template <typename Other, typename Any>
    requires kIsForeign<Other>
  void operator<=>(Tagged<Other, Any>) const = delete;
  template <typename Other, typename Any>
    requires kIsForeign<Other>
  void operator+(Tagged<Other, Any>) const = delete;
  template <typename Other, typename Any>
    requires kIsForeign<Other>
  void operator-(Tagged<Other, Any>) const = delete;

  /// It is encoded as its integer.
  static auto fields(auto& self) { return std::tie(self.value); }
};

}  // namespace kvferry::base

template <typename Tag, typename Integer>
struct std::hash<kvferry::base::Tagged<Tag, Integer>> : std::hash<Integer> {};
/// Without this, max() would compile and return 0.
template <typename Tag, typename Integer>
struct std::numeric_limits<kvferry::base::Tagged<Tag, Integer>> : std::numeric_limits<Integer> {};
