// Service: what one listener offers on one worker: a target, limits, and the sessions of its
// clients.
//
// Threads: one worker. ClientLimit and ServiceStats are shared with others as they say.
#pragma once

#include <atomic>
#include <bitset>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "acl/user_registry.h"
#include "base/delegate.h"
#include "base/intrusive_list.h"
#include "base/slab_pool.h"
#include "call/call.h"
#include "call/target.h"
#include "front/binary_reply.h"
#include "front/credentials.h"
#include "front/redis/key_lookahead.h"
#include "front/resp_options.h"
#include "front/service_stats.h"
#include "net/loop.h"
#include "observe/key_tracker.h"
#include "observe/sampler.h"
#include "protocol/memcache/request_parser.h"
#include "protocol/redis_commands/key_places.h"
#include "takeover/client_state.h"
#include "watch/hub.h"

namespace kvferry::front {

class ClientRegistry;
class Console;
class LaterReply;
class RedisHost;
class Session;
struct PeerAddress;
struct SessionTag;

/// How many clients there are, over all workers, and how many there may be. Any thread.
class ClientLimit {
 public:
  explicit ClientLimit(std::size_t max) noexcept : max_(max) {}
  /// 0 means no limit.
  void set_max(std::size_t max) noexcept { max_.store(max, std::memory_order_relaxed); }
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

/// What ACL LOAD and ACL SAVE ask for.
enum class UserFileTask : std::uint8_t { Load, Save };

/// Answers what concerns the server itself. Called on the worker.
class LocalCommands {
 public:
  /// The version as clients read it, three numbers with dots.
  virtual std::string_view version() const = 0;
  /// Appends the reply to `stats <words>` ("" for plain stats), its last line included; false when
  /// `words` is unknown.
  virtual bool stats(std::string_view words, std::string& out) = 0;
  /// A client on descriptor `fd` spoke the binary protocol and is being refused.
  virtual void on_binary_client(int fd) = 0;
  /// verbosity <level>.
  virtual void set_verbosity(unsigned level) = 0;
  /// Appends the reply to one of memcached's other administration commands; false when it is not
  /// known. Asked on listeners that allow administration only.
  virtual bool administer(const memcache::Request& /*request*/, std::string& /*out*/) {
    return false;
  }
  /// Records that `client` has sent a command that changes the server. `via` names the protocol.
  virtual void on_admin_command(std::string_view /*via*/, std::string_view /*client*/,
                                std::string_view /*command*/) {}
  /// The pool `name`, of Redis servers, on this worker; null when there is none.
  virtual call::Target* redis_pool(const std::string& /*name*/) { return nullptr; }
  /// Reads or writes the file of users; the process says to `reply` what came of it.
  virtual void run_user_file_task(UserFileTask /*task*/,
                                  const std::shared_ptr<LaterReply>& /*reply*/) {}

 protected:
  ~LocalCommands() = default;
};

/// Bytes of a reply whose turn has not come that are kept before its source is paused, unless the
/// options say another number.
inline constexpr std::size_t kStashWindowBytes = std::size_t{1} << 20;

struct ServiceOptions {
  memcache::ParserLimits parser;
  memcache::ErrorWords words = memcache::ErrorWords::Proxy;
  /// flush_all and its like go to the target; elsewhere they are refused with ERROR.
  bool allows_admin = false;
  /// flush_all of a client on this machine goes to the target even without allows_admin.
  bool allows_local_flush = false;
  /// `quit` with words behind it closes, as memcached 1.6 does it; else it is an error, as
  /// memccapable wants it.
  bool quits_with_words = false;
  /// Clients may speak the text protocol, and the binary one; the first byte of each tells. Where
  /// binary is not served its clients are told so.
  bool serves_text = true;
  bool serves_binary = true;
  /// Clients may read the log streams (`watch`).
  bool allows_watch = false;
  /// Commands without a key that go to the target all the same.
  std::bitset<memcache::kCommandCount> hooked;
  /// Lines that announce a value are looked at before they are passed on (Session::is_sound).
  bool judges_lines = true;
  /// In place of a reply that was cut off before its turn came.
  std::string_view cut_line = "SERVER_ERROR kvferry: connection to backend lost\r\n";
  /// Calls of one client that may be in flight; then its requests wait.
  std::uint32_t inflight_max = 1024;
  /// Requests of one client that are started in one turn; then others get theirs.
  std::uint32_t requests_per_turn = 320;
  /// What is kept of a reply that has to wait for its turn; then its source waits, too.
  std::size_t reply_buffer_bytes = kStashWindowBytes;
  /// A client that does not read, and blocks a backend link with that, is closed after this.
  base::Millis stall_timeout{10000};
  /// How long the next kBodyProgressBytes of a streamed value may take to come from the client;
  /// and the next bytes of another large request, or of any during a drain.
  base::Millis body_timeout{30000};
  /// A client without a request for so long is closed; 0: never.
  base::Seconds idle_timeout{0};
  /// TCP keepalive is enabled on client connections.
  bool has_keepalive = false;
  /// Clients speak TLS; null: in clear. New clients get what was configured last.
  net::TlsContextPtr tls{};
  /// Clients say who they are before anything else (ASCII authentication of memcached); null: no.
  std::shared_ptr<const Credentials> credentials{};
  RespOptions resp{};
};

/// What a worker lends its services; all of it outlives them.
struct ServiceContext {
  net::Loop& loop;
  call::CallPool& calls;
  base::SlabPool& sessions;  // Pieces of session_bytes().
  base::MemoryBudget& budget;
  LocalCommands& commands;
  watch::Hub* watch = nullptr;  // Null: there are no log streams.
  // These three are required if Redis clients are served.
  ClientRegistry* clients = nullptr;
  acl::UserRegistry* users = nullptr;
  Console* console = nullptr;
  RedisHost* redis_host = nullptr;  // Null: clients of Redis learn little of the process.
};

/// Size of a session, for the pool that sessions come from.
std::size_t session_bytes() noexcept;

class Service final : public net::AcceptHandler {
 public:
  /// `target` and `limits` must outlive the service or be replaced. `process_limit` counts all
  /// clients of the process.
  Service(const ServiceContext& context, ServiceOptions options, call::Target& target,
          ClientLimit& process_limit, std::shared_ptr<ClientLimit> listener_limit);
  /// No session may be left: see is_drained().
  ~Service();
  Service(const Service&) = delete;
  Service& operator=(const Service&) = delete;

