// Service runs one listener on one worker. It accepts clients, enforces their limits, owns their
// sessions and gives them the target for their requests.
// A session serves one client connection. A target is a pool, a route or a store, and a call is one
// request in flight to it.
//
// Threads: It is used on one worker. Other threads share its ClientLimit and read its ServiceStats.
#pragma once

#include <atomic>
#include <bitset>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "core/acl/user_registry.h"
#include "core/base/callback.h"
#include "core/base/delegate.h"
#include "core/base/intrusive_list.h"
#include "core/base/slab_pool.h"
#include "core/call/call.h"
#include "core/call/target.h"
#include "core/net/loop.h"
#include "core/protocol/memcache/request_parser.h"
#include "core/protocol/redis_commands/key_places.h"
#include "core/watch/hub.h"
#include "proxy/front/binary_reply.h"
#include "proxy/front/credentials.h"
#include "proxy/front/paused_readers.h"
#include "proxy/front/reach.h"
#include "proxy/front/redis/key_lookahead.h"
#include "proxy/front/resp_options.h"
#include "proxy/front/service_stats.h"
#include "proxy/front/takeover.h"
#include "proxy/front/value_window.h"
#include "proxy/observe/key_tracker.h"
#include "proxy/observe/sampler.h"

namespace kvferry::front {

class ClientRegistry;
class Console;
class LaterReply;
class RedisHost;
class Session;
struct PeerAddress;
struct SessionTag;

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

/// Distinguishes ACL LOAD from ACL SAVE.
enum class UserFileTask : std::uint8_t { Load, Save };

/// Answers the commands that concern the process itself. Its methods are called on the worker.
class LocalCommands {
 public:
  /// Returns the version that clients are shown, as three numbers with dots.
  virtual std::string_view version() const = 0;
  /// Appends the complete reply to `stats <words>`, where `words` may be empty. Returns false if
  /// they are unknown.
  virtual bool stats(std::string_view words, std::string& out) = 0;
  /// Receives the complete reply to `stats`.
  using OnStats = base::Callback<void(std::string_view reply)>;
  /// Whether the reply to `stats <words>` needs figures of a ring's memcached servers.
  virtual bool needs_store_stats(std::string_view /*words*/) const { return false; }
  /// Replaces stats() if so. It calls `done` exactly once, possibly before it returns.
  // NOLINTNEXTLINE(performance-unnecessary-value-param): the override keeps it
  virtual void ask_store_for_stats(std::string_view /*words*/, const call::Origin& /*origin*/,
                                   OnStats /*done*/) {}
  /// Reports that a memcached client's value is refused for its size. The reply must keep
  /// memcached's words, which clients compare, so only the log can name the limit.
  virtual void on_value_too_large(std::uint64_t /*value_bytes*/, std::uint64_t /*limit_bytes*/) {}
  /// Reports that the client on `fd` is refused because it uses the binary protocol.
  virtual void on_binary_client(int fd) = 0;
  /// Runs `verbosity <level>`.
  virtual void set_verbosity(unsigned level) = 0;
  /// Appends the reply to another of memcached's administration commands, or returns false if it is
  /// unknown. It is called only for listeners that allow administration.
  virtual bool administer(const memcache::Request& /*request*/, std::string& /*out*/) {
    return false;
  }
  /// Records that `client` has sent a command that changes the server. `via` names the protocol.
  virtual void on_admin_command(std::string_view /*via*/, std::string_view /*client*/,
                                std::string_view /*command*/) {}
  /// Returns this worker's Redis pool `name`, or null if there is none.
  virtual call::Target* redis_pool(const std::string& /*name*/) { return nullptr; }
  /// Loads or saves the ACL file, and sends the result to `reply`.
  virtual void run_user_file_task(UserFileTask /*task*/,
                                  const std::shared_ptr<LaterReply>& /*reply*/) {}

