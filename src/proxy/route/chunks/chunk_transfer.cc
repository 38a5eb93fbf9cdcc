#include "proxy/route/chunks/chunk_transfer.h"

#include <algorithm>
#include <fmt/format.h>

#include "core/base/check.h"
#include "core/base/line_end.h"
#include "core/protocol/memcache/request_parser.h"
#include "core/request/key_effect.h"
#include "proxy/route/chunks/chunk_lines.h"

namespace kvferry::route {

using memcache::Command;

namespace {

constexpr std::string_view kNoMemoryForChunksLine =
    "SERVER_ERROR out of memory reading a chunked value; raise kvferry's memory_limit\r\n";

std::string chunk_request(const ChunkPlan& plan, const memcache::Request& client,
                          std::uint32_t number) {
  request::KeyBuffer buffer;
  const std::string key = chunk_key(request::plain_key(client, buffer), number, plan.index.id);
  if (plan.command == Command::Touch) {
    return fmt::format("touch {} {}\r\n", key, plan.exptime);
  }
  if (plan.command != Command::Set) {
    return fmt::format("{} {}\r\n", memcache::command_name(plan.command), key);
  }
  const std::string_view chunk = client.value.substr(number * plan.chunk_bytes, plan.chunk_bytes);
  std::string bytes =
      fmt::format("set {} {} {} {}\r\n", key, plan.client_flags, plan.exptime, chunk.size());
  bytes.reserve(bytes.size() + chunk.size() + base::kLineEnd.size());
  bytes.append(chunk).append(base::kLineEnd);
  return bytes;
}

}  // namespace

void ChunkTransfer::start(const ChunkPlan& plan) {
  KVF_CHECK(inflight_ == 0 && plan.index.count != 0);
  plan_ = plan;
  result_ = {};
  sent_ = 0;
  advance();
}

bool ChunkTransfer::is_stopped() const {
  return !result_.error.empty() || (result_.is_incomplete && plan_.command == Command::Get);
}

std::uint32_t ChunkTransfer::batch_size() const {
  if (plan_.command == Command::Get && sent_ == 0) {
    return 1;  // The size of the first chunk gives the places of the others.
  }
  const std::size_t fitting = kChunkBatchBytesMax / std::max<std::size_t>(plan_.chunk_bytes, 1);
  return static_cast<std::uint32_t>(
      std::clamp<std::size_t>(fitting, 1, std::min(kChunkBatchMax, plan_.index.count - sent_)));
}

void ChunkTransfer::advance() {
  if (std::exchange(is_sending_, true)) {
    return;
  }
  while (inflight_ == 0 && sent_ < plan_.index.count && !is_stopped()) {
    for (std::uint32_t left = batch_size(); left != 0; --left) {
      send(sent_++);
    }
  }
  is_sending_ = false;
  if (inflight_ == 0) {
    std::function<void()>{on_done_}();  // A copy, because the call may destroy this object.
  }
}

void ChunkTransfer::send(std::uint32_t number) {
  const std::string bytes = chunk_request(plan_, run_.request().shown(), number);
  memcache::RequestParser parser({.stream_bytes_min = memcache::kValueBytesMax});
  const auto parsed = parser.parse(bytes);
  KVF_CHECK(parsed.is_done());
  call::Call& call = setup_.calls.acquire_child(run_.context().origin(), *this);
  call.origin.started = setup_.loop.now();
  call.origin.is_routed = true;
  call.command = plan_.command;
  call.reply_kind = memcache::reply_kind_of(plan_.command);
  call.owner_index = number;
  ++inflight_;
  setup_.children.front().target->send(call, parsed.value());
}

call::Flow ChunkTransfer::on_reply(call::Call& call, const call::ReplyPart& part) {
  request::RouteReply& reply = replies_[call.owner_index % kChunkBatchMax];
  reply.take(part);
  if (part.is_last) {
    if (!is_stopped()) {
      take(call.owner_index, reply);
    }
    reply.reset();
    setup_.calls.release(call);
    --inflight_;
    advance();
  }
  return call::Flow::Continue;
}

void ChunkTransfer::take(std::uint32_t number, const request::RouteReply& reply) {
  if (!reply.is_ok()) {
    const bool has_line = reply.type() == request::AnswerType::Error;
    result_.error = has_line ? reply.bytes() : failure_line_of(reply.failure());
    result_.failure = has_line || reply.failure()
                          ? reply.failure()
                          : call::outcome_unknown(call::FailureKind::BadReply);
  } else if (plan_.command != Command::Get) {
    result_.is_incomplete |= reply.wire_code() == memcache::ReplyCode::NotStored;
  } else if (!reply.has_value()) {
    result_.is_incomplete = true;
  } else if (number == 0) {
    take_first(reply);
  } else {
    take_later(number, reply.value());
  }
}

void ChunkTransfer::take_first(const request::RouteReply& reply) {
  plan_.chunk_bytes = reply.value_bytes();
  if (std::uint64_t{plan_.index.count - 1} * plan_.chunk_bytes >= kChunkedValueBytesMax) {
    result_.is_incomplete = true;
    return;
  }
  const std::size_t bytes = plan_.chunk_bytes * plan_.index.count;
  // The client's session copies the reply, so for a moment the value needs twice its size.
  const base::MemoryBudget& budget = setup_.calls.budget();
  if (budget.limit_bytes() != 0 && budget.used_bytes() + 2 * bytes > budget.limit_bytes()) {
    result_.error = kNoMemoryForChunksLine;
    result_.failure = call::not_sent(call::FailureKind::Overload);
    return;
  }
  kept_bytes_ += bytes;
  setup_.host.on_kept(bytes);
  result_.client_flags = item_flags(reply);
  result_.value.reserve(bytes + memcache::kReplyLineBytesMax);
  result_.value.append(reply.value());
}

void ChunkTransfer::take_later(std::uint32_t number, std::string_view chunk) {
  const bool is_last = number + 1 == plan_.index.count;
  if (chunk.empty() || chunk.size() > plan_.chunk_bytes ||
      (chunk.size() < plan_.chunk_bytes && !is_last)) {
    result_.is_incomplete = true;
    return;
  }
  // Chunks from different servers arrive in any order.
  const std::size_t at = number * plan_.chunk_bytes;
  result_.value.resize(std::max(result_.value.size(), at));
  result_.value.replace(at, chunk.size(), chunk);
}

}  // namespace kvferry::route