  // net::AcceptHandler
  void on_accepted(net::StreamPtr stream, const net::Address& peer) override;

  /// Requests that come from now on go to `target` and follow `options`.
  void configure(const ServiceOptions& options, call::Target& target);
  const ServiceOptions& options() const { return options_; }
  /// Where the old item of a value that was refused as too large is dropped; none for pools.
  void set_forget(base::Delegate<void(std::string_view)> forget) { forget_ = forget; }
  /// Sets the receiver of the keys that pipelined Redis requests are about to use. It may be empty.
  void set_prefetch(KeyPrefetch prefetch) { prefetch_ = prefetch; }
  /// Names the pool or route behind the listener. `stats slowlog` shows only requests to it.
  void set_pool_name(std::string_view name) { pool_id_ = observe::hash_key(name) | 1; }
  /// Sets what samples the requests for hot keys and traces. It is null while both are off.
  void set_sampler(std::unique_ptr<observe::Sampler> sampler) { sampler_ = std::move(sampler); }
  const observe::Sampler* sampler() const { return sampler_.get(); }
  /// No new requests: sessions end when what they have sent is answered.
  void drain();
  /// Closes every session at once. Calls in flight keep hulls of sessions alive until they are
  /// answered.
  void close_all();
  bool is_drained() const { return live_ == 0; }
  bool is_draining() const { return is_draining_; }
  /// Closes clients that were idle for longer than the idle timeout, and gives spare memory back;
  /// call about once a second.
  void keep_house();
  /// `visit` may end the session that it is given, but no other.
  void for_each_session(const std::function<void(Session&)>& visit);
  /// Takes over `fd`, a connection that another process has served until now. Returns false if the
  /// client had to be closed.
  bool adopt_client(int fd, const takeover::ClientState& state);

  const std::shared_ptr<ServiceStats>& shared_stats() const { return stats_; }

 private:
  friend class RespClient;
  friend class RespConnection;
  friend class Session;

  Console& console() const { return *context_.console; }
  void refuse_handshake(const PeerAddress& peer, bool has_entered);
  void release(Session& session);
  /// Made when the first binary client comes.
  BinaryDesk& binary_desk();
  /// Appends the reply to `stats <words>`. Returns false if `words` are unknown.
  bool compose_stats(std::string_view words, std::string& out) const;
  /// Tells those that watch connections.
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
  std::unique_ptr<BinaryDesk> binary_desk_;
  // Where replies to, and requests of, clients of Redis are composed.
  std::string resp_reply_;
  std::string resp_scratch_;
  redis::KeyPlaces resp_keys_;  // Of a request that is being checked.
  base::List<Session, SessionTag> sessions_;
  std::uint64_t pool_id_ = 1;  // Never 0, which Redis requests have in the slow log.
  std::size_t live_ = 0;
  std::uint64_t next_lane_ = 1;
  base::SteadyTime reads_until_{};  // Of a drain: a client that never pauses is heard so long.
  bool is_draining_ = false;
};

}  // namespace kvferry::front
