// SessionHost is what the sessions of one listener share on one worker: its options, its target,
// its counters and some scratch memory. Service derives from it, and owns the sessions.
//
// Threads: It is used on one worker. Other threads read its ServiceStats.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "core/base/delegate.h"
#include "core/net/timer.h"
#include "core/protocol/redis_commands/key_places.h"
#include "proxy/front/memcache/binary_reply.h"
#include "proxy/front/redis/key_lookahead.h"
#include "proxy/front/service_options.h"
#include "proxy/front/service_stats.h"
#include "proxy/front/value_window.h"
#include "proxy/observe/sampler.h"

namespace kvferry::front {

class Session;

class SessionHost {
 public:
  /// The Redis clients share these buffers. Their contents last only while one request is handled.
  struct Scratch {
    std::string reply;
    std::string text;
    redis::KeyPlaces keys;
  };
  /// Deletes a key's old item when its new value is refused as too large. Pools have none.
  using Forget = base::Delegate<void(std::string_view)>;

  SessionHost(const SessionHost&) = delete;
  SessionHost& operator=(const SessionHost&) = delete;

  const ServiceOptions& options() const { return options_; }
  const ServiceContext& context() const { return context_; }
  net::Loop& loop() const { return context_.loop; }
  ServiceStats& stats() const { return *stats_; }
  call::Target& target() const { return *target_; }
  /// Returns null while hot keys and traces are both off.
  observe::Sampler* sampler() const { return sampler_.get(); }
  const Forget& forget() const { return forget_; }
  const KeyPrefetch& prefetch() const { return prefetch_; }
  const std::string& pool_name() const { return pool_name_; }
  std::uint64_t pool_id() const { return pool_id_; }
  Scratch& scratch() { return scratch_; }
  ValueWindow& value_window() { return value_window_; }
  /// Creates the BinaryContext on first use.
  BinaryContext& binary_context();
  bool is_draining() const { return is_draining_; }
  /// Returns the time at which a drain stops reading from busy clients.
  base::SteadyTime reads_until() const { return reads_until_; }
  /// Returns when `max_age` last changed. Ages count from then, so a reload does not close all
  /// clients at once.
  base::SteadyTime ages_from() const { return ages_from_; }

  /// Returns what a client of this listener reaches as `user`, which is null for a client to which
  /// the users do not apply.
  Reach reach_of(const acl::User* user) const;
  /// Returns the source of this listener's lines for watch::Hub.
  std::string_view watch_source() const {
    return options_.guarded_pools == nullptr ? std::string_view() : pool_name_;
  }
  /// Appends the reply to `stats <words>`. Returns false if `words` are unknown.
  bool compose_stats(std::string_view words, std::string& out) const;
  /// Arms `timer` to call `Method` of `owner`. The timer is created on first use, to keep an idle
  /// session small.
  template <auto Method, typename Owner>
  void arm(std::unique_ptr<net::Timer>& timer, Owner* owner, base::Nanos delay) const {
    if (timer == nullptr) {
      timer = std::make_unique<net::Timer>(net::Timer::Callback::to<Method>(owner));
    }
    loop().timers().arm(*timer, loop().now() + delay);
  }

  /// Destroys `session`, which has closed and has no call left.
  virtual void release(Session& session) = 0;
  /// A session has more unread replies than its window.
  virtual void on_replies_unread() = 0;

 protected:
  SessionHost(const ServiceContext& context, ServiceOptions options, call::Target& target)
      : context_(context), options_(std::move(options)), target_(&target) {}
  ~SessionHost() = default;

  ServiceContext context_;
  ServiceOptions options_;
  call::Target* target_;
  std::unique_ptr<observe::Sampler> sampler_;
  std::shared_ptr<ServiceStats> stats_ = std::make_shared<ServiceStats>();
  Forget forget_;
  KeyPrefetch prefetch_;
  std::unique_ptr<BinaryContext> binary_context_;
  Scratch scratch_;
  ValueWindow value_window_;
  std::string pool_name_;
  std::uint64_t pool_id_ = 1;  // Never 0, which Redis requests have in the slow log.
  base::SteadyTime reads_until_{};
  base::SteadyTime ages_from_{};
  bool is_draining_ = false;
};

}  // namespace kvferry::front
