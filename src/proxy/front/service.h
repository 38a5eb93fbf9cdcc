// Service runs one listener on one worker. It accepts clients, enforces their limits, owns their
// sessions and gives them the target for their requests.
// A session serves one client connection. A target is a pool, a route or a store, and a call is one
// request in flight to it.
//
// Threads: It is used on one worker. Other threads share its ClientLimit and read its ServiceStats.
#pragma once

#include <atomic>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "proxy/front/paused_readers.h"
#include "proxy/front/session_host.h"
#include "proxy/front/takeover.h"

namespace kvferry::front {

struct PeerAddress;

/// Counts and limits clients over all workers. Any thread may use it.
class ClientLimit {
 public:
  explicit ClientLimit(std::size_t max) noexcept : max_(max) {}
  /// 0 means no limit.
  void set_max(std::size_t max) noexcept { max_.store(max, std::memory_order_relaxed); }
  /// Counts one more client, or returns false at the limit. Each success needs one leave().
  bool try_enter() noexcept {
    const std::size_t max = max_.load(std::memory_order_relaxed);
    if (count_.fetch_add(1, std::memory_order_relaxed) >= max && max != 0) {
      leave();
      return false;
    }
    return true;
  }
  void leave() noexcept { count_.fetch_sub(1, std::memory_order_relaxed); }
  std::size_t max() const noexcept { return max_.load(std::memory_order_relaxed); }
  std::size_t count() const noexcept { return count_.load(std::memory_order_relaxed); }

 private:
  std::atomic<std::size_t> max_;
  std::atomic<std::size_t> count_{0};
};

/// Returns the size of a Session, for ServiceContext::sessions.
std::size_t session_bytes() noexcept;

class Service final : public SessionHost, public net::AcceptHandler {
 public:
  /// `target` must outlive the service or be replaced by configure(). `process_limit` counts all
  /// clients of the process, and must outlive the service.
  Service(const ServiceContext& context, ServiceOptions options, call::Target& target,
          ClientLimit& process_limit, std::shared_ptr<ClientLimit> listener_limit);
  /// Requires is_drained().
  ~Service();

  // net::AcceptHandler
  void on_accepted(net::StreamPtr stream, const net::Address& peer) override;

  /// Applies `options` and `target` to all later requests.
  void configure(const ServiceOptions& options, call::Target& target);
  void set_forget(Forget forget) { forget_ = forget; }
  /// Sets the receiver of the keys that pipelined Redis requests are about to use. It may be empty.
  void set_prefetch(KeyPrefetch prefetch) { prefetch_ = prefetch; }
  /// Names the pool or route behind the listener. `stats slowlog` shows only requests to it.
  void set_pool_name(std::string_view name);
  /// Sets what samples the requests for hot keys and traces. It is null while both are off.
  void set_sampler(std::unique_ptr<observe::Sampler> sampler) { sampler_ = std::move(sampler); }
  /// Starts a drain: each session ends when the requests that it has received are answered.
  void drain();
  /// Closes every connection at once. A session stays allocated until its calls are answered.
  void close_all();
  /// Sends `line` to each new client and closes its connection, until a call with an empty line. A
  /// client with TLS gets no handshake, and so no line.
  void set_refusal(std::string line) { refusal_ = std::move(line); }
  /// Sets RespOptions::replica_of. A change between primary and replica dismisses all sessions,
  /// because clients ask for the role only when they connect.
  void set_role(const std::optional<ShownPrimary>& replica_of);
  /// Sets RespOptions::cluster, and the role that this node has in it.
  void set_cluster(std::shared_ptr<const ClusterEmulation> cluster);
  bool is_drained() const { return live_ == 0; }
  /// Closes clients that have exceeded the idle timeout or the maximum age, and frees spare memory.
  /// Call it about once a second.
  void run_maintenance();
  /// `visit` may end the session that it is given, but no other.
  void for_each_session(const std::function<void(Session&)>& visit);
  std::size_t session_count() const { return live_; }
  Takeover& takeover() { return takeover_; }

  const std::shared_ptr<ServiceStats>& shared_stats() const { return stats_; }

 private:
  // SessionHost
  void release(Session& session) override;
  void on_replies_unread() override { paused_readers_.review(); }

  void refuse_handshake(const PeerAddress& peer, bool has_entered);
  bool needs_redis_login() const;

  ClientLimit& process_limit_;
  std::shared_ptr<ClientLimit> listener_limit_;
  SessionList sessions_;
  Takeover takeover_{*this, *this, sessions_};
  PausedReaders paused_readers_{*this, sessions_};
  std::string refusal_;
  std::size_t live_ = 0;
  call::ClientId next_client_id_ = call::reserve_client_ids();
};

}  // namespace kvferry::front
