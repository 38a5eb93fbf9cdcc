// SlowLog: the requests of both protocols that took long, over all workers.
//
// When a backend stalls or pipelines are deep, every request is slow. The log therefore stores a
// forwarded request as its raw bytes in a ring, and formats it only when latest() is called.
//
// Source:    redis-server 7.0: SLOWLOG; how many and how long arguments are shown.
// Threads:   any. is_on() and the threshold are one load each; a lock is taken for slow requests
// and
//            by those who look.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "call/call.h"
#include "front/peer.h"
#include "protocol/memcache/command.h"

namespace kvferry::front {

inline constexpr std::int64_t kSlowLogMicrosDefault = 10'000;
inline constexpr std::size_t kSlowLogLengthDefault = 1024;
/// The most that CONFIG SET slowlog-max-len may ask for.
inline constexpr std::size_t kSlowLogLengthMax = 100'000;
/// Arguments of a request that are shown, and bytes of each.
inline constexpr std::size_t kSlowArgsMax = 32;
inline constexpr std::size_t kSlowArgBytesMax = 128;

struct SlowRequest {
  std::uint64_t id = 0;   // Given by the log.
  std::int64_t time = 0;  // When it was answered, in seconds since 1970.
  base::Micros taken{0};  // From parsed to answered.
  base::Millis at_server{
      0};  // Of that, from queued at a server to answered; 0: no server, or less.
  std::vector<std::string> words;
  std::string address;
  std::string client_name;
  bool is_memcached = false;
};

/// The source of a SlowRequest's `words` and `address`, before they are formatted.
struct RawSlowRequest {
  call::Brief brief;
  PeerAddress peer;
  bool is_transaction = false;  // `brief` holds the transaction's first command.
  /// Set for a memcached request, whose `brief` is its line, or empty if keys are not exposed.
  memcache::Command memcached_command = memcache::Command::Unknown;
  std::uint64_t pool_id = 0;  // Set for a memcached request; see Service::set_pool_name().
};

/// The arguments of a request as the log shows them, without secrets. `count` is how many there
/// are, of which `args` are at hand; of the last one of these `missing_bytes` are not.
std::vector<std::string> slow_words(std::span<const std::string_view> args, std::size_t count,
                                    std::uint64_t missing_bytes = 0);
/// The same from the begin of a request's bytes, an array of bulk strings that is cut anywhere.
std::vector<std::string> words_of_brief(std::string_view bytes);

class SlowLog {
 public:
  static constexpr base::Nanos kNever{std::numeric_limits<std::int64_t>::max()};

  /// Whether any request may come into it.
  bool is_on() const noexcept { return threshold() != kNever; }
  /// Requests that took so long or longer are slow.
  base::Nanos threshold() const noexcept {
    return base::Nanos(threshold_ns_.load(std::memory_order_relaxed));
  }
  /// 0: all requests are slow; negative: none is.
  void set_threshold_us(std::int64_t micros) noexcept;
  std::int64_t threshold_us() const noexcept;
  /// The oldest ones go when there are more.
  void set_length_max(std::size_t length);
  std::size_t length_max() const;

  /// With `raw`, the `words` and `address` of `request` are ignored.
  void add(SlowRequest request, const std::optional<RawSlowRequest>& raw = std::nullopt);
  /// The latest `count`, the last one first.
  /// With `pool_id`, only the memcached requests of that pool are returned.
  std::vector<SlowRequest> latest(std::size_t count,
                                  std::optional<std::uint64_t> pool_id = std::nullopt) const;
  std::size_t length() const;
  /// How many there ever were.
  std::uint64_t total() const;
  void clear();

 private:
  struct Entry {
    SlowRequest request;
    std::optional<RawSlowRequest> raw;
  };

  std::atomic<std::int64_t> threshold_ns_{kSlowLogMicrosDefault * 1000};
  mutable std::mutex mutex_;
  std::vector<Entry> entries_;  // A ring, once it has grown to length_max_.
  std::size_t oldest_ = 0;      // The index of the oldest entry.
  std::size_t length_max_ = kSlowLogLengthDefault;
  std::uint64_t next_id_ = 0;
};

}  // namespace kvferry::front
