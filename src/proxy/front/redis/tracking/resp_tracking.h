// RespTracking: the state of a client between CLIENT TRACKING ON and OFF.
//
//   request --on_request()--> KeyWatch --changed key--> InvalidationQueue --> the client,
//                                                                             or its REDIRECT
//
// A source reports the changed keys of one pool or store.
//
// Lifetime:  owned by its RespClient, from the first CLIENT TRACKING ON. That command waits until
//            the sources have started, and the mode is off meanwhile.
// Threads:   one worker.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/clock.h"
#include "core/call/call.h"
#include "core/call/key_changes.h"
#include "core/call/key_watch.h"
#include "core/net/loop.h"
#include "core/protocol/redis_commands/key_places.h"
#include "core/protocol/redis_commands/request.h"
#include "proxy/front/redis/resp_blocking.h"
#include "proxy/front/redis/resp_login.h"
#include "proxy/front/redis/tracking/invalidation_queue.h"
#include "proxy/front/redis/tracking/key_use.h"
#include "proxy/front/redis/tracking/tracking_mode.h"

namespace kvferry::front {

class RespTracking final : private call::ChangeListener {
 public:
  RespTracking(RespConnection& client, const RespLogin& login, const RespBlocking& blocking);
  RespTracking(const RespTracking&) = delete;
  RespTracking& operator=(const RespTracking&) = delete;
  ~RespTracking();

  /// Joins the sources that `mode` needs. Returns the error text if they cannot report changes.
  std::string_view prepare(const TrackingMode& mode);
  /// If a source is still starting, holds the session until it has started, and returns true.
  /// The caller then runs CLIENT TRACKING again from its beginning, including prepare().
  bool holds_for_start();
  /// Call this once prepare() has succeeded without a hold, or to change a mode that is on.
  void set_mode(TrackingMode mode);
  const TrackingMode& mode() const { return mode_; }
  bool is_redirect_broken() const { return is_redirect_broken_; }
  /// CLIENT CACHING reverses the default of OPTIN or OPTOUT for the next command or transaction.
  void reverse_default() { is_default_reversed_ = true; }
  bool is_default_reversed() const { return is_default_reversed_; }

  /// Call this before `call` is sent with `request`, unless a transaction is open.
  void on_request(call::Call& call, const redis::Request& request);
  void on_multi() { queued_.clear(); }
  /// `request` has joined the open transaction.
  void on_queued(const redis::Request& request);
  /// Call this before `call` is sent with EXEC.
  void on_exec(call::Call& call);
  /// `command` has been dispatched for the last time, and no transaction is open.
  void on_dispatched(const redis::Command& command);
  /// The last part of the reply to `call` has arrived.
  void on_reply(const call::Call& call, bool is_error);
  /// The client's requests may go to another target from now on.
  void check_target() { loop().defer(task_); }

 private:
  struct QueuedKey {
    KeyUse use;
    std::string key;
  };

  // call::ChangeListener
  void on_key_changed(std::string_view key) override;
  void on_all_changed() override;
  void on_source_started() override;
  void on_source_gone() override { on_all_changed(); }

  net::Loop& loop() const { return client_.loop(); }
  call::Target* home_target() const;
  std::string_view follow_target(const TrackingMode& mode);
  void begin_call(call::Call& call);
  template <typename Visit>
  void for_each_key(const redis::Request& request, Visit visit);
  bool may_read(std::string_view key);
  void invalidate(std::string_view key);
  void use_key(KeyUse use, std::string_view key);
  void on_own_write(KeyUse use, std::string_view key);
  void run_task();
  void send_due();
  void send(Invalidation invalidation);
  void publish_mode() const;

  RespConnection& client_;
  const RespLogin& login_;
  const RespBlocking& blocking_;
  TrackingMode mode_;
  call::KeyWatch watch_;
  const call::Target* watched_target_ = nullptr;  // It is only compared.
  InvalidationQueue queue_;
  Invalidation after_blocking_;    // It follows the reply to a blocking read.
  std::vector<QueuedKey> queued_;  // The keys of the open transaction.
  redis::KeyPlaces places_;
  redis::KeyPlaces checked_key_;  // may_read() needs its own, as it runs within for_each_key().
  /// When the last write began whose invalidation NOLOOP has suppressed.
  std::optional<base::SteadyTime> suppressed_at_;
  net::Task task_;
  /// RespAccess::changes() at a time since which the client has cached only keys that it may read.
  std::uint64_t rules_seen_;
  call::WatchScope scope_ = call::WatchScope::WatchedKeys;
  bool lacks_sources_ = false;  // `watched_target_` reports no changed keys.
  bool is_holding_ = false;
  bool is_default_reversed_ = false;
  bool is_redirect_broken_ = false;
};

}  // namespace kvferry::front
