// EmbeddedChannel: the embedded store as a StoreChannel, in both of its protocols.
//
// Commands run in order: within send(), unless one of them waits for the flash tier. Their replies
// are kept for the end of the event-loop iteration in which their group becomes complete.
//
// Threads: that of the engine, which versions and repairs the replicas of this node.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "core/call/target.h"
#include "core/net/loop.h"
#include "core/protocol/resp/request_parser.h"
#include "ring/stores/channel.h"

namespace kvferry::convergence {

class EmbeddedChannel final : public StoreChannel, private call::ReplySink {
 public:
  /// `loop` and `target` must outlive the channel.
  EmbeddedChannel(net::Loop& loop, call::Target& target);
  EmbeddedChannel(const EmbeddedChannel&) = delete;
  EmbeddedChannel& operator=(const EmbeddedChannel&) = delete;
  virtual ~EmbeddedChannel() { abandon_calls(); }

  /// Makes the Redis commands that follow within one send() run in `database`. It has no reply.
  static void append_database(std::string& commands, std::uint32_t database) {
    commands += kDatabaseSwitch;
    commands += static_cast<char>(database);
  }

  void send(std::string_view commands) override;
  /// Forms a group of the last `count` commands that were sent. `done` receives their replies.
  void expect(std::size_t count, base::Millis extra_time, OnReplies done) override;

  /// Reports the outstanding groups as lost within this call.
  void lose_groups();
  /// Returns the number of groups whose callback has not begun.
  std::size_t group_count() const noexcept { return group_count_; }

 private:
  static constexpr char kDatabaseSwitch = '@';  // No command begins with it.

  struct Group {
    std::size_t reply_end = 0;  // An index of `ends`.
    std::size_t count = 0;      // It includes malformed commands, which have no reply there.
    OnReplies done{};
  };
  struct Queue {
    std::string bytes;
    std::vector<std::size_t> ends;
    std::vector<Group> groups;
  };

  /// These run the first of `commands`, and return its size, or 0 if it is malformed.
  std::size_t run_redis(std::string_view commands, std::uint32_t database, call::Call& call);
  std::size_t run_memcached(std::string_view commands, call::Call& call);
  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;
  void take_complete_groups();
  void deliver();
  void abandon_calls();

  net::Loop& loop_;
  call::Target& target_;
  net::Task task_;
  resp::RequestParser redis_parser_;
  std::unique_ptr<call::Call> free_call_;
  std::deque<std::unique_ptr<call::Call>> unanswered_;  // The target answers them in order.
  std::size_t group_count_ = 0;
  Queue waiting_;
  Queue delivering_;
  std::vector<std::string_view> replies_;
};

}  // namespace kvferry::convergence
