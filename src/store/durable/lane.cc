#include "store/durable/lane.h"

#include <algorithm>
#include <atomic>
#include <string>
#include <string_view>
#include <utility>

#include "core/base/check.h"
#include "core/base/printable.h"
#include "core/call/reordering.h"
#include "core/call/target.h"
#include "core/protocol/resp/request_parser.h"
#include "store/durable/workspace.h"

namespace kvferry::durable {
namespace {

/// A longer reply is passed on in parts of this size, between which its client may pause it.
constexpr std::size_t kReplyPartBytes = std::size_t{64} << 10;
/// A client with room for output gets a reply of up to this size at once.
constexpr std::size_t kOfferedReplyBytesMax = std::size_t{1} << 20;
/// Shorter replies are not counted, because the limit on a client's requests in flight bounds them.
constexpr std::size_t kCountedReplyBytesMin = 1024;

void fail_exchange(Exchange& exchange, std::string_view reason, call::Failure failure) {
  call::Call* const call = std::exchange(exchange.call, nullptr);
  if (call == nullptr) {
    return;
  }
  const std::string line = std::string(exchange.is_redis() ? "-ERR" : "SERVER_ERROR") +
                           " kvferry: " + base::printable(reason) + "\r\n";
  const bool has_begun = exchange.cursor != 0;
  call->sink->on_reply(*call, {.bytes = line,
                               .code = memcache::ReplyCode::ServerError,
                               .is_first = !has_begun,
                               .is_last = true,
                               .is_broken = has_begun,
                               .failure = failure});
}

/// Runs the publish/subscribe commands of `exchange`, and puts their replies in their places. The
/// messages of its scripts keep their order among them.
void run_publications(Exchange& exchange, local::StoreHub& hub) {
  std::string merged;
  resp::ReplyWriter writer(exchange.version, merged);
  resp::RequestParser parser({.stream_bytes_min = exchange.request.size() + 1});
  std::size_t copied = 0;
  const std::string_view messages =
      exchange.scripts == nullptr ? std::string_view() : exchange.scripts->messages;
  std::size_t published = 0;
  for (const Exchange::Publication& each : exchange.publications) {
    hub.publish_all(messages.substr(published, each.earlier_message_bytes - published));
    published = each.earlier_message_bytes;
    merged.append(exchange.reply, copied, each.reply_at - copied);
    copied = each.reply_at;
    const auto parsed = parser.parse(
        std::string_view(exchange.request).substr(each.request_at, each.request_bytes));
    KVF_CHECK(parsed.is_done());  // The session has parsed the same bytes.
    const call::Failure failure = hub.run(*each.command, parsed.value().args, writer);
    exchange.failure = exchange.kind == Exchange::Kind::Command ? failure : call::Failure{};
  }
  hub.publish_all(messages.substr(published));
  merged.append(exchange.reply, copied);
  exchange.reply.swap(merged);
}

class BorrowedRead final : public Job {
 public:
  explicit BorrowedRead(Exchange& exchange) : exchange_(exchange) {}

  void run(Transaction& transaction) override {
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-static-cast-downcast): jobs get no other kind
    run_exchange(exchange_, static_cast<Workspace&>(transaction));
  }
  void finish(const JobOutcome& /*outcome*/) override {}

 private:
  Exchange& exchange_;
};

void keep_if_small(std::string& buffer, std::string& spare) {
  if (buffer.capacity() <= 2 * kCountedReplyBytesMin) {
    spare.swap(buffer);
  }
}

}  // namespace

struct Lane::Window {
  std::atomic<std::size_t> reply_bytes{0};
  /// The thread that runs a job sets it. The worker clears it when no job is outstanding.
  std::atomic<bool> is_skipping{false};
};

class Lane::LaneJob final : public ReadJob {
 public:
  LaneJob(Lane& lane, Exchange&& exchange)
      : lane_(lane), window_(lane.window_), exchange_(std::move(exchange)) {}

  Exchange& exchange() noexcept { return exchange_; }

  void run(Transaction& transaction) override {
    // Only a new job may be skipped. One that runs again may not, because the lane's later jobs
    // have already run or been skipped. Nor may a dump's next page, because the lane's later
    // replies wait for it.
    if (state_ == State::New && exchange_.cursor == 0 &&
        (window_->is_skipping || window_->reply_bytes > kLaneReplyBytesMax)) {
      window_->is_skipping = true;
      state_ = State::Skipped;
    }
    if (state_ == State::Skipped) {
      return;
    }
    state_ = State::Ran;
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-static-cast-downcast): jobs get no other kind
    run_exchange(exchange_, static_cast<Workspace&>(transaction));
    if (exchange_.reply.size() >= kCountedReplyBytesMin) {
      counted_bytes_ += exchange_.reply.size();
      window_->reply_bytes += exchange_.reply.size();
    }
  }
  void decline() override {
    window_->is_skipping = true;
    is_declined_ = true;
  }
  void finish(const JobOutcome& outcome) override {
    lane_.submitted_writes_ -= exchange_.path == Path::Executor ? 1 : 0;
    if (is_declined_) {
      exchange_.path = Path::Executor;
      std::string().swap(exchange_.reply);
    }
    if (counted_bytes_ != 0) {
      window_->reply_bytes -= counted_bytes_;
    }
    lane_.on_finished(exchange_, state_ == State::Skipped || is_declined_, outcome);
  }

 private:
  enum class State : std::uint8_t { New, Skipped, Ran };

  Lane& lane_;
  std::shared_ptr<Window> window_;
  Exchange exchange_;
  State state_ = State::New;
  bool is_declined_ = false;
  std::size_t counted_bytes_ = 0;
};

