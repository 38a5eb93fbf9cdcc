// ConnectionList: the open client connections of one listener on one worker, for `stats conns`.
//
// Lifetime: An entry must be removed before it is destroyed.
// Threads:  The owning worker adds, updates and removes entries, and any thread may take a
//           snapshot. Updates take no lock.
#pragma once

#include <atomic>
#include <cstdint>
#include <mutex>
#include <vector>

#include "core/base/clock.h"
#include "core/base/intrusive_list.h"

namespace kvferry::front {

enum class ConnectionState : std::uint8_t {
  AwaitingRequest,
  ReadingRequest,  // Only a part of a request has arrived.
  RunningStats,
  Writing,  // Requests wait until the client has read its replies.
  Watching,
};

struct ConnectionTag;

class ConnectionEntry : public base::ListHook<ConnectionTag> {
 public:
  ConnectionEntry(int fd, base::SteadyTime now) noexcept : last_active_(now), fd_(fd) {}

  int fd() const noexcept { return fd_; }
  ConnectionState state() const noexcept { return state_.load(std::memory_order_relaxed); }
  void set_state(ConnectionState state) noexcept { state_.store(state, std::memory_order_relaxed); }
  /// Returns when the client last sent bytes or a call of it last ended.
  base::SteadyTime last_active() const noexcept {
    return last_active_.load(std::memory_order_relaxed);
  }
  void set_last_active(base::SteadyTime now) noexcept {
    last_active_.store(now, std::memory_order_relaxed);
  }

 private:
  std::atomic<base::SteadyTime> last_active_;
  int fd_;
  std::atomic<ConnectionState> state_{ConnectionState::AwaitingRequest};
};

struct ConnectionSnapshot {
  int fd = -1;
  ConnectionState state = ConnectionState::AwaitingRequest;
  base::SteadyTime last_active;
};

class ConnectionList {
 public:
  void add(ConnectionEntry& entry);
  /// Does nothing if `entry` was removed before.
  void remove(ConnectionEntry& entry);
  /// Returns a copy of the state of every entry.
  std::vector<ConnectionSnapshot> snapshot() const;

 private:
  mutable std::mutex mutex_;
  mutable base::List<ConnectionEntry, ConnectionTag> entries_;  // Its iteration is not const.
};

}  // namespace kvferry::front
