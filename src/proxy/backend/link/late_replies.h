// LateReplies: the replies that a backend has yet to send for calls that have timed out.
//
// Those calls have already failed, so the link reads and discards these replies. They are kept in
// order, and all of them precede the replies to the calls that still wait.
//
// Threads: one worker.
#pragma once

#include <cstdint>
#include <deque>

#include "core/protocol/memcache/command.h"
#include "core/protocol/memcache/reply.h"

namespace kvferry::backend {

struct LateReply {
  memcache::Command command{};  // For memcached: the request's command.
  memcache::ReplyKind kind{};   // For memcached: the shape of the reply.
  std::uint32_t sent_at_ms = 0;
  std::uint32_t count = 1;  // The outstanding replies to this call.
};

class LateReplies {
 public:
  bool empty() const { return replies_.empty(); }
  std::size_t size() const { return replies_.size(); }
  /// This function and on_ended() require that the queue is not empty.
  const LateReply& front() const { return replies_.front(); }
  void add(const LateReply& reply) { replies_.push_back(reply); }
  /// Counts the end of a reply, and returns true if it was the last one to its call.
  bool on_ended() {
    if (--replies_.front().count != 0) {
      return false;
    }
    replies_.pop_front();
    return true;
  }
  void clear() { replies_.clear(); }

 private:
  std::deque<LateReply> replies_;
};

}  // namespace kvferry::backend
