// SlowLog records the slow Redis and memcached requests of all workers.
//
// When a backend stalls or pipelines are deep, every request is slow. The log therefore stores a
// forwarded request as its raw bytes in a ring, and formats it only when latest() is called.
//
// Source:    redis-server 7.0, for SLOWLOG and the limits on the arguments that it shows.
// Threads:   Any thread may use it. The threshold is atomic; adding and reading take a lock.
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

#include "core/base/clock.h"
#include "core/call/call.h"
#include "core/protocol/memcache/command.h"
#include "proxy/front/peer.h"
#include "proxy/front/reach.h"

namespace kvferry::front {

inline constexpr std::int64_t kSlowLogMicrosDefault = 10'000;
inline constexpr std::size_t kSlowLogLengthDefault = 1024;
/// The most that CONFIG SET slowlog-max-len may ask for.
inline constexpr std::size_t kSlowLogLengthMax = 100'000;
/// The log shows this many arguments of a request, and this many bytes of each.
inline constexpr std::size_t kSlowArgsMax = 32;
inline constexpr std::size_t kSlowArgBytesMax = 128;

struct SlowRequest {
  std::uint64_t id = 0;   // Assigned by the log.
  std::int64_t time = 0;  // When it was answered, in seconds since 1970.
  base::Micros taken{0};  // From parsing to the reply.
  base::Millis at_server{
      0};  // The part of `taken` since it was queued for a backend; 0 without a backend.
  std::vector<std::string> words;
  std::string address;
  std::string client_name;
  bool is_memcached = false;
  std::string pool{};     // Assigned by the log, from a SlowDestination.
  std::string backend{};  // Assigned by the log, from a SlowDestination.
};

/// Where a slow request was sent.
struct SlowDestination {
  std::string_view pool{};     // The pool or route behind the client's listener.
  std::string_view backend{};  // Empty unless the request went to a single backend.
};

/// The source of a SlowRequest's `words` and `address`, before they are formatted.
struct RawSlowRequest {
  call::MessagePrefix message_prefix;
  PeerAddress peer;
  bool is_transaction = false;  // `message_prefix` holds the transaction's first command.
  /// Set for a memcached request, whose `message_prefix` is its line, or empty if keys are not
  /// exposed.
  memcache::Command memcached_command = memcache::Command::Unknown;
  std::uint64_t pool_id = 0;  // Set for a memcached request; see Service::set_pool_name().
};

/// Returns the arguments of a request as the log shows them, without secrets. The request has
/// `count` arguments, of which `args` are available. The last of these lacks `missing_bytes`.
std::vector<std::string> slow_words(std::span<const std::string_view> args, std::size_t count,
                                    std::uint64_t missing_bytes = 0);
/// Does the same for the encoded start of a request, which may be truncated anywhere.
std::vector<std::string> words_of_prefix(std::string_view bytes);

class SlowLog {
 public:
  static constexpr base::Nanos kNever{std::numeric_limits<std::int64_t>::max()};

  bool is_on() const noexcept { return threshold() != kNever; }
  /// Requests that take at least this long are logged.
  base::Nanos threshold() const noexcept {
    return base::Nanos(threshold_ns_.load(std::memory_order_relaxed));
  }
  /// 0 logs every request, and a negative value disables the log.
  void set_threshold_us(std::int64_t micros) noexcept;
  std::int64_t threshold_us() const noexcept;
  /// The oldest entries are dropped beyond this length.
  void set_length_max(std::size_t length);
  std::size_t length_max() const;

  /// With `raw`, the `words` and `address` of `request` are ignored.
  void add(SlowRequest request, const std::optional<RawSlowRequest>& raw = std::nullopt,
           SlowDestination destination = {});
  /// Returns up to `count` entries, newest first. With `pool_id`, only the memcached requests of
  /// that pool are returned.
  std::vector<SlowRequest> latest(std::size_t count,
                                  std::optional<std::uint64_t> pool_id = std::nullopt) const;
  /// Returns up to `count` entries of the pools within `reach`, newest first.
  std::vector<SlowRequest> latest(std::size_t count, const Reach& reach) const;
  std::size_t length() const;
  /// Returns the number of entries ever added.
  std::uint64_t total() const;
  void clear();

 private:
  struct Entry {
    SlowRequest request;
    std::optional<RawSlowRequest> raw;
    // These keep their capacity when the entry is reused, so a full log does not allocate for them.
    std::string pool;
    std::string backend;
  };

  std::atomic<std::int64_t> threshold_ns_{kSlowLogMicrosDefault * 1000};
  mutable std::mutex mutex_;
  std::vector<Entry> entries_;  // A ring, once it has grown to length_max_.
  std::size_t oldest_ = 0;      // The index of the oldest entry.
  std::size_t length_max_ = kSlowLogLengthDefault;
  std::uint64_t next_id_ = 0;
};

}  // namespace kvferry::front
