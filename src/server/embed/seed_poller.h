// SeedPoller: calls the embedding program's SeedProvider on a thread of its own, and passes the
// answers to the ring node.
// Seeds are the addresses of other nodes, through which a node finds its ring.
//
// Threads: only the server's control thread uses it.
#pragma once

#include <condition_variable>
#include <functional>
#include <kvferry/seed_provider.h>
#include <memory>
#include <mutex>
#include <thread>
#include <vector>

#include "core/base/clock.h"
#include "core/base/result.h"
#include "ring/discovery/provider.h"

namespace kvferry::embed {

class SeedPoller {
 public:
  SeedPoller(std::shared_ptr<SeedProvider> provider, base::Millis interval);
  /// Waits for a fetch that is under way.
  ~SeedPoller();
  SeedPoller(const SeedPoller&) = delete;
  SeedPoller& operator=(const SeedPoller&) = delete;

  /// Returns true on the thread of any poller.
  static bool is_current();

  /// Returns the node's side of the provider, which the poller must outlive.
  std::unique_ptr<ring::Provider> open(const ring::ProviderContext& context,
                                       const ring::NodeConfig& config);

 private:
  class NodeSide;
  using Listing = base::Result<std::vector<ring::Seed>>;

  /// Runs `on_fetched` on the poller's thread. Only one fetch may be requested at a time.
  void request(std::function<void(Listing)> on_fetched);
  void run();
  Listing fetch();

  std::shared_ptr<SeedProvider> provider_;
  base::Millis interval_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::function<void(Listing)> requested_;
  bool is_stopping_ = false;
  std::thread thread_;
};

}  // namespace kvferry::embed
