#include "proxy/pool/redis/redis_split.h"

#include <algorithm>
#include <cstring>
#include <map>
#include <span>
#include <sys/uio.h>
#include <utility>
#include <vector>

#include "core/base/prefetch.h"
#include "core/protocol/resp/request_writer.h"
#include "proxy/backend/link/unanswered_requests.h"
#include "proxy/fanout/merge_failure.h"
#include "proxy/fanout/merge_text.h"
#include "proxy/fanout/redis_merge.h"
#include "proxy/pool/redis/redis_splits.h"

namespace kvferry::pool {

using call::Call;
using call::Flow;
using call::ReplyPart;
using memcache::ReplyCode;
using redis::Merge;
using resp::ArrayWalker;

namespace {

/// No command counts this many keys, and sums of such numbers cannot overflow.
constexpr std::int64_t kPartNumberMax = std::int64_t{1} << 40;
/// Replies up to this size share blocks.
constexpr std::size_t kSmallReplyBytesMax = base::kBlockBytesSmall - sizeof(base::Block);
constexpr std::string_view kHeadOfOneElement = "*1\r\n";

}  // namespace

RedisSplit::RedisSplit(RedisSplits& home, Call& parent, const redis::Request& request, Merge merge)
    : home_(home),
      parent_(parent),
      command_(request.command),
      resume_task_(net::Task::Callback::to<&RedisSplit::pass_on>(this)),
      merge_(merge),
      version_(request.version),
      on_partial_(home.options().on_partial) {}

base::BlockPool& RedisSplit::blocks() const {
  return home_.loop_.blocks();
}

const backend::PoolOptions& RedisSplit::options() const {
  return home_.options();
}

Call& RedisSplit::make_call(std::uint32_t index) {
  Call& call = home_.calls_.acquire_child(parent_, *this);
  call.command = parent_.command;
  call.redis_command = parent_.redis_command;
  call.reply_kind = parent_.reply_kind;
  call.owner_index = index;
  return call;
}

void RedisSplit::separate(Call& call, backend::UnansweredRequests& requests) {
  Part& part = parts_[call.owner_index];
  if (part.request_bytes == 0) {
    return;
  }
  std::uint64_t rest_bytes = 0;
  for (std::uint32_t i = part.next_in_bundle; i != kNone; i = parts_[i].next_in_bundle) {
    rest_bytes += parts_[i].request_bytes;
  }
  requests.drop_answered(std::exchange(part.request_bytes, 0) + rest_bytes);
  if (std::exchange(part.followers, 0) != 0) {
    --home_.followers_of_shard_[part.shard];
    requests.split(make_call(std::exchange(part.next_in_bundle, kNone)), rest_bytes);
  }
}

void RedisSplit::prefetch(const Call& call) const {
  if (parts_left_ != call.reply_count) {
    return;  // The reply will only be stored.
  }
  base::prefetch(&parent_, sizeof(Call));
  if (small_replies_ != nullptr) {
    base::prefetch(small_replies_,
                   sizeof(base::Block) + std::min(kept_bytes_, kSmallReplyBytesMax));
  }
}

Flow RedisSplit::on_reply(Call& call, const ReplyPart& reply) {
  Part& part = parts_[call.owner_index];
  if (!reply.is_last && call.reply_count == part.followers) {  // One reply of a bundle has ended.
    ReplyPart last = reply;
    last.is_last = true;
    finish_part(call, last);
  } else if (!reply.is_last) {
    take(part, reply);
  } else {
    // Only a failure ends a bundle early, and it applies to each unanswered part.
    while (call.owner_index != kNone) {
      finish_part(call, reply);
    }
    home_.calls_.release(call);
    if (parts_left_ == 0 && !is_starting_) {
      finish_all();
    }
  }
  return Flow::Continue;
}

inline void RedisSplit::finish_part(Call& call, const ReplyPart& reply) {
  Part& part = parts_[call.owner_index];
  take(part, reply);
  --parts_left_;
  call.owner_index = part.next_in_bundle;
  if (part.followers != 0) {
    --home_.followers_of_shard_[part.shard];
  }
}

void RedisSplit::take(Part& part, const ReplyPart& reply) {
  if (part.is_failed || is_refused()) {
    return;
  }
  if (reply.is_broken) {
    fail(part, fanout::lost_part_line(options()), fanout::kLostPart);
    return;
  }
  if (reply.is_first && memcache::is_error(reply.code)) {
    if (reply.is_last) {
      fail(part, reply.bytes, reply.failure);
    } else {
      fail_as_bad(part);
    }
    return;
  }
  if (is_keyed()) {
    take_elements(part, reply);
  } else {
    take_number(part, reply);
  }
}

void RedisSplit::take_number(Part& part, const ReplyPart& reply) {
  std::int64_t number = part.key_count;
  const bool is_good = merge_ == Merge::Sum || merge_ == Merge::Minimum
                           ? fanout::read_number_reply(reply.bytes, number) && number >= 0 &&
                                 number <= kPartNumberMax
                           : reply.code == ReplyCode::Ok;
  if (!is_good) {
    fail_as_bad(part);
  } else if (reply.is_last) {
    sum_ += merge_ == Merge::Minimum ? number * part.key_count : number;
    has_zero_ = has_zero_ || number == 0;
  }
}

void RedisSplit::take_elements(Part& part, const ReplyPart& reply) {
  if (!reply.is_first || !reply.is_last) {
    if (admit(reply.bytes.size())) {
      part.bytes.append(blocks(), reply.bytes);
    }
    if (reply.is_last && !is_refused() && !measure_kept(part)) {
      fail_as_bad(part);
    }
    return;
  }
  std::size_t head_bytes = 0;
  if (!measure_whole(part, reply.bytes, head_bytes)) {
    fail_as_bad(part);
    return;
  }
  const std::string_view elements = reply.bytes.substr(head_bytes);
  if (!admit(elements.size())) {
    return;
  }
  if (parts_left_ == 1 && !is_starting_ && merged_bytes_max() <= kComposeBytesMax) {
    part.elements = elements;  // The merged reply is composed before on_reply() returns.
  } else {
    keep_elements(part, elements);
  }
}

inline bool RedisSplit::measure_whole(const Part& part, std::string_view reply,
                                      std::size_t& head_bytes) {
  // The reply was framed already, so all that follows this head is one element.
  if (part.key_count == 1 && reply.size() > kHeadOfOneElement.size() &&
      std::memcmp(reply.data(), kHeadOfOneElement.data(), kHeadOfOneElement.size()) == 0) {
    head_bytes = kHeadOfOneElement.size();
    keys_[part.first_key].element_bytes = static_cast<std::uint32_t>(reply.size() - head_bytes);
    return true;
  }
  ArrayWalker walker;
  std::uint32_t key = part.first_key;
  return measure(reply, walker, key, head_bytes) && walker.is_over() && key == kNone;
}

inline void RedisSplit::keep_elements(Part& part, std::string_view elements) {
  if (elements.size() > kSmallReplyBytesMax) {
    part.bytes.append(blocks(), elements);
    return;
  }
  if (small_replies_ == nullptr || small_replies_->room() < elements.size()) {
    base::Block* const block = blocks().acquire(false);
    block->next = std::exchange(small_replies_, block);
  }
  char* const copy = small_replies_->bytes() + small_replies_->end;
  std::memcpy(copy, elements.data(), elements.size());
  small_replies_->end += static_cast<std::uint32_t>(elements.size());
  part.elements = {copy, elements.size()};
}

void RedisSplit::release_replies() {
  for (Part& part : std::span(parts_, part_count_)) {
    if (!part.bytes.empty()) {
      part.bytes.clear();
    }
  }
  while (small_replies_ != nullptr) {
    base::BlockPool::release(std::exchange(small_replies_, small_replies_->next));
  }
}

bool RedisSplit::measure(std::string_view bytes, ArrayWalker& walker, std::uint32_t& key,
                         std::size_t& head_bytes) {
  while (!bytes.empty()) {
    const bool is_head = !walker.has_head();
    const ArrayWalker::Step step = walker.next(bytes);
    if (step.found == ArrayWalker::Found::Bad || (!is_head && key == kNone)) {
      return false;
    }
    if (is_head) {
      head_bytes += step.taken_bytes;
    } else {
      keys_[key].element_bytes += static_cast<std::uint32_t>(step.taken_bytes);
    }
    if (step.found == ArrayWalker::Found::Element) {
      key = keys_[key].next_of_part;
    }
    bytes.remove_prefix(step.taken_bytes);
  }
  return true;
}

bool RedisSplit::measure_kept(Part& part) {
  ArrayWalker walker;
  std::uint32_t key = part.first_key;
  std::size_t head_bytes = 0;
  std::vector<iovec>& runs = home_.runs_;
  runs.resize(part.bytes.size() / (base::kBlockBytesSmall / 2) + 4);
  runs.resize(part.bytes.gather(runs.data(), runs.size()));
  const bool is_good = std::all_of(runs.begin(), runs.end(), [&](const iovec& run) {
    return measure({static_cast<const char*>(run.iov_base), run.iov_len}, walker, key, head_bytes);
  });
  runs = std::vector<iovec>();
  if (!is_good || !walker.is_over() || key != kNone) {
    return false;
  }
  part.bytes.consume(head_bytes);
  return true;
}

bool RedisSplit::admit(std::size_t bytes) {
  kept_bytes_ += bytes;
  refusal_ = fanout::judge_merge(options(), blocks(), kept_bytes_);
  if (is_refused()) {
    release_replies();
  }
  return !is_refused();
}

void RedisSplit::fail(Part& part, std::string_view error, call::Failure failure) {
  part.is_failed = true;
  part.failure = failure;
  on_partial_ = fanout::on_partial_after(on_partial_, failure);
  part.bytes.clear();
  errors_.resize(part_count_);
  errors_[static_cast<std::size_t>(&part - parts_)] = error;
}

void RedisSplit::fail_as_bad(Part& part) {
  fail(part, fanout::bad_part_line(options()), fanout::kBadPart);
}

const RedisSplit::Part* RedisSplit::first_failed() const {
  if (errors_.empty()) {
    return nullptr;
  }
  const Part* end = parts_ + part_count_;
  const Part* found = std::find_if(static_cast<const Part*>(parts_), end,
                                   [](const Part& part) { return part.is_failed; });
  return found == end ? nullptr : found;
}

void RedisSplit::finish_all() {
  if (is_refused()) {
    finish(fanout::merge_refusal_line(options(), refusal_), ReplyCode::ServerError,
           fanout::kMergeTooLarge);
  } else if (is_keyed()) {
    finish_elements();
  } else {
    finish_numbers();
  }
}

/// Returns the error that reports how many shards have completed all their parts. A shard may have
/// several.
std::string RedisSplit::partial_error(const Part& first_failed, std::int64_t counted) const {
  std::map<std::uint32_t, bool> is_done;
  for (std::uint32_t i = 0; i < part_count_; ++i) {
    bool& is_shard_done = is_done.try_emplace(parts_[i].shard, true).first->second;
    is_shard_done = is_shard_done && !parts_[i].is_failed;
  }
  const auto done = std::ranges::count_if(is_done, [](const auto& shard) { return shard.second; });
  return fanout::partial_line(options(),
                              fanout::PartialResult{.command = command_.name,
                                                    .done = static_cast<std::size_t>(done),
                                                    .total = is_done.size(),
                                                    .counted = counted,
                                                    .first_failure = error_of(first_failed)});
}

void RedisSplit::finish_numbers() {
  const Part* failed = first_failed();
  // Only a sum may hide a failed part. A reply of OK or 1 would claim a write that did not happen.
  const bool may_hide = on_partial_ == backend::OnPartial::Null && merge_ == Merge::Sum;
  if (failed != nullptr && !may_hide) {
    finish_failed(partial_error(*failed, sum_), fanout::partial_kind(failed->failure));
    return;
  }
  if (failed != nullptr) {
    home_.count(RedisEvent::PartialNull);
  }
  if (merge_ == Merge::AllOk) {
    finish("+OK\r\n", ReplyCode::Ok);
    return;
  }
  const std::int64_t least = has_zero_ ? 0 : 1;
  const std::int64_t number = merge_ == Merge::Sum ? sum_ : least;
  finish(resp::LengthLine(':', static_cast<std::uint64_t>(number)).text(), ReplyCode::Number);
}

void RedisSplit::finish_elements() {
  const Part* failed = first_failed();
  if (failed != nullptr && on_partial_ == backend::OnPartial::Error) {
    finish_failed(fanout::part_failure(options(), error_of(*failed)), failed->failure.kind);
    return;
  }
  if (failed != nullptr && on_partial_ == backend::OnPartial::Null) {
    home_.count(RedisEvent::PartialNull);
  }
  if (merged_bytes_max() <= kComposeBytesMax) {
    compose();
    return;
  }
  pass(resp::LengthLine('*', key_count_).text());
  pass_on();
}

std::string_view RedisSplit::substitute(const Part& part) const {
  if (on_partial_ == backend::OnPartial::Null) {
    return version_ == resp::Version::Two ? "$-1\r\n" : "_\r\n";
  }
  return fanout::part_failure(options(), error_of(part));
}

std::size_t RedisSplit::merged_bytes_max() const {
  std::size_t bytes = kept_bytes_ + resp::LengthLine('*', key_count_).text().size();
  for (std::size_t i = 0; i < errors_.size(); ++i) {
    if (parts_[i].is_failed) {
      bytes += parts_[i].key_count * substitute(parts_[i]).size();
    }
  }
  return bytes;
}

void RedisSplit::compose() {
  // Take the buffer out of home_, because the parent's sink may finish another split, which needs
  // it too.
  std::string text = std::exchange(home_.text_, std::string());
  text.resize(kComposeBytesMax);
  char* end = std::ranges::copy(resp::LengthLine('*', key_count_).text(), text.data()).out;
  for (const Key& key : std::span(keys_, key_count_)) {
    end = move_element(key, end);
  }
  RedisSplits& home = home_;
  finish(std::string_view(text.data(), end), ReplyCode::Value);  // This destroys the object.
  home.text_ = std::move(text);
}

char* RedisSplit::move_element(const Key& key, char* out) {
  Part& part = parts_[key.part];
  if (part.is_failed) [[unlikely]] {
    return std::ranges::copy(substitute(part), out).out;
  }
  if (!part.elements.empty()) {
    out += part.elements.copy(out, key.element_bytes);
    part.elements.remove_prefix(key.element_bytes);
    return out;
  }
  for (std::size_t left = key.element_bytes; left != 0;) {
    const std::size_t copied = part.bytes.front().copy(out, left);
    part.bytes.consume(copied);
    out += copied;
    left -= copied;
  }
  return out;
}

void RedisSplit::pass_on() {
  while (next_key_ < key_count_ && !is_parent_paused_ && !is_discarding_) {
    Key& key = keys_[next_key_];
    pass_element(key);
    if (key.element_bytes == 0) {
      ++next_key_;
    }
  }
  if (!is_parent_paused_) {
    finish({}, ReplyCode::Value);
  }
}

void RedisSplit::pass_element(Key& key) {
  Part& part = parts_[key.part];
  if (part.is_failed) {
    key.element_bytes = 0;
    pass(substitute(part));
    return;
  }
  if (!part.elements.empty()) {
    const std::string_view element = part.elements.substr(0, std::exchange(key.element_bytes, 0));
    part.elements.remove_prefix(element.size());
    pass(element);
    return;
  }
  while (key.element_bytes != 0 && !is_parent_paused_) {
    const std::string_view run = part.bytes.front().substr(0, key.element_bytes);
    key.element_bytes -= static_cast<std::uint32_t>(run.size());
    pass(run);
    part.bytes.consume(run.size());
  }
}

void RedisSplit::pass(std::string_view bytes) {
  const bool is_first = !std::exchange(has_passed_, true);
  const Flow flow = parent_.sink->on_reply(parent_, ReplyPart{.bytes = bytes,
                                                              .code = ReplyCode::Value,
                                                              .is_first = is_first,
                                                              .is_last = false,
                                                              .is_sure = true});
  is_parent_paused_ = flow == Flow::Pause;
}

void RedisSplit::finish_failed(std::string_view error, call::FailureKind kind) {
  finish(error, ReplyCode::ServerError,
         fanout::merged_failure(kind, std::span(parts_, part_count_), &Part::failure));
}

void RedisSplit::finish(std::string_view bytes, ReplyCode code, call::Failure failure) {
  parent_.sink->on_reply(parent_, ReplyPart{.bytes = bytes,
                                            .code = code,
                                            .is_first = !has_passed_,
                                            .is_last = true,
                                            .failure = failure});
  home_.release(*this);
}

void RedisSplit::resume(Call& /*call*/) {
  is_parent_paused_ = false;
  home_.loop_.defer(resume_task_);
}

void RedisSplit::discard(Call& /*call*/) {
  is_discarding_ = true;
  is_parent_paused_ = false;
  home_.loop_.defer(resume_task_);
}

}  // namespace kvferry::pool