 protected:
  ~LocalCommands() = default;
};

/// The default of ServiceOptions::reply_buffer_bytes.
inline constexpr std::size_t kStashWindowBytes = std::size_t{1} << 20;

struct ServiceOptions {
  memcache::ParserLimits parser;
  /// The store behind the listener refuses a key and a value that exceed this together.
  std::uint64_t item_room_bytes = std::numeric_limits<std::uint64_t>::max();
  memcache::ErrorWords words = memcache::ErrorWords::Proxy;
  /// flush_all and similar commands go to the target. Otherwise they are refused with ERROR.
  bool allows_admin = false;
  /// flush_all goes to the target even without allows_admin.
  bool allows_flush = false;
  /// flush_all from a client on this machine goes to the target even without allows_admin.
  bool allows_local_flush = false;
  /// `quit` with arguments closes the connection, as in memcached 1.6. Otherwise it is an error, as
  /// memccapable expects.
  bool quits_with_words = false;
  /// The memcached protocols that are served. A client's first byte selects one, and a binary
  /// client gets an error if its protocol is off.
  bool serves_text = true;
  bool serves_binary = true;
  /// Clients may read the log streams (`watch`).
  bool allows_watch = false;
  /// These commands go to the target although they have no key.
  std::bitset<memcache::kCommandCount> hooked;
  /// The line of a storage command is validated before it is forwarded (Session::is_sound).
  bool judges_lines = true;
  /// Replaces a reply that broke off before any of it was sent.
  std::string_view cut_line = "SERVER_ERROR kvferry: connection to backend lost\r\n";
  /// A client's further requests wait while it has this many calls in flight.
  std::uint32_t inflight_max = 1024;
  /// See ValueWindow.
  bool has_value_window = false;
  /// At most this many requests of one client start in one event-loop iteration.
  std::uint32_t requests_per_turn = 320;
  /// A reply that waits behind earlier ones is buffered up to this size. Then its source is paused.
  std::size_t reply_buffer_bytes = kStashWindowBytes;
  /// A client that blocks a backend link by not reading is closed after this time.
  base::Millis stall_timeout{10000};
  /// See PausedReaders. A pool of servers needs none, because it can pause or refuse each reply.
  bool closes_paused_readers = true;
  /// The time allowed for the next kBodyProgressBytes of a streamed value. It also limits the wait
  /// for the next bytes of another large request, and of any request during a drain.
  base::Millis body_timeout{30000};
  /// After a change of role, a client is closed at this time even if replies are outstanding.
  base::Millis drain_timeout{30000};
  /// A client that sends no request for this long is closed. 0 disables the timeout.
  base::Seconds idle_timeout{0};
  /// A client of about this age is closed between two requests. 0 sets no limit.
  base::Millis max_age{0};
  /// TCP keepalive is enabled on client connections.
  bool has_keepalive = false;
  /// Null disables TLS. A change applies to new clients only.
  net::TlsContextPtr tls{};
  /// If this is set, clients must first log in with memcached's ASCII authentication.
  std::shared_ptr<const Credentials> credentials{};
  /// memcached clients are served only while the default user may do everything without a login.
  bool obeys_default_user = false;
  Entrance entrance{};
  /// It is null if all listeners of the process have the same entrance.
  std::shared_ptr<const GuardedPools> guarded_pools{};
  RespOptions resp{};
};

/// The resources that a worker lends to its services. All of them must outlive the services.
struct ServiceContext {
  net::Loop& loop;
  call::CallPool& calls;
  base::SlabPool& sessions;  // Its slots have session_bytes().
  base::MemoryBudget& budget;
  LocalCommands& commands;
  watch::Hub* watch = nullptr;  // Null if there are no log streams.
  // These three are required if Redis clients are served.
  ClientRegistry* clients = nullptr;
  acl::UserRegistry* users = nullptr;
  Console* console = nullptr;
  RedisHost* redis_host = nullptr;  // If null, Redis clients get little data on the process.
};

/// Returns the size of a Session, for ServiceContext::sessions.
std::size_t session_bytes() noexcept;

class Service final : public net::AcceptHandler {
 public:
  /// `target` must outlive the service or be replaced by configure(). `process_limit` counts all
  /// clients of the process, and must outlive the service.
  Service(const ServiceContext& context, ServiceOptions options, call::Target& target,
          ClientLimit& process_limit, std::shared_ptr<ClientLimit> listener_limit);
  /// Requires is_drained().
  ~Service();
  Service(const Service&) = delete;
  Service& operator=(const Service&) = delete;

  // net::AcceptHandler
  void on_accepted(net::StreamPtr stream, const net::Address& peer) override;