Lane::Lane(LaneContext& context) : context_(context), window_(std::make_shared<Window>()) {}

Lane::~Lane() = default;

void Lane::count_reply(std::size_t bytes, bool is_held) {
  if (is_held) {
    window_->reply_bytes += bytes;
    context_.budget->charge(bytes);
  } else {
    window_->reply_bytes -= bytes;
    context_.budget->release(bytes);
  }
}

void Lane::send(Exchange&& exchange) {
  const bool was_idle = is_idle();
  has_reordered_request_ = (has_reordered_request_ && !was_idle) ||
                           call::may_be_reordered(*exchange.call, context_.loop->now());
  if (was_idle && exchange.path == Path::Lookups) {
    if (!answer_now(exchange)) {
      submit(std::move(exchange), false);
    }
  } else if ((skipped_.empty() && held_.empty() && may_submit(exchange)) || exchange.cursor != 0) {
    submit(std::move(exchange));
  } else {
    held_.push_back(std::make_unique<Exchange>(std::move(exchange)));
    submit_waiting();
  }
}

bool Lane::may_submit(const Exchange& exchange) const noexcept {
  // A lookup follows the client's own writes, so that a mixed pipeline shares one commit.
  return !path_ || path_ == exchange.path ||
         (path_ == Path::Executor && exchange.path == Path::Lookups && submitted_writes_ != 0);
}

bool Lane::answer_now(Exchange& exchange) {
  exchange.reply.swap(context_.spare_reply);
  BorrowedRead read(exchange);
  const ReadResult result = context_.client->read_now(read);
  if (result != ReadResult::Done) {
    exchange.path = result == ReadResult::Declined ? Path::Executor : exchange.path;
    std::string().swap(exchange.reply);
    return false;
  }
  keep_if_small(exchange.request, context_.spare_request);
  answer(exchange);
  keep_if_small(exchange.reply, context_.spare_reply);
  return true;
}

void Lane::submit(Exchange&& exchange, bool may_read_now) {
  context_.submitted_bytes += exchange.memory_bytes();
  auto job = std::make_unique<LaneJob>(*this, std::move(exchange));
  submitted_.push_back(&job->exchange());
  if (may_read_now && !path_ && job->exchange().path == Path::Lookups) {
    const ReadResult result = context_.client->read_now(*job);
    if (result == ReadResult::Done) {
      context_.client->finish_soon(std::move(job));
      return;
    }
    if (result == ReadResult::Declined) {
      job->exchange().path = Path::Executor;
    }
  }
  dispatch(std::move(job));
}

void Lane::dispatch(std::unique_ptr<LaneJob> job) {
  const Path wanted = job->exchange().path;
  path_ = path_.value_or(wanted);
  submitted_writes_ += wanted == Path::Executor ? 1 : 0;
  if (wanted == Path::Executor || path_ == Path::Executor) {
    context_.client->submit(std::move(job));
    return;
  }
  if (strand_ == nullptr) {
    strand_ = std::make_shared<Strand>();
  }
  context_.client->submit_beside(wanted, strand_, std::move(job));
}

void Lane::on_finished(Exchange& exchange, bool was_skipped, const JobOutcome& outcome) {
  if (submitted_.front() == &exchange) {
    submitted_.pop_front();
  } else {
    // The next page of a dump goes to the executor even while later requests are on another path.
    KVF_CHECK(exchange.cursor != 0 || submitted_.front()->cursor != 0);
    std::erase(submitted_, &exchange);
  }
  if (submitted_.empty()) {
    path_.reset();
  }
  context_.submitted_bytes -= exchange.memory_bytes();
  if (was_skipped && exchange.call != nullptr) {
    skipped_.push_back(std::make_unique<Exchange>(std::move(exchange)));
  } else if (outcome.status != JobStatus::Done) {
    fail_exchange(exchange, outcome.error,
                  outcome.status == JobStatus::Refused
                      ? call::not_sent(call::FailureKind::Down)
                      : call::outcome_unknown(call::FailureKind::Closed));
  } else if (exchange.call != nullptr) {
    answer(exchange);
  }
  submit_waiting();
}

