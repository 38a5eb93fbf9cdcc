// Random: a small, fast generator for sampling decisions and trace ids. It is not cryptographic.
//
// Source:  SplitMix64 (Steele, Lea and Flood, 2014).
// Threads: one.
#pragma once

#include <cstdint>

namespace kvferry::observe {

class Random {
 public:
  explicit Random(std::uint64_t seed) noexcept : state_(seed) {}

  std::uint64_t next() noexcept {
    state_ += 0x9e37'79b9'7f4a'7c15;
    std::uint64_t bits = state_;
    bits = (bits ^ (bits >> 30)) * 0xbf58'476d'1ce4'e5b9;
    bits = (bits ^ (bits >> 27)) * 0x94d0'49bb'1331'11eb;
    return bits ^ (bits >> 31);
  }
  /// Returns a number that is at least 0 and less than 1.
  double next_fraction() noexcept { return static_cast<double>(next() >> 11) * 0x1p-53; }

 private:
  std::uint64_t state_;
};

}  // namespace kvferry::observe
