// RenamedListing translates a KEYS or SCAN, and its reply, between a client's key names and those
// that a `rename` route gives them on the server.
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

namespace kvferry::route {

/// The prefix `from` is replaced with `to`.
struct Renaming {
  std::string from;
  std::string to;
  /// Every key that reaches the route has the prefix `from`, so the server's keys without the
  /// prefix `to` belong to someone else.
  bool covers_all_keys = false;

  bool confines() const { return covers_all_keys && !to.empty() && to != from; }
};

class RenamedListing {
 public:
  /// Returns nothing unless `words` are a KEYS or SCAN that the renaming concerns.
  static std::optional<RenamedListing> of(const Renaming& renaming, const redis::Command& command,
                                          std::span<const std::string_view> words);

  /// Gives `command`, which has the same words, the pattern for the server. Returns false if the
  /// result is too large.
  bool rename_pattern(request::RouteCommand& command) const;
  /// Appends the server's reply with the client's names. Returns false if it is no list of keys.
  bool append_reply(std::string_view reply, std::string& out) const;

 private:
  explicit RenamedListing(const Renaming& renaming) : renaming_(&renaming) {}

  const Renaming* renaming_;
  bool is_scan_ = false;
  std::string_view pattern_ = "*";
  std::size_t pattern_at_ = 0;  // Its index among the words, or 0 for a SCAN without MATCH.
};

}  // namespace kvferry::route
