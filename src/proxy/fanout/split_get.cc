#include "proxy/fanout/split_get.h"

#include <utility>

#include "proxy/fanout/merge_failure.h"

namespace kvferry::fanout {

using call::Call;
using call::Flow;
using call::ReplyPart;
using memcache::ReplyCode;

namespace {

/// In place of a reply that a backend has not sent to its end.
constexpr std::string_view kCutLine = "SERVER_ERROR backend failure\r\n";
constexpr std::string_view kKeyTooLongLine = "CLIENT_ERROR key too long\r\n";
constexpr std::string_view kMalformedLine = "CLIENT_ERROR malformed request\r\n";

/// Returns the text before the first key.
std::string_view head_of_get(const memcache::Request& request) {
  return request.line.substr(0,
                             static_cast<std::size_t>(request.keys.data() - request.line.data()));
}

/// Returns how much of a waiting reply counts against the memory limit. Small replies are spared
/// the cost of the shared counter.
std::size_t charge_for_part(std::string_view reply) {
  return reply.size() < call::kStreamBytesMin ? 0 : reply.size();
}

}  // namespace

void SplitGet::start(call::CallPool& calls, Call& call, const memcache::Request& request,
                     call::Target& target, std::uint32_t window_keys) {
  launch(calls, call, request, target, nullptr, window_keys);
}

void SplitGet::start(call::CallPool& calls, Call& call, const memcache::Request& request,
                     std::unique_ptr<call::Target> target) {
  call::Target& borrowed = *target;
  launch(calls, call, request, borrowed, std::move(target), call::kGetWindowKeys);
}

void SplitGet::launch(call::CallPool& calls, Call& call, const memcache::Request& request,
                      call::Target& target, std::unique_ptr<call::Target> owned_target,
                      std::uint32_t window_keys) {
  if (head_of_get(request).size() > kHeadBytesMax) {
    call::answer(call, kMalformedLine, ReplyCode::ClientError);
    return;
  }
  // NOLINTNEXTLINE(cppcoreguidelines-owning-memory): it owns itself until the last answer.
  auto* const split = new SplitGet(calls, call, request, target, std::move(owned_target));
  split->window_keys_ = window_keys;
  split->advance();
  // NOLINTNEXTLINE(clang-analyzer-cplusplus.NewDeleteLeaks): the calls in flight hold it
}

SplitGet::SplitGet(call::CallPool& calls, Call& call, const memcache::Request& request,
                   call::Target& target, std::unique_ptr<call::Target> owned_target)
    : calls_(calls),
      call_(call),
      target_(target),
      owned_target_(std::move(owned_target)),
      command_(request.command),
      key_text_(request.keys),
      keys_(key_text_),
      line_(head_of_get(request)),
      head_bytes_(line_.size()),
      parts_(request.key_count) {}

void SplitGet::advance() {
  if (std::exchange(is_sending_, true)) {
    return;
  }
  while (next_part_ < parts_.size() && inflight_ < window_keys_) {
    send_next();
  }
  is_sending_ = false;
  if (inflight_ == 0) {
    finish();
  }
}

void SplitGet::send_next() {
  const std::uint32_t index = next_part_++;
  const std::string_view key = keys_.next();
  if (key.size() > memcache::kKeyBytesMax) {
    parts_[index].bytes = kKeyTooLongLine;
    return;
  }
  line_.resize(head_bytes_);
  line_.append(key).append("\r\n");
  memcache::Request part;
  part.command = command_;
  part.key_count = 1;
  part.line = line_;
  part.key = part.line.substr(head_bytes_, key.size());
  part.keys = part.key;
  part.size_bytes = part.line.size();
  Call& call = calls_.acquire_child(call_, *this);
  call.command = call_.command;
  call.reply_kind = call_.reply_kind;
  call.owner_index = index;
  ++inflight_;
  target_.send(call, part);
}

Flow SplitGet::on_reply(Call& call, const ReplyPart& reply) {
  Part& part = parts_[call.owner_index];
  if (reply.is_broken) {
    part.bytes = kCutLine;
  } else {
    part.bytes.append(reply.bytes);
  }
  part.failure = reply.failure;
  if (reply.is_last) {
    if (const std::size_t charge = charge_for_part(part.bytes); charge != 0) [[unlikely]] {
      calls_.budget().charge(charge);
    }
    calls_.release(call);
    --inflight_;
    advance();
  }
  return Flow::Continue;
}

void SplitGet::finish() {
  std::size_t bytes = memcache::kEndLine.size();
  call::FailureKind kind = call::FailureKind::None;
  for (const Part& part : parts_) {
    bytes += part.bytes.size();
    if (part.failure && kind == call::FailureKind::None) [[unlikely]] {
      kind = part.failure.kind;
    }
  }
  const call::Failure failure = merged_failure(kind, parts_, &Part::failure);
  std::string whole;
  whole.reserve(bytes);
  for (Part& part : parts_) {
    std::string_view text = part.bytes;
    if (text.ends_with(memcache::kEndLine)) {
      text.remove_suffix(memcache::kEndLine.size());
    }
    whole.append(text);
    if (const std::size_t charge = charge_for_part(part.bytes); charge != 0) [[unlikely]] {
      std::string().swap(part.bytes);
      calls_.budget().release(charge);
    }
  }
  whole.append(memcache::kEndLine);
  const ReplyCode code =
      whole.size() == memcache::kEndLine.size() ? ReplyCode::End : ReplyCode::Value;
  Call& call = call_;
  // NOLINTNEXTLINE(cppcoreguidelines-owning-memory): see launch().
  delete this;
  call.sink->on_reply(
      call,
      ReplyPart{
          .bytes = whole, .code = code, .is_first = true, .is_last = true, .failure = failure});
}

}  // namespace kvferry::fanout
