// These functions compare the keys that a resize will move with what its servers can take. Each
// returns one line for each obstacle that it finds, which says what to do.
//
// Threads: The functions are pure.
#pragma once

#include <string>

#include "proxy/route/tiers/move_control.h"
#include "server/cli/resize/server_survey.h"

namespace kvferry::cli {

/// A server may get all its new keys before it gives up any, so only its present room counts.
std::string find_lack_of_room(const route::KeyCounts& counts, const ServerSurvey& survey);
std::string find_oversized_keys(const route::KeyCounts& counts, const ServerSurvey& survey);

enum class MoveDirection : bool { Forward, Back };
std::string find_unreadable_dumps(const route::KeyCounts& counts, const ServerSurvey& survey,
                                  MoveDirection direction);

}  // namespace kvferry::cli
