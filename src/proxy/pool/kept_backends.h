// KeptBackends holds a pool's backends across snapshots. A server that stays in the pool (same
// host, port and name) keeps its connections, and a removed server drains and is then destroyed.
// A snapshot is an immutable version of the pool's servers and settings.
//
// BackendType is backend::Backend or RedisBackend.
//
// Threads: one worker.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "core/base/delegate.h"
#include "core/net/timer.h"
#include "proxy/backend/backend.h"
#include "proxy/backend/backoff.h"
#include "proxy/pool/pool_context.h"
#include "proxy/pool/snapshot.h"

namespace kvferry::pool {

template <typename BackendType>
class KeptBackends {
 public:
  using List = std::vector<std::unique_ptr<BackendType>>;

  /// Returns false while a call that has left its backend may still point to it.
  using MayDestroy = base::Delegate<bool()>;

  /// The members of `context`, and `redirects` if it is not null, must outlive this object. A timer
  /// calls `may_destroy` before it destroys removed backends.
  KeptBackends(const PoolContext& context, std::shared_ptr<const PoolSnapshot> snapshot,
               backend::RedirectHandler* redirects = nullptr, MayDestroy may_destroy = {})
      : context_(context),
        redirects_(redirects),
        may_destroy_(may_destroy),
        random_state_(seed_from(context.loop)),
        sweep_timer_(net::Timer::Callback::to<&KeptBackends::sweep>(this)) {
    apply(std::move(snapshot));
  }
  KeptBackends(const KeptBackends&) = delete;
  KeptBackends& operator=(const KeptBackends&) = delete;

  /// Adopts `snapshot`. References from snapshot(), options() and primaries() become invalid.
  void apply(std::shared_ptr<const PoolSnapshot> snapshot) {
    List before = std::exchange(backends_, {});
    // The old snapshot must live until no backend refers to its options.
    const std::shared_ptr<const PoolSnapshot> old = std::exchange(snapshot_, std::move(snapshot));
    for (std::size_t i = 0; i < options().servers.size(); ++i) {
      backends_.push_back(keep_or_make(i, before));
      if (options().preconnect) {
        backends_.back()->preconnect();
      }
    }
    for (auto& backend : before) {
      if (backend != nullptr) {
        backend->retire();
        draining_.push_back(Draining{.snapshot = old, .backend = std::move(backend)});
      }
    }
    await_sweep();
  }

  /// Drains all backends, because the pool has been removed.
  void retire() {
    for (auto& backend : backends_) {
      backend->retire();
    }
  }

  /// Fails all outstanding calls.
  void shut() {
    for (auto& backend : backends_) {
      backend->shut();
    }
    for (auto& entry : draining_) {
      entry.backend->shut();
    }
  }

  bool is_drained() const {
    return std::all_of(backends_.begin(), backends_.end(),
                       [](const auto& backend) { return backend->is_drained(); }) &&
           std::all_of(draining_.begin(), draining_.end(),
                       [](const Draining& entry) { return entry.backend->is_drained(); });
  }

  const PoolSnapshot& snapshot() const { return *snapshot_; }
  const std::shared_ptr<const PoolSnapshot>& shared_snapshot() const { return snapshot_; }
  const backend::PoolOptions& options() const { return snapshot_->options; }
  /// Returns the backends in the order of the snapshot.
  const List& list() const { return backends_; }
  /// The first part of list(), with one backend for each shard.
  std::span<const std::unique_ptr<BackendType>> primaries() const {
    return {backends_.data(), snapshot_->shard_count()};
  }
  /// Calls `use` with each backend, including the removed ones that are draining.
  template <typename Use>
  void for_each(Use use) const {
    for (const Draining& entry : draining_) {
      use(*entry.backend);
    }
    for (const auto& backend : backends_) {
      use(*backend);
    }
  }
  /// Returns the state of the pool's random number generator.
  std::uint64_t& random_state() { return random_state_; }

 private:
  /// A backend that a reload has removed, with the snapshot that holds its options.
  struct Draining {
    std::shared_ptr<const PoolSnapshot> snapshot;
    std::unique_ptr<BackendType> backend;
  };

  static constexpr base::Millis kSweepInterval{250};

  /// Destroys the removed backends that have drained, and with them their snapshots.
  void sweep() {
    if (!may_destroy_ || may_destroy_()) {
      std::erase_if(draining_, [](const Draining& entry) { return entry.backend->is_drained(); });
    }
    await_sweep();
  }

  void await_sweep() {
    if (!draining_.empty() && !sweep_timer_.is_armed()) {
      context_.loop.timers().arm(sweep_timer_, context_.loop.now() + kSweepInterval);
    }
  }

  static bool is_same_server(const placement::ServerOptions& left,
                             const placement::ServerOptions& right) {
    return left.host == right.host && left.port == right.port && left.name == right.name &&
           left.is_unix == right.is_unix;
  }

  std::uint64_t seed_from(net::Loop& loop) const {
    const auto now = static_cast<std::uint64_t>(loop.now().time_since_epoch().count());
    return (now ^ (reinterpret_cast<std::uintptr_t>(this) * 0x9e3779b97f4a7c15U)) | 1;
  }

  std::unique_ptr<BackendType> keep_or_make(std::size_t index, List& from) {
    const placement::ServerOptions& server = options().servers[index];
    backend::Backend::Setup setup{.options = &options(),
                                  .server = server,
                                  .address = snapshot_->addresses[index],
                                  .health = snapshot_->health[index],
                                  .tls = snapshot_->tls_of(index),
                                  .connect_rate = snapshot_->connect_rate,
                                  .redirects = redirects_};
    if (index < snapshot_->stats.size()) {
      setup.stats = snapshot_->stats[index];
    }
    if (index < snapshot_->delete_logs.size()) {
      setup.delete_log = snapshot_->delete_logs[index];
    }
    const auto is_kept = [&](const auto& backend) {
      return backend && is_same_server(backend->server(), server);
    };
    // Only a reload moves a server to another position.
    const auto found = index < from.size() && is_kept(from[index])
                           ? from.begin() + static_cast<std::ptrdiff_t>(index)
                           : std::find_if(from.begin(), from.end(), is_kept);
    if (found == from.end()) {
      return std::make_unique<BackendType>(std::move(setup), context_.loop, context_.events,
                                           backend::next_random(random_state_));
    }
    (*found)->configure(std::move(setup));
    return std::move(*found);
  }

  PoolContext context_;
  backend::RedirectHandler* redirects_;
  MayDestroy may_destroy_;
  std::shared_ptr<const PoolSnapshot> snapshot_;
  List backends_;
  std::vector<Draining> draining_;
  std::uint64_t random_state_;
  net::Timer sweep_timer_;
};

}  // namespace kvferry::pool
