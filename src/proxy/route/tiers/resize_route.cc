#include "proxy/route/tiers/resize_route.h"

#include <vector>

#include "core/call/reply_callbacks.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/resp/reply_cursor.h"
#include "core/protocol/resp/request_writer.h"
#include "core/request/redis_answers.h"
#include "proxy/pool/redis/scan_cursor.h"
#include "proxy/pool/snapshot.h"
#include "proxy/route/keys/server_aliases.h"

namespace kvferry::route {
namespace {

/// The top bit of a server's own cursor marks the second pass, so that the number stays below 2^53
/// as the pool's does. No Redis server has so many keys that it uses this bit.
constexpr std::uint64_t kSecondPassBit = std::uint64_t{1} << (pool::ScanCursor::kShardShift - 1);
/// Marks the form for a cursor that does use that bit: twice the cursor, plus the pass.
constexpr std::uint64_t kWideCursorBit = std::uint64_t{1} << 63;

}  // namespace

ResizeCursor ResizeCursor::of(std::uint64_t number) noexcept {
  if ((number & kWideCursorBit) != 0) {
    return {.pool_cursor = (number & ~kWideCursorBit) / 2, .is_second_pass = number % 2 != 0};
  }
  return {.pool_cursor = number & ~kSecondPassBit,
          .is_second_pass = (number & kSecondPassBit) != 0};
}

std::optional<std::uint64_t> ResizeCursor::number() const noexcept {
  if ((pool_cursor & (kSecondPassBit | kWideCursorBit)) == 0) {
    return pool_cursor | (is_second_pass ? kSecondPassBit : 0);
  }
  if (pool_cursor >= kWideCursorBit / 2) {
    return std::nullopt;
  }
  return kWideCursorBit | (2 * pool_cursor + (is_second_pass ? 1 : 0));
}

const RouteChild* ResizeRoute::pick(const redis::Command& command, std::string_view /*key*/,
                                    const RouteChild& self) const {
  return command.id == redis::Id::Scan ? &self : &children()[kUsual];
}

void ResizeRoute::serve(call::Call& call, const request::RedisCommandOrBlock& ask) {
  if (ask.request == nullptr || ask.request->command.id != redis::Id::Scan) {
    pass(call, ask, children()[kUsual]);
    return;
  }
  std::vector<std::string_view> words(ask.request->args.begin(), ask.request->args.end());
  const auto number = words.size() > 1 ? pool::ScanCursor::read(words[1]) : std::nullopt;
  if (!number) {
    request::answer_redis_error(call, "ERR invalid cursor");
    return;
  }
  const ResizeCursor cursor = ResizeCursor::of(*number);
  const std::string pool_cursor = std::to_string(cursor.pool_cursor);
  words[1] = pool_cursor;
  request::RouteCommand scan;
  scan.assign(words, ask.session());
  host().hold();
  call::Call& child = call::collect_reply(
      calls(), call.origin, [this, &call, cursor](const call::WholeReply& reply) {
        const std::string translated = translate(reply.bytes, cursor.is_second_pass);
        if (!translated.empty()) {
          call::answer(call, translated, reply.code);
        } else if (reply.bytes.starts_with('-')) {
          call::answer(call, reply.bytes, memcache::ReplyCode::ServerError);
        } else {
          request::answer_redis_error(call, "ERR kvferry: a server's reply to SCAN is not usable");
        }
        host().let_go();
      });
  child.redis_command = redis::Id::Scan;
  scan.ask().send(child, *children()[cursor.is_second_pass ? kNewPool : kOldPool].target);
}

std::string ResizeRoute::translate(std::string_view reply, bool is_second_pass) const {
  std::vector<std::string_view> parts;
  std::vector<std::string_view> keys;
  if (!resp::split_array(reply, parts) || parts.size() != 2 || !resp::split_words(parts[1], keys)) {
    return {};
  }
  const auto cursor = pool::ScanCursor::read(resp::bulk_of(parts[0]).value_or(""));
  if (!cursor) {
    return {};
  }
  // The end of the first pass begins the second, and the end of the second gives the cursor 0.
  const auto next =
      ResizeCursor{.pool_cursor = *cursor, .is_second_pass = is_second_pass != (*cursor == 0)}
          .number();
  if (!next) {
    return {};
  }
  std::erase_if(keys, [&](std::string_view key) {
    return key.starts_with(kAliasMarkerPrefix) || (!is_second_pass && stays(key));
  });
  std::string out = "*2\r\n";
  const auto append = [&out](std::string_view piece) { out += piece; };
  resp::write_bulk(std::to_string(*next), append);
  out += "*" + std::to_string(keys.size()) + "\r\n";
  for (const std::string_view key : keys) {
    resp::write_bulk(key, append);
  }
  return out;
}

/// The second pass returns a key that keeps its server, so the first need not.
bool ResizeRoute::stays(std::string_view key) const {
  const auto address_in = [&](std::size_t child) -> const net::Address* {
    const pool::PoolSnapshot& pool = *snapshot_of(*children()[child].target);
    std::uint64_t unused_random_state = 0;
    const std::uint32_t index = pool.placement->select(key, unused_random_state);
    return index < pool.addresses.size() ? &pool.addresses[index] : nullptr;
  };
  const net::Address* const before = address_in(kOldPool);
  const net::Address* const after = address_in(kNewPool);
  return before != nullptr && after != nullptr && *before == *after;
}

}  // namespace kvferry::route
