// NearCopies stores the entries of one memcached or Redis near cache, in a store from NearStores.
// A near cache keeps recent replies of backends in the proxy's memory.
//
//   Absent --look_up()--> Reserved --fill()--> Cached --expires--> Reserved
//      ^                      |                  |
//      +------ forget() ------+------------------+
//
// A lookup that finds no fresh entry returns a token, and only a fill with that token stores a
// value. forget() invalidates all tokens of the key. So a reply that was in flight during a write
// is not cached, whichever worker made the write, because the store decides under its lock.
//
// An entry is fresh for `ttl` from the moment at which its read was sent.
//
// Lifetime: The value in a Found is valid until the next look_up().
// Threads:  Each worker has its own object, and all of them share the entries.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "core/base/clock.h"
#include "proxy/route/near_flash.h"
#include "store/cache/item_ref.h"
#include "store/local/near_stores.h"
#include "store/local/store_target.h"

namespace kvferry::route {

/// A reply that takes longer than this is not cached.
inline constexpr std::uint32_t kReservationSeconds = 10;
/// Buffers that have grown beyond this are freed after use.
inline constexpr std::size_t kNearBufferBytesKept = std::size_t{64} * 1024;

struct NearOptions {
  base::Millis ttl{0};              // The maximum age of a served entry.
  std::size_t value_bytes_max = 0;  // Larger values are not cached.
};

/// A cached item. Some reads do not return the client flags or the CAS value.
struct NearItem {
  std::string_view value;
  std::optional<std::uint32_t> client_flags{};
  std::optional<std::uint64_t> cas{};  // The backend's.
};

class NearCopies {
 public:
  using Token = std::uint64_t;
  /// A fill with this token stores nothing.
  static constexpr Token kNoToken = 0;

  struct Found {
    std::optional<NearItem> item{};  // Empty if there is no fresh entry.
    Token token = kNoToken;
    bool is_on_flash = false;  // The entry is being read from flash; see NearFlash::wait().
  };

  /// `clock` provides the store's time, and must outlive this object.
  NearCopies(local::NearStore store, const local::StoreTarget& clock, const NearOptions& options);

  /// Returns whether `key` can be cached. Scripts can make requests with any key.
  static bool can_keep(std::string_view key) noexcept { return base::is_short_name(key); }
  std::size_t value_bytes_max() const noexcept { return options_.value_bytes_max; }

  /// Returns the entry if it is fresh at `now`. If there is no entry, this reserves the key.
  Found look_up(std::string_view key, base::SteadyTime now);
  /// Stores `item`, which was read at `read_at`, unless the key was forgotten or filled meanwhile.
  void fill(std::string_view key, Token token, const NearItem& item, base::SteadyTime read_at);
  /// Releases a reservation whose read returned nothing to cache.
  void give_up(std::string_view key, Token token);
  /// Removes the entry of `key`, and keeps earlier reads from filling it.
  void forget(std::string_view key);
  /// Does the same for all keys.
  void forget_all() { store_->flush(base::kNever, clock_.now()); }
  /// Returns null without a flash tier.
  NearFlash* flash() noexcept { return flash_.get(); }

 private:
  struct Visit;

  local::NearStore store_;
  const local::StoreTarget& clock_;
  NearOptions options_;
  std::unique_ptr<NearFlash> flash_;
  std::string found_;    // What look_up() found.
  std::string rest_;     // Used within look_up() only.
  std::string written_;  // Used within fill() only.
};

}  // namespace kvferry::route
