// ChannelGate: lets one operation send several groups of commands with no other group between.
//
//   Open --an exclusive group is sent--> Held --release()--> Open
//
// Threads: that of the engine.
#pragma once

#include <cstddef>
#include <deque>
#include <string>
#include <string_view>
#include <utility>

#include "core/base/check.h"
#include "ring/stores/channel.h"

namespace kvferry::convergence {

class ChannelGate {
 public:
  /// Sends a group of `count` commands, or queues it while the gate is held. From the callback of
  /// an exclusive group on, its sender uses the channel directly, until it calls release().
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

  /// Sends the queued groups, or reports them as lost within this call.
  void release(StoreChannel& channel, bool is_lost) {
    // Only the holder may end its turn, or another group could run between its two parts.
    KVF_DCHECK(is_held_);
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
  std::deque<Group> queued_;  // The engine bounds its outstanding operations.
};

}  // namespace kvferry::convergence