void Lane::submit_waiting() {
  if (!submitted_.empty()) {
    return;
  }
  // Keep skipping while a reply is paused. The session would buffer the replies behind it, and
  // `reply_bytes` would no longer count them.
  if (window_->is_skipping && !deliveries_.empty()) {
    if (has_reordered_request_ && !blocking_timer_.is_armed()) {
      context_.loop->timers().arm(blocking_timer_, context_.loop->now() + call::kReorderedWait);
    }
    return;
  }
  blocking_timer_.cancel();
  window_->is_skipping = false;
  while (!skipped_.empty()) {
    held_.push_front(skipped_.take(std::prev(skipped_.end())));
  }
  held_.release([this](const Exchange& next) { return may_submit(next); },
                [this](std::unique_ptr<Exchange> next) { submit(std::move(*next)); });
}

void Lane::report_blocking() {
  if (!deliveries_.empty()) {
    call::Call& call = *deliveries_.front().exchange.call;
    call.sink->on_blocked(call);
  }
  submit_waiting();
}

void Lane::answer(Exchange& exchange) {
  const bool has_messages =
      exchange.scripts != nullptr && !exchange.scripts->messages.empty() && context_.hub != nullptr;
  if ((has_messages || !exchange.publications.empty()) && !exchange.is_aborted) {
    run_publications(exchange, *context_.hub);
  }
  const std::string& reply = exchange.reply;
  if (exchange.is_redis()) {
    exchange.code = call::redis_reply_code(reply[0], reply[1]);
  }
  const bool is_one_page = exchange.cursor == 0 && exchange.next_cursor == 0;
  if (exchange.failure) {
    call::fail(*exchange.call, reply, exchange.failure);
  } else if (reply.size() < kCountedReplyBytesMin && is_one_page) {
    call::answer(*exchange.call, reply, exchange.code);
  } else if (const std::string_view whole = reply;
             is_one_page && whole.size() <= kOfferedReplyBytesMax &&
             !memcache::is_error(exchange.code) &&
             exchange.call->sink->take_runs(*exchange.call, {&whole, 1})) {
    call::end_runs(*exchange.call, exchange.code);
  } else {
    count_reply(reply.size(), true);
    exchange.call->source = this;
    deliver(deliveries_.insert(deliveries_.end(), {.exchange = std::move(exchange)}));
  }
}

/// The last byte is a part of its own, because a client can pause a reply only before its end.
void Lane::deliver(DeliveryPlace place) {
  call::Call& call = *place->exchange.call;
  const bool is_last_page = place->exchange.next_cursor == 0;
  const std::size_t end = place->exchange.reply.size() - (is_last_page ? 1 : 0);
  call::ReplyPart part{.bytes = {},
                       .code = place->exchange.code,
                       .is_first = false,
                       .is_last = false,
                       .is_sure = true};
  while (place->sent_bytes < end) {
    part.is_first = place->sent_bytes == 0 && place->exchange.cursor == 0;
    part.bytes = std::string_view(place->exchange.reply)
                     .substr(place->sent_bytes, std::min(kReplyPartBytes, end - place->sent_bytes));
    place->sent_bytes += part.bytes.size();
    if (call.sink->on_reply(call, part) == call::Flow::Pause) {
      return;
    }
  }
  Exchange exchange = std::move(place->exchange);
  deliveries_.erase(place);
  count_reply(exchange.reply.size(), false);
  if (is_last_page) {
    part.is_first = false;
    part.is_last = true;
    part.bytes = std::string_view(exchange.reply).substr(end);
    call.sink->on_reply(call, part);
  } else {
    exchange.cursor = exchange.next_cursor;
    send(std::move(exchange));
  }
}

Lane::DeliveryPlace Lane::find_delivery(const call::Call& call) {
  const auto place = std::ranges::find_if(
      deliveries_, [&](const Delivery& delivery) { return delivery.exchange.call == &call; });
  KVF_CHECK(place != deliveries_.end());
  return place;
}

void Lane::resume(call::Call& call) {
  blocking_timer_.cancel();
  deliver(find_delivery(call));
  submit_waiting();
}

void Lane::discard(call::Call& call) {
  const auto place = find_delivery(call);
  const memcache::ReplyCode code = place->exchange.code;
  count_reply(place->exchange.reply.size(), false);
  deliveries_.erase(place);
  call.sink->on_reply(call, {.bytes = {}, .code = code, .is_first = false, .is_last = true});
  submit_waiting();
}

void Lane::shut() {
  constexpr std::string_view kReason = "the server is shutting down";
  // An answer may make the client send another request, so no iterator is kept.
  for (std::size_t i = 0; i < submitted_.size(); ++i) {  // NOLINT(modernize-loop-convert)
    fail_exchange(*submitted_[i], kReason, call::outcome_unknown(call::FailureKind::Draining));
  }
  const auto refuse = [&](std::unique_ptr<Exchange> next) {
    fail_exchange(*next, kReason, call::not_sent(call::FailureKind::Draining));
  };
  skipped_.release_all(refuse);
  held_.release_all(refuse);
  while (!deliveries_.empty()) {
    Exchange exchange = std::move(deliveries_.front().exchange);
    deliveries_.pop_front();
    count_reply(exchange.reply.size(), false);
    exchange.cursor = 1;  // A part of the reply has been passed on.
    fail_exchange(exchange, kReason, call::outcome_unknown(call::FailureKind::Draining));
  }
}

}  // namespace kvferry::durable
