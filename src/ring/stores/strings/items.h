// Items: a store of strings with its version records, as the work of a range's log sees it.
//
// Threads: one at a time.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string_view>

#include "ring/model/batch.h"
#include "ring/model/store.h"
#include "ring/stores/table/dialect.h"
#include "ring/stores/table/version_table.h"

namespace kvferry::convergence {

/// Items::prefetch() receives at most this many keys.
inline constexpr std::size_t kLookaheadKeys = 32;

/// The note of an effect that must become visible together with its neighbours.
inline constexpr std::string_view kJoinedNote = "+";

/// A well-formed command, as a store receives it.
struct StoreCommand {
  std::string_view text{};
  std::span<const std::string_view> words{};  // Only in Redis's protocol.
  std::uint32_t database = 0;
};

/// All keys must satisfy Dialect::can_store(), except those for prefetch().
class Items {
 public:
  /// Returns the reply, which is valid until the next run().
  virtual std::string_view run(const StoreCommand& command) = 0;
  /// The value is valid until the next call of any function. A store that knows expiry times only
  /// roughly reports `expected` if that is close.
  virtual Probed probe(std::string_view key, bool with_value, Expiry expected) = 0;
  virtual std::optional<TableEntry> find_record(std::string_view key) = 0;
  /// Returns the record that `entry` replaces.
  virtual std::optional<TableEntry> swap_record(std::string_view key, const TableEntry& entry) = 0;
  /// Precedes the calls for each effect. `overwritten` is its key if the effect does not depend on
  /// the old value, and otherwise null. Of swap_record()'s result, only the presence is then used.
  virtual void begin_effect(const EffectKey* /*overwritten*/) {}
  /// Loads what the next calls need into the CPU cache.
  virtual void prefetch(std::span<const std::string_view> /*keys*/, bool /*with_records*/) {}
  /// With true, other threads see no further change until the call with false.
  virtual void set_isolated(bool /*is_isolated*/) {}

 protected:
  ~Items() = default;
};

}  // namespace kvferry::convergence
