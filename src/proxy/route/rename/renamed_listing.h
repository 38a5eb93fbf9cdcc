// RenamedListing translates a command that lists names by a pattern, and its reply, between a
// client and the server behind a `rename` route. These commands are KEYS, SCAN, PUBSUB CHANNELS and
// PUBSUB SHARDCHANNELS.
//
// Lifetime: The renaming and the words must outlive it.
// Threads:  Any one.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "core/request/route_command.h"
#include "proxy/route/rename/renaming.h"

namespace kvferry::route {

class RenamedListing {
 public:
  /// Returns nothing unless `words` are a listing that the renaming concerns.
  static std::optional<RenamedListing> of(const Renaming& renaming, const redis::Command& command,
                                          std::span<const std::string_view> words);

  /// Gives `command`, which has the same words, the pattern for the server. Returns false if the
  /// result is too large.
  bool rename_pattern(request::RouteCommand& command) const;
  /// Appends the server's reply with the client's names. Returns false if it is no list of names.
  bool append_reply(std::string_view reply, std::string& out) const;

 private:
  RenamedListing(const Renaming& renaming, redis::CommandId id) : renaming_(&renaming), id_(id) {}

  std::string server_pattern() const;

  const Renaming* renaming_;
  redis::CommandId id_;
  std::string_view pattern_ = "*";
  std::size_t pattern_at_ = 0;  // Its index among the words, or 0 if the command has none.
};

}  // namespace kvferry::route
