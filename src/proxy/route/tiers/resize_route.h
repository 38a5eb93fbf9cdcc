// ResizeRoute is the root for the Redis clients of `kvferry pool resize`. Its first child serves
// the present step of the resize, and gets all requests but SCAN.
//
// SCAN goes through the old pool, and then through the new one. A key is copied before it is
// deleted, so one that the first pass misses is in the new pool before the second pass begins. The
// cursors are the same in every step, so an iteration can outlast a step or a restart.
//
// Subscribers use a pool with the servers of both lists, so they hear the messages of every step.
// While keys move, a blocking command moves its keys first, and then waits on their new server.
//
// Threads: It is used on one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "proxy/route/native_route.h"

namespace kvferry::route {

/// A pool's cursor, and the pass to which it belongs.
struct ResizeCursor {
  std::uint64_t pool_cursor = 0;
  bool is_second_pass = false;

  static ResizeCursor of(std::uint64_t number) noexcept;
  /// Returns nothing if `pool_cursor` leaves no room for the pass.
  std::optional<std::uint64_t> number() const noexcept;
};

class ResizeRoute final : public NativeRoute {
 public:
  static constexpr std::size_t kUsual = 0;
  static constexpr std::size_t kOldPool = 1;
  static constexpr std::size_t kNewPool = 2;
  static constexpr std::size_t kAllServers = 3;

  using NativeRoute::NativeRoute;
  using NativeRoute::send;
  void send(call::Call& call, const memcache::Request& request) override {
    pass(call, request, children()[kUsual]);
  }
  call::RedisPinPtr pin(call::Call& call, const redis::Request& request, call::PinUse use) override;

 private:
  call::Target* next_target(const redis::Command& command, std::string_view key) override;
  void serve(call::Call& call, const request::RedisCommandOrBlock& ask) override;
  /// Returns the client's reply for that of a pool, or an empty text if the latter is malformed.
  std::string translate(std::string_view reply, bool is_second_pass) const;
  bool stays(std::string_view key) const;
};

}  // namespace kvferry::route
