// PrefixStats: counts commands by key prefix, for `stats detail`.
//
// It is off by default. While it is on, each command takes a lock, as in memcached.
//
// Source:  memcached protocol.txt, "stats detail".
// Threads: Any.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <string_view>

namespace kvferry::local {

/// Commands with further prefixes are not counted.
inline constexpr std::size_t kPrefixesMax = 10000;

class PrefixStats {
 public:
  PrefixStats(char delimiter, bool is_on) noexcept : delimiter_(delimiter), is_on_(is_on) {}

  bool is_on() const noexcept { return is_on_.load(std::memory_order_relaxed); }
  void turn(bool is_on) noexcept { is_on_.store(is_on, std::memory_order_relaxed); }

  /// These count even while it is off, so check is_on() first. They ignore keys without a
  /// delimiter.
  void count_get(std::string_view key, bool is_hit);
  void count_set(std::string_view key);
  void count_delete(std::string_view key);
  void reset();
  /// Appends "PREFIX name get N hit N set N del N" lines.
  void dump(std::string& out);

 private:
  struct Counts {
    std::uint64_t gets = 0;
    std::uint64_t hits = 0;
    std::uint64_t sets = 0;
    std::uint64_t deletes = 0;
  };
  /// Returns null for a key without a delimiter, or if there are too many prefixes.
  Counts* find(std::string_view key);

  const char delimiter_;
  std::atomic<bool> is_on_;
  std::mutex mutex_;
  std::map<std::string, Counts, std::less<>> counts_;
};

}  // namespace kvferry::local
