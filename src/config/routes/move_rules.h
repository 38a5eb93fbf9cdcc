// The pools that a warm-up with `move: true` may name.
//
// The move deletes keys from the warm pool's servers, so nothing else may have keys there.
//
// Threads: a pure function.
#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "config/model.h"

namespace kvferry::config {

struct MoveObstacle {
  std::string reason;
  std::string hint;
};

/// Returns nothing if no move names `pool`, or if it suits the move. `references` counts the routes
/// and pools that name it.
std::optional<MoveObstacle> find_move_obstacle(const Model& model, const PoolConfig& pool,
                                               std::ptrdiff_t references);

}  // namespace kvferry::config
