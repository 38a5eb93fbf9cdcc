#include "proxy/fanout/redis_parts.h"

#include <algorithm>
#include <memory>
#include <numeric>
#include <utility>

#include "core/protocol/resp/array_walker.h"
#include "core/protocol/resp/request_writer.h"
#include "proxy/fanout/merge_failure.h"
#include "proxy/fanout/merge_text.h"
#include "proxy/fanout/redis_merge.h"

namespace kvferry::fanout {

using call::Call;
using call::FailureKind;
using call::Flow;
using call::ReplyPart;
using redis::Merge;
using resp::ArrayWalker;

namespace {

constexpr std::string_view kCutPartLine =
    "-UNAVAIL kvferry: connection lost after the command was sent; it may have run\r\n";
constexpr std::string_view kTooLargeLine =
    "-OVERLOAD kvferry: merged reply exceeds the 64 MiB limit of routes, or its share of "
    "memory_limit\r\n";
constexpr std::string_view kMisfitLine =
    "-BADREPLY kvferry: backend reply does not fit the command\r\n";

/// Returns pool options that select kvferry's own wording for error lines.
const backend::PoolOptions& wording() {
  static const backend::PoolOptions kWording = [] {
    backend::PoolOptions options;
    options.protocol = backend::Protocol::Redis;
    options.redis.error_detail = backend::ErrorDetail::None;
    return options;
  }();
  return kWording;
}

/// A thread keeps this many finished objects, and only those whose buffers are small.
constexpr std::size_t kSparePartsMax = 1024;
constexpr std::size_t kSpareBufferBytesMax = std::size_t{4} * 1024;

/// The spares belong to the thread, because a reload may destroy a route while its parts are in
/// flight.
std::vector<std::unique_ptr<RedisParts>>& spare_parts() {
  static thread_local std::vector<std::unique_ptr<RedisParts>> spares;
  return spares;
}

}  // namespace

RedisParts& RedisParts::acquire(call::CallPool& calls, Call& call, const redis::Command& command,
                                Errors errors) {
  std::vector<std::unique_ptr<RedisParts>>& spares = spare_parts();
  if (spares.empty()) {
    spares.push_back(std::make_unique<RedisParts>());
  }
  RedisParts& parts = *spares.back().release();  // It owns itself until release().
  spares.pop_back();
  parts.calls_ = &calls;
  parts.call_ = &call;
  parts.command_ = &command;
  parts.is_too_large_ = false;
  parts.errors_ = errors;
  parts.failures_.clear();
  return parts;
}

void RedisParts::release() {
  std::unique_ptr<RedisParts> self(this);
  if (spare_parts().size() < kSparePartsMax && buffer_bytes() <= kSpareBufferBytesMax) {
    spare_parts().push_back(std::move(self));
  }
}

/// Counts only the main buffers, because the others grow in proportion to them.
std::size_t RedisParts::buffer_bytes() const {
  std::size_t bytes = text_.capacity() + words_.capacity() * sizeof(std::string_view) +
                      next_key_.capacity() * sizeof(std::uint32_t);
  for (const std::string& reply : replies_) {
    bytes += sizeof(std::string) + reply.capacity();
  }
  return bytes;
}

bool RedisParts::start_each_key(call::CallPool& calls, Call& call, const redis::Request& request,
                                call::Target& target, Errors errors) {
  const auto stride = static_cast<std::size_t>(request.command.key_step);
  if (!is_divisible(request) || request.args.size() <= 1 + stride) {
    return false;
  }
  RedisParts& parts = acquire(calls, call, request.command, errors);
  parts.way_of_key_.resize((request.args.size() - 1) / stride);
  std::iota(parts.way_of_key_.begin(), parts.way_of_key_.end(), 0U);
  parts.send_all(request, parts.way_of_key_.size(),
                 [&target](std::uint32_t /*way*/, Call& child, const redis::Request& part) {
                   target.send(child, part);
                 });
  return true;
}

void RedisParts::open_ways(std::size_t way_count) {
  left_ = way_count + 1;
  replies_.resize(std::max(replies_.size(), way_count));
  for (std::string& reply : replies_) {
    reply.clear();
  }
  first_key_.assign(way_count, kNoKey);
  next_key_.resize(way_of_key_.size());
  for (auto key = static_cast<std::uint32_t>(way_of_key_.size()); key-- > 0;) {
    next_key_[key] = std::exchange(first_key_[way_of_key_[key]], key);
  }
}

Call& RedisParts::make_call(std::uint32_t way) {
  Call& call = calls_->acquire_child(*call_, *this);
  call.redis_command = command_->id;
  call.owner_index = way;
  return call;
}

redis::Request RedisParts::make_part(std::uint32_t way, const redis::Request& request) {
  if (way_of_key_.empty()) {
    return request;
  }
  const auto stride = static_cast<std::size_t>(request.command.key_step);
  words_.assign(1, request.args.front());
  for (std::uint32_t key = first_key_[way]; key != kNoKey; key = next_key_[key]) {
    const auto words = request.args.subspan(1 + key * stride, stride);
    words_.insert(words_.end(), words.begin(), words.end());
  }
  text_.clear();
  resp::append_request(words_, text_);
  redis::Request part = request;
  part.args = words_;
  part.arg_count = static_cast<std::uint32_t>(words_.size());
  part.bytes = text_;
  return part;
}

/// Frees the text of a large request, such as an MSET, while its replies are awaited.
void RedisParts::end_sending() {
  if (text_.capacity() > kSpareBufferBytesMax) {
    std::string().swap(text_);
  }
  count_down();
}

/// This object may be gone afterwards.
void RedisParts::count_down() {
  if (--left_ == 0) {
    finish();
  }
}

Flow RedisParts::on_reply(Call& call, const ReplyPart& part) {
  std::string& reply = replies_[call.owner_index];
  is_too_large_ = is_too_large_ || held_.bytes() + part.bytes.size() > kPartsBytesMax ||
                  held_.is_full(calls_->budget());
  if (part.is_broken) {
    reply = part.bytes.empty() ? kCutPartLine : part.bytes;
  } else if (is_too_large_) {
    reply = kTooLargeLine;
  } else {
    reply += part.bytes;
    held_.set(calls_->budget(), held_.bytes() + part.bytes.size());
  }
  if (part.failure) [[unlikely]] {
    failures_.resize(replies().size());
    failures_[call.owner_index] = part.failure;
  }
  if (part.is_last) {
    calls_->release(call);
    count_down();
  }
  return Flow::Continue;
}

void RedisParts::finish() {
  std::string& reply = text_;
  FailureKind kind = FailureKind::None;
  if (is_too_large_) {
    reply = kTooLargeLine;
    kind = FailureKind::Overload;
  } else if (!merge(reply)) {
    kind = compose_error(reply);
  }
  held_.set(calls_->budget(), 0);
  // If no part has failed, all have run, so an error of the merge leaves the outcome unknown.
  const call::Failure failure =
      failures_.empty() ? call::outcome_unknown(kind) : merged_failure(kind, failures_);
  if (failure) {
    call::fail(*call_, reply, failure);
  } else {
    call::answer(*call_, reply, call::redis_reply_code(reply[0], reply[1]));
  }
  release();
}

/// Returns false if a reply is an error or has the wrong form.
bool RedisParts::merge(std::string& merged) {
  const std::span<const std::string> all = replies();
  if (command_->merge == Merge::FirstSuccess) {
    const auto found = std::ranges::find_if_not(all, is_error_reply);
    if (found != all.end()) {
      merged = *found;
    }
    return found != all.end();
  }
  if (std::ranges::any_of(all, is_error_reply)) {
    return false;
  }
  return command_->merge == Merge::KeyedArray ? merge_by_key(merged)
                                              : merge_replies(command_->merge, all, merged);
}

/// Puts the replies' elements back into the order of the request's keys.
bool RedisParts::merge_by_key(std::string& merged) {
  words_.resize(way_of_key_.size());
  for (std::size_t way = 0; way < first_key_.size(); ++way) {
    ArrayWalker walker;
    std::string_view rest = replies_[way];
    std::uint32_t key = first_key_[way];
    while (!rest.empty()) {
      const ArrayWalker::Step step = walker.next(rest);
      if (step.found == ArrayWalker::Found::Element && key != kNoKey) {
        words_[key] = rest.substr(0, step.taken_bytes);
        key = next_key_[key];
      } else if (step.found != ArrayWalker::Found::Head) {
        return false;
      }
      rest.remove_prefix(step.taken_bytes);
    }
    if (key != kNoKey) {
      return false;
    }
  }
  merged = resp::LengthLine('*', words_.size()).text();
  merged.reserve(merged.size() + held_.bytes());
  for (const std::string_view element : words_) {
    merged += element;
  }
  return true;
}

void RedisParts::note_outcome(std::string& error) const {
  constexpr std::string_view kUnknownOutcome = "may or may not take effect";
  const bool may_have_run = !std::ranges::all_of(replies(), is_error_reply) ||
                            std::ranges::any_of(failures_, &call::Failure::may_have_run);
  if (errors_ == Errors::FirstAndOutcome && command_->is_write() && may_have_run &&
      error.find(kUnknownOutcome) == std::string::npos) {
    error.resize(error.size() - 2);
    error.append("; the write was divided, and each part ").append(kUnknownOutcome).append("\r\n");
  }
}

FailureKind RedisParts::compose_error(std::string& error) const {
  const std::span<const std::string> all = replies();
  const auto first = std::ranges::find_if(all, is_error_reply);
  if (first == all.end()) {
    error = kMisfitLine;
    return FailureKind::BadReply;
  }
  const call::Failure cause = failure_of(static_cast<std::size_t>(first - all.begin()));
  if (command_->merge == Merge::KeyedArray || command_->merge == Merge::FirstSuccess ||
      errors_ != Errors::Counted) {
    error = *first;
    note_outcome(error);
    return cause.kind;
  }
  PartialResult result{.command = command_->name, .total = all.size()};
  result.first_failure = *first;
  for (const std::string& reply : all) {
    std::int64_t number = 0;
    if (!is_error_reply(reply)) {
      ++result.done;
      result.counted += read_number_reply(reply, number) ? number : 0;
    }
  }
  error = partial_line(wording(), result);
  return partial_kind(cause);
}

}  // namespace kvferry::fanout
