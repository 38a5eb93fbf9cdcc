// RespBlocking runs the blocking commands of one Redis client, such as BLPOP, each on a pin of its
// own (core/call/redis_pin.h). It needs only Target::pin() from the target.
//
// A blocking command starts when all earlier requests are answered, and later ones wait for it.
//
// A pin is a backend connection reserved for one client.
//
// Lifetime:  The connection outlives it.
// Threads:   It is used on one worker. Any thread may drop an UnblockAnswer.
#pragma once

#include <memory>
#include <utility>

#include "core/call/call.h"
#include "core/call/redis_pin.h"
#include "core/request/route_command.h"
#include "proxy/front/redis/later_reply.h"

namespace kvferry::front {

class RespConnection;

/// The reply to CLIENT UNBLOCK, which travels to the blocked client's worker. It is sent when the
/// last reference is dropped, so a client that has disconnected meanwhile counts as not blocked.
struct UnblockAnswer {
  explicit UnblockAnswer(std::shared_ptr<LaterReply> later) : reply(std::move(later)) {}
  UnblockAnswer(const UnblockAnswer&) = delete;
  UnblockAnswer& operator=(const UnblockAnswer&) = delete;
  ~UnblockAnswer() { reply->answer(has_unblocked ? ":1\r\n" : ":0\r\n"); }

  std::shared_ptr<LaterReply> reply;
  bool has_unblocked = false;
};

class RespBlocking {
 public:
  explicit RespBlocking(RespConnection& connection) : connection_(connection) {}

  bool is_blocked() const { return call_ != nullptr; }
  /// Sends, rejects or puts off the current request, which is a blocking command.
  void send(const redis::Request& request);
  /// Call this with the last part of every reply, before its latency is measured. Returns false if
  /// the command has moved, and will get another reply.
  bool on_reply(const call::Call& call, const call::ReplyPart& part) {
    if (&call == call_) [[unlikely]] {
      if (sends_again(part)) {
        return false;
      }
      release();
    }
    return true;
  }
  /// Releases the pin. A command that is still blocked fails before this returns.
  void release();
  /// Runs CLIENT UNBLOCK for this client, if it is blocked. It keeps `answer` until the result is
  /// in.
  void unblock(call::Unblocking how, const std::shared_ptr<UnblockAnswer>& answer);
  /// Ends the wait for an element as CLIENT UNBLOCK ERROR does. A later command that would wait for
  /// one is not started, and closes the connection.
  void dismiss();
  bool is_dismissed() const { return is_dismissed_; }
  /// Ends the wait of a blocked write, and sends it to the connection's present target. A read
  /// stays, because it could miss what arrives in between.
  void move();
  /// Ends the wait for an element without answering it, until resume() sends the command to the
  /// connection's target again. Returns true once no server has the command; until then, call it
  /// again.
  bool park();
  void resume();

 private:
  void interrupt();
  bool asks_for_position();
  bool sends_again(const call::ReplyPart& part);
  void send_again();

  RespConnection& connection_;
  call::RedisPinPtr pin_;
  call::Call* call_ = nullptr;
  /// The blocked command. Each request that is in flight for its sake shares it.
  std::shared_ptr<request::RouteCommand> kept_;
  base::SteadyTime blocked_at_{};
  bool is_moving_ = false;   // The command has been interrupted, to be sent again.
  bool is_parking_ = false;  // That must wait for resume().
  bool is_parked_ = false;   // It does wait. There is no pin.
  bool is_dismissed_ = false;
};

}  // namespace kvferry::front
