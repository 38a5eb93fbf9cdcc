// RenamedRequest is a Redis command or transaction with the names that it has on the server behind
// a `rename` route: those of its keys, its channels, and the patterns of SORT. RenamedListing
// translates the patterns of listings.
//
// Lifetime: The result of ask() may borrow the client's bytes. It is valid until the next rename()
//           or reset().
// Threads:  One worker.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/request/route_command.h"
#include "proxy/route/rename/renaming.h"

namespace kvferry::route {

/// Returns the indexes of the BY and GET patterns from which a SORT or SORT_RO forms key names.
std::vector<std::size_t> find_key_patterns(std::span<const std::string_view> words);

/// Sets `out` to the server's name for a channel that PUBSUB NUMSUB or SHARDNUMSUB asks about.
void counted_channel_to_server(const Renaming& renaming, const redis::Command& command,
                               std::string_view channel, std::string& out);

class RenamedRequest {
 public:
  /// Returns false if the result is too large.
  bool rename(const Renaming& renaming, const request::RedisCommandOrBlock& ask);
  request::RedisCommandOrBlock ask() const {
    return block_ ? request::RedisCommandOrBlock(*block_) : command_.ask();
  }
  /// Requires that the last rename() was for a single command.
  const redis::Request& request() const;
  /// Frees large buffers.
  void reset();

 private:
  bool rename_command(const Renaming& renaming, const redis::Request& request);
  bool rename_block(const Renaming& renaming, const redis::Block& block);
  bool rename_message(const Renaming& renaming, const redis::Request& request);
  bool rename_key_patterns(const Renaming& renaming);
  bool rename_counted_channels(const Renaming& renaming, const redis::Request& request);

  request::RouteCommand command_;
  std::string name_;  // Scratch for one renamed word.
  std::optional<redis::Block> block_;
  std::string block_bytes_;
  std::vector<redis::QueuedCommand> block_commands_;
};

}  // namespace kvferry::route
