// RespConnection is the part of a Redis client that RespLogin, RespTransaction and RespBlocking
// work with. It knows the protocol version, the database and the target, makes calls and sends
// replies. RespClient derives from it and adds parsing and dispatch.
//
// "The current request" is the one that RespClient is dispatching.
//
// A call is one request in flight, and the target is the pool, route or store that receives it.
//
// Lifetime:  Its Session owns it, and it outlives all calls that it has made.
// Threads:   It is used on one worker.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "core/call/call.h"
#include "core/call/target.h"
#include "core/protocol/redis_commands/request.h"
#include "core/protocol/resp/reply_writer.h"
#include "proxy/front/redis/client_registry.h"
#include "proxy/front/redis/console.h"
#include "proxy/front/redis/request_log.h"
#include "proxy/front/session.h"

namespace kvferry::front {

class RespConnection : public call::ReplySink {
 public:
  using Args = std::span<const std::string_view>;

  /// Replaces a reply that broke off before any of it was sent.
  static constexpr std::string_view kCutLine =
      "-UNAVAIL kvferry: connection lost after the command was sent; it may have run\r\n";
  static constexpr std::string_view kMemoryError = "OVERLOAD kvferry: memory limit reached";

  RespConnection(const RespConnection&) = delete;
  RespConnection& operator=(const RespConnection&) = delete;

  const ServiceContext& worker() const { return service_.context_; }
  net::Loop& loop() const { return worker().loop; }
  const RespOptions& options() const { return service_.options_.resp; }
  ServiceStats& stats() const { return *service_.stats_; }
  ClientInfo& client_info() const { return *client_info_; }
  resp::Version version() const { return version_; }

  std::uint32_t database() const { return database_; }
  void set_database(std::uint32_t database);
  /// Parses the argument of SELECT. Returns the error text if it is not a valid database.
  std::string_view read_database(std::string_view word, std::uint32_t& database) const;

  call::Target& target() const { return own_target_ == nullptr ? *service_.target_ : *own_target_; }
  /// Overrides the listener's target. Null removes the override.
  /// A target must stay valid while it is the override.
  void set_target(call::Target* target) { own_target_ = target; }

  bool has_outstanding() const { return !session_.replies_.empty(); }
  /// Stops parsing until all outstanding requests are answered. Call it when later requests may use
  /// another backend connection than earlier ones.
  void hold_later_requests() {
    if (has_outstanding()) {
      session_.hold(Session::kBarrier);
    }
  }
  /// Leaves the current request in the input, to be dispatched again once all outstanding requests
  /// are answered. The caller must not answer it.
  void put_off() {
    session_.hold(Session::kBarrier);
    is_put_off_ = true;
  }

  /// Puts off the current request, which has no key, and returns true, if a route could send it to
  /// another pool than a request with a key that is still outstanding.
  bool puts_off_keyless() {
    if (!options().is_routed || !has_outstanding() || follows_keyless_) {
      return false;
    }
    put_off();
    return true;
  }

  /// Counts a request that is about to be forwarded. If the memory limit is reached, this rejects
  /// the request and returns false.
  bool can_afford(const redis::Command& command) {
    if (worker().budget.is_exhausted_for(session_.replies_.size())) [[unlikely]] {
      stats().memory_refusals.add(1);
      reject(command, kMemoryError);
      return false;
    }
    stats().resp.of(command.id).calls.add(1);
    return true;
  }
  /// Reserves the next place in the reply order. The caller sends or answers the returned call.
  call::Call& make_call(redis::CommandId command) {
    call::Call& call = session_.begin_call();
    call.origin.allows_replicas = allows_replicas_;
    call.sink = this;
    follows_keyless_ = false;
    call.redis_command = command;
    call.quiet = is_silent_ ? call::Quiet::All : call::Quiet::No;
    return call;
  }
  /// Like make_call(), and shows `request` to the slow log, the sampler and key tracking.
  virtual call::Call& make_call_for(const redis::Request& request) = 0;
  /// Shows a transaction to the slow log and the sampler, and counts its commands.
  void observe(call::Call& call, const redis::Block& block);
  /// Answers the current request with the encoded `reply`, unless CLIENT REPLY suppresses it.
  void answer(std::string_view reply);
  /// Answers the current request with `error`, and fails the open transaction.
  virtual void reject(const redis::Command& command, std::string_view error) = 0;
  /// Passes on the reply to a call that the client did not request, without counting it.
  call::Flow pass_uncounted(call::Call& call, const call::ReplyPart& part) {
    return session_.replies_.take(call, part);
  }

  /// Returns whether any client is running MONITOR.
  bool is_monitored() const {
    return worker().watch != nullptr && worker().watch->wants(watch::Stream::RedisCommands);
  }
  RequestLog request_log() const {
    return {worker(),  session_.peer(),     client_info_.get(),
            database_, service_.pool_name_, service_.watch_source()};
  }

  bool is_open() const { return session_.phase_ == Session::Phase::Open; }
  bool is_closed() const { return session_.phase_ == Session::Phase::Dead; }
  /// Reads no further request, and closes the connection when all replies have been sent.
  void close_after_reply() { session_.phase_ = Session::Phase::Ending; }
  /// Starts the handshake timeout, unless it is already running.
  void start_login_timeout() { session_.await_login(); }
  void cancel_login_timeout() { session_.login_timer_.reset(); }

 protected:
  /// The outcome of the client's last SELECT. Client libraries ignore errors during their set-up.
  enum class Selection : std::uint8_t {
    Granted,
    Invalid,  // A server would have refused it too, so only FLUSHDB fails.
    Refused,  // The client expects another database, so every command on data fails.
  };

  explicit RespConnection(Session& session);
  ~RespConnection();

  /// Returns "host:port" of the local end, or an empty string if it is unknown.
  std::string local_address() const;
  /// Copies the start of a request for the slow log, as its bytes are gone when the reply arrives.
  void keep_message_prefix(call::Call& call, std::string_view bytes) const {
    if (worker().console->slow_log.is_on()) {
      call.message_prefix.keep(bytes);
    }
  }

  Session& session_;
  Service& service_;
  std::shared_ptr<ClientInfo> client_info_;
  call::Target* own_target_ = nullptr;
  std::uint32_t database_ = 0;
  resp::Version version_ = resp::Version::Two;
  Selection selection_ = Selection::Granted;
  bool allows_replicas_ = false;  // The client has sent READONLY.
  bool is_silent_ = false;        // The reply to the current request is suppressed.
  bool follows_keyless_ = false;  // The newest call is that of a command without a key.
  bool is_put_off_ = false;       // The current request will be dispatched again.
};

}  // namespace kvferry::front
