// Makes the INFO of a ring with convergence describe what its clients see.
//
// The node's store knows the data, but its clients are the node's own connections, and its commands
// and keys include those for versions. So the node supplies its role, and the figures on clients
// and commands.
//
// Threads: pure functions, apart from the counters.
#pragma once

#include <string>
#include <string_view>

#include "core/protocol/redis_commands/command.h"
#include "proxy/front/resp_options.h"
#include "proxy/front/resp_stats.h"

namespace kvferry::front {

/// `store` and `own` answer the same INFO. RespOptions::store_db_base must be set. `port` is the
/// one that the client has connected to.
std::string merge_ring_info(std::string_view store, std::string_view own,
                            const RespOptions& options, std::string_view port);

/// Counts the hits and misses in the whole `reply`, if `command` is GET, HGET or a similar command.
void count_lookups(redis::CommandId command, std::string_view reply, RespStats& stats);

}  // namespace kvferry::front
