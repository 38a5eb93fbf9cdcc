// FollowingWatch: the pin of a transaction in a pool whose keys may move to another server.
// A pin is a backend connection reserved for one client. A snapshot is an immutable version of the
// pool's servers and settings.
//
// WATCH cannot move, because the new server does not know what happened before. The pin is
// therefore lost when a snapshot or the server itself shows that the keys are elsewhere, and EXEC
// returns null as if a watched key had changed. Other commands that the server has redirected go
// through the pool, in their order. A script that may write is never sent again.
//
// Lifetime:  until it is released and all its requests are answered.
// Threads:   one worker.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "core/call/call.h"
#include "core/net/address.h"
#include "core/protocol/redis_commands/request.h"
#include "proxy/pool/redis/fleet/fleet_pins.h"
#include "proxy/pool/redis/redis_backend.h"
#include "proxy/pool/redis/redis_pin.h"

namespace kvferry::pool {

class FollowingWatch final : public FleetPin {
 public:
  /// Takes over `pin`, a connection to `backend`, which is the primary of `shard` and of `keys`.
  /// `home` must outlive this object.
  FollowingWatch(FleetPins& home, pool::RedisPin& pin, const RedisBackend& backend,
                 std::uint32_t shard, std::vector<std::string> keys);

  bool is_lost() const override { return has_moved_ || pin_->is_lost(); }
  void send(call::Call& call, const redis::Request& request) override;
  void execute(call::Call& call, const redis::Block& block) override;
  void unblock(call::Call& asker, call::Unblocking how) override { pin_->unblock(asker, how); }
  void release() override;
  void follow() override;

 private:
  class Sent;

  ~FollowingWatch() override = default;

  void note_moved();
  /// Returns true, and loses the pin, if `error` shows that the keys are elsewhere.
  bool notice(std::string_view error);
  void drop_user();

  FleetPins& home_;
  pool::RedisPin* pin_;  // Null after release().
  placement::ServerOptions server_;
  net::Address address_;
  std::vector<std::string> keys_;  // The watched keys, and those that selected the server.
  std::uint32_t shard_;
  std::uint32_t users_ = 1;  // The client, and each request that is outstanding.
  bool has_moved_ = false;
  bool is_watching_ = false;
  bool is_queueing_ = false;  // The server has received MULTI (`transactions: session`).
  bool is_first_request_ = true;
};

}  // namespace kvferry::pool
