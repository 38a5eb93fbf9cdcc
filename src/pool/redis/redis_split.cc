#include "pool/redis/redis_split.h"

#include <algorithm>
#include <map>
#include <span>
#include <sys/uio.h>
#include <utility>
#include <vector>

#include "base/prefetch.h"
#include "fanout/merge_failure.h"
#include "fanout/merge_text.h"
#include "fanout/redis_merge.h"
#include "pool/redis/redis_splits.h"
#include "protocol/resp/request_writer.h"

namespace kvferry::pool {

using call::Call;
using call::Flow;
using call::ReplyPart;
using memcache::ReplyCode;
using redis::Merge;
using resp::ArrayWalker;

namespace {

/// No command counts so many keys; sums of such numbers fit.
constexpr std::int64_t kPartNumberMax = std::int64_t{1} << 40;
/// Bounds what prefetch() brings into the cache.
constexpr std::uint32_t kPartsFetchedMax = 8;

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

void RedisSplit::prefetch(const Call& /*call*/) const {
  if (parts_left_ != 1) {
    return;  // The reply will only be stored.
  }
  base::prefetch(&parent_, sizeof(Call));
  for (const Part& part : std::span(parts_, std::min(part_count_, kPartsFetchedMax))) {
    const std::string_view kept = part.bytes.front();
    base::prefetch(kept.data(), std::min(kept.size(), base::kBlockBytesSmall));
  }
}

Flow RedisSplit::on_reply(Call& call, const ReplyPart& reply) {
  Part& part = parts_[call.owner_index];
  if (!part.is_failed && !is_refused()) {
    take(part, reply);
  }
  if (reply.is_last) {
    finish_part(part);
    if (parts_left_ == 0 && !is_starting_) {
      finish_all();
    }
  }
  return Flow::Continue;
}

void RedisSplit::take(Part& part, const ReplyPart& reply) {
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
  switch (merge_) {
    case Merge::KeyedArray:
      take_elements(part, reply);
      return;
    case Merge::Sum:
    case Merge::Minimum:
      if (!fanout::read_number_reply(reply.bytes, part.number) || part.number < 0 ||
          part.number > kPartNumberMax) {
        fail_as_bad(part);
      }
      return;
    default:
      part.number = part.key_count;
      if (reply.code != ReplyCode::Ok) {
        fail_as_bad(part);
      }
      return;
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
  ArrayWalker walker;
  std::uint32_t key = part.first_key;
  std::size_t head_bytes = 0;
  if (!measure(reply.bytes, walker, key, head_bytes) || !walker.is_over() || key != kNone) {
    fail_as_bad(part);
    return;
  }
  const std::string_view elements = reply.bytes.substr(head_bytes);
  if (!admit(elements.size())) {
    return;
  }
  if (parts_left_ == 1 && !is_starting_ && merged_bytes_max() <= kComposeBytesMax) {
    part.borrowed = elements;  // The merged reply is composed before on_reply() returns.
  } else {
    part.bytes.append(blocks(), elements);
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
    for (std::uint32_t i = 0; i < part_count_; ++i) {
      parts_[i].bytes.clear();
    }
  }
  return !is_refused();
}

void RedisSplit::fail(Part& part, std::string_view error, call::Failure failure) {
  part.is_failed = true;
  part.failure = failure;
  on_partial_ = fanout::on_partial_after(on_partial_, failure);
  part.bytes.clear();
  part.error = error;
}

void RedisSplit::fail_as_bad(Part& part) {
  fail(part, fanout::bad_part_line(options()), fanout::kBadPart);
}

void RedisSplit::finish_part(Part& part) {
  home_.calls_.release(*std::exchange(part.call, nullptr));
  --parts_left_;
}

const RedisSplit::Part* RedisSplit::first_failed() const {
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

/// How many shards have done all of their part. A shard may have several parts.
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
                                                    .first_failure = first_failed.error});
}

void RedisSplit::finish_numbers() {
  std::int64_t sum = 0;
  std::int64_t least = 1;
  for (std::uint32_t i = 0; i < part_count_; ++i) {
    const Part& part = parts_[i];
    const std::int64_t counted =
        merge_ == Merge::Minimum ? part.number * part.key_count : part.number;
    sum += part.is_failed ? 0 : counted;
    least = std::min(least, part.number);
  }
  const Part* failed = first_failed();
  // OK, or 1, may not be said of what did not happen.
  const bool may_hide = on_partial_ == backend::OnPartial::Null && merge_ == Merge::Sum;
  if (failed != nullptr && !may_hide) {
    finish_failed(partial_error(*failed, sum), fanout::partial_kind(failed->failure));
    return;
  }
  if (failed != nullptr) {
    home_.count(RedisEvent::PartialNull);
  }
  if (merge_ == Merge::AllOk) {
    finish("+OK\r\n", ReplyCode::Ok);
    return;
  }
  const std::int64_t number = merge_ == Merge::Sum ? sum : least;
  finish(resp::LengthLine(':', static_cast<std::uint64_t>(number)).text(), ReplyCode::Number);
}

void RedisSplit::finish_elements() {
  const Part* failed = first_failed();
  if (failed != nullptr && on_partial_ == backend::OnPartial::Error) {
    finish_failed(fanout::part_failure(options(), failed->error), failed->failure.kind);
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
  return fanout::part_failure(options(), part.error);
}

std::size_t RedisSplit::merged_bytes_max() const {
  std::size_t bytes = kept_bytes_ + resp::LengthLine('*', key_count_).text().size();
  for (std::uint32_t i = 0; i < part_count_; ++i) {
    if (parts_[i].is_failed) {
      bytes += parts_[i].key_count * substitute(parts_[i]).size();
    }
  }
  return bytes;
}

void RedisSplit::compose() {
  // Taken out of home_: what the parent's sink does may bring another split to its end.
  std::string text = std::exchange(home_.text_, std::string());
  text.resize(kComposeBytesMax);
  char* end = std::ranges::copy(resp::LengthLine('*', key_count_).text(), text.data()).out;
  for (const Key& key : std::span(keys_, key_count_)) {
    end = move_element(key, end);
  }
  RedisSplits& home = home_;
  finish(std::string_view(text.data(), end), ReplyCode::Value);  // This object is gone.
  home.text_ = std::move(text);
}

char* RedisSplit::move_element(const Key& key, char* out) {
  Part& part = parts_[key.part];
  if (part.is_failed) [[unlikely]] {
    return std::ranges::copy(substitute(part), out).out;
  }
  if (!part.borrowed.empty()) {
    out += part.borrowed.copy(out, key.element_bytes);
    part.borrowed.remove_prefix(key.element_bytes);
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
