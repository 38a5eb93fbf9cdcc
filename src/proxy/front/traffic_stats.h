// The replies to `stats hotkeys`, `stats bigkeys` and `stats slowlog` of memcached clients.
//
// Threads: It runs on the worker of the requesting client.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "core/base/clock.h"
#include "proxy/front/redis/slow_log.h"
#include "proxy/observe/sampler.h"

namespace kvferry::front {

struct TrafficSources {
  const observe::Sampler* sampler = nullptr;  // That of the client's listener, if it has one.
  const SlowLog* slow_log = nullptr;
  std::uint64_t pool_id = 0;  // That of the listener. Each report covers this pool only.
  bool is_admin = false;      // Other clients never see key names.
  base::SteadyTime now{};
};

/// Appends the reply to `stats <words>`. Returns false if `words` name none of these reports.
bool compose_traffic_stats(const TrafficSources& sources, std::string_view words, std::string& out);

}  // namespace kvferry::front
