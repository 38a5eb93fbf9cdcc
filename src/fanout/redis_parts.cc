#include "fanout/redis_parts.h"

#include <algorithm>
#include <utility>

#include "fanout/merge_failure.h"
#include "fanout/merge_text.h"
#include "fanout/redis_merge.h"
#include "protocol/resp/array_walker.h"
#include "protocol/resp/request_writer.h"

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
    "-OVERLOAD kvferry: merged reply is larger than routes keep (64 MiB)\r\n";
constexpr std::string_view kMisfitLine =
    "-BADREPLY kvferry: backend reply does not fit the command\r\n";

/// Texts that pools have in their own wording, in that of kvferry.
const backend::PoolOptions& wording() {
  static const backend::PoolOptions kWording = [] {
    backend::PoolOptions options;
    options.protocol = backend::Protocol::Redis;
    options.redis.error_detail = backend::ErrorDetail::None;
    return options;
  }();
  return kWording;
}

}  // namespace

RedisParts::RedisParts(call::CallPool& calls, Call& call, const redis::Command& command,
                       std::vector<Way> ways, bool says_first_error)
    : calls_(calls),
      call_(call),
      command_(command),
      ways_(std::move(ways)),
      replies_(ways_.size()),
      left_(ways_.size() + 1),
      says_first_error_(says_first_error) {}

void RedisParts::start(call::CallPool& calls, Call& call, const redis::Request& request,
                       std::vector<Way> ways, bool says_first_error) {
  auto* const parts =
      // NOLINTNEXTLINE(cppcoreguidelines-owning-memory): it owns itself until the last answer.
      new RedisParts(calls, call, request.command, std::move(ways), says_first_error);
  parts->send(request);
  // NOLINTNEXTLINE(clang-analyzer-cplusplus.NewDeleteLeaks): the calls that wait hold it
}

bool RedisParts::start_each_key(call::CallPool& calls, Call& call, const redis::Request& request,
                                call::Target& target) {
  const auto stride = static_cast<std::size_t>(request.command.key_step);
  const bool is_divisible = request.command.routing == redis::Routing::SplitKeys && stride != 0 &&
                            request.args.size() > 1 + stride &&
                            (request.args.size() - 1) % stride == 0;
  if (!is_divisible) {
    return false;
  }
  std::vector<Way> ways((request.args.size() - 1) / stride);
  for (std::uint32_t i = 0; i < ways.size(); ++i) {
    ways[i].target = &target;
    ways[i].keys = {i};
  }
  start(calls, call, request, std::move(ways));
  return true;
}

void RedisParts::send(const redis::Request& request) {
  for (std::uint32_t i = 0; i < ways_.size(); ++i) {
    send_part(i, request);
  }
  if (--left_ == 0) {
    finish();
  }
}

void RedisParts::send_part(std::uint32_t index, const redis::Request& request) {
  Call& call = calls_.acquire_child(call_, *this);
  call.redis_command = request.command.id;
  call.owner_index = index;
  const Way& way = ways_[index];
  if (way.keys.empty()) {
    way.target->send(call, request);
    return;
  }
  const auto stride = static_cast<std::size_t>(request.command.key_step);
  std::vector<std::string_view> words{request.args.front()};
  words.reserve(1 + way.keys.size() * stride);
  for (const std::uint32_t key : way.keys) {
    const auto first = request.args.begin() + static_cast<std::ptrdiff_t>(1 + key * stride);
    words.insert(words.end(), first, first + static_cast<std::ptrdiff_t>(stride));
  }
  std::string bytes;
  resp::append_request(words, bytes);
  way.target->send(call, redis::Request{.command = request.command,
                                        .args = words,
                                        .arg_count = static_cast<std::uint32_t>(words.size()),
                                        .bytes = bytes,
                                        .version = request.version,
                                        .database = request.database,
                                        .client_id = request.client_id});
}

Flow RedisParts::on_reply(Call& call, const ReplyPart& part) {
  std::string& reply = replies_[call.owner_index];
  kept_bytes_ += part.bytes.size();
  if (part.is_broken) {
    reply = part.bytes.empty() ? kCutPartLine : part.bytes;
  } else if (kept_bytes_ > kPartsBytesMax) {
    reply = kTooLargeLine;
  } else {
    reply += part.bytes;
  }
  if (part.failure) [[unlikely]] {
    failures_.resize(ways_.size());
    failures_[call.owner_index] = part.failure;
  }
  if (part.is_last) {
    calls_.release(call);
    if (--left_ == 0) {
      finish();
    }
  }
  return Flow::Continue;
}

void RedisParts::finish() {
  std::string reply;
  FailureKind kind = FailureKind::None;
  if (kept_bytes_ > kPartsBytesMax) {
    reply = kTooLargeLine;
    kind = FailureKind::Overload;
  } else if (!merge(reply)) {
    kind = compose_error(reply);
  }
  // Without any failed way, every way has run.
  const call::Failure failure =
      failures_.empty() ? call::outcome_unknown(kind) : merged_failure(kind, failures_);
  Call& call = call_;
  // NOLINTNEXTLINE(cppcoreguidelines-owning-memory): see start().
  delete this;
  if (failure) {
    call::fail(call, reply, failure);
  } else {
    call::answer(call, reply, call::redis_reply_code(reply[0], reply[1]));
  }
}

/// False: one is an error, or does not fit.
bool RedisParts::merge(std::string& merged) const {
  if (command_.merge == Merge::FirstSuccess) {
    const auto found = std::ranges::find_if_not(replies_, is_error_reply);
    if (found != replies_.end()) {
      merged = *found;
    }
    return found != replies_.end();
  }
  if (std::ranges::any_of(replies_, is_error_reply)) {
    return false;
  }
  return command_.merge == Merge::KeyedArray ? merge_by_key(merged)
                                             : merge_replies(command_.merge, replies_, merged);
}

/// Elements return to the places of their keys.
bool RedisParts::merge_by_key(std::string& merged) const {
  std::vector<std::string_view> elements;
  for (std::size_t i = 0; i < ways_.size(); ++i) {
    ArrayWalker walker;
    std::string_view rest = replies_[i];
    std::size_t next = 0;
    while (!rest.empty()) {
      const ArrayWalker::Step step = walker.next(rest);
      if (step.found == ArrayWalker::Found::Element && next < ways_[i].keys.size()) {
        const std::size_t place = ways_[i].keys[next++];
        elements.resize(std::max(elements.size(), place + 1));
        elements[place] = rest.substr(0, step.taken_bytes);
      } else if (step.found != ArrayWalker::Found::Head) {
        return false;
      }
      rest.remove_prefix(step.taken_bytes);
    }
    if (next != ways_[i].keys.size()) {
      return false;
    }
  }
  merged = resp::LengthLine('*', elements.size()).text();
  for (const std::string_view element : elements) {
    merged += element;
  }
  return true;
}

FailureKind RedisParts::compose_error(std::string& error) const {
  const auto first = std::ranges::find_if(replies_, is_error_reply);
  if (first == replies_.end()) {
    error = kMisfitLine;
    return FailureKind::BadReply;
  }
  const call::Failure cause = failure_of(static_cast<std::size_t>(first - replies_.begin()));
  if (command_.merge == Merge::KeyedArray || command_.merge == Merge::FirstSuccess ||
      says_first_error_) {
    error = *first;
    return cause.kind;
  }
  PartialResult result{.command = command_.name, .total = replies_.size()};
  result.first_failure = *first;
  for (const std::string& reply : replies_) {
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
