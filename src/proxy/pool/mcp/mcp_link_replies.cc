// McpLink: reads the replies of a script's backend, and passes them to their calls. mcp_link.cc has
// the rest.
#include <algorithm>
#include <utility>

#include "core/base/check.h"
#include "core/base/prefetch.h"
#include "core/protocol/memcache/reply.h"
#include "proxy/backend/link/link.h"
#include "proxy/pool/mcp/mcp_link.h"

namespace kvferry::pool {

using call::Call;
using call::Flow;
using call::ReplyPart;
using memcache::AnyReplyError;
using memcache::ReplyCode;

namespace {

/// This much of a waiting call's sink, and of the call itself, is prefetched.
constexpr std::size_t kSinkBytesFetched = 7 * base::kCacheLineBytes;
constexpr std::size_t kCallBytesFetched = 2 * base::kCacheLineBytes;

McpFailure failure_of(AnyReplyError error) {
  switch (error) {
    case AnyReplyError::Unhandled:
      return McpFailure::UnhandledReply;
    case AnyReplyError::MissingEnd:
      return McpFailure::MissingEnd;
    case AnyReplyError::TooLarge:
      return McpFailure::OutOfMemory;
    case AnyReplyError::None:
    case AnyReplyError::NoReply:
      break;
  }
  return McpFailure::Parsing;
}

/// Whether an ERROR or CLIENT_ERROR in reply to `command` leaves the order of replies in doubt. The
/// server may read a value as commands, and a get has no argument that a server could refuse. Any
/// other request is one line with one reply, so its error concerns only the client that sent it.
bool may_be_out_of_step(memcache::Command command) {
  return memcache::has_value(command) || !memcache::has_key(command) ||
         command == memcache::Command::Get || command == memcache::Command::Gets;
}

/// Prefetches for the calls behind `call` while it is being answered. Each of them passes three
/// stages: the call, then its sink, and then the sink's data.
void prefetch_behind(const Call& call) {
  const Call* const next = call.next_at_target;
  if (next == nullptr) {
    return;
  }
  next->sink->prefetch(*next);
  if (const Call* const second = next->next_at_target; second != nullptr) {
    base::prefetch(second->sink, kSinkBytesFetched);
    base::prefetch(second->next_at_target, kCallBytesFetched);
  }
}

}  // namespace

void McpLink::on_data(std::string_view bytes) {
  if (stage() == Stage::Checking) {
    dialer_.unconsumed().append(loop_.blocks(), bytes);
    validate();
    return;
  }
  quiet_since_ = loop_.now();
  if (calls_.empty()) {
    fail(McpFailure::ClosedSock, bytes);
    return;
  }
  answerable_ = inflight_;
  take(bytes);
}

/// Delivers the unconsumed input and `bytes`. Without bytes, it continues after a pause.
void McpLink::take(std::string_view bytes) {
  const bool is_open = dialer_.feed(bytes, [this](std::string_view view) { return deliver(view); });
  gauge_.report(loop_.batcher(), loop_.now());
  if (bytes.empty() && is_open && !is_paused_) {
    dialer_.stream().resume_reading();
  }
  if (is_retired_ && calls_.empty()) {
    close_stream();
    host_.on_link_retired();
  }
}

std::size_t McpLink::deliver(std::string_view bytes) {
  std::size_t taken = 0;
  while (taken < bytes.size() && !is_paused_) {
    const std::string_view here = bytes.substr(taken);
    if (answerable_ == 0) {
      fail(McpFailure::TrailingData, here);
      return bytes.size();
    }
    Call& call = *calls_.front();
    if (!is_in_reply_) {
      parser_.start(call.is_wide);
      is_in_reply_ = true;
    }
    const auto parsed = parser_.next(here);
    if (parsed.is_need_more()) {
      break;
    }
    if (parsed.is_failed()) {
      fail(failure_of(parsed.error()), here.substr(parser_.failed_at()));
      return bytes.size();
    }
    memcache::ReplyChunk chunk = parsed.value();
    if (chunk.is_first && !host_.has_reply_room()) {
      fail(McpFailure::OutOfMemory, here);
      return bytes.size();
    }
    if (chunk.is_last) {
      count_lookups(call, chunk.code);
    }
    const std::uint32_t replies = call.reply_count == 1 ? 1 : gather_row(call, here, chunk);
    taken += chunk.size_bytes;
    if (!hand_over(call, chunk, replies, here.substr(0, chunk.size_bytes), bytes.substr(taken))) {
      return bytes.size();  // The link failed meanwhile, so the rest is discarded.
    }
  }
  return taken;
}

/// If `chunk` is a whole reply, extends it over the whole replies to `call` that follow, so that
/// they are passed on in one piece. Returns the number of replies in it.
std::uint32_t McpLink::gather_row(const Call& call, std::string_view bytes,
                                  memcache::ReplyChunk& chunk) {
  std::uint32_t replies = 1;
  if (!chunk.is_first || !chunk.is_last || !is_of_items(chunk.code)) {
    return replies;
  }
  const std::uint32_t due = std::min(call.reply_count - begun_, answerable_);
  while (replies < due) {
    parser_.start();
    const auto parsed = parser_.next(bytes.substr(chunk.size_bytes));
    if (!parsed.is_done() || !parsed.value().is_last || !is_of_items(parsed.value().code)) {
      break;  // The caller parses this reply again by itself.
    }
    count_lookups(call, parsed.value().code);
    chunk.size_bytes += parsed.value().size_bytes;
    chunk.code = parsed.value().code == ReplyCode::Value ? ReplyCode::Value : chunk.code;
    ++replies;
  }
  return replies;
}

/// Counts the reply that the parser has just finished. An error reply counts as nothing.
void McpLink::count_lookups(const Call& call, ReplyCode code) {
  using memcache::Command;
  if (call.command == Command::Mg && memcache::is_meta(code)) {
    (code == ReplyCode::MetaEn ? lookups_.misses : lookups_.hits).add(1);
  } else if ((call.command == Command::Get || call.command == Command::Gets) && is_of_items(code)) {
    lookups_.add(call.is_wide ? call.key_count : 1, parser_.value_count());
  }
}

std::optional<McpFailure> McpLink::failure_behind(const Call& call, ReplyCode code,
                                                  std::string_view rest) const {
  if ((code == ReplyCode::Error || code == ReplyCode::ClientError) &&
      may_be_out_of_step(call.command)) {
    return McpFailure::InvalidProtocol;
  }
  if (answerable_ == 0 && !rest.empty()) {
    return McpFailure::TrailingData;
  }
  return std::nullopt;
}

/// Passes `chunk` on. If it ends a reply, it completes `replies` of the call's replies. Returns
/// false if the connection has failed.
bool McpLink::hand_over(Call& call, const memcache::ReplyChunk& chunk, std::uint32_t replies,
                        std::string_view bytes, std::string_view rest) {
  prefetch_behind(call);
  const bool is_first = !std::exchange(is_passed_on_, true) && begun_ == 0;
  const bool is_last = chunk.is_last && begun_ + replies == call.reply_count;
  const ReplyPart part{
      .bytes = bytes, .code = chunk.code, .is_first = is_first, .is_last = is_last};
  if (bytes.size() >= net::kDirectBytesMin) [[unlikely]] {
    dialer_.stream().expect_large_input();
  }
  if (!chunk.is_last) {
    return pass_on(call, part);
  }
  gauge_.note_reply(loop_.now() - call.origin.started);
  finish_replies(call, replies);
  const auto failure = failure_behind(call, chunk.code, rest);
  if (!failure && !is_last) {
    return pass_on(call, part);
  }
  if (!failure) {
    call.sink->on_reply(call, part);
    return dialer_.is_up();
  }
  // The reply is valid, but the connection is not. Close it first, so that a call that the reply
  // triggers uses the next connection.
  Broken broken = give_up(*failure, rest);
  call.sink->on_reply(call, part);
  report(std::move(broken));
  return false;
}

/// Passes on a part that is not the call's last.
bool McpLink::pass_on(Call& call, const ReplyPart& part) {
  if (is_discarding_) {
    return true;
  }
  const Flow flow = call.sink->on_reply(call, part);
  if (flow == Flow::Pause && dialer_.is_up()) {
    is_paused_ = true;
    dialer_.stream().pause_reading();
    dialer_.wake_after(backend::time_to_stall(call, loop_.now()));
  }
  return dialer_.is_up();
}

/// Records that the front call has received `replies` more complete replies.
void McpLink::finish_replies(const Call& call, std::uint32_t replies) {
  begun_ += replies;
  inflight_ -= replies;
  answerable_ -= replies;
  is_in_reply_ = is_passed_on_ = false;
  if (begun_ == call.reply_count) {
    calls_.pop_front();
    begun_ = 0;
    is_discarding_ = false;
  }
}

void McpLink::resume(Call& call) {
  KVF_DCHECK(&call == calls_.front());
  static_cast<void>(call);
  // Resume later in this iteration, because the sink is in the middle of its own work.
  if (is_paused_) {
    loop_.defer(resume_task_);
  }
}

void McpLink::discard(Call& call) {
  is_discarding_ = true;
  resume(call);
}

void McpLink::continue_delivery() {
  if (!is_paused_) {
    return;
  }
  is_paused_ = false;
  quiet_since_ = loop_.now();
  dialer_.wake_after(host_.options().read_timeout);
  take({});
}

}  // namespace kvferry::pool
