// ChangeFeed: learns from CLIENT TRACKING in BCAST mode which keys of the source change.
//
// It has one RESP3 connection to each node. Tracking names no database, and misses SWAPDB, function
// libraries and changes to a stream's consumer groups.
//
// Errors:  A lost connection fails the source temporarily, because changes have been missed.
// Threads: one.
#pragma once

#include <string>
#include <vector>

#include "server/cli/copy/changed_keys.h"
#include "server/cli/copy/side.h"

namespace kvferry::cli {

class ChangeFeed {
 public:
  explicit ChangeFeed(Side& source) : source_(source) {}

  /// Starts tracking, and forgets the earlier keys. If the source refuses, this returns the reason.
  std::string open();
  void close();
  bool is_open() const noexcept { return !connections_.empty(); }

  /// Takes the names that have arrived, without waiting. The source buffers them until then.
  void poll();
  /// Also waits for the names that the source has already sent, and so notices a dead connection.
  void catch_up();
  /// Leaves a gap if the source has run SWAPDB since open(). It uses the source's own connection.
  void check_swaps();

  ChangedKeys& keys() noexcept { return keys_; }

 private:
  /// Returns the next reply, or an empty text if a push has come instead.
  std::string receive(RedisConnection& connection);
  std::string call(RedisConnection& connection, std::initializer_list<std::string_view> words);
  void check(const RedisConnection& connection);
  std::string count_swaps();

  Side& source_;
  std::vector<RedisConnection> connections_;
  ChangedKeys keys_;
  std::string swaps_;
};

}  // namespace kvferry::cli
