#include "proxy/pool/redis/redis_scan.h"

#include <algorithm>
#include <vector>

#include "core/protocol/resp/array_walker.h"
#include "core/protocol/resp/request_writer.h"
#include "proxy/backend/failure_text.h"
#include "proxy/fanout/merge_failure.h"
#include "proxy/fanout/merge_text.h"
#include "proxy/pool/redis/fleet/scan_order.h"
#include "proxy/pool/redis/fleet/spares.h"

namespace kvferry::pool {

using call::Call;
using call::Flow;
using call::ReplyPart;
using memcache::ReplyCode;
using redis::Request;

namespace {

static_assert(ScanPositions::kNumberBits == ScanCursor::kFingerprintShift);

constexpr std::string_view kOver = "*2\r\n$1\r\n0\r\n*0\r\n";
constexpr std::string_view kBadCursor = "-ERR invalid cursor\r\n";
constexpr std::string_view kOutdatedCursor =
    "-ERR invalid cursor (kvferry: the pool's servers or slots have changed; start again at 0)\r\n";

/// Restarts the shard if its server has changed, because another server's cursor is meaningless.
/// That repeats keys but misses none. If slots have moved too, the order of the shards may differ,
/// so the whole iteration restarts.
void check_server_tag(const PoolSnapshot& snapshot, const ScanOrder& order,
                      ScanPosition& position) {
  if (position.shard >= order.shards.size() ||
      position.server_tag != server_tag(snapshot, order.shards[position.shard])) {
    position.backend_cursor = 0;
    position.shard = position.fingerprint == order.fingerprint ? position.shard : 0;
  }
}

/// Returns the payload of a bulk string: "abc" for "$3\r\nabc\r\n".
std::string_view bulk_text(std::string_view bulk) {
  const std::size_t begin = bulk.find('\n') + 1;
  return bulk.size() < begin + 2 ? std::string_view() : bulk.substr(begin, bulk.size() - begin - 2);
}

}  // namespace

void RedisScan::start(const PoolContext& context, const Kept& kept, RedisShared& shared,
                      Call& parent, const Request& request) {
  const auto number = request.args.size() > 1 ? ScanCursor::read(request.args[1]) : std::nullopt;
  if (!number || *number > ScanCursor::kNumberMax) {
    call::answer(parent, kBadCursor, ReplyCode::ServerError);
    return;
  }
  const ScanCursor cursor = ScanCursor::of(*number);
  const bool has_tags = has_server_tags(kept.snapshot());
  const unsigned tag_bits = has_tags ? kServerTagBits : 0;
  std::optional<ScanPosition> position = ScanPosition{
      .backend_cursor = cursor.backend_cursor >> tag_bits,
      .shard = cursor.shard,
      .fingerprint = cursor.fingerprint,
      .server_tag = static_cast<std::uint32_t>(cursor.backend_cursor % (1U << tag_bits))};
  if (cursor.is_kept()) {
    position = shared.positions.find(cursor.position(), context.loop.now());
  }
  const ScanOrder order = scan_order(kept.snapshot());
  const std::uint32_t fingerprint = order.fingerprint;
  const bool is_of_others = position && *number != 0 && position->fingerprint != fingerprint;
  if (is_of_others) {
    shared.counts.add(RedisEvent::ScanTopologyBreak);
  }
  if (!position || (is_of_others && kept.options().redis.is_scan_strict)) {
    call::answer(parent, position ? kOutdatedCursor : kBadCursor, ReplyCode::ServerError);
    return;
  }
  if (has_tags) {
    check_server_tag(kept.snapshot(), order, *position);
  }
  if (position->shard >= order.shards.size()) {
    // The pool has fewer shards than when the scan began.
    call::answer(parent, kOver, ReplyCode::Value);
    return;
  }
  position->fingerprint = fingerprint;
  // NOLINTNEXTLINE(cppcoreguidelines-owning-memory): owns itself until the last part
  auto* const scan = new RedisScan(context, kept, shared, parent, *position);
  parent.source = scan;
  const std::uint32_t shard = order.shards[position->shard];
  scan->is_last_shard_ = position->shard + 1 == order.shards.size();
  if (has_tags) {
    const std::uint32_t next = scan->is_last_shard_ ? shard : order.shards[position->shard + 1];
    scan->tags_ = {.own = server_tag(kept.snapshot(), shard),
                   .next = server_tag(kept.snapshot(), next)};
    scan->server_label_ = kept.list()[shard]->server().label;
    scan->is_spare_ = shard >= kept.primaries().size();
  }
  scan->send(shard, request);
  // NOLINTNEXTLINE(clang-analyzer-cplusplus.NewDeleteLeaks): its call holds it
}

void RedisScan::send(std::uint32_t backend, const Request& request) {
  std::vector<std::string_view> words(request.args.begin(), request.args.end());
  const std::string cursor = std::to_string(position_.backend_cursor);
  words[1] = cursor;
  std::string bytes;
  resp::append_request(words, bytes);
  Call& call = context_.calls.acquire_child(parent_, *this);
  child_ = &call;
  call.command = parent_.command;
  call.redis_command = parent_.redis_command;
  kept_.list()[backend]->lane(request.version, request.database).forward(call, bytes);
}

bool RedisScan::is_server_replaced() const {
  return !is_spare_ && std::ranges::none_of(kept_.primaries(), [this](const auto& primary) {
    return primary->server().label == server_label_;
  });
}

std::uint64_t RedisScan::next_cursor(std::uint64_t backend_cursor) const {
  ScanPosition next = position_;
  if (tags_ && is_server_replaced()) {
    // Restart the shard, because the new server may have answered a cursor of the old one. Any tag
    // is valid at a shard's start, but 0 could make the whole cursor 0, which ends the scan.
    next.backend_cursor = 0;
    next.server_tag = std::max(tags_->own, 1U);
  } else {
    next.backend_cursor = backend_cursor;
    next.shard += backend_cursor == 0 ? 1 : 0;  // That shard is done.
    if (backend_cursor == 0 && is_last_shard_) {
      return 0;
    }
    if (tags_) {
      next.server_tag = backend_cursor == 0 ? tags_->next : tags_->own;
    }
  }
  const unsigned tag_bits = tags_ ? kServerTagBits : 0;
  const std::uint64_t tagged = (next.backend_cursor << tag_bits) | (tags_ ? next.server_tag : 0);
  if (tagged >> tag_bits != next.backend_cursor || !ScanCursor::fits(tagged, next.shard)) {
    return ScanCursor::of_kept(shared_.positions.keep(next, context_.loop.now()));
  }
  return ScanCursor{.backend_cursor = tagged, .shard = next.shard, .fingerprint = next.fingerprint}
      .number();
}

std::string RedisScan::translate(std::string_view bytes) const {
  resp::ArrayWalker walker;
  const resp::ArrayWalker::Step head = walker.next(bytes);
  if (head.found != resp::ArrayWalker::Found::Head || walker.count() != 2) {
    return {};
  }
  bytes.remove_prefix(head.taken_bytes);
  const resp::ArrayWalker::Step element = walker.next(bytes);
  const auto cursor = ScanCursor::read(bulk_text(bytes.substr(0, element.taken_bytes)));
  if (element.found != resp::ArrayWalker::Found::Element || !cursor) {
    return {};
  }
  std::string out = "*2\r\n";
  resp::write_bulk(std::to_string(next_cursor(*cursor)),
                   [&](std::string_view piece) { out += piece; });
  return out += bytes.substr(element.taken_bytes);
}

Flow RedisScan::on_reply(Call& call, const ReplyPart& part) {
  Call& parent = parent_;
  ReplyPart passed = part;
  std::string first;
  if (is_spare_ && part.is_first && part.is_last && is_spare_absent(part.bytes, part.failure)) {
    first = translate(kOver);
    passed = ReplyPart{.bytes = first, .code = ReplyCode::Value, .is_first = true, .is_last = true};
  } else if (part.is_first && !memcache::is_error(part.code)) {
    first = translate(part.bytes);
    is_bad_ = first.empty();
    passed.bytes = first;
  }
  if (is_bad_) {
    if (!part.is_last) {
      return Flow::Continue;
    }
    first = fanout::bad_part_line(kept_.options());
    passed = ReplyPart{.bytes = first,
                       .code = ReplyCode::ServerError,
                       .is_first = true,
                       .is_last = true,
                       .failure = fanout::kBadPart};
  }
  if (part.is_last) {
    context_.calls.release(call);
    delete this;  // NOLINT(cppcoreguidelines-owning-memory): see start()
  }
  return parent.sink->on_reply(parent, passed);
}

void RedisScan::on_blocked(Call& /*call*/) {
  parent_.sink->on_blocked(parent_);
}

}  // namespace kvferry::pool
