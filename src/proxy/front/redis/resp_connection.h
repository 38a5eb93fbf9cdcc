// RespConnection is the part of a Redis client that all its other parts work with, such as
// RespLogin, RespTransaction and RespBlocking. It knows the protocol version, the database and the
// target, makes calls and sends replies. README.md draws the classes above it.
//
// "The current request" is the one that RespDispatcher is handling.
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
#include "core/call/redis_pin.h"
#include "core/call/target.h"
#include "core/protocol/redis_commands/request.h"
#include "core/protocol/redis_commands/store_errors.h"
#include "core/protocol/resp/reply_writer.h"
#include "proxy/front/output_limit.h"
#include "proxy/front/protocol_client.h"
#include "proxy/front/redis/client_registry.h"
#include "proxy/front/redis/console.h"
#include "proxy/front/redis/request_log.h"

namespace kvferry::front {

struct UnblockAnswer;

/// The small settings of a connection, and what the dispatch of one request leaves for the next.
struct RespFlags {
  /// The outcome of the client's last SELECT. Client libraries ignore errors during their set-up.
  enum class Selection : std::uint8_t {
    Granted,
    Invalid,  // A server would have refused it too, so only FLUSHDB fails.
    Refused,  // The client expects another database, so every command on data fails.
  };
  /// The mode of CLIENT REPLY. SKIP passes through Next and This.
  enum class Mute : std::uint8_t { Off, Next, This, On };

  Selection selection = Selection::Granted;
  Mute mute = Mute::Off;
  bool allows_replicas = false;  // The client has sent READONLY.
  bool has_pinned = false;       // The client has used a command that may need a pin.
  bool is_silent = false;        // The reply to the current request is suppressed.
  bool follows_keyless = false;  // The newest call is that of a command without a key.
  bool is_put_off = false;       // The current request will be dispatched again.
  bool was_put_off = false;      // The current request has been dispatched before.
};

class RespConnection : public ProtocolClient {
 public:
  using Args = std::span<const std::string_view>;

  /// Replaces a reply that broke off before any of it was sent.
  static constexpr std::string_view kCutLine =
      "-UNAVAIL kvferry: connection lost after the command was sent; it may have run\r\n";
  static constexpr std::string_view kMemoryError = "OVERLOAD kvferry: memory limit reached";

  const ServiceContext& worker() const { return host_.context(); }
  net::Loop& loop() const { return worker().loop; }
  const RespOptions& options() const { return host_.options().resp; }
  ServiceStats& stats() const { return host_.stats(); }
  ClientInfo& client_info() const { return *client_info_; }
  resp::Version version() const { return version_; }
  RespFlags& flags() { return flags_; }

  std::uint32_t database() const { return database_; }
  void set_database(std::uint32_t database);
  /// Parses the argument of SELECT. Returns the error text if it is not a valid database.
  std::string_view read_database(std::string_view word, std::uint32_t& database) const;

  call::Target& target() const { return own_target_ == nullptr ? host_.target() : *own_target_; }
  /// Overrides the listener's target. Null removes the override.
  /// A target must stay valid while it is the override.
  void set_target(call::Target* target) { own_target_ = target; }
  bool has_own_target() const { return own_target_ != nullptr; }

  bool has_outstanding() const { return !session_.replies().empty(); }
  /// Stops parsing until all outstanding requests are answered. Call it when later requests may use
  /// another backend connection than earlier ones.
  void hold_later_requests() {
    if (has_outstanding()) {
      session_.hold(SessionPort::kBarrier);
    }
  }
  /// Leaves the current request in the input, to be dispatched again once all outstanding requests
  /// are answered. The caller must not answer it.
  void put_off() {
    session_.hold(SessionPort::kBarrier);
    flags_.is_put_off = true;
  }

  /// Puts off the current request, which has no key, and returns true, if a route could send it to
  /// another pool than a request with a key that is still outstanding.
  bool puts_off_keyless() {
    if (!options().is_routed || !has_outstanding() || flags_.follows_keyless) {
      return false;
    }
    put_off();
    return true;
  }

  /// Counts a request that is about to be forwarded. If the memory limit is reached, this rejects
  /// the request and returns false.
  bool can_afford(const redis::Command& command) {
    if (worker().budget.is_exhausted_for(session_.replies().size())) [[unlikely]] {
      stats().memory_refusals.add(1);
      reject(command, kMemoryError);
      return false;
    }
    stats().resp.of(command.id).calls.add(1);
    return true;
  }
  /// Reserves the next place in the reply order. The caller sends or answers the returned call.
  call::Call& make_call(redis::CommandId command) {
    call::Call& call = session_.begin_call(*this);
    call.origin.allows_replicas = flags_.allows_replicas;
    flags_.follows_keyless = false;
    call.redis_command = command;
    call.quiet = flags_.is_silent ? call::Quiet::All : call::Quiet::No;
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

  /// Returns whether any client is running MONITOR.
  bool is_monitored() const {
    return worker().watch != nullptr && worker().watch->wants(watch::Stream::RedisCommands);
  }
  RequestLog request_log() const {
    return {worker(),  session_.peer(),   client_info_.get(),
            database_, host_.pool_name(), host_.watch_source()};
  }

  /// Logs `refusal`, unless the process has logged one of its kind.
  void warn_once(const redis::StoreRefusal& refusal) const;
  /// Returns "host:port" of the local end, or an empty string if it is unknown.
  std::string local_address() const;
  /// Copies the start of a request for the slow log, as its bytes are gone when the reply arrives.
  void keep_message_prefix(call::Call& call, std::string_view bytes) const {
    if (worker().console->slow_log.is_on()) {
      call.message_prefix.keep(bytes);
    }
  }

  virtual bool is_subscribed() const = 0;
  /// Returns false if `unread_bytes` of output exceed the client's limits; it is then closed soon.
  /// `is_pushed` applies the limits of subscribers to a client that receives invalidations.
  bool may_get_more(std::size_t unread_bytes, bool is_pushed = false);

  // ClientInfo::post() lets other clients call these.

  /// Copies the sizes of the input and output buffers to the client's ClientInfo.
  void note_buffers();
  /// Writes a message of client tracking between two replies.
  void push_tracking_message(std::string_view message);
  /// Closes the connection if its user was deleted or has lost access to a subscribed channel.
  virtual void follow_rules() = 0;
  /// See RespBlocking::unblock().
  virtual void unblock(call::Unblocking how, const std::shared_ptr<UnblockAnswer>& answer) = 0;

 protected:
  explicit RespConnection(SessionPort& session);
  ~RespConnection() override;

  std::shared_ptr<ClientInfo> client_info_;
  call::Target* own_target_ = nullptr;
  std::uint32_t database_ = 0;
  resp::Version version_ = resp::Version::Two;
  RespFlags flags_;

 private:
  /// Enforces the output limits of a client that reads slowly.
  struct OutputWatch {
    explicit OutputWatch(RespConnection& client)
        : timer(net::Timer::Callback::to<&RespConnection::on_output_timer>(&client)) {}
    OutputGuard guard;
    net::Timer timer;
    bool is_over = false;
  };

  void on_output_timer();

  std::unique_ptr<OutputWatch> output_watch_;  // It is made on first use.
};

}  // namespace kvferry::front
