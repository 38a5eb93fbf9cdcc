#include "proxy/pool/redis/redis_broadcast.h"

#include <algorithm>
#include <utility>

#include "core/call/target.h"
#include "proxy/backend/failure_text.h"
#include "proxy/fanout/merge_failure.h"
#include "proxy/fanout/merge_text.h"
#include "proxy/fanout/redis_merge.h"
#include "proxy/pool/redis/fleet/spares.h"

namespace kvferry::pool {

using call::Call;
using call::Flow;
using call::ReplyPart;
using redis::Merge;
using redis::Request;

namespace {

/// Whether `error` only reports that a server runs no script. Any other error, such as an
/// unkillable script or an unreachable server, is more useful to the client.
bool is_of_no_interest(const std::string& error) {
  return error.starts_with("-NOTBUSY ");
}

/// Returns the primaries, and then the spares. SCRIPT KILL and FUNCTION KILL also go to the
/// replicas that serve reads, because a read-only script may run there.
std::vector<RedisBackend*> recipients(const RedisBroadcast::Kept& kept, Merge merge) {
  std::vector<RedisBackend*> backends;
  backends.reserve(kept.list().size());
  for (const std::uint32_t index : key_holders(kept.snapshot())) {
    backends.push_back(kept.list()[index].get());
  }
  if (merge != Merge::FirstSuccess) {
    return backends;
  }
  for (const SnapshotShard& shard : kept.snapshot().shards) {
    for (const std::uint32_t index : shard.replicas) {
      if (!kept.list()[index]->shared_health()->is_down()) {
        backends.push_back(kept.list()[index].get());
      }
    }
  }
  return backends;
}

}  // namespace

RedisBroadcast::RedisBroadcast(const PoolContext& context, const Kept& kept, Call& parent,
                               const redis::Command& command, Merging merging)
    : context_(context),
      kept_(kept),
      parent_(&parent),
      command_(command),
      merge_(merging.merge),
      expected_(std::move(merging.expected)),
      combine_(std::move(merging.combine)),
      timer_(net::Timer::Callback::to<&RedisBroadcast::on_timeout>(this)),
      resume_task_(net::Task::Callback::to<&RedisBroadcast::pass_on>(this)) {}

void RedisBroadcast::start(const PoolContext& context, const Kept& kept, Call& parent,
                           const Request& request, Merging merging) {
  // NOLINTNEXTLINE(cppcoreguidelines-owning-memory): owns itself, see leave_if_over()
  auto* const broadcast =
      new RedisBroadcast(context, kept, parent, request.command, std::move(merging));
  parent.source = broadcast;
  broadcast->send(parent, request);
  // NOLINTNEXTLINE(clang-analyzer-cplusplus.NewDeleteLeaks): the calls that wait hold it
}

void RedisBroadcast::send(Call& parent, const Request& request) {
  const std::vector<RedisBackend*> backends = recipients(kept_, merge_);
  const bool is_urgent = (request.command.flags & redis::kAllowBusy) != 0;
  // Only a pool without spares or replicas can list a server twice, and so have fewer recipients.
  primary_count_ = std::min(kept_.primaries().size(), backends.size());
  replies_.resize(backends.size());
  failures_.resize(backends.size());
  is_over_.resize(backends.size());
  left_ = backends.size() + 1;
  context_.loop.timers().arm(timer_, context_.loop.now() + options().redis.broadcast_timeout);
  for (std::size_t i = 0; i < backends.size(); ++i) {
    Call& call = context_.calls.acquire_child(parent, *this);
    call.command = parent.command;
    call.redis_command = parent.redis_command;
    call.owner_index = static_cast<std::uint32_t>(i);
    backend::Backend& lane = is_urgent ? backends[i]->control_lane(request.version)
                                       : backends[i]->lane(request.version, request.database);
    lane.forward(call, request.bytes);
  }
  if (--left_ == 0) {
    answer_merged();
  }
}

Flow RedisBroadcast::on_reply(Call& call, const ReplyPart& part) {
  const std::size_t index = call.owner_index;
  if (!is_answered_ && !is_refused()) {
    take(replies_[index], part);
  }
  if (part.is_last) {
    is_over_[index] = true;
    failures_[index] = part.is_broken ? fanout::kLostPart : part.failure;
    context_.calls.release(call);
    if (--left_ == 0) {
      if (is_answered_) {
        leave_if_over();
      } else {
        answer_merged();
      }
    }
  }
  return Flow::Continue;
}

void RedisBroadcast::take(std::string& reply, const ReplyPart& part) {
  if (part.is_broken) {
    kept_bytes_ -= reply.size();
    reply = fanout::lost_part_line(options());
    kept_bytes_ += reply.size();
    return;
  }
  kept_bytes_ += part.bytes.size();
  refusal_ = fanout::judge_merge(options(), context_.loop.blocks(), kept_bytes_);
  if (is_refused()) {
    drop_replies();
    return;
  }
  reply += part.bytes;
  charge(kept_bytes_);
}

void RedisBroadcast::drop_replies() {
  // Replace the strings, because clearing them would keep their memory.
  replies_ = std::vector<std::string>(replies_.size());
  charge(0);
}

/// From now on the memory budget counts `bytes` for this broadcast.
void RedisBroadcast::charge(std::size_t bytes) {
  base::MemoryBudget& budget = context_.loop.blocks().budget();
  budget.release(std::exchange(charged_bytes_, bytes));
  budget.charge(bytes);
}

void RedisBroadcast::on_timeout() {
  if (is_answered_) {
    return;
  }
  backend::PoolOptions limits = options();
  limits.timeout = options().redis.broadcast_timeout;
  const backend::Failure timeout{
      .kind = call::FailureKind::Timeout, .error = 0, .may_have_run = true};
  const std::string line = backend::failure_line(limits, {}, timeout);
  for (std::size_t i = 0; i < replies_.size(); ++i) {
    if (!is_over_[i]) {
      replies_[i] = line;
      failures_[i] = timeout.summary();
    }
  }
  if (is_refused()) {
    answer(fanout::merge_refusal_line(options(), refusal_), fanout::kMergeTooLarge);
  } else if (merge_ == Merge::FirstSuccess) {
    answer_first_success();
  } else {
    answer_failed();
  }
}

/// Answers with the first success, or else with the most informative error.
void RedisBroadcast::answer_first_success() {
  const auto is_error = [](const std::string& reply) { return fanout::is_error_reply(reply); };
  auto found = std::ranges::find_if_not(replies_, is_error);
  if (found == replies_.end()) {
    found = std::ranges::find_if_not(replies_, is_of_no_interest);
  }
  answer_with(found == replies_.end() ? 0 : static_cast<std::size_t>(found - replies_.begin()));
}

void RedisBroadcast::drop_absent_spares() {
  for (std::size_t i = replies_.size(); i-- > primary_count_;) {
    if (is_spare_absent(replies_[i], failures_[i])) {
      replies_.erase(replies_.begin() + static_cast<std::ptrdiff_t>(i));
      failures_.erase(failures_.begin() + static_cast<std::ptrdiff_t>(i));
    }
  }
}

void RedisBroadcast::answer_merged() {
  timer_.cancel();
  drop_absent_spares();
  if (is_refused()) {
    answer(fanout::merge_refusal_line(options(), refusal_), fanout::kMergeTooLarge);
    return;
  }
  if (replies_.empty()) {
    const backend::Failure down{.kind = call::FailureKind::Down};
    answer(backend::failure_line(options(), {}, down), down.summary());
    return;
  }
  if (merge_ == Merge::FirstSuccess) {
    answer_first_success();
    return;
  }
  if (std::ranges::any_of(replies_,
                          [](const std::string& reply) { return fanout::is_error_reply(reply); })) {
    answer_failed();
    return;
  }
  std::string merged;
  const bool is_merged = combine_ != nullptr ? combine_(replies_, merged)
                                             : fanout::merge_replies(merge_, replies_, merged);
  if (is_merged && (expected_.empty() || merged == expected_)) {
    answer(std::move(merged), {});
  } else {
    answer(fanout::bad_part_line(options()), fanout::kBadPart);
  }
}

void RedisBroadcast::answer_failed() {
  const auto is_same = [this](const std::string& reply) { return reply == replies_.front(); };
  if (fanout::is_error_reply(replies_.front()) && std::ranges::all_of(replies_, is_same)) {
    answer_with(0);
    return;
  }
  fanout::PartialResult result{.command = command_.name, .total = replies_.size()};
  call::Failure first_failure;
  for (std::size_t i = 0; i < replies_.size(); ++i) {
    const std::string& reply = replies_[i];
    std::int64_t number = 0;
    if (!fanout::is_error_reply(reply)) {
      ++result.done;
      result.counted +=
          merge_ == Merge::Sum && fanout::read_number_reply(reply, number) ? number : 0;
    } else if (result.first_failure.empty()) {
      result.first_failure = reply;
      first_failure = failures_[i];
    }
  }
  answer(fanout::partial_line(options(), result),
         fanout::merged_failure(fanout::partial_kind(first_failure), failures_));
}

void RedisBroadcast::answer_with(std::size_t index) {
  answer(replies_[index], fanout::merged_failure(failures_[index].kind, failures_));
}

void RedisBroadcast::answer(std::string line, call::Failure failure) {
  failure_ = failure;
  is_answered_ = true;
  merged_ = std::move(line);
  drop_replies();
  charge(merged_.size());
  pass_on();
}

void RedisBroadcast::pass_on() {
  const auto code = call::redis_reply_code(merged_.front(), merged_.size() > 1 ? merged_[1] : '\0');
  while (!is_paused_) {
    const std::size_t left = is_discarding_ ? 0 : merged_.size() - passed_bytes_;
    const std::size_t size = std::min(left, kMergedPartBytes);
    const bool is_first = passed_bytes_ == 0;
    const bool is_last = size == left;
    const std::string_view bytes = std::string_view(merged_).substr(passed_bytes_, size);
    passed_bytes_ += size;
    Call& parent = *parent_;
    if (is_last) {
      parent_ = nullptr;
    }
    const Flow flow = parent.sink->on_reply(parent, ReplyPart{.bytes = bytes,
                                                              .code = code,
                                                              .is_first = is_first,
                                                              .is_last = is_last,
                                                              .is_sure = true,
                                                              .failure = failure_});
    if (is_last) {
      leave_if_over();
      return;
    }
    is_paused_ = flow == Flow::Pause;
  }
}

void RedisBroadcast::resume(Call& /*call*/) {
  is_paused_ = false;
  context_.loop.defer(resume_task_);
}

void RedisBroadcast::discard(Call& call) {
  is_discarding_ = true;
  resume(call);
}

void RedisBroadcast::leave_if_over() {
  if (left_ == 0 && parent_ == nullptr) {
    charge(0);
    delete this;  // NOLINT(cppcoreguidelines-owning-memory): see start()
  }
}

}  // namespace kvferry::pool
