// FollowingWait: a blocking command that follows its keys through failovers and slot migrations.
// It is a pin: the state that a pool keeps for one client, here with a reserved connection.
//
//   Blocked --redirected, or the server cannot serve--> Pausing --> Blocked, for the remaining time
//      \--a snapshot names another primary--> Leaving --unblocked, or kLeaveWaitMax--> Pausing
//
// A pop whose connection is lost or closed may have run. It is sent again once that server is no
// longer a primary, because a failover leaves the last writes undecided in any case. If ROLE shows
// that the server is still a primary, the pop may have lasted, and the client receives the error.
//
//   Pausing --the snapshot has it as a primary--> Probing --it is a primary--> the error
//                                                    \--no reply, or it is a replica--> Pausing
//
// XREAD with the ID $ or + is not sent again once a server may have accepted it, because it would
// skip the entries that were added in between.
//
// Lifetime:  the client owns it, as it owns every RedisPin.
// Threads:   one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/clock.h"
#include "core/call/call.h"
#include "core/call/relay.h"
#include "core/net/address.h"
#include "core/net/timer.h"
#include "core/protocol/redis_commands/request.h"
#include "core/protocol/redis_commands/waiting.h"
#include "proxy/backend/failure_text.h"
#include "proxy/pool/redis/fleet/fleet_pins.h"
#include "proxy/pool/redis/redis_backend.h"
#include "proxy/pool/redis/redis_pin.h"

namespace kvferry::pool {

/// How long a blocked client waits for a server that takes its command, unless its own timeout is
/// shorter.
inline constexpr base::Millis kOutageWaitMax{60'000};
/// How long a former primary has to confirm CLIENT UNBLOCK, or to deliver what it has popped.
inline constexpr base::Millis kLeaveWaitMax{250};

class FollowingWait final : public FleetPin, public call::Relay {
 public:
  /// `keys` are those of the command, and must not be empty. `home` must outlive this object.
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

  ~FollowingWait() override = default;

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
  void check_acceptance(bool is_asking);
  void write_asking();
  void drop_pin();
  /// Whether the command is to be sent again after `error`. Records what the next attempt needs.
  bool can_recover(const call::ReplyPart& error);
  /// Records that the last server may have accepted the command, and will not answer it.
  void note_abandoned();
  void set_error(const backend::Failure& failure);
  /// Returns the last server that was asked, or null if it is no longer a primary.
  RedisBackend* last_primary() const;
  bool must_leave();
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
  call::Call* check_ = nullptr;   // See check_acceptance().
  pool::RedisPin* pin_ = nullptr;
  placement::ServerOptions server_;  // These two describe the last server that was asked.
  net::Address address_;
  std::string redirect_;   // The last reply, if it names another node.
  std::string error_;      // What the client receives if no attempt succeeds.
  call::Failure failure_;  // Of error_.
  net::Timer timer_;
  std::optional<base::SteadyTime> deadline_;
  base::SteadyTime asked_at_{};
  base::SteadyTime trouble_since_{};
  std::uint32_t setbacks_ = 0;  // Attempts that have failed in a row.
  State state_ = State::Pausing;
  bool had_shard_ = false;         // The last server has been a shard's primary since it was asked.
  bool is_doubted_ = false;        // The command may have run on it.
  bool has_relative_id_ = false;   // The command is XREAD with the ID $ or +.
  bool has_passed_check_ = false;  // The last server has answered check_ without an error.
  bool has_lost_position_ = false;  // A server may have resolved the relative ID.
  bool is_released_ = false;
};

}  // namespace kvferry::pool
