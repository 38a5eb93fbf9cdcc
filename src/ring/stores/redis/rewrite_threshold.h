// RewriteThreshold: keeps a managed server from rewriting an append-only file that holds little but
// new data.
//
// A server rewrites its file whenever that has doubled, so a refill would make it fork and save the
// same keys several times, with nothing to drop. The node therefore raises the default of
// `auto-aof-rewrite-min-size` by what the server's memory has grown since the last rewrite, or else
// since the connection was made. It leaves an operator's own setting alone.
//
// Errors:   A command that fails is repeated after the next INFO.
// Lifetime: `link` must outlive this object.
// Threads:  that of the engine.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "ring/stores/redis/redis_link.h"

namespace kvferry::convergence {

/// The default of Redis and Valkey.
inline constexpr std::uint64_t kRewriteBytesMin = std::uint64_t{64} << 20;
/// The threshold moves in such steps, so a server whose memory is steady receives no commands.
inline constexpr std::uint64_t kRewriteStepBytes = std::uint64_t{8} << 20;

class RewriteThreshold {
 public:
  explicit RewriteThreshold(RedisLink& link) noexcept : link_(link) {}

  void on_connected() noexcept {
    rewrites_.reset();
    threshold_bytes_ = 0;
  }
  /// Takes in a reply to INFO, and sends the new threshold if there is one.
  void follow(std::string_view info);
  /// Returns the size that the server's files will reach during their next rewrite, or 0 while its
  /// threshold is unknown.
  std::uint64_t peak_bytes(std::string_view info) const;

 private:
  void on_setting(std::string_view reply);

  RedisLink& link_;
  std::optional<std::uint64_t> rewrites_;  // The server's count of them.
  std::uint64_t memory_bytes_ = 0;         // As of the last change of `rewrites_`.
  std::uint64_t threshold_bytes_ = 0;      // It is 0 while the server's setting is unknown.
  std::optional<std::uint64_t>
      setting_bytes_;  // What the server uses, which may be an operator's value.
};

}  // namespace kvferry::convergence
