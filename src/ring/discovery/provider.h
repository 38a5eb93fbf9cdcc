// A Provider reports the other nodes of the ring to a running node, at the start and after each
// change.
//
// Errors: After open(), the provider logs, counts and retries failures, and keeps the last list.
// Threads: Only the control thread uses it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "core/base/log.h"
#include "core/base/result.h"
#include "core/net/loop.h"
#include "core/net/tls_context.h"
#include "proxy/backend/backoff.h"
#include "ring/discovery/http_client.h"
#include "ring/gossip/node_config.h"

namespace kvferry::ring {

/// The other nodes of the ring. No value means that this node is not a member, and must not serve.
using Peers = std::optional<std::vector<Seed>>;

/// A seed provider's metrics, which docs/reference/ring.md lists.
struct ProviderStats {
  std::uint64_t answers = 0;
  std::uint64_t failures = 0;
  std::uint64_t changes = 0;
  std::uint64_t leases = 0;
  std::uint64_t claim_races = 0;
  std::uint64_t bad_claims = 0;  // A gauge of the token keys in etcd whose value is malformed.
  bool is_up = false;
};

/// Everything that the context refers to must outlive the provider.
struct ProviderContext {
  net::Loop& loop;
  base::Log& log;
  /// Runs on `loop` whenever Provider::peers() changes. Its argument is valid until the next
  /// change.
  std::function<void(const Peers&)> on_changed;
  net::TlsMonitor* tls_monitor = nullptr;
};

class Provider {
 public:
  /// Creates the provider that `config` names, which must not be simple_provider. Fails if
  /// certificates, name servers, or the rack and datacenter names are unusable.
  static base::Result<std::unique_ptr<Provider>> open(const ProviderContext& context,
                                                      const NodeConfig& config);
  Provider(const Provider&) = delete;
  Provider& operator=(const Provider&) = delete;
  virtual ~Provider() = default;

  /// Starts fetching seeds. `on_changed` may run before this returns.
  virtual void start() = 0;

  /// Returns the other nodes of the ring. Until the provider's first response, those are the
  /// configured `dyn_seeds`, or no value if there are none.
  const Peers& peers() const noexcept { return peers_; }
  const ProviderStats& figures() const noexcept { return figures_; }
  /// Returns why the last attempt to fetch seeds failed, or "" if it succeeded.
  const std::string& failure() const noexcept { return failure_; }

 protected:
  /// `retry_max` is the longest wait after a failure.
  Provider(ProviderContext context, const NodeConfig& config, Transport transport,
           base::Millis retry_max);

  /// Updates peers() from the provider's current list, which may include this node. The configured
  /// `dyn_seeds` remain, unless the list has their address or token.
  void publish(std::span<const Seed> listed);
  /// Reports that this node is not a member of the ring.
  void withdraw() { set_peers(std::nullopt); }
  void note_success();
  /// Counts and logs a failure, switches to the next endpoint, and returns the delay before the
  /// retry.
  base::Millis note_failure(const base::Error& error);
  void arm(net::Timer& timer, base::Millis delay) const;

  const Seed& self() const noexcept { return self_; }
  const SeedOptions& options() const noexcept { return options_; }
  const SeedEndpoint& endpoint() const;
  const Transport& transport() const noexcept { return transport_; }
  base::Log& log() const noexcept { return context_.log; }
  ProviderStats& counted() noexcept { return figures_; }

 private:
  void set_peers(Peers peers);

  ProviderContext context_;
  SeedOptions options_;
  Seed self_;
  std::vector<Seed> configured_;
  Transport transport_;
  Peers peers_;
  ProviderStats figures_;
  std::string failure_;
  backend::Backoff backoff_;
  std::uint64_t random_;
  base::LogThrottle throttle_;
};

/// Calls base::read_text_file(), but refuses pipes and devices, which could block the event loop.
base::Result<std::string> read_regular_file(const std::string& path, std::size_t bytes_max);

}  // namespace kvferry::ring
