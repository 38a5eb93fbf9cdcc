// Channel: a pipeline of commands to one store, whose replies come back in groups and in order.
//
// Lifetime: the replies are valid only during the callback that receives them.
// Threads:  that of the engine.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <string_view>

#include "base/callback.h"
#include "base/clock.h"

namespace kvferry::convergence {

/// The whole replies to one group of commands.
struct Replies {
  std::span<const std::string_view> all{};
  bool is_lost = false;  // The store has closed, and the commands may or may not have run.

  /// Removes the first reply and returns it. There must be one.
  std::string_view next() noexcept {
    const std::string_view first = all.front();
    all = all.subspan(1);
    return first;
  }
};

class Channel {
 public:
  using OnReplies = base::Callback<void(Replies)>;

  /// Queues whole commands.
  virtual void send(std::string_view commands) = 0;
  /// Ends a group of `count` commands, which may be none. `done` runs after the callbacks of all
  /// earlier groups, and never within this call. `extra_time` is added to the reply timeout.
  virtual void expect(std::size_t count, base::Millis extra_time, OnReplies done) = 0;

 protected:
  ~Channel() = default;
};

/// A reusable buffer that has grown beyond this is released after use.
inline constexpr std::size_t kStoreBufferBytesKept = std::size_t{256} * 1024;

inline void recycle(std::string& buffer) {
  if (buffer.capacity() > kStoreBufferBytesKept) {
    std::string().swap(buffer);
  }
  buffer.clear();
}

/// Returns the first line of a reply, shortened for use in a log message.
inline std::string quote_reply(std::string_view reply) {
  constexpr std::size_t kQuotedBytesMax = 200;
  return "\"" + std::string(reply.substr(0, reply.find('\r')).substr(0, kQuotedBytesMax)) + "\"";
}

}  // namespace kvferry::convergence
