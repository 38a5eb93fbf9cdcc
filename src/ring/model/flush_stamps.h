// FlushStamps: the time of the last FLUSHDB of each database.
//
// A key counts as absent if its version is earlier than the stamp of its database. Only a flush
// that a log has committed gets a stamp, so two sets of stamps merge by taking the later of each.
//
// Threads: plain values.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "ring/model/key_name.h"
#include "ring/model/version.h"

namespace kvferry::convergence {

struct FlushStamp {
  std::uint32_t database = 0;
  std::uint64_t time = 0;  // As in Stamp.

  static auto fields(auto& self) { return std::tie(self.database, self.time); }
  friend bool operator==(const FlushStamp&, const FlushStamp&) = default;
};

/// A store keeps its stamps like the hard state of a log. The slots of logs are odd.
inline constexpr std::uint64_t kFlushStampsSlot = 2;
inline constexpr std::uint8_t kFlushStampsFormat = 1;

class FlushStamps {
 public:
  /// Returns nothing if the bytes are damaged or have another format.
  static std::optional<FlushStamps> parse(std::string_view bytes);
  /// The format byte, the stamps (codec.h), and hash_bytes() of both.
  std::string serialize() const;

  /// Takes `stamp` if it is later than that of its database, and returns whether it did.
  bool raise(const FlushStamp& stamp);

  /// Returns 0 for a database that was never flushed.
  std::uint64_t time_of(std::uint32_t database) const noexcept;
  /// Whether a flush has erased the write of the key `name` that has this stamp.
  bool covers(std::string_view name, const Stamp& stamp) const noexcept {
    return stamp.time < latest_ && !stamp.is_zero() && stamp.time < time_of(database_of(name));
  }
  std::uint64_t latest() const noexcept { return latest_; }
  /// It is 0 without stamps.
  std::uint64_t hash() const noexcept { return hash_; }
  /// They are in the order of their databases.
  std::span<const FlushStamp> all() const noexcept { return stamps_; }

  friend bool operator==(const FlushStamps&, const FlushStamps&) = default;

 private:
  std::uint64_t hash_ = 0;
  std::uint64_t latest_ = 0;
  std::vector<FlushStamp> stamps_;
};

}  // namespace kvferry::convergence
