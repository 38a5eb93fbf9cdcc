// Classifies memcached requests as reads and writes, for retries, routes and replication.
//
// Source:    memcached protocol.txt.
// Threads:   pure functions.
#pragma once

#include <string_view>

#include "core/base/effect.h"
#include "core/protocol/memcache/command.h"
#include "core/protocol/memcache/request.h"

namespace kvferry::memcache {

/// Returns the effect of a `command` whose bytes begin with `line`; only the first line is read.
/// Changing an item's exptime or its lease marks counts as a write.
base::Effect effect_of(Command command, std::string_view line) noexcept;

inline base::Effect effect_of(const Request& request) noexcept {
  return effect_of(request.command, request.line);
}

}  // namespace kvferry::memcache
