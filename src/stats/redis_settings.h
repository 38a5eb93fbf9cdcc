// The settings that CONFIG GET of Redis tells, and those that CONFIG SET changes until the next
// reload.
//
// Source:    redis-server 7.0: names, values and errors. monitor-rate is our own.
// Threads:   any: what is changed may be changed by any thread.
#pragma once

#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "base/log.h"
#include "front/redis/console.h"
#include "front/resp_options.h"
#include "front/service.h"
#include "store/store.h"

namespace kvferry::stats {

using RedisSettings = std::vector<std::pair<std::string, std::string>>;

/// What settings are read from and written to.
struct SettingsPlace {
  front::Console& console;
  front::ClientLimit& clients;
  std::size_t clients_max;  // More than so many cannot be served.
  store::Store& store;
  base::Log& log;
  const front::RespOptions& asker;  // Of the listener whose client asks.
};

/// Returns kvferry's own settings, sorted by their lower-case names. Those of
/// front::kServerSettings are among them only if the embedded store serves the listener.
RedisSettings redis_settings(const SettingsPlace& place);
/// Takes all of `changes` over, whose names are in small letters, or none. Gives the error.
std::string change_redis_settings(const SettingsPlace& place, const RedisSettings& changes);

}  // namespace kvferry::stats
