// LateReplies: what a backend still owes to calls that have run out of time.
//
// Such a call was answered with a failure, but its reply will come, and must reach nobody else: it
// is read and dropped. Kept in order; all of them stand before the replies to calls that wait.
//
// Threads: one worker.
#pragma once

#include <cstdint>
#include <deque>

#include "protocol/memcache/command.h"
#include "protocol/memcache/reply.h"

namespace kvferry::backend {

struct LateReply {
  memcache::Command command{};  // Of memcached: what was asked, and ...
  memcache::ReplyKind kind{};   // ... the shape of the answer.
  std::uint32_t sent_at_ms = 0;
  std::uint32_t count = 1;  // Replies to the same call that have not ended.
};

class LateReplies {
 public:
  bool empty() const { return replies_.empty(); }
  std::size_t size() const { return replies_.size(); }
  /// Whose reply comes next.
  const LateReply& front() const { return replies_.front(); }
  void add(const LateReply& reply) { replies_.push_back(reply); }
  /// One reply has ended; true when it was the last one to its call.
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
