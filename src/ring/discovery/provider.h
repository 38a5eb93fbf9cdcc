// Provider: tells a running node who else is in its ring, and again whenever that changes.
//
// Errors:    once it is open, failures are logged, counted and tried again; the last list holds.
// Threads:   control.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "backend/backoff.h"
#include "base/log.h"
#include "base/result.h"
#include "net/loop.h"
#include "net/tls_context.h"
#include "ring/discovery/http_client.h"
#include "ring/membership/node_config.h"

namespace kvferry::ring {

/// The other nodes of the ring. Nothing: this node has no place in it, and must not serve.
using Peers = std::optional<std::vector<Seed>>;

/// What docs/seeds.md lists as metrics.
struct ProviderFigures {
  std::uint64_t answers = 0;
  std::uint64_t failures = 0;
  std::uint64_t changes = 0;
  std::uint64_t leases = 0;
  std::uint64_t claim_races = 0;
  std::uint64_t bad_claims = 0;  // Now.
  bool is_up = false;
};

/// What control lends a provider; all of it outlives the provider.
struct ProviderContext {
  net::Loop& loop;
  base::Log& log;
  std::function<void(const Peers&)> on_changed;
  net::TlsMonitor* tls_monitor = nullptr;
};

class Provider {
 public:
  /// The one that `config` names, which is not simple_provider. Errors: certificates, name servers
  /// or names that cannot be used.
  static base::Result<std::unique_ptr<Provider>> open(const ProviderContext& context,
                                                      const NodeConfig& config);
  Provider(const Provider&) = delete;
  Provider& operator=(const Provider&) = delete;
  virtual ~Provider() = default;

  /// Begins to ask. `on_changed` may run before this returns.
  virtual void start() = 0;

  /// Before the first answer those of `dyn_seeds`; nothing when there are none.
  const Peers& peers() const noexcept { return peers_; }
  const ProviderFigures& figures() const noexcept { return figures_; }

 protected:
  /// `retry_max` is the longest wait after a failure.
  Provider(ProviderContext context, const NodeConfig& config, Transport transport,
           base::Millis retry_max);

  /// `listed` is what the provider knows; this node may be among them.
  void publish(std::span<const Seed> listed);
  /// This node has no place in the ring.
  void withdraw() { set_peers(std::nullopt); }
  void note_success();
  /// Goes on to the next endpoint, and returns how long to wait.
  base::Millis note_failure(const base::Error& error);
  void arm(net::Timer& timer, base::Millis delay) const;

  const Seed& self() const noexcept { return self_; }
  const SeedOptions& options() const noexcept { return options_; }
  const SeedEndpoint& endpoint() const;
  const Transport& transport() const noexcept { return transport_; }
  base::Log& log() const noexcept { return context_.log; }
  ProviderFigures& counted() noexcept { return figures_; }

 private:
  void set_peers(Peers peers);

  ProviderContext context_;
  SeedOptions options_;
  Seed self_;
  std::vector<Seed> configured_;
  Transport transport_;
  Peers peers_;
  ProviderFigures figures_;
  backend::Backoff backoff_;
  std::uint64_t random_;
  base::LogThrottle throttle_;
};

/// Calls base::read_text_file(), but refuses pipes and devices, which could block the event loop.
base::Result<std::string> read_regular_file(const std::string& path, std::size_t bytes_max);

}  // namespace kvferry::ring
