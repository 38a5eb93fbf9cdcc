// Answers memcached's `stats` on a ring node with the figures of its memcached servers, which alone
// know how many items they hold and evict.
//
// Threads: one worker.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "core/call/call.h"
#include "proxy/front/service.h"
#include "proxy/pool/memcache/pool.h"

namespace kvferry::runtime {

/// Whether the servers of `store` contribute to `stats <words>`. The lists of items, slabs and
/// settings cannot be added up, so they need a store of one server.
bool has_server_stats(const pool::Pool& store, std::string_view words);

/// Asks every server of `store`, and passes merge_server_stats() of their replies to `done`.
void ask_for_server_stats(const pool::Pool& store, call::CallPool& calls,
                          const call::Origin& origin, std::string_view words, std::string own,
                          front::LocalCommands::OnStats done);

/// Returns the reply to `stats <words>`, given the node's `own` reply and those of its servers.
/// The plain list keeps the node's figures for the process and its clients, and gains the servers'
/// sums for the rest. If a server has failed, it gets `servers_missing` instead of too low sums.
std::string merge_server_stats(std::string_view words, std::string_view own,
                               std::span<const std::string> replies);

}  // namespace kvferry::runtime
