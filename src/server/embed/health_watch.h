// HealthWatch: turns the state of backends and ring peers into one event for each change.
//
// Threads: only the server's control thread uses it.
#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>

#include "server/embed/event_hub.h"
#include "server/runtime/pools/pool_set.h"

namespace kvferry::embed {

class HealthWatch {
 public:
  /// `events` receives the events, and must outlive this object.
  explicit HealthWatch(EventHub& events) : events_(events) {}

  /// Workers mark backends down and up without telling the control thread, so their health is
  /// sampled. An outage that falls between two samples has no event.
  void sample_backends(const runtime::PoolSet& pools);
  void on_peer_state(const std::string& address, bool is_up);

 private:
  EventHub& events_;
  std::set<std::pair<std::string, std::string>> down_backends_;  // Pools and labels.
  std::map<std::string, bool> peers_up_;
};

}  // namespace kvferry::embed
