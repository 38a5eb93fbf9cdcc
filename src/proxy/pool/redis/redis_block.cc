#include "proxy/pool/redis/redis_block.h"

#include <algorithm>
#include <new>
#include <string_view>
#include <utility>

#include "core/protocol/redis_commands/block_requests.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/resp/request_writer.h"
#include "proxy/fanout/merge_text.h"
#include "proxy/pool/redis/database_numbers.h"
#include "proxy/pool/redis/redis_pin.h"

namespace kvferry::pool {

using call::Call;
using call::Flow;
using call::ReplyPart;
using redis::Block;
using redis::QueuedCommand;

namespace {

constexpr std::string_view kMulti = "*1\r\n$5\r\nMULTI\r\n";
constexpr std::string_view kExec = "*1\r\n$4\r\nEXEC\r\n";
constexpr std::string_view kQueued = "+QUEUED\r\n";

bool is_select(const QueuedCommand& queued) {
  return queued.command->id == redis::Id::Select;
}

std::string select_request(std::uint32_t database) {
  const std::string number = std::to_string(database);
  const std::string_view words[] = {"SELECT", number};
  std::string bytes;
  resp::append_request(words, bytes);
  return bytes;
}

/// Returns "-<begin><text of reply><end>\r\n" as a single line of limited length.
std::string error_line(std::string_view begin, std::string_view reply, std::string_view end) {
  std::string text(fanout::error_text(reply));
  std::replace_if(
      text.begin(), text.end(), [](char byte) { return byte == '\r' || byte == '\n'; }, ' ');
  const std::size_t fixed_bytes = 1 + begin.size() + end.size() + 2;
  text.resize(std::min(text.size(), fanout::kFailureLineBytesMax - fixed_bytes));
  return std::string("-").append(begin).append(text).append(end).append("\r\n");
}

}  // namespace

void RedisBlock::start(const PoolContext& context, backend::Backend& lane, Call& parent,
                       const Block& block) {
  backend::Failure why;
  backend::Link* const link = lane.admit(parent, why);
  if (link == nullptr) {
    lane.refuse(parent, why, block.bytes);
    return;
  }
  const bool is_large = block.bytes.size() >= call::kApartBytesMin;
  if (is_large && !link->has_queue_room()) {
    lane.refuse(parent, link->explain(call::FailureKind::Overload));
    return;
  }
  start(context, BlockLink{.lane = lane, .link = *link}, parent, block);
  if (is_large) {
    link->exempt(block.bytes.size());
  }
}

void RedisBlock::start(const PoolContext& context, const BlockLink& block_link, Call& parent,
                       const Block& block) {
  fanout::Room room;
  char* const memory = fanout::acquire_room(context.loop.blocks(), sizeof(RedisBlock), room);
  auto& made = *new (memory) RedisBlock(context, block_link, parent);
  made.room_ = room;
  parent.source = &made;
  const bool has_select = std::ranges::any_of(block.commands, is_select);
  made.write(block, has_select);
  // Expect a reply to MULTI, to each command, to EXEC, and to any SELECT that restores the
  // database.
  made.exec_left_ = has_select ? 2 : 1;
  made.send(static_cast<std::uint32_t>(block.commands.size()) + 1 + made.exec_left_);
}

void RedisBlock::write(const Block& block, bool has_select) {
  const auto put = [this](std::string_view bytes) {
    lane_.stats().bytes_sent.add(bytes.size());
    link_.write(bytes);
  };
  put(kMulti);
  const backend::RedisOptions& options = lane_.options().redis;
  const auto needs_translation = [](const QueuedCommand& queued) {
    return reaches_other_databases(*queued.command);
  };
  if (std::ranges::none_of(block.commands, needs_translation)) [[likely]] {
    put(block.bytes);
  } else {
    redis::for_each_request(block, [&](const redis::Request& request) {
      const std::string translated = translate_databases(request, options);
      put(translated.empty() ? request.bytes : std::string_view(translated));
      return true;
    });
  }
  put(kExec);
  if (has_select) {
    put(select_request(options.db_base + block.database));
  }
}

void RedisBlock::send(std::uint32_t replies) {
  Call& call = context_.calls.acquire_child(*parent_, *this);
  child_ = &call;
  call.reply_count = left_ = total_ = replies;
  link_.commit(call);
}

Flow RedisBlock::on_reply(Call& call, const ReplyPart& part) {
  const std::uint32_t left = left_;
  const bool is_end = part.is_last || call.reply_count != left;
  left_ = part.is_last ? 0 : call.reply_count;
  Flow flow = Flow::Continue;
  if (parent_ != nullptr && (left == exec_left_ || part.is_last)) {
    flow = pass_on(part, is_end);
  } else if (left > exec_left_) {
    note_queued(left == total_, part);
  }
  if (!part.is_last) {
    return flow;
  }
  const bool is_misplaced = left == 1 && exec_left_ == 2 && memcache::is_error(part.code);
  // The call may have moved to another link. It is on none if the pool has failed it.
  auto* const link = is_misplaced ? dynamic_cast<backend::Link*>(call.source) : nullptr;
  context_.calls.release(call);
  leave();
  if (link != nullptr && link->stage() == backend::Link::Stage::Up) {
    // The final SELECT has failed, so the connection is in the wrong database.
    link->shut(call::FailureKind::BadReply);
  }
  return flow;
}

void RedisBlock::note_queued(bool is_multi, const ReplyPart& part) {
  if (!part.is_first || !refusal_.empty()) {
    return;
  }
  if (is_multi && memcache::is_error(part.code)) {
    // Without MULTI, the server has run the following commands one by one.
    refusal_ = error_line("ERR kvferry: the backend refused MULTI (", part.bytes,
                          "); the commands may have run");
    refusal_failure_ = call::outcome_unknown(call::FailureKind::Rejected);
  } else if (!is_multi && part.bytes != kQueued) {
    refusal_ = error_line("EXECABORT Transaction discarded because of: ", part.bytes, {});
  }
}

/// Passes on a part of EXEC's reply, or the failure that replaces it.
Flow RedisBlock::pass_on(const ReplyPart& part, bool is_last) {
  if (part.is_first) {
    is_replaced_ = !refusal_.empty() && memcache::is_error(part.code);
    if (pin_ != nullptr && !memcache::is_error(part.code)) {
      pin_->on_executed();
    }
  }
  if (!is_last && (is_replaced_ || is_discarding_)) {
    return Flow::Continue;
  }
  Call& parent = *parent_;
  ReplyPart passed = part;
  passed.is_first = !std::exchange(is_begun_, true);
  passed.is_last = is_last;
  if (is_discarding_) {
    passed.bytes = {};
  } else if (is_replaced_) {
    passed = ReplyPart{.bytes = refusal_,
                       .code = memcache::ReplyCode::ServerError,
                       .is_first = true,
                       .is_last = true,
                       .failure = refusal_failure_};
  }
  if (is_last) {
    parent_ = nullptr;
  }
  return parent.sink->on_reply(parent, passed);
}

void RedisBlock::on_blocked(Call& /*call*/) {
  if (parent_ != nullptr) {
    parent_->sink->on_blocked(*parent_);
  }
}

void RedisBlock::discard(Call& call) {
  // Discard here instead of in the link, because the call may have further replies that this object
  // needs.
  is_discarding_ = true;
  resume(call);
}

void RedisBlock::leave() {
  const fanout::Room room = room_;
  base::BlockPool& blocks = context_.loop.blocks();
  this->~RedisBlock();
  fanout::release_room(blocks, room, this);
}

}  // namespace kvferry::pool