  /// Applies `options` and `target` to all later requests.
  void configure(const ServiceOptions& options, call::Target& target);
  const ServiceOptions& options() const { return options_; }
  const ServiceContext& context() const { return context_; }
  /// Sets the function that deletes a key's old item when its new value is refused as too large.
  /// Pools have none.
  void set_forget(base::Delegate<void(std::string_view)> forget) { forget_ = forget; }
  /// Sets the receiver of the keys that pipelined Redis requests are about to use. It may be empty.
  void set_prefetch(KeyPrefetch prefetch) { prefetch_ = prefetch; }
  /// Names the pool or route behind the listener. `stats slowlog` shows only requests to it.
  void set_pool_name(std::string_view name);
  const std::string& pool_name() const { return pool_name_; }
  /// Returns what a client of this listener reaches as `user`, which is null for a client to which
  /// the users do not apply.
  Reach reach_of(const acl::User* user) const;
  /// Returns the source of this listener's lines for watch::Hub.
  std::string_view watch_source() const {
    return options_.guarded_pools == nullptr ? std::string_view() : pool_name_;
  }
  /// Sets what samples the requests for hot keys and traces. It is null while both are off.
  void set_sampler(std::unique_ptr<observe::Sampler> sampler) { sampler_ = std::move(sampler); }
  const observe::Sampler* sampler() const { return sampler_.get(); }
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
  bool is_draining() const { return is_draining_; }
  /// Closes clients that have exceeded the idle timeout or the maximum age, and frees spare memory.
  /// Call it about once a second.
  void run_maintenance();
  /// `visit` may end the session that it is given, but no other.
  void for_each_session(const std::function<void(Session&)>& visit);
  std::size_t session_count() const { return live_; }
  /// Serves the connection `fd` as if it had just been accepted. Returns its session, or null.
  Session* adopt(int fd);
  Takeover& takeover() { return takeover_; }

  const std::shared_ptr<ServiceStats>& shared_stats() const { return stats_; }

 private:
  friend class BinaryClient;
  friend class ReplyQueue;
  friend class RespClient;
  friend class RespConnection;
  friend class Session;

  Console& console() const { return *context_.console; }
  void refuse_handshake(const PeerAddress& peer, bool has_entered);
  void release(Session& session);
  /// Creates the BinaryContext on first use.
  BinaryContext& binary_context();
  /// Appends the reply to `stats <words>`. Returns false if `words` are unknown.
  bool compose_stats(std::string_view words, std::string& out) const;
  void report_large_value(std::uint64_t value_bytes) const {
    context_.commands.on_value_too_large(value_bytes, options_.parser.value_bytes_max);
  }
  /// Writes a line for `watch connevents`.
  void report_closed(const Session& session, std::string_view reason) const;
  /// Does nothing if `command` is empty.
  void report_admin_command(const Session& session, std::string_view via,
                            std::string_view command) const;

  ServiceContext context_;
  ServiceOptions options_;
  call::Target* target_;
  std::unique_ptr<observe::Sampler> sampler_;
  ClientLimit& process_limit_;
  std::shared_ptr<ClientLimit> listener_limit_;
  std::shared_ptr<ServiceStats> stats_;
  base::Delegate<void(std::string_view)> forget_;
  KeyPrefetch prefetch_;
  std::unique_ptr<BinaryContext> binary_context_;
  // The Redis clients of the service share these scratch buffers.
  std::string resp_reply_;
  std::string resp_scratch_;
  redis::KeyPlaces resp_keys_;
  base::List<Session, SessionTag> sessions_;
  Takeover takeover_{*this};
  PausedReaders paused_readers_{*this, context_};
  ValueWindow value_window_;
  std::string pool_name_;
  std::string refusal_;
  std::uint64_t pool_id_ = 1;  // Never 0, which Redis requests have in the slow log.
  std::size_t live_ = 0;
  call::ClientId next_client_id_ = call::reserve_client_ids();
  base::SteadyTime reads_until_{};  // A drain stops reading from busy clients at this time.
  /// When `max_age` last changed. Ages count from then, so a reload does not close all at once.
  base::SteadyTime ages_from_{};
  bool is_draining_ = false;
};

}  // namespace kvferry::front
