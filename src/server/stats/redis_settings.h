// The settings that Redis's CONFIG GET returns, and that CONFIG SET changes until the next reload.
//
// Source:  Names, values and errors are those of redis-server 7.0, except for monitor-rate.
// Threads: Any thread may read and change the settings.
#pragma once

#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "core/base/log.h"
#include "proxy/front/redis/console.h"
#include "proxy/front/resp_options.h"
#include "proxy/front/service.h"
#include "store/cache/store.h"

namespace kvferry::stats {

using RedisSettings = std::vector<std::pair<std::string, std::string>>;

/// The objects that hold the settings.
struct SettingsPlace {
  front::Console& console;
  front::ClientLimit& clients;
  std::size_t clients_max;  // The most clients that the descriptor limit allows.
  store::Store& store;
  base::Log& log;
  const front::RespOptions& asker;  // The options of the client's listener.
};

/// Returns kvferry's own settings, sorted by their lower-case names. Those of
/// front::kServerSettings are among them only if the embedded store serves the listener.
RedisSettings redis_settings(const SettingsPlace& place);
/// Applies all of `changes` or none. Their names must be in lower case. Returns the error text,
/// which is empty after a success.
std::string change_redis_settings(const SettingsPlace& place, const RedisSettings& changes);

}  // namespace kvferry::stats
