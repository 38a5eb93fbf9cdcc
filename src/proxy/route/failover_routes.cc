#include "proxy/route/failover_routes.h"

#include <algorithm>
#include <numeric>
#include <utility>
#include <vector>

#include "core/call/reply_callbacks.h"
#include "core/request/key_effect.h"
#include "core/request/redis_answers.h"
#include "proxy/route/failover_writes.h"
#include "proxy/route/replicas/further_copies.h"

namespace kvferry::route {

namespace {

/// The value of RouteRun::mark for a request that only the first child may get.
constexpr std::uint64_t kFirstOnly = 1;

constexpr std::string_view kNoRoomForKeysError =
    "UNAVAIL kvferry: the key cannot leave its absent server now; see restart_wait and "
    "delete_log_size";

std::uint32_t child_of_try(const RouteRun& run, std::uint32_t number) {
  return run.order.empty() ? number : run.order[number];
}

ErrorClass error_class_of(const request::RouteReply& reply) {
  if (!reply.failure()) {
    return ErrorClass::Reply;
  }
  return reply.failure().kind == call::FailureKind::Timeout ? ErrorClass::Timeout
                                                            : ErrorClass::Connection;
}

Followers followers_of(RouteRun& run) {
  return request::may_change(run.request()) ? Followers::None : Followers::Alike;
}

/// A declined Redis write, such as SET NX of a key that exists, has the reply of a miss, and a
/// script may return one for any reason.
bool may_miss(const request::RouteRequest& request) {
  return !request.is_redis() || (!request::may_change(request) &&
                                 request.redis()->command().key_rule != redis::KeyRule::Script);
}

/// Returns whether the request may go to another child after `child` has failed to serve it.
/// memcached's reads that set an expiry time count as reads.
bool may_repeat(RouteRun& run, std::uint32_t child, bool is_imitation) {
  const request::RouteRequest& request = run.request();
  const bool is_exempt =
      !request.is_redis() && (is_imitation || memcache::is_retrieval(request.command()) ||
                              request.command() == memcache::Command::Mg);
  return is_exempt || !request::may_change(request) || run.is_ok(child) ||
         (run.context().is_complete(child) && may_repeat_write(run.context().reply(child)));
}

}  // namespace

FailoverRoute::FailoverRoute(const RouteSetup& setup, const FailoverOptions& options)
    : WaitingRoute(setup),
      options_(options),
      random_state_(options.seed | 1U),
      saved_failovers_(options.budget_burst) {
  const auto count = static_cast<std::uint32_t>(children().size());
  tries_max_ = options.tries_max == 0 ? count : std::min(count, options.tries_max);
}

void FailoverRoute::start(RouteRun& run) {
  saved_failovers_ = std::min(saved_failovers_ + options_.budget, options_.budget_burst);
  run.order.clear();
  const bool diverts = !setup().is_imitation && !options_.has_same_data;
  run.context().divert_from(diverts ? run.child_count() - 1 : 0);
  if (run.request().is_redis() && (traits_of(run.request()) & first_only()) != 0) {
    run.mark = kFirstOnly;
  } else if (options_.shuffles) {
    shuffle(run);
  }
  if (has_later_holders() || options_.shuffles || run.is_pinned() || updates_copies(run)) {
    run.hold(followers_of(run));
  }
  go_on(run);
}

call::RedisPinPtr FailoverRoute::pin(call::Call& call, const redis::Request& request,
                                     call::PinUse use) {
  return refuses_pin(call, request, use) ? nullptr : pin_any(use);
}

bool FailoverRoute::may_go_on(RouteRun& run) {
  if (run.tries == tries_max_ || run.mark == kFirstOnly) {
    return false;
  }
  const bool is_null_next =
      options_.ends_in_null && child_of_try(run, run.tries) == run.child_count() - 1;
  if (is_null_next ? run.is_pinned()
                   : !may_repeat(run, child_of_try(run, run.tries - 1), setup().is_imitation)) {
    return false;
  }
  return (run.tries != 1 || spend_budget()) && keys_of_try(run, run.tries).reserve();
}

pool::FailedOverKeys FailoverRoute::keys_of_try(RouteRun& run, std::uint32_t number) const {
  if (setup().is_imitation || options_.has_same_data || !request::may_change(run.request())) {
    return {};
  }
  std::vector<std::uint32_t> failed;
  for (std::uint32_t i = 0; i < number; ++i) {
    if (!run.is_ok(child_of_try(run, i))) {
      failed.push_back(child_of_try(run, i));
    }
  }
  const std::uint32_t later = child_of_try(run, number);
  return failed_over_keys(run.request(), children(), failed, {&later, 1});
}

void FailoverRoute::answer_with(RouteRun& run, std::uint32_t child) const {
  for (std::uint32_t i = 1; i < run.tries; ++i) {
    if (run.is_ok(child_of_try(run, i))) {
      keys_of_try(run, i).commit();
    }
  }
  if (updates_copies(run)) {
    update_copies_and_answer(run, child);
  } else {
    run.answer_with(child);
  }
}

bool FailoverRoute::updates_copies(RouteRun& run) const {
  return options_.goes_on_after_miss && outdates_copies(run, setup().is_imitation);
}

bool FailoverRoute::admits_on_later_pin(call::Call& call, const request::RedisCommandOrBlock& ask,
                                        std::uint32_t child) {
  request::RouteRequest request;
  request.borrow(ask);
  std::vector<std::uint32_t> failed(options_.shuffles ? std::min(child, options_.fixed_children)
                                                      : child);
  std::iota(failed.begin(), failed.end(), 0U);
  pool::FailedOverKeys keys = failed_over_keys(request, children(), failed, {&child, 1});
  if (!keys.reserve()) {
    request::refuse_redis(call, refusal_line(ask, kNoRoomForKeysError));
    return false;
  }
  call::watch_reply(call, [keys = std::move(keys)](const call::ReplyPart& part) {
    // A transaction that a watched key has aborted gets a null.
    if (part.is_first && part.code == memcache::ReplyCode::Value) {
      keys.commit();
    }
  });
  return true;
}

void FailoverRoute::shuffle(RouteRun& run) {
  for (std::uint32_t i = 0; i < run.child_count(); ++i) {
    run.order.push_back(i);
  }
  for (std::uint32_t i = options_.fixed_children; i + 1 < run.child_count(); ++i) {
    random_state_ ^= random_state_ << 13U;
    random_state_ ^= random_state_ >> 7U;
    random_state_ ^= random_state_ << 17U;
    const auto drawn = static_cast<std::uint32_t>((random_state_ >> 32U) % (run.child_count() - i));
    std::swap(run.order[i], run.order[i + drawn]);
  }
}

void FailoverRoute::go_on(RouteRun& run) {
  for (;;) {
    if (run.tries != 0 && !may_go_on(run)) {
      answer_without_good(run);
      return;
    }
    if (run.tries != 0) {
      host().count(RouteEvent::Repeat);
    }
    const std::uint32_t child = child_of_try(run, run.tries++);
    run.enqueue(child);
    if (!run.context().wait_for(child, run.is_pinned() ? std::nullopt : options_.wait)) {
      return;
    }
    if (const auto found = find_answer(run)) {
      answer_with(run, *found);
      return;
    }
  }
}

void FailoverRoute::on_wait_over(RouteRun& run) {
  if (resume_update(run)) {
    return;
  }
  if (const auto found = find_answer(run)) {
    answer_with(run, *found);
    return;
  }
  go_on(run);
}

bool FailoverRoute::spend_budget() {
  if (saved_failovers_ < 1) {
    return options_.budget >= 1;
  }
  saved_failovers_ -= 1;
  return true;
}

bool FailoverRoute::is_good(RouteRun& run, std::uint32_t child) const {
  if (options_.deletes_until_found &&
      run.context().reply(child).code() == request::AnswerCode::NotFound) {
    const memcache::Command command = run.request().command();
    return command != memcache::Command::Delete && command != memcache::Command::Md;
  }
  return options_.goes_on_after_miss && may_miss(run.request()) && !run.is_pinned()
             ? run.is_hit(child)
             : run.is_ok(child);
}

std::optional<std::uint32_t> FailoverRoute::find_answer(RouteRun& run) const {
  for (std::uint32_t i = run.tries; i > 0; --i) {
    const std::uint32_t child = child_of_try(run, i - 1);
    if (is_good(run, child)) {
      return child;
    }
  }
  const std::uint32_t last = child_of_try(run, run.tries - 1);
  const auto bit = static_cast<unsigned>(error_class_of(run.context().reply(last)));
  if (run.context().class_of(last) == request::ResultClass::Any &&
      (options_.error_classes & (1U << bit)) == 0) {
    return last;
  }
  return find_final_error(run.context(), options_.final_errors);
}

void FailoverRoute::answer_without_good(RouteRun& run) {
  std::optional<std::uint32_t> last;
  for (std::uint32_t i = run.tries; i > 0; --i) {
    const std::uint32_t child = child_of_try(run, i - 1);
    if (run.is_ok(child)) {
      answer_with(run, child);
      return;
    }
    if (!last && run.context().is_complete(child)) {
      last = child;
    }
  }
  run.answer_with(last.value_or(child_of_try(run, 0)));
}

void ZoneFailoverRoute::start(RouteRun& run) {
  run.context().divert_from(setup().is_imitation ? 0 : 1);
  if (has_later_holders() || updates_copies(run)) {
    run.hold(followers_of(run));
  }
  run.enqueue(0);
  if (run.context().wait_for(0, std::nullopt)) {
    on_wait_over(run);
  }
}

bool ZoneFailoverRoute::is_settled_locally(RouteRun& run) const {
  return (goes_on_after_miss_ && may_miss(run.request()) ? run.is_hit(0) : run.is_ok(0)) ||
         run.child_count() == 1 || find_final_error(run.context(), final_errors_) ||
         !may_repeat(run, 0, setup().is_imitation) ||
         (run.request().is_redis() && (traits_of(run.request()) & first_only()) != 0);
}

pool::FailedOverKeys ZoneFailoverRoute::keys_of_others(RouteRun& run) const {
  if (setup().is_imitation || run.is_ok(0) || !request::may_change(run.request())) {
    return {};
  }
  std::vector<std::uint32_t> all(run.child_count());
  std::iota(all.begin(), all.end(), 0U);
  return failed_over_keys(run.request(), children(), std::span(all).first(1),
                          std::span(all).subspan(1));
}

bool ZoneFailoverRoute::updates_copies(RouteRun& run) const {
  return goes_on_after_miss_ && outdates_copies(run, setup().is_imitation);
}

void ZoneFailoverRoute::on_wait_over(RouteRun& run) {
  if (resume_update(run)) {
    return;
  }
  if (run.tries == 0 && run.is_ok(0) && updates_copies(run)) {
    update_copies_and_answer(run, 0);
    return;
  }
  if (run.tries != 0 || is_settled_locally(run) || !keys_of_others(run).reserve()) {
    answer(run);
    return;
  }
  run.tries = 1;
  host().count(RouteEvent::Repeat);
  run.enqueue_all();  // This skips the first child, which was already tried.
  const WaitMode mode = may_miss(run.request()) ? WaitMode::FastGood : WaitMode::Ok;
  if (run.context().wait_until(run.child_count() - 1, mode, std::nullopt)) {
    answer(run);
  }
}

void ZoneFailoverRoute::answer(RouteRun& run) const {
  for (std::uint32_t i = 1; run.tries != 0 && i < run.child_count(); ++i) {
    if (run.is_ok(i)) {
      keys_of_others(run).commit();
      break;
    }
  }
  // The first zone that has run a write decides, so that two clients cannot both get one lock.
  for (std::uint32_t i = 0; !may_miss(run.request()) && i < run.child_count(); ++i) {
    if (run.is_ok(i)) {
      run.answer_with(i);
      return;
    }
  }
  answer_with_hit_or_final_error(run, goes_on_after_miss_ ? final_errors_ : FinalErrors::Ignore);
}

}  // namespace kvferry::route
