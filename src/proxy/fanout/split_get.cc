#include "proxy/fanout/split_get.h"

#include <algorithm>
#include <utility>

#include "proxy/fanout/merge_failure.h"

namespace kvferry::fanout {

using call::Call;
using call::Flow;
using call::ReplyPart;
using memcache::ReplyCode;

namespace {

/// This line replaces a reply that a backend has truncated.
constexpr std::string_view kCutLine = "SERVER_ERROR backend failure\r\n";
constexpr std::string_view kKeyTooLongLine = "CLIENT_ERROR key too long\r\n";
constexpr std::string_view kMalformedLine = "CLIENT_ERROR malformed request\r\n";
/// A reply of up to this size is delivered whole.
constexpr std::size_t kWholeReplyBytesMax = std::size_t{2} << 20;

/// Returns the text before the first key.
std::string_view head_of_get(const memcache::Request& request) {
  return request.line.substr(0,
                             static_cast<std::size_t>(request.keys.data() - request.line.data()));
}

std::string_view without_end(std::string_view reply) {
  reply.remove_suffix(reply.ends_with(memcache::kEndLine) ? memcache::kEndLine.size() : 0);
  return reply;
}

}  // namespace

// NOLINTBEGIN(clang-analyzer-cplusplus.NewDeleteLeaks): the calls in flight hold it
void SplitGet::start(call::CallPool& calls, Call& call, const memcache::Request& request,
                     call::Target& target, std::uint32_t window_keys, ErrorForm form) {
  if (SplitGet* const split = make(calls, call, request, target, nullptr)) {
    split->window_keys_ = window_keys;
    split->form_ = form;
    split->advance();
  }
}

void SplitGet::start(call::CallPool& calls, Call& call, const memcache::Request& request,
                     std::unique_ptr<call::Target> target) {
  call::Target& borrowed = *target;
  if (SplitGet* const split = make(calls, call, request, borrowed, std::move(target))) {
    split->advance();
  }
}
// NOLINTEND(clang-analyzer-cplusplus.NewDeleteLeaks)

SplitGet* SplitGet::make(call::CallPool& calls, Call& call, const memcache::Request& request,
                         call::Target& target, std::unique_ptr<call::Target> owned_target) {
  if (head_of_get(request).size() > kHeadBytesMax) {
    call::answer(call, kMalformedLine, ReplyCode::ClientError);
    return nullptr;
  }
  // NOLINTNEXTLINE(cppcoreguidelines-owning-memory): it owns itself until the last answer.
  return new SplitGet(calls, call, request, target, std::move(owned_target));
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
  while (!is_paused_) {
    if (pass_next()) {
      continue;
    }
    if (next_part_ == parts_.size() || inflight_ >= window_keys_) {
      break;
    }
    send_next();
  }
  is_sending_ = false;
  if (inflight_ == 0 && !is_paused_) {
    finish();
  }
}

bool SplitGet::pass_next() {
  if ((!has_begun_ && held_.bytes() <= kWholeReplyBytesMax) || passed_parts_ == parts_.size()) {
    return false;
  }
  Part& part = parts_[passed_parts_];
  if (!part.is_done || (form_ == ErrorForm::Whole && memcache::is_error(part.code))) {
    return false;
  }
  ++passed_parts_;
  const std::string bytes = std::exchange(part.bytes, {});
  held_.set(calls_.budget(), held_.bytes() - bytes.size());
  if (!is_discarding_ && !without_end(bytes).empty()) {
    call_.source = this;
    call_.is_half_done = next_part_ != parts_.size();
    const Flow flow = call_.sink->on_reply(call_, {.bytes = without_end(bytes),
                                                   .code = ReplyCode::Value,
                                                   .is_first = !std::exchange(has_begun_, true),
                                                   .is_last = false});
    is_paused_ = flow == Flow::Pause && !is_discarding_;
  }
  return true;
}

void SplitGet::resume(Call& /*call*/) {
  is_paused_ = false;
  advance();
}

void SplitGet::discard(Call& call) {
  is_discarding_ = true;
  resume(call);
}

void SplitGet::complete(Part& part) {
  if (held_.is_full(calls_.budget()) && part.bytes.size() > request::kNoRoomLine.size()) {
    std::string(request::kNoRoomLine).swap(part.bytes);
    part.code = ReplyCode::ServerError;
    part.failure = call::outcome_unknown(call::FailureKind::Overload);
  }
  part.is_done = true;
  held_.set(calls_.budget(), held_.bytes() + part.bytes.size());
}

void SplitGet::send_next() {
  const std::uint32_t index = next_part_++;
  const std::string_view key = keys_.next();
  if (key.size() > memcache::kKeyBytesMax) {
    parts_[index].bytes = kKeyTooLongLine;
    complete(parts_[index]);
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
    part.code = ReplyCode::ServerError;
  } else {
    part.bytes.append(reply.bytes);
    part.code = reply.is_first ? reply.code : part.code;
  }
  part.failure = reply.failure;
  if (reply.is_last) {
    complete(part);
    calls_.release(call);
    --inflight_;
    advance();
  }
  return Flow::Continue;
}

void SplitGet::finish() {
  call::FailureKind kind = call::FailureKind::None;
  for (const Part& part : parts_) {
    if (part.failure && kind == call::FailureKind::None) [[unlikely]] {
      kind = part.failure.kind;
    }
  }
  const call::Failure failure = merged_failure(kind, parts_, &Part::failure);
  const auto failed = form_ == ErrorForm::Whole
                          ? std::ranges::find_if(parts_, memcache::is_error, &Part::code)
                          : parts_.end();
  const bool is_error = failed != parts_.end();
  std::string whole = is_error ? failed->bytes : std::string();
  ReplyCode code = is_error ? failed->code : ReplyCode::Value;
  if (!is_error) {
    whole.reserve(held_.bytes() + memcache::kEndLine.size());
    for (const Part& part : parts_) {
      whole.append(without_end(part.bytes));
    }
    code = whole.empty() && !has_begun_ ? ReplyCode::End : code;
    whole.append(memcache::kEndLine);
  }
  held_.set(calls_.budget(), 0);
  Call& call = call_;
  const bool is_first = !has_begun_;
  // NOLINTNEXTLINE(cppcoreguidelines-owning-memory): see make().
  delete this;
  call.sink->on_reply(
      call,
      ReplyPart{
          .bytes = whole, .code = code, .is_first = is_first, .is_last = true, .failure = failure});
}

}  // namespace kvferry::fanout
