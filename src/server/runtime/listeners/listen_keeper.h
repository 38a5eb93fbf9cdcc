// ListenSet: the listeners of one configuration, with the sockets that the workers have not
// received yet.
//
// The sockets of all workers are opened before a configuration is applied, so an address that
// cannot be bound fails the whole configuration.
//
// Threads: Only the control thread may use it.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "config/model.h"
#include "core/base/result.h"
#include "core/net/tls_context.h"
#include "server/runtime/reload/plan.h"

namespace kvferry::runtime {

/// With this many workers, the one that runs a ring's engine gets no clients of its own.
inline constexpr std::size_t kWorkersToSpareEngineMin = 4;

/// What listeners need besides the model.
struct ListenerSources {
  net::TlsMonitor* tls_monitor = nullptr;  // Outlives the plans.
  /// Listeners with the same TLS options use these contexts. All others read their certificates.
  std::vector<net::TlsContextPtr> preloaded_tls{};
  bool has_ring_engine = false;  // The first worker orders the requests of a converging ring.
};

class ListenSet {
 public:
  ListenSet() = default;
  ListenSet(const ListenSet&) = delete;
  ListenSet& operator=(const ListenSet&) = delete;
  ListenSet(ListenSet&&) noexcept = default;
  // An assignment would leak the sockets that it overwrites.
  ListenSet& operator=(ListenSet&&) = delete;
  /// Closes the sockets that were not handed out.
  ~ListenSet();

  /// Opens `workers` sockets for each listener of `model` that `before` lacks, and keeps the
  /// others.
  static base::Result<ListenSet> open(const config::Model& model, std::size_t workers,
                                      const ListenSet& before) {
    return open(model, workers, before, ListenerSources{});
  }
  static base::Result<ListenSet> open(const config::Model& model, std::size_t workers,
                                      const ListenSet& before, const ListenerSources& sources);

  const std::vector<ListenerPlan>& plans() const { return plans_; }
  /// Returns true if a listener has `reuseport`, so that a second process with the same
  /// configuration is expected.
  bool shares_ports() const { return shares_ports_; }
  /// Puts the client limits into force, also for kept listeners. Call it once the configuration is
  /// accepted.
  void adopt();
  /// Hands over the sockets of worker `index`, one per listener, and each only once. An entry is -1
  /// if the worker already has that socket.
  std::vector<int> take_sockets(std::size_t index);

 private:
  struct Entry {
    config::Endpoint endpoint;
    std::uint32_t max_clients = 0;
    std::vector<int> sockets;  // By worker; -1 once handed out.
    std::string owner{};       // Describes its pool or its routes.
  };

  /// Adds the entry of `listener`, with the sockets that `before` has or with new ones.
  base::Result<void> take_or_open(const config::ListenerOptions& listener, ListenerPlan& plan,
                                  std::size_t workers, const ListenSet& before);
  base::Result<void> open_one(const config::ListenerOptions& options, ListenerPlan& plan,
                              std::size_t workers, Entry& entry);

  std::vector<ListenerPlan> plans_;
  std::vector<Entry> entries_;  // Parallel to plans_.
  bool shares_ports_ = false;
};

}  // namespace kvferry::runtime
