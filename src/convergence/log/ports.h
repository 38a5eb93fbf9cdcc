// Storage and Outbox: all that the log of one range needs from its surroundings.
//
// Neither calls back before the call that it received has returned. Arguments are valid only during
// the call.
//
// Threads: that of the replica.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "convergence/log/messages.h"

namespace kvferry::convergence::log {

/// The present time, which the owner passes to each call.
struct Now {
  base::SteadyTime steady{};
  std::int64_t unix_ms = 0;  // It only makes versions comparable by time, and may be wrong.
};

class Outbox {
 public:
  /// `to` may be the sender's own node.
  virtual void send(NodeId to, const Message& message) = 0;

 protected:
  ~Outbox() = default;
};

struct StorageResult {
  std::string effects{};            // Of execute(), as in Entry.
  std::string replies{};            // Of execute() and read().
  std::vector<Version> versions{};  // Of inspect().
};

/// The first four operations are atomic. They take effect in the order of their calls, and each
/// ends with Replica::on_stored() in that order. If one fails or times out, the owner destroys
/// the replica, which would otherwise keep leading with a store that hangs. It makes a new one from
/// the stored marks once no operation can take effect any more.
class Storage {
 public:
  /// Runs the requests, gives `version` to the keys that they change, and stores `marks`.
  virtual void execute(std::string_view requests, const Version& version, const Marks& marks) = 0;
  virtual void read(std::string_view requests) = 0;
  /// Runs the entries' effects, if there are any, sets their versions, and stores `marks`.
  virtual void apply(std::span<const Entry> entries, const Marks& marks) = 0;
  virtual void inspect(std::span<const std::string> keys) = 0;

  /// Gives each key of the range the version and content that it has on `source` at some moment
  /// after this call. That includes keys whose version is higher here, or that `source` lacks.
  /// It ends with Replica::on_copied(), and no other operation changes data meanwhile.
  virtual void copy_all(NodeId source) = 0;
  virtual void copy_keys(NodeId source, std::span<const std::string> keys) = 0;

 protected:
  ~Storage() = default;
};

}  // namespace kvferry::convergence::log
