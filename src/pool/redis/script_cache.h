// ScriptCache: the bodies of Lua scripts that clients of a pool have sent, by their SHA1, so that a
// server that has not got one can be given it.
//
// Scripts that nobody has asked for the longest go when it is full. Its memory is its own, beside
// that of requests.
// Threads:   any; a lock, and therefore not for the path of every request: RedisScripts remembers
// what it need not ask again.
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

namespace kvferry::pool {

/// The SHA1 of a script.
class ScriptDigest {
 public:
  static ScriptDigest of(std::string_view body) noexcept;
  /// Reads 40 hex letters of either case; nothing when `text` is something else.
  static std::optional<ScriptDigest> parse(std::string_view text) noexcept;
  /// 40 small hex letters.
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

  /// Scripts above the limit go at once.
  void set_limit(std::uint64_t bytes_max);
  /// Keeps `body`, unless it alone is above the limit.
  void put(const ScriptDigest& digest, std::string_view body);
  /// The body, which stays valid when it goes from here; null when there is none.
  std::shared_ptr<const std::string> find(const ScriptDigest& digest);
  void clear();

  std::uint64_t bytes() const;
  /// Another number whenever something has gone: who remembers having put a script in looks again.
  std::uint64_t losses() const noexcept { return losses_.load(std::memory_order_relaxed); }
  /// How often clear() was called: servers were told to forget their scripts then.
  std::uint64_t clears() const noexcept { return clears_.load(std::memory_order_relaxed); }

 private:
  struct Entry {
    ScriptDigest digest;
    std::shared_ptr<const std::string> body;
  };
  /// What an entry takes besides its body.
  static constexpr std::uint64_t kEntryBytes = 128;

  void shrink();

  mutable std::mutex mutex_;
  std::list<Entry> entries_;  // The one that was asked for last comes first.
  std::unordered_map<ScriptDigest, std::list<Entry>::iterator, ScriptDigest::Hash> places_;
  std::uint64_t bytes_max_;
  std::uint64_t bytes_ = 0;
  std::atomic<std::uint64_t> losses_{0};
  std::atomic<std::uint64_t> clears_{0};
};

}  // namespace kvferry::pool
