// Mailbox lets other threads run functions on a loop. The control thread publishes snapshots
// through it. A lock guards the queue, because messages (reloads, DNS answers, ejections) are rare.
//
// Lifetime: the loop and the senders share it, because a sender may outlive the loop.
// Threads: any thread may post. Messages run on the loop's thread, in the order in which each
// sender posted them.
#pragma once

#include <functional>
#include <mutex>
#include <vector>

namespace kvferry::net {

class Mailbox {
 public:
  using Message = std::function<void()>;

  /// Takes ownership of `wake_fd`, an eventfd that the loop watches. A post to an empty mailbox
  /// writes to it.
  explicit Mailbox(int wake_fd) noexcept : wake_fd_(wake_fd) {}
  ~Mailbox();
  Mailbox(const Mailbox&) = delete;
  Mailbox& operator=(const Mailbox&) = delete;

  /// Silently drops the message after close().
  void post(Message message);
  /// Makes the loop run an iteration.
  void wake() const noexcept;
  /// Removes and returns all messages. Only the loop's thread may call it.
  std::vector<Message> take();
  /// Drops the queued messages and all later ones. The loop calls it when it is destroyed.
  void close();
  int wake_fd() const noexcept { return wake_fd_; }

 private:
  std::mutex mutex_;
  std::vector<Message> messages_;
  bool is_closed_ = false;
  int wake_fd_;
};

}  // namespace kvferry::net
