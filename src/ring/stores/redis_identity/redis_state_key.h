// RedisStateKey: writes the key `kvf:state`, and remembers what the server must hold in it.
//
// The key holds the node's saved state and the server's identity, which is its run_id and its
// number of flushes. It is always written by a script that starts with a deletion, which a full
// server accepts. A state that a read-only server refuses is saved once that takes writes again.
//
// Lifetime: `link` must outlive this object.
// Threads:  that of the engine.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "ring/stores/redis/redis_link.h"
#include "ring/stores/saved_state.h"

namespace kvferry::convergence {

inline constexpr std::string_view kStateKey = "kvf:state";

class RedisStateKey {
 public:
  explicit RedisStateKey(RedisLink& link) : link_(link) {}

  /// Starts from the identity that an opening has `found`, while the key holds `value`.
  void on_opened(const RedisState& found, std::string value);
  /// Takes a counter of flushes that shows no new one, but may have been reset.
  void follow_flushes(std::uint64_t flushes) noexcept { latest_.flushes = flushes; }
  /// Saves the last state that the server refused while it was read-only, if there is one.
  void save_refused_state();

  /// Writes `state` to the key. `done` runs after this call has returned, as in the next two.
  void save(std::string_view state, Store::Done<StoreOutcome> done);
  /// Reports whether the server would refuse wipe(), and changes nothing.
  void check_wipe(Store::Done<FlushRefusals> done);
  /// Removes all data and records, and then saves `state`.
  void wipe(std::string_view state, Store::Done<StoreOutcome> done);
  /// Works like Store::clear(), and counts the flush as the ring's own.
  void clear(std::uint32_t database, std::string_view stamps, Store::Done<StoreOutcome> done);
  /// Returns the call of kStateScript with that mode.
  std::string command(std::string_view mode, std::string_view value,
                      std::span<const std::string> more = {}) const;

  /// These two give the identity for which the records are valid, once all commands sent so far
  /// have run. The run_id is empty while only the key can tell.
  const std::string& run_id() const noexcept { return latest_.run_id; }
  std::uint64_t flushes() const noexcept { return latest_.flushes; }
  const std::string& confirmed_value() const noexcept { return confirmed_value_; }

 private:
  void store(std::string_view mode, Store::Done<StoreOutcome> done,
             std::span<const std::string> more = {});
  void take(std::string_view state);

  RedisLink& link_;
  RedisState latest_;  // The key's content, once all commands sent so far have run.
  std::string confirmed_value_;
  std::optional<std::string> refused_state_;
};

}  // namespace kvferry::convergence
