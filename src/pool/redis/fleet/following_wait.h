// FollowingWait: a blocking command that follows its keys through failovers and slot migrations.
//
//   Blocked --redirected, or the server cannot serve--> Pausing --> Blocked, for the remaining time
//      \--a snapshot names another primary--> Leaving --unblocked, or kLeaveWaitMax--> Pausing
//
// A pop whose connection is lost may have run. It is sent again once another server has become the
// primary, because a failover leaves the last writes undecided in any case. If ROLE shows that the
// old server is still the primary, the pop may have lasted, and the client receives the error.
//
//   Pausing --the primary is the same--> Probing --it is a primary--> the error
//                                           \--no reply, or it is a replica--> Pausing
//
// Lifetime:  the client's, as that of every RedisPin.
// Threads:   one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "call/call.h"
#include "call/relay.h"
#include "net/address.h"
#include "net/timer.h"
#include "pool/redis/fleet/fleet_pins.h"
#include "pool/redis/redis_backend.h"
#include "pool/redis/redis_pin.h"
#include "protocol/redis_commands/request.h"
#include "protocol/redis_commands/waiting.h"

namespace kvferry::pool {

/// How long a blocked client waits for a server that takes its command, unless its own timeout is
/// shorter.
inline constexpr base::Millis kOutageWaitMax{60'000};
/// How long a former primary has to confirm CLIENT UNBLOCK, or to deliver what it has popped.
inline constexpr base::Millis kLeaveWaitMax{250};

class FollowingWait final : public FleetPin, public call::Relay {
 public:
  FollowingWait(FleetPins& home, std::vector<std::string> keys);

  bool is_lost() const override { return false; }
  void send(call::Call& call, const redis::Request& request) override;
  /// Fails, because a blocked client has no transaction here.
  void execute(call::Call& call, const redis::Block& block) override;
  void unblock(call::Call& asker, call::Unblocking how) override;
  void release() override;
  void follow() override;

  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;
  void on_blocked(call::Call& call) override;

 private:
  enum class State : std::uint8_t { Blocked, Leaving, Pausing, Probing, Replying };

  ~FollowingWait() = default;

  // Each of these functions may answer the client, which ends this object.
  void on_timer();
  void attempt();
  void block_on(RedisBackend& backend, bool is_asking);
  void probe(RedisBackend& backend);
  void on_probed(const call::ReplyPart& part);
  void give_up(bool has_timed_out);
  call::Flow finish(const call::ReplyPart& part);

  /// Takes a connection for a new child call. If it returns false, that call has been answered.
  bool connect(RedisBackend& backend);
  void write(call::Call& call, const redis::Command& command,
             std::span<const std::string_view> words);
  void drop_pin();
  /// Whether the command is to be sent again after `error`. Records what the next attempt needs.
  bool can_recover(const call::ReplyPart& error);
  void pause();
  net::Loop& loop() const { return home_.context_.loop; }

  FleetPins& home_;
  std::vector<std::string> keys_;
  std::vector<std::string> words_;
  const redis::Command* command_ = nullptr;
  redis::Waiting waiting_;
  resp::Version version_ = resp::Version::Two;
  std::uint32_t database_ = 0;
  call::Call* parent_ = nullptr;  // Null once it has its reply.
  pool::RedisPin* pin_ = nullptr;
  placement::ServerOptions server_;  // These two describe the last server that was asked.
  net::Address address_;
  std::optional<net::Address> doubted_;  // The server on which the command may have run.
  std::string redirect_;                 // The last reply, if it names another node.
  std::string error_;                    // What the client receives if no attempt succeeds.
  call::Failure failure_;                // Of error_.
  net::Timer timer_;
  std::optional<base::SteadyTime> deadline_;
  base::SteadyTime asked_at_{};
  base::SteadyTime trouble_since_{};
  std::uint32_t setbacks_ = 0;  // Attempts that have failed in a row.
  State state_ = State::Pausing;
  bool may_be_unblocked_ = false;  // The reply has overtaken our own CLIENT UNBLOCK.
  bool is_released_ = false;
};

}  // namespace kvferry::pool
