// ScriptCache keeps the bodies of the Lua scripts that clients have sent, by SHA1. A store runs
// them from it, and a pool or a ring loads them into a server that lacks them.
//
// When the cache is full, it evicts the least recently used scripts. Its memory does not count
// towards the budget for requests.
//
// Threads: any. The methods take a lock, so their users avoid calling them for every request.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>

namespace kvferry::redis {

/// The SHA1 of a script.
class ScriptDigest {
 public:
  static ScriptDigest of(std::string_view body) noexcept;
  /// Parses 40 hex digits in either case, and returns nothing for any other text.
  static std::optional<ScriptDigest> parse(std::string_view text) noexcept;
  /// Returns 40 lower-case hex digits.
  std::string text() const;

  friend bool operator==(const ScriptDigest&, const ScriptDigest&) = default;
  struct Hash {
    std::size_t operator()(const ScriptDigest& digest) const noexcept {
      std::size_t hash = 0;
      std::memcpy(&hash, digest.bytes_.data(), sizeof(hash));
      return hash;
    }
  };

 private:
  std::array<std::uint8_t, 20> bytes_{};
};

class ScriptCache {
 public:
  static constexpr std::uint64_t kBytesMaxDefault = std::uint64_t{16} << 20;

  explicit ScriptCache(std::uint64_t bytes_max = kBytesMaxDefault) noexcept
      : bytes_max_(bytes_max) {}
  ScriptCache(const ScriptCache&) = delete;
  ScriptCache& operator=(const ScriptCache&) = delete;

  /// Sets the limit, and evicts scripts at once to meet it.
  void set_limit(std::uint64_t bytes_max);
  /// Keeps `body`, unless it alone is above the limit.
  void put(const ScriptDigest& digest, std::string_view body);
  /// Returns the body, which stays valid after an eviction, or null.
  std::shared_ptr<const std::string> find(const ScriptDigest& digest);
  void clear();

  std::uint64_t bytes() const;
  /// Changes whenever a script is removed, so a caller can tell that it must put() again.
  std::uint64_t losses() const noexcept { return losses_.load(std::memory_order_relaxed); }
  /// Counts the calls of clear(), which accompany SCRIPT FLUSH.
  std::uint64_t clears() const noexcept { return clears_.load(std::memory_order_relaxed); }

 private:
  struct Entry {
    ScriptDigest digest;
    std::shared_ptr<const std::string> body;
  };
  /// The memory overhead of an entry.
  static constexpr std::uint64_t kEntryBytes = 128;

  void shrink();

  mutable std::mutex mutex_;
  std::list<Entry> entries_;  // Most recently used first.
  std::unordered_map<ScriptDigest, std::list<Entry>::iterator, ScriptDigest::Hash> places_;
  std::uint64_t bytes_max_;
  std::uint64_t bytes_ = 0;
  std::atomic<std::uint64_t> losses_{0};
  std::atomic<std::uint64_t> clears_{0};
};

}  // namespace kvferry::redis
