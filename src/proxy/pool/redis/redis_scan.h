// RedisScan runs one SCAN call on a pool. It sends the backend's own cursor to the shard that the
// client's cursor names, and translates the cursor in the reply (scan_cursor.h). Shards are scanned
// one after another, and the cursor is 0 after the last. COUNT, MATCH and TYPE are passed on.
//
// A cursor from a different set of shards is refused, because the scan could miss keys, unless
// `scan_strict` is off. After a failover the shard is scanned again from its start
// (fleet/scan_order.h).
//
// Lifetime:  from start() to the last part of the parent's reply.
// Threads:   one worker.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "core/call/call.h"
#include "core/call/relay.h"
#include "core/protocol/redis_commands/request.h"
#include "proxy/pool/kept_backends.h"
#include "proxy/pool/redis/redis_backend.h"
#include "proxy/pool/redis/redis_shared.h"
#include "proxy/pool/redis/scan_cursor.h"

namespace kvferry::pool {

class RedisScan final : public call::Relay {
 public:
  using Kept = KeptBackends<RedisBackend>;

  /// Sends the complete `request` to the shard of its cursor, and answers `parent`.
  /// `kept` and `shared` must live until then. The object destroys itself.
  static void start(const PoolContext& context, const Kept& kept, RedisShared& shared,
                    call::Call& parent, const redis::Request& request);

  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;
  void on_blocked(call::Call& call) override;

 private:
  RedisScan(const PoolContext& context, const Kept& kept, RedisShared& shared, call::Call& parent,
            const ScanPosition& position)
      : context_(context), kept_(kept), shared_(shared), parent_(parent), position_(position) {}

  void send(std::uint32_t backend, const redis::Request& request);
  /// Returns the first part of a reply, with the client's cursor in place of the backend's.
  std::string translate(std::string_view bytes) const;
  bool is_server_replaced() const;
  /// Returns the client's cursor for the next call.
  std::uint64_t next_cursor(std::uint64_t backend_cursor) const;

  PoolContext context_;
  const Kept& kept_;
  RedisShared& shared_;
  call::Call& parent_;
  ScanPosition position_;  // The position in the shard that is asked.
  /// The tags of that shard's primary and of the next one's, in a pool that has tags.
  struct Tags {
    std::uint32_t own = 0;
    std::uint32_t next = 0;
  };
  std::optional<Tags> tags_;
  std::string server_label_;  // The primary that was asked, in a pool that has tags.
  bool is_last_shard_ = false;
  bool is_spare_ = false;  // The server that was asked owns no slot.
  /// The reply is not a valid SCAN reply, so its parts are dropped and the client gets an error.
  bool is_bad_ = false;
};

}  // namespace kvferry::pool
