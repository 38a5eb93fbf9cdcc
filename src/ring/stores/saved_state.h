// The layers that the stores put around the node's state before they save it.
//
// Each layer is a format byte followed by its fields in the encoding of ring/model/codec.h.
//
// Threads: pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>

#include "ring/model/codec.h"

namespace kvferry::convergence {

inline constexpr std::uint8_t kSavedStateFormat = 1;

/// What a PoolStore saves on each of its servers.
struct PoolState {
  std::uint64_t placement = 0;  // A hash of the rules of placement and this server's part in them.
  std::uint64_t wipes = 0;      // Counts wipe(), to expose one that reached only some servers.
  std::uint64_t saves = 0;      // Counts save() and wipe(), to find the newest state.
  std::string state{};

  static auto fields(auto& self) {
    return std::tie(self.placement, self.wipes, self.saves, self.state);
  }
};

/// The value of the state key in a Redis server.
struct RedisState {
  std::string run_id{};
  std::uint64_t flushes = 0;  // The server's calls of FLUSHALL, FLUSHDB and SWAPDB.
  std::uint32_t data_db = 0;  // The database that the records describe.
  bool is_intact = false;     // Cleared by an opening that finds a loss, and set by save().
  std::string state{};

  static auto fields(auto& self) {
    return std::tie(self.run_id, self.flushes, self.data_db, self.is_intact, self.state);
  }
};

/// Returns the bytes to save for `layer`, which is a struct with fields(), such as those above.
template <typename Layer>
std::string wrap_state(const Layer& layer) {
  return static_cast<char>(kSavedStateFormat) + encode(layer);
}

/// Returns nothing if `bytes` is damaged or has another format.
template <typename Layer>
std::optional<Layer> unwrap_state(std::string_view bytes) {
  Layer layer;
  if (!bytes.starts_with(static_cast<char>(kSavedStateFormat)) || !decode(bytes.substr(1), layer)) {
    return std::nullopt;
  }
  return layer;
}

/// Whether a server's counter of flushes shows one since it was `before`. Resetting the statistics
/// sets the counter to 0, so any other decrease is a reset that a flush has followed.
constexpr bool shows_flush(std::uint64_t before, std::uint64_t now) noexcept {
  return now != before && now != 0;
}

}  // namespace kvferry::convergence
