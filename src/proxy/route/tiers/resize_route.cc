#include "proxy/route/tiers/resize_route.h"

#include <memory>
#include <utility>
#include <vector>

#include "core/call/reply_callbacks.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/resp/reply_cursor.h"
#include "core/protocol/resp/request_writer.h"
#include "core/request/redis_answers.h"
#include "proxy/pool/redis/scan_cursor.h"
#include "proxy/pool/snapshot.h"
#include "proxy/route/keys/server_aliases.h"
#include "proxy/route/tiers/tier_route.h"

namespace kvferry::route {
namespace {

/// The top bit of a server's own cursor marks the second pass, so that the number stays below 2^53
/// as the pool's does. No Redis server has so many keys that it uses this bit.
constexpr std::uint64_t kSecondPassBit = std::uint64_t{1} << (pool::ScanCursor::kShardShift - 1);
/// Marks the form for a cursor that does use that bit: twice the cursor, plus the pass.
constexpr std::uint64_t kWideCursorBit = std::uint64_t{1} << 63;

/// The pin of a blocking command, which takes one of the new pool once the command's keys are
/// there.
class MovingWait final : public call::RedisPin {
 public:
  static call::RedisPinPtr make(const RouteSetup& setup, TierRoute& route) {
    const auto pin = std::make_shared<MovingWait>(setup, route);
    pin->self_ = pin;
    return call::RedisPinPtr(pin.get());
  }
  MovingWait(const RouteSetup& setup, TierRoute& route) : setup_(setup), route_(route) {
    setup_.host.hold();
  }
  ~MovingWait() override { setup_.host.let_go(); }

  bool is_lost() const override { return inner_ != nullptr && inner_->is_lost(); }

  void send(call::Call& call, const redis::Request& request) override {
    const std::shared_ptr<MovingWait> self = self_;
    call_ = &call;
    command_.borrow(request::RedisCommandOrBlock(request));
    command_.keep();
    awaited_ = command_.key_count() + 1;
    for (std::size_t key = 0; key < command_.key_count(); ++key) {
      route_.move_key(
          call::collect_reply(setup_.calls,
                              {.started = setup_.loop.now(), .client = route_.mover_client()},
                              [self](const call::WholeReply& reply) { self->on_moved(reply); }),
          command_.key(key), request.database);
    }
    on_moved({});
  }

  void execute(call::Call& /*call*/, const redis::Block& /*block*/) override { KVF_CHECK(false); }

  void unblock(call::Call& asker, call::Unblocking how) override {
    if (inner_ != nullptr) {
      inner_->unblock(asker, how);
    } else {
      call::answer(asker, ":0\r\n", memcache::ReplyCode::Number);
    }
  }

  void release() override {
    const std::shared_ptr<MovingWait> self = std::move(self_);
    fail("-UNBLOCKED the connection has ended\r\n");
    inner_.reset();
  }

 private:
  void fail(std::string_view line) {
    if (call::Call* const call = std::exchange(call_, nullptr)) {
      call::fail(*call, line, call::not_sent(call::FailureKind::Rejected));
    }
  }

  void on_moved(const call::WholeReply& reply) {
    if (reply.failure || memcache::is_error(reply.code)) {
      fail(reply.bytes.starts_with('-') ? reply.bytes : kNoAnswerLine);
    }
    if (--awaited_ != 0 || call_ == nullptr) {
      return;
    }
    call::Call& call = *std::exchange(call_, nullptr);
    const redis::Request* const request = command_.ask().request;
    KVF_CHECK(request != nullptr);
    inner_ = route_.pin(call, *request, call::PinUse::Waiting);
    if (inner_ != nullptr) {
      inner_->send(call, *request);
    }
  }

  const RouteSetup& setup_;
  TierRoute& route_;
  std::shared_ptr<MovingWait> self_;  // The client's share. Each move in flight has another.
  request::RouteCommand command_;
  call::Call* call_ = nullptr;  // Set until it is answered or passed on.
  std::size_t awaited_ = 0;
  call::RedisPinPtr inner_;
};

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

call::RedisPinPtr ResizeRoute::pin(call::Call& call, const redis::Request& request,
                                   call::PinUse use) {
  const RouteChild& usual = children()[kUsual];
  return use == call::PinUse::Waiting && usual.is_route
             ? MovingWait::make(setup(), static_cast<TierRoute&>(*usual.target))
             : NativeRoute::pin(call, request, use);
}

/// The target of PUBLISH decides where a client subscribes. serve() still publishes at the owner.
call::Target* ResizeRoute::next_target(const redis::Command& command, std::string_view /*key*/) {
  return children()[command.id == redis::Id::Publish ? kAllServers : kUsual].target;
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
