// ChannelGate: lets one operation send several groups of commands to a StoreChannel, with no group
// of another operation in between. While the gate is held, the other groups wait in a queue.
//
//   Open --an exclusive group is sent--> Held --release()--> Open
//
// Threads: Only the thread that runs the node's replication engine uses this code.
#pragma once

#include <cstddef>
#include <deque>
#include <string>
#include <string_view>
#include <utility>

#include "ring/model/audit.h"
#include "ring/stores/channel.h"

namespace kvferry::convergence {

class ChannelGate {
 public:
  /// Sends a group of `count` commands, or queues the group while the gate is held. With
  /// `is_exclusive`, the caller holds the gate once the group is sent. From that group's callback
  /// until release(), the caller sends further commands directly to `channel`.
  void send(StoreChannel& channel, std::string_view commands, std::size_t count, bool is_exclusive,
            StoreChannel::OnReplies done) {
    if (is_held_) [[unlikely]] {
      queued_.push_back({std::string(commands), count, is_exclusive, std::move(done)});
      return;
    }
    is_held_ = is_exclusive;
    channel.send(commands);
    channel.expect(count, {}, std::move(done));
  }

  /// Opens the gate, and sends the queued groups. With `is_lost` (the connection has ended), their
  /// callbacks instead run within this call, and report lost replies.
  void release(StoreChannel& channel, bool is_lost) {
    // Only the operation that holds the gate may release it. Otherwise another group of commands
    // could run between two groups of that operation.
    KVF_AUDIT(is_held_);
    is_held_ = false;
    while (!is_held_ && !queued_.empty()) {
      Group group = std::move(queued_.front());
      queued_.pop_front();
      if (is_lost) {
        group.done(Replies{.is_lost = true});
      } else {
        send(channel, group.commands, group.count, group.is_exclusive, std::move(group.done));
      }
    }
  }

  bool is_held() const noexcept { return is_held_; }

 private:
  struct Group {
    std::string commands;
    std::size_t count = 0;
    bool is_exclusive = false;
    StoreChannel::OnReplies done;
  };

  bool is_held_ = false;
  /// The queue needs no limit, because the engine bounds its outstanding operations.
  std::deque<Group> queued_;
};

}  // namespace kvferry::convergence
