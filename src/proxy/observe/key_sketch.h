// KeySketch: finds the most frequent keys of a stream in fixed memory.
//
// A new key replaces the entry with the lowest count and inherits that count as its possible error.
// Any key with more than 1/kSketchKeysMax of the samples is therefore in the sketch.
//
// Source:  Metwally, Agrawal and El Abbadi, "Efficient Computation of Frequent and Top-k Elements
//          in Data Streams" (the space-saving algorithm).
// Threads: one at a time.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace kvferry::observe {

inline constexpr std::size_t kSketchKeysMax = 256;

class KeySketch {
 public:
  struct Count {
    std::uint64_t hash = 0;
    std::string_view name{};    // Valid until the sketch changes.
    std::uint64_t samples = 0;  // A lower bound: what the entry has inherited is left out.
  };

  /// Counts one sample of the key with this hash. `name` may be empty.
  void add(std::uint64_t hash, std::string_view name);
  /// Halves every count, so that old samples fade.
  void halve() noexcept;

  /// Returns the keys that have samples, in no particular order.
  std::vector<Count> counts() const;
  /// Returns the number of samples of all keys, including those that were replaced.
  std::uint64_t total() const noexcept { return total_; }

 private:
  struct Entry {
    std::uint64_t hash = 0;
    std::uint64_t inherited = 0;
    std::string name;
  };

  std::size_t find(std::uint64_t hash) const noexcept;
  std::size_t find_lowest() noexcept;

  std::array<char, kSketchKeysMax> tags_{};  // One byte of each hash, for a fast search.
  std::array<std::uint64_t, kSketchKeysMax> counts_{};
  std::array<Entry, kSketchKeysMax> entries_{};
  std::uint64_t total_ = 0;
  std::uint64_t floor_ = 0;  // No count is lower.
  std::size_t cursor_ = 0;   // Every count before this index is above floor_.
};

}  // namespace kvferry::observe
